"""The PostgreSQL backend of `Store`, and the check of its durability settings."""

import logging
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, cast

import psycopg

from .._store import Store
from ..tables import _keys as keys
from ..tables._reader import fits
from ..tables._records import Document, DurabilityGuarantee, Key, StoreMetrics, StoreSize, decode
from ..tables._transaction import Transaction
from ..tables._view import View
from ._connections import SCAN_TIMEOUT, DatabaseConnection, DatabaseConnections, Row, translated
from ._layout import LAYOUT, WRITER, find_layout, prepare
from ._reader import PostgresReader, PostgresView, has_work
from ._transaction import PostgresCommitter, PostgresTransaction, WritablePostgresView, changing

_SETTINGS = """
    SELECT name, setting FROM pg_settings
    WHERE name IN ('fsync', 'full_page_writes', 'synchronous_commit', 'synchronous_standby_names')"""
_STANDBYS = "SELECT count(*) FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum')"

_SERVERS = """
    SELECT count(*) FROM pg_stat_activity
    WHERE application_name = 'workloadmanager' AND datname = current_database() AND pid <> pg_backend_pid()"""

_log = logging.getLogger(__name__)


def open_postgres(url: str, waiting: int) -> PostgresStore:
    """Open a store in a database, as `open_store` does, and log its durability guarantees."""
    connections = DatabaseConnections(url)
    prepare(connections)
    store = PostgresStore(connections, waiting)
    for promise in connections.run(promises):
        level = logging.INFO if promise.is_kept else logging.WARNING  # every command of the command line warns
        _log.log(level, "%s", "; ".join(filter(None, (promise.sentence, promise.following))))
    return store


class _Discarded(Exception):
    """Raised to roll back the database transaction of a dry run."""


class PostgresStore(Store):
    """The server's database of reservations on PostgreSQL, which several servers can share."""

    layout = LAYOUT
    drafts = False
    _reader = PostgresReader
    _transaction = PostgresTransaction

    def __init__(self, connections: DatabaseConnections, waiting: int) -> None:
        self._connections = connections
        self._views: set[PostgresView] = set()
        connections.pool.open()
        self._committer = PostgresCommitter(connections)
        self._start_writer(self._committer, waiting)

    def has_work(self, node_id: str, states: tuple[int, ...], from_id: int = 0, *, now: int = 0) -> bool:
        return bool(self._query(*has_work(node_id, states, from_id, now))[0][0])

    def get_documents(self, wanted: Mapping[str, Iterable[Key]]) -> dict[str, dict[Key, bytes]]:
        if self._shared.reader is not None:
            return super().get_documents(wanted)
        found: dict[str, dict[Key, bytes]] = {collection: {} for collection in wanted}
        lookup = {keys.document(name, key): (name, key) for name, each in wanted.items() for key in each if fits(key)}
        rows = self._query("SELECT key, value FROM document WHERE key = ANY(%b)", (list(lookup),)) if lookup else []
        for encoded, value in rows:
            collection, key = lookup[encoded]
            found[collection][key] = decode(Document, value, f"document {key!r} of {collection!r}").body
        return found

    def changes_elsewhere(self) -> int:
        statement = f"SELECT coalesce(sum(batch), 0) FROM {WRITER} WHERE id <> %b"
        return int(self._query(statement, (self._committer.id,))[0][0])

    @contextmanager
    def draft(self) -> Iterator[Transaction]:
        """Open a transaction that is rolled back. A database searches its own columns, so it has to get the writes."""
        with suppress(_Discarded), self._writable_view() as view:
            yield PostgresTransaction(view)
            raise _Discarded

    def clock(self) -> int:
        return int(self._query("SELECT extract(epoch FROM clock_timestamp())", ())[0][0])

    def vitals(self, now: int = 0) -> StoreMetrics:
        self._refuse_unusable()
        self._connections.run(_begin_view, waits=False)  # a health check must not wait until an outage is over
        return super().vitals(now)

    def close(self) -> None:
        super().close()
        for view in list(self._views):
            view.end()
        self._connections.pool.close()

    def _query(self, statement: str, parameters: Sequence[Any]) -> list[Row]:
        """Run a single query, which needs no view."""
        self._refuse_unusable()
        return self._connections.run(lambda connection: connection.query(statement, parameters))

    @contextmanager
    def _view(self) -> Iterator[PostgresView]:
        self._refuse_unusable()
        connection, _ = self._connections.take(_begin_view)
        view = PostgresView(connection)
        self._views.add(view)
        try:
            yield view
        finally:
            self._views.discard(view)
            view.end()
            self._connections.release(connection)

    @contextmanager
    def _writable_view(self) -> Iterator[WritablePostgresView]:
        try:
            with self._connections.open(SCAN_TIMEOUT) as connection, changing(connection, lock_timeout=0) as view:
                view.refresh()
                yield view
        except psycopg.Error as error:
            raise translated(error) from error

    def _size(self, view: View) -> StoreSize:
        size = cast("PostgresView", view).search("SELECT pg_database_size(current_database())")[0][0]
        return StoreSize(size, size)


@contextmanager
def examining(url: str) -> Iterator[tuple[dict[str, Any], PostgresView | None]]:
    """Connect to a database, and yield fields of `DatabaseCheck`, and a view if it has the current layout."""
    try:
        with DatabaseConnections(url).open(SCAN_TIMEOUT) as connection:
            fields = {"promises": tuple(promises(connection)), "layout": find_layout(connection), "newest": LAYOUT}
            if fields["layout"] != LAYOUT:
                yield fields, None
                return
            servers = connection.query(_SERVERS)[0][0]
            _begin_view(connection)
            yield {**fields, "connections": servers}, PostgresView(connection)
    except psycopg.Error as error:
        raise translated(error) from error


def _begin_view(connection: DatabaseConnection) -> object:
    """Begin a read-only transaction, which sees what is committed now."""
    return connection.execute("BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY; SELECT 1")


def promises(connection: DatabaseConnection) -> list[DurabilityGuarantee]:
    """Return the durability guarantees of a database for acknowledged changes."""
    settings: dict[str, str] = dict(connection.execute(_SETTINGS).fetchall())
    return describe(settings, standbys=connection.execute(_STANDBYS).fetchall()[0][0])


def describe(settings: dict[str, str], standbys: int) -> list[DurabilityGuarantee]:
    """Return the guarantees that follow from some settings and the number of synchronous standbys."""
    lost = "is off: when the machine of the database stops, acknowledged changes can be lost"
    found = [
        DurabilityGuarantee(is_kept=False, sentence=f"{name} {lost}", following=f"set {name} = on")
        for name in ("fsync", "full_page_writes", "synchronous_commit")
        if settings.get(name) == "off"
    ]
    if not settings.get("synchronous_standby_names") or settings.get("synchronous_commit") in ("local", "off"):
        sentence = "changes are durable on one machine only: they are lost with that machine"
        following = "add standbys, and set synchronous_standby_names = 'ANY 1 (…)'"
    elif not standbys:
        sentence = "none of the standbys that have to confirm changes is there: changes wait until one is back"
        following = "start the standbys, or find out why they do not stream"
    else:
        sentence = "changes are on more than one machine when they are acknowledged"
        following = ""
    return [*found, DurabilityGuarantee(is_kept=True, sentence=sentence, following=following)]
