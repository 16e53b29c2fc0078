"""What a small server offers, and that an ordinary app fits on it. Its node is simulated."""

import os
from types import SimpleNamespace

import pytest

from workloadmanager.node import capacity_of

from ..cli.backups.conftest import FEATURES, grid
from ..cli.conftest import cli, folder, keys

__all__ = ["cli", "folder", "grid", "keys"]

GIB = 2**30
COMPOSE = """\
services:
  web: {image: "nginx:1.27", expose: [80], volumes: ["files:/files"]}
  db: {image: "postgres:15", volumes: ["rows:/var/lib/postgresql/data"]}
  cache: {image: "redis:7", volumes: ["queue:/data"]}
volumes: {files: , rows: , queue: }
"""


@pytest.fixture
def measure(monkeypatch, tmp_path):
    """Returns the capacity of a server with one core and 40 GB, whose kernel reports some GiB of memory."""

    def measure(memory, **options):
        sizes = {"SC_PAGE_SIZE": 4096, "SC_PHYS_PAGES": int(memory * GIB / 4096)}
        # The system has 2.5 of its 37 GiB, and ext4 keeps 5 % for root.
        disk = SimpleNamespace(f_frsize=GIB // 10, f_blocks=370, f_bfree=345, f_bavail=326)
        with monkeypatch.context() as patch:
            patch.setattr(os, "sysconf", sizes.get)
            patch.setattr(os, "cpu_count", lambda: 1)
            patch.setattr(os, "statvfs", lambda _: disk)
            return capacity_of(tmp_path, **options)

    return measure


@pytest.mark.parametrize(("memory", "offered"), [(0.45, 0), (0.94, 0), (1.93, 1), (3.8, 3), (16, 15)])
def test_a_machine_keeps_half_a_gibibyte_and_offers_the_whole_ones_that_are_left(measure, memory, offered):
    assert measure(memory)["mru"] == offered


def test_overcommitting_multiplies_cores_and_memory_but_not_the_disk(measure):
    capacity = measure(1.93, overcommit=4)
    assert (capacity["cru"], capacity["mru"], capacity["hru"] + capacity["sru"]) == (4, 5, 23)


@pytest.mark.parametrize("kind_of_disk", ["sru", "hru"])
def test_three_services_with_backups_are_deployed_edited_and_restored_on_two_gibibytes(grid, measure, kind_of_disk):
    capacity = measure(1.93, overcommit=4)
    capacity |= {"hru": 0, "sru": 0, kind_of_disk: capacity["hru"] + capacity["sru"]}
    node = {"node_id": grid.north.key.node_id, "farm_id": 2, "address": "185.69.166.2"}
    grid.manager.nodes_add(node={**node, "total_resources": capacity})
    grid.north.offer(FEATURES, root_size=2, gateway="grid.example")
    (grid.folder / "compose.yaml").write_text(COMPOSE)

    assert "https://choir.grid.example" in grid.sign("up --node north --backup vault --publish web")
    snapshot = grid.await_snapshot(2)
    grid.edit("nginx:1.27", "nginx:1.28")
    grid.sign("up")
    assert "nginx:1.28" in grid.north.apps[2]["web"]["flist"]
    grid.sign(f"restore choir --at {snapshot.snapshot_id[:8]}")
    assert "nginx:1.28" not in grid.north.apps[2]["web"]["flist"]
    assert grid.north.list_running(2) == ["cache", "db", "web"]
