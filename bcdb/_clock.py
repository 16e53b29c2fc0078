"""Follows the clock, so that a wrong one does not end reservations (``docs/operating.md``, "The clock")."""

from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from threading import Lock
from time import monotonic

import msgspec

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
    gap: int = 0  # the sum of the gaps, in seconds
    confirmed: int = 0  # how often the operator confirmed the clock
    since: int = 0  # when it was first stored, which version 0.1.0 did not do

    def gap_at(self, now: int) -> int:
        """Return the sum of the gaps if the clock shows ``now`` after a pause of unknown length."""
        return self.gap_after(now - self.time) if self.time else 0

    def gap_after(self, jump: int) -> int:
        """Return the sum of the gaps after a jump; 0 if the clock is right again."""
        gap = self.gap + jump * (abs(jump) > _SMALLEST)
        return gap if abs(gap) > _SMALLEST else 0


def stored_clock(reader: Reader) -> StoredClock:
    """Return what a store knows about the clock."""
    stored = reader.document(_COLLECTION, _KEY)
    return StoredClock() if stored is None else msgspec.msgpack.decode(stored, type=StoredClock)


def _write_clock(transaction: Transaction, now: int, gap: int, confirmed: int) -> None:
    clock = StoredClock(now, gap, confirmed, stored_clock(transaction).since or now)
    transaction.put_document(_COLLECTION, _KEY, msgspec.msgpack.encode(clock))


class Timekeeper:
    """Returns the time that deadlines follow: the clock minus its gaps.

    A gap is more than an hour for which the manager was off, or by which its clock jumped: nobody can tell which. It
    counts until the clock is set right, or `confirm` is called. Servers that share a database use its clock.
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
        self._last = 0, 0.0  # the clock and the steady seconds of the last look
        self._read_at = self._stored_at = float("-inf")
        self._shared: int | None = None  # the clock of the database when it was read

    def deadline_time(self) -> int:
        """Return the time that deadlines follow, in seconds since 1970."""
        now, gap = self.look()
        return now - gap

    def look(self) -> tuple[int, int]:
        """Return the current time, and the sum of the gaps."""
        with self._lock:
            before = self._known.gap if self._known else 0
            now, gap = self._look()
        if gap not in (0, before):
            self._found(gap)
        return now, gap

    def note_poll(self) -> None:
        """Store the time, with the first poll and then every ten minutes."""
        if self._steady() - self._stored_at >= _STORED_EVERY:
            self._stored_at = self._steady()
            now, gap = self.look()
            with suppress(Overloaded, Unavailable):
                self._store.submit(lambda transaction: self._keep(transaction, now, gap))

    def confirm(self, answer: Callable[[int], T]) -> Future[T]:
        """Take the clock as right. The future has the answer for the sum of the gaps that counted before."""
        now, gap = self.look()

        def change(transaction: Transaction) -> T:
            _write_clock(transaction, now, 0, stored_clock(transaction).confirmed + 1)
            return answer(gap)

        confirmed = self._store.submit(change)
        confirmed.add_done_callback(lambda _: self._forget())
        return confirmed

    def _forget(self) -> None:
        """Read the store at the next look."""
        self._read_at = float("-inf")

    def _look(self) -> tuple[int, int]:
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
            gap = stored.gap_at(now)
        else:
            clock, then = self._last
            gap = known.gap_after(int(now - clock - (steady - then)))
        if gap and (known is None or gap != known.gap):
            with self._store.read() as reader:
                gap = gap if reader.next_deadline() else 0  # without deadlines, nothing can end too early
        self._known, self._last = StoredClock(now, gap, stored.confirmed), (now, steady)
        return now, gap

    def _keep(self, transaction: Transaction, now: int, gap: int) -> None:
        confirmed = self._known.confirmed if self._known else 0
        if stored_clock(transaction).confirmed == confirmed:  # else the operator just confirmed the clock
            _write_clock(transaction, now, gap, confirmed)
