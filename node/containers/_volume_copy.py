"""Compares, empties and copies folders in which a customer's other containers may be writing meanwhile.

Folders are open descriptors. ``find`` and ``tar`` do the work, as they follow no symlink that appears under them.
"""

import os
import shutil
import stat
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from hashlib import sha256
from tempfile import TemporaryFile

from ...rules.hosting._data_layout import RECORD_FOLDER
from ..system._process import run, spawn
from ._volume_populate import COPY_TIMEOUT, STAGING, open_staging, path_to

NO_DATA = "0"
"""The fingerprint of a folder that has only folders and empty files, such as the mount points that podman makes."""

_OWN = (STAGING, RECORD_FOLDER)  # what the node keeps in a volume; it is no data, and never moves
_PRUNE_OWN = ("(", "-name", STAGING, "-o", "-name", RECORD_FOLDER, ")", "-prune", "-o")
_DESCRIBE_DATA = ("(", "-type", "l", "-o", "-type", "f", "!", "-empty", ")", "-printf", r"%s %T@ %m %U %G %P %l\n")
_TAR = ("tar", "--file=-", "--numeric-owner", "--xattrs", "--xattrs-include=*", "--xattrs-exclude=security.selinux")
_TAR_CREATE = (*_TAR, "--create", "--format=posix", "--sparse", "--anchored", "--no-wildcards")
_TAR_EXTRACT = (*_TAR, "--extract", "--same-owner", "--same-permissions")
_FILES_CHANGED = 1  # the exit status of tar if files changed while it read them


def fingerprint(folder: int) -> str:
    """Return a digest of the names, sizes, times and owners of the files in a folder. A copy has the same one."""
    argv = ("find", f"{path_to(folder)}/", *_PRUNE_OWN, *_DESCRIBE_DATA)
    total = 0
    with spawn(argv, stderr=subprocess.DEVNULL) as find:
        for line in find.stdout or ():  # in any order
            total += int.from_bytes(sha256(line).digest())
    if find.returncode:
        raise RuntimeError("its files could not be listed, or changed meanwhile")
    return f"{total:x}"


def list_entries(folder: int) -> list[str]:
    """Return the names in a folder, without those that belong to the node."""
    return [name for name in os.listdir(folder) if name not in _OWN]


def empty_folder(folder: int, *, keeps_record: bool = False) -> None:
    """Delete all that is in a folder, for good. The record of a volume has the files that were set aside."""
    record = path_to(folder) / RECORD_FOLDER
    spared = ("!", "-path", record, "!", "-path", record / "*") if keeps_record else ()
    run("find", f"{path_to(folder)}/", "-xdev", "-mindepth", 1, *spared, "-delete", timeout=COPY_TIMEOUT)
    sync_file_system(folder)


@contextmanager
def stage_copy(source: int, target: int, excluded: Iterable[str]) -> Iterator[int]:
    """Copy a folder to where no container sees it, on the file system of ``target``. Yield that place for `publish`."""
    with open_staging(target) as staging:
        try:
            empty_folder(staging)
            os.mkdir("files", dir_fd=staging)
            _run_tar(source, f"{path_to(staging)}/files", (*_OWN, *excluded))
            yield staging
        finally:
            empty_folder(staging)
            with suppress(OSError):  # a container has renamed it
                os.rmdir(STAGING, dir_fd=target)


def publish(staging: int, source: int, target: int) -> None:
    """Move the files of `stage_copy` into their folder, and give that the owner and the mode of the source."""
    files = path_to(staging) / "files"
    for entry in list(files.iterdir()):
        os.rename(entry, entry.name, dst_dir_fd=target)
    status = os.fstat(source)
    os.fchown(target, status.st_uid, status.st_gid)
    os.fchmod(target, stat.S_IMODE(status.st_mode))
    sync_file_system(target)


def sync_file_system(folder: int) -> None:
    """Write the file system of a folder to the disk."""
    run("sync", "--file-system", f"{path_to(folder)}/", timeout=COPY_TIMEOUT)


def _run_tar(source: int, target: str, excluded: Iterable[str]) -> None:
    """Copy with owners, times, hard links, holes and extended attributes."""
    create = (*_TAR_CREATE, *(f"--exclude=./{path}" for path in excluded), f"--directory={path_to(source)}", ".")
    extract = (*_TAR_EXTRACT, f"--directory={target}")
    with TemporaryFile() as errors:
        with spawn(create, stderr=errors.fileno()) as reader, spawn(extract, stderr=errors.fileno()) as writer:
            if reader.stdout and writer.stdin:
                with suppress(BrokenPipeError), writer.stdin:
                    shutil.copyfileobj(reader.stdout, writer.stdin)
        if writer.returncode or reader.returncode not in (0, _FILES_CHANGED):
            errors.seek(0)
            raise RuntimeError(_explain_failure(errors.read(65_536).decode(errors="replace")))


def _explain_failure(output: str) -> str:
    if "No space left" in output or "Wrote only" in output:
        return "they do not fit"
    return output.strip().partition("\n")[0][:500] or "tar failed"
