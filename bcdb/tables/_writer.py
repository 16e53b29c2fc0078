"""The writer of a store: one thread that runs changes in batches (group commit), and answers after the commit."""

import atexit
import itertools
import logging
import os
import secrets
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from contextlib import suppress
from itertools import islice
from threading import Event, Lock, Thread, current_thread, main_thread
from time import monotonic, perf_counter
from typing import Any
from weakref import WeakSet

from ...common.greenlets import halt_if_forked
from ...errors import Overloaded, Unavailable
from ._records import PrefetchHint, WriterMetrics
from ._transaction import Transaction
from ._view import CLOSED

type Change[T] = Callable[[Transaction], T]
"""A function that reads and writes in a transaction. It has no other effects, so it can run again."""

Listener = Callable[[Sequence[tuple[int, bytes]]], object]
"""Receives the history entries of a commit, as ``(reservation id, entry)``, in order."""

WAITING = 10_000  # the default maximum of waiting changes
_MAX_BATCH_SIZE = 256
_WAKE_THRESHOLD = 16  # with this many waiting changes, the writer starts even if more are announced
_MAX_DELAY = 0.05  # seconds that a change waits for more; the call that announced them may hang, or be refused
_SLOW_COMMIT = 1.0  # the log has a warning for each commit that takes this many seconds or more
_LOG_QUIET_PERIOD = 60.0  # a refused change is logged only after this many seconds without one
_EXIT_TIMEOUT = 10.0  # seconds; a change that never ends must not keep the process alive

_log = logging.getLogger(__name__)
_process = [secrets.token_hex(2)]
next_origin = itertools.count(1).__next__
"""Returns a request id that is unique in this process."""


def origin_name(number: int) -> str:
    """Format a request id for the log, such as ``3f9a-17``. The first part identifies the process."""
    return f"{_process[0]}-{number}"


class WriteRequest[T]:
    """A queued database write, with its origin for the log, and a future for its result after the commit."""

    def __init__(self, change: Change[T], origin: int = 0, expected: PrefetchHint | None = None) -> None:
        self.origin = origin
        self.expected = expected
        self.future: Future[T] = Future()
        self.error: BaseException | None = None  # what the change raised, or why it was not stored
        self.appended: list[tuple[int, bytes]] = []  # the history entries that it appended
        self.positions: list[tuple[int, int]] = []  # their keys: ``(reservation id, sequence number)``
        self._change = change
        self._on_rollback: list[Callable[[], object]] = []

    def run(self, transaction: Transaction) -> None:
        """Run the change, and keep its result until the commit. It can run again if nothing was stored."""
        self.error = None
        self._forget_writes()
        self._on_rollback = transaction.on_rollback
        self._result = self._change(transaction)
        self.appended = transaction.appended
        self.positions = transaction.positions

    def fail(self, error: BaseException) -> None:
        self.error = error
        self._forget_writes()

    def _forget_writes(self) -> None:
        self.appended = []
        self.positions = []
        while self._on_rollback:
            self._on_rollback.pop()()

    def answer(self) -> None:
        try:
            if self.error is None:
                self.future.set_result(self._result)
            else:
                self.future.set_exception(self.error)
        except BaseException:  # noqa: BLE001 - from a callback of the future; other callers still need their answers
            _log.exception("a callback of a change failed")


