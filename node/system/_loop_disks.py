"""Loop-mounted ext4 file systems of a fixed size: for volumes, the roots of containers, images, and the pool."""

import math
import os
import shutil
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from ...common.mounts import list_mounts
from ._process import run

GIB = 2**30
_BYTES_PER_INODE = 16_384  # the default of ext4
_HEADROOM = 1.25
_RESIZE_TIMEOUT = 3600.0  # seconds for e2fsck or resize2fs
_RELEASE_TIMEOUT = 10.0  # seconds for the kernel to detach the loop device after the unmount
_SAFE_FOR_DIRECT_IO = ("ext4", "xfs")  # btrfs and ZFS get wrong checksums if a page changes while it is written
_SELINUX_LABEL = "context=system_u:object_r:container_file_t:s0"  # UIDs isolate customers, not labels


def make_traversable(folder: Path) -> Path:
    """Create a folder that the users of containers can traverse, whatever the umask is."""
    if not folder.parent.exists():
        make_traversable(folder.parent)
    folder.mkdir(exist_ok=True, mode=0o711)
    if (mode := folder.stat().st_mode) & 0o011 != 0o011:
        folder.chmod(mode | 0o011)
    return folder


def mount_file(file: Path, mountpoint: Path, size: int, *mkfs_options: object, owner: int = 0) -> None:
    """Mount the ext4 file system in a file. A missing file is created fully allocated, so its space is guaranteed."""
    if not file.exists():
        fresh = file.with_suffix(".new")
        try:
            fresh.touch(mode=0o600)
            with suppress(RuntimeError):  # only btrfs has this flag; without it, each write would need new space
                run("chattr", "+C", fresh)
            run("fallocate", "--length", size, fresh)
            extended = f"nodiscard,lazy_itable_init,lazy_journal_init,root_owner={owner}:{owner}"
            run("mkfs.ext4", "-q", "-F", "-m", 0, "-E", extended, *mkfs_options, fresh)
        except BaseException:
            fresh.unlink(missing_ok=True)
            raise
        fresh.rename(file)
    if not mountpoint.is_mount():
        mountpoint.mkdir(exist_ok=True)
        run("mount", "-o", format_mount_options("loop", "noinit_itable"), file, mountpoint)
        _use_direct_io(file, mountpoint)
    _keep_allocated(file, mountpoint)


def format_mount_options(*own: str) -> str:
    """Return the options of a file system that containers write to."""
    options = [*own, "nodev"]
    if Path("/sys/fs/selinux/enforce").exists():
        options.append(_SELINUX_LABEL)
    return ",".join(options)


def _use_direct_io(file: Path, mountpoint: Path) -> None:
    """Keep the kernel from caching each page twice: for the file system, and for its file."""
    with suppress(RuntimeError):  # a disk with sectors of 4 KiB refuses it
        kinds = run("findmnt", "--noheadings", "--output", "FSTYPE", "--target", file).split()
        if kinds and kinds[-1] in _SAFE_FOR_DIRECT_IO:  # the last mount hides the others
            run("losetup", "--direct-io=on", _find_device(mountpoint))


def _find_device(mountpoint: Path) -> str:
    return run("findmnt", "--noheadings", "--output", "SOURCE", "--mountpoint", mountpoint).split()[-1]


def _keep_allocated(file: Path, mountpoint: Path) -> None:
    """Keep ``fstrim`` from punching holes into the file, and reallocate existing holes."""
    device = mountpoint.stat().st_dev
    with suppress(OSError):  # /sys is read-only in some containers
        Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/queue/discard_max_bytes").write_text("0", "ascii")
    status = file.stat()
    if status.st_blocks * 512 < status.st_size:
        with suppress(RuntimeError):  # a sparse file works too, as long as the host has free space
            run("fallocate", "--length", status.st_size, file)


def grow_file(file: Path, size: int) -> None:
    """Grow a file system that is not mounted."""
    run("fallocate", "--length", size, file)
    with suppress(RuntimeError):  # e2fsck exits with 1 after a repair
        run("e2fsck", "-f", "-p", file, timeout=3600)
    run("resize2fs", file, timeout=3600)


