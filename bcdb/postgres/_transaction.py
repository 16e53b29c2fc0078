"""Writes to the tables of a database, and commits each change exactly once, even if the connection fails."""

import logging
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from itertools import count
from typing import Any
from uuid import uuid4

import psycopg
from psycopg import errors

from ..tables import _keys as keys
from ..tables._recent import note_commit
from ..tables._records import Document, Record, encode
from ..tables._transaction import TablesTransaction
from ..tables._view import COUNTERS, HISTORY, INDEX, RESERVATIONS, SIGNATURES, WritableView
from ..tables._writer import Batch, Committer
from ._connections import (
    DatabaseConnection,
    DatabaseConnections,
    DatabaseLostError,
    FailoverBackoff,
    Parameters,
    Row,
    translated,
)
from ._layout import LOCK_LAYOUT, WRITER
from ._reader import TABLES, PostgresReader, PostgresView, array, to_column

_MAX_BUFFERED_ROWS = 1000  # how many rows of a table are collected before they are sent
_COLUMNS = {
    "reservation": "id state epoch customer_tid deadline record",
    "node_reservation": "node_id reservation_id state",
}
"""The columns of each table. Tables that are not listed have ``key`` and ``value``."""

_KEYS = {"node_reservation": 2}  # the number of key columns, if it is not 1

LATEST = RESERVATIONS, b""  # the cache key for upper bounds of the stored ids and epochs

_CONFLICTS = (errors.SerializationFailure, errors.DeadlockDetected, errors.UniqueViolation, errors.LockNotAvailable)
"""Other servers wrote at the same time. Nothing was stored, and a retry sees what they wrote."""

_MAX_CONFLICTS = 50

_BEGIN = """
    SELECT set_config('client_min_messages', 'warning', true), set_config('lock_timeout', %s, true),
        set_config('idle_in_transaction_session_timeout', '10000', true)"""
"""Every transaction sets what it relies on, as the settings of its user may differ.

It needs warnings, as a commit without the standbys only causes a warning. If this server hangs during a change, its
locks are released after ten seconds. The lock timeout is shorter than the timeout of the connection.
"""

_PUT_NUMBER = f"""
    INSERT INTO {WRITER} (id, batch) VALUES (%b, %b)
    ON CONFLICT (id) DO UPDATE SET batch = excluded.batch RETURNING batch"""

_log = logging.getLogger(__name__)


@cache
def _statements(table: str) -> tuple[str, str]:
    """Return the statements that delete and write rows. They take a list for each key column, or for each column."""
    names = _COLUMNS.get(table, "key value").split()
    size = _KEYS.get(table, 1)
    key = ", ".join(names[:size])
    remove = f"DELETE FROM {table} WHERE ({key}) IN (SELECT {', '.join(['unnest(%b)'] * size)})"
    write = f"INSERT INTO {table} ({', '.join(names)}) SELECT {', '.join(['unnest(%b)'] * len(names))}"
    changes = ", ".join(f"{name} = excluded.{name}" for name in names[size:])
    return remove, f"{write} ON CONFLICT ({key}) DO UPDATE SET {changes}"


