"""The status of reservations, which calls add to their reply on request."""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial

import msgspec

from ... import rules
from ...bcdb import Filter, Reader
from ...rules.lifecycle import _renewing as renewing
from ...rules.lifecycle._accept_rules import MAX_WHILE_PAUSED
from ...rules.lifecycle._expiring import ends_gateway_first
from ...rules.lifecycle._states import next_loss
from ...rules.money._due import is_open_ended, is_private
from ...rules.reservation._reports import list_pool_nodes
from ...rules.reservation._suspensions import find_running_end, list_open_suspensions
from ...rules.status._states import AppStates, decide_states
from ..indexes._borrowers import is_borrower
from ..indexes._updates import needs_backfill
from ..runtime._access import Caller, sees_secrets
from ..runtime._context import Context
from ._lost_nodes import offline_nodes
from ._relatives import read_relatives, read_site_statuses, read_successor_id
from ._revisions import revisions_of

_PARTS = ("status.workload", "status.task", "status.price", "status.refund", "status.payment", "status")
_OF_TASK = ("who", "does", "until", "done", "needed")


class _ReplyWording(rules.Wording):
    """The wording of the warnings in API replies, which calls farmers by their names in the phonebook."""

    def __init__(self, context: Context) -> None:
        self._context = context

    def person(self, tid: int) -> str:
        return f"the farmer {self._context.name_of(tid)}"


def warnings_for(context: Context, case: rules.ReservationState, wording: rules.Wording, until: int = 0) -> list[str]:
    """Return the warnings of a reservation, which need not be stored yet. ``until`` is an end to extend it to."""
    return _list_warnings(context, case, wording, offline_nodes(context, _running_nodes(case)), until)


def _list_warnings(
    context: Context, case: rules.ReservationState, wording: rules.Wording, offline: Mapping[str, int], until: int
) -> list[str]:
    """Return the same, given its `offline_nodes`."""
    if case.state > rules.NextAction.deploy:
        return []
    from ...rules.validation._end_warnings import warn_of_ends  # slow to load

    reservation = case.reservation
    interactive = {each.node_id for each in reservation.data_reservation.containers if each.interactive}
    node_ids = interactive | list_pool_nodes(case)
    nodes = context.nodes.availability_of(node_ids) if node_ids else {}
    with context.store.read() as reader:
        others = _related(context, reader, case)
    names = context.nodes.names_of(offline) if offline else {}
    offline = {wording.node(node_id, names.get(node_id, "")): seen for node_id, seen in offline.items()}
    now = context.deadline_time() if case.terms.backups or case.terms.is_private else 0
    warnings = rules.warnings_of(case, others, nodes=nodes, offline=offline, wording=wording, now=now)
    is_long = until and until > context.deadline_time() + MAX_WHILE_PAUSED
    if is_long and any(offer.paused for offer in context.nodes.availability_of(_running_nodes(case)).values()):
        warnings = [*warnings, f"its {wording.noun('node')} is paused, so this extension needs its farmer"]
    return [*warnings, *warn_of_ends(case, read_relatives(context, case), wording, until, now)]


def read_states(context: Context, case: rules.ReservationState) -> AppStates:
    """Return how a reservation is doing now."""
    return decide_states(case, offline_nodes(context, _running_nodes(case)))


def _running_nodes(case: rules.ReservationState) -> set[str]:
    """Return the nodes that have to run something of a reservation now."""
    if case.state is not rules.NextAction.deploy:
        return set()
    return {node_id for farmer in case.running_farmers() for node_id in case.nodes_of(farmer)} - case.lost_nodes()


class _Accounts:
    """A cache that looks up the current payment account of each farm once, and adds it to prices and payments."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._farms: dict[str, int] = {}  # by node
        self._accounts: dict[tuple[int, int], str | None] = {}  # by farm and farmer

    def added_to[Priced: (rules.Price, rules.Payment)](self, case: rules.ReservationState, priced: Priced) -> Priced:
        """Return a price or a payment with the current account. A farm that is gone or sold keeps the earlier one."""
        farm_id = priced.farm_id or self._find_farm(min(case.nodes_of(priced.farmer_tid), default=""))
        key = farm_id, priced.farmer_tid
        if farm_id and key not in self._accounts:
            self._accounts[key] = self._context.account_of(*key)
        account = self._accounts.get(key)
        return priced if account is None else rules.with_fields(priced, account=account)

    def _find_farm(self, node_id: str) -> int:
        if node_id not in self._farms:
            self._farms[node_id] = self._context.farm_of(node_id)
        return self._farms[node_id]


def payments_for(
    context: Context, case: rules.ReservationState, bills: Iterable[rules.Bill] | None = None
) -> list[rules.Payment]:
    """Return the payments of a reservation, or of some of its bills, each with the current account of its farm."""
    if bills is None:
        bills = rules.list_bills(case)
    accounts = _Accounts(context)
    now = context.deadline_time()
    return [accounts.added_to(case, rules.build_payment(case, bill, now)) for bill in bills]


def _related(context: Context, reader: Reader, case: rules.ReservationState) -> list[rules.ReservationState]:
    """Return the customer's other reservations that may share a volume or a network with one."""
    reservation = case.reservation
    is_derived = bool(reservation.id) and not needs_backfill(reader)  # a dry run has no id, and is not stored
    if is_derived and not is_borrower(reader, reservation.customer_tid):
        return []
    data = reservation.data_reservation
    lenders = {gwid.reservation_id for _, _, gwid in rules.iter_foreign_mounts(data)}
    names = [each.name for each in data.networks] + [each.network_id for each in data.kubernetes]
    names += [each.network_id for container in data.containers for each in container.network_connection]
    # A customer can have thousands on a node. Only a few have one of these texts, and decoding the others takes long.
    texts = [text.encode() for text in (*[f"{number}-" for number in {reservation.id, *lenders} if number], *names)]
    ids = set[int]()
    for node_id in {placement.node_id for placement in case.placements}:
        ids.update(reader.find_ids(Filter(node_id=node_id, states=rules.LIVE, customer_tid=reservation.customer_tid)))
    ids.discard(reservation.id)
    records = reader.get_each(sorted(ids))
    likely = [record for record in records if record.id in lenders or any(text in record.body for text in texts)]
    return [other for record in likely if (other := context.documents.readable(record))]


