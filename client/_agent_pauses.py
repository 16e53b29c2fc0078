"""The time between two rounds of a node agent: a poll that waits at the server for work, or else a sleep."""

import math
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future

from ..errors import Unavailable
from ._agent_parts import Workload

_PAUSES_PER_POLL, _MAX_WAIT = 11, 55.0  # for how many pauses a poll waits, and for how many seconds at most
_ASK_AGAIN = 60.0  # seconds until a server that does not wait is asked to do so again
_STOP_INTERVAL = 0.2  # seconds after which a stop is noticed: no thread can wait for two events
_ANSWER_TIME = 1.0  # seconds after which a poll without an answer means that the server has nothing
_SHORTEST = 0.05  # seconds between two rounds, in which further news can arrive


class Pauses:
    """The pauses of one agent. ``news`` ends one early."""

    def __init__(self, news: threading.Event | None) -> None:
        self._has_news, self._wakeup = news is not None, news or threading.Event()
        self._poll: Future[list[Workload]] | None = None  # can outlast its pause
        self._begun = 0.0  # when it was sent
        self._is_overtaken = False
        self._refused = -math.inf  # when the server last answered without waiting

    def sleep(self, stop: threading.Event, seconds: float) -> None:
        """Return after some seconds, or at a stop, or at news."""
        if not self._has_news:
            stop.wait(seconds)
        elif not stop.wait(min(_SHORTEST, seconds)):
            self._until_woken(stop, seconds - _SHORTEST)

    def wait(
        self, stop: threading.Event, seconds: float, poll: Callable[[float], list[Workload]]
    ) -> list[Workload] | None:
        """Pause like `sleep`, but also end when the server has work. Return what it has, or None if that is unknown."""
        now, wait = time.monotonic(), min(_PAUSES_PER_POLL * seconds, _MAX_WAIT)
        if now - self._refused < _ASK_AGAIN:
            self.sleep(stop, seconds)
            return None
        if self._poll is None or (self._is_overtaken and self._poll.done()):
            self._poll, self._begun, self._is_overtaken = self._start(poll, wait), now, False
        if not self._poll.done():
            self._until_woken(stop, seconds)
        waited = time.monotonic() - self._begun
        if not self._poll.done():
            return [] if waited > _ANSWER_TIME else None
        answer, self._poll = self._poll, None
        error = answer.exception()
        if error is None and (answer.result() or waited > wait / 2):  # else the server stops, or cannot wait
            return None if self._is_overtaken else answer.result()
        if not isinstance(error, Unavailable):  # it refuses the argument, or ignores it
            self._refused = now
        self.sleep(stop, seconds)
        return None

    def note_poll(self) -> None:
        """Note that the agent has polled by itself. The answer to a poll that waits can be older than that."""
        self._is_overtaken = True

    def _start(self, poll: Callable[[float], list[Workload]], wait: float) -> Future[list[Workload]]:
        future = Future[list[Workload]]()

        def ask() -> None:
            try:
                future.set_result(poll(wait))
            except Exception as error:  # noqa: BLE001 - the plain poll of the next round meets it again, if it lasts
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
