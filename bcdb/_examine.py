"""Read-only diagnostics for `doctor`. Other processes can keep using the store."""

import os
import time
from collections import deque
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

from ..errors import Conflict
from ._backup import verify_pages
from ._clock import stored_clock
from ._files import DATA_FILE, is_database, is_folder, locked, processes_of, store_exists
from ._lmdb import LmdbView
from ._lmdb_open import known_layout, lock_shared, opened, read_layout
from ._open import import_postgres
from ._refusals import read_refusals
from .tables._check import check_sample, check_tables
from .tables._reader import TablesReader
from .tables._records import DurabilityGuarantee, Progress
from .tables._view import DOCUMENTS, RESERVATIONS, View

_MAX_FULL_CHECK = 50_000  # documents; in larger stores, only a sample is checked
_MAX_VERIFIED_SIZE = 256 * 1024**2  # the largest file whose pages are verified by default, in bytes
_SAMPLE_SIZE = 2_000


class StoreFormat(NamedTuple):
    """The layout version of a checked database, and whether every page of its file was verified."""

    layout: str
    pages: bool


class OldReader(NamedTuple):
    """A process that still reads an older state of the store, and the number of commits since."""

    process: int
    behind: int


class OldestQueuedWorkload(NamedTuple):
    """The first workload in a node's queue on the server, as a check of the database reports it."""

    node_id: str
    reservation_id: int
    workload_id: int
    entry: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class StoreCheck:
    """The findings of a read-only check of the server's database, whether it is LMDB or PostgreSQL."""

    problems: tuple[str, ...] = ()  # a message for each inconsistency
    looked_at: int = 0  # how many documents were checked
    documents: int = 0  # how many there are, reservations included
    last_epoch: int = 0  # when the last reservation was registered, in Unix time; 0 if there is none
    overdue: int = 0  # how many deadlines have passed
    oldest_deadline: int = 0  # the earliest of them, in Unix time; 0 if there is none
    clock_gap: int = 0  # how many seconds the clock is ahead of the time that deadlines follow
    work: tuple[OldestQueuedWorkload, ...] = ()  # the first row of each node's queue
    refusals: tuple[tuple[str, int], ...] = ()  # the services that have refused their latest notification, and when


@dataclass(frozen=True, slots=True, kw_only=True)
class DiskStoreCheck(StoreCheck):
    """The findings of a read-only check of an LMDB database on disk, with its size, readers and last backup."""

    size: int  # of its data file, in bytes
    in_use: int  # the bytes of the pages that are in use
    map_size: int  # the bytes that the file may grow to
    killed: int  # how many readers of killed processes were removed
    readers: tuple[OldReader, ...]  # the processes that read an older state
    last_backup: int = 0  # in Unix time; 0 for never
    backup_failed: int = 0  # when a later backup failed; 0 if none did
    first_epoch: int = 0  # when the first reservation was registered; 0 if there is none


@dataclass(frozen=True, slots=True, kw_only=True)
class DatabaseCheck(StoreCheck):
    """The findings of a read-only check of a PostgreSQL database.

    For another layout, only the layout and the promises are set.
    """

    layout: int  # the version of its tables; 0 if there are none
    newest: int  # the version that this package reads and writes
    promises: tuple[DurabilityGuarantee, ...]  # the durability that the settings of the database guarantee
    connections: int = 0  # how many connections of servers are open; 0 if unknown


def recognise_store(path: str | Path, *, full: bool | None = False) -> StoreFormat:
    """Return the layout of a store, without changing it.

    If no process has it open, the pages of its file are verified first, as LMDB can crash on a damaged page. Large
    files are verified only if ``full`` is true, and none if it is None.
    """
    with lock_shared(path) as directory:
        wanted = full or (full is False and (directory / DATA_FILE).stat().st_size <= _MAX_VERIFIED_SIZE)
        pages = wanted and not processes_of(directory)
        if pages:
            verify_pages(directory)
        with opened(directory, reading=True) as tables:
            return StoreFormat(read_layout(tables), pages)


def examine_store(
    path: str | Path, *, full: bool = False, now: int | None = None, progress: Progress | None = None
) -> DiskStoreCheck:
    """Examine a store of the current layout. Other processes can keep using it.

    In a large store, only a sample is checked unless ``full`` is set. ``now`` is Unix time, by default the system's.
    """
    with lock_shared(path) as directory, opened(directory, reading=True) as tables:
        known_layout(tables)
        tables.open_tables()
        environment = tables.environment
        size = tables.size()
        killed = environment.reader_check()
        last = environment.info()["last_txnid"]
        lines = [line.split() for line in environment.readers().splitlines()[1:]]
        seen = [OldReader(int(columns[0]), last - int(columns[-1])) for columns in lines if columns[-1].isdecimal()]
        with LmdbView(tables) as view:
            reader = TablesReader(view)
            return DiskStoreCheck(
                size=(directory / DATA_FILE).stat().st_size,
                in_use=size.in_use,
                map_size=size.most,
                killed=killed,
                readers=tuple(
                    old_reader for old_reader in seen if old_reader.process != os.getpid() and old_reader.behind > 0
                ),
                last_backup=reader.last_backup(),
                backup_failed=reader.backup_failed(),
                first_epoch=reader.first_epoch(),
                **_examined(view, reader, full=full, now=now, progress=progress),
            )


def examine_database(
    url: str, *, full: bool = False, now: int | None = None, progress: Progress | None = None
) -> DatabaseCheck:
    """Examine a store in a database, as `examine_store` does. Servers can keep using it."""
    database = import_postgres()
    with database.examining(url) as (fields, view):
        if view is not None:
            fields.update(_examined(view, database.PostgresReader(view), full=full, now=now, progress=progress))
        return DatabaseCheck(**fields)


def is_in_use(location: str | Path) -> bool:
    """Return whether a process has a store open, as a server does."""
    if is_database(location):
        with import_postgres().examining(str(location)) as (fields, _):
            return bool(fields.get("connections"))
    if not is_folder(location) or not store_exists(location):
        return False
    try:
        with locked(Path(location), exclusive=True, timeout=0):
            return False
    except Conflict:
        return True


def _examined(
    view: View, reader: TablesReader, *, full: bool, now: int | None, progress: Progress | None
) -> dict[str, Any]:
    """Return the fields of `StoreCheck`."""
    documents = view.count(RESERVATIONS) + view.count(DOCUMENTS)
    if full or documents <= _MAX_FULL_CHECK:
        looked_at = documents
        problems = check_tables(view, reader, progress)
    else:
        looked_at, problems = check_sample(view, reader, _SAMPLE_SIZE, Random())  # noqa: S311 - not for secrets
    now = int(time.time()) if now is None else now
    gap = stored_clock(reader).at(now).gap if reader.next_deadline() else 0
    overdue = sum(1 for _ in reader.due(now - gap))
    return {
        "problems": tuple(problems),
        "looked_at": looked_at,
        "documents": documents,
        "last_epoch": reader.number("epoch"),
        "overdue": overdue,
        "oldest_deadline": reader.next_deadline() if overdue else 0,
        "clock_gap": gap,
        "refusals": read_refusals(reader),
        "work": tuple(
            OldestQueuedWorkload(*row, b"".join(deque(reader.history(row[1]), maxlen=1))) for row in reader.queues()
        ),
    }
