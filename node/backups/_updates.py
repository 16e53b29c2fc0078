"""Holds an update until its app has a snapshot, and remembers that as the way back for each of its services.

The agent's thread asks for the snapshot, and the backup container takes it. Whether an update has failed is read from
the disk, as a new agent has no tasks at first, and their ages begin anew.
"""

import time
from collections.abc import Mapping, Sequence
from contextlib import suppress

import msgspec
from msgspec.structs import replace

from ...client import InProgress
from ...client.status._updates import PreUpdateSnapshot, UpdateReport, list_writable_shares
from ...common.words import HOUR
from ...rules import Snapshot
from ...rules.reservation._backups import find_last_sound
from ..system._exits import load_runs
from ..system._migrations import identify_program, load_migrations
from ..system._workload import LocalWorkload
from ..tasks._task import Task
from ._app import NodeApp, PendingUpdate
from ._state import BegunUpdate

Versions = tuple[LocalWorkload | None, LocalWorkload]
"""The version of a service that has run, if any, and its next one."""

_PROVEN_AFTER = HOUR  # a service that has run for so long works with its data, and may have added to it
_LASTING_RUN = 300  # seconds


def is_update(versions: Versions) -> bool:
    """Return whether a prepared version brings another program."""
    earlier, workload = versions
    return earlier is None or identify_program(earlier) != identify_program(workload)


def await_snapshot(app: NodeApp, changes: Sequence[Versions], *, can_save: bool) -> None:
    """Raise `InProgress` until there is a snapshot from before some prepared versions, or there cannot be one.

    Raises:
        RuntimeError: there cannot be one, and their revision must not go on without it.
    """
    revision = max(workload.revision for _, workload in changes)
    state = app.state
    is_restore = app.obstacle or state.restored >= revision  # that takes a snapshot itself
    if is_restore or state.saved_for >= revision or not any(map(is_update, changes)):
        return
    if app.update is None or app.update.revision != revision:
        app.update = PendingUpdate(revision, {workload.gwid: workload.revision for _, workload in changes})
        app.notify()
    update = app.update
    if can_save and not update.refusal:
        raise InProgress("taking a snapshot before the update")
    if not update.refusal:
        skip_snapshot(app, update, "its backup container does not run")
    if update.refusal:
        advice = "mend its backups, or go on without a snapshot with up --yes"
        raise RuntimeError(f"its update has not begun, as it has got no snapshot: {update.refusal}; {advice}")


def begin_update(app: NodeApp, update: PendingUpdate, snapshot: Snapshot) -> None:
    """Let an update begin, now that it has its snapshot."""
    _record_update(app, update, snapshot, is_saved=True)


def skip_snapshot(app: NodeApp, update: PendingUpdate, reason: str) -> None:
    """Refuse an update that has got no snapshot, if its text asks for that. Otherwise let it begin."""
    if app.revision.needs_snapshot == update.revision:
        update.refusal = reason
        app.notify()
        return
    snapshots = [snapshot for history in app.state.histories.values() for snapshot in history.list_restorable()]
    snapshots.sort(key=lambda snapshot: snapshot.time)
    _record_update(app, update, find_last_sound(snapshots), is_saved=False)


def _record_update(app: NodeApp, update: PendingUpdate, way_back: Snapshot | None, *, is_saved: bool) -> None:
    kept = _list_updated(app) if _is_spoilt(app) else set()
    revisions = {gwid: revision for gwid, revision in update.revisions.items() if gwid not in kept}
    ways_back = {gwid: earlier for gwid, earlier in app.state.ways_back.items() if gwid not in revisions}
    if way_back:
        ways_back |= dict.fromkeys(revisions, way_back)
    begun = {gwid: BegunUpdate(revision, int(time.time()), is_saved) for gwid, revision in revisions.items()}
    unsaved = 0 if is_saved else update.revision
    app.record(saved_for=update.revision, unsaved=unsaved, ways_back=ways_back, updates={**app.state.updates, **begun})