class Batch:
    """The database writes that share one commit. Iterating also takes those that are submitted meanwhile."""

    def __init__(self, first: WriteRequest[Any], take: Callable[[], WriteRequest[Any] | None] = lambda: None) -> None:
        self.jobs = [first]  # the changes taken so far
        self.ran = perf_counter()  # when all changes had run, and the commit began
        self._take = take
        self._has_run: Event | None = None  # None until the first change runs

    def __iter__(self) -> Iterator[Sequence[WriteRequest[Any]]]:
        """Yield the changes taken so far, then groups of waiting ones, until none waits."""
        group = list(self.jobs)
        self._has_run = Event()
        while group:
            yield group
            group = list(islice(iter(self._take, None), _MAX_BATCH_SIZE - len(self.jobs)))
            self.jobs += group
        self.ran = perf_counter()
        self._has_run.set()

    @property
    def changed(self) -> list[tuple[int, int]]:
        """The history entries that the changes appended, in order: ``(reservation id, sequence number)``."""
        return [position for job in self.jobs for position in job.positions]

    def give_way(self) -> None:
        """Wait briefly until the changes have run, as two threads that compete for the GIL slow each other down.

        This closes the batch. The caller then prepares the next batch while this one is written to the disk.
        """
        if self._has_run and not self._has_run.is_set():
            self._has_run.wait(self.ran + _MAX_DELAY - perf_counter())


class Committer(ABC):
    """The interface by which a database backend runs a batch of queued writes in a transaction, and commits it."""

    location: str  # the path or URL of the store, for messages

    @abstractmethod
    def commit(self, batch: Batch) -> None:
        """Run changes one after another in one transaction, and wait until it is durable.

        If a change raises an error, that is its result (`WriteRequest.fail`), and its writes are rolled back. If this
        method raises an error, none of the changes may be stored; several changes are then retried one by one.
        """

    @abstractmethod
    def close(self) -> None:
        """Close everything. It is called once, after the last commit."""