class WritablePostgresView(PostgresView, WritableView):
    """A key-value view of the PostgreSQL tables inside a write transaction.

    The writable view; only one server has it at a time. It buffers its writes, and flushes them before a search.
    """

    def __init__(self, connection: DatabaseConnection, outer: WritablePostgresView | None = None) -> None:
        super().__init__(connection)
        # A cache of values by key. It has all unsent rows, so anything else can be read from the database.
        self.known: dict[tuple[str, bytes], bytes | None] = outer.known if outer else {}
        self._outer = outer
        self._has_savepoint = False
        self._unsent: defaultdict[str, dict[Row, Row | None]] = defaultdict(dict)

    def refresh(self) -> None:
        """Clear the cache, and read the counters, which most changes need."""
        self.known.clear()
        # This waits for an answer. If the server hangs after that, the database releases its locks.
        counters: dict[bytes, bytes] = dict(self.read("SELECT key, value FROM counter WHERE key < %b", (keys.RING,)))
        self.known.update({(COUNTERS, key): value for key, value in counters.items()})
        self.known[LATEST] = b"".join(counters.get(name, bytes(8)) for name in (b"reservation", b"epoch"))

    def read(self, statement: str, parameters: Parameters = ()) -> list[Row]:
        # Errors are not translated, as the transaction may be retried.
        return self.connection.query(statement, parameters)

    def search(self, statement: str, parameters: Parameters = ()) -> list[Row]:
        self.flush()
        return self.read(statement, parameters)

    def flush(self) -> None:
        """Send the rows that were collected."""
        if self._outer is not None:
            self._outer.flush()
            if self._unsent and not self._has_savepoint:
                self._has_savepoint = True
                self.connection.send("SAVEPOINT change")
        parts: list[str] = []
        columns: list[list[Any]] = []
        for table, rows in self._unsent.items():
            removed = [key for key, row in rows.items() if row is None]
            written = [row for row in rows.values() if row is not None]
            for statement, given in zip(_statements(table), (removed, written), strict=True):
                if given:
                    parts.append(f"part{len(parts)} AS ({statement})")
                    columns += map(array, zip(*given, strict=True))
        self._unsent.clear()
        if parts:
            self.connection.send(f"WITH {', '.join(parts)} SELECT", columns)

    def write(self, table: str, *row: Any) -> None:  # noqa: ANN401 - columns of any type
        """Write a row of a database table. It replaces a row with the same key."""
        rows = self._unsent[table]
        rows[row[: _KEYS.get(table, 1)]] = row
        if self._outer is None and len(rows) >= _MAX_BUFFERED_ROWS:  # a whole store may not fit in memory
            self.flush()
            self.refresh()

    def get(self, table: str, key: bytes) -> bytes | None:
        if (table, key) not in self.known:
            self.known[table, key] = super().get(table, key)
        return self.known[table, key]

    def fetch(self, table: str, wanted: Iterable[bytes]) -> Iterator[tuple[bytes, bytes | None]]:
        wanted = list(wanted)
        unknown = [key for key in wanted if (table, key) not in self.known]
        self.known.update({(table, key): value for key, value in super().fetch(table, unknown)})
        return ((key, self.known[table, key]) for key in wanted)

    def last(self, table: str, start: bytes = b"", stop: bytes = b"") -> bytes | None:
        if table != HISTORY:
            return super().last(table, start, stop)
        if (table, start) not in self.known:  # the cache has the last key of a history under its id
            self.known[table, start] = super().last(table, start, stop)
        return self.known[table, start]

    def put(self, table: str, key: bytes, value: bytes = b"") -> None:
        self.write(TABLES[table][0], to_column(table, key), value)
        self.known[table, key] = value
        if table == HISTORY:
            self.known[table, key[:8]] = key

    def delete(self, table: str, key: bytes) -> None:
        self._unsent[TABLES[table][0]][(to_column(table, key),)] = None
        self.known[table, key] = None

    def clear(self, table: str) -> None:
        self.flush()
        self.connection.send(f"DELETE FROM {TABLES[table][0]}")
        if table == INDEX:
            self.connection.send("DELETE FROM node_reservation")
        self.refresh()

    @contextmanager
    def nested(self) -> Iterator[WritablePostgresView]:
        part = WritablePostgresView(self.connection, self)
        try:
            yield part
        except psycopg.Error:
            raise
        except BaseException:
            if part._has_savepoint:
                self.connection.send("ROLLBACK TO SAVEPOINT change")
            self.flush()
            self.refresh()
            raise
        finally:
            part.end()
        for table, rows in part._unsent.items():
            self._unsent[table].update(rows)


class PostgresTransaction(PostgresReader, TablesTransaction):
    """A write transaction on PostgreSQL. It writes by key, and fills the SQL columns for searching reservations."""

    _view: WritablePostgresView

    def store(self, record: Record, *, moves: bool = True) -> None:
        """Write a reservation and its searchable columns. ``moves`` is set if it is new, or changes its state."""
        stored = encode(record)
        columns = (record.id, record.state, record.epoch, record.customer_tid, record.deadline)
        self._view.write("reservation", *columns, stored)
        self._view.known[RESERVATIONS, keys.ID.pack(record.id)] = stored
        for node_id in record.node_ids if moves else ():
            self._view.write("node_reservation", node_id.encode(), record.id, record.state)

    def index(self, stored: Record | Document | None, rows: dict[bytes, bytes]) -> None:
        if isinstance(stored, Record):
            self.store(stored)
        else:
            super().index(stored, rows)

    def _store(self, record: Record, before: dict[bytes, bytes], after: dict[bytes, bytes]) -> None:
        self.store(record, moves=any(row.startswith(keys.BY_STATE) for row in after.keys() - before.keys()))
        if not before:
            self._view.known[LATEST] = keys.PAIR.pack(
                *map(max, self._latest(), (record.id, record.epoch), strict=False)
            )
            self._view.known[HISTORY, keys.ID.pack(record.id)] = None

    def _refuse_disorder(self, record: Record) -> None:
        last, epoch = self._latest()
        if record.id <= last or record.epoch < epoch:  # the counters may be above what is stored
            rows = self._view.search("SELECT id, epoch FROM reservation ORDER BY id DESC LIMIT 1")
            self._view.known[LATEST] = keys.PAIR.pack(*rows[0] if rows else (0, 0))
            super()._refuse_disorder(record)

    def _latest(self) -> tuple[int, int]:
        return keys.pair(self._view.known[LATEST] or b"")


