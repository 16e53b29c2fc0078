"""Reading from PostgreSQL: its tables as a `View`, and SQL queries for searches of reservations."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import Any

import psycopg
from psycopg.types.numeric import Int8

from ...errors import Unavailable
from ..tables import _keys as keys
from ..tables._reader import TablesReader, records
from ..tables._records import EVERYTHING, MAXIMUM_NUMBER, Document, Filter, Record
from ..tables._view import COUNTERS, DOCUMENTS, ENDED, HISTORY, INDEX, PENDING, RESERVATIONS, SIGNATURES, View
from ._connections import SCAN_TIMEOUT, DatabaseConnection, Parameters, Row, translated

TABLES = {
    RESERVATIONS: ("reservation", "id", "record"),
    PENDING: ("pending", "key", "value"),
    HISTORY: ("history", "key", "value"),
    SIGNATURES: ("signature", "key", "value"),
    COUNTERS: ("counter", "key", "value"),
    DOCUMENTS: ("document", "key", "value"),
    INDEX: ("document_value", "key", "value"),
}
"""The name of each table in the database, with its columns for keys and values."""

_FIRST_PAGE = 50  # rows; most callers need few
_PAGE = 500  # rows in each later page

_COUNT_INDEX = """
    SELECT (SELECT count(*) FROM document_value) + (SELECT count(*) FROM node_reservation)
        + (SELECT 3 * count(*) + count(*) FILTER (WHERE deadline > 0) FROM reservation)"""
"""The columns of a reservation count as its index rows by state, epoch and customer, and by deadline if it has one."""


def to_column(table: str, key: bytes) -> Any:  # noqa: ANN401 - a number for reservations, else bytes
    if table == RESERVATIONS:
        return keys.number(key)
    return key[1:] if table == INDEX else key


def _to_key(table: str, column: Any) -> bytes:  # noqa: ANN401
    if table == RESERVATIONS:
        return keys.ID.pack(column)
    return (keys.BY_VALUE if table == INDEX else b"") + bytes(column)


def array(values: Sequence[Any]) -> list[Any]:
    """Return the values of a column as a list. Psycopg would send small numbers with a smaller type."""
    return [Int8(value) for value in values] if isinstance(values[0], int) else list(values)


class PostgresView(View):
    """A read-only key-value view of the tables over a PostgreSQL transaction, which the caller ends."""

    def __init__(self, connection: DatabaseConnection) -> None:
        self._connection: DatabaseConnection | None = connection

    @property
    def connection(self) -> DatabaseConnection:
        """The connection. Raises `Unavailable` after the view has ended."""
        if self._connection is None:
            raise Unavailable(ENDED)
        return self._connection

    def end(self) -> None:
        """End the view. Later reads raise `Unavailable`."""
        self._connection = None

    def read(self, statement: str, parameters: Parameters = ()) -> list[Row]:
        """Run a statement that reads by key, and return its rows."""
        try:
            return self.connection.query(statement, parameters)
        except psycopg.Error as error:
            raise translated(error) from error

    def search(self, statement: str, parameters: Parameters = ()) -> list[Row]:
        """Run a statement that searches, and return its rows."""
        return self.read(statement, parameters)

    def paged(self, read_page: Callable[[Row | None, int], list[Row]]) -> Iterator[Row]:
        """Yield all rows, page by page. ``read_page`` gets the last row so far (None at first) and the page size."""
        last = None
        size = _FIRST_PAGE
        while True:
            rows = read_page(last, size)
            for row in rows:
                _ = self.connection  # an iterator ends with its view
                yield row
            if len(rows) < size:
                return
            last = rows[-1]
            size = _PAGE

    def get(self, table: str, key: bytes) -> bytes | None:
        name, column, value = TABLES[table]
        rows = self.read(f"SELECT {value} FROM {name} WHERE {column} = %s", (to_column(table, key),))
        return rows[0][0] if rows else None

    def fetch(self, table: str, wanted: Iterable[bytes]) -> Iterator[tuple[bytes, bytes | None]]:
        name, column, value = TABLES[table]
        each = iter(wanted)
        while page := [(key, to_column(table, key)) for key in islice(each, _PAGE)]:
            statement = f"SELECT {column}, {value} FROM {name} WHERE {column} = ANY(%b)"
            found: dict[Any, bytes] = dict(self.read(statement, (array([of_key for _, of_key in page]),)))
            for key, of_key in page:
                _ = self.connection
                yield key, found.get(of_key)

    def scan(
        self, table: str, start: bytes = b"", stop: bytes = b"", *, backwards: bool = False
    ) -> Iterator[tuple[bytes, bytes]]:
        rows = self.paged(lambda last, size: self._range(table, start, stop, size, last, backwards=backwards))
        return ((_to_key(table, column), value) for column, value in rows)

    def first(self, table: str, start: bytes = b"", stop: bytes = b"") -> bytes | None:
        return next((_to_key(table, column) for column, _ in self._range(table, start, stop, 1)), None)

    def last(self, table: str, start: bytes = b"", stop: bytes = b"") -> bytes | None:
        return next((_to_key(table, column) for column, _ in self._range(table, start, stop, 1, backwards=True)), None)

    def count(self, table: str) -> int:
        connection = self.connection
        before = connection.timeout
        connection.timeout = SCAN_TIMEOUT
        number = int(self.search(_COUNT_INDEX if table == INDEX else f"SELECT count(*) FROM {TABLES[table][0]}")[0][0])
        connection.timeout = before
        return number

    def _range(
        self, table: str, start: bytes, stop: bytes, size: int, behind: Row | None = None, *, backwards: bool = False
    ) -> list[Row]:
        """Return the next rows of a range, after the last row so far."""
        name, column, value = TABLES[table]
        bounds = [(">=", to_column(table, start))] if start else []
        bounds += [("<", to_column(table, stop))] if stop else []
        bounds += [("<" if backwards else ">", behind[0])] if behind else []
        conditions = " AND ".join(f"{column} {sign} %s" for sign, _ in bounds) or "true"
        order = f"ORDER BY {column} {'DESC' if backwards else 'ASC'} LIMIT %s"
        statement = f"SELECT {column}, {value} FROM {name} WHERE {conditions} {order}"
        return self.search(statement, (*(bound for _, bound in bounds), size))


class PostgresReader(TablesReader):
    """A read transaction on PostgreSQL. It searches reservations with SQL, and reads all else by key."""

    _view: PostgresView

    def find(self, wanted: Filter = EVERYTHING) -> Iterator[Record]:
        return records((keys.ID.pack(number), stored) for number, stored in self._matching(wanted, ", r.record"))

    def find_ids(self, wanted: Filter = EVERYTHING) -> Iterator[int]:
        return (number for (number,) in self._matching(wanted, ""))

    def index_problem(self, stored: Record | Document, rows: Mapping[bytes, bytes]) -> str:
        if isinstance(stored, Document):
            return super().index_problem(stored, rows)
        statement = """
            SELECT state, epoch, customer_tid, deadline, (
                SELECT count(*) FROM node_reservation WHERE node_id = ANY(%b) AND reservation_id = %s AND state = %s)
            FROM reservation WHERE id = %s"""
        nodes = [_bytes(node_id) for node_id in stored.node_ids]
        found = self._view.search(statement, (nodes, stored.id, stored.state, stored.id))
        if found and found[0][:-1] != (stored.state, stored.epoch, stored.customer_tid, stored.deadline):
            return "has other values in its columns than in its record"
        return "" if found and found[0][-1] == len(nodes) else "is not listed under each of its nodes"

    def has_work(self, node_id: str, states: tuple[int, ...], from_id: int = 0) -> bool:
        return bool(self._view.search(*has_work(node_id, states, from_id))[0][0])

    def next_deadline(self) -> int:
        statement = "SELECT deadline FROM reservation WHERE deadline > 0 ORDER BY deadline ASC, id ASC LIMIT 1"
        return next((deadline for (deadline,) in self._view.search(statement)), 0)

    def due(self, now: int) -> Iterator[int]:
        statement = """
            SELECT deadline, id FROM reservation WHERE deadline > 0 AND deadline <= %s AND (deadline, id) > (%s, %s)
            ORDER BY deadline ASC, id ASC LIMIT %s"""
        latest = min(now, MAXIMUM_NUMBER)
        rows = self._view.paged(lambda last, size: self._view.search(statement, (latest, *(last or (0, 0)), size)))
        return (reservation_id for _, reservation_id in rows)

    def _matching(self, wanted: Filter, columns: str) -> Iterator[Row]:
        """Yield the id and some columns of the reservations that match a filter, in their order."""
        states = sorted({state for state in wanted.states if 0 <= state <= 255})
        is_tid = -MAXIMUM_NUMBER - 1 <= (wanted.customer_tid or 0) <= MAXIMUM_NUMBER
        if (wanted.states and not states) or not is_tid:
            return iter(())
        lowest, stop = self._bounds(wanted)
        statement = _search(wanted, states, columns)
        given = {"node": _bytes(wanted.node_id), "customer": wanted.customer_tid}

        def page(last: Row | None, size: int) -> list[Row]:
            low = lowest
            high = stop - 1
            if last is not None:
                low, high = (low, last[0] - 1) if wanted.newest else (last[0] + 1, high)
            return (
                self._view.search(statement, {**given, "low": low, "high": high, "size": size}) if low <= high else []
            )

        return self._view.paged(page)

    def _first_after(self, epoch: int) -> int:
        statement = "SELECT id FROM reservation WHERE epoch > %s ORDER BY epoch ASC, id ASC LIMIT 1"
        rows = self._view.search(statement, (epoch,))
        return int(rows[0][0]) if rows else MAXIMUM_NUMBER + 1


def _search(wanted: Filter, states: Iterable[int], columns: str) -> str:
    """Return the statement for a filter: one range of an index for each state."""
    tables = "reservation AS r"
    key = "r.id"
    state = "r.state"
    conditions = []
    if wanted.node_id:
        tables = "node_reservation AS n"
        key = "n.reservation_id"
        state = "n.state"
        if "r." in columns or wanted.customer_tid is not None:
            tables += " JOIN reservation AS r ON r.id = n.reservation_id"
        conditions.append("n.node_id = %(node)s")
    if wanted.customer_tid is not None:
        conditions.append("r.customer_tid = %(customer)s")
    conditions += [f"{key} >= %(low)s", f"{key} <= %(high)s"]
    order = f"ORDER BY id {'DESC' if wanted.newest else 'ASC'} LIMIT %(size)s"
    # States are literals, so that the database can choose between the partial indexes.
    ranges = [[*conditions, f"{state} = {each}"] for each in states] or [conditions]
    parts = [f"SELECT {key} AS id{columns} FROM {tables} WHERE {' AND '.join(each)} {order}" for each in ranges]
    return parts[0] if len(parts) == 1 else f"{' UNION ALL '.join(f'({part})' for part in parts)} {order}"


def has_work(node_id: str, states: tuple[int, ...], from_id: int, now: int = 0) -> tuple[str, tuple[Any, ...]]:
    """Return the statement, with its parameters, that says whether a node has work, or a deadline has passed."""
    numbers = ", ".join(str(state) for state in sorted(states) if 0 <= state <= 255)
    statement = f"""
        SELECT EXISTS (SELECT 1 FROM pending WHERE key > %s AND key < %s)
            OR EXISTS (SELECT 1 FROM node_reservation
                WHERE node_id = %s AND reservation_id >= %s AND state IN ({numbers or "NULL"}))
            OR EXISTS (SELECT 1 FROM reservation WHERE deadline > 0 AND deadline <= %s)"""
    node = _bytes(node_id)
    highest = MAXIMUM_NUMBER
    queue = bytes((min(len(node), 255),)) + node  # the beginning of its keys
    return statement, (queue, queue + keys.HIGHEST, node, min(max(from_id, 0), highest), min(now, highest))


def _bytes(node_id: str) -> bytes:
    """Return a node id as it is stored. An invalid one matches nothing."""
    return node_id.encode("utf-8", "surrogatepass")
