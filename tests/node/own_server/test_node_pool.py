"""A real node with a pool: its apps share disk and memory, and their backups pause them."""

import json
import mmap
import shlex
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
from support.machines.backed_up import BACKUP, FILES, ROWS, WRITER, Writer, prepare_grid
from support.machines.forks import COMMAND
from support.machines.node_faults import Programs
from support.machines.real_node import pool_of
from support.machines.releases import install_release
from support.programs import lacks
from support.waiting import TIMEOUT, until

from workloadmanager.client import ssh_protocol

pytestmark = pytest.mark.node

FILL = "for size in 99999 999 4; do while fallocate -l ${size}k /rows/big$((i+=1)); do :; done; done 2>&1"


@pytest.fixture(scope="module")
def app(shared_grid):
    """An app that has its first snapshot. In the end it is deleted from a full pool, and only that may be left."""
    grid = prepare_grid(shared_grid, pool="1GiB")
    with Writer(grid) as app:
        app.wait()
        yield app
        assert "No space left" in app.inside(FILL)
    assert {path.name for path in app.node.path(app.node.folder / "pool").iterdir()} == {"lost+found", "spare"}
    assert grid.traces() == [f"{app.node.folder}/pool", *app.node.disks()]


def find(node, grid):
    (found,) = grid.world.manager.nodes_find(node_id=node.node_id).nodes
    return found


def test_a_backup_pauses_the_app_and_has_both_folders_from_one_moment(app):
    with app.holding("final") as await_pause:
        asked = app.back_up_meanwhile()
        await_pause()
        paused_at = app.count()
        app.list_good()
        assert app.count() == paused_at
    files = app.list_files(asked.result())
    assert files["/volumes/rows/count"]["size"] == paused_at
    assert paused_at - files["/volumes/files/count"]["size"] in (0, 1)
    assert (files["/volumes/rows"]["uid"], files["/volumes/rows"]["permissions"]) == (1000, "drwxr-x---")
    app.wait_for_writes()


@pytest.mark.long
def test_the_pause_of_a_backup_waits_for_a_command_that_is_on_its_way_into_a_container(app):
    programs = Programs(app.node)
    programs.plant('case "$*" in *"echo inside") sleep 4;; esac')
    app.node.restart_agent()
    until(lambda: not app.back_up_meanwhile().exception(), "the tools of the node")
    with ThreadPoolExecutor(1) as threads, app.holding("final") as await_pause:
        with app.holding("backup") as await_warm_pass:
            asked = app.back_up_meanwhile()
            await_warm_pass()
            command = threads.submit(app.ask, WRITER, ssh_protocol.Exec((b"echo", b"inside")))
            until(lambda: any(call.endswith("echo inside") for call in programs.calls), "the start of podman")
        await_pause()
        assert command.result() == b"inside\n"
    assert asked.result()["id"] in app.list_good()


def test_a_full_pool_is_reported_with_its_largest_app_and_the_app_can_be_restarted_and_cleaned_up(app):
    assert not list(app.node.folder.glob("workloads/*/disk.img"))
    assert "No space left" in app.inside(FILL)
    until(lambda: find(app.node, app.grid).warnings == ["node_pool"], "the warning")
    until(lambda: find(app.node, app.grid).pool.apps[0].disk > 900, "the size of the app")
    assert [warning.partition(";")[0] for warning in app.status().warnings] == ["the pool of its node is nearly full"]
    disks = json.loads(app.ask(WRITER, ssh_protocol.Usage()))["disks"]
    assert disks["/rows"]["used"] > 900 * 2**20 > 2**20 > disks["/files"]["used"]

    written = app.count()
    app.ask(WRITER, ssh_protocol.Restart())
    app.ask(WRITER, ssh_protocol.Exec((b"sh", b"-c", b"rm /rows/big*")))
    app.wait_for_writes()
    assert app.count() > written
    until(lambda: not find(app.node, app.grid).warnings, "the end of the warning")


def test_a_backup_works_in_a_full_pool_and_gives_its_memory_back_once_there_is_room(app):
    spare_cache = app.disk(BACKUP).with_name("scratch") / "spare-cache"
    assert "No space left" in app.inside(FILL.replace("/rows", ""))
    assert app.back_up()["id"] in app.list_good()
    assert list(spare_cache.iterdir())
    assert shutil.disk_usage(spare_cache).total == 512 * 2**20
    app.inside("rm /big*")
    app.back_up()
    assert not list(spare_cache.iterdir())


@pytest.mark.long
def test_a_backup_works_although_the_pool_fills_up_during_its_pause(app):
    fill = FILL.replace("/rows", "/cache")
    script = f"""#!/bin/sh
case "$*" in *--exclude-file*) echo $RESTIC_CACHE_DIR >> /caches; ({fill}) > /dev/null;; esac
exec /usr/bin/restic "$@"
"""
    wrapper = "/usr/local/sbin/restic"
    app.grid.inside(app.reservation, BACKUP, f"echo {shlex.quote(script)} > /new; install -D /new {wrapper}")
    assert app.back_up()["id"] in app.list_good()
    assert app.grid.inside(app.reservation, BACKUP, f"rm /cache/big* {wrapper}; cat /caches") == "/cache\n/spare-cache"


@pytest.mark.long
def test_an_app_that_has_filled_the_pool_can_be_restored_to_the_time_before(app):
    snapshot = app.back_up()
    assert "No space left" in app.inside(FILL)
    assert app.run(options=app.restoring(snapshot)) == "ok"
    assert not list(app.disk(ROWS).glob("big*"))
    app.wait_for_writes()


