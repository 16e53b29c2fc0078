"""Detects clock jumps, so that a wrong clock expires no reservations (``docs/reference/server.md``, "The clock")."""

from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from threading import Lock
from time import monotonic

import msgspec
from msgspec.structs import replace

from ..errors import Overloaded, Unavailable
from ._store import Store
from .tables._reader import Reader
from .tables._transaction import Transaction

_COLLECTION = "deadline_clock"
_KEY = 0
_TOLERANCE = 3600  # seconds; smaller jumps are ignored
_STORE_INTERVAL = 600  # seconds
_READ_INTERVAL = 10  # seconds


class StoredClock(msgspec.Struct, frozen=True, array_like=True):
    """The stored record that detects clock jumps: the last time seen, and by how much deadlines are delayed."""

    time: int = 0  # the Unix time of the last poll that was stored; 0 for never
    gap: int = 0  # the seconds by which deadlines are delayed; earlier versions stored `back` as a negative gap
    confirmed: int = 0  # how often the operator confirmed the clock
    since: int = 0  # when this state was first stored; version 0.1.0 left it out
    back: int = 0  # the seconds by which the clock was set back beyond the gap; deadlines follow such a jump

    @property
    def difference(self) -> int:
        """The gap in seconds. If there is none and the clock was set back, that jump as a negative number."""
        return self.gap or -self.back

    def at(self, now: int) -> StoredClock:
        """Return the state if the clock shows ``now`` after a downtime of unknown length."""
        return self.after(now - self.time if self.time else 0)

    def after(self, jump: int) -> StoredClock:
        """Return the state after the clock jumped by ``jump`` seconds.

        Deadlines never run ahead of the clock, because a backward jump may be a correction. A later forward jump of the
        same size only undoes the backward one, so it does not count as a gap.
        """
        gap = max(self.gap, 0)
        back = self.back + max(-self.gap, 0)
        if abs(jump) <= _TOLERANCE:
            jump = 0
        if jump > 0 and jump + _TOLERANCE >= back:
            jump = max(jump - back, 0)
            back = 0
        back += max(-gap - jump, 0)
        gap = max(gap + jump, 0)
        if gap <= _TOLERANCE:
            gap = 0
        if back <= _TOLERANCE:
            back = 0
        return replace(self, gap=gap, back=back)


def stored_clock(reader: Reader) -> StoredClock:
    """Return the stored state of the clock."""
    stored = reader.document(_COLLECTION, _KEY)
    return StoredClock() if stored is None else msgspec.msgpack.decode(stored, type=StoredClock)


def _write_clock(transaction: Transaction, clock: StoredClock) -> None:
    clock = replace(clock, since=stored_clock(transaction).since or clock.time)
    transaction.put_document(_COLLECTION, _KEY, msgspec.msgpack.encode(clock))


class Timekeeper:
    """Gives the time by which reservations expire: the system's clock, minus its jumps and the server's outages.

    A gap is a downtime or a forward jump of the clock of more than an hour; the two cannot be told apart. It counts
    until the clock is set back, or `confirm` is called. The time of deadlines is never ahead of the clock, so with a
    correct clock nothing expires early. Servers that share a database use the database's clock.
    """

    def __init__(
        self,
        store: Store,  # persists the time while nodes poll
        clock: Callable[[], int],  # returns Unix time
        *,
        steady: Callable[[], float] = monotonic,  # a monotonic clock, in seconds
        found: Callable[[int], object] = lambda _: None,  # is called with each new gap, in seconds
    ) -> None:
        self._store = store
        self._clock = clock
        self._steady = steady
        self._found = found
        self._lock = Lock()
        self._known: StoredClock | None = None
        self._refreshed_at = 0.0  # the monotonic time of the last `_refresh`
        self._read_at = self._stored_at = float("-inf")
        self._database_time: int | None = None  # the clock of the database when it was read

    def deadline_time(self) -> int:
        """Return the time that deadlines follow, in Unix time."""
        known = self._current()
        return known.time - max(known.difference, 0)

    def look(self) -> tuple[int, int]:
        """Return the current time and the sum of the gaps, which is negative if the clock was set back."""
        known = self._current()
        return known.time, known.difference

    def _current(self) -> StoredClock:
        with self._lock:
            before = self._known.difference if self._known else 0
            known = self._refresh()
        if known.difference not in (0, before):
            self._found(known.difference)
        return known

    def note_poll(self) -> None:
        """Store the time, with the first poll and then every ten minutes."""
        if self._steady() - self._stored_at >= _STORE_INTERVAL:
            self._stored_at = self._steady()
            known = self._current()
            with suppress(Overloaded, Unavailable):
                self._store.submit(lambda transaction: _write_unless_confirmed(transaction, known))

    def confirm[T](self, answer: Callable[[int], T]) -> Future[T]:
        """Accept the clock as correct, and clear the gaps. The future resolves to ``answer(sum of the gaps)``."""
        now, gap = self.look()

        def change(transaction: Transaction) -> T:
            _write_clock(transaction, StoredClock(now, confirmed=stored_clock(transaction).confirmed + 1))
            return answer(gap)

        confirmed = self._store.submit(change)
        confirmed.add_done_callback(lambda _: self._invalidate())
        return confirmed

    def _invalidate(self) -> None:
        """Make the next `_refresh` read the store."""
        self._read_at = float("-inf")

    def _refresh(self) -> StoredClock:
        steady = self._steady()
        known = self._known
        if known is None or steady - self._read_at >= _READ_INTERVAL:
            self._database_time = self._store.clock()
            with self._store.read() as reader:
                stored = stored_clock(reader)
            self._read_at = steady
        else:
            stored = known
        now = self._clock() if self._database_time is None else int(self._database_time + steady - self._read_at)
        if known is None or stored.confirmed != known.confirmed:
            updated = stored.at(now)
        else:
            jump = int(now - known.time - (steady - self._refreshed_at))
            updated = known if abs(jump) <= _TOLERANCE else known.after(jump)
        if updated.difference and (known is None or updated.difference != known.difference):
            with self._store.read() as reader:
                if not reader.next_deadline():  # nothing can expire early
                    updated = replace(updated, gap=0, back=0)
        self._known = replace(updated, time=now)
        self._refreshed_at = steady
        return self._known


def _write_unless_confirmed(transaction: Transaction, known: StoredClock) -> None:
    if stored_clock(transaction).confirmed == known.confirmed:  # else the operator just confirmed the clock
        _write_clock(transaction, known)
