"""Repairs the reservations of a store that was restored from a backup (``docs/restoring.md``).

These are no events of the table of states. They stand in for events that have happened, but that the store has lost.
"""

from collections.abc import Mapping
from typing import Any

from ...common.words import DAY
from ..reservation._enums import NextAction, Purpose
from ..reservation._quorum import quorum
from ..reservation._state import ANSWER_TIME, QueueRow, ReservationState, with_fields
from ..reservation._terms import AutoAcceptance, WorkloadVersion
from . import _events as events
from ._accept_rules import ACCEPTED_AT_RECOVERY, add_acceptance
from ._expiring import compute_deletion_time
from ._revising import apply_revision, get_changes, record_proposal

INVENTORY_FEATURE = "inventory"
"""The feature of a node that reports its reservations."""


def postpone_due_deletions(case: ReservationState, now: int) -> ReservationState:
    """Return a case whose due deletions wait for another day, as it may have been extended since the backup."""
    if case.state is not NextAction.deploy:
        return case
    due = [farmer for farmer in case.running_farmers() if compute_deletion_time(case, farmer) <= now]
    if not due:
        return case
    return case.with_terms(kept_until={**case.terms.kept_until, **dict.fromkeys(due, now + DAY)})


def give_notice(case: ReservationState, now: int) -> ReservationState:
    """Return a case whose data stays until its customer can have repeated an extension that the store has lost."""
    if case.state is not NextAction.deploy or not (case.terms.grace or case.terms.suspended):
        return case
    early = [farmer for farmer in case.running_farmers() if compute_deletion_time(case, farmer) < now + ANSWER_TIME]
    return case.with_terms(kept_until={**case.terms.kept_until, **dict.fromkeys(early, now + ANSWER_TIME)})


def recover_deployment(case: ReservationState, customer_signature: str, now: int) -> ReservationState:
    """Return a case as deployed, because its nodes run it. It is on credit until its farmers confirm the payment."""
    for farmer in quorum(case, Purpose.farmer).missing:
        case = add_acceptance(case, AutoAcceptance(farmer, 0, ACCEPTED_AT_RECOVERY, now))
    states: Any = type(case.reservation.next_action)  # the enumeration of the reservation's model
    deployed = with_fields(
        case.reservation, next_action=states(NextAction.deploy), customer_signature=customer_signature
    )
    return case.with_reservation(deployed)


def recover_revision(
    case: ReservationState, event: events.Proposed, stamps: Mapping[QueueRow, WorkloadVersion]
) -> ReservationState:
    """Return a case with the revision that its nodes have. The capacity that it adds is on credit.

    ``stamps`` are the versions of the workloads on the nodes. They are kept, so that nothing restarts.
    """
    since = event.proposal.epoch
    latest = get_changes(case).latest
    if case.proposal is None or case.proposal.digest != event.proposal.digest:
        case = record_proposal(case, event, since).case
    for farmer in quorum(case, Purpose.change_paid).missing:
        case = add_acceptance(case, AutoAcceptance(farmer, 0, ACCEPTED_AT_RECOVERY, since))
    case = apply_revision(case, event, since).case
    rows = {placement.row for placement in case.placements}
    own_stamps = {row: stamp for row, stamp in stamps.items() if row in rows}
    return case.changed(latest=max(latest, case.revision), stamps={**get_changes(case).stamps, **own_stamps})
