"""The time between two rounds of a node agent: a poll that waits at the server for work, or else a sleep."""

import math
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future

from ..errors import Unavailable
from ._agent_parts import Workload

_LONGEST_WAIT = 60.0  # seconds that a server lets a poll wait
_ASK_AGAIN = 60.0  # seconds until a server that does not wait is asked to do so again
_STOP_INTERVAL = 0.2  # seconds after which a stop is noticed: no thread can wait for two events
_ANSWER_TIME = 1.0  # seconds that the answer to a poll may take after its wait
_SHORTEST = 0.05  # seconds between two rounds, in which further news can arrive


class Pauses:
    """The pauses of one agent. ``news`` ends one early."""

    def __init__(self, news: threading.Event | None) -> None:
        self._has_news, self._wakeup = news is not None, news or threading.Event()
        self._poll: Future[list[Workload]] | None = None  # can outlast its pause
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
        """Pause like `sleep`, but also end when the server has work. Return its answer, if that can serve as a poll."""
        begun, wait = time.monotonic(), min(seconds, _LONGEST_WAIT)
        if begun - self._refused < _ASK_AGAIN:
            self.sleep(stop, seconds)
            return None
        is_earlier = self._poll is not None and not self._poll.done()  # its answer can be older than the last round
        if self._poll is None or not is_earlier:
            self._poll = self._start(poll, wait)
        self._until_woken(stop, seconds if is_earlier else wait + _ANSWER_TIME)
        if is_earlier or not self._poll.done():
            return None
        error, waited = self._poll.exception(), time.monotonic() - begun
        if error is None and (self._poll.result() or waited > wait / 2):  # else the server stops, or cannot wait
            return self._poll.result()
        if not isinstance(error, Unavailable):  # it refuses the argument, or ignores it
            self._refused = begun
        self.sleep(stop, seconds if waited < wait / 2 else max(seconds - waited, 0))
        return None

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
