"""Makes volumes and kept folders equal to their folders in a snapshot: bytes, hard links, holes and owners."""

import os
import posixpath
import re
import stat
from collections.abc import Collection, Iterable, Sequence
from contextlib import ExitStack
from pathlib import Path

from ....rules import VOLUMES_FOLDER, DataLocation
from ....rules.hosting._data_layout import RECORD_FOLDER
from ...containers._volume_copy import empty_folder
from ...containers._volume_populate import COPY_TIMEOUT, keep_owner, make_folder, open_folder, path_to
from ...system._layout import UIDS_PER_CUSTOMER
from ...system._process import run
from .._failures import ResticError
from .._freeze import sync_disks
from .._restic import Restic, escape_pattern
from ._transfers import RestorePath, list_entries, locate_in_container

_CURED_BY_EMPTYING = re.compile(
    "no space left on device|directory not empty|permission denied|Unexpected content in|Invalid file size for"
)
_MIN_ALLOCATED = 0.9  # a file counts as sparse if less than this share of it is on the disk
_INODES_PER_COMMAND = 1000
_SPECIAL_BITS = {1 << 20: stat.S_ISVTX, 1 << 22: stat.S_ISGID}  # by their values in Go


def write_volumes(restic: Restic, snapshot: str, folders: Collection[str]) -> None:
    """Restore some folders of a snapshot, verify what was written, and make it durable."""
    if not folders:
        return
    argv = ["--target", VOLUMES_FOLDER, f"{snapshot}:{VOLUMES_FOLDER}"]
    argv += [f"--include=/{escape_pattern(name)}" for name in folders]
    _restore(restic, argv, [DataLocation(name, "/") for name in folders])


def write_route(restic: Restic, snapshot: str, route: RestorePath) -> None:
    """Restore a folder of a snapshot at another place. If the snapshot lacks it, that place is emptied."""
    container = restic.container
    home = container.folders[route.target.home]
    uid_base = container.task.workload.uid_base
    source = locate_in_container(route.source)
    listed = list_entries(restic, snapshot, posixpath.dirname(source))
    saved = next((entry for entry in listed if (entry.path, entry.type) == (source, "dir")), None)
    make_folder(home, route.target.folder, uid_base)
    with open_folder(home, route.target.folder) as folder:
        if saved is None:
            empty_folder(folder)
            return
        # restic leaves the top of its target as it is.
        os.fchown(folder, uid_base + saved.uid % UIDS_PER_CUSTOMER, uid_base + saved.gid % UIDS_PER_CUSTOMER)
        os.fchmod(folder, saved.mode & 0o777 | sum(bit for flag, bit in _SPECIAL_BITS.items() if saved.mode & flag))
    excluded = [*route.others, f"/{RECORD_FOLDER}"] if route.kept else route.others
    argv = ["--target", locate_in_container(route.target), f"{snapshot}:{source}"]
    _restore(restic, [*argv, *(f"--exclude={escape_pattern(path)}" for path in excluded)], [route.target])


def _restore(restic: Restic, selection: Sequence[str], targets: Sequence[DataLocation]) -> None:
    container = restic.container
    argv = ["restore", "--quiet", "--no-lock", "--delete", "--overwrite", "always", "--sparse", "--verify", *selection]
    with ExitStack() as stack:
        opened = [stack.enter_context(open_folder(container.folders[home], folder)) for home, folder in targets]
        for folder in opened:
            _delete_unpatchable_files(folder)
        try:
            restic.run(*argv)
        except ResticError as error:
            if not _CURED_BY_EMPTYING.search(error.errors):
                raise
            for folder in opened:  # restic deletes only after it has written
                empty_folder(folder)
            restic.run(*argv)
    for target in targets:
        if target.home in container.disks and target.folder == "/":
            keep_owner(container.disks[target.home])
    sync_disks([container.folders[target.home] for target in targets])


def empty_volumes(disks: Iterable[Path]) -> None:
    for disk in disks:
        with open_folder(disk, "/") as folder:
            empty_folder(folder)


def _delete_unpatchable_files(folder: int) -> None:
    """Delete the files that restic has to write anew.

    restic patches a file that exists, and skips the parts that are right already. But it first replaces a file with
    several links by an empty one, so those parts would become zeros. And it leaves holes only in files that it creates.
    """
    _find_files(folder, "(", "-links", "+1", "-o", "-empty", ")", "-delete")
    inodes = _list_sparse_inodes(folder)
    for start in range(0, len(inodes), _INODES_PER_COMMAND):
        tests = ["-false"]
        for inode in inodes[start : start + _INODES_PER_COMMAND]:
            tests += ["-o", "-inum", inode]
        _find_files(folder, "(", *tests, ")", "-delete")


def _list_sparse_inodes(folder: int) -> list[str]:
    inodes = []
    for line in _find_files(folder, "-size", "+1M", "-printf", r"%i %S\n").splitlines():
        inode, allocated = line.split()
        if float(allocated) < _MIN_ALLOCATED:
            inodes.append(inode)
    return inodes


def _find_files(folder: int, *expression: str) -> str:
    """Run ``find`` in a folder. It follows no symbolic link, not even one that a container puts there meanwhile."""
    argv = ("find", f"{path_to(folder)}/", "-xdev", "-type", "f", *expression)
    return run(*argv, env={"PATH": os.defpath}, timeout=COPY_TIMEOUT)
