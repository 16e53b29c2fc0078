"""Runs the work on each workload in its own thread, so that it blocks neither other workloads nor the polls."""

import logging
import os
import select
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator, Mapping
from contextlib import contextmanager
from typing import Final, Literal, NamedTuple

from ...errors import InputError, in_words
from ..system._podman import PodmanHangs
from ..system._workload import LocalWorkload
from ..uploads._volume import CodeVolume
from ._freeze_state import FreezeState
from ._phases import TRANSITIONS, TaskEvent, TaskPhase

logger = logging.getLogger(__name__)

State = Literal["pending", "ok", "failed"]
Cause = Literal["", "late", "awaits_upload", "awaits_podman", "ended"]

_HANG_BACKOFF = 5.0  # seconds until the retry after podman timed out
_CANCEL_INTERVAL = 0.2  # seconds between checks for cancellation while a task waits for a semaphore


class TaskCancelled(Exception):
    """Raised when a workload's task has been replaced by another, to end the old task's thread."""


class TaskStatus(NamedTuple):
    """The state and the message that a node reports to the customer about its work on one workload.

    It is replaced as a whole, so that other threads read parts that fit together.
    """

    state: State = "pending"
    message: str = ""  # what it waits for, or why it failed
    cause: Cause = ""  # what other code has to know of that


class UpdatePolicy(NamedTuple):
    """The conditions, such as how long to run, that an updated container must meet or be rolled back."""

    seconds: float  # how long it has to run
    has_to_end: bool  # whether it has to exit with code 0, as the previous version of the job did
    can_go_back: bool = True  # otherwise it is a first start, and is restarted if it fails
    has_to_stay: bool = False  # whether code 0 fails it, as the previous version kept running


class Task:
    """The thread in which a node deploys and watches one workload, or deletes it. Other threads read its progress.

    Its `phase` changes only by `advance`. Its `state` starts as ``pending``, becomes ``ok`` when its work returns, and
    ``failed`` when its work raises. While the work runs, it can also `set` either state, and switch between them.
    """

    def __init__(
        self,
        workload: LocalWorkload,
        changed: threading.Condition,
        news: threading.Event,
        *,
        deletes: bool = False,
        update_policy: UpdatePolicy | None = None,
        paused_for: Task | None = None,
    ) -> None:
        self.workload: Final = workload
        self.deletes: Final = deletes
        self.update_policy: Final = update_policy
        self.paused_for: Final = paused_for  # the resize or restore for which its container is stopped and restarted
        self.started: Final = time.monotonic()
        self.freeze: Final = FreezeState()
        self.result_data: Mapping[str, object] | None = None  # sent to the server with its result
        self.code: CodeVolume | None = None  # for the volume with uploaded images, once it is mounted
        self._phase = TaskPhase.PREPARING
        self._past_phases = {self._phase}
        self._status = TaskStatus()
        self._pid = 0
        self._stop_signal = ""
        self._find_dependency: Callable[[], Task | None] | None = None
        self._uses_volumes = True
        self._is_reported = False
        self._is_cancelled = False
        self._changed = changed
        self._news = news
        self._wakeup = os.eventfd(0, os.EFD_CLOEXEC)

    @property
    def phase(self) -> TaskPhase:
        return self._phase

    @property
    def status(self) -> TaskStatus:
        return self._status

    @property
    def state(self) -> State:
        return self._status.state

    @property
    def pid(self) -> int:
        """The first process of its container; 0 until that has one."""
        return self._pid

    @property
    def stop_signal(self) -> str:
        return self._stop_signal

    @property
    def was_created(self) -> bool:
        return TaskPhase.CREATED in self._past_phases

    @property
    def was_started(self) -> bool:
        """Whether its program runs, or has run."""
        return TaskPhase.RUNNING in self._past_phases or TaskPhase.COMPLETED in self._past_phases

    @property
    def is_finished(self) -> bool:
        return self._phase is TaskPhase.FINISHED

    @property
    def is_late(self) -> bool:
        """Whether its program runs, but should have been ready by now."""
        return self._status.cause == "late"

    @property
    def is_reported(self) -> bool:
        """Whether the agent knows that it is no longer pending."""
        return self._is_reported

    @property
    def uses_volumes(self) -> bool:
        """Whether its container has a program, or has been admitted to its volumes."""
        return self._uses_volumes

    @property
    def dependency(self) -> Task | None:
        """The task of the container that it is waiting for."""
        find = self._find_dependency
        return find() if find else None

    @property
    def is_blocked(self) -> bool:
        """Whether its container waits for an upload or depends on a failed one, directly or indirectly."""
        if self._status.cause == "awaits_upload":
            return True
        other = self.dependency
        return other is not None and (other.state == "failed" or other.is_blocked)

    def advance(self, event: TaskEvent, *, pid: int | None = None, stop_signal: str | None = None) -> None:
        """Go to the phase that follows an event, and note the container's process if that changes with it."""
        with self._changed:
            phase = TRANSITIONS.get((self._phase, event))
            if phase is None:
                raise RuntimeError(f"the node's task got the event {event} in its phase {self._phase}")
            if pid is not None:
                self._pid = pid
            if stop_signal is not None:
                self._stop_signal = stop_signal
            if event is TaskEvent.FINISH:
                os.close(self._wakeup)
            self._past_phases.add(phase)
            self._phase = phase
            self._changed.notify_all()

    def set(self, state: State, message: str = "", cause: Cause = "") -> None:
        with self._changed:
            if self._status != (state, message, cause):
                self._status = TaskStatus(state, message, cause)
                self._news.set()
            self._changed.notify_all()

    def fail_if_ok(self, message: str, cause: Cause = "") -> None:
        """Set its status from another thread, unless its own has got further."""
        with self._changed:
            if self.state == "ok" and not self.is_finished:
                self.set("failed", message, cause)

    def mark_reported(self) -> None:
        with self._changed:
            self._is_reported = True

    def claim_volumes(self) -> None:
        with self._changed:
            self._uses_volumes = True

    def release_volumes(self) -> None:
        with self._changed:
            self._uses_volumes = False

    def depend_on(self, find: Callable[[], Task | None] | None) -> None:
        """Say how to find its `dependency`, whose task can be replaced at any time. None ends the wait."""
        with self._changed:
            self._find_dependency = find

    def cancel(self) -> None:
        """End the work at its next wait. Containers that it started keep running."""
        with self._changed:
            self._is_cancelled = True
            if not self.is_finished:
                os.eventfd_write(self._wakeup, 1)
            self._changed.notify_all()

    def raise_if_cancelled(self) -> None:
        if self._is_cancelled:
            raise TaskCancelled

    def sleep(self, seconds: float | None, *, pidfd: int | None = None) -> bool:
        """Sleep for some seconds, or forever with None. Return True as soon as the process ``pidfd`` exits."""
        poll = select.poll()
        for descriptor in (self._wakeup, *([] if pidfd is None else [pidfd])):
            poll.register(descriptor, select.POLLIN)
        events = poll.poll(None if seconds is None else max(seconds, 0) * 1000)
        self.raise_if_cancelled()
        return bool(events)

    def wait_until(self, condition: Callable[[], object], timeout: float | None = None) -> bool:
        """Wait for a condition on other tasks, and return whether it became true before the timeout."""
        with self._changed:
            happened = self._changed.wait_for(lambda: self._is_cancelled or condition(), timeout)
        self.raise_if_cancelled()
        return bool(happened)

    def run(self, work: Callable[[Task], None], previous: Task | None) -> None:
        """Do the work, after the previous task of the workload has ended."""

        def attempt() -> None:
            try:
                work(self)
            except PodmanHangs:
                self.advance(TaskEvent.RETRY)
                raise

        outcome = TaskStatus()
        try:
            with self._changed:
                self._changed.wait_for(lambda: previous is None or previous.is_finished)
            self.repeat_while_podman_hangs(attempt)
            outcome = TaskStatus("ok")
        except TaskCancelled:
            pass
        except Exception as error:  # noqa: BLE001 - it concerns only this workload, whose customer reads it
            reason = str(error) if isinstance(error, RuntimeError | InputError) else in_words(error)
            outcome = TaskStatus("failed", reason)
        finally:
            with self._changed:
                self._status = outcome
                self.advance(TaskEvent.FINISH)
                self._news.set()

    def repeat_while_podman_hangs[T](self, step: Callable[[], T]) -> T:
        """Return the result of a step, once podman has answered in time."""
        while True:
            self.raise_if_cancelled()
            try:
                return step()
            except PodmanHangs as error:
                logger.warning("%s; workload %s waits for it", error, self.workload.gwid)
                if self.state == "pending":
                    self.set("pending", "podman does not answer on this node", "awaits_podman")
                self.sleep(_HANG_BACKOFF)


