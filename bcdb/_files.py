"""The path of a store, which can be an address with a password, and its files: locks, rights, atomic replacement."""

import fcntl
import logging
import os
import re
import shutil
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from tempfile import mkdtemp

from ..errors import Conflict, InputError, Unavailable
from ..private_files import sync

MEMORY = ":memory:"  # the path of a temporary store
_SCHEME = re.compile(r"\s*([A-Za-z][A-Za-z0-9+.-]*)://")
_DATABASE = re.compile(r"\s*postgres(ql)?:/|.*\bpassword\s*=", re.DOTALL)  # a Path keeps one slash of two
_USER_AND_PASSWORD = re.compile(r"(:/+[^:]*:).*@", re.DOTALL)
_PASSWORD_OPTION = re.compile(r"([\w%]*(?:password|%)[\w%]*\s*=).*", re.DOTALL)
_IN_NO_PATH = re.compile("[\0\ud800-\udc7f\udd00-\udfff]")  # the other surrogates stand for bytes that are no UTF-8

DATA_FILE = "data.mdb"  # the file of a store's directory that holds everything
LOCK_FILE = "lock.mdb"  # the file beside it with LMDB's locks
_UNFINISHED = "unfinished"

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
    except (OSError, ValueError):
        pass  # opening it says what is wrong
    return True


def is_database(path: str | Path) -> bool:
    """Return whether a store's path is the address of a database."""
    return re.match(r"postgres(ql)?://", str(path)) is not None


def require_folder(path: str | Path) -> None:
    """Raise `InputError` unless a path is a folder. The message leaves out the path, which can have a password."""
    if _IN_NO_PATH.search(str(path)):
        raise InputError("a store needs a path without null characters and lone surrogates")
    if is_folder(path):
        return
    scheme = _SCHEME.match(str(path))
    if scheme and not _DATABASE.match(str(path)):
        raise InputError(f"this version has no {scheme[1]} store; name a directory, or {MEMORY}")
    raise InputError("give the address of a database as a text of the form postgresql://user@host/name")


def without_password(path: str | Path) -> str:
    """Return a store's path without the password of a database, and without what may belong to the password."""
    if is_folder(path):
        return str(path)
    address, mark, options = _USER_AND_PASSWORD.sub(r"\1***@", str(path)).partition("?")
    return _PASSWORD_OPTION.sub(r"\1***", address) + mark + _PASSWORD_OPTION.sub(r"\1***", options)


@contextmanager
def locked(directory: Path, *, alone: bool = False, patience: float = float("inf")) -> Iterator[None]:
    """Lock the directory of a store for a block; the lock ends with the process at the latest.

    All processes that have a store open share the lock. A process that replaces the file takes it ``alone``. If others
    hold it for longer than ``patience`` seconds, that is a `Conflict`.
    """
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    deadline = time.monotonic() + patience
    try:
        while True:
            try:
                fcntl.flock(descriptor, (fcntl.LOCK_EX if alone else fcntl.LOCK_SH) | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                if time.monotonic() >= deadline:
                    raise _in_use(directory, alone=alone) from None
            time.sleep(0.01)
        yield
    finally:
        os.close(descriptor)


def _in_use(directory: Path, *, alone: bool) -> Conflict:
    found = processes_of(directory)
    holders = f"process{'es' if len(found) > 1 else ''} {', '.join(map(str, found))}" if found else "another process"
    if alone:
        return Conflict(f"the store {directory} is open in {holders}; stop it and try again")
    return Conflict(f"the store {directory} is being compacted or upgraded by {holders}; try again when that is done")


def processes_of(directory: Path) -> tuple[int, ...]:
    """Return the other processes that have a store open, as far as the system tells."""
    with suppress(OSError):
        found = directory.stat()
        wanted = f"{os.major(found.st_dev):02x}:{os.minor(found.st_dev):02x}:{found.st_ino}"
        lines = [line.split() for line in Path("/proc/locks").read_text(encoding="ascii").splitlines()]
        # The second word is an arrow if a process waits for the lock. Processes of other containers have the number 0.
        holders = {int(words[4]) for words in lines if words[1] != "->" and words[5] == wanted}
        return tuple(sorted(holders - {0, os.getpid()}))
    return ()


def keep_standard_files() -> None:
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


def warn_of_rights(directory: Path) -> None:
    """Log a warning if other users can access a store."""
    for name, unwanted, rights in (("", 0o022, "700"), (DATA_FILE, 0o077, "600"), (LOCK_FILE, 0o077, "600")):
        path = directory / name
        mode = path.stat().st_mode & 0o7777 if path.exists() else 0
        if mode & unwanted:
            _log.warning("other users can access %s, as its mode is %04o: chmod %s %s", path, mode, rights, path)


def give_to_owner(path: Path, directory: Path) -> None:
    """Give a file that root created to the user of the store, who owns its data, or its directory."""
    with suppress(OSError):  # only root can, and not on every file system
        owners = [each.stat() for each in (path, directory / DATA_FILE, directory) if each.exists()]
        user = next((each for each in owners if each.st_uid), owners[0])
        if user is not owners[0]:
            os.lchown(path, user.st_uid, user.st_gid)


@contextmanager
def made_inside(directory: Path) -> Iterator[Path]:
    """Create a folder in a directory that is locked ``alone``. A data file in it replaces that of the store at last."""
    remove_unfinished(directory)
    folder = directory / _UNFINISHED
    folder.mkdir(mode=0o700)
    try:
        yield folder
        if (folder / DATA_FILE).exists():
            give_to_owner(folder / DATA_FILE, directory)
            sync(folder / DATA_FILE)
            (folder / DATA_FILE).replace(directory / DATA_FILE)
            sync(directory)
    finally:
        remove_unfinished(directory)


def remove_unfinished(directory: Path) -> None:
    """Remove the unfinished folder of a killed process from the directory of a store."""
    shutil.rmtree(directory / _UNFINISHED, ignore_errors=True)


@contextmanager
def made_beside(target: Path) -> Iterator[Path]:
    """Create a folder for a block, and rename it to ``target`` at the end. Folders of killed processes are removed."""
    require_folder(target)
    around = target.parent / f".{target.name}.{_UNFINISHED}"
    try:
        if not target.parent.is_dir():
            raise InputError(f"there is no folder {target.parent}; make it, or name another place")
        around.mkdir(mode=0o700, exist_ok=True)
        with ExitStack() as cleaning:
            try:
                cleaning.enter_context(locked(around, alone=True, patience=0))
            except Conflict as error:
                raise Conflict(f"another process is creating {target}; wait for it, or name another place") from error
            cleaning.callback(shutil.rmtree, around, ignore_errors=True)
            _refuse_taken(target)
            folder = Path(mkdtemp(dir=around))
            yield folder
            for path in (*folder.iterdir(), folder):
                sync(path)
            folder.rename(target)
            sync(target.parent)
    except OSError as error:
        with suppress(OSError):
            _refuse_taken(target)
        raise Unavailable(f"{target} cannot be written: {error.strerror}") from error


def _refuse_taken(target: Path) -> None:
    if target.is_symlink() or (target.exists() and not (target.is_dir() and not any(target.iterdir()))):
        raise Conflict(f"there is something at {target} already; name a new folder, or move that one away")
