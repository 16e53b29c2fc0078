"""The ordered tables on LMDB. Each table is a named database of one environment."""

import errno
import os
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from itertools import chain
from pathlib import Path
from threading import Lock, RLock, get_ident
from weakref import WeakSet

import lmdb

from ..errors import Conflict, Message, Overloaded, Problem, Unavailable, WorkloadManagerError
from ._files import refuse_change_of_backup
from .tables._recent import note_commit
from .tables._records import StoreSize
from .tables._transaction import TablesTransaction
from .tables._view import ENDED, TABLES, WritableView
from .tables._writer import Batch, Committer

_REASONS: dict[type[Exception] | int, tuple[str, str]] = {
    lmdb.MapFullError: ("is full: it reached the size that it was opened with", "open it with a larger map_size"),
    lmdb.InvalidError: (
        "is not an LMDB database, or its file is damaged",
        "load the last archive into a new directory",
    ),
    lmdb.CorruptedError: ("is damaged on disk", "load the last archive into a new directory"),
    lmdb.PageNotFoundError: ("is damaged on disk", "load the last archive into a new directory"),
    lmdb.BadTxnError: (
        "is damaged on disk, or the disk failed",
        "check it, and load the last archive if it is damaged",
    ),
    lmdb.VersionMismatchError: ("was written by another version of LMDB", "open it with that one and export it"),
    lmdb.PanicError: ("stopped after a failed write", "close it, check the disk, and open it again"),
    lmdb.MapResizedError: ("was enlarged by another process", "open it again, with a larger map_size"),
    lmdb.IncompatibleError: (
        "has unused pages that cannot be left out",
        "copy it without compacting, or load an archive into a new directory",
    ),
    errno.ENOSPC: ("cannot be written: the disk is full", "make room and try again"),
    errno.EDQUOT: ("cannot be written: the disk quota is used up", "make room and try again"),
    errno.EFBIG: ("cannot be written: its file may not grow", "raise the limit on file sizes and try again"),
    errno.EIO: ("cannot be read or written: the disk is full or fails", "look at its free space and the system's log"),
    errno.EACCES: ("cannot be opened by this user", "give it permission to read and write there"),
    errno.EPERM: ("cannot be opened by this user", "give it permission to read and write there"),
    errno.EROFS: ("is on a disk that is mounted read-only", "mount it for writing, or move the store"),
    errno.ENOTDIR: ("is not a directory", "name the directory that holds the store, or a new one"),
    errno.ENOENT: ("is gone: its file or a part of its path was removed", "restore it, and start again"),
    errno.ENOMEM: ("needs more memory than the system gives", "allow the process more, or use a smaller map_size"),
    errno.EAGAIN: (
        "is open in another process with the same process number, as happens with two containers on one volume",
        "start one of them with an init (docker run --init), or let them share process numbers (--pid), and try again",
    ),
    errno.EMFILE: ("cannot be opened: this process has too many open files", "raise the limit"),
}
"""The message for each LMDB exception and errno: what is wrong with the store, and what to do."""


