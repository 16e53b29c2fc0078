"""Full and read-only disks, and lost permissions."""

import ctypes
import resource
import signal
import subprocess
from pathlib import Path

from faults.child import in_a_process
from faults.grid import RunningManager, verify
from faults.messages import refused

CAPABILITIES = 0x20080522
"""The version of Linux's interface for capabilities."""

PAST_MODES = 1 << 1 | 1 << 2
"""CAP_DAC_OVERRIDE and CAP_DAC_READ_SEARCH."""

MEGABYTE = 1_000_000
MANY = 20_000


def mount(place, options):
    """Mount a disk in memory."""
    subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", str(place)], check=True, timeout=30)


def respect_modes():
    """Drop only root's capabilities to ignore the modes of files."""
    libc = ctypes.CDLL(None)
    header, sets = (ctypes.c_uint32 * 2)(CAPABILITIES, 0), (ctypes.c_uint32 * 6)()
    assert libc.capget(header, sets) == 0
    for place in range(2):  # the effective and the permitted capabilities
        sets[place] &= ~PAST_MODES
    assert libc.capset(header, sets) == 0


def put_ballast(store, size):
    """Store something large."""
    store.write(lambda change: change.put_document("ballast", 1, bytes(size)))


def fill(folder, make_room, *faults):
    """Changes are refused while there is no space, and nothing is lost. With free space, it works without a restart."""
    with RunningManager(f"{folder}/store") as grid:
        put_ballast(grid.manager.store, 5 * MEGABYTE // 2)
        for _ in range(2):
            refused(lambda: grid.register(MANY), *faults)
        grid.poll()
        grid.verify()
        assert grid.acknowledged
        make_room()
        grid.register(20)
        grid.verify()
    verify(f"{folder}/store", grid.acknowledged)


@in_a_process(mounts=True)
def test_disk_full(folder):
    mount(folder, "size=4m")
    fill(folder, lambda: mount(folder, "remount,size=16m"), "disk full", "written in part")


@in_a_process()
def test_file_may_not_grow(folder):
    signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
    _, most = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (4 * MEGABYTE, most))
    make_room = resource.setrlimit, resource.RLIMIT_FSIZE, (most, most)
    fill(folder, lambda: make_room[0](*make_room[1:]), "file may not grow", "written in part")


def test_map_full(folder):
    """A store at its maximum size refuses changes, until it is opened with a larger one."""
    with RunningManager(f"{folder}/store", map_size=2 * 1024**2) as grid:
        refused(lambda: grid.register(MANY), "map full")
        grid.poll()
        grid.verify()
    with RunningManager(f"{folder}/store", map_size=8 * 1024**2) as larger:
        larger.register()
        verify(larger.manager.store, larger.acknowledged | grid.acknowledged)


@in_a_process(mounts=True)
def test_read_only_mount(folder):
    """Neither an old nor a new store can be opened there. The old one works after the disk is writable again."""
    mount(folder, "size=8m")
    with RunningManager(f"{folder}/store") as grid:
        grid.register()
    mount(folder, "remount,ro")
    for name in ("store", "another"):
        refused(lambda name=name: RunningManager(f"{folder}/{name}"), "read-only mount")
    mount(folder, "remount,rw")
    verify(f"{folder}/store", grid.acknowledged)


@in_a_process()
def test_rights_lost_while_running(folder):
    """The process with the open store continues. No store can be opened or created without permission."""
    respect_modes()
    store = Path(folder, "store")
    with RunningManager(store) as grid:
        grid.register()
        for path in (*store.iterdir(), store):
            path.chmod(0)
        grid.register()
        grid.poll()
        grid.verify()
    refused(lambda: RunningManager(store), "no right")
    store.chmod(0o700)
    for path in store.iterdir():
        path.chmod(0o400)
    refused(lambda: RunningManager(store), "no right")
    Path(folder).chmod(0o500)
    refused(lambda: RunningManager(f"{folder}/another"), "no right")
    for path in (Path(folder), *store.iterdir()):
        path.chmod(0o700)
    verify(store, grid.acknowledged)


@in_a_process(mounts=True)
def test_full_disk_during_export_and_backup(folder):
    """Both fail and leave no partial copy, and the store keeps working."""
    copies = Path(folder, "copies")
    copies.mkdir()
    with RunningManager(f"{folder}/store") as grid:
        store = grid.manager.store
        put_ballast(store, 3 * MEGABYTE)
        grid.register()
        mount(copies, "size=1m")
        with (copies / "archive").open("wb") as stream:
            refused(lambda: store.export(stream), "archive not written")
            stream.truncate(0)
        refused(lambda: store.backup(copies / "backup"), "disk full")
        assert [path.name for path in copies.iterdir()] == ["archive"]
        grid.register()
        mount(copies, "remount,size=32m")
        assert store.backup(copies / "backup").verified
        grid.verify()
    verify(copies / "backup", grid.acknowledged)
