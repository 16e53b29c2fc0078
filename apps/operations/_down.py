"""`down`: stops an app until its next `up`, or deletes it with its volumes."""

from collections.abc import Collection, Iterator
from functools import partial

from ... import drafts, rules
from ...client.status._labels import AppLabel
from ...client.status._wal import warn_of_shared_logs
from ...common.words import as_sentence, count, date, is_in
from ...drafts.compose.mounts._names import is_of_folder
from ...drafts.revisions._stopping import take_down
from ...errors import Conflict, InputError, NotFound, PermissionDenied, printable
from ...models.replies import StatusWorkload
from ...rules.hosting._option_labels import describe_ports
from ...schema import near_miss
from .._app import App, is_live, name_user, read_app
from .._context import OperationContext
from .._errors import SignaturesNeeded
from .._events import Signed
from .._guards import refuse_expired, warn_of_deleted_backups, warn_of_unsaved_data
from .._planner import make_planner
from .._plans import DeletionPlan, Plan, attach_steps
from .._reach import review_leaving
from .._signing import sign_reservation
from ._services import await_services

_ALL_FOLDERS = "all"


def plan_down(
    context: OperationContext,
    reservation_id: int,
    services: Collection[str],
    delete_data: Collection[str],
    *,
    volumes: bool,
) -> Plan[App]:
    """Plan to stop an app or some of its services. With ``volumes``, or if it has never run, it is deleted."""
    if services and (volumes or delete_data):
        raise InputError("to delete a service or a volume, take it out of the file, and run up --delete-data NAME")
    if delete_data and not volumes:
        raise InputError("needs -v, without which down deletes nothing", path="--delete-data")
    app = read_app(context.manager, reservation_id)
    if not is_live(app):
        summary = f"{AppLabel.of(app).title} {is_in(app.reservation.next_action)}"
        nothing = Plan[App](summary=summary, reservation_id=app.id, needs_confirmation=False)
        return attach_steps(nothing, context, lambda _: app)
    if services:
        return _plan_stop(context, app, services)
    if volumes or not _is_deployed(app):
        return _plan_deletion(context, app, delete_data)
    try:
        return _plan_stop(context, app, ())
    except (Conflict, InputError, NotFound, PermissionDenied) as refusal:
        refusal.add_note(_advise_deletion(app))
        raise


def _is_deployed(app: App) -> bool:
    return str(app.reservation.next_action) == "deploy"


def _advise_deletion(app: App) -> str:
    return f"To delete it with its data: workloadmanager down -v {AppLabel.of(app).selection}"


# Stopping


def _plan_stop(context: OperationContext, app: App, services: Collection[str]) -> Plan[App]:
    _refuse_cosigner(context, app)
    refuse_expired(app)
    planner = make_planner(context, context.read_base(app.id))
    workload_ids = planner.find_services("stop", services)
    plan = planner.plan(take_down(context.manager, planner.base, workload_ids, context.now))
    if not services:
        current = planner.base.current
        comes_back = bool(current.down or workload_ids - current.stopped)
        plan.warnings += [*_iter_what_stays(app, comes_back=comes_back), _advise_deletion(app)]
    return attach_steps(plan, context, lambda context: await_services(context, plan.change, workload_ids))


def _refuse_cosigner(context: OperationContext, app: App) -> None:
    if context.customer.tid == app.reservation.customer_tid:
        return
    message = f"only {name_user(context.manager, app.reservation.customer_tid)} can stop reservation {app.id}"
    next_step = f"reservation sign change {app.id}"
    if app.status.waiting:
        raise PermissionDenied(f"{message}; revision {app.status.waiting} waits for signatures", next_step=next_step)
    raise PermissionDenied(f"{message}; its co-signers then agree with {next_step}")


def _iter_what_stays(app: App, *, comes_back: bool) -> Iterator[str]:
    status = app.status
    data = app.reservation.data_reservation
    yield f"Its volumes, names and secrets stay, and {'up' if comes_back else 'start'} runs it again."
    if data.zdbs or data.kubernetes:
        yield "Its 0-db and its Kubernetes machines cannot stop, and go on running."
    if status.private:
        return
    if status.renewal.until:
        yield "Its price stays the same, and it goes on renewing itself."
    else:
        yield f"Its price stays the same, and it still expires at {date(status.ends)}."


# Deleting


