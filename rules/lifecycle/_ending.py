"""Conditions and effects of the table of states, for deletion and lost nodes.

The first lines of the docstrings are printed on the page ``docs/reference/states.md``.
"""

from .. import hosting
from ..reservation._enums import Purpose
from ..reservation._quorum import quorum
from ..reservation._state import ReservationState, Transition, with_fields
from . import _events as events


def uses_node(case: ReservationState, event: events.NodeLost | events.NodeFound, _now: int) -> bool:
    """The reservation uses the node."""
    return any(placement.node_id == event.node_id for placement in case.placements)


def mark_lost(case: ReservationState, event: events.NodeLost, now: int) -> Transition:
    """Stop waiting for the node; its refund becomes due, from its last poll if the app was renewed since."""
    since = max(now, case.terms.stop_times.get(case.owner_of(event.node_id), 0))  # also if the clock was set back
    renewal = case.terms.renewal
    if renewal and renewal.request and 0 < event.seen < case.terms.requests[renewal.request - 1].epoch:
        since = min(since, event.seen)  # nobody has chosen to pay for a silent node
    plan = hosting.plan_of(case, case.proposal) if case.proposal else ()
    if any(event.node_id in difference.node_ids for difference in plan):
        case = with_fields(case, proposal=None)  # the revision can never take effect
    if _awaits_deletion(case, event.node_id):
        case = case.with_terms(final_losses={event.node_id: since, **case.terms.final_losses})
    return Transition(
        case.with_terms(lost_nodes={**case.terms.lost_nodes, event.node_id: (since, len(case.terms.paid))})
    )


def _awaits_deletion(case: ReservationState, node_id: str) -> bool:
    """Return whether a node has not carried out the deletion that was signed. It may have been dead by then."""
    if not quorum(case, Purpose.delete).reached:
        return False
    return any(placement.node_id == node_id for placement in case.not_yet_deleted())


def mark_found(case: ReservationState, event: events.NodeFound, _now: int) -> Transition:
    """Wait for the node again."""
    lost = {node_id: since for node_id, since in case.terms.lost_nodes.items() if node_id != event.node_id}
    requests = case.terms.requests
    dropped = case.terms.refunded_nodes
    farmer_nodes = case.nodes_of(case.owner_of(event.node_id))
    if requests and event.node_id not in dropped and farmer_nodes <= {*requests[-1].without}:
        # The extension was priced without this farmer's nodes. Add this one, or it would be free.
        without = tuple([node_id for node_id in requests[-1].without if node_id != event.node_id])
        requests = (*requests[:-1], with_fields(requests[-1], without=without))
    return Transition(case.with_terms(lost_nodes=lost, requests=requests))


def stop_farmers(case: ReservationState, farmers: list[int], now: int) -> Transition:
    """Return the step that deletes everything at the nodes of some farmers."""
    stopping = [farmer for farmer in farmers if farmer not in case.terms.stop_times]
    suspended = tuple([farmer for farmer in case.terms.suspended if farmer not in stopping])
    after = case.with_terms(stop_times={**case.terms.stop_times, **dict.fromkeys(stopping, now)}, suspended=suspended)
    nodes = {node_id for farmer in stopping for node_id in case.nodes_of(farmer)}
    return _queue_deletions(with_fields(after, progress=(), proposal=None), nodes)


def drop_lost_nodes(case: ReservationState, farmer: int, now: int) -> Transition:
    """Return the step that deletes everything at the lost nodes of a farmer."""
    nodes = case.nodes_of(farmer)
    dropped = nodes & case.lost_nodes()
    if dropped == nodes:
        return stop_farmers(case, [farmer], now)
    return _queue_deletions(
        case.with_terms(refunded_nodes=tuple(sorted({*case.terms.refunded_nodes, *dropped}))), dropped
    )


def _queue_deletions(case: ReservationState, nodes: set[str]) -> Transition:
    """Return the step that queues the deletion of everything on some nodes, and cancels the retries there.

    Refunds for the lost ones among them stay due, even if they come back.
    """
    terms = case.terms
    rows = tuple([placement.row for placement in case.not_yet_deleted() if placement.node_id in nodes])
    lost = {node_id: since for node_id, (since, _) in terms.lost_nodes.items() if node_id in nodes}
    retries = tuple([(node_id, workload_id) for node_id, workload_id in terms.retries if node_id not in nodes])
    return Transition(case.with_terms(retries=retries, final_losses={**lost, **terms.final_losses}), enqueue=rows)