class UnconfirmedError(psycopg.OperationalError):
    """Raised when it is unknown whether a transaction was stored: its answer was lost, or PostgreSQL warned."""


@contextmanager
def changing(connection: DatabaseConnection, *, lock_timeout: int = 5000) -> Iterator[WritablePostgresView]:
    """Write in one transaction, for a block that commits at its end. Other servers wait meanwhile.

    After any psycopg error except `UnconfirmedError`, nothing was stored. ``lock_timeout`` is how long to wait
    for each lock, in milliseconds; 0 for no limit.
    """
    view = WritablePostgresView(connection)
    is_committing = False
    try:
        with connection.together():
            connection.send("BEGIN ISOLATION LEVEL READ COMMITTED, READ WRITE")
            connection.send(_BEGIN, (str(lock_timeout),))
            connection.send(LOCK_LAYOUT)  # only the server that has locked this row can write
            yield view
            connection.warnings = 0
            is_committing = True
            view.flush()
            ended = connection.send("COMMIT")
    except BaseException as error:
        if is_committing and connection.closed:
            raise UnconfirmedError(str(error)) from error
        with suppress(psycopg.Error):
            connection.rollback()
        raise
    finally:
        view.end()
    if ended.statusmessage != "COMMIT":  # a change caught an error of the database
        raise errors.InFailedSqlTransaction("a change ignored an error of the database")
    if connection.warnings:
        raise UnconfirmedError("the database warned when it committed")


class PostgresCommitter(Committer):
    """Commits writes to PostgreSQL. A stored sequence number shows whether a commit without a reply succeeded."""

    def __init__(self, connections: DatabaseConnections) -> None:
        self.location = connections.location
        self.id = uuid4().bytes
        self._number = 0
        self._connections = connections
        self._connection: DatabaseConnection | None = None
        self._backoff = FailoverBackoff()

    def commit(self, batch: Batch) -> None:
        try:
            self._store(batch)
        except DatabaseLostError as error:  # fail all changes, as a retry of each would wait as long again
            for job in batch.jobs:
                job.fail(error)

    def close(self) -> None:
        if self._connection is not None:
            with suppress(psycopg.Error):
                self._connection.execute(f"DELETE FROM {WRITER} WHERE id = %s", (self.id,))
            self._connection.close()

    def _store(self, batch: Batch) -> None:
        """Retry until the changes are stored, or fail for good."""
        for attempt in count(1):
            try:
                self._run(batch)
            except UnconfirmedError as error:
                if self._was_stored(error):
                    break
            except _CONFLICTS as error:
                if attempt == _MAX_CONFLICTS:
                    raise translated(error) from error
            except psycopg.Error as error:
                if self._connection is not None and isinstance(error, errors.ReadOnlySqlTransaction):
                    self._connection.close()  # it is a standby now
                if self._connection is not None and not self._connection.closed:
                    raise translated(error) from error
                self._backoff.wait(error)
            else:
                break
        self._backoff.reset()

    def _run(self, batch: Batch) -> None:
        self._number += 1
        with changing(self._connected()) as view:
            view.connection.send(_PUT_NUMBER, (self.id, self._number))
            view.refresh()
            for jobs in batch:
                # Other servers wait meanwhile, so there is one query for each table.
                expected = [job.expected for job in jobs if job.expected is not None]
                numbers = {each.reservation_id for each in expected} - {0}
                view.fetch(RESERVATIONS, map(keys.ID.pack, sorted(numbers)))
                uses = {keys.signature(each.tid, each.digest) for each in expected if each.digest}
                view.fetch(SIGNATURES, sorted(uses))
                for job in jobs:
                    try:
                        with view.nested() as part:
                            job.run(PostgresTransaction(part))
                    except psycopg.Error:
                        raise
                    except BaseException as error:  # noqa: BLE001 - the caller of the change gets it
                        job.fail(error)
            note_commit(view, batch.changed)

    def _was_stored(self, error: psycopg.Error) -> bool:
        """Return whether the last transaction was stored, also on the standbys that have to confirm it."""
        _log.warning("it is not known whether a commit was stored; looking it up: %s", error)
        while True:
            try:
                connection = self._connected()
                with changing(connection) as view:
                    rows = view.read(f"SELECT batch FROM {WRITER} WHERE id = %s", (self.id,))
                    stored = int(rows[0][0]) if rows else 0
                    connection.send(_PUT_NUMBER, (self.id, stored))  # a standby with this has all earlier ones
            except psycopg.Error as another:
                self._backoff.wait(another, is_unsure=True)
            else:
                return stored == self._number

    def _connected(self) -> DatabaseConnection:
        """Return the connection. If it was lost, open a new one."""
        if self._connection is None or self._connection.closed:
            self._connection = None  # in case no new one can be opened
            self._connection = self._connections.open()
        self._connections.refuse_replaced(self._connection)
        return self._connection