def _is_spoilt(app: NodeApp) -> bool:
    """Return whether a recent update may have damaged the data, so that its way back has to outlast the next one."""
    failed = {task.workload.gwid for task in app.list_users() if task.state == "failed"}
    for gwid in _list_updated(app):
        if gwid in failed or load_runs(app.locate(gwid)).has_exited or _find_failed_update(app, gwid, forgiven=0):
            return True
    return False


def find_failed_update(app: NodeApp) -> int:
    """Return the revision of an update that has run on the present data of an app without success; 0 if none has."""
    return max((_find_failed_update(app, gwid) for gwid in _list_updated(app)), default=0)


def _find_failed_update(app: NodeApp, gwid: str, *, forgiven: int = 1) -> int:
    """Return the revision of a service's failed update, or 0. A lasting run makes up for ``forgiven`` crashes."""
    if gwid not in _list_updated(app):  # each round asks this for each workload, and `list_users` looks at all of them
        return 0
    tasks = [task for task in app.list_users() if task.workload.gwid == gwid]
    if update := app.state.updates.get(gwid):
        revision = update.revision
        migrations = load_migrations(app.locate(gwid))
        runs = load_runs(app.locate(gwid))
        if migrations.started < revision or any(task.deletes for task in tasks):
            return revision if update.has_failed else 0
        # An exit on trial leaves the update unproven, which a later update that succeeds can mend.
        crashes = [ended for ended in runs.exits if ended.code and ended.revision == revision and not ended.on_trial]
        has_lasted = not runs.has_exited and all(time.time() - ended.time > _LASTING_RUN for ended in crashes)
        if migrations.unproven >= revision or len(crashes) > (forgiven if has_lasted else 0):
            return revision
    elif snapshot := app.state.ways_back.get(gwid):  # version 0.20 has begun it
        revision = snapshot.before
    else:
        return 0
    if not tasks and (version := app.versions.get(gwid)):  # from the journal
        return revision if version.revision < revision else 0
    return revision if any(task.state == "failed" or task.workload.revision < revision for task in tasks) else 0


def report_way_back(app: NodeApp, task: Task) -> Mapping[str, object]:
    """Return the result data about the update of a service, if that was refused or has gone wrong."""
    gwid = task.workload.gwid
    report = UpdateReport()
    if app.update and app.update.refusal and gwid in app.update.revisions:
        report.needs_snapshot = app.update.revision
    if _find_failed_update(app, gwid):
        update = app.state.updates.get(gwid)
        report.is_unsaved = update is not None and not update.is_saved
        if snapshot := app.state.ways_back.get(gwid):
            lag = max(update.time - snapshot.time, 0) if update and report.is_unsaved else 0
            versions = (task.workload.options, app.revision.services.get(gwid, task.workload.options))
            report.backup = PreUpdateSnapshot(snapshot.id, snapshot.time, lag, list_writable_shares(versions))
    data: Mapping[str, object] = msgspec.to_builtins(report)
    return data


def record_failed_updates(app: NodeApp) -> None:
    """Record which updates have failed, for the time when their services are deleted."""
    with app.lock, suppress(OSError):  # a full disk must not end the agent's round
        updates = app.state.updates
        failed = {gwid for gwid in updates if _find_failed_update(app, gwid)}
        app.record(updates={gwid: replace(update, has_failed=gwid in failed) for gwid, update in updates.items()})


def drop_old_ways_back(app: NodeApp) -> None:
    """Forget the ways back of the services that have run well for long, or are removed."""
    state = app.state
    if not (state.ways_back or state.updates) or app.changing:
        return
    old_tasks = [task for task in app.list_users() if time.monotonic() - task.started > _PROVEN_AFTER]
    unproven = app.revision.services.keys() - {task.workload.gwid for task in old_tasks if _runs_well(task)}
    with suppress(OSError):  # a full disk must not end the agent's round
        app.record(
            ways_back={gwid: snapshot for gwid, snapshot in state.ways_back.items() if gwid in unproven},
            updates={gwid: update for gwid, update in state.updates.items() if gwid in unproven},
        )


def _list_updated(app: NodeApp) -> set[str]:
    """Return the services that had an update lately. If that got no snapshot, their way back can be none at all."""
    return {*app.state.ways_back, *app.state.updates}


def _runs_well(task: Task) -> bool:
    return task.state == "ok" and not task.workload.options.stopped
