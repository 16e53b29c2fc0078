"""The disk of a workload: a file system of its own, or a folder in the pool. One that exists stays what it is."""

import os
import threading
from contextlib import suppress
from pathlib import Path
from weakref import WeakValueDictionary

from ._loop_disks import DiskUsage, measure_fill, mount_file, remove_folder, unmount_below
from ._pool import Pool

_locks = WeakValueDictionary[Path, threading.RLock]()
_LOCKS_LOCK = threading.Lock()


def lock_disk(folder: Path) -> threading.RLock:
    """Return the lock for mounting and deleting the disk of a workload. Its backup container mounts that, too."""
    with _LOCKS_LOCK:
        return _locks.setdefault(folder, threading.RLock())


def find_pool(folder: Path) -> Pool:
    """Return the pool of the node that has the folder of a workload."""
    return Pool(folder.parent.parent)


def is_pooled(disk: Path) -> bool:
    """Return whether the disk with some mount point is a folder in the pool, or will be one."""
    return find_pool(disk.parent).exists and not disk.with_name("disk.img").exists()


def mount_disk(folder: Path, size: int, owner: int) -> Path:
    """Mount the disk of a workload, and return the mount point. Only the UID ``owner`` can enter ``folder``."""
    with lock_disk(folder):
        return _mount_disk(folder, size, owner)


def _mount_disk(folder: Path, size: int, owner: int) -> Path:
    folder.mkdir(exist_ok=True)
    folder.chmod(0o700)
    os.chown(folder, owner, owner)
    disk = folder / "disk"
    if is_pooled(disk):
        find_pool(folder).mount_folder(folder.name, disk, owner)
        return disk
    mount_file(folder / "disk.img", disk, size, owner=owner)
    if (disk / "lost+found").is_dir() and not (disk / "lost+found").is_symlink():
        with suppress(OSError):  # it has files that e2fsck recovered
            (disk / "lost+found").rmdir()  # databases refuse a folder that is not empty
            disk.chmod(0o777)  # for the programs of this customer that do not run as root
    return disk


def bypass_mount(disk: Path) -> Path:
    """Return a path of a disk from which hard links lead to all other folders of the pool, if it is in the pool."""
    return find_pool(disk.parent).mountpoint / disk.parent.name if is_pooled(disk) else disk


def measure_disk(disk: Path) -> DiskUsage:
    """Return how full a mounted disk is. For a folder, this walks all its files, and the limits are the pool's."""
    fill = measure_fill(disk)
    if not is_pooled(disk):
        return fill
    pool = find_pool(disk.parent)
    name = disk.parent.name
    return fill._replace(used_bytes=pool.count_bytes([name])[name], used_files=pool.count_files([name])[name])


def remove_workload_folder(folder: Path) -> None:
    """Delete the folder of a workload, with its disk. Idempotent."""
    with lock_disk(folder):
        if is_pooled(folder / "disk"):
            unmount_below(folder)
            find_pool(folder).remove_folder(folder.name)
        remove_folder(folder)
