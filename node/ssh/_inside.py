"""The workloads of this machine as the tools see them: their tasks, their processes, their folders, their restarts."""

import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from ...errors import Conflict
from .._arguments import normal_path
from .._kept import is_filled, place_of
from .._logs import Logs
from .._networks import NetworkManager
from .._podman import Podman
from .._supervisor import Supervisor
from .._tasks import Task, Tasks
from .._trust_store import Origin
from .._workload import LocalWorkload, Record


@dataclass(slots=True)
class Restart:
    """A customer's wish to restart a container."""

    old: Task
    new: Task | None = None  # once the agent's thread has started it


@dataclass(slots=True)
class Inside:
    """Thread-safe, but only the agent's thread starts tasks, so it calls `start_restart`."""

    _tasks: Tasks
    _supervisor: Supervisor
    _news: threading.Event
    _restarts: dict[str, Restart] = field(default_factory=dict)  # by the name of the container

    @property
    def logs(self) -> Logs:
        return self._supervisor.logs

    @property
    def networks(self) -> NetworkManager:
        return self._supervisor.networks

    def task_of(self, gwid: str, origin: Origin) -> Task | None:
        """Return the task of a workload of exactly this reservation, unless it is being deleted."""
        folder = f"{gwid}.{origin.tid}.{origin.created}"
        return next((each for each in self._tasks if each.workload.folder.name == folder and not each.deletes), None)

    def podman_of(self, workload: LocalWorkload) -> Podman:
        return self._supervisor.podman_of(workload.load_record() or Record())

    def volumes_of(self, workload: LocalWorkload) -> dict[str, Path]:
        """Return where the volumes of a container are mounted on this machine, by their mount points in it."""
        own = (each.workload for each in self._tasks if each.workload.customer == workload.customer)
        disks = {each.gwid: each.folder / "disk" for each in own if each.kind == "volume"}
        found = {normal_path(each["mountpoint"]): disks.get(each["volume_id"]) for each in workload.spec["volumes"]}
        return {mountpoint: disk for mountpoint, disk in found.items() if disk and disk.is_mount()}

    def lasting_folders(self, workload: LocalWorkload) -> dict[str, Path]:
        """Return its volumes, and the ``VOLUME`` folders of its image. They are there also while it does not run."""
        image = (workload.load_record() or Record()).image
        listed = map(normal_path, image.volumes if image else ())
        places = {each: place_of(workload.folder / "disk", each) for each in listed}
        return {each: place for each, place in places.items() if is_filled(place)} | self.volumes_of(workload)

    def ask_for_restart(self, task: Task) -> Restart:
        """Let the agent's next round restart a container, if this is still its task then."""
        restart = self._restarts.get(task.workload.name)
        if restart is None or restart.old is not task:
            restart = self._restarts[task.workload.name] = Restart(task)
        self._news.set()
        return restart

    def start_restart(self, task: Task) -> tuple[Task, bool]:
        """Start the restart that a container waits for. Return its task, and whether that is a restart."""
        restart = self._restarts.get(task.workload.name)
        if restart and restart.old is task:
            task = restart.new = self._tasks.start(task.workload, self._restart)
        return task, bool(restart and restart.new is task)

    def forget(self, workload: LocalWorkload) -> None:
        self._restarts.pop(workload.name, None)

    def _restart(self, task: Task) -> None:
        self._supervisor.stop(task)
        self._supervisor.run_container(task)


def runs(task: Task) -> bool:
    """Return whether the program of a container runs."""
    try:
        ranges = Path(f"/proc/{task.pid}/uid_map").read_text("ascii").split()
    except OSError:
        return False
    return not task.is_finished and ranges[1:2] == [str(task.workload.uid_base)]  # else the id was given out again


def require_running(task: Task) -> None:
    if not runs(task):
        state, message = task.status
        reason = message or ("it is a job that is done" if state == "ok" else "it is starting")
        raise Conflict(f"{task.workload.gwid} does not run: {reason}")


@contextmanager
def process_of(task: Task) -> Iterator[tuple[Path, Callable[[], bool]]]:
    """Yield the folder in /proc of a container's program, which never means another one, and a test that it runs."""
    require_running(task)
    descriptor = os.open(f"/proc/{task.pid}", os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        require_running(task)
        folder = Path(f"/proc/self/fd/{descriptor}")
        yield folder, lambda: os.access(folder / "ns/net", os.F_OK)
    finally:
        os.close(descriptor)
