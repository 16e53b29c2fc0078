"""A program that unpacks a tar archive from stdin into a container, with its owners and holes.

The archive is untrusted. Before it reads a byte, it joins the container's cgroups, makes the container's root its own,
and becomes the container's root user. So it reaches only what the container reaches, and needs nothing from the image.
Its arguments are the /proc folder of the container, the target folder, and the folders of the cgroups.
"""

import ctypes
import errno
import os
import sys
import tarfile
from collections.abc import Iterator
from pathlib import Path, PurePosixPath

_LIBC = ctypes.CDLL(None, use_errno=True)
_CLONE_NEWUSER = 0x10000000
_CHUNK = 2**16  # bytes


def _confine(process: Path, cgroups: list[str]) -> None:
    """Enter a container. No module can be imported afterwards, as it would come from the customer's files."""
    for cgroup in cgroups:
        Path(cgroup, "cgroup.procs").write_text(str(os.getpid()), "ascii")
    users = os.open(process / "ns/user", os.O_RDONLY)
    sys.meta_path.clear()
    os.chdir(process / "root")
    os.chroot(".")
    os.setgroups([])
    if _LIBC.setns(users, _CLONE_NEWUSER):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    os.close(users)
    os.setgid(0)
    os.setuid(0)


def _unpack(folder: Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    os.chdir(folder)
    with tarfile.open(fileobj=sys.stdin.buffer, mode="r|", bufsize=_CHUNK, errorlevel=2) as archive:
        archive.extraction_filter = lambda member, _: member  # the filters of tarfile drop owners and modes
        archive.extractall(members=_prepare_members(archive), numeric_owner=True)  # noqa: S202 - see `_confine`
        while rest := archive.fileobj.read(_CHUNK):  # tarfile takes a damaged header for the end
            if any(rest):
                raise tarfile.ReadError("the archive is damaged")


def _sync_working_folder() -> None:
    """Write its file system to the disk, as the customer may delete her archive once it is imported."""
    if _LIBC.syncfs(os.open(".", os.O_DIRECTORY)):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _prepare_members(archive: tarfile.TarFile) -> Iterator[tarfile.TarInfo]:
    """Yield each member with a relative name, after removing the file that it replaces."""
    while member := archive.next():
        archive.members.clear()  # type: ignore[attr-defined]  # or they all stay in memory
        member.name = _make_relative(member.name)
        if member.islnk():
            member.linkname = _make_relative(member.linkname)
        if member.islnk() and member.linkname == member.name:
            continue
        try:
            Path(member.name).unlink()
        except OSError as error:
            is_kept = error.errno == errno.EBUSY or (error.errno == errno.EISDIR and member.isdir())  # mounted; folder
            if error.errno != errno.ENOENT and not is_kept:
                raise
        yield member


def _make_relative(name: str) -> str:
    path = PurePosixPath(name.lstrip("/"))
    if ".." in path.parts:
        raise tarfile.ExtractError(f"{name} leads out of the folder")
    return str(path)


def main(process: str, folder: str, *cgroups: str) -> str | None:
    """Unpack the archive, and return why that failed, if it did."""
    try:
        _confine(Path(process), list(cgroups))
        _unpack(Path(folder))
        _sync_working_folder()
    except (OSError, ValueError, KeyError, OverflowError, tarfile.TarError) as error:
        return str(error)
    return None


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
