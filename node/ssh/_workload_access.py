"""Gives the SSH tools access to this machine's workloads: their tasks, processes and volumes, restarts and holds."""

import os
import threading
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from weakref import WeakValueDictionary

import msgspec

from ...errors import Conflict
from ...rules import unseal_options
from ..backups._apps import NodeApps
from ..containers._arguments import build_argv, normal_path, read_only_mounts
from ..containers._commands import pidfd_of
from ..containers._idle import OneOff, start_idle
from ..containers._lifecycle import ContainerLifecycle
from ..containers._volume_anonymous import is_populated, path_of
from ..network._networks import NetworkManager
from ..system._exits import forget_end
from ..system._logs import ContainerLogs
from ..system._podman import Podman
from ..system._proc import NO_MAIN_THREAD, find_proc_folder, lacks_main_thread, wait_for_exit
from ..system._workload import Image, LocalWorkload, VersionRecord
from ..tasks._phases import TaskEvent, TaskPhase
from ..tasks._task import Task, Tasks
from ..trust._store import ReservationIdentity

POLL_INTERVAL = 0.1  # seconds between two looks at a container that a tool waits for


@dataclass(slots=True)
class RestartRequest:
    """A customer's pending request over SSH to restart a container, which the node agent's thread carries out."""

    old: Task
    work: Callable[[Task], None]
    new: Task | None = None  # once the agent's thread has started it


@dataclass(slots=True)
class WorkloadAccess:
    """Gives the handlers of SSH requests access to the tasks, processes and volumes of a node's workloads.

    Gives the SSH tools access to the workloads of this machine. Only the agent's thread may call `start_restart`.
    """

    _tasks: Tasks
    _lifecycle: ContainerLifecycle
    _news: threading.Event
    apps: NodeApps
    _restarts: dict[str, RestartRequest] = field(default_factory=dict)  # by the name of the container
    _lock: threading.RLock = field(default_factory=threading.RLock)  # for both tables
    _imports: WeakValueDictionary[int, threading.Semaphore] = field(default_factory=WeakValueDictionary)  # by app

    @property
    def logs(self) -> ContainerLogs:
        return self._lifecycle.logs

    @property
    def networks(self) -> NetworkManager:
        return self._lifecycle.networks

    def task_of(self, gwid: str, origin: ReservationIdentity) -> Task | None:
        """Return the task of a workload of exactly this reservation, unless it is being deleted."""
        folder = f"{gwid}.{origin.tid}.{origin.created}"
        return next((each for each in self._tasks if each.workload.folder.name == folder and not each.deletes), None)

    def podman_of(self, workload: LocalWorkload) -> Podman:
        return self._lifecycle.podman_of(workload.load_record() or VersionRecord())

    def volumes_of(self, workload: LocalWorkload) -> dict[str, Path]:
        """Return the host paths of a container's volumes, keyed by mount point."""
        own = (each.workload for each in self._tasks if each.workload.customer == workload.customer)
        disks = {each.gwid: each.folder / "disk" for each in own if each.kind == "volume"}
        found = {normal_path(each["mountpoint"]): disks.get(each["volume_id"]) for each in workload.spec["volumes"]}
        return {mountpoint: disk for mountpoint, disk in found.items() if disk and disk.is_mount()}

    def persistent_folders(self, workload: LocalWorkload) -> dict[str, Path]:
        """Return a container's volumes, including the anonymous ones. They exist even while it is stopped."""
        image = (workload.load_record() or VersionRecord()).image
        listed = map(normal_path, image.volumes if image else ())
        folders = {each: path_of(workload.folder / "disk", each) for each in listed}
        return {each: folder for each, folder in folders.items() if is_populated(folder)} | self.volumes_of(workload)

    def find_writers(self, workload: LocalWorkload, volumes: Collection[Path]) -> list[LocalWorkload]:
        """Return the other running containers that can write to some volumes."""
        writers = []
        for task in self._tasks:
            other = task.workload
            if other.customer != workload.customer or other.kind != "container" or other.name == workload.name:
                continue
            mounts = self.volumes_of(other)
            writable = mounts.keys() - read_only_mounts(other.options, mounts)
            if runs(task) and not other.options.backup and any(mounts[path] in volumes for path in writable):
                writers.append(other)
        return writers

    def build_command(self, workload: LocalWorkload, command: list[str]) -> list[str]:
        """Return a container's entry point, followed by another command than its own."""
        options = unseal_options(workload.options, self._lifecycle.unseal, workload.spec)
        image = (workload.load_record() or VersionRecord()).image or Image("")
        return build_argv(workload, msgspec.structs.replace(options, command=tuple(command)), image)

    def ask_for_restart(self, task: Task) -> RestartRequest:
        """Ask the agent to restart a container in its next round, unless the task is replaced before."""
        return self._ask(task, self._restart)

    def start_restart(self, task: Task) -> tuple[Task, bool]:
        """Start a requested restart, if any. Return the container's current task, and whether it is a restart."""
        with self._lock:
            restart = self._restarts.get(task.workload.name)
            if restart and restart.old is task:
                task = restart.new = self._tasks.start(task.workload, restart.work)
        return task, bool(restart and restart.new is task)

    @contextmanager
    def holding(
        self, find_task: Callable[[], Task], wait: Callable[[float], object], one_off: OneOff | None = None
    ) -> Iterator[Task]:
        """Stop a container's program, and yield the task of its idle container. Afterwards, it starts as usual.

        A revision or a deletion ends the hold. ``wait`` sleeps, and can raise to give up.
        """
        released = threading.Event()
        work = partial(self._hold, released, one_off)
        task = find_task()
        name = task.workload.name
        if not (task.workload.load_record() or VersionRecord()).is_prepared:
            raise Conflict(f"{task.workload.gwid} has not been set up yet: {task.status.message or 'it is starting'}")
        try:
            yield self._await_hold(work, find_task, wait)
        finally:
            released.set()
            self._tasks.notify()
            with self._lock:
                restart = self._restarts.get(name)
                if restart and restart.work is work and restart.new is None:
                    del self._restarts[name]

    @contextmanager
    def importing(self, workload: LocalWorkload, wait: Callable[[float], object]) -> Iterator[None]:
        """Wait for the other imports of an app. Two into one folder would take each other's unfinished files."""
        with self._lock:
            turn = self._imports.setdefault(workload.reservation_id, threading.Semaphore())
        while not turn.acquire(blocking=False):
            wait(POLL_INTERVAL)
        try:
            yield
        finally:
            turn.release()

    def _await_hold(
        self, work: Callable[[Task], None], find_task: Callable[[], Task], wait: Callable[[float], object]
    ) -> Task:
        """Ask for a hold until the agent has begun it, as it can replace a failed task at any moment."""
        restart: RestartRequest | None = None
        while True:
            with self._lock:
                if restart and restart.new:
                    held = restart.new
                    break
                task = find_task()
                restart = None if task.phase is TaskPhase.HELD else self._ask(task, work)
            if restart is None or restart.work is not work:
                raise Conflict(f"{task.workload.gwid} is busy with another of your commands; try again after it")
            wait(POLL_INTERVAL)
        while held.phase is not TaskPhase.HELD:
            if held.is_finished:
                reason = held.status.message or "it is being changed or deleted"
                raise Conflict(f"{held.workload.gwid} cannot be started without its program: {reason}")
            wait(POLL_INTERVAL)
        return held

    def _ask(self, task: Task, work: Callable[[Task], None]) -> RestartRequest:
        """Ask the agent to replace a task. An earlier request for the same task stays, and is returned."""
        with self._lock:
            restart = self._restarts.get(task.workload.name)
            if restart is None or restart.old is not task:
                restart = self._restarts[task.workload.name] = RestartRequest(task, work)
        self._news.set()
        return restart

    def _hold(self, released: threading.Event, one_off: OneOff | None, task: Task) -> None:
        task.advance(TaskEvent.HOLD, pid=start_idle(self._lifecycle, task, one_off))
        task.set("pending", "it is held for a command of its customer")
        task.wait_until(released.is_set)
        task.advance(TaskEvent.RELEASE, pid=0)
        task.set("pending")
        self._lifecycle.run_container(task)

    def forget(self, workload: LocalWorkload) -> None:
        self._restarts.pop(workload.name, None)

    def _restart(self, task: Task) -> None:
        self._lifecycle.stop(task)
        forget_end(task.workload)
        self._lifecycle.run_container(task)


