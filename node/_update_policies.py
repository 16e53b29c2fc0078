"""Decides whether an update can begin, and what a new version has to achieve (``docs/internals/node.md``)."""

import time
from collections.abc import Sequence

from ..common.words import HOUR
from .backups._app import NodeApp
from .backups._updates import Versions, is_update
from .containers._watcher import SETTLE_TIME
from .system._disks import find_pool, is_pooled
from .system._exits import load_runs
from .system._pool import MAKE_ROOM
from .system._workload import LocalWorkload, VersionRecord
from .tasks._task import Tasks, UpdatePolicy

_AWAITED_TIME = 1.0  # seconds after a restore, for a container that others wait for while the app is down


def refuse_full_pool(tasks: Tasks, changes: Sequence[Versions]) -> None:
    """Refuse to update a service that runs in a full pool. Neither version may be able to start there."""
    for earlier, workload in changes:
        task = tasks.get(workload.name)
        runs = load_runs(workload).started and not (task and task.state == "failed")  # a new agent has no task yet
        if not runs or workload.options.stopped or not is_pooled(workload.folder / "disk"):
            continue
        if is_update((earlier, workload)) and not find_pool(workload.folder).has_room_for_start(workload.folder.name):
            raise RuntimeError(f"its update has not begun, as it would have no room; {MAKE_ROOM}")


def plan_trial(app: NodeApp | None, earlier: LocalWorkload, workload: LocalWorkload, seconds: float) -> UpdatePolicy:
    """Return the trial of a version. ``seconds`` is the node's ``trial_time``.

    A start has only a stopped version to go back to, and a restore only one that does not fit the restored data.
    """
    before = earlier.load_record()
    has_to_end = workload.options.is_job and bool(before and before.is_done)
    if workload.options.stopped or workload.options.backup:
        return UpdatePolicy(seconds, has_to_end)
    if app and app.state.restored == workload.revision:
        is_awaited = any(workload.options.name in other.depends_on for other in app.revision.services.values())
        return UpdatePolicy(_AWAITED_TIME if is_awaited else SETTLE_TIME, has_to_end, can_go_back=False)
    if earlier.options.stopped or earlier.options.rerun < workload.options.rerun:
        return UpdatePolicy(SETTLE_TIME, has_to_end, can_go_back=False)
    has_to_stay = not workload.options.is_job and before is not None and _kept_running(earlier, before)
    return UpdatePolicy(seconds, has_to_end, has_to_stay=has_to_stay)


def _kept_running(version: LocalWorkload, record: VersionRecord) -> bool:
    """Return whether a version is no job: none that is done, none that fails, and none that is run again and again."""
    exits = [ended for ended in load_runs(version).exits if ended.revision == version.revision]
    codes = {ended.code for ended in exits if time.time() - ended.time < HOUR} - {None}
    if record.is_done or version.options.is_job or 0 in codes:
        return False
    return record.is_server or (record.is_prepared and not codes)
