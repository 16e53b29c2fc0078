"""Creates, replaces, checks and reads files that only their owner can use."""

import os
import stat
from pathlib import Path
from typing import BinaryIO

from ..errors import InputError, NotFound, PermissionDenied, Unavailable

MAX_SECRET_SIZE = 65536  # the maximum size of a file with a secret, in bytes
_NEW = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC


def is_open_to_others(status: os.stat_result) -> bool:
    """Return whether users other than the owner can access a file."""
    # A file of root can be readable for its group: systemd passes credentials to a service this way.
    of_root = status.st_uid == 0 and os.geteuid() != 0
    return bool(stat.S_IMODE(status.st_mode) & (0o037 if of_root else 0o077))


def is_open_to_writers(status: os.stat_result) -> bool:
    """Return whether other users can replace files in a folder. With the sticky bit, as in ``/tmp``, they cannot."""
    return bool(status.st_mode & 0o022) and not status.st_mode & stat.S_ISVTX


def new_private_file(path: Path) -> BinaryIO:
    """Create a file that only its owner can access, and open it for writing. It never replaces a file or a link."""
    return os.fdopen(os.open(path, _NEW, 0o600), "wb")


def write_private_file(path: Path, data: bytes) -> None:
    """Write a new file and sync it to the disk. If that fails, remove it."""
    stream = new_private_file(path)
    try:
        with stream:
            stream.write(data)
            stream.flush()
            os.fsync(stream.fileno())
    except BaseException:
        path.unlink(missing_ok=True)
        raise


def replace_private_file(path: Path, data: bytes) -> None:
    """Replace a file, or a link, atomically: readers see the old or the new one, even after a crash."""
    temporary = path.with_name(f"{path.name}.new")
    temporary.unlink(missing_ok=True)  # left by a crash, or a link of another user
    write_private_file(temporary, data)
    try:
        temporary.replace(path)
    except BaseException:
        temporary.unlink(missing_ok=True)
        raise
    sync(path.parent)


def sync(path: Path) -> None:
    """Wait until a file, or the entries of a folder, are on the disk."""
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def read_private(path: Path) -> bytes:
    """Return the content of a small file that only its owner can use."""
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)  # does not wait for a pipe
        try:
            status = os.fstat(descriptor)
            if is_open_to_others(status):
                mode = f"{stat.S_IMODE(status.st_mode):04o}"
                raise PermissionDenied(f"other users can access {path}, as its mode is {mode}: chmod 600 {path}")
            if not stat.S_ISREG(status.st_mode) or status.st_size > MAX_SECRET_SIZE:
                raise InputError(f"{path} is not a regular file, or too large for a secret")
            return os.read(descriptor, MAX_SECRET_SIZE)
        finally:
            os.close(descriptor)
    except FileNotFoundError as error:
        raise NotFound(f"there is no file {path}") from error
    except OSError as error:
        raise Unavailable(f"{path} cannot be read: {error.strerror}") from error