def allocate(file: Path, marker: Path, size: int) -> None:
    """Begin a resize: enlarge the file, and leave a marker that tells the next agent to finish it."""
    before = file.stat().st_size
    was_started = marker.exists()
    marker.touch()
    run("sync", marker, marker.parent)
    try:
        run("fallocate", "--length", max(size, before), file)
    except RuntimeError as error:
        os.truncate(file, before)
        if not was_started:
            marker.unlink()
        raise RuntimeError("the disk of its node has no space") from error


def grow_mounted(disk: Path) -> bool:
    """Try an online resize, which needs ``CAP_SYS_RESOURCE``. Return whether it worked."""
    device = _find_device(disk)
    try:
        run("losetup", "--set-capacity", device)
        run("resize2fs", device, timeout=_RESIZE_TIMEOUT)
    except RuntimeError:
        return False
    return True


def grow_unmounted(file: Path) -> None:
    """Resize offline. Under ``flock``, the programs outlive a killed agent, and the next agent waits for them."""
    deadline = time.monotonic() + _RELEASE_TIMEOUT
    while run("losetup", "--associated", file).strip():
        if time.monotonic() > deadline:
            raise RuntimeError("it is still in use")
        time.sleep(0.05)
    with suppress(RuntimeError):  # e2fsck exits with 1 after a repair; resize2fs refuses a broken file system
        run("flock", file, "e2fsck", "-f", "-y", file, timeout=_RESIZE_TIMEOUT)
    run("flock", file, "resize2fs", file, timeout=_RESIZE_TIMEOUT)


def mount_after_check(file: Path, disk: Path) -> None:
    """Mount a disk after any resize, and remove the ``lost+found`` of e2fsck, or `mount_disk` would take it for new."""
    if not disk.is_mount():
        run("flock", file, "true", timeout=_RESIZE_TIMEOUT)
    mount_file(file, disk, 0)
    with suppress(OSError):
        (disk / "lost+found").rmdir()


class DiskUsage(NamedTuple):
    """The used and the maximum bytes and files of a mounted file system."""

    used_bytes: int
    max_bytes: int
    used_files: int
    max_files: int

    def compute_needed_size(self) -> int:
        """Return the GiB of a volume that holds these files, and is not nearly full with them."""
        return math.ceil(max(self.used_bytes, self.used_files * _BYTES_PER_INODE) * _HEADROOM / GIB)


def measure_fill(mountpoint: Path) -> DiskUsage:
    """Return how full a file system is. Folders and symlinks count as files."""
    status = os.statvfs(mountpoint)
    used_blocks = status.f_blocks - status.f_bfree
    return DiskUsage(
        used_bytes=used_blocks * status.f_frsize,
        max_bytes=(used_blocks + status.f_bavail) * status.f_frsize,
        used_files=status.f_files - status.f_ffree,
        max_files=status.f_files,
    )


def remove_folder(folder: Path, *, lazy: bool = False) -> None:
    """Unmount everything below a folder, and delete it recursively. Idempotent."""
    unmount_below(folder, lazy=lazy)
    with suppress(FileNotFoundError):
        shutil.rmtree(folder)


def unmount_below(folder: Path, *, lazy: bool = False) -> None:
    """Unmount everything at and below a folder. Idempotent."""
    for mountpoint in _mounts_in(folder):
        unmount(mountpoint, lazy=lazy)


def unmount(mountpoint: Path, *, lazy: bool = False) -> None:
    """Unmount a file system, also one that is mounted several times."""
    flags = ["--lazy"] if lazy else []
    while mountpoint in _mounts_in(mountpoint):
        run("umount", *flags, mountpoint)


def _mounts_in(folder: Path) -> list[Path]:
    """Return the mount points at and below a folder, the latest first."""
    return [mount.path for mount in reversed(list_mounts().values()) if mount.path.is_relative_to(folder)]
