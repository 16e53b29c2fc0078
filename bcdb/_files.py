"""Store paths and database URLs, and the files of a store: locks, permissions, atomic replacement."""

import fcntl
import hashlib
import json
import logging
import os
import re
import shutil
import struct
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from tempfile import mkdtemp

from ..common.paths import path_exists
from ..common.private_files import sync
from ..errors import Conflict, InputError, Message, Unavailable

MEMORY = ":memory:"  # the path of a temporary store
_SCHEME = re.compile(r"\s*([A-Za-z][A-Za-z0-9+.-]*)://")
_DATABASE = re.compile(r"\s*postgres(ql)?:/|.*\bpassword\s*=", re.DOTALL)  # a Path keeps one slash of two
_USER_AND_PASSWORD = re.compile(r"(:/+[^:]*:).*@", re.DOTALL)
_PASSWORD_OPTION = re.compile(r"([\w%]*(?:password|%)[\w%]*\s*=).*", re.DOTALL)
_INVALID_IN_PATH = re.compile("[\0\ud800-\udc7f\udd00-\udfff]")  # other surrogates escape bytes that are not UTF-8

DATA_FILE = "data.mdb"  # the file of a store's directory that holds everything
LOCK_FILE = "lock.mdb"  # the file beside it with LMDB's locks
METADATA_FILE = "backup.json"  # the file beside it in a backup
_UNFINISHED = "unfinished"
_FLOCK = struct.Struct("hhqqi0q")  # type, whence, start, length and process id

_log = logging.getLogger(__name__)


def is_folder(path: str | Path) -> bool:
    """Return whether a store's path is a folder, rather than in memory or in a database."""
    text = str(path)
    return text != MEMORY and not _SCHEME.match(text) and not _DATABASE.match(text)


def store_exists(path: str | Path) -> bool:
    """Return whether a folder has a store. True for all other paths, as only opening them shows it."""
    try:
        Path(path, DATA_FILE).stat()
    except FileNotFoundError:
        return not (str(path) and is_folder(path))
    except OSError, ValueError:
        pass  # opening the store reports the error
    return True


def is_intact_backup(path: str | Path) -> bool:
    """Return whether a folder is a backup that can be restored. One that has been changed since is only a store."""
    with suppress(OSError, ValueError, KeyError, TypeError):
        backup = json.loads(Path(path, METADATA_FILE).read_bytes())
        with Path(path, DATA_FILE).open("rb") as data:
            if os.fstat(data.fileno()).st_size == backup["size"]:
                return bool(hashlib.file_digest(data, "sha256").hexdigest() == backup["sha256"])
    return False


def refuse_change_of_backup(path: str | Path) -> Unavailable:
    """Return the error for a change of a backup, which could not be restored afterwards."""
    advice = "name another folder, or make a store from it with `bcdb restore`"
    return Unavailable(Message(f"{path} is a backup, and a change would spoil it", advice))


def is_database(path: str | Path) -> bool:
    """Return whether a store's path is a PostgreSQL URL."""
    return re.match(r"postgres(ql)?://", str(path)) is not None


def require_folder(path: str | Path) -> None:
    """Raise `InputError` unless a path is a folder. The message leaves out the path, which can have a password."""
    if _INVALID_IN_PATH.search(str(path)):
        raise InputError("a store needs a path without null characters and lone surrogates")
    if is_folder(path):
        return
    scheme = _SCHEME.match(str(path))
    if scheme and not _DATABASE.match(str(path)):
        raise InputError(Message(f"this version has no {scheme[1]} store", f"name a directory, or {MEMORY}"))
    raise InputError("give the address of a database as a string of the form postgresql://user@host/name")


def without_password(path: str | Path) -> str:
    """Return a store's path with a database password masked, including anything that could be part of it."""
    if is_folder(path):
        return str(path)
    address, mark, options = _USER_AND_PASSWORD.sub(r"\1***@", str(path)).partition("?")
    return _PASSWORD_OPTION.sub(r"\1***", address) + mark + _PASSWORD_OPTION.sub(r"\1***", options)