class LmdbTables(Committer, AbstractContextManager["LmdbTables"]):
    """The tables of an LMDB environment. Closing them closes the environment."""

    def __init__(self, environment: lmdb.Environment, location: str) -> None:
        self.environment = environment
        self.location = location
        self.process = os.getpid()
        self.handles: dict[str, lmdb._Database] = {}
        self.release: Callable[[], object] = lambda: None  # unlocks the directory
        self.file: int | None = None  # the open data file, to detect its removal before writes
        self.is_backup = False  # then it takes no changes
        self.views: dict[LmdbView, int] = {}  # the open ones, each with the id of its thread
        self._write_lock = Lock()
        self._copy_lock = Lock()
        self.closed = False
        self._last_and_others = environment.info()["last_txnid"], 0  # our last txn id; others' commits so far
        _opened.add(self)

    def __exit__(self, *_: object) -> None:
        self.close()

    def open_tables(self, transaction: lmdb.Transaction[bytes] | None = None, names: Iterable[str] = TABLES) -> None:
        """Open the handles of tables. With a transaction, missing tables are created."""
        create = transaction is not None
        for name in names:
            self.handles[name] = self.environment.open_db(name.encode(), transaction, create=create)

    @contextmanager
    def writing(self) -> Iterator[LmdbView]:
        """Open the only writable view for a block. It commits at the end, or rolls back if the block raises."""
        if self.is_backup:
            raise refuse_change_of_backup(self.location)
        with self._write_lock:
            with translated(self.location):
                self.environment.reader_check()  # killed readers would prevent the reuse of freed pages
                if self.file is not None and not os.fstat(self.file).st_nlink:  # writes would be lost
                    raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT))
            with LmdbView(self, writes=True) as view:
                last, others = self._last_and_others
                number = view.transaction.id()
                self._last_and_others = number, others + max(number - 1 - last, 0)
                yield view

    def commit(self, batch: Batch) -> None:
        """Run each change in a nested transaction, which is rolled back if the change raises."""
        with self.writing() as view:
            for job in chain.from_iterable(batch):
                try:
                    with LmdbView(self, outer=view) as part:
                        job.run(TablesTransaction(part))
                except BaseException as error:  # noqa: BLE001 - the caller of the change gets it
                    job.fail(error)
            note_commit(view, batch.changed)

    def copy(self, descriptor: int, *, compact: bool) -> None:
        """Copy a consistent state to an open file, and sync it. Others can read and write meanwhile."""
        with self._copy_lock, LmdbView(self), translated(self.location):  # the view marks it as in use for a fork
            self.environment.copyfd(descriptor, compact=compact)
            os.fsync(descriptor)

    def size(self) -> StoreSize:
        with LmdbView(self) as view, translated(self.location):
            stats = [view.transaction.stat(), *(view.transaction.stat(self.handles[table]) for table in TABLES)]
            pages = 2 + sum(stat["branch_pages"] + stat["leaf_pages"] + stat["overflow_pages"] for stat in stats)
            information = self.environment.info()
            block = self.environment.stat()["psize"]
            readers = sum(line.split()[0].isdecimal() for line in self.environment.readers().splitlines())
            size = (information["last_pgno"] + 1) * block
            return StoreSize(size, min(pages * block, size), information["map_size"], readers)

    def changes_elsewhere(self) -> int:
        """Return how many transactions other processes have committed since this one opened the file."""
        last, others = self._last_and_others
        with translated(self.location):
            return others + max(self.environment.info()["last_txnid"] - last, 0)

    def close(self) -> None:
        """Wait for a running change and copy, then close the environment. Closing twice is no error."""
        with self._write_lock, self._copy_lock:
            if not self.closed:
                self.closed = True
                self.environment.close()
                self.release()

    def is_at(self, directory: Path) -> bool:
        try:
            return Path(self.environment.path()).samefile(directory)
        except OSError:
            return False


class LmdbView(WritableView, AbstractContextManager["LmdbView"]):
    """An LMDB transaction, which can be nested in another one."""

    transaction: lmdb.Transaction[bytes]

    def __init__(self, tables: LmdbTables, *, writes: bool = False, outer: LmdbView | None = None) -> None:
        self._tables = tables
        self._handles = tables.handles
        self._changes = 0
        self._writes = writes or outer is not None
        parent = None if outer is None else outer.transaction
        if outer is None:
            with _fork_lock:
                tables.views[self] = get_ident()  # before it begins, so that a fork sees the tables as in use
        try:
            try:
                self.transaction = tables.environment.begin(parent=parent, write=self._writes)
            except lmdb.ReadersFullError:
                if not tables.environment.reader_check():  # retry if it freed stale reader slots
                    raise
                self.transaction = tables.environment.begin()
        except lmdb.Error as error:
            tables.views.pop(self, None)
            raise refusal(error, tables.location) from error

    def __exit__(self, raised: object, *_: object) -> None:
        """Commit, unless the block raised an error."""
        try:
            if self._writes and raised is None:
                self.transaction.commit()
        except (lmdb.Error, OSError) as error:
            raise refusal(error, self._tables.location) from error
        finally:
            if not self._tables.closed:  # after a fork, the transaction belongs to the parent
                self.transaction.abort()
                self._tables.views.pop(self, None)

    def get(self, table: str, key: bytes) -> bytes | None:
        try:
            return self.transaction.get(key, None, self._handles[table])
        except lmdb.Error as error:
            raise refusal(error, self._tables.location) from error

    def scan(
        self, table: str, start: bytes = b"", stop: bytes = b"", *, backwards: bool = False
    ) -> Iterator[tuple[bytes, bytes]]:
        try:
            with self.transaction.cursor(self._handles[table]) as cursor:
                found = _before(cursor, stop) if backwards else cursor.set_range(start)
                while found:
                    changes = self._changes
                    for key, value in cursor.iterprev() if backwards else cursor.iternext():
                        if key < start if backwards else stop and key >= stop:
                            return
                        yield key, value
                        if self._changes != changes:
                            break  # writes may have moved the cursor
                    else:
                        return
                    found = _before(cursor, key) if backwards else cursor.set_range(key + b"\0")
        except lmdb.Error as error:
            raise refusal(error, self._tables.location) from error

    def first(self, table: str, start: bytes = b"", stop: bytes = b"") -> bytes | None:
        try:
            cursor = self.transaction.cursor(self._handles[table])
            key = cursor.key() if cursor.set_range(start) else None
            return key if key is not None and (not stop or key < stop) else None
        except lmdb.Error as error:
            raise refusal(error, self._tables.location) from error

    def last(self, table: str, start: bytes = b"", stop: bytes = b"") -> bytes | None:
        try:
            cursor = self.transaction.cursor(self._handles[table])
            key = cursor.key() if _before(cursor, stop) else b""
            return key if key and key >= start else None
        except lmdb.Error as error:
            raise refusal(error, self._tables.location) from error

    def count(self, table: str) -> int:
        with translated(self._tables.location):
            return self.transaction.stat(self._handles[table])["entries"]

    def put(self, table: str, key: bytes, value: bytes = b"") -> None:
        self._changes += 1
        try:
            self.transaction.put(key, value, db=self._handles[table])
        except lmdb.Error as error:
            raise refusal(error, self._tables.location) from error

    def delete(self, table: str, key: bytes) -> None:
        self._changes += 1
        try:
            self.transaction.delete(key, db=self._handles[table])
        except lmdb.Error as error:
            raise refusal(error, self._tables.location) from error

    def clear(self, table: str) -> None:
        self._changes += 1
        with translated(self._tables.location):
            self.transaction.drop(self._handles[table], delete=False)


