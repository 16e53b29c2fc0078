"""The work on volumes, and what it means for the containers that mount them."""

from dataclasses import dataclass
from functools import partial

from ._dependencies import missing_volume
from ._growth import run_volume
from ._supervisor import Supervisor
from ._tasks import Task, Tasks
from ._workload import LocalWorkload

_STOPPING = "stopping its containers, to grow"


@dataclass(frozen=True, slots=True)
class VolumeTasks:
    """`run` is the work of a task. Only the agent's thread starts tasks, so it calls `pause_users` and `end_users`."""

    _tasks: Tasks
    _supervisor: Supervisor

    def run(self, task: Task) -> None:
        run_volume(task, self._wait_for_users)

    def users_of(self, volume: LocalWorkload) -> list[Task]:
        """Return the tasks of the containers that mount a volume, but for jobs that are done, and deletions."""
        own = [each for each in self._tasks if each.workload.customer == volume.customer and not each.deletes]
        own = [each for each in own if not (each.is_finished and each.state == "ok")]
        return [each for each in own if volume.gwid in (m["volume_id"] for m in each.workload.spec.get("volumes", ()))]

    def pause_users(self, volume: Task) -> None:
        """Stop the containers of a volume that waits for this. They start again when its work is done."""
        if volume.status != ("pending", _STOPPING):
            return
        for user in self.users_of(volume.workload):
            if user.paused_for is not volume:
                trial = None if user.is_reported else user.trial
                self._tasks.start(user.workload, self._pause, trial=trial, paused_for=volume)
        volume.knows_users = True
        self._tasks.notify()

    def end_users(self, volume: LocalWorkload) -> None:
        """Stop the containers of a volume that goes. They fail."""
        for user in self.users_of(volume):
            self._tasks.start(user.workload, partial(self._end, volume=volume.gwid))

    def _wait_for_users(self, task: Task) -> None:
        def have_stopped() -> bool:
            return all(each.has_stopped or (each.paused_for and each.is_finished) for each in self.users_of(volume))

        volume = task.workload
        task.set("pending", _STOPPING)
        task.wait_until(lambda: task.knows_users and have_stopped())
        task.set("pending", "growing")

    def _pause(self, task: Task) -> None:
        self._supervisor.stop(task)
        task.has_stopped = True
        task.set("pending", "waiting for its volume to grow")
        task.wait_until(lambda: task.paused_for is None or task.paused_for.is_finished)
        task.has_stopped = False
        self._supervisor.run_container(task)

    def _end(self, task: Task, volume: str) -> None:
        self._supervisor.stop(task)
        raise RuntimeError(missing_volume(volume))
