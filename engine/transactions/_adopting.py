"""Stores a forgotten reservation or revision again, from the signed texts that its nodes have kept.

Nodes are not trusted for this. The customer has signed each text, and the operator decides that it counts.
"""

import re
from collections.abc import Mapping
from typing import cast

import msgspec

from ... import rules
from ...bcdb import Reader, Transaction
from ...bcdb._restored import read_unconfirmed_id
from ...errors import Conflict, InputError
from ...rules import (
    KnownEntries,
    NextAction,
    Purpose,
    Reservation,
    ReservationState,
    Transition,
    WorkloadKind,
    WorkloadVersion,
    with_fields,
)
from ...rules.lifecycle._paying import add_waiting_time
from ...rules.lifecycle._recovering import recover_deployment, recover_revision
from ...rules.validation._known import add_private_terms
from ..allocation._capacity import forget_claims
from ..allocation._forgotten import ForgottenReservation, is_verified, verify_reported_text
from ..allocation._reservation_names import find_replaced
from ..indexes._updates import update_derived
from ..runtime._context import Context
from ._accepting import draw_credit
from ._changes import ChangeCause, SingleUseSignature, use_signature, write_step
from ._inventories import find_stored_case, is_deployed, replace_entry
from ._revisions import SignedRevision, store_revision
from ._submission import Submission, read_submission

_KEY = re.compile(r"[0-9a-f]{64}")


class Adoption(msgspec.Struct, frozen=True):
    """Stores again a reservation lost in a database restore, from its nodes' copies. Its latest JSON is verified."""

    context: Context
    reports: Mapping[str, ForgottenReservation]  # by node id
    latest: ForgottenReservation  # the report that is believed
    submission: Submission  # its text
    known: KnownEntries  # its nodes

    def store(self, cause: ChangeCause, transaction: Transaction) -> ReservationState:
        """Bring the stored reservation up to date, and ask its nodes for their results again."""
        if self.latest.reservation_id > read_unconfirmed_id(transaction) or self.latest.created > cause.now:
            raise Conflict(f"reservation {self.latest.reservation_id} cannot be from before the restore")
        before = find_stored_case(self.context, transaction, self.latest) or self._insert(transaction)
        case = before
        if not is_deployed(case):
            case = self._deploy(transaction, case, cause.now)
        if case.state is NextAction.deploy and self.latest.revision > case.revision:
            case = self._revise(transaction, case)
        if case is not before:
            rows = tuple(placement.row for placement in case.not_yet_deleted())
            case = write_step(self.context, transaction, Transition(case, enqueue=rows), cause, before=before)
            case = draw_credit(self.context, transaction, case, cause)
        for node_id, report in self.reports.items():
            replace_entry(transaction, node_id, report, None)
        forget_claims(transaction)
        return case

    def _insert(self, transaction: Transaction) -> ReservationState:
        """Store the reservation as it was registered, still without its signature."""
        context = self.context
        latest = self.latest
        if not latest.first_json:
            raise Conflict(f"its nodes have not kept the first text of reservation {latest.reservation_id}")
        data, extras, _, _ = read_submission(context, None, latest.first_json)
        reservation = with_fields(
            cast("Reservation", context.documents.reservation.type()),
            id=latest.reservation_id,
            epoch=latest.created,
            customer_tid=latest.customer_tid,
            json=latest.first_json,
            data_reservation=data,
        )
        known = with_fields(self.known, needs=rules.needs(reservation, extras.options, extras.sites))
        farmers = rules.farmers_of(data, known, context.settings)
        reserved = rules.node_resources(known.needs.workloads)
        seconds = data.expiration_reservation - latest.created
        prices = rules.prices_of(reserved, known.tariffs, seconds, rules.names_by_node(extras.sites))
        terms = rules.build_initial_terms(data, known, context.settings, farmers, prices, latest.created)
        if known.hosts_privately(latest.customer_tid, known.private_nodes):  # what runs keeps its capacity in any case
            terms = add_private_terms(terms, known, latest.customer_tid)
        terms = with_fields(terms, name=extras.name)
        if find_replaced(context, transaction, latest.customer_tid, extras):
            terms = with_fields(terms, replaces=extras.replaces)
        if extras.grace and (grace := rules.decide_grace(data, known.availability, known.graces)):
            terms = with_fields(terms, grace=grace, priced_from=latest.created)
        case = rules.open_case(
            reservation,
            farmers=farmers,
            placements=rules.placements_of(data),
            customer_signed=False,
            terms=terms,
            options=extras.options,
        ).case
        transaction.insert_forgotten(context.documents.record(case))
        update_derived(transaction, None, case)
        return case

    def _deploy(self, transaction: Transaction, case: ReservationState, now: int) -> ReservationState:
        self._require_reports({each.node_id for each in case.placements if each.kind != WorkloadKind.network})
        signature = case.reservation.customer_signature
        if not signature:
            signature = self.latest.first_signature
            verification = _verify(self.context, self.latest, 1, case.reservation.json, signature)
            single_use = SingleUseSignature(self.latest.customer_tid, verification.digest, Purpose.customer)
            if verification.form != "bound":  # it does not name the id, so a node could claim it for any
                use_signature(self.context, transaction, case.reservation.id, single_use)
        # Nobody knows any more when it was paid, so its time counts from the latest moment at which that was possible.
        latest_start = min(now, self.latest.since or now, case.reservation.data_reservation.expiration_provisioning)
        return recover_deployment(add_waiting_time(case, latest_start), signature, now)

    def _revise(self, transaction: Transaction, case: ReservationState) -> ReservationState:
        latest = self.latest
        data, extras, _, _ = self.submission
        digest = rules.digest_of(latest.json)
        proposal = rules.PendingRevision(
            latest.revision, digest, latest.since, data, extras.options, sites=extras.sites
        )
        plan = rules.plan_of(case, proposal)
        self._require_reports({node_id for step in plan if step.kind != "network" for node_id in step.node_ids})
        stamps: dict[tuple[str, int], WorkloadVersion] = {}
        for node_id, report in self.reports.items():
            if report.revision == latest.revision:
                stamps |= {(node_id, workload_id): stamp for workload_id, stamp in report.stamps.items()}
        store_revision(
            transaction, case, SignedRevision(latest.revision, latest.since, latest.json, latest.signature, plan)
        )
        event = rules.Proposed(proposal, "", self.known.tariffs, self.known.free_nodes)
        return recover_revision(case, event, stamps)

    def _require_reports(self, node_ids: set[str]) -> None:
        """Refuse to start or delete anything on one node only because another one says so."""
        if silent := sorted(node_ids - self.reports.keys()):
            message = f"node {silent[0]} has not reported its part of reservation {self.latest.reservation_id}"
            raise Conflict(f"{message}; wait until it is online", next_step=f"node show {silent[0]}")


