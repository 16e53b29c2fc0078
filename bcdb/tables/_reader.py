"""The read API of a store, implemented on a `View` of its tables."""

import heapq
import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import cycle, islice

from ...errors import InputError, Internal
from . import _keys as keys
from ._mailbox import Mailbox
from ._recent import ChangedReservations, NewHistoryEntries, appended_since, changed_since
from ._records import EVERYTHING, MAXIMUM_NUMBER, Document, Filter, Key, Record, SignatureUse, decode
from ._view import COUNTERS, DOCUMENTS, HISTORY, INDEX, PENDING, RESERVATIONS, SIGNATURES, View

_log = logging.getLogger(__name__)


class Reader:
    """A read transaction on the server's database: a snapshot, taken when the reader was opened.

    Use a reader and its iterators only in the thread that opened it, and in its ``with`` block. An invalid key finds
    nothing.
    """

    _view: View

    @property
    def mailbox(self) -> Mailbox:
        """The questions of customers to nodes, and their answers. They are not exported."""
        return Mailbox(self._view)

    def get(self, reservation_id: int) -> Record | None:
        """Return the record of a reservation, or None if there is none."""
        if not 1 <= reservation_id <= MAXIMUM_NUMBER:
            return None
        stored = self._view.get(RESERVATIONS, keys.ID.pack(reservation_id))
        return None if stored is None else decode(Record, stored, f"reservation {reservation_id}")

    def get_each(self, reservation_ids: Iterable[int]) -> Iterator[Record]:
        """Yield the records of several reservations in the given order, without missing ones."""
        wanted = (keys.ID.pack(number) for number in reservation_ids if 1 <= number <= MAXIMUM_NUMBER)
        return records(self._view.fetch(RESERVATIONS, wanted))

    def find(self, wanted: Filter = EVERYTHING) -> Iterator[Record]:
        """Yield the records that match a filter, sorted by id. No other records are read."""
        if wanted.node_id or wanted.states or wanted.customer_tid is not None:
            return self.get_each(self.find_ids(wanted))
        start, stop = map(keys.ID.pack, self._bounds(wanted))
        return records(self._view.scan(RESERVATIONS, start, stop, backwards=wanted.newest))

    def find_ids(self, wanted: Filter = EVERYTHING) -> Iterator[int]:
        """Yield the ids that match a filter, in the same order, using only the indexes."""
        start, stop = map(keys.ID.pack, self._bounds(wanted))
        if not (wanted.node_id or wanted.states or wanted.customer_tid is not None):
            return (keys.number(key) for key, _ in self._view.scan(RESERVATIONS, start, stop, backwards=wanted.newest))
        node = _key(keys.node, wanted.node_id) if wanted.node_id else b""
        customer = b"" if wanted.customer_tid is None else _key(keys.customer, wanted.customer_tid)
        if node is None or customer is None:
            return iter(())
        owners = [start + owner for start, owner in ((keys.BY_NODE, node), (keys.BY_CUSTOMER, customer)) if owner]
        owners = owners or [keys.BY_STATE]
        states = {state for state in wanted.states if 0 <= state <= 255} if wanted.states else self._states(owners[0])
        runs = []
        for state in states:
            prefixes = [owner + bytes((state,)) for owner in owners]
            if len(prefixes) == 1:
                runs.append(self._scan_ids(prefixes[0], start, stop, backwards=wanted.newest))
            else:
                runs.append(self._intersect_ids(prefixes, start, stop, backwards=wanted.newest))
        return runs[0] if len(runs) == 1 else heapq.merge(*runs, reverse=wanted.newest)

    def pending(self, node_id: str) -> Iterator[tuple[int, int]]:
        """Yield ``(reservation id, workload id)`` of the node's queue, in that order."""
        prefix = _key(keys.node, node_id)
        if prefix is None:
            return
        for key, _ in self._view.scan(PENDING, prefix, prefix + keys.HIGHEST):
            yield keys.pair(key[len(prefix) :])

    def count_pending(self, node_id: str, most: int = 1000) -> int:
        """Return the length of the node's queue, but at most ``most``."""
        return sum(1 for _ in islice(self.pending(node_id), most))

    def queues(self, after: str = "") -> Iterator[tuple[str, int, int]]:
        """Yield the head of each node's queue as ``(node id, reservation id, workload id)``, past node ``after``."""
        start = keys.node(after) + keys.HIGHEST if after else b""
        while row := self._view.first(PENDING, start):
            node_id, reservation_id, workload_id = keys.read_pending(row)
            yield node_id, reservation_id, workload_id
            start = keys.node(node_id) + keys.HIGHEST

    def has_work(self, node_id: str, states: tuple[int, ...], from_id: int = 0) -> bool:
        """Return whether a node has a queue row, or a reservation in one of these states, from an id on."""
        node = _key(keys.node, node_id)
        if node is None:
            return False
        if self._view.first(PENDING, node, node + keys.HIGHEST) is not None:
            return True
        start = keys.ID.pack(min(max(from_id, 0), MAXIMUM_NUMBER + 1))
        for state in states:
            if 0 <= state <= 255:
                prefix = keys.BY_NODE + node + bytes((state,))
                if self._view.first(INDEX, prefix + start, prefix + keys.HIGHEST) is not None:
                    return True
        return False

    def next_deadline(self) -> int:
        """Return the first deadline in Unix time; 0 if there is none."""
        row = self._view.first(INDEX, keys.BY_DEADLINE, keys.BY_DEADLINE + keys.HIGHEST)
        return 0 if row is None else keys.pair(row[1:])[0]

    def due(self, now: int) -> Iterator[int]:
        """Yield the ids whose deadline is at or before ``now`` (Unix time), earliest first."""
        stop = keys.BY_DEADLINE + keys.ID.pack(min(max(now, 0), MAXIMUM_NUMBER) + 1)
        return (keys.number(row) for row, _ in self._view.scan(INDEX, keys.BY_DEADLINE, stop))

    def signature_use(self, tid: int, digest: bytes) -> SignatureUse | None:
        """Return what the signature with this digest (32 bytes) of this signer was used for, or None."""
        key = _key(keys.signature, tid, digest)
        stored = None if key is None else self._view.get(SIGNATURES, key)
        return None if stored is None else decode(SignatureUse, stored, "the use of a signature")

    def history(self, reservation_id: int) -> Iterator[bytes]:
        """Yield the history entries of a reservation, oldest first, as they were appended."""
        if 1 <= reservation_id <= MAXIMUM_NUMBER:
            start = keys.ID.pack(reservation_id)
            stop = keys.ID.pack(reservation_id + 1)
            yield from (entry for _, entry in self._view.scan(HISTORY, start, stop))

    def document(self, collection: str, key: Key) -> bytes | None:
        """Return a document of a collection, or None if there is none."""
        stored = self._document(collection, key)
        return None if stored is None else stored.body

    def get_documents(self, collection: str, wanted: Iterable[Key]) -> dict[Key, bytes]:
        """Return documents of a collection by key, without missing ones. It takes one query to a database."""
        by_encoded = {keys.document_if_valid(collection, key): key for key in wanted}
        by_encoded.pop(b"", None)
        bodies = {}
        for encoded, stored in self._view.fetch(DOCUMENTS, by_encoded) if by_encoded else ():
            if stored is not None:
                key = by_encoded[encoded]
                bodies[key] = decode(Document, stored, f"document {key!r} of {collection!r}").body
        return bodies

    def documents(self, collection: str, *, after: Key | None = None) -> Iterator[tuple[Key, bytes]]:
        """Yield ``(key, document)`` of a collection after a key, sorted: numbers before strings."""
        for key, document in self._scan_documents(collection, after):
            yield key, document.body

    def _scan_documents(self, collection: str, after: Key | None = None) -> Iterator[tuple[Key, Document]]:
        prefix = keys.prefixed(collection, "the collection's name")
        start = prefix if after is None else keys.document(collection, after) + b"\0"
        what = f"a document of {collection!r}"
        for key, stored in self._view.scan(DOCUMENTS, start, prefix + keys.HIGHEST):
            own = keys.read_document_key(key[len(prefix) :])
            document = _readable(Document, stored, what, own)
            if document is not None:
                yield own, document

    def lookup(self, collection: str, index: str, value: Key, *, after: Key | None = None) -> Iterator[Key]:
        """Yield the keys of documents with this value in an index, after a key, in the same order."""
        if not fits(value):
            return iter(())
        prefix = keys.value(collection, index, value)
        start = prefix if after is None else prefix + keys.document_key(after) + b"\0"
        rows = self._view.scan(INDEX, start, prefix + keys.HIGHEST)
        return (keys.read_document_key(row[len(prefix) :]) for row, _ in rows)

    def number(self, name: str) -> int:
        """Return a counter, or 0. ``reservation`` is at least the highest id, and ``epoch`` the highest epoch."""
        return self._counter(keys.counter(name))

    def totals(self) -> Mapping[int, int]:
        """Return the number of reservations in each state; empty states are absent."""
        rows = self._view.scan(COUNTERS, keys.total(0), keys.total(255) + b"\0")
        return {key[-1]: keys.number(value) for key, value in rows if keys.number(value)}

    def version(self, collection: str) -> int:
        """Return a number that rises with every change of a collection, and with `Store.rebuild`, for caches."""
        return self._counter(keys.version(collection))

    def changed_since(self, commit: int | None) -> ChangedReservations:
        """Return the reservations whose history grew after a commit, in any process, and the last commit.

        Pass None the first time. The store keeps the last 4,096 commits; `Store.load` and `Store.rebuild` clear them.
        """
        return changed_since(self._view, commit)

    def appended_since(self, commit: int | None, most: int = 10_000) -> NewHistoryEntries:
        """Return the history entries that any process appended after a commit, unless they are more than ``most``.

        This covers the same commits as `changed_since`, except those of earlier versions.
        """
        return appended_since(self._view, commit, most)

    def last_backup(self) -> int:
        """Return the time of the last `Store.backup`, in Unix time; 0 for never. It is not exported."""
        return self._counter(keys.BACKED_UP)

    def backup_failed(self) -> int:
        """Return the time of the last `Store.backup` that failed; 0 if a later one succeeded."""
        failed = self._counter(keys.BACKUP_FAILED)
        return failed if failed > self.last_backup() else 0

    def last_derived(self) -> int:
        """Return the id of `Transaction.note_derived`, or 0.

        It is not exported or copied: another version may change the reservations there, and derive nothing from them.
        """
        return self._counter(keys.LAST_DERIVED)

    def first_epoch(self) -> int:
        """Return when the first reservation was registered, in Unix time; 0 if there is none."""
        return next((record.epoch for record in self.find()), 0)

    def _counter(self, key: bytes) -> int:
        stored = self._view.get(COUNTERS, key)
        return 0 if stored is None else keys.number(stored)

    def _document(self, collection: str, key: Key) -> Document | None:
        encoded = keys.document_if_valid(collection, key)
        stored = self._view.get(DOCUMENTS, encoded) if encoded else None
        return None if stored is None else decode(Document, stored, f"document {key!r} of {collection!r}")

    def _bounds(self, wanted: Filter) -> tuple[int, int]:
        """Return the lowest id that can match, and the one after the highest. Epochs rise with the ids."""
        lowest = wanted.from_id
        stop = (wanted.to_id or MAXIMUM_NUMBER) + 1
        if wanted.after_epoch > 0:
            lowest = max(lowest, self._first_after(min(wanted.after_epoch, MAXIMUM_NUMBER)))
        return min(max(lowest, 0), MAXIMUM_NUMBER + 1), min(max(stop, 0), MAXIMUM_NUMBER + 1)

    def _first_after(self, epoch: int) -> int:
        """Return the id of the first reservation after an epoch, or an id above all."""
        row = self._view.first(INDEX, keys.BY_EPOCH + keys.ID.pack(epoch + 1), keys.BY_EPOCH + keys.HIGHEST)
        return MAXIMUM_NUMBER + 1 if row is None else keys.number(row)

    def _scan_ids(self, prefix: bytes, start: bytes, stop: bytes, *, backwards: bool) -> Iterator[int]:
        """Yield the ids under a prefix of the index."""
        for row, _ in self._view.scan(INDEX, prefix + start, prefix + stop, backwards=backwards):
            yield keys.number(row)

    def _intersect_ids(self, prefixes: list[bytes], start: bytes, stop: bytes, *, backwards: bool) -> Iterator[int]:
        """Yield the ids that are under both of two prefixes.

        This is a zigzag join: each side skips to the id that the other has found, so the shorter one sets the cost.
        """
        seek = self._view.last if backwards else self._view.first
        candidate = b""
        for prefix in cycle(prefixes):
            row = seek(INDEX, prefix + start, prefix + stop)
            if row is None:
                return
            found = row.removeprefix(prefix)
            is_in_both = found == candidate
            candidate = found
            if is_in_both:
                yield keys.number(found)
            if backwards:
                stop = found if is_in_both else found + b"\0"
            else:
                start = found + b"\0" if is_in_both else found

    def _states(self, prefix: bytes) -> Iterator[int]:
        """Yield the states that occur under a prefix."""
        state = 0
        while state <= 255:
            row = self._view.first(INDEX, prefix + bytes((state,)), prefix + b"\xff" + keys.HIGHEST)
            if row is None:
                return
            yield row[len(prefix)]
            state = row[len(prefix)] + 1


