"""Ordered tables of bytes: the interface that readers and transactions use."""

from abc import ABC, abstractmethod
from bisect import bisect_left, insort
from collections import defaultdict
from collections.abc import Iterable, Iterator
from heapq import merge
from operator import itemgetter

RESERVATIONS = "reservations"
HISTORY = "history"
PENDING = "pending"
SIGNATURES = "signatures"
COUNTERS = "counters"
DOCUMENTS = "documents"
INDEX = "index"
TABLES = RESERVATIONS, HISTORY, PENDING, SIGNATURES, COUNTERS, DOCUMENTS, INDEX

CLOSED = "this store is closed; open it again"
ENDED = "this reader has ended or its store is closed; read inside its `with` block"


class View(ABC):
    """The interface for reading the database's ordered key-value tables, whichever backend holds them.

    Its methods raise `Unavailable` after it has ended, or if the disk fails.
    """

    @abstractmethod
    def get(self, table: str, key: bytes) -> bytes | None:
        """Return the value under a key, or None."""

    @abstractmethod
    def scan(
        self, table: str, start: bytes = b"", stop: bytes = b"", *, backwards: bool = False
    ) -> Iterator[tuple[bytes, bytes]]:
        """Yield keys and values in order, from ``start`` on and before ``stop``; an empty ``stop`` is the end."""

    def fetch(self, table: str, keys: Iterable[bytes]) -> Iterator[tuple[bytes, bytes | None]]:
        """Yield keys with their values. A missing key has None, or is left out."""
        for key in keys:
            yield key, self.get(table, key)

    def first(self, table: str, start: bytes = b"", stop: bytes = b"") -> bytes | None:
        """Return the first key of a range, or None."""
        return next((key for key, _ in self.scan(table, start, stop)), None)

    def last(self, table: str, start: bytes = b"", stop: bytes = b"") -> bytes | None:
        """Return the last key of a range, or None."""
        return next((key for key, _ in self.scan(table, start, stop, backwards=True)), None)

    def count(self, table: str) -> int:
        """Return how many keys a table has."""
        return sum(1 for _ in self.scan(table))


class WritableView(View):
    """A view of the database's key-value tables that can write, even during a `scan`, and sees its own writes."""

    @abstractmethod
    def put(self, table: str, key: bytes, value: bytes = b"") -> None:
        """Store a value under a key."""

    @abstractmethod
    def delete(self, table: str, key: bytes) -> None:
        """Remove a key, if it is there."""

    def clear(self, table: str) -> None:
        """Remove every key of a table."""
        for key, _ in self.scan(table):
            self.delete(table, key)


class OverlayView(WritableView):
    """An in-memory overlay on the database's tables: it reads through to another view, and keeps its writes."""

    def __init__(self, stored: View) -> None:
        self._stored = stored
        self._written: defaultdict[str, dict[bytes, bytes | None]] = defaultdict(dict)  # None for removed keys
        self._keys: defaultdict[str, list[bytes]] = defaultdict(list)  # the same keys in order

    def get(self, table: str, key: bytes) -> bytes | None:
        written = self._written[table]
        return written[key] if key in written else self._stored.get(table, key)

    def scan(
        self, table: str, start: bytes = b"", stop: bytes = b"", *, backwards: bool = False
    ) -> Iterator[tuple[bytes, bytes]]:
        keys = self._keys[table]
        own = keys[bisect_left(keys, start) : bisect_left(keys, stop) if stop else None]
        written = {key: self._written[table][key] for key in (reversed(own) if backwards else own)}
        stored = (row for row in self._stored.scan(table, start, stop, backwards=backwards) if row[0] not in written)
        changed = ((key, value) for key, value in written.items() if value is not None)
        return merge(stored, changed, key=itemgetter(0), reverse=backwards)

    def put(self, table: str, key: bytes, value: bytes | None = b"") -> None:
        if key not in self._written[table]:
            insort(self._keys[table], key)
        self._written[table][key] = value

    def delete(self, table: str, key: bytes) -> None:
        self.put(table, key, None)
