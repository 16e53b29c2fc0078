"""Checks the indexes of a store against its documents, and rebuilds them."""

import logging
from collections import Counter
from collections.abc import Iterator
from random import Random
from typing import NamedTuple

from ...errors import InputError, Internal, Message
from . import _keys as keys
from ._mending import mend
from ._reader import Reader, TablesReader
from ._records import Document, Key, Progress, Record, SignatureUse, counted, decode, encode
from ._transaction import TablesTransaction
from ._view import COUNTERS, DOCUMENTS, HISTORY, INDEX, PENDING, RESERVATIONS, SIGNATURES, View, WritableView

_log = logging.getLogger(__name__)
_WRONG_TYPE = "it was written with a value of a wrong type, which a rebuild converts"


class IndexedRecord(NamedTuple):
    """A stored reservation or document with the index entries it should have, for checking or rebuilding indexes."""

    key: Key
    label: str  # its name in messages
    stored: Record | Document | None  # None if it is damaged
    rows: dict[bytes, bytes]
    damage: str = ""  # the message for a damaged one


def is_index_problem(problem: str) -> bool:
    """Return whether `Store.rebuild` repairs a problem that a check has found."""
    return Message(problem).code == "index"


def _index_problem(cause: str) -> str:
    return Message(cause, "rebuild the indexes", code="index")


def check_tables(view: View, reader: TablesReader, progress: Progress | None = None) -> list[str]:
    """Return a message for each problem. A damaged key aborts only the check that finds it."""

    def found() -> Iterator[list[str]]:
        for check in (_check_indexed, _check_pending, _check_signatures, _check_history):
            try:
                yield from check(view, reader)
            except keys.DamagedKeyError as error:
                yield [f"{error.message}; the rows after it were not checked"]

    total = sum(map(view.count, (RESERVATIONS, DOCUMENTS, PENDING, SIGNATURES, HISTORY)))
    return [problem for problems in counted(found(), progress, total) for problem in problems]


def check_sample(view: View, reader: TablesReader, size: int, random: Random) -> tuple[int, list[str]]:
    """Check a random sample of reservations. Return its size, and a message for each problem."""
    last = keys.number(view.last(RESERVATIONS) or b"")
    starts = (keys.ID.pack(random.randint(1, last)) for _ in range(size if last else 0))
    drawn = {key for start in starts if (key := view.first(RESERVATIONS, start))}
    rows = (_indexed(RESERVATIONS, key, stored or b"") for key, stored in view.fetch(RESERVATIONS, drawn))
    return len(drawn), [problem for row in rows for problem in _problems_of(view, reader, row)]


def rebuild_tables(view: WritableView, transaction: TablesTransaction, progress: Progress | None = None) -> int:
    """Rebuild the indexes, skipping damaged documents. Return the number of documents, including the skipped ones."""
    _mend_rows(view, transaction)
    view.clear(INDEX)
    for key, _ in view.scan(COUNTERS, keys.total(0), keys.total(255) + b"\0"):
        view.delete(COUNTERS, key)
    states = Counter[int]()
    last = (0, 0)
    documents = 0
    total = view.count(RESERVATIONS) + view.count(DOCUMENTS)
    for _, what, stored, rows, _ in counted(_each_indexed(view), progress, total):
        documents += 1
        if stored is None:
            _log.warning("the indexes leave out %s, which is damaged", what)
        transaction.index(stored, rows)
        if isinstance(stored, Record):
            states[stored.state] += 1
            last = stored.id, max(last[1], stored.epoch)
    for state, number in states.items():
        view.put(COUNTERS, keys.total(state), keys.ID.pack(number))
    transaction.raise_number("reservation", last[0])
    transaction.raise_number("epoch", last[1])
    for collection in {keys.read_document(key)[0] for key, _ in view.scan(DOCUMENTS)}:
        transaction.raise_version(collection)
    return documents


def _mend_rows(view: WritableView, transaction: TablesTransaction) -> None:
    """Convert the rows that cannot be read because a value has a wrong type."""
    for table, kind in ((RESERVATIONS, Record), (DOCUMENTS, Document), (SIGNATURES, SignatureUse)):
        for key, stored in view.scan(table):
            mended: object = mend(kind, stored)
            if isinstance(mended, Record):
                if mended.id == keys.number(key):  # else it would replace another reservation
                    transaction.overwrite(mended)
            elif mended is not None:
                view.put(table, key, encode(mended))


def _describe_damage(kind: type, stored: bytes, what: str) -> str:
    if mend(kind, stored) is None:
        return f"{what} cannot be read: its stored bytes are damaged"
    return Message(f"{what} cannot be read: {_WRONG_TYPE}", code="index")


