"""Stores a forgotten reservation or revision again, from the signed texts that its nodes have kept.

Nodes are not trusted for this. The customer has signed each text, and the operator decides that it counts.
"""

import re
from collections.abc import Mapping
from typing import cast

import msgspec

from ... import rules
from ...bcdb import Transaction, read_unconfirmed_id
from ...errors import Conflict, InputError
from ...rules import Case, KnownEntries, NextAction, Purpose, Reservation, Stamp, Step, WorkloadKind, with_fields
from ...rules.validation._known import add_private_terms
from ..claims._capacity import forget_claims
from ..claims._forgotten import Forgotten
from ..claims._reservation_names import find_replaced
from ..derived._updates import update_derived
from ..runtime._context import Context
from ._changes import Cause, SingleUse, use_signature, write_step
from ._inventories import find_stored_case, is_deployed, replace_entry
from ._revisions import Revision, store_revision
from ._submission import Submission, read_submission

_KEY = re.compile(r"[0-9a-f]{64}")


class Adoption(msgspec.Struct, frozen=True):
    """A forgotten reservation whose latest text is verified."""

    context: Context
    reports: Mapping[str, Forgotten]  # by node id
    latest: Forgotten  # the report with the highest revision
    submission: Submission  # its text
    known: KnownEntries  # its nodes
    keys: tuple[bytes, ...]  # those that its customer has had

    def store(self, cause: Cause, transaction: Transaction) -> Case:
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
            write_step(self.context, transaction, Step(case, enqueue=rows), cause, before=before)
        for node_id, report in self.reports.items():
            replace_entry(transaction, node_id, report, None)
        forget_claims(transaction)
        return case

    def _insert(self, transaction: Transaction) -> Case:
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
            terms = with_fields(terms, grace=grace, priced=latest.created)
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

    def _deploy(self, transaction: Transaction, case: Case, now: int) -> Case:
        self._require_reports({each.node_id for each in case.placements if each.kind != WorkloadKind.network})
        signature = case.reservation.customer_signature
        if not signature:
            signature = self.latest.first_signature
            verification = _verify(self.keys, self.latest, 1, case.reservation.json, signature)
            single_use = SingleUse(self.latest.customer_tid, verification.digest, Purpose.customer)
            if verification.form != "bound":  # it does not name the id, so a node could claim it for any
                use_signature(self.context, transaction, case.reservation.id, single_use)
        return rules.recover_deployment(case, signature, now)

    def _revise(self, transaction: Transaction, case: Case) -> Case:
        latest = self.latest
        data, extras, _, _ = self.submission
        digest = rules.digest_of(latest.json)
        proposal = rules.Proposal(latest.revision, digest, latest.since, data, extras.options, sites=extras.sites)
        plan = rules.plan_of(case, proposal)
        self._require_reports({node_id for step in plan if step.kind != "network" for node_id in step.node_ids})
        stamps: dict[tuple[str, int], Stamp] = {}
        for node_id, report in self.reports.items():
            if report.revision == latest.revision:
                stamps |= {(node_id, workload_id): stamp for workload_id, stamp in report.stamps.items()}
        store_revision(transaction, case, Revision(latest.revision, latest.since, latest.json, latest.signature, plan))
        event = rules.Proposed(proposal, "", self.known.tariffs, self.known.free_nodes)
        return rules.recover_revision(case, event, stamps)

    def _require_reports(self, node_ids: set[str]) -> None:
        """Refuse to start or delete anything on one node only because another one says so."""
        if silent := sorted(node_ids - self.reports.keys()):
            message = f"node {silent[0]} has not reported its part of reservation {self.latest.reservation_id}"
            raise Conflict(f"{message}; wait until it is online", next_step=f"node show {silent[0]}")


def choose_latest(reports: Mapping[str, Forgotten]) -> Forgotten:
    """Return the report with the highest revision, and of those one with its texts."""
    return max(reports.values(), key=lambda report: (report.revision, bool(report.json), bool(report.first_json)))


def prepare_adoption(context: Context, reports: Mapping[str, Forgotten]) -> Adoption:
    """Verify the latest text of a reservation, and look up its nodes. ``reports`` are by node id."""
    latest = choose_latest(reports)
    if not latest.json:
        raise Conflict(f"its nodes have not sent the text of reservation {latest.reservation_id}; wait a minute")
    keys = _list_keys(context, latest)
    _verify(keys, latest, latest.revision, latest.json, latest.signature)
    submission = read_submission(context, None, latest.json)
    InputError.raise_if_any(submission.problems)
    node_ids = {placement.node_id for placement in rules.placements_of(submission.data)}
    matching = {node_id: report for node_id, report in reports.items() if report.origin == latest.origin}
    return Adoption(context, matching, latest, submission, context.parties((), node_ids), keys)


def _list_keys(context: Context, entry: Forgotten) -> tuple[bytes, ...]:
    """Return the present key of a customer and her earlier ones."""
    tid = entry.customer_tid
    if tid not in context.keys_of([tid]):
        message = f"the customer of reservation {entry.reservation_id} joined after the backup; add her again"
        raise Conflict(message, next_step=f"user add NAME --tid {tid} --public-key {_format_key(entry)}")
    changes = getattr(context.phonebook, "key_changes", lambda _: ())(tid)  # a host's own phonebook may lack them
    return context.key_of(tid), *(bytes.fromhex(change.old_key) for change in changes)


def _format_key(entry: Forgotten) -> str:
    return entry.customer_key if _KEY.fullmatch(entry.customer_key) else "HEX"


def _verify(keys: tuple[bytes, ...], entry: Forgotten, number: int, text: str, signature: str) -> rules.Verification:
    """Verify that one of the customer's keys has signed the text of a revision."""
    for key in keys:
        verification = rules.verify_text(key, signature, text, entry.reservation_id, entry.customer_tid, number)
        if verification:
            return verification
    message = f"no known key of its customer has signed revision {number} of reservation {entry.reservation_id}"
    advice = "if she has replaced her key or accepted an invitation since the backup, she has to do that again"
    raise Conflict(f"{message}; {advice}")
