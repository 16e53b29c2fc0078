"""Lets large requests take turns, so that many of them need no more memory and processor time than one."""

from collections.abc import Callable

LARGE = 256 * 1024
"""The bytes of memory, as `estimate_memory` gives them, above which a request is large."""

_MAX_TURN = 3.0  # seconds; a request that takes longer is waiting for something, as a long poll does


class LargeRequests:
    """The queue of the large requests of both protocols. They wait undecoded. Use it only in the event loop."""

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self._monotonic = monotonic
        self._waiting: dict[object, Callable[[], None]] = {}  # in order, each with the function that starts it
        self._running: object = None
        self._turn_end = 0.0

    def add(self, request: object, start: Callable[[], None]) -> None:
        """Call ``start`` when it is the turn of a request, which can be now."""
        self._waiting[request] = start
        if self._running is None:
            self._start_next()

    def withdraw(self, request: object) -> None:
        """Forget a request unless it has started."""
        self._waiting.pop(request, None)

    def finish(self, request: object) -> None:
        """End the turn of a request, or its wait. Any other request is ignored."""
        self.withdraw(request)
        if request is self._running:
            self._start_next()

    def sweep(self) -> None:
        """End a turn that has taken too long. Its request goes on."""
        if self._monotonic() >= self._turn_end:
            self._start_next()

    def _start_next(self) -> None:
        self._running = next(iter(self._waiting), None)
        if self._running is not None:
            self._turn_end = self._monotonic() + _MAX_TURN
            start = self._waiting.pop(self._running)
            start()
