"""Tells a customer what her backups can undo, before she signs an update or a restore."""

import json
from collections.abc import Iterator
from dataclasses import replace

from ...client.status._earlier_versions import runs_earlier_version
from ...client.status._updates import describe_kept_shares, list_writable_shares, select_versions
from ...common.words import moment, time_left
from ...errors import as_warning
from ...models.manager import Manager
from ...models.replies import ReservationWithStatus
from ...rules import options_of, parse_gwid
from ...rules.hosting._signed_text import NEEDS_SNAPSHOT, append_field, read_needs_snapshot
from ...rules.reservation._backups import find_last_sound
from ...rules.reservation._reports import read_backup_report
from ...rules.status._backups import is_failed_backup
from ..inputs._types import as_signed
from ..revisions._propose import Change


def iter_way_back_remarks(change: Change, now: int) -> Iterator[str]:
    """Yield what a restore will not bring back, if a revision is one, or is an update that may need one."""
    present = change.present
    options = options_of(change.text)
    backup = next((entry for entry in options if entry.backup), None)
    if backup is None:
        return
    is_restore = backup.restore is not None and backup.restore.number == present.next
    updated = set(_iter_updated(change))
    if shares := list_writable_shares(entry for entry in options if is_restore or entry.workload_id in updated):
        yield describe_kept_shares(shares)
    status = present.reply.status
    if updated and not is_restore and (status.backup.failure or status.backup.overdue or _is_down(present.reply)):
        way_back = describe_last_snapshot(present.reply, now)
        yield as_warning(f"its backups fail, so the update may get no snapshot. {way_back}")


def _iter_updated(change: Change) -> Iterator[int]:
    """Yield the ids of the services that may get another program than the one that they run."""
    services = change.present.current.services
    statuses = filter(runs_earlier_version, change.present.reply.status.workloads)
    behind = {parse_gwid(status.workload_id).workload_id for status in statuses}
    new = {container["workload_id"]: container for container in as_signed(json.loads(change.text))["containers"]}
    for step in change.dry_run.plan if change.dry_run else ():
        number = step.workload_id
        if number not in services or number not in new:
            continue
        has_new_version = select_versions(services[number].fields) != select_versions(new[number])
        if has_new_version or number in behind or {"flist", "pull"}.intersection(step.fields):
            yield number


def require_snapshot(change: Change) -> Change:
    """Return a revision that its node leaves unapplied if it is an update, and gets no snapshot."""
    if not (change.text and change.present.current.backup):
        return change
    return replace(change, text=append_field(change.text, NEEDS_SNAPSHOT, change.present.next))


def lacks_snapshot(app: ReservationWithStatus) -> bool:
    """Return whether the node of an app has no snapshot from before its current revision, and will take none."""
    if app.status.revision > 1 and _is_down(app):  # it reports nothing, and saves nothing
        return any(0 < workload.running_revision < workload.revision for workload in app.status.workloads)
    results = [result for result in app.reservation.results if result.workload_id == app.status.backup.workload_id]
    return any(report and report.unsaved == app.status.revision for report in map(read_backup_report, results))


def is_snapshot_required(manager: Manager, app: ReservationWithStatus) -> bool:
    """Return whether the current revision of an app is one of `require_snapshot`."""
    number = app.status.revision
    history = manager.reservation_revisions(reservation_id=app.reservation.id, number=number)
    return any(read_needs_snapshot(revision.json) == number for revision in history.revisions)


def describe_last_snapshot(app: ReservationWithStatus, now: int) -> str:
    """Return the sentence that names the way back of an update without a snapshot."""
    last = find_last_sound(app.status.backup.snapshots)
    if last is None:
        return "There is no earlier snapshot to go back to."
    return f"The way back is then the snapshot of {moment(last.time)}, which is {time_left(now - last.time)} old."


def _is_down(app: ReservationWithStatus) -> bool:
    return any(is_failed_backup(workload, app.status.backup) for workload in app.status.workloads)
