"""Orders backup stores, takes and lists snapshots, and deletes repositories."""

from collections.abc import Iterator

from ... import drafts, rules
from ...client.status._labels import AppLabel
from ...common.amounts import size_in
from ...drafts.backups._app_names import AppKey, AppName
from ...drafts.backups._restic import delete_snapshots
from ...errors import Conflict, InputError, as_warning
from ...models.replies import ReservationWithStatus
from ...rules.validation._warnings import describe_files_beside
from .._app import App
from .._context import OperationContext
from .._guards import require_backups
from .._planner import make_planner
from .._plans import Plan, attach_steps
from .._tools import take_snapshot
from .._waiting import poll_while_live
from ..local._sources import open_repository
from ._ordering import PlacementOptions, check_placement, make_order_plan
from ._renewing import include_renewal, renew_by_default, sign_included_renewal

AppOrUrl = AppKey | str
"""An app, or the URL of a repository."""

_STORE_SIZE = 50  # GiB
_REPORT_TIMEOUT = 60  # seconds


def plan_store(
    context: OperationContext, name: str, size: str, image: str, placement: PlacementOptions, *, renew: bool
) -> Plan[App]:
    """Plan to order a backup store, or to enlarge the one with this name."""
    manager = context.manager
    name = name.strip().lower()
    InputError.raise_if_any(rules.check_name(name, "NAME"))
    if drafts.BackupSettings(name).is_off:
        raise InputError(f"--backup {name} turns backups off; choose another name", path="NAME")
    gib = size_in(size, "GiB", path="--size") if size else 0
    requirements = placement.read_requirements(manager)
    spec = drafts.make_store_spec(name, gib or _STORE_SIZE, image)
    draft = drafts.AppDefinition(manager, spec, "", context.now, drafts.Sources(requirements=requirements), name, "")
    existing = draft.find(context.customer.tid)
    if existing is None or existing.next_action not in rules.LIVE:
        order = draft.plan_order(context.customer, placement.read_seconds())
        if not (placement.duration or renew):
            order = renew_by_default(context, order)
        order_plan = make_order_plan(context, name, order)
        if renew:
            include_renewal(order_plan, order.dry_run.status)
        return attach_steps(
            order_plan, context, lambda context: _finish(context, order_plan, context.sign_order(order))
        )

    base = context.read_base(existing.id)
    if not drafts.is_store(base.reply.reservation, base.reply.status):
        raise Conflict(f"{base.label} has the name {name}, and is no store; choose another name")
    check_placement(context, existing, requirements, has_duration=bool(placement.duration))
    plan = make_planner(context, base).plan(drafts.resize_store(manager, base, gib, image, context.now))
    if renew:
        include_renewal(plan, base.reply.status)
    return attach_steps(plan, context, lambda context: _finish(context, plan, context.sign_planned(plan.change)))


def _finish(context: OperationContext, plan: Plan[App], store: App) -> App:
    """Sign the renewals of a store if its plan has them, and wait until it runs."""
    return context.wait(sign_included_renewal(context, plan, store))


def back_up(context: OperationContext, app: App) -> rules.Snapshot:
    """Take a snapshot, and return it once the server lists it. Before that, a restore would take the one before."""
    require_backups(app)
    with context.connect(app.status.backup.workload_id) as connection:
        snapshot = take_snapshot(connection)
    awaited = f"the report of snapshot {snapshot.id[:8]}, which is taken"
    for polled in poll_while_live(context.manager, app.id, _REPORT_TIMEOUT, awaited, context.cancel):
        if any(listed.snapshot_id == snapshot.id for listed in polled.status.backup.snapshots):
            context.warn(_warn_of_files_beside(polled))
            break
    return snapshot


def _warn_of_files_beside(app: ReservationWithStatus) -> Iterator[str]:
    names = {workload.workload_id: workload.name for workload in app.status.workloads}
    for result in app.reservation.results:
        if files := rules.report_of(result).unsaved_beside:
            yield as_warning(f"{describe_files_beside(names.get(result.workload_id) or result.workload_id, files)}.")


def find_repository(context: OperationContext, app_or_url: AppOrUrl) -> drafts.Repository:
    """Return the repository of an app, or the one at a URL, with its password."""
    if isinstance(app_or_url, str):
        return open_repository(app_or_url, context.keys[-1], context.variables)
    return drafts.find_repository(context.manager, context.keys, context.find_app(app_or_url).id)


def list_snapshots(context: OperationContext, app_or_url: AppOrUrl) -> list[drafts.RestorePoint]:
    """Return the snapshots that the server knows of an app, or those in the repository at a URL."""
    if isinstance(app_or_url, str):
        return drafts.fetch_points(context.manager, find_repository(context, app_or_url))
    return drafts.list_points(context.manager, context.find_app(app_or_url))


def plan_deletion(context: OperationContext, app_or_url: AppOrUrl) -> Plan[str]:
    """Plan to delete all snapshots in a repository. The result is its URL."""
    manager = context.manager
    if app_or_url == AppName(""):
        raise InputError("name the app whose backups are deleted")
    repository = find_repository(context, app_or_url)
    _refuse_if_used(context, repository.url)
    eviction = None
    if store := drafts.find_store_of(manager, context.customer.tid, repository.url):
        eviction = drafts.evict(manager, context.read_base(store.reservation.id), repository.name, context.now)
    warnings = [f"All snapshots in {repository.url} are deleted for good."]
    if not isinstance(app_or_url, str):
        other_urls = {point.url for point in list_snapshots(context, app_or_url)} - {repository.url}
        warnings += [f"Its other snapshots stay, until: backup delete {url}" for url in sorted(other_urls)]

    def carry_out(context: OperationContext) -> str:
        _refuse_if_used(context, repository.url)  # a restore may have begun since the plan was made
        if eviction:
            context.wait(context.sign_unseen(eviction))
        else:
            delete_snapshots(repository)
        return repository.url

    plan = Plan[str](summary=f"Delete the repository {repository.name}", warnings=warnings)
    return attach_steps(plan, context, carry_out)


def _refuse_if_used(context: OperationContext, url: str) -> None:
    """Refuse a repository that an app writes to, or that has the only backups of a restored app."""
    for reservation, status in drafts.CustomerReservations(context.manager, context.customer.tid).entries:
        if reservation.next_action not in rules.LIVE or not status.backup.workload_id:
            continue
        label = AppLabel.make(reservation, status).with_name
        if status.backup.repository == url:
            raise Conflict(f"{label} still takes its backups there; turn them off first", next_step="up --backup none")
        if not status.backup.last:
            restore = context.read_base(reservation.id).current.restore
            if restore and restore.source == url:
                raise Conflict(f"{label} is restored from there, and has no backup of its own yet")
