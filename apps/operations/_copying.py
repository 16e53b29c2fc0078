"""Orders the new reservation of a restore or a move, and waits until it has taken over."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Self

from ... import drafts, rules
from ...common.words import DAY
from ...drafts.backups._checks import describe_replaced, warn_of_empty_folders
from ...drafts.backups._folders import KeptSizes, require_root_size
from ...errors import as_warning
from ...models.replies import ReservationWithStatus
from ...rules.reservation._backups import KEPT_FEATURE
from .._app import App, is_live, list_hosts, list_own_gwids
from .._balance_checks import MAX_DAYS, count_covered_days
from .._context import OperationContext
from .._plans import Plan, attach_steps
from .._reach import review_leaving
from .._signing import sign_reservation
from ..local._sources import make_sources, read_backup_choice
from ._ordering import PlacementOptions, admit, make_order_plan, review_backups
from ._renewing import get_agreed_end, list_signed_ends, renew_by_default

_WAYS_TO_FIT = (
    "mount a volume there with up first, or choose another node. If the app no longer runs, "
    "order it with such a volume with up --name --backup, and get its data with restore --from"
)


@dataclass(frozen=True)
class CopyDestination:
    """The node constraints, duration and backup settings for the new reservation of a moved or restored app."""

    requirements: drafts.Requirements
    seconds: int  # 0 for the default
    backups: drafts.BackupChoice

    @classmethod
    def read(cls, context: OperationContext, placement: PlacementOptions, backup: str) -> Self:
        """Read what the customer has typed."""
        requirements = placement.read_requirements(context.manager)
        return cls(requirements, placement.read_seconds(), read_backup_choice({"to": backup}, context.variables))

    @property
    def is_named(self) -> bool:
        """Whether it names a node or a farm."""
        return bool(self.requirements.nodes or self.requirements.farm_id)


@dataclass(frozen=True, kw_only=True)
class CopyOrder:
    """Plans the new reservation for an app that is moved or restored, from its definition and a backup snapshot."""

    name: str
    copy: drafts.AppCopy
    restore: rules.RestoreRequest
    source: drafts.Repository
    kept: KeptSizes  # the ``VOLUME`` folders of its snapshot
    replaced: App | None = None
    original_id: int  # the reservation that the snapshot was taken of; 0 if the server does not know it
    warnings: Sequence[str] = ()

    def plan(
        self, context: OperationContext, home: CopyDestination, go_on: Callable[[OperationContext, App], App]
    ) -> Plan[App]:
        """Plan the new reservation. ``go_on`` has the steps after it is signed."""
        backups, admission = home.backups.resolve_for_copy(context.manager, context.customer, self.name, self.source)
        if not context.dry_run:
            _withdraw_unsigned(context, self.name)
        order = self._draft(context, home, backups)
        if not home.seconds:
            order = self._fit_to_balances(context, home, backups, order)
            if not (self.replaced and list_signed_ends(context, self.replaced)):  # else that decision passes to it
                order = renew_by_default(context, order)
        plan = make_order_plan(context, self.name, order)
        plan.warnings += [*review_backups(context.manager, order), *self.warnings]
        if self.replaced:
            plan.renews_until = get_agreed_end(context, self.replaced)
        if self.replaced and is_live(self.replaced):
            plan.replaced = self.replaced
            plan.warnings += describe_replaced(self.replaced)
            plan.warnings += review_leaving(context.manager, self.replaced)

        def carry_out(context: OperationContext) -> App:
            admit(context, admission)
            return go_on(context, context.sign_order(order))

        return attach_steps(plan, context, carry_out)

    def _fit_to_balances(
        self, context: OperationContext, home: CopyDestination, backups: drafts.BackupConfig, order: drafts.NewOrder
    ) -> drafts.NewOrder:
        """Return an order for as many days as the customer's balances start at once; unchanged if she has none."""
        status = order.dry_run.status
        days = count_covered_days(context.manager, context.customer.tid, status.prices)
        if days is None:
            return order
        fitted = self._draft(context, replace(home, seconds=days * DAY), backups)
        if days == MAX_DAYS:
            return fitted
        warning = as_warning(f"it is ordered for only {days} days, as your balance is low. Pay in before it ends.")
        return replace(fitted, remarks=[*fitted.remarks, warning])

    def _draft(self, context: OperationContext, home: CopyDestination, backups: drafts.BackupConfig) -> drafts.NewOrder:
        manager = context.manager
        now = context.now
        spec = self.copy.make_spec()
        seconds = drafts.DURATION
        avoided = frozenset[str]()
        store = drafts.find_store_of(manager, context.customer.tid, self.source.url)
        if store:
            avoided |= store.node_ids
        if self.replaced:
            spec = replace(spec, replaces=self.replaced.id)
            if not self.replaced.status.private:  # its many years would have to be paid for elsewhere
                seconds = max(self.replaced.status.ends - now, seconds)
            if self.replaced.reservation.next_action in rules.OPEN:  # else its node may be the only one
                avoided |= frozenset(list_hosts(self.replaced.reservation.data_reservation))
        features = home.requirements.features | ({KEPT_FEATURE} if self.kept else set())
        sources = make_sources(
            Path(), context.variables, replace(home.requirements, avoided=avoided, features=features)
        )
        draft = drafts.AppDefinition(manager, spec, "", now, sources, self.name, "")
        draft.find(context.customer.tid)
        container = self.copy.make_backup(backups, self.restore, self.source)
        order = draft.plan_order(
            context.customer, home.seconds, take_over=self._list_own_names(), backup=container, default_duration=seconds
        )

        reservation = order.dry_run.reservation
        if store:
            drafts.check_apart(store, list_hosts(reservation.data_reservation)[0])
        version = drafts.Version.read(manager, reservation.json)
        require_root_size(manager, version, self.kept, _WAYS_TO_FIT)
        warnings = warn_of_empty_folders(manager, version, self.original_id, self.kept, sources)
        return replace(order, remarks=[*order.remarks, *warnings])

    def _list_own_names(self) -> list[str]:
        """Return the public names that it may take. Those of an app that is over may belong to another one now."""
        if self.replaced and is_live(self.replaced):
            return [site.name for site in self.replaced.status.sites]
        return []


def name_copy(original: ReservationWithStatus) -> str:
    """Return the name of the reservation that replaces one, which may have none."""
    return original.status.name or f"app-{original.reservation.id}"


def _withdraw_unsigned(context: OperationContext, name: str) -> None:
    """Take back a copy that was registered, and never signed. It would keep its name for a day."""
    for reservation, status in drafts.CustomerReservations(context.manager, context.customer.tid).find_named(name):
        if status.replaces and str(reservation.next_action) == "create":
            sign_reservation(context.manager, reservation, rules.Purpose.delete, *context.customer)


def await_data(context: OperationContext, app: App) -> App:
    """Wait for the containers and volumes of an app. A restore comes first, as it goes on if a service fails."""
    if app.status.backup.workload_id:
        app = context.wait(app, only=[app.status.backup.workload_id])
    return context.wait(app, only=list_own_gwids(app))


def await_names(context: OperationContext, app: App) -> App:
    """Wait for the public names of an app that has its data, unless a published service is stopped."""
    stopped = {workload.workload_id for workload in app.status.workloads if workload.stopped}
    if any(site.workload_id in stopped for site in app.status.sites):
        return app
    return context.wait(app)