def _plan_deletion(context: OperationContext, app: App, delete_data: Collection[str]) -> Plan[App]:
    """Plan to sign the deletion of an app, as its customer or a co-signer."""
    reservation = app.reservation
    signers = reservation.data_reservation.signing_request_delete.signers or [reservation.customer_tid]
    if context.customer.tid not in signers:
        names = ", ".join(name_user(context.manager, tid) for tid in signers)
        raise PermissionDenied(f"only {names} can sign the deletion of reservation {app.id}; ask them to")
    plan = DeletionPlan(summary=f"Delete {AppLabel.of(app).with_name}", reservation_id=app.id, app=app)
    plan.warnings += _iter_losses(app, context.now)
    plan.warnings += review_leaving(context.manager, app)
    plan.objection = _find_objection(app, delete_data)
    return attach_steps(plan, context, partial(_delete, app))


def _find_objection(app: App, delete_data: Collection[str]) -> Conflict | None:
    """Return why the volumes of mounted folders cannot go yet. Compose never deletes such a folder."""
    agreed = {name.strip().lower() for name in delete_data}
    known = [workload.name.lower() for workload in app.status.workloads if workload.name]
    for name in sorted(agreed - {*known, _ALL_FOLDERS}):
        message = f'{AppLabel.of(app)} has no volume "{printable(name)}"{near_miss(name, known)}'
        raise InputError(message, path="--delete-data")
    reservation = app.reservation
    has_customer_signed = any(signature.tid == reservation.customer_tid for signature in reservation.signatures_delete)
    names = [name for name in _list_folder_volumes(app) if name.lower() not in agreed]
    if not names or _ALL_FOLDERS in agreed or has_customer_signed:
        return None
    flags = " ".join(f"--delete-data {name}" for name in names)
    message = f"this would delete what the app has written to its mounted folders; to do that, give {flags}"
    return Conflict(printable(message))


def _list_folder_volumes(app: App) -> list[str]:
    """Return the volumes of mounted folders, unless the app has not run, or its data is in another reservation."""
    if not _is_deployed(app) or app.status.replaced_by or app.status.backup.preloading:
        return []
    return [workload.name for workload in app.status.workloads if is_of_folder(workload.name)]


def _iter_losses(app: App, now: int) -> Iterator[str]:
    data = app.reservation.data_reservation
    disks = len(data.volumes) + len(data.zdbs)
    if disks and _is_deployed(app):
        yield " ".join([f"The data of {count(disks, 'volume')} is deleted for good.", *_iter_missing_copies(app)])
    yield from warn_of_unsaved_data(app, now)
    yield from warn_of_shared_logs(app.reservation.results)
    yield from warn_of_deleted_backups(app)
    for workload in app.status.workloads:
        yield from map(printable, _iter_ends_of_reach(workload))
    yield from map(as_sentence, app.status.warnings)


def _iter_ends_of_reach(workload: StatusWorkload) -> Iterator[str]:
    name = workload.name or f"Container {workload.workload_id}"
    if workload.open_ports:
        yield f"{name} closes {describe_ports(workload.open_ports)}."
    for network in workload.shared_networks:
        yield f"{name} leaves the shared network {network}."
    if workload.folders:
        yield f"The server keeps {', '.join(workload.folders.values())}, which {name} mounts."


def _iter_missing_copies(app: App) -> Iterator[str]:
    """Yield where a customer may expect a copy of the data in vain."""
    if app.status.replaced_by or drafts.is_store(app.reservation, app.status):
        return
    if not app.status.backup.repository:
        yield "It has no backups."
    if names := _list_folder_volumes(app):
        yield printable(f"Your own folders lack what the app has written to {', '.join(names)}.")


def _delete(app: App, context: OperationContext) -> App:
    """Sign the deletion, unless the app is no longer the one that the plan has shown."""
    label = AppLabel.of(app)
    latest = read_app(context.manager, app.id)
    if _is_deployed(latest) and not _is_deployed(app):
        raise Conflict(f"{label} has been deployed meanwhile, so nothing is deleted", next_step=label.status_command)
    if latest.status.revision != app.status.revision:
        message = f"{label} was changed meanwhile, so nothing is deleted; look at its new plan"
        raise Conflict(message, next_step=f"down -v {label.selection}")
    signatures = sign_reservation(context.manager, app.reservation, rules.Purpose.delete, *context.customer)
    app = read_app(context.manager, app.id)
    context.on_event(Signed(f"The deletion of {label} is signed.", app, signatures))
    if signatures.next_action in rules.LIVE:
        raise SignaturesNeeded(app, signatures.missing)
    return app