class Tasks:
    """A node's table of the threads that deploy, watch or delete its workloads.

    The latest task of each workload. When the status of one changes, ``changed`` is notified and ``news`` set.
    """

    def __init__(self, changed: threading.Condition, news: threading.Event) -> None:
        self._tasks: dict[str, Task] = {}
        self._changed = changed
        self._news = news

    def __iter__(self) -> Iterator[Task]:
        return iter(list(self._tasks.values()))

    def get(self, name: str) -> Task | None:
        return self._tasks.get(name)

    def start(
        self,
        workload: LocalWorkload,
        work: Callable[[Task], None],
        *,
        deletes: bool = False,
        update_policy: UpdatePolicy | None = None,
        paused_for: Task | None = None,
    ) -> Task:
        """Start a task, and cancel the workload's previous one."""
        previous = self._tasks.get(workload.name)
        task = Task(
            workload, self._changed, self._news, deletes=deletes, update_policy=update_policy, paused_for=paused_for
        )
        if previous:
            previous.cancel()
            task.result_data = previous.result_data
        self._tasks[workload.name] = task
        threading.Thread(target=task.run, args=(work, previous), name=workload.name, daemon=True).start()
        return task

    def notify(self) -> None:
        """Wake up the waiting tasks, to re-evaluate their conditions."""
        with self._changed:
            self._changed.notify_all()

    def forget(self, task: Task) -> None:
        del self._tasks[task.workload.name]


class KeyedSemaphore:
    """Limits a node's concurrent work for each key, such as a customer. A task that waits can be cancelled."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._lock = threading.Lock()
        self._semaphores: dict[Hashable, threading.Semaphore] = {}
        self._users = defaultdict[Hashable, int](int)

    @contextmanager
    def take(self, key: Hashable, task: Task) -> Iterator[None]:
        with self._lock:
            semaphore = self._semaphores.setdefault(key, threading.Semaphore(self._limit))
            self._users[key] += 1
        try:
            while not semaphore.acquire(timeout=_CANCEL_INTERVAL):
                task.raise_if_cancelled()
            try:
                yield
            finally:
                semaphore.release()
        finally:
            with self._lock:
                self._users[key] -= 1
                if not self._users[key]:
                    del self._users[key], self._semaphores[key]


def seconds_until(deadline: float) -> float:
    """Return the seconds until a value of `time.monotonic`."""
    return deadline - time.monotonic()
