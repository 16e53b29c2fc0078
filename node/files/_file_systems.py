"""Finds the file systems of a shared folder, and what they let the node do."""

import ctypes
import errno
import os
import re
import stat
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from functools import lru_cache
from pathlib import Path
from shutil import which

from ...common.mounts import Mount, list_mounts
from ...rules.validation._folders import IDS_REFUSED, NO_BINDFS, NO_FUSE, ROOT_REFUSED
from ..containers._volume_populate import path_to
from ..system._mounts import AT_FDCWD, RESOLVE_BENEATH, RESOLVE_NO_MAGICLINKS, RESOLVE_NO_SYMLINKS, open_path
from ..system._process import LIBC, run

# With a later libfuse, bindfs hangs if it is mounted on its own source.
_TRY_IDS = """mount --no-mtab --types tmpfs trial /run && mkdir /run/source /run/mirror &&
bindfs --uid-offset="$0" /run/source /run/mirror && ! stat /run/mirror/."""


def find_mount_at(path: Path, mounts: Mapping[int, Mount]) -> Mount:
    """Return the mount that a path without links leads to. This asks no file system."""
    on_the_way = {number: mount for number, mount in mounts.items() if path.is_relative_to(mount.path)}
    found = min(on_the_way, key=lambda number: on_the_way[number].path)
    while above := [number for number, mount in on_the_way.items() if mount.parent == found != number]:
        found = min(above, key=lambda number: on_the_way[number].path)  # it hides the deeper ones
    return mounts[found]


def list_mountpoints_below(folder: Path) -> list[Path]:
    """Return the mount points in a folder, the outer ones first."""
    return sorted({mount.path for mount in list_mounts().values() if folder in mount.path.parents})


def find_mount(opened: int) -> Mount:
    """Return the mount that an open path is on."""
    number = re.findall(r"mnt_id:\s*([0-9]+)", Path(f"/proc/self/fdinfo/{opened}").read_text("ascii"))[0]
    if mount := list_mounts().get(int(number)):
        return mount
    raise OSError(errno.ENODEV, "its disk has just been unmounted")


def find_path(opened: int) -> Path:
    """Return where an open path is, without any link."""
    return path_to(opened).readlink()


def find_lack(first_id: int) -> str:
    """Return what this machine lacks for a mirror, as the cause of an unwritable share; empty if nothing."""
    program = which("bindfs")
    if not program:
        return NO_BINDFS
    if not Path("/dev/fuse").exists():
        return NO_FUSE
    return IDS_REFUSED if _refuses_ids(first_id, Path(program).stat().st_ctime_ns) else ""


@lru_cache(maxsize=4)
def _refuses_ids(first_id: int, _installed_at: int) -> bool:
    """Return whether bindfs mounts, but cannot show an owner. Each bindfs that is installed is tried once."""
    try:
        run("unshare", "--mount", "--pid", "--kill-child", "sh", "-c", _TRY_IDS, first_id)
    except RuntimeError:
        return False
    return True


def find_write_obstacle(opened: int, first_id: int) -> str:
    """Return the cause for which no mirror could write to an open path; empty if one could."""
    return ROOT_REFUSED if _refuses_root(opened) else find_lack(first_id)


def _refuses_root(opened: int) -> bool:
    """Return whether root cannot write, or cannot give new files to their owners. No file is made to try that."""
    path = path_to(opened)
    if LIBC.access(bytes(path), os.R_OK | os.W_OK):
        return ctypes.get_errno() == errno.EACCES
    if path.is_dir() and find_mount(opened).kind != "fuse.mergerfs":  # whose branches can have different owners
        try:
            os.chown(path, path.stat().st_uid, -1)
        except OSError as error:
            return isinstance(error, PermissionError)
    return False


def ignores_modes(opened: int, stranger: int) -> bool:
    """Return whether a user can read a path against its mode, as with ``noperm`` of SMB. A mirror would forbid that."""
    if os.fstat(opened).st_mode & stat.S_IROTH:
        return False
    as_stranger = ("setpriv", f"--reuid={stranger}", f"--regid={stranger}", "--clear-groups")
    return not subprocess.call([*as_stranger, "test", "-r", "/proc/self/fd/0"], stdin=opened)  # noqa: S603


@contextmanager
def open_inside(share: Path, source: Path) -> Iterator[int]:
    """Open a path from its share, so that no symlink of an app leads out."""
    with ExitStack() as stack:
        opened = _open_file_or_folder(AT_FDCWD, str(share), RESOLVE_NO_SYMLINKS)
        stack.callback(os.close, opened)
        if source != share:
            inner = str(source.relative_to(share))
            opened = _open_file_or_folder(opened, inner, RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS)
            stack.callback(os.close, opened)
        yield opened


def _open_file_or_folder(start: int, path: str, resolve: int) -> int:
    try:
        return open_path(start, path, os.O_PATH | os.O_DIRECTORY, resolve)  # only this mounts a disk on demand
    except NotADirectoryError:
        return open_path(start, path, os.O_PATH, resolve)
