"""Stops the containers of an app for a restore, each after those that depend on it."""

from functools import partial

from ..containers._lifecycle import ContainerLifecycle
from ..tasks._task import Task, Tasks
from ._app import NodeApp, is_quiet

_START_TIMEOUT = 600.0  # seconds for which a restore counts as pending while its containers start again


def stop_users(app: NodeApp, restorer: Task, lifecycle: ContainerLifecycle) -> None:
    """Return when nothing else runs on the volumes. The containers start again when the app has no obstacle."""

    def have_stopped() -> bool:
        paused = app.paused
        if paused is None:
            return False
        busy = [task for task in app.list_users() if not is_quiet(task)]
        for task in busy:
            if task in paused and task.is_finished and task.state == "failed":
                raise RuntimeError(f"{task.workload.gwid} cannot be stopped: {task.status.message}")
        return not busy

    app.paused = None
    app.restorer = restorer
    app.notify()
    try:
        restorer.wait_until(have_stopped)
    finally:
        app.restorer = None
    podman = lifecycle.containers.podman
    for gwid in app.revision.services.keys() - {task.workload.gwid for task in app.list_users()}:
        for found in podman("ps", "--quiet", "--filter", f"name=^wm-{gwid}-").split():  # an earlier agent started it
            podman.run_unthrottled("rm", "--force", found)


def await_users(app: NodeApp, restorer: Task) -> None:
    """Wait for the containers that were stopped for a restore, or for its larger volumes. They still read ``ok``."""

    def is_starting(task: Task) -> bool:
        is_returning = task.paused_for is not None and task.workload.gwid not in app.changing
        return is_returning and task.state == "pending" and not task.is_blocked

    restorer.set("pending", "starting the app")
    restorer.wait_until(lambda: not any(map(is_starting, app.list_users())), _START_TIMEOUT)


def pause_users(app: NodeApp, tasks: Tasks, lifecycle: ContainerLifecycle) -> None:
    """Start the tasks that `stop_users` waits for. Only the agent's thread calls this, after a round."""
    restorer = app.restorer
    if restorer is None:
        return
    paused = set(app.paused or ())
    left = [task for task in app.list_users() if not (task in paused or task.deletes or is_quiet(task))]
    while left:
        needed = {name for task in left for name in task.workload.options.depends_on}
        last = [task for task in left if task.workload.options.name not in needed] or left
        work = partial(_pause, lifecycle, list(paused))
        for task in last:
            trial = None if task.is_reported else task.update_policy
            paused.add(tasks.start(task.workload, work, update_policy=trial, paused_for=restorer))
        left = [task for task in left if task not in last]
    app.paused = paused
    tasks.notify()


def _pause(lifecycle: ContainerLifecycle, earlier: list[Task], task: Task) -> None:
    task.wait_until(lambda: all(each.was_started or each.is_finished or not each.uses_volumes for each in earlier))
    lifecycle.stop(task)
    task.release_volumes()
    task.set("pending")
    lifecycle.run_container(task)