def _each_indexed(view: View) -> Iterator[IndexedRecord]:
    return (_indexed(table, *row) for table in (RESERVATIONS, DOCUMENTS) for row in view.scan(table))


def _indexed(table: str, key: bytes, stored: bytes) -> IndexedRecord:
    collection, own = ("", keys.number(key)) if table == RESERVATIONS else keys.read_document(key)
    what = f"document {own!r} of {collection!r}" if collection else f"reservation {own}"
    try:
        if collection:
            document = decode(Document, stored, what)
            return IndexedRecord(own, what, document, keys.document_rows(collection, own, document))
        record = decode(Record, stored, what)
        return IndexedRecord(own, what, record, keys.reservation_rows(record))
    except Internal, InputError:
        return IndexedRecord(own, what, None, {}, _describe_damage(Document if collection else Record, stored, what))


def _problems_of(view: View, reader: TablesReader, indexed: IndexedRecord) -> list[str]:
    """Return a message for each problem of a document and its index rows."""
    key, what, stored, rows, damage = indexed
    if stored is None:
        return [damage]
    problem = reader.index_problem(stored, rows)
    found = [_index_problem(f"{what} {problem}")] if problem else []
    if isinstance(stored, Record) and stored.id != key:
        found.append(f"{what} says that it is reservation {stored.id}")
    for prefix, row in ((keys.value_of(row), row) for row, mark in rows.items() if mark == keys.UNIQUE):
        if view.last(INDEX, prefix, prefix + keys.HIGHEST) not in (row, None):
            found.append(f"{what} has a unique value that another document has too")
    return found


def _check_indexed(view: View, reader: TablesReader) -> Iterator[list[str]]:
    """Check the index rows of every document, the order of the reservations' epochs, and the counters."""
    states = Counter[int]()
    last_id = 0
    last_epoch = 0
    needed = 0
    for indexed in _each_indexed(view):
        _, what, stored, rows, _ = indexed
        found = _problems_of(view, reader, indexed)
        needed += len(rows)
        if isinstance(stored, Record):
            if stored.epoch < last_epoch:
                found.append(f"{what} has an epoch below that of reservation {last_id}")
            states[stored.state] += 1
            last_id = stored.id
            last_epoch = stored.epoch
        yield found
    size = view.count(INDEX)
    if size != needed:
        yield [_index_problem(f"the index has {size:,} rows instead of {needed:,}")]
    if reader.totals() != dict(states):
        yield [_index_problem("the numbers of reservations in each state are wrong")]
    for name, lowest in (("reservation", last_id), ("epoch", last_epoch)):
        if (value := reader.number(name)) < lowest:
            yield [_index_problem(f"the counter {name} is {value}, below the stored {lowest}")]


def orphan_problems(reader: Reader, what: str, reservation_id: int, node_id: str = "") -> list[str]:
    """Return a problem if a row refers to a reservation that does not exist, or that is not on ``node_id``."""
    try:
        record = reader.get(reservation_id)
    except Internal:
        return []  # the check of reservations reports it
    if record is None:
        return [f"{what} belongs to reservation {reservation_id}, which does not exist"]
    if node_id and node_id not in record.node_ids:
        return [f"{what} belongs to reservation {reservation_id}, which is not on that node"]
    return []


def _check_pending(view: View, reader: TablesReader) -> Iterator[list[str]]:
    for key, _ in view.scan(PENDING):
        node_id, reservation_id, workload_id = keys.read_pending(key)
        yield orphan_problems(
            reader, f"workload {workload_id} in the queue of node {node_id!r}", reservation_id, node_id
        )


def _check_signatures(view: View, reader: TablesReader) -> Iterator[list[str]]:
    for key, stored in view.scan(SIGNATURES):
        tid, digest = keys.read_signature(key)
        what = f"the use of signature {digest.hex()[:16]} by {tid}"
        try:
            yield orphan_problems(reader, what, decode(SignatureUse, stored, what).reservation_id)
        except Internal:
            yield [_describe_damage(SignatureUse, stored, what)]


def _check_history(view: View, reader: TablesReader) -> Iterator[list[str]]:
    """Find gaps in histories, and histories whose reservation does not exist."""
    owner = sequence = 0
    for key, _ in view.scan(HISTORY):
        reservation_id, number = keys.pair(key)
        found = []
        if reservation_id != owner:
            owner = reservation_id
            sequence = 0
            found = orphan_problems(reader, "a history", owner)
        if number != sequence + 1:
            found.append(f"the history of reservation {owner} lacks entry {sequence + 1}")
        sequence = number
        yield found