class Writer:
    """The single thread that runs all writes to a database, and commits them in batches.

    Takes changes from any thread, and runs them in their order. All waiting changes share a commit.
    """

    def __init__(self, committer: Committer, max_waiting: int = WAITING) -> None:
        self.process = os.getpid()
        self.max_waiting = max_waiting
        self.figures = WriterMetrics()
        self.listeners: list[Listener] = []
        self.stopping = False
        self.is_committing = False  # whether changes run, and not their listeners or callbacks
        self._committer = committer
        self._queue: deque[WriteRequest[Any]] = deque()
        self._woken = Event()
        self._batch: Batch | None = None  # the one that is being stored
        self._sleeps = False  # whether the thread waits without a timeout
        self._submit_lock = Lock()
        self._thread = Thread(target=self._work, name=f"bcdb writer {committer.location}", daemon=True)
        _writers.add(self)
        self._thread.start()

    @property
    def waiting(self) -> int:
        return len(self._queue)

    @property
    def is_alive(self) -> bool:
        """Whether it accepts changes, and its thread runs."""
        return not self.stopping and self._thread.is_alive()

    def is_current(self) -> bool:
        """Return whether this is the writer's own thread, which runs changes and their callbacks."""
        return current_thread() is self._thread

    def wake(self) -> None:
        """Start committing the waiting changes."""
        self._woken.set()

    def submit[T](
        self, change: Change[T], origin: int = 0, expected: PrefetchHint | None = None, *, more: bool = False
    ) -> Future[T]:
        """Queue a change. With ``more``, it can wait a moment for the next one, or for `wake`."""
        job = WriteRequest(change, origin, expected)
        with self._submit_lock:
            if self.stopping:
                raise Unavailable(CLOSED)
            if self.waiting >= self.max_waiting:
                raise Overloaded(f"{self.max_waiting} changes wait to be stored; try again after a moment")
            self._queue.append(job)
        if not more or self._sleeps or self.waiting >= _WAKE_THRESHOLD:
            self.wake()
        if more and (batch := self._batch):
            batch.give_way()
        return job.future

    def withdraw(self, future: Future[Any]) -> bool:
        """Cancel the waiting change that has this future. Return whether there is one."""
        is_waiting = any(job.future is future for job in self._queue.copy())
        return is_waiting and future.cancel()

    def stop(self, *, wait: bool) -> None:
        """Accept no more changes, finish the waiting ones, and close the committer.

        With ``wait``, it returns when that is done, or after ten seconds if the process is exiting. The writer's own
        thread never waits.
        """
        if self.process != os.getpid():
            return  # the thread is in the parent process
        with self._submit_lock:
            self.stopping = True
        self.wake()
        if wait and not self.is_current():
            self._thread.join(None if main_thread().is_alive() else _EXIT_TIMEOUT)

    def _work(self) -> None:
        while self._work_once():
            pass
        self._committer.close()
        self.listeners.clear()  # they can refer to the store, which could not be freed

    def _work_once(self) -> bool:
        """Commit the waiting changes, and return whether to continue. Returning frees them before the next wait."""
        if not self._queue and not self._woken.wait(_MAX_DELAY):  # a full batch leaves some
            self._sleeps = True  # first, so that either this thread sees a new change, or `submit` wakes it
            if not self._queue:
                self._woken.wait()
            self._sleeps = False
        halt_if_forked(self.process)
        self._woken.clear()
        first = self._take()
        if first is not None:
            self._batch = Batch(first, self._take)
            self.figures.busy_since = monotonic()
            self._perform(self._batch)
            self._batch = None
            self.figures.busy_since = 0.0
        return not (self.stopping and not self._queue)

    def _take(self) -> WriteRequest[Any] | None:
        """Return the next change that was not cancelled; None if there is none."""
        while self._queue:
            job = self._queue.popleft()
            if job.future.set_running_or_notify_cancel():
                return job
        return None

    def _perform(self, batch: Batch) -> None:
        begun = perf_counter()
        jobs = batch.jobs
        self.is_committing = True
        try:
            self._committer.commit(batch)
        except BaseException as error:  # noqa: BLE001 - some of the changes may still succeed alone
            if len(jobs) > 1:
                for job in jobs:
                    self._perform(Batch(job))
                return
            jobs[0].fail(error)
        else:
            self._record_metrics(jobs, begun, batch.ran, perf_counter())
        self.is_committing = False
        if refused := [job.error for job in jobs if isinstance(job.error, Unavailable)]:
            is_first = not self.figures.refused_at or monotonic() - self.figures.refused_at >= _LOG_QUIET_PERIOD
            if is_first and _log.hasHandlers():  # else it goes to stderr, where commands report the error themselves
                _log.error("changes are refused: %s", refused[0])
            self.figures.failed += 1
            self.figures.refused_at = monotonic()
        appended = [entry for job in jobs for entry in job.appended]
        for listener in self.listeners if appended else ():
            try:
                listener(appended)
            except Exception:  # noqa: BLE001 - it must not stop the writer
                _log.exception("a listener of the store failed")
        for job in jobs:
            job.answer()

    def _record_metrics(self, jobs: Sequence[WriteRequest[Any]], begun: float, ran: float, ended: float) -> None:
        """Update the metrics for a commit, and log it, with a warning if it was slow."""
        self.figures.batches.note(len(jobs))
        self.figures.transactions.note(ended - begun)
        self.figures.commits.note(ended - ran)
        level = logging.WARNING if ended - begun >= _SLOW_COMMIT else logging.DEBUG
        if _log.isEnabledFor(level) and _log.hasHandlers():  # else it goes to stderr, above the result of a command
            extra = {
                "requests": [origin_name(job.origin) for job in jobs if job.origin],
                "changes": len(jobs),
                "ran": round(ran - begun, 6),
                "committed": round(ended - ran, 6),
            }
            with suppress(Exception):  # an error in a log filter must not stop the writer
                _log.log(level, "a commit took %.3f s", ended - begun, extra=extra)


_writers: WeakSet[Writer] = WeakSet()


def wait_for_closing(*, stop_all: bool = False) -> None:
    """Wait for all writers that are stopping, or stop all of them first."""
    for writer in list(_writers):
        if writer.stopping or stop_all:
            writer.stop(wait=True)


def _after_fork() -> None:
    """Change the process name in the log, and mark inherited writers as stopped, as their threads do not exist here."""
    _process[0] = secrets.token_hex(2)
    for writer in list(_writers):
        writer.stopping = True


os.register_at_fork(after_in_child=_after_fork)
atexit.register(wait_for_closing, stop_all=True)