def runs(task: Task) -> bool:
    """Return whether the program of a container runs."""
    try:
        ranges = Path(f"/proc/{task.pid}/uid_map").read_text("ascii").split()
    except OSError:
        return False
    return not task.is_finished and ranges[1:2] == [str(task.workload.uid_base)]  # otherwise the PID was reused


def is_up(task: Task) -> bool:
    """Return whether the program of a container runs, and is past its start. No tool may stop one that is late."""
    return (task.state == "ok" or task.is_late) and runs(task)


def require_running(task: Task) -> None:
    if not runs(task):
        state, message, _ = task.status
        ended = "it is stopped" if task.workload.options.stopped else "it is a job that is done"
        reason = message or (ended if state == "ok" else "it is starting")
        raise Conflict(f"{task.workload.gwid} does not run: {reason}")


@contextmanager
def entering(task: Task, wait: Callable[[float], object]) -> Iterator[None]:
    """Wait while a backup pauses a container, as nothing can enter it then. The next pause waits for the command."""
    while True:
        with task.freeze.starting_exec():  # before the look, so that a backup which begins just now sees the command
            if not task.freeze.is_paused:
                require_running(task)
                if lacks_main_thread(task.pid):
                    raise Conflict(f"{task.workload.gwid} runs, but {NO_MAIN_THREAD}")
                yield
                return
        wait(POLL_INTERVAL)


@contextmanager
def process_of(task: Task) -> Iterator[tuple[Path, Callable[[], bool]]]:
    """Yield the /proc folder of a container's program, safe from PID reuse, and a test whether it still runs."""
    require_running(task)
    with pidfd_of(task.pid) as pidfd:
        descriptor = os.open(find_proc_folder(task.pid), os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            require_running(task)
            yield Path(f"/proc/self/fd/{descriptor}"), lambda: pidfd is not None and not wait_for_exit(pidfd, 0)
        finally:
            os.close(descriptor)
