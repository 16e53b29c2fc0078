"""Gives the SSH tools access to this machine's workloads: their tasks, processes and volumes, and restarts."""

import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from ...errors import Conflict
from ..containers._arguments import normal_path
from ..containers._lifecycle import ContainerLifecycle
from ..containers._volume_anonymous import is_populated, path_of
from ..network._networks import NetworkManager
from ..system._logs import Logs
from ..system._podman import Podman
from ..system._tasks import Task, Tasks
from ..system._workload import LocalWorkload, Record
from ..trust._store import Origin


@dataclass(slots=True)
class Restart:
    """A customer's request to restart a container."""

    old: Task
    new: Task | None = None  # once the agent's thread has started it


@dataclass(slots=True)
class Inside:
    """The tools' view of the workloads. Thread-safe, except that only the agent's thread may call `start_restart`."""

    _tasks: Tasks
    _lifecycle: ContainerLifecycle
    _news: threading.Event
    _restarts: dict[str, Restart] = field(default_factory=dict)  # by the name of the container

    @property
    def logs(self) -> Logs:
        return self._lifecycle.logs

    @property
    def networks(self) -> NetworkManager:
        return self._lifecycle.networks

    def task_of(self, gwid: str, origin: Origin) -> Task | None:
        """Return the task of a workload of exactly this reservation, unless it is being deleted."""
        folder = f"{gwid}.{origin.tid}.{origin.created}"
        return next((each for each in self._tasks if each.workload.folder.name == folder and not each.deletes), None)

    def podman_of(self, workload: LocalWorkload) -> Podman:
        return self._lifecycle.podman_of(workload.load_record() or Record())

    def volumes_of(self, workload: LocalWorkload) -> dict[str, Path]:
        """Return the host paths of a container's volumes, keyed by mount point."""
        own = (each.workload for each in self._tasks if each.workload.customer == workload.customer)
        disks = {each.gwid: each.folder / "disk" for each in own if each.kind == "volume"}
        found = {normal_path(each["mountpoint"]): disks.get(each["volume_id"]) for each in workload.spec["volumes"]}
        return {mountpoint: disk for mountpoint, disk in found.items() if disk and disk.is_mount()}

    def persistent_folders(self, workload: LocalWorkload) -> dict[str, Path]:
        """Return a container's volumes, including the anonymous ones. They exist even while it is stopped."""
        image = (workload.load_record() or Record()).image
        listed = map(normal_path, image.volumes if image else ())
        folders = {each: path_of(workload.folder / "disk", each) for each in listed}
        return {each: folder for each, folder in folders.items() if is_populated(folder)} | self.volumes_of(workload)

    def ask_for_restart(self, task: Task) -> Restart:
        """Ask the agent to restart a container in its next round, unless the task is replaced before."""
        restart = self._restarts.get(task.workload.name)
        if restart is None or restart.old is not task:
            restart = self._restarts[task.workload.name] = Restart(task)
        self._news.set()
        return restart

    def start_restart(self, task: Task) -> tuple[Task, bool]:
        """Start a requested restart, if any. Return the container's current task, and whether it is a restart."""
        restart = self._restarts.get(task.workload.name)
        if restart and restart.old is task:
            task = restart.new = self._tasks.start(task.workload, self._restart)
        return task, bool(restart and restart.new is task)

    def forget(self, workload: LocalWorkload) -> None:
        self._restarts.pop(workload.name, None)

    def _restart(self, task: Task) -> None:
        self._lifecycle.stop(task)
        self._lifecycle.run_container(task)


def runs(task: Task) -> bool:
    """Return whether the program of a container runs."""
    try:
        ranges = Path(f"/proc/{task.pid}/uid_map").read_text("ascii").split()
    except OSError:
        return False
    return not task.is_finished and ranges[1:2] == [str(task.workload.uid_base)]  # otherwise the PID was reused


def require_running(task: Task) -> None:
    if not runs(task):
        state, message = task.status
        reason = message or ("it is a job that is done" if state == "ok" else "it is starting")
        raise Conflict(f"{task.workload.gwid} does not run: {reason}")


@contextmanager
def process_of(task: Task) -> Iterator[tuple[Path, Callable[[], bool]]]:
    """Yield the /proc folder of a container's program, safe from PID reuse, and a test whether it still runs."""
    require_running(task)
    descriptor = os.open(f"/proc/{task.pid}", os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        require_running(task)
        folder = Path(f"/proc/self/fd/{descriptor}")
        yield folder, lambda: os.access(folder / "ns/net", os.F_OK)
    finally:
        os.close(descriptor)
