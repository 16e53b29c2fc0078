"""Conditions and effects of the table of states, for extensions.

The first lines of the docstrings are printed on the page ``docs/reference/states.md``.
"""

from ...common.words import moment
from ...errors import Conflict
from ..money._shares import compute_current_shares, has_excess, is_larger
from ..reservation._enums import Purpose
from ..reservation._partial_ends import has_only_gateways_left, list_lapsed_gateways
from ..reservation._quorum import can_extend, quorum
from ..reservation._state import QueueRow, ReservationState, Transition, is_deletion, with_fields
from ..reservation._suspensions import explain_barred_extension, list_hosts
from ..reservation._terms import Approval, ExtensionRequest
from . import _events as events
from ._refusals import check_signer, make_conflict

# Conditions


def is_requested(case: ReservationState, event: events.ExtensionSigned, now: int) -> bool:
    """The customer requests an extension, and has not signed the deletion."""
    if event.answer.number != len(case.terms.requests) + 1:
        return False
    check_signer(case, event, (case.reservation.customer_tid,))
    earliest = case.ends
    if event.until != earliest:
        _refuse_barred_request(case, event.until)
    if event.until < earliest:
        raise make_conflict(case, f"runs until {moment(earliest)}, and cannot end earlier; delete it instead")
    if event.until == earliest:
        return True  # this withdraws an earlier request
    if has_only_gateways_left(case):
        number = case.reservation.id
        message = f"reservation {number} cannot run longer: its containers and volumes are deleted"
        advice = "delete the rest, and then restore it or order it again"
        raise Conflict(f"{message}; {advice}", next_step=f"down -v {number}")
    if not any(can_extend(case, farmer, event.until) for farmer in case.running_farmers()):
        raise make_conflict(
            case, f"cannot run longer: the nodes of what ends at {moment(earliest)} are lost; order it again"
        )
    if case.terms.suspended and event.until <= now:
        raise make_conflict(case, f"would stay expired: an extension counts from its old end, {moment(earliest)}")
    keeps_data = case.terms.grace or any(until > now for until in case.terms.kept_until.values())
    if earliest <= now and not keeps_data and not quorum(case.with_terms(approvals=()), Purpose.extend).reached:
        raise make_conflict(case, "would end at once: it only runs on for the request that its co-signers agreed to")
    return True


def _refuse_barred_request(case: ReservationState, until: int) -> None:
    """Refuse an extension that no container or volume could get. The farmer of a gateway holds up nothing."""
    if not (case.terms.suspensions or case.terms.pauses or case.terms.refusing_nodes):
        return
    running = set(case.running_farmers())
    farmers = running.intersection(map(case.owner_of, list_hosts(case))) or running
    reasons = [explain_barred_extension(case, farmer, until) for farmer in sorted(farmers)]
    if all(reasons):
        number = case.reservation.id
        message = f"reservation {number} cannot be extended to {moment(until)}: {reasons[0]}; move it to another node"
        raise Conflict(message, next_step=f"move {number} --node NODE")


def is_approved(case: ReservationState, event: events.ExtensionSigned, _now: int) -> bool:
    """A co-signer approves the latest extension, and has not signed the deletion."""
    requests = case.terms.requests
    if event.answer.number != len(requests):
        if not requests:
            raise make_conflict(case, "ends as ordered: its customer has not asked for a later end")
        raise make_conflict(case, f"has a newer request of its customer: to run until {moment(requests[-1].until)}")
    check_signer(case, event)
    return True


def is_paid(case: ReservationState, event: events.ExtensionSigned, _now: int) -> bool:
    """Enough co-signers approved, and a farmer confirms the payment."""
    check_signer(case, event)
    _refuse_barred_payment(case, event)
    if not _is_asked(case, event.answer):
        return False
    counted = quorum(case, Purpose.extend)
    if not counted.reached:
        raise make_conflict(case, f"waits for co-signers before the payment of its later end ({counted})")
    return True


def _refuse_barred_payment(case: ReservationState, event: events.ExtensionSigned) -> None:
    """Refuse to confirm an extension that cannot count now, but would if its farmer changed her mind."""
    farmer = event.answer.tid
    is_open = event.answer.number == len(case.terms.requests) and case.end_of(farmer) < event.until
    reason = explain_barred_extension(case, farmer, event.until)
    if reason and is_open and farmer in (*case.running_farmers(), *list_lapsed_gateways(case)):
        advice = "undo that first, or confirm the payment after the end, which makes it a refund"
        raise make_conflict(case, f"cannot be extended, as {reason}; {advice}")


def is_declined(case: ReservationState, event: events.ExtensionSigned, _now: int) -> bool:
    """A farmer declines the latest extension, and has not confirmed its payment."""
    check_signer(case, event)
    return _is_asked(case, event.answer)


