"""Stops the containers of a node when its machine shuts down (``docs/deploy.md``, "How a program is stopped").

systemd would stop them all at once. It unmounts podman's storage meanwhile, so this runs no podman command: it sends
the signals itself.
"""

import logging
from collections.abc import Iterable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from graphlib import CycleError, TopologicalSorter

from ..rules import DEFAULT_GRACE_PERIOD
from .containers._commands import end_process, pidfd_of
from .ssh._workload_access import runs
from .tasks._task import Task

logger = logging.getLogger(__name__)


def stop_containers(tasks: Iterable[Task]) -> None:
    """End all tasks and their programs. Each program gets its stop signal when those that depend on it have ended.

    That includes those that depend on it through a container which does not run, such as a job that is done.
    """
    tasks = list(tasks)
    running = [task for task in tasks if runs(task)]
    if running:
        logger.info("the machine shuts down; the containers are being stopped")
    dependents = {task: [other for other in tasks if _depends_on(other, task)] for task in tasks}
    try:
        order = list(TopologicalSorter(dependents).static_order())
    except CycleError:  # versions of different revisions
        order = tasks
    stops: dict[Task, Future[None]] = {}
    with ThreadPoolExecutor(len(tasks) + 1) as threads:
        for task in tasks:
            task.cancel()  # so that no job takes its end for its result
        for task in order:
            earlier = [stops[other] for other in dependents[task] if other in stops]
            if task in running:
                stops[task] = threads.submit(_stop, task, earlier)
            else:
                stops[task] = threads.submit(_wait_for_all, earlier)


def _depends_on(task: Task, other: Task) -> bool:
    own = (task.workload.customer, task.workload.reservation_id)
    is_sibling = own == (other.workload.customer, other.workload.reservation_id)
    return is_sibling and other.workload.options.name in task.workload.options.depends_on


def _wait_for_all(stops: list[Future[None]]) -> None:
    wait(stops)


def _stop(task: Task, earlier: list[Future[None]]) -> None:
    grace_period = task.workload.options.stop_grace_period or DEFAULT_GRACE_PERIOD
    with pidfd_of(task.pid) as pidfd:
        _wait_for_all(earlier)
        if pidfd is not None and not end_process(pidfd, task.stop_signal, grace_period):
            logger.warning("workload %s did not end in its grace period, and is killed", task.workload.gwid)
