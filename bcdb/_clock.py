"""Follows the clock, so that a wrong one does not end reservations (``docs/operating.md``, "The clock")."""

from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from threading import Lock
from time import monotonic

import msgspec
from msgspec.structs import replace

from ..errors import Overloaded, Unavailable
from ._reader import Reader
from ._records import T
from ._store import Store
from ._transaction import Transaction

_COLLECTION, _KEY = "deadline_clock", 0
_SMALLEST = 3600  # seconds that the clock may differ from the stored time
_STORED_EVERY, _READ_EVERY = 600, 10  # seconds


class StoredClock(msgspec.Struct, frozen=True, array_like=True):
    """What the store knows about the clock."""

    time: int = 0  # when nodes polled last, in seconds since 1970; 0 for never
    gap: int = 0  # the seconds by which deadlines wait; earlier versions stored `back` as a negative gap
    confirmed: int = 0  # how often the operator confirmed the clock
    since: int = 0  # when it was first stored, which version 0.1.0 did not do
    back: int = 0  # the seconds by which the clock was set back beyond that. Deadlines followed it.

    @property
    def difference(self) -> int:
        """The gap; without one, a negative number if the clock was set back."""
        return self.gap or -self.back

    def at(self, now: int) -> "StoredClock":
        """Return what is known if the clock shows ``now`` after a pause of unknown length."""
        return self.after(now - self.time if self.time else 0)

    def after(self, jump: int) -> "StoredClock":
        """Return what is known after a jump.

        Deadlines never run ahead of the clock, as a clock that goes back may have been set right. If it comes forward
        again by as much, it was not, and that is no gap.
        """
        gap, back, jump = max(self.gap, 0), self.back + max(-self.gap, 0), jump * (abs(jump) > _SMALLEST)
        if jump > 0 and jump + _SMALLEST >= back:
            jump, back = max(jump - back, 0), 0
        gap, back = max(gap + jump, 0), back + max(-gap - jump, 0)
        return replace(self, gap=gap * (gap > _SMALLEST), back=back * (back > _SMALLEST))


def stored_clock(reader: Reader) -> StoredClock:
    """Return what a store knows about the clock."""
    stored = reader.document(_COLLECTION, _KEY)
    return StoredClock() if stored is None else msgspec.msgpack.decode(stored, type=StoredClock)


def _write_clock(transaction: Transaction, clock: StoredClock) -> None:
    clock = replace(clock, since=stored_clock(transaction).since or clock.time)
    transaction.put_document(_COLLECTION, _KEY, msgspec.msgpack.encode(clock))


class Timekeeper:
    """Returns the time that deadlines follow: the clock minus its gaps.

    A gap is more than an hour for which the manager was off, or by which its clock jumped forwards: nobody can tell
    which. It counts until the clock is set back, or `confirm` is called. The time of deadlines is never later than the
    clock, so a clock that is right ends nothing early. Servers that share a database use its clock.
    """

    def __init__(
        self,
        store: Store,  # keeps the time while nodes poll
        clock: Callable[[], int],  # returns seconds since 1970
        *,
        steady: Callable[[], float] = monotonic,  # returns seconds that never jump
        found: Callable[[int], object] = lambda _: None,  # is called with each new gap, in seconds
    ) -> None:
        self._store, self._clock, self._steady, self._found = store, clock, steady, found
        self._lock = Lock()
        self._known: StoredClock | None = None
        self._looked_at = 0.0  # the steady seconds of the last look
        self._read_at = self._stored_at = float("-inf")
        self._shared: int | None = None  # the clock of the database when it was read

    def deadline_time(self) -> int:
        """Return the time that deadlines follow, in seconds since 1970."""
        now, gap = self.look()
        return now - max(gap, 0)

    def look(self) -> tuple[int, int]:
        """Return the current time, and the sum of the gaps; a negative number if the clock was set back instead."""
        known = self._current()
        return known.time, known.difference

    def _current(self) -> StoredClock:
        with self._lock:
            before = self._known.difference if self._known else 0
            known = self._look()
        if known.difference not in (0, before):
            self._found(known.difference)
        return known

    def note_poll(self) -> None:
        """Store the time, with the first poll and then every ten minutes."""
        if self._steady() - self._stored_at >= _STORED_EVERY:
            self._stored_at = self._steady()
            known = self._current()
            with suppress(Overloaded, Unavailable):
                self._store.submit(lambda transaction: _keep(transaction, known))

    def confirm(self, answer: Callable[[int], T]) -> Future[T]:
        """Take the clock as right. The future has the answer for the sum of the gaps that counted before."""
        now, gap = self.look()

        def change(transaction: Transaction) -> T:
            _write_clock(transaction, StoredClock(now, confirmed=stored_clock(transaction).confirmed + 1))
            return answer(gap)

        confirmed = self._store.submit(change)
        confirmed.add_done_callback(lambda _: self._forget())
        return confirmed

    def _forget(self) -> None:
        """Read the store at the next look."""
        self._read_at = float("-inf")

    def _look(self) -> StoredClock:
        steady, known = self._steady(), self._known
        if known is None or steady - self._read_at >= _READ_EVERY:
            self._shared = self._store.clock()
            with self._store.read() as reader:
                stored = stored_clock(reader)
            self._read_at = steady
        else:
            stored = known
        now = self._clock() if self._shared is None else int(self._shared + steady - self._read_at)
        if known is None or stored.confirmed != known.confirmed:
            found = stored.at(now)
        else:
            jump = int(now - known.time - (steady - self._looked_at))
            found = known if abs(jump) <= _SMALLEST else known.after(jump)
        if found.difference and (known is None or found.difference != known.difference):
            with self._store.read() as reader:
                if not reader.next_deadline():  # nothing can end too early
                    found = replace(found, gap=0, back=0)
        self._known, self._looked_at = replace(found, time=now), steady
        return self._known


def _keep(transaction: Transaction, known: StoredClock) -> None:
    if stored_clock(transaction).confirmed == known.confirmed:  # else the operator just confirmed the clock
        _write_clock(transaction, known)