def _is_asked(case: ReservationState, answer: Approval) -> bool:
    """Return whether an answer is to the latest request, from a farmer who has not confirmed it yet.

    A farmer who declined can still confirm it, unless the reservation has grown since.
    """
    if not case.terms.requests or answer.number != len(case.terms.requests):
        return False
    has_declined = answer.tid in quorum(case, Purpose.decline).signed
    if has_only_gateways_left(case) or (has_declined and _has_grown(case)):
        return False
    if answer.tid in list_lapsed_gateways(case):
        return can_extend(case, answer.tid, case.terms.requests[-1].until)
    if has_declined:
        return answer.tid in case.running_farmers()
    return answer.tid in quorum(case, Purpose.extend_paid).missing


def is_payment_awaited(case: ReservationState) -> bool:
    """Return whether an extension waits for a farmer whose part still runs. A lapsed gateway holds up nothing."""
    return any(farmer not in case.terms.stop_times for farmer in quorum(case, Purpose.extend_paid).missing)


def _has_grown(case: ReservationState) -> bool:
    """Return whether a reservation needs more capacity than its latest request was priced for, or soon will."""
    if case.terms.changes is None:
        return False
    request = case.terms.requests[-1]
    if not request.shares:  # it is for the original capacity
        return case.growth is not None or any(growth.since for growth in case.growths)
    if has_excess(compute_current_shares(case), request.shares):
        return True
    return case.proposal is not None and is_larger(case, case.proposal)


# Effects


def record_request(case: ReservationState, event: events.ExtensionSigned, _now: int) -> Transition:
    """Record the request; drop the answers to earlier ones, and a waiting revision that adds capacity."""
    answer = event.answer
    lost = tuple(sorted(case.lost_nodes()))
    request = ExtensionRequest(event.until, answer.signature, answer.epoch, lost, compute_current_shares(case))
    after = case.with_terms(requests=(*case.terms.requests, request), approvals=(), declined=())
    if case.terms.renewal:
        after = after.with_terms(renewal=with_fields(case.terms.renewal, deferred=0, refusal=""))
    if case.proposal and is_payment_awaited(after) and is_larger(case, case.proposal):
        return Transition(with_fields(after, proposal=None))
    return Transition(after)


def count_approval(case: ReservationState, event: events.ExtensionSigned, _now: int) -> Transition:
    """Count the signature."""
    return Transition(case.with_terms(approvals=(*case.terms.approvals, event.answer)))


def move_end(case: ReservationState, event: events.ExtensionSigned, _now: int) -> Transition:
    """Apply the new end to the farmer's nodes, and release the spare capacity there; queue a lapsed gateway again."""
    paid = case.with_terms(paid=(*case.terms.paid, event.answer))
    return Transition(apply_extension(paid, event.answer.tid), enqueue=list_lapsed_rows(case, event.answer.tid))


def list_lapsed_rows(case: ReservationState, farmer: int) -> tuple[QueueRow, ...]:
    """Return the workloads that a farmer's extension brings back; none unless her gateway has lapsed."""
    if farmer not in list_lapsed_gateways(case):
        return ()
    return tuple([placement.row for placement in case.placements if case.owner_of(placement.node_id) == farmer])


def apply_extension(case: ReservationState, farmer: int) -> ReservationState:
    """Return a case whose latest request applies to a farmer's nodes, with the capacity that it was priced for."""
    request = case.terms.requests[-1]
    changes = case.terms.changes
    after = case.with_terms(ends={**case.terms.ends, farmer: request.until})
    if farmer in list_lapsed_gateways(case):
        after = _revive_gateway(after, farmer)
    if changes is None:
        return after
    kept = {node_id: share for node_id, share in request.shares.items() if case.owner_of(node_id) == farmer}
    return after.changed(confirmed={**changes.confirmed, **kept})


def _revive_gateway(case: ReservationState, farmer: int) -> ReservationState:
    """Return a case in which a lapsed gateway has to run again."""
    stopped = {other: since for other, since in case.terms.stop_times.items() if other != farmer}
    delays = {other: seconds for other, seconds in case.terms.grace_delays.items() if other != farmer}
    return rerun_nodes(case, case.nodes_of(farmer)).with_terms(stop_times=stopped, grace_delays=delays)


def rerun_nodes(case: ReservationState, nodes: set[str]) -> ReservationState:
    """Return a case in which nodes run again what they were told to delete. As in a retry, they finish that first."""
    undeleted = [placement.row for placement in case.not_yet_deleted() if placement.node_id in nodes]
    results = {
        (gwid, node_id): result
        for (gwid, node_id), result in case.results().items()
        if not (node_id in nodes and is_deletion(result))
    }
    retries = (*case.terms.retries, *undeleted)
    return case.with_results(results).with_terms(retries=retries)