def choose_credible(
    context: Context, reader: Reader, reports: Mapping[str, ForgottenReservation]
) -> Mapping[str, ForgottenReservation]:
    """Return the reports about one reservation id that can be true, by node id. Any farmer's node can claim any id.

    The store, or a text that the customer has signed, says which nodes a reservation has. Without either, no report
    is better than another.
    """
    stored = {node_id: report for node_id, report in reports.items() if find_stored_case(context, reader, report)}
    if stored:  # `compare_inventory` has taken these only from its own nodes
        return stored
    proven = [report for report in reports.values() if is_verified(context, report)]
    if not proven:
        return reports
    own = {(report.origin, node_id) for report in proven for node_id in _list_nodes(context, report)}
    customers = {report.customer_tid for report in proven}
    credible = {}
    for node_id, report in reports.items():
        # The text of another customer can be true although it does not verify, as the store can lack her key.
        is_rival = report.customer_tid not in customers and node_id in _list_nodes(context, report)
        if is_rival or (report.origin, node_id) in own:
            credible[node_id] = report
    return credible or reports


def _list_nodes(context: Context, report: ForgottenReservation) -> set[str]:
    """Return the nodes in the text of a report; none if it has no text."""
    data = read_submission(context, None, report.json).data
    return {placement.node_id for placement in rules.placements_of(data)}


def choose_latest(reports: Mapping[str, ForgottenReservation]) -> ForgottenReservation:
    """Return the report with the highest revision, and of those one with its texts."""
    return max(reports.values(), key=lambda report: (report.revision, bool(report.json), bool(report.first_json)))


def prepare_adoption(
    context: Context, reports: Mapping[str, ForgottenReservation], latest: ForgottenReservation
) -> Adoption:
    """Verify the latest text of a reservation, and look up its nodes. ``reports`` are by node id."""
    if not latest.json:
        raise Conflict(f"its nodes have not sent the text of reservation {latest.reservation_id}; wait a minute")
    tid = latest.customer_tid
    if tid not in context.users.keys_of([tid]):
        message = f"the customer of reservation {latest.reservation_id} joined after the backup; add her again"
        raise Conflict(message, next_step=f"user add NAME --tid {tid} --public-key {_format_key(latest)}")
    _verify(context, latest, latest.revision, latest.json, latest.signature)
    submission = read_submission(context, None, latest.json)
    InputError.raise_if_any(submission.problems)
    return Adoption(context, reports, latest, submission, context.parties((), _list_nodes(context, latest)))


def _format_key(entry: ForgottenReservation) -> str:
    return entry.customer_key if _KEY.fullmatch(entry.customer_key) else "HEX"


def _verify(
    context: Context, entry: ForgottenReservation, number: int, text: str, signature: str
) -> rules.Verification:
    """Verify that one of the customer's keys has signed the text of a revision."""
    if verification := verify_reported_text(context, entry, number, text, signature):
        return verification
    message = f"no known key of its customer has signed revision {number} of reservation {entry.reservation_id}"
    advice = "if she has replaced her key or accepted an invitation since the backup, she has to do that again"
    raise Conflict(f"{message}; {advice}")
