"""Lets large requests take turns, so that many of them need no more memory and processor time than one."""

from collections.abc import Callable

LARGE = 256 * 1024
"""The bytes of memory, as `estimate_memory` gives them, above which a request is large."""

_MAX_TURN = 3.0  # seconds; a request that takes longer is waiting for something, as a long poll does


class LargeRequests:
    """The queue in which large HTTP and Redis requests wait undecoded. Use it only in the event loop."""

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self._monotonic = monotonic
        self._waiting: dict[object, Callable[[], None]] = {}  # in order, each with the function that starts it
        self._of_strangers: dict[object, Callable[[], None]] = {}  # the same; they come after all others
        self._running: object = None
        self._turn_end = 0.0

    def add(self, request: object, start: Callable[[], None], *, is_member: bool = True) -> None:
        """Call ``start`` when it is the turn of a request, which can be now."""
        queue = self._waiting if is_member else self._of_strangers
        queue[request] = start
        if self._running is None:
            self._start_next()

    def withdraw(self, request: object) -> None:
        """Forget a request unless it has started."""
        self._waiting.pop(request, None)
        self._of_strangers.pop(request, None)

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
        queue = self._waiting or self._of_strangers
        self._running = next(iter(queue), None)
        if self._running is not None:
            self._turn_end = self._monotonic() + _MAX_TURN
            start = queue.pop(self._running)
            start()
