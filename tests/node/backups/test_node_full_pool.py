"""One app fills the pool, and takes whatever becomes free. Its neighbour keeps its backups, and its way out."""

import json
import shlex

import pytest
from support.machines.images import busybox
from support.machines.node_grids import application
from support.machines.real_node import pool_of
from support.machines.releases import install_release
from support.machines.repositories import LOGIN, RestServer
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

COMPOSE = """\
services:
  web:
    image: "busybox:1"
    command: [sh, -c, "cd /data; while sleep 0.1; do sh greed 2> /dev/null; done"]
    init: true
    volumes: ["data:/data"]
volumes: {data: }
"""
GREED = {
    "bytes": "for size in 99999 999 4; do while fallocate -l ${size}k $$-$((i+=1)); do :; done; done",
    "inodes": "while true > $$-$((i+=1)); do :; done",
}
HANGING = """#!/bin/sh
if [ "$1 $RESTIC_CACHE_DIR" = "backup /cache" ] && [ -e /volumes/*/hang ]; then
    exec sleep 9876
fi
exec /usr/bin/restic "$@"
"""
"""The real restic hangs only if its cache fills up at the right moment. The data trial meets that now and then."""


class Neighbours:
    """Alice's apps ``notes`` and ``films`` in one pool, and another node."""

    def __init__(self, grid, program=None):
        self.grid = grid
        self.type = grid.type_as_alice
        self.other = grid.add_node("--trial-time", "1").start_agent()
        self.node = grid.add_node("--trial-time", "1", sizes=pool_of("1GiB"))
        self.node.program = program or self.node.program
        self.node.start_agent()
        grid.registry.push("restic/restic:0.18.1", application("restic"))
        self._store = RestServer(grid.add_host(9))
        grid.accept_alice()
        grid.wait_for_offers()
        grid.give_laptop_to_alice()
        grid.laptop.environment |= LOGIN
        (grid.laptop.home / "compose.yaml").write_text(COMPOSE)
        for name in ("notes", "films"):
            self.type(f"up --yes --name {name} --node {self.node.node_id} --volume-size data=1GiB")

    def add_backups(self):
        """Turn backups on, and return the id of a snapshot."""
        self.type(f"up --yes --name notes --backup {self._store.url('bucket')}")
        return json.loads(self.type("backup now notes --json"))["snapshot_id"]

    def inside(self, script, app="notes"):
        return self.type(f"exec {app}/web -- sh -c {shlex.quote(script)}").strip()

    def write_rows(self):
        """Overwrite a file in place, which needs no space, and return its checksum."""
        self.inside("dd if=/dev/urandom of=/data/rows bs=1M count=3 conv=notrunc,fsync")
        return self.read_rows()

    def read_rows(self):
        return self.inside("md5sum /data/rows")

    def fill(self, resource):
        greed = shlex.quote(GREED[resource])
        assert "No space left" in self.inside(f"cd /data; echo {greed} > greed; sync greed; sh greed 2>&1", "films")

    def await_backup(self):
        def back_up():
            return "snapshot_id" in self.grid.try_as_alice("backup now notes --json")[1]

        until(back_up, "a backup")

    def move(self):
        self.type(f"move notes --yes --node {self.other.node_id}")


@pytest.mark.parametrize("resource", GREED)
def test_an_app_gets_backups_and_moves_out_of_a_full_pool(grid, resource):
    apps = Neighbours(grid(0))
    apps.write_rows()
    apps.fill(resource)
    apps.add_backups()
    rows = apps.write_rows()
    apps.move()
    assert apps.read_rows() == rows


@pytest.mark.parametrize("resource", GREED)
def test_after_a_reboot_with_a_full_pool_an_app_is_backed_up_and_moves(grid, resource):
    apps = Neighbours(grid(0))
    apps.add_backups()
    rows = apps.write_rows()
    apps.fill(resource)
    apps.node.reboot().start_agent()
    apps.await_backup()
    apps.move()
    assert apps.read_rows() == rows


@pytest.mark.parametrize("resource", GREED)
def test_a_restore_that_does_not_fit_leaves_the_data_alone_and_works_on_another_node(grid, resource):
    apps = Neighbours(grid(0))
    rows = apps.write_rows()
    apps.inside("cp /data/rows /data/copy")
    snapshot = apps.add_backups()
    apps.inside("rm /data/copy")
    later = apps.write_rows()
    apps.fill(resource)
    assert "does not fit" in apps.type(f"restore notes --yes --at {snapshot}", 1)
    assert apps.read_rows() == later
    apps.type(f"restore notes --yes --at {snapshot} --node {apps.other.node_id}")
    assert apps.read_rows() == rows


def test_a_restic_that_hangs_as_the_pool_fills_up_holds_up_no_backup(grid):
    apps = Neighbours(grid(0))
    apps.grid.registry.push("restic/restic:0.18.1", application("restic").but({"/usr/local/bin/restic": HANGING}))
    apps.add_backups()
    apps.inside("touch /data/hang")
    apps.type("stop notes --yes")
    until(lambda: apps.node.run("pgrep", "--full", "^sleep 9876", check=False), "the snapshot of the stopped app")
    apps.fill("bytes")
    assert json.loads(apps.type("backup now notes --json"))["snapshot_id"]


def test_an_update_in_a_full_pool_leaves_the_app_running_and_works_once_there_is_room(grid):
    apps = Neighbours(grid(0))
    apps.add_backups()
    apps.grid.registry.push("example/notes:2", busybox({"/new": ""}))
    apps.fill("bytes")
    update = "up --yes --name notes --image web=example/notes:2"
    printed = apps.type(update, 1)
    assert ("delete something in the pool" in printed, "restore" in printed) == (True, False)
    assert "new" not in apps.inside("ls /")
    apps.type("down -v --delete-data all films --yes")
    until(lambda: apps.grid.try_as_alice(update)[0] == 0, "the update")
    assert "new" in apps.inside("ls /")


@pytest.mark.usefixtures("earlier_server")
def test_a_live_node_of_0_19_with_a_full_pool_backs_up_again_after_its_upgrade(grid, tmp_path):
    apps = Neighbours(grid(0), install_release("96b84eb8", tmp_path))
    apps.add_backups()
    rows = apps.write_rows()
    apps.fill("bytes")
    assert "no space left" in apps.type("backup now notes", 1)
    apps.node.program = apps.other.program
    apps.node.restart_agent()
    apps.await_backup()
    apps.move()
    assert apps.read_rows() == rows
