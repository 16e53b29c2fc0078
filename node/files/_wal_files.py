"""Reads, copies and removes the logs of one database file in an open folder. Apps can change all that is in it."""

import errno
import os
import shutil
import stat
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import BinaryIO

from ...rules.hosting._data_layout import LOG_SUFFIXES
from ..containers._volume_populate import path_to
from ..system._layout import UIDS_PER_CUSTOMER

OpenLogs = Mapping[str, int]
"""The descriptors of the logs of a database, by their suffixes."""


@contextmanager
def open_file(folder: int, name: str) -> Iterator[int | None]:
    """Yield a descriptor of a regular file that has content, and None for anything else. No symlink is followed."""
    try:
        file = os.open(name, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=folder)
    except FileNotFoundError:
        yield None
        return
    try:
        status = os.fstat(file)
        yield file if stat.S_ISREG(status.st_mode) and status.st_size else None
    finally:
        os.close(file)


@contextmanager
def open_logs(folder: int | None, name: str) -> Iterator[OpenLogs]:
    """Yield the logs that lie beside the database with some name. A folder that is None has none."""
    with ExitStack() as stack:
        logs = {}
        for suffix in LOG_SUFFIXES:
            if folder is not None and (file := stack.enter_context(open_file(folder, name + suffix))) is not None:
                logs[suffix] = file
        yield logs


def read_last_write(logs: OpenLogs) -> int:
    """Return when some logs were last written to, in nanoseconds; -1 if there are none."""
    return max((os.fstat(file).st_mtime_ns for file in logs.values()), default=-1)


def remove_logs(folder: int, name: str) -> None:
    """Remove the logs of a database, durably. Empty ones stay, as they can be mount points."""
    with open_logs(folder, name) as logs:
        for suffix in logs:
            remove_file(folder, name + suffix)
    if logs:
        os.fsync(folder)


def rename_logs(folder: int, name: str, new_name: str) -> None:
    """Give the logs of a database the names of another one's, durably."""
    with open_logs(folder, name) as logs:
        for suffix in logs:
            os.rename(name + suffix, new_name + suffix, src_dir_fd=folder, dst_dir_fd=folder)
    if logs:
        os.fsync(folder)


def write_logs(logs: OpenLogs, folder: int, name: str, uid_base: int) -> None:
    """Put some logs in the place of those that a database has, durably. Owners, modes and times stay."""
    remove_logs(folder, name)
    for suffix, log in logs.items():
        if not remove_file(folder, name + suffix):
            continue
        try:  # within a pool, this takes neither time nor space
            os.link(path_to(log), name + suffix, dst_dir_fd=folder, follow_symlinks=True)
        except OSError:
            _copy_file(log, folder, name + suffix, uid_base)
        else:
            with path_to(log).open("rb") as linked:
                os.fsync(linked.fileno())
    os.fsync(folder)


def remove_file(folder: int, name: str) -> bool:
    """Remove a file if there is one. Return False for a mount point: such a log has a home of its own."""
    try:
        os.unlink(name, dir_fd=folder)
    except FileNotFoundError:
        return True
    except OSError as error:
        if error.errno != errno.EBUSY:
            raise
        return False
    return True


def create_file(folder: int, name: str, uid_base: int) -> BinaryIO:
    """Create a file that does not exist, for the root of a customer's containers."""
    try:
        file = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o644, dir_fd=folder)
    except OSError as error:
        if error.errno != errno.EOVERFLOW:
            raise
        file = _create_as_owner_of(folder, name, uid_base)
    os.fchown(file, uid_base, uid_base)
    return os.fdopen(file, "wb")


def _copy_file(source: int, folder: int, name: str, uid_base: int) -> None:
    status = os.fstat(source)
    try:
        with create_file(folder, name, uid_base) as copy, path_to(source).open("rb") as original:
            shutil.copyfileobj(original, copy)
            copy.flush()
            file = copy.fileno()
            os.fchown(file, uid_base + status.st_uid % UIDS_PER_CUSTOMER, uid_base + status.st_gid % UIDS_PER_CUSTOMER)
            os.fchmod(file, status.st_mode & 0o777)
            os.utime(file, ns=(status.st_atime_ns, status.st_mtime_ns))
            os.fsync(file)
    except OSError:
        remove_file(folder, name)
        raise


def _create_as_owner_of(folder: int, name: str, uid_base: int) -> int:
    """Create a file where host root has no id: in the tmpfs of a container, or in a share."""
    user = uid_base + os.fstat(folder).st_uid % UIDS_PER_CUSTOMER
    argv = ["dd", "if=/dev/null", f"of=/proc/self/fd/{folder}/{name}", "conv=excl", "status=none"]
    subprocess.run(argv, user=user, group=uid_base, extra_groups=(), pass_fds=[folder], env={}, check=False)  # noqa: S603
    file = os.open(name, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=folder)
    try:
        status = os.fstat(file)
        if not stat.S_ISREG(status.st_mode) or status.st_size or status.st_nlink != 1:
            raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST))
        return os.open(path_to(file), os.O_WRONLY | os.O_CLOEXEC)
    finally:
        os.close(file)