class TablesReader(Reader):
    """A read transaction on the database, implemented on ordered key-value tables. `Store.read` returns one."""

    def __init__(self, view: View) -> None:
        self._view = view

    def index_problem(self, stored: Record | Document, rows: Mapping[bytes, bytes]) -> str:  # noqa: ARG002 - a database needs it
        """Return the problem of a document's index rows as the end of a message, or "" if there is none."""
        if any(self._view.get(INDEX, row) != mark for row, mark in rows.items()):
            return "is not in each of its indexes"
        return ""


def _key(make: Callable[..., bytes], *values: object) -> bytes | None:
    """Return the key of some values, or None if they are invalid."""
    try:
        return make(*values)
    except InputError:
        return None


def fits(key: Key) -> bool:
    """Return whether a key is valid for a document."""
    return _key(keys.document_key, key) is not None


def records(rows: Iterable[tuple[bytes, bytes | None]]) -> Iterator[Record]:
    """Yield the records of some rows. Damaged ones are left out, and logged."""
    for key, stored in rows:
        if stored is not None and (record := _readable(Record, stored, "a reservation", keys.number(key))):
            yield record


def _readable[T](kind: type[T], stored: bytes, what: str, key: Key) -> T | None:
    """Decode a document. Return None if it is damaged, so that one document never breaks a list."""
    try:
        return decode(kind, stored, what)
    except Internal as error:
        _log.warning("a list leaves out %r: %s", key, error)
        return None
