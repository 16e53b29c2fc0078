"""Holds an update until its app has a snapshot, and remembers that as the way back for each of its services.

The agent's thread asks for the snapshot, and the backup container takes it.
"""

import time
from collections.abc import Mapping, Sequence
from contextlib import suppress

import msgspec

from ...client import InProgress
from ...rules import Snapshot
from ...rules.status._updates import WayBack
from ...words import HOUR
from ..system._tasks import Task
from ..system._workload import LocalWorkload, Record
from ._app import App, Update

Versions = tuple[LocalWorkload | None, LocalWorkload]
"""The version of a service that has run, if any, and its next one."""

_PROVEN_AFTER = HOUR  # a service that has run for so long works with its data, and may have added to it


def await_snapshot(app: App, changes: Sequence[Versions], *, can_save: bool) -> None:
    """Raise `InProgress` until there is a snapshot from before some prepared versions, or there cannot be one."""
    revision = max(workload.revision for _, workload in changes)
    state = app.state
    is_restore = app.obstacle or state.restored >= revision  # that takes a snapshot itself
    if is_restore or state.saved_for >= revision or not any(map(_has_new_image, changes)):
        return
    if app.update is None or app.update.revision != revision:
        gwids = {workload.gwid for _, workload in changes}
        updated = [task for task in app.list_users() if task.workload.gwid in state.ways_back]
        if any(task.state != "ok" for task in updated):  # an earlier attempt may have spoilt the present data
            gwids -= state.ways_back.keys()
        app.update = Update(revision, frozenset(gwids))
        app.notify()
    if can_save:
        raise InProgress("taking a snapshot before the update")
    finish_update(app, app.update, None)


def finish_update(app: App, update: Update, snapshot: Snapshot | None) -> None:
    """Let an update begin, with a snapshot or without one."""
    ways_back = {gwid: earlier for gwid, earlier in app.state.ways_back.items() if gwid not in update.gwids}
    if snapshot:
        ways_back |= dict.fromkeys(update.gwids, snapshot)
    app.record(saved_for=update.revision, ways_back=ways_back)


def report_way_back(app: App, task: Task) -> Mapping[str, object]:
    """Return the result data that name the snapshot from before the update of a service, if that has gone wrong."""
    snapshot = app.state.ways_back.get(task.workload.gwid)
    if snapshot and (task.state == "failed" or task.workload.revision < snapshot.before):
        return {"backup": msgspec.to_builtins(WayBack(snapshot.id, snapshot.time))}
    return {}


def drop_old_ways_back(app: App) -> None:
    """Forget the ways back of the services that have run well for long, or are removed."""
    ways_back = app.state.ways_back
    if not ways_back or app.changing:
        return
    old_tasks = [task for task in app.list_users() if time.monotonic() - task.started > _PROVEN_AFTER]
    unproven = app.revision.services.keys() - {task.workload.gwid for task in old_tasks if _runs_well(task)}
    with suppress(OSError):  # a full disk must not end the agent's round
        app.record(ways_back={gwid: snapshot for gwid, snapshot in ways_back.items() if gwid in unproven})


def _has_new_image(versions: Versions) -> bool:
    earlier, workload = versions
    return earlier is None or _read_image_id(earlier) != _read_image_id(workload)


def _read_image_id(workload: LocalWorkload) -> str:
    image = (workload.load_record() or Record()).image
    return image.id if image else ""


def _runs_well(task: Task) -> bool:
    return task.state == "ok" and not task.workload.options.stopped
