"""Mounts and grows volumes, and stops the containers that mount them when that is needed.

The marker file ``growing`` beside a volume tells the next agent to finish an interrupted resize.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from ..rules.hosting._uploads import CODE_VOLUME
from ..rules.reservation._reports import POOLED
from .containers._dependencies import missing_volume
from .containers._lifecycle import ContainerLifecycle
from .system._disks import is_pooled, mount_disk
from .system._loop_disks import GIB, allocate, grow_mounted, grow_unmounted, mount_after_check, unmount
from .system._workload import LocalWorkload
from .tasks._phases import TaskEvent, TaskPhase
from .tasks._task import Task, Tasks
from .uploads._volume import CodeVolume


@dataclass(frozen=True, slots=True)
class VolumeLifecycle:
    """Mounts and grows the volumes on a node, and stops their containers when a resize or a deletion needs that.

    `run` is the work of a task. `pause_users` and `end_users` start tasks, so only the agent's thread calls them.
    """

    _tasks: Tasks
    _lifecycle: ContainerLifecycle

    def run(self, task: Task) -> None:
        _mount_and_grow(task, self._wait_for_users)

    def users_of(self, volume: LocalWorkload) -> list[Task]:
        """Return the tasks of the containers that mount a volume, except finished jobs and deletions."""
        own = [each for each in self._tasks if each.workload.customer == volume.customer and not each.deletes]
        own = [each for each in own if not (each.is_finished and each.state == "ok")]
        return [each for each in own if volume.gwid in (m["volume_id"] for m in each.workload.spec.get("volumes", ()))]

    def pause_users(self, volume: Task) -> None:
        """Stop the containers of a volume if its resize waits for that. They restart when the resize is over."""
        if volume.phase not in (TaskPhase.DRAIN_REQUESTED, TaskPhase.DRAINING):
            return
        for user in self.users_of(volume.workload):
            if user.paused_for is not volume:
                trial = None if user.is_reported else user.update_policy
                self._tasks.start(user.workload, self._pause, update_policy=trial, paused_for=volume)
        volume.advance(TaskEvent.DRAIN)

    def end_users(self, volume: LocalWorkload) -> None:
        """Stop and fail the containers of a volume that is being deleted."""
        for user in self.users_of(volume):
            self._tasks.start(user.workload, partial(self._stop_and_fail, volume=volume.gwid))

    def _wait_for_users(self, task: Task) -> None:
        def has_stopped(user: Task) -> bool:
            return user.phase is TaskPhase.PAUSED or (user.paused_for is not None and user.is_finished)

        task.advance(TaskEvent.REQUEST_DRAIN)
        task.set("pending", "stopping its containers, to grow")
        try:
            task.wait_until(
                lambda: task.phase is TaskPhase.DRAINING and all(map(has_stopped, self.users_of(task.workload)))
            )
        finally:
            task.advance(TaskEvent.DRAINED)
        task.set("pending", "growing")

    def _pause(self, task: Task) -> None:
        self._lifecycle.stop(task)
        task.advance(TaskEvent.PAUSE)
        task.set("pending", "waiting for its volume to grow")
        task.wait_until(lambda: task.paused_for is None or task.paused_for.is_finished)
        task.advance(TaskEvent.RESUME)
        self._lifecycle.run_container(task)

    def _stop_and_fail(self, task: Task, volume: str) -> None:
        self._lifecycle.stop(task)
        raise RuntimeError(missing_volume(volume))


def _mount_and_grow(task: Task, stop_users: Callable[[Task], None]) -> None:
    """Mount a volume, and grow it to its reserved size. If it cannot grow, it is mounted as it is."""
    workload = task.workload
    size = task.workload.spec["size"] * GIB
    file, disk, marker = (workload.folder / name for name in ("disk.img", "disk", "growing"))
    task.result_data = {"volume_id": workload.gwid}
    if is_pooled(disk):
        task.result_data = {**task.result_data, POOLED: True}
    try:
        if marker.exists() or (workload.since and file.exists() and file.stat().st_size < size):
            allocate(file, marker, size)
            if not (disk.is_mount() and grow_mounted(disk)):
                stop_users(task)
                unmount(disk)
                grow_unmounted(file)
            mount_after_check(file, disk)
            marker.unlink()
    except RuntimeError as error:
        raise RuntimeError(f"it cannot grow to {workload.spec['size']} GiB: {error}") from error
    finally:
        if marker.exists():
            mount_after_check(file, disk)
        mount_disk(workload.folder, size, workload.uid_base)
        if workload.options.name == CODE_VOLUME:
            task.code = CodeVolume(workload)