def read_running_options(
    context: Context, case: rules.ReservationState, statuses: Iterable[rules.WorkloadStatus]
) -> dict[str, rules.WorkloadOptions]:
    """Return the options of workloads by global id. A reverted one has those of the version that its node runs."""

    def index(options: Iterable[rules.WorkloadOptions]) -> dict[str, rules.WorkloadOptions]:
        return {rules.format_gwid(case.reservation.id, entry.workload_id): entry for entry in options}

    running = index(case.options)
    numbers = {each.workload_id: each.running_revision for each in statuses if each.reverted and each.running_revision}
    if numbers:
        with context.store.read() as reader:
            revisions = list(revisions_of(reader, case, sorted(set(numbers.values()))))
        for revision in revisions:
            earlier = index(rules.options_of(revision.json))
            running |= {gwid: entry for gwid, entry in earlier.items() if numbers.get(gwid) == revision.number}
    return running


class StatusBuilder:
    """Builds the ``status`` of each reservation in one API reply, caching names. Private fields need a ``caller``."""

    def __init__(self, context: Context, caller: Caller | None = None, *, with_snapshots: bool = True) -> None:
        self._caller = caller
        self._context = context
        self._with_snapshots = with_snapshots
        self._now = context.deadline_time()
        self._new_workload, self._new_task, self._new_price, self._new_refund, self._new_payment, self._new = (
            context.registry.get(f"tfgrid.workloads.{part}.1").type for part in _PARTS
        )
        self._accounts = _Accounts(context)
        self._names: dict[int, str] = {}
        self._checked_nodes: set[str] = set()
        self._offline: dict[str, int] = {}

    def _find_name(self, tid: int) -> str:
        if tid not in self._names:
            self._names[tid] = self._context.name_of(tid)
        return self._names[tid]

    def _find_offline(self, node_ids: set[str]) -> dict[str, int]:
        if unchecked := node_ids - self._checked_nodes:
            self._offline |= offline_nodes(self._context, unchecked)
            self._checked_nodes |= unchecked
        return {node_id: self._offline[node_id] for node_id in node_ids if node_id in self._offline}

    def of(
        self, case: rules.ReservationState, until: int = 0, deleted_by: str = "", *, with_warnings: bool = False
    ) -> object:
        """Return the status of a reservation. ``until`` and ``deleted_by`` are as `reservation_get` takes them."""
        settled = rules.as_deleted(case, self._now, by_operator=deleted_by == "operator") if deleted_by else case
        offline = self._find_offline(_running_nodes(case))
        states = decide_states(case, offline)
        statuses = states.statuses
        successor_id = read_successor_id(self._context, case)
        tasks = [
            self._new_task(**{name: getattr(each, name) for name in _OF_TASK}, free=each.is_free)
            for each in rules.tasks_of(case, now=self._now, is_replaced=bool(successor_id))
        ]
        warnings = []
        if with_warnings := with_warnings and (self._caller is None or sees_secrets(self._caller, case)):
            warnings = _list_warnings(self._context, case, _ReplyWording(self._context), offline, until)
        requests = case.terms.requests
        payments = self._context.past_payments.list_payments(settled, self._now, partial(self._build_payment, settled))
        summary, remarks = rules.summary_of(case, statuses, self._now, self._find_name, offline=len(offline))
        status = self._new(
            summary=summary,
            remarks=remarks,
            state=states.app.value,
            workloads=self._build_workloads(case, states),
            sites=self._sites(case, statuses) if case.terms.sites else [],
            tasks=tasks,
            ends=find_running_end(case),
            grace=min(map(case.grace_of, case.running_farmers()), default=0),
            expired=case.has_expired,
            kept_until=next_loss(case) if case.terms.suspended else 0,
            asked=requests[-1].until if requests else 0,
            asked_ends=[each.until for each in requests],
            requests=len(requests),
            prices=self.prices(case, rules.compute_monthly_prices(case)),
            added=self.prices(case, rules.added_prices(case, until), _number_of_request(case, until)),
            name=case.terms.name,
            revision=case.revision,
            waiting=case.proposal.number if case.proposal else 0,
            warnings=warnings,
            refunds=[self._new_refund(**msgspec.structs.asdict(each)) for each in rules.refunds_of(settled)],
            payments=payments,
            replaces=case.terms.replaces,
            replaced_by=successor_id,
            private=is_private(case),
            open_ended=is_open_ended(case, self._now),
            suspensions=self._list_suspensions(case) if case.terms.suspensions else [],
            renewal=self._build_renewal(case, with_needs=with_warnings),
            gateway_ends_first=len(case.farmers) > 1 and ends_gateway_first(case),
        )
        if case.terms.backups or case.backup_options:
            return rules.with_fields(status, backup=self._build_backup(case))
        return status

    def _build_workloads(self, case: rules.ReservationState, states: AppStates) -> list[object]:
        shows_options = case.options and self._caller and sees_secrets(self._caller, case)
        running = read_running_options(self._context, case, states.statuses) if shows_options else {}
        workloads = list[object]()
        for status, state in zip(states.statuses, states.workloads, strict=True):
            workload = msgspec.convert(status, self._new_workload, from_attributes=True)
            workload = rules.with_fields(workload, state=state.value)
            options = running.get(status.workload_id)
            if options and (options.ports or options.shared_networks or options.folders):
                networks = {network: list(names) for network, names in options.shared_networks.items()}
                workload = rules.with_fields(
                    workload, open_ports=dict(options.ports), shared_networks=networks, folders=dict(options.folders)
                )
            workloads.append(workload)
        return workloads

    def _list_suspensions(self, case: rules.ReservationState) -> list[object]:
        new = self._context.registry.get("tfgrid.workloads.status.suspension.1").type
        lasting = list_open_suspensions(case)
        return [
            new(
                farmer_tid=suspension.farmer,
                reason=suspension.reason,
                by_operator=suspension.by_operator,
                since=suspension.since,
                resumed=suspension.resumed,
                kept_until=case.terms.kept_until[suspension.farmer] if suspension in lasting else 0,
            )
            for suspension in case.terms.suspensions
        ]

    def _build_payment(self, case: rules.ReservationState, bill: rules.Bill) -> msgspec.Struct:
        payment = self._accounts.added_to(case, rules.build_payment(case, bill, self._now))
        return self._new_payment(**msgspec.to_builtins(payment))

    def _build_renewal(self, case: rules.ReservationState, *, with_needs: bool) -> object:
        registry = self._context.registry
        new = registry.get("tfgrid.workloads.status.renewal.1").type
        if case.terms.renewal is None:
            return new(period=renewing.PERIOD)
        from ..balances._forecast import explain_needs  # only grids with renewals load it

        new_consent = registry.get("tfgrid.workloads.status.consent.1").type
        consents = case.terms.renewal.consents
        is_on = renewing.is_renewing(case)
        return new(
            period=renewing.PERIOD,
            until=consents[case.reservation.customer_tid].until if is_on else 0,
            next=renewing.compute_renewal_time(case),
            waits=renewing.is_renewal_awaited(case),
            obstacle=renewing.explain_obstacle(case, self._find_name),
            needs=explain_needs(self._context, case) if is_on and with_needs else "",
            missing=list(rules.quorum(case, rules.Purpose.renew).missing) if is_on else [],
            consents=[new_consent(tid=tid, number=each.number, until=each.until) for tid, each in consents.items()],
        )

    def _build_backup(self, case: rules.ReservationState) -> object:
        backup = rules.build_backup_status(case, self._now)
        if not self._with_snapshots:
            backup = rules.with_fields(backup, snapshots=(), earlier=())
        fields = msgspec.to_builtins(backup)
        for repository in (fields, *fields["earlier"]):
            for snapshot in repository["snapshots"]:
                snapshot["snapshot_id"] = snapshot.pop("id")
        return msgspec.convert(fields, self._context.registry.get("tfgrid.workloads.status.backup.1").type)

    def _sites(self, case: rules.ReservationState, statuses: Sequence[rules.WorkloadStatus]) -> list[object]:
        new = self._context.registry.get("tfgrid.workloads.status.site.1").type
        return [new(**msgspec.structs.asdict(each)) for each in read_site_statuses(self._context, case, statuses)]

    def prices(
        self, case: rules.ReservationState, prices: Iterable[rules.Price], number: int = 0, revision: int = 0
    ) -> list[object]:
        """Return the prices of a reservation, an extension or of a revision, as replies have them."""
        present = [self._accounts.added_to(case, each) for each in prices]
        return [
            self._new_price(**msgspec.structs.asdict(each), reference=rules.reference_of(case, each, number, revision))
            for each in present
        ]


def _number_of_request(case: rules.ReservationState, until: int) -> int:
    """Return the number of the request for an end: that of the latest one, or the next if it asks for another end."""
    requests = case.terms.requests
    return len(requests) + (not requests or until not in (0, requests[-1].until))
