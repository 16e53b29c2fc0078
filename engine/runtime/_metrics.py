"""Metrics of the calls and of polls, and a live feed of committed changes to reservations."""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from itertools import islice
from threading import Lock
from time import monotonic
from typing import NamedTuple

from ...bcdb import Histogram, Store
from ...common.words import DAY
from ...rules import OFFLINE_AFTER

SLOW_CALL = 1.0
"""The log has a warning for each call that takes more seconds than this."""

_BUCKETS = (
    *(0.00001, 0.000025, 0.00005, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01),
    *(0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0),
)
_KINDS = ("input", "not_found", "permission", "conflict", "overloaded", "unavailable", "internal")
_OTHER = "other"
_MAX_NAME_LENGTH = 128
_STORE_INTERVAL = OFFLINE_AFTER // 2  # seconds, so that other processes never take a polling node for offline


class Meter:
    """The latency histograms and refusal counts of one API call. Only one thread at a time may write.

    Attributes:
        handled: the seconds for which its actor handled each message.
        stored: the seconds until each change was stored.
        refused: how many messages were refused, by the kind of the error.
    """

    def __init__(self) -> None:
        self.handled = Histogram(_BUCKETS)
        self.stored = Histogram(_BUCKETS)
        self.refused = dict.fromkeys((*_KINDS, _OTHER), 0)

    def refuse(self, kind: str) -> None:
        """Count a refusal."""
        self.refused[kind if kind in self.refused else _OTHER] += 1


class PollTimes:
    """When each node last polled for work: in ``seen`` by `time.monotonic`, and in ``times`` as Unix time.

    ``left_out`` counts polls of further nodes after the limit was reached. ``waiting`` is the number of polls that
    wait for work now.
    """

    def __init__(self, limit: int = 100_000, clock: Callable[[], float] = monotonic) -> None:
        self.seen: dict[str, float] = {}
        self.times: dict[str, int] = {}
        self.left_out = 0
        self.waiting = 0
        self._limit = limit
        self._clock = clock
        self._store_at: dict[str, tuple[float, int]] = {}  # when to store the next poll; the Unix time of the last

    def note(self, node_id: str, now: int = 0) -> bool:
        """Remember that a node polled just now. Return whether to store it: at first, and then every ten minutes.

        ``now`` is the Unix time. If that has jumped by as much, the poll is to be stored, too.
        """
        if node_id not in self.seen and (len(self.seen) >= self._limit or len(node_id) > _MAX_NAME_LENGTH):
            self.left_out += 1
            return False
        steady = self._clock()
        self.seen[node_id] = steady
        self.times[node_id] = now
        due, stored = self._store_at.get(node_id, (0.0, 0))
        if steady < due and abs(now - stored) <= _STORE_INTERVAL:
            return False
        self._store_at[node_id] = (steady + _STORE_INTERVAL, now)
        return True

    def forget(self, node_id: str) -> None:
        """Forget a node. Its next poll is its first."""
        self.seen.pop(node_id, None)
        self.times.pop(node_id, None)
        self._store_at.pop(node_id, None)

    def seconds_since_poll(self) -> list[tuple[float, str]]:
        """Return the seconds since each node's last poll, with its id, unsorted. Nodes are forgotten after a day."""
        now = self._clock()
        seen = self.seen.copy()
        for node_id, when in seen.items():
            if now - when >= DAY:
                self.forget(node_id)
        return [(now - when, node_id) for node_id, when in seen.items() if now - when < DAY]


class Meters:
    """The metrics of all calls, by name, and the last poll of each node."""

    def __init__(self) -> None:
        self.polls = PollTimes()
        self._by_name: dict[str, Meter] = {}

    def of(self, name: str) -> Meter:
        """Return the meter of a call. It stays the same if the actor restarts."""
        return self._by_name.setdefault(name, Meter())

    def all(self) -> Mapping[str, Meter]:
        """Return all meters by name, sorted."""
        return dict(sorted(self._by_name.items()))


class RateLimit:
    """Lets one log message through in ``pause`` seconds, and counts the others."""

    def __init__(self, pause: float, clock: Callable[[], float] = monotonic) -> None:
        self._interval = pause
        self._clock = clock
        self._not_before = float("-inf")
        self._left_out = 0

    def take(self) -> int | None:
        """Return how many messages were left out before this one; None to leave this one out too."""
        now = self._clock()
        if now < self._not_before:
            self._left_out += 1
            return None
        self._not_before = now + self._interval
        left_out = self._left_out
        self._left_out = 0
        return left_out


ELSEWHERE = 0
"""The reservation id that stands for changes whose events are not known, such as those that are in no history."""


class FeedEvent(NamedTuple):
    """One stored change of a reservation, with its position in the live feed that subscribers read."""

    number: int  # its position in the feed
    reservation_id: int  # the reservation, or `ELSEWHERE`
    entry: bytes  # the history entry, for `ReservationCodec.history.decode`; empty for `ELSEWHERE`


class Feed:
    """A live feed for subscribers: the latest reservation events of all processes, in order, since `follow`.

    It reads them from the store on demand.

    Attributes:
        number: the number of the latest event that it has read.
    """

    def __init__(self, limit: int = 10_000) -> None:
        self.number = 0
        self._limit = limit
        self._latest: deque[FeedEvent] = deque(maxlen=limit)
        self._append_lock = Lock()
        self._read_lock = Lock()
        self._store: Store | None = None
        self._commit = self._elsewhere = 0
        self._listeners: list[Callable[[], object]] = []

    def follow(self, store: Store) -> None:
        """Follow the commits of a store from now on."""
        self._elsewhere = store.changes_elsewhere()
        self._store = store
        with store.read() as reader:
            self._commit = reader.appended_since(None).commit
        store.listen(lambda _: self._wake_all())

    def wake(self, listener: Callable[[], object]) -> None:
        """Register a listener, which is called after each commit of this process that has events.

        It runs in the store's thread, so it must return at once.
        """
        self._listeners.append(listener)

    def forget(self, listener: Callable[[], object]) -> None:
        """Remove a listener that was given to `wake`."""
        self._listeners.remove(listener)

    def catch_up(self) -> int:
        """Read the new events, and return the number of the latest."""
        if self._store is not None:
            with self._read_lock:
                elsewhere = self._store.changes_elsewhere()
                with self._store.read() as reader:
                    self._commit, entries = reader.appended_since(self._commit, self._limit)
                is_unknown = entries is None or (not entries and elsewhere != self._elsewhere)
                self._elsewhere = elsewhere
                if is_unknown:
                    entries = [(ELSEWHERE, b"")]
                self._append(entries or [])
        return self.number

    def after(self, number: int) -> list[FeedEvent] | None:
        """Return the events after a number, the oldest first; None if the feed no longer has them."""
        if self._store is None:
            return None
        self.catch_up()
        with self._append_lock:
            new = self.number - number
            if not 0 <= new <= len(self._latest):
                return None
            return list(islice(reversed(self._latest), new))[::-1]

    def add(self, entries: Sequence[tuple[int, bytes]]) -> None:
        """Add events that are in no history: reservation ids, each with an entry."""
        self._append(entries)
        self._wake_all()

    def _append(self, entries: Sequence[tuple[int, bytes]]) -> None:
        with self._append_lock:
            for reservation_id, entry in entries:
                self.number += 1
                self._latest.append(FeedEvent(self.number, reservation_id, entry))

    def _wake_all(self) -> None:
        for wake in tuple(self._listeners):
            wake()
