"""The ways of an actor's answer to its caller: a thread that waits, or an event loop."""

from __future__ import annotations

import sys
from collections.abc import Callable
from contextlib import suppress
from queue import SimpleQueue
from threading import Lock
from types import TracebackType
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

if TYPE_CHECKING:
    import asyncio

ErrorDetails = tuple[type[BaseException] | None, BaseException | None, TracebackType | None]
"""What `sys.exc_info` returns; Pykka passes errors in this form."""

_MAX_DELAY = 0.005  # seconds that an answer waits for the others of its batch


class Reply(Protocol):
    """The protocol for what receives an actor's answer from any thread, such as a future of Pykka."""

    def set(self, value: Any = None) -> None:  # noqa: ANN401 - the answer is the actor's own
        """Answer with a value."""

    def set_exception(self, exc_info: ErrorDetails | None = None) -> None:
        """Answer with an error; without one, with the error that is being handled."""


class BlockingReply(SimpleQueue[tuple[Any, BaseException | None]]):
    """Passes one answer to the waiting thread. Pykka's own future takes twice the processor time."""

    def set(self, value: object = None) -> None:
        """Answer with a value."""
        self.put((value, None))

    def set_exception(self, exc_info: ErrorDetails | None = None) -> None:
        """Answer with an error; without one, with the error that is being handled."""
        self.put((None, (exc_info or sys.exc_info())[1]))


_Answers = list[Callable[[], None]]  # each sets the outcome of a future


class _Batch(NamedTuple):
    """A batch of actors' answers that wait to be passed to one asyncio event loop together."""

    loop: asyncio.AbstractEventLoop
    answers: _Answers
    timer: asyncio.TimerHandle  # passes the answers on if the actor stays busy


class AnswerBatches:
    """Passes the answers of a busy actor to an event loop together, and those of an idle one at once.

    Each read of the store releases the GIL. A loop that sent replies meanwhile would trade it with the actor a dozen
    times for each call.

    Arguments:
        waiting: returns how many messages wait for the actor.
    """

    def __init__(self, waiting: Callable[[], int]) -> None:
        self._waiting = waiting
        self._lock = Lock()
        self._batch: _Batch | None = None  # the one that takes answers

    def expect(self, loop: asyncio.AbstractEventLoop) -> None:
        """Open a batch if the actor is busy. The loop calls this, so the actor need not wake it to set the timer."""
        with self._lock:
            is_open = self._batch is not None and self._batch.loop is loop
            if self._waiting() and not is_open:
                answers: _Answers = []
                self._batch = _Batch(loop, answers, loop.call_later(_MAX_DELAY, self._flush, answers))

    def deliver(self, loop: asyncio.AbstractEventLoop, settle: Callable[[], None]) -> None:
        """Let a loop call ``settle``, from any thread. Raises `RuntimeError` if the loop has closed."""
        with self._lock:
            batch = self._batch
            answers = batch.answers if batch and batch.loop is loop else None
            if answers is not None:
                answers.append(settle)
        if answers is None:
            loop.call_soon_threadsafe(settle)
        elif not self._waiting():
            loop.call_soon_threadsafe(self._flush, answers)

    def _flush(self, answers: _Answers) -> None:
        """Close a batch, and pass on its answers. Doing so again has no effect."""
        with self._lock:
            if self._batch and self._batch.answers is answers:
                self._batch.timer.cancel()
                self._batch = None
        for settle in answers:
            settle()
        answers.clear()


class AsyncReply:
    """Passes an actor's answer to a future of an event loop, unless the future was cancelled or the loop has closed."""

    def __init__(self, future: asyncio.Future[Any], batches: AnswerBatches | None = None) -> None:
        self._future = future
        self._batches = batches or AnswerBatches(waiting=lambda: 0)
        self._batches.expect(future.get_loop())

    def set(self, value: object = None) -> None:
        """Answer with a value."""
        self._settle("set_result", value)

    def set_exception(self, exc_info: ErrorDetails | None = None) -> None:
        """Answer with an error; without one, with the error that is being handled."""
        _, error, _ = exc_info or sys.exc_info()
        if error is None or isinstance(error, StopIteration):  # asyncio does not accept these
            error = RuntimeError(f"the actor raised {error!r}")
        self._settle("set_exception", error)

    def _settle(self, method: str, outcome: object) -> None:
        def settle() -> None:
            if not self._future.done():
                getattr(self._future, method)(outcome)

        with suppress(RuntimeError):  # the loop has closed
            self._batches.deliver(self._future.get_loop(), settle)