def test_a_service_has_only_the_limits_that_are_signed(app):
    limits = "inspect --format {{.HostConfig.NanoCpus}},{{.HostConfig.Memory}}"
    assert app.grid.podman(app.reservation, WRITER, limits) == f"{10**9},{64 * 2**20}"
    app.run({WRITER: {"capacity": {"cpu": 0, "memory": 0}}})
    assert app.grid.podman(app.reservation, WRITER, limits) == "0,0"
    assert json.loads(app.ask(WRITER, ssh_protocol.Usage()))["memory"]["shared"]


def test_the_next_snapshot_has_a_write_to_a_mapped_page_that_was_dirty_during_the_pause(app):
    app.inside("head -c 8 /dev/zero > /rows/mapped")
    with (app.disk(ROWS) / "mapped").open("r+b") as file, mmap.mmap(file.fileno(), 0) as page:
        with app.holding("backup") as await_warm_pass:
            asked = app.back_up_meanwhile()
            await_warm_pass()
            page[:] = b"earlier."
        asked.result()
        page[:] = b"the last"
        snapshot = app.back_up()
    assert app.restic("dump", "--no-lock", snapshot["id"], "/volumes/rows/mapped") == "the last"


@pytest.mark.long
def test_the_next_agent_resumes_an_app_whose_freezer_was_killed_with_the_last_one(app):
    with app.holding("final") as await_pause:
        asked = app.back_up_meanwhile()
        await_pause()
        with app.node.agent_paused():
            freezer = app.node.run("pgrep", "--full", "_freezer.py")
            app.node.run("kill", "-KILL", freezer)
            app.node.process.send_signal(signal.SIGKILL)
    assert asked.exception()
    app.node.restart_agent()
    app.wait_for_writes()


def test_after_a_power_cut_during_the_pause_the_app_has_its_data_in_a_larger_pool(app):
    app.grid.wait(app.reservation)
    until(lambda: not app.back_up_meanwhile().exception(), "the tools of the node")
    with app.holding("final") as await_pause:
        asked = app.back_up_meanwhile()
        await_pause()
        written = app.count()
        starts = len(app.starts())
        app.node.reboot().start_agent("--pool", "2GiB")
    until(lambda: (app.disk(FILES) / "starts").exists() and len(app.starts()) > starts, "the start of the app")
    assert app.count() >= written
    app.wait_for_writes()
    assert app.starts()[-1] == "1:new"
    assert asked.exception()
    until(lambda: find(app.node, app.grid).pool.disk > 1800, "the size of the pool")


@pytest.mark.long
@pytest.mark.usefixtures("earlier_server")
def test_a_live_node_of_0_18_gets_a_pool_beside_its_disks_and_that_version_then_refuses_its_folder(grid, tmp_path):
    released = install_release("b86d8ad1", tmp_path)
    here = prepare_grid(grid, program=released)
    (node,) = here.nodes
    app = Writer(here)
    app.wait()

    earlier_options = node.options
    node.program = COMMAND
    node.options = [*earlier_options[: earlier_options.index("--root-size")], "--image-space", "1GiB"]
    node.restart_agent("--pool", "1GiB", "--trial-time", "1")
    here.accept_alice()
    until(lambda: find(node, here).pool.disk, "the pool")
    assert app.starts() == ["1:new"]
    draft = app.draft()
    draft["volumes"].append({**draft["volumes"][0], "workload_id": 6})
    for container, parent in zip(draft["containers"], ("", "/volumes"), strict=True):
        container["volumes"].append({"volume_id": "-6", "mountpoint": f"{parent}/new"})
    assert app.run(draft=draft) == "ok"
    assert [app.grid.report(app.reservation, number).get("pooled") for number in (FILES, 6)] == [None, True]
    app.inside("echo letter > /new/letter")
    assert {"/volumes/rows/count", "/volumes/new/letter"} <= app.list_files(app.back_up()).keys()
    app.wait_for_writes()

    node.program = released
    node.options = earlier_options
    assert node.restart_agent().process.wait(TIMEOUT) == 1
    assert "is the folder of a later version" in node.log.read_text()


@pytest.mark.long
def test_on_btrfs_a_pool_takes_writes_although_the_machines_disk_is_full(grid):
    if not shutil.which("mkfs.btrfs"):
        lacks("this needs the package btrfs-progs")
    here = grid(0)
    node = here.add_node(sizes=pool_of("1GiB"))
    node.run("sh", "-ec", "truncate -s 4G btrfs; mkfs.btrfs -q btrfs; mount --mkdir btrfs node")
    node.start_agent()
    here.wait_for_offers()
    write = "dd if=/dev/urandom of=node/pool/file bs=1M count=200 conv=notrunc,fsync"
    fill = "for size in 256 16 1; do while fallocate -l ${size}M node/big$((i+=1)); do :; done; done"
    node.run("sh", "-ec", f"{write}; {fill}; {write}")
    assert not has_direct_io(node)


@pytest.mark.long
def test_on_ext4_the_pages_of_a_pool_are_not_cached_a_second_time(grid):
    here = grid(0)
    node = here.add_node(sizes=pool_of("1GiB"))
    node.run("sh", "-ec", "truncate -s 4G ext4; mkfs.ext4 -q ext4; mount --mkdir ext4 node; rmdir node/lost+found")
    node.start_agent()
    here.wait_for_offers()
    assert has_direct_io(node)


def has_direct_io(node):
    return node.run("sh", "-ec", "losetup -n -O DIO $(findmnt -n -o SOURCE node/pool)").strip() == "1"
