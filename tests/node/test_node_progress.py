"""`up` shows the bytes that a real node has pulled, from a registry that stalls in the middle of a layer."""

import os
import re
import subprocess
import sys

import pytest
from support.machines.images import busybox
from support.machines.registries import FaultyRegistry
from support.waiting import until

pytestmark = pytest.mark.node

ON_A_TERMINAL = (sys.executable, "-c", "import pty, sys; pty.spawn(sys.argv[1:])")
UP = ("workloadmanager", "up", "--key", "./alice.seed", "--yes", "--timeout", "120")


@pytest.fixture(scope="module")
def here(shared_grid):
    """A node of alice that has the layer of busybox already, and her computer."""
    grid = shared_grid(1, "--cpu", "4")
    grid.wait(grid.order(networks=[grid.network(*grid.nodes)], containers=[grid.container(*grid.nodes)]))
    manager = grid.world.manager
    manager.farms_edit(farm_id=manager.directory.find_farm(grid.farm).id, farmer_tid=grid.world.alice.tid)
    grid.give_laptop_to_alice()
    grid.laptop.environment |= {"WORKLOADMANAGER_CHECK_IMAGES": "no", "TERM": "xterm", "COLUMNS": "100"}
    return grid


@pytest.fixture(scope="module")
def host(here):
    return here.add_host(7)


@pytest.fixture
def registry(host):
    """Serves an image with a new layer of 8 MiB."""
    with FaultyRegistry(host, busybox({"/noise": os.urandom(8 * 2**20)})) as registry:
        registry.is_flowing.clear()
        yield registry


def run_up(here, registry, name, *wrapper):
    """Return what `up` prints. The download goes on once it has printed that half is done."""
    image = registry.image.removeprefix("docker://")
    (here.laptop.home / "compose.yaml").write_text(f"name: {name}\nservices: {{web: {{image: '{image}'}}}}")
    log = here.laptop.home / "up.log"
    with log.open("wb") as output:
        process = here.laptop.start(*wrapper, *UP, stdin=subprocess.PIPE, stdout=output, stderr=output)
    until(lambda: b"4.0 of 8.0 MiB" in log.read_bytes(), "half of the download")
    registry.is_flowing.set()
    process.wait()
    return log.read_text()


@pytest.mark.long
def test_without_a_terminal_the_bytes_are_plain_lines_and_cost_no_second_manifest(here, registry):
    printed = run_up(here, registry, "plain")
    assert re.search(r"^\d/web: pulling the image \S+/site:1: 4.0 of 8.0 MiB \(\d+ s\)$", printed, re.MULTILINE)
    assert "/web: running (" in printed
    assert "\x1b" not in printed
    assert sum("/manifests/" in path for path in registry.asked) == 1


@pytest.mark.long
def test_on_a_terminal_the_line_of_a_service_is_redrawn_until_it_runs(here, registry):
    printed = re.sub(r"\x1b\[[0-9;]*m", "", run_up(here, registry, "live", *ON_A_TERMINAL))
    erased, _, left = printed.rpartition("\x1b[2K")
    assert re.search(r"/web pulling .* 4.0 of 8.0 MiB  site:1 +\d+ s", erased)
    assert re.search(r"✓ \d/web running +\d+ s", left)