def _before(cursor: lmdb.Cursor[bytes], stop: bytes) -> bool:
    """Move a cursor to the last key before ``stop``, or to the last key. Return whether there is one."""
    return cursor.prev() if stop and cursor.set_range(stop) else cursor.last()


def refusal(error: lmdb.Error | OSError, location: str) -> WorkloadManagerError:
    """Translate an error of LMDB or the operating system to ours, for the store at ``location``."""
    if isinstance(error, lmdb.ReadersFullError):
        return Overloaded(Message("the store has too many readers at once", "try again after a moment"))
    if isinstance(error, lmdb.Error) and "closed/deleted/dropped" in str(error):  # py-lmdb has no class for it
        return Unavailable(ENDED)
    code = error.errno if isinstance(error, OSError) else getattr(error, "code", None)
    known = _REASONS.get(type(error)) or _REASONS.get(code or 0)
    # Only callers on this machine see the path; clients get the message without it.
    cause, suggestion = known or ("failed", "the log of the host has the details")
    outside = Problem(f"the store {cause}; {suggestion}", source=location)
    inside = Message(f"the store {location} {cause}", suggestion) if known else f"the store {location} failed: {error}"
    return Unavailable(inside, errors=[outside])


@contextmanager
def translated(location: str) -> Iterator[None]:
    """Translate errors of LMDB and the operating system in a block to our own."""
    try:
        yield
    except (lmdb.Error, OSError) as error:
        raise refusal(error, location) from error


_opened: WeakSet[LmdbTables] = WeakSet()
_in_use_at_fork: list[LmdbTables] = []
"""Tables that were in use during a fork. They are kept, as closing them would change the shared lock file."""
_fork_lock = RLock()  # no view begins during a fork
_FORK_TIMEOUT = 1.0  # seconds that a fork waits for the views of other threads


def refuse_open(directory: Path) -> None:
    """Refuse a directory whose store is open in this process, as LMDB can open a file only once in each process."""
    for tables in list(_opened):
        if tables.process != os.getpid() and tables in _in_use_at_fork and tables.is_at(directory):
            raise Unavailable(
                f"the store {directory} was in use when process {tables.process} forked, so this process cannot open "
                "it; fork while nothing uses the store, or start a new process instead"
            )
        if not tables.closed and tables.is_at(directory):
            raise Conflict(
                Message(f"the store {directory} is open in this process already", "use that one, or close it first")
            )


def _is_used_by_other_threads() -> bool:
    """Return whether another thread has a view of a store on disk."""
    on_disk = [tables for tables in list(_opened) if tables.file is not None and not tables.closed]
    return any(thread != get_ident() for tables in on_disk for thread in tables.views.copy().values())


def _before_fork() -> None:
    """Wait for a moment without views, so that the child can open the stores. Background threads read at any time."""
    deadline = time.monotonic() + _FORK_TIMEOUT
    _fork_lock.acquire()
    while _is_used_by_other_threads() and time.monotonic() < deadline:
        _fork_lock.release()  # a thread can need a second view to finish its first
        time.sleep(0.001)
        _fork_lock.acquire()


def _after_fork() -> None:
    """Close inherited tables, unless they were in use."""
    _fork_lock.release()
    for tables in list(_opened):
        tables.release()
        tables.closed = True
        if tables.views:
            _in_use_at_fork.append(tables)
        else:
            tables.environment.close()


os.register_at_fork(before=_before_fork, after_in_parent=_fork_lock.release, after_in_child=_after_fork)
