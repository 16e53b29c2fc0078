"""Makes volumes equal to their folders in a snapshot: bytes, hard links, holes and owners."""

import os
import re
from collections.abc import Collection, Iterable
from pathlib import Path

from ...rules import VOLUMES_FOLDER
from ..containers._volume_copy import empty_folder
from ..containers._volume_populate import COPY_TIMEOUT, keep_owner, open_folder
from ..system._process import run
from ._failures import ResticError
from ._freeze import sync_disks
from ._restic import Restic

_CURED_BY_EMPTYING = re.compile(
    "no space left on device|directory not empty|permission denied|Unexpected content in|Invalid file size for"
)
_MIN_ALLOCATED = 0.9  # a file counts as sparse if less than this share of it is on the disk
_INODES_PER_COMMAND = 1000


def write_volumes(restic: Restic, snapshot: str, folders: Collection[str]) -> None:
    """Restore some folders of a snapshot, verify what was written, and make it durable."""
    if not folders:
        return
    disks = [restic.container.disks[name] for name in folders]
    for disk in disks:
        _delete_unpatchable_files(disk)
    argv = ["restore", "--quiet", "--no-lock", "--delete", "--overwrite", "always", "--sparse", "--verify"]
    argv += ["--target", VOLUMES_FOLDER, f"{snapshot}:{VOLUMES_FOLDER}"]
    for name in folders:
        argv += ["--include", re.sub(r"([\\*?\[])", r"\\\1", f"/{name}")]
    try:
        restic.run(*argv)
    except ResticError as error:
        if not _CURED_BY_EMPTYING.search(error.errors):
            raise
        empty_volumes(disks)  # restic deletes only after it has written
        restic.run(*argv)
    for disk in disks:
        keep_owner(disk)
    sync_disks(disks)


def empty_volumes(disks: Iterable[Path]) -> None:
    for disk in disks:
        with open_folder(disk, "/") as folder:
            empty_folder(folder)


def _delete_unpatchable_files(disk: Path) -> None:
    """Delete the files that restic has to write anew.

    restic patches a file that exists, and skips the parts that are right already. But it first replaces a file with
    several links by an empty one, so those parts would become zeros. And it leaves holes only in files that it creates.
    """
    _find_files(disk, "(", "-links", "+1", "-o", "-empty", ")", "-delete")
    inodes = _list_sparse_inodes(disk)
    for start in range(0, len(inodes), _INODES_PER_COMMAND):
        tests = ["-false"]
        for inode in inodes[start : start + _INODES_PER_COMMAND]:
            tests += ["-o", "-inum", inode]
        _find_files(disk, "(", *tests, ")", "-delete")


def _list_sparse_inodes(disk: Path) -> list[str]:
    inodes = []
    for line in _find_files(disk, "-size", "+1M", "-printf", r"%i %S\n").splitlines():
        inode, allocated = line.split()
        if float(allocated) < _MIN_ALLOCATED:
            inodes.append(inode)
    return inodes


def _find_files(disk: Path, *expression: str) -> str:
    """Run ``find`` on a volume. It follows no symbolic link, not even one that a container puts there meanwhile."""
    return run("find", disk, "-xdev", "-type", "f", *expression, env={"PATH": os.defpath}, timeout=COPY_TIMEOUT)
