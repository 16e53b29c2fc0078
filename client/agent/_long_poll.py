"""Waits between two rounds of a node agent: with a long poll at the server, or else by sleeping."""

import math
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future

from ...errors import Unavailable
from ._types import Workload

_INTERVALS_PER_POLL = 11  # a long poll lasts this many intervals
_MAX_WAIT = 55.0  # seconds of a long poll
_RETRY_INTERVAL = 60.0  # seconds until a server without long polls is asked again
_STOP_INTERVAL = 0.2  # seconds between checks of the stop event: a thread cannot wait for two events
_ANSWER_TIME = 1.0  # seconds after which a poll without an answer means that the server has nothing
_MIN_INTERVAL = 0.05  # seconds between two rounds, to batch wake-ups


class LongPoll:
    """Lets a node agent wait at the server for new work. Setting the event ``news`` ends a wait early."""

    def __init__(self, news: threading.Event | None) -> None:
        self._has_news = news is not None
        self._wakeup = news or threading.Event()
        self._poll: Future[list[Workload]] | None = None  # can span several waits
        self._sent = 0.0  # when it was sent
        self._is_stale = False
        self._refused = -math.inf  # when the server last answered without waiting

    def sleep(self, stop: threading.Event, seconds: float) -> None:
        """Sleep for some seconds, or until ``stop`` or ``news`` is set."""
        if not self._has_news:
            stop.wait(seconds)
        elif not stop.wait(min(_MIN_INTERVAL, seconds)):
            self._until_woken(stop, seconds - _MIN_INTERVAL)

    def wait(
        self, stop: threading.Event, seconds: float, poll: Callable[[float], list[Workload]]
    ) -> list[Workload] | None:
        """Wait like `sleep`, or until the server has work. Return its workloads, or None if they are unknown."""
        now = time.monotonic()
        wait = min(_INTERVALS_PER_POLL * seconds, _MAX_WAIT)
        if now - self._refused < _RETRY_INTERVAL:
            self.sleep(stop, seconds)
            return None
        if self._poll is None or (self._is_stale and self._poll.done()):
            self._poll = self._start(poll, wait)
            self._sent = now
            self._is_stale = False
        if not self._poll.done():
            self._until_woken(stop, seconds)
        waited = time.monotonic() - self._sent
        if not self._poll.done():
            return [] if waited > _ANSWER_TIME else None
        answer = self._poll
        self._poll = None
        error = answer.exception()
        if error is None and (answer.result() or waited > wait / 2):  # else the server stops, or cannot wait
            return None if self._is_stale else answer.result()
        if not isinstance(error, Unavailable):  # it refuses the argument, or ignores it
            self._refused = now
        self.sleep(stop, seconds)
        return None

    def note_poll(self) -> None:
        """Record that the agent has made a plain poll. The reply to a pending long poll can be older than that."""
        self._is_stale = True

    def _start(self, poll: Callable[[float], list[Workload]], wait: float) -> Future[list[Workload]]:
        future = Future[list[Workload]]()

        def ask() -> None:
            try:
                future.set_result(poll(wait))
            except Exception as error:  # noqa: BLE001 - if it persists, the next round's plain poll raises it
                future.set_exception(error)
            self._wakeup.set()

        threading.Thread(target=ask, name="poll", daemon=True).start()
        return future

    def _until_woken(self, stop: threading.Event, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while not stop.is_set() and (left := deadline - time.monotonic()) > 0:
            if self._wakeup.wait(min(left, _STOP_INTERVAL)):
                break
        self._wakeup.clear()
