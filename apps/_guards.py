"""The refusals and warnings that several operations share. Each refusal names the way that works."""

from collections.abc import Collection, Iterable

from .. import drafts
from ..client.status._labels import AppLabel
from ..common.words import date, time_left
from ..drafts.revisions._entries import ContainerEntry, list_uploads
from ..errors import Conflict, printable
from ..models.manager import Manager
from ..models.replies import ReservationWithStatus, StatusSuspension
from ..rules.hosting._uploads import (
    KEPT_VERSIONS,
    find_code_report,
)
from ..rules.status._workloads import is_stopped
from ._app import describe_dead_node


def find_suspension(app: ReservationWithStatus) -> StatusSuspension | None:
    """Return the latest suspension of an app that still lasts, unless a part has expired as well."""
    if any(workload.suspended for workload in app.status.workloads):
        return None
    return next((suspension for suspension in reversed(app.status.suspensions) if suspension.kept_until), None)


def refuse_expired(app: ReservationWithStatus) -> None:
    """Refuse an app if it is suspended, or if any of its containers is in its grace period."""
    label = AppLabel.of(app)
    if app.status.expired and find_suspension(app):
        message = f"{label} {describe_expiry(app)}: export that, or move it"
        raise Conflict(message, next_step=label.status_command)
    if app.status.expired or any(workload.suspended for workload in app.status.workloads):
        message = f"{label} {describe_expiry(app)}: extend it first, or delete it"
        raise Conflict(message, next_step=f"reservation extend {label.argument} --for 30d")


def describe_expiry(app: ReservationWithStatus) -> str:
    """Return the two dates of a grace period or a suspension, as the predicate of a sentence."""
    status = app.status
    if suspension := find_suspension(app):
        who = "the operator" if suspension.by_operator else "its farmer"
        what = f"was suspended by {who} at {date(suspension.since)} ({printable(suspension.reason)})"
        if status.expired:
            return f"{what}, and keeps its data until {date(suspension.kept_until)}"
        return f"has a part that {what}, and is deleted at {date(suspension.kept_until)}"
    if status.gateway_ends_first:
        return f"has a gateway that expired at {date(status.ends)}, and is deleted at {date(status.kept_until)}"
    verb = "expired" if status.expired else "has a part that expired"
    return f"{verb} at {date(status.ends)}, and keeps its data until {date(status.kept_until)}"


def require_backups(app: ReservationWithStatus) -> None:
    """Refuse an app that takes no backups."""
    if not app.status.backup.workload_id:
        raise Conflict(f"{AppLabel.of(app)} takes no backups", next_step="up --backup STORE")


def refuse_restore_on_dead_node(manager: Manager, app: ReservationWithStatus) -> None:
    """Refuse a restore in place that no node would carry out."""
    if reasons := describe_dead_node(manager, app):
        next_step = f"restore {AppLabel.of(app).argument} --node NODE"
        raise Conflict(f"{reasons}; restore it on another one", next_step=next_step)


def warn_of_takeovers(manager: Manager, tid: int, new_names: Collection[str]) -> list[str]:
    """Return a warning for each new public name that one of a customer's apps has now."""
    if not new_names:
        return []
    return drafts.CustomerReservations(manager, tid).check_new_names(new_names, agreed=list(new_names))


def warn_of_deleted_backups(app: ReservationWithStatus) -> list[str]:
    """Return a warning for each repository that the deletion of an app destroys, if that app is a store."""
    if not drafts.is_store(app.reservation, app.status):
        return []
    store = drafts.BackupStore(app.reservation, app.status)
    return [f"The backups in {url} are deleted with this store." for url in store.repositories]


def warn_of_unsaved_data(app: ReservationWithStatus, now: int) -> list[str]:
    """Return what the snapshots of an app lack at its deletion, and then how its customer can save that."""
    status = app.status
    backup = status.backup
    if not backup.repository or status.replaced_by or str(app.reservation.next_action) != "deploy":
        return []
    age = time_left(now - backup.last)
    if not backup.snapshots:
        loss = "It has no snapshot yet."
    elif not backup.workload_id:
        loss = f"Its backups are off, so what was written in the last {age} is lost."
    elif _has_last_write(app):
        return [f"Its last snapshot is {age} old, and has all that its services wrote before they stopped."]
    else:
        loss = f"Its last snapshot is {age} old, and what was written since is lost."
    if not backup.workload_id or status.expired:
        return [loss]
    label = AppLabel.of(app)
    advice = f"To take a snapshot first, run workloadmanager backup now {label.argument}."
    return [loss, f"{advice} To lose no write, run workloadmanager stop {label.selection} before that."]


def _has_last_write(app: ReservationWithStatus) -> bool:
    status = app.status
    last = status.backup.snapshots[-1]
    data = app.reservation.data_reservation
    is_idle = status.expired or is_stopped(data, status.workloads, status.backup.workload_id)
    return is_idle and last.stopped and last.revision == status.revision


def require_uploads(base: drafts.RevisionBase, services: Iterable[ContainerEntry]) -> None:
    """Refuse services whose uploaded images or files the node of an app lacks, as they would wait for ever."""
    report = find_code_report(base.reply.reservation.results)
    if report is None:
        return
    for service in services:
        name = service.name or f"container {service.id}"
        for noun, digest in list_uploads(service):
            if digest in report.images:
                continue
            if digest in base.current.uploads:
                raise Conflict(
                    f"the {noun} of {name} is not uploaded yet; finish that first, or roll back", next_step="up"
                )
            reason = f"its node does not have that {noun} of {name}: it keeps up to {KEPT_VERSIONS} versions"
            raise Conflict(f"{reason}; check out that code, and deploy it with up", next_step="up")