@contextmanager
def locked(directory: Path, *, exclusive: bool = False, timeout: float = float("inf")) -> Iterator[None]:
    """Hold an ``flock`` on the directory of a store, for a block.

    Each process that has the store open holds a shared lock. Replacing the data file needs an ``exclusive`` one.
    Raise `Conflict` if the lock is not free within ``timeout`` seconds.
    """
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    process_id = os.getpid()
    deadline = time.monotonic() + timeout
    try:
        while True:
            try:
                fcntl.flock(descriptor, (fcntl.LOCK_EX if exclusive else fcntl.LOCK_SH) | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                if time.monotonic() >= deadline:
                    raise _in_use(directory, exclusive=exclusive) from None
            time.sleep(0.01)
        yield
    finally:
        if os.getpid() == process_id:  # a forked child would release the lock of its parent
            fcntl.flock(descriptor, fcntl.LOCK_UN)  # gevent closes a directory only later
        os.close(descriptor)


@contextmanager
def holding_lmdb_locks(directory: Path) -> Iterator[None]:
    """Keep LMDB's locks for a block, even if this process opens and closes ``lock.mdb``, as a copy of the folder does.

    They are POSIX locks, which end when the process closes any descriptor of the file. Other processes would then take
    our readers for dead, and reuse their pages. So hold the same bytes with locks of a descriptor, which Linux has.
    LMDB has to have begun a read before.
    """
    if sys.platform != "linux":
        yield
        return
    descriptor = os.open(directory / LOCK_FILE, os.O_RDONLY | os.O_NOFOLLOW | os.O_CLOEXEC)
    process_id = os.getpid()
    try:
        for position in (0, process_id):  # "the store is open", and "this process lives"
            fcntl.lockf(descriptor, fcntl.LOCK_SH, 1, position)  # an exclusive one of LMDB would be in the way
            fcntl.fcntl(descriptor, fcntl.F_OFD_SETLK, _FLOCK.pack(fcntl.F_RDLCK, os.SEEK_SET, position, 1, 0))
        yield
    finally:
        if os.getpid() == process_id:  # a child that has just been forked can still have the descriptor
            fcntl.fcntl(descriptor, fcntl.F_OFD_SETLK, _FLOCK.pack(fcntl.F_UNLCK, os.SEEK_SET, 0, 0, 0))
        os.close(descriptor)


def _in_use(directory: Path, *, exclusive: bool) -> Conflict:
    found = processes_of(directory)
    holders = f"process{'es' if len(found) > 1 else ''} {', '.join(map(str, found))}" if found else "another process"
    if exclusive:
        return Conflict(Message(f"the store {directory} is open in {holders}", "stop it and try again"))
    return Conflict(
        Message(f"the store {directory} is being compacted or upgraded by {holders}", "try again when that is done")
    )


def processes_of(directory: Path) -> tuple[int, ...]:
    """Return the PIDs of the other processes that have a store open, as far as ``/proc/locks`` shows them."""
    with suppress(OSError):
        found = directory.stat()
        wanted = f"{os.major(found.st_dev):02x}:{os.minor(found.st_dev):02x}:{found.st_ino}"
        lines = [line.split() for line in Path("/proc/locks").read_text(encoding="ascii").splitlines()]
        # The second column is an arrow if a process waits for the lock. Processes of other containers have PID 0.
        holders = {int(columns[4]) for columns in lines if columns[1] != "->" and columns[5] == wanted}
        return tuple(sorted(holders - {0, os.getpid()}))
    return ()


def reserve_standard_descriptors() -> None:
    """Occupy the file descriptors 0 to 2 if they are free. Else output to stderr could go into the store."""
    while (number := os.open(os.devnull, os.O_RDWR)) < 3:
        pass
    os.close(number)


def make_directory(directory: Path) -> None:
    """Create a directory with the mode 0700, and missing parents, and sync them to the disk."""
    missing = [folder for folder in (directory, *directory.parents) if not folder.exists()]
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    for folder in reversed(missing):
        sync(folder.parent)


def warn_of_permissions(directory: Path) -> None:
    """Log a warning if other users can access a store."""
    for name, unwanted, advised in (("", 0o022, "700"), (DATA_FILE, 0o077, "600"), (LOCK_FILE, 0o077, "600")):
        path = directory / name
        mode = path.stat().st_mode & 0o7777 if path.exists() else 0
        if mode & unwanted:
            _log.warning("other users can access %s, as its mode is %04o: chmod %s %s", path, mode, advised, path)


def chown_to_owner(path: Path, directory: Path) -> None:
    """If root owns a file, chown it to the owner of the store's data file, or else of its directory."""
    with suppress(OSError):  # only root can, and not on every file system
        owners = [each.stat() for each in (path, directory / DATA_FILE, directory) if each.exists()]
        user = next((each for each in owners if each.st_uid), owners[0])
        if user is not owners[0]:
            os.lchown(path, user.st_uid, user.st_gid)


@contextmanager
def made_inside(directory: Path) -> Iterator[Path]:
    """Create a staging folder in an exclusively locked store. At the end, its data file replaces the store's."""
    remove_unfinished(directory)
    folder = directory / _UNFINISHED
    folder.mkdir(mode=0o700)
    try:
        yield folder
        if (folder / DATA_FILE).exists():
            chown_to_owner(folder / DATA_FILE, directory)
            sync(folder / DATA_FILE)
            (folder / DATA_FILE).replace(directory / DATA_FILE)
            sync(directory)
    finally:
        remove_unfinished(directory)


def remove_unfinished(directory: Path) -> None:
    """Remove the staging folder that a killed process left in a store."""
    shutil.rmtree(directory / _UNFINISHED, ignore_errors=True)


@contextmanager
def made_beside(target: Path) -> Iterator[Path]:
    """Create a staging folder for a block, then rename it to ``target``. Leftovers of killed processes are removed."""
    require_folder(target)
    staging = _locate_staging(target)
    try:
        if not (path_exists(target.parent) and target.parent.is_dir()):
            raise InputError(Message(f"there is no folder {target.parent}", "make it, or name another path"))
        staging.mkdir(mode=0o700, exist_ok=True)
        with ExitStack() as cleaning:
            try:
                cleaning.enter_context(locked(staging, exclusive=True, timeout=0))
            except Conflict as error:
                raise Conflict(
                    Message(f"another process is creating {target}", "wait for it, or name another path")
                ) from error
            cleaning.callback(shutil.rmtree, staging, ignore_errors=True)
            _refuse_taken(target)
            folder = Path(mkdtemp(dir=staging))
            yield folder
            for path in (*folder.iterdir(), folder):
                sync(path)
            folder.rename(target)
            sync(target.parent)
    except OSError as error:
        with suppress(OSError):
            _refuse_taken(target)
        raise Unavailable(f"{target} cannot be written: {error.strerror}") from error


def remove_unfinished_beside(target: Path) -> None:
    """Remove the staging folder that a killed process left beside ``target``. One that is in use stays."""
    staging = _locate_staging(target)
    with suppress(OSError, Conflict), locked(staging, exclusive=True, timeout=0):
        shutil.rmtree(staging)


def _locate_staging(target: Path) -> Path:
    return target.parent / f".{target.name}.{_UNFINISHED}"


def _refuse_taken(target: Path) -> None:
    if target.is_symlink() or (path_exists(target) and not (target.is_dir() and not any(target.iterdir()))):
        raise Conflict(Message(f"there is something at {target} already", "name a new folder, or move that one away"))
