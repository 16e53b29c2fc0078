"""Mounts a volume, and grows it. A mark beside its file tells the next agent that growth has begun."""

import os
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from ._disks import GIB, mount_disk, mount_file, unmount
from ._process import run
from ._tasks import Task

_TIMEOUT = 3600.0  # seconds for checking or growing a file system
_RELEASE_TIMEOUT = 10.0  # seconds in which the kernel lets go of a file that is no longer mounted


def run_volume(task: Task, stop_users: Callable[[Task], None]) -> None:
    """Mount a volume with the size that it should have. If it cannot grow, it is mounted as it is."""
    workload, size = task.workload, task.workload.spec["size"] * GIB
    file, disk, mark = (workload.folder / name for name in ("disk.img", "disk", "growing"))
    task.facts = {"volume_id": workload.gwid}
    try:
        if mark.exists() or (workload.since and file.exists() and file.stat().st_size < size):
            _take_room(file, mark, size)
            if not (disk.is_mount() and _grow_mounted(disk)):
                stop_users(task)
                unmount(disk)
                _grow_unmounted(file)
            _mount_after_check(file, disk)
            mark.unlink()
    except RuntimeError as error:
        raise RuntimeError(f"it cannot grow to {workload.spec['size']} GiB: {error}") from error
    finally:
        if mark.exists():
            _mount_after_check(file, disk)
        mount_disk(workload.folder, size, workload.uid_base)


def _take_room(file: Path, mark: Path, size: int) -> None:
    before, was_begun = file.stat().st_size, mark.exists()
    mark.touch()
    run("sync", mark, mark.parent)
    try:
        run("fallocate", "--length", max(size, before), file)
    except RuntimeError as error:
        os.truncate(file, before)
        if not was_begun:
            mark.unlink()
        raise RuntimeError("the disk of its node has no room") from error


def _grow_mounted(disk: Path) -> bool:
    """Return whether the kernel grew it while it is in use, which needs ``CAP_SYS_RESOURCE``."""
    device = run("findmnt", "--noheadings", "--output", "SOURCE", "--mountpoint", disk).split()[-1]
    try:
        run("losetup", "--set-capacity", device)
        run("resize2fs", device, timeout=_TIMEOUT)
    except RuntimeError:
        return False
    return True


def _grow_unmounted(file: Path) -> None:
    """Behind ``flock``, the programs outlive an agent that is killed, and the next agent waits for them."""
    deadline = time.monotonic() + _RELEASE_TIMEOUT
    while run("losetup", "--associated", file).strip():
        if time.monotonic() > deadline:
            raise RuntimeError("it is still in use")
        time.sleep(0.05)
    with suppress(RuntimeError):  # its status is 1 after it has repaired something; resize2fs refuses what is broken
        run("flock", file, "e2fsck", "-f", "-y", file, timeout=_TIMEOUT)
    run("flock", file, "resize2fs", file, timeout=_TIMEOUT)


def _mount_after_check(file: Path, disk: Path) -> None:
    """Mount it without the folder that e2fsck creates, by which `mount_disk` would take it for a new one."""
    if not disk.is_mount():
        run("flock", file, "true", timeout=_TIMEOUT)
    mount_file(file, disk, 0)
    with suppress(OSError):
        (disk / "lost+found").rmdir()
