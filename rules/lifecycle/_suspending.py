"""Conditions and effects of the table of states, for what farmers decide alone (``docs/complaints.md``).

The first lines of the docstrings are printed on the page ``docs/reference/states.md``.
"""

from collections.abc import Mapping

from ...common.words import date
from ...errors import Conflict, PermissionDenied
from ..hosting._grace import GRACE_FEATURE
from ..hosting._offers import AVAILABLE, Availability
from ..reservation._enums import WorkloadKind
from ..reservation._partial_ends import has_ended_on
from ..reservation._state import ReservationState, Transition, with_fields
from ..reservation._suspensions import (
    KEPT_WHILE_SUSPENDED,
    count_suspensions,
    find_retirement,
    is_wholly_suspended,
    list_hosts,
    list_open_suspensions,
)
from ..reservation._terms import Approval, Suspension
from . import _events as events
from ._expiring import compute_data_deadline, compute_deletion_time, queue_containers
from ._extending import rerun_nodes
from ._refusals import make_conflict

# Conditions


def can_suspend(case: ReservationState, event: events.Suspended, _now: int) -> bool:
    """A farmer suspends her part, or the operator all parts, and their nodes can stop what they run."""
    _check_signer(case, event, count_suspensions(case, event.tid) + 1)
    if not list_hosts(case):
        raise make_conflict(case, "has only networks, which cannot be stopped; suspend the reservations that use them")
    for farmer in _list_farmers(case, event):
        _check_nodes(case, farmer, event.offers)
    return True


def can_resume(case: ReservationState, event: events.Resumed, now: int) -> bool:
    """The farmer who suspended a part resumes it, or the operator does; its node has not retired."""
    _check_signer(case, event, count_suspensions(case, event.tid))
    suspensions = _list_suspensions(case, event)
    if not suspensions:
        raise make_conflict(case, "is not suspended at your nodes" if event.tid else "is not suspended")
    for suspension in suspensions:
        if suspension.by_operator and event.tid:
            raise PermissionDenied(
                f"the operator has suspended reservation {case.reservation.id}; ask her to resume it"
            )
        retirement = find_retirement(case, suspension.farmer)
        if 0 < retirement <= now:
            message = (
                f"a node of reservation {case.reservation.id} has retired at {date(retirement)}; resume that first"
            )
            raise Conflict(message, next_step="node resume NODE")
    return True


def is_on_node(case: ReservationState, event: events.NodePaused, _now: int) -> bool:
    """The reservation has not ended on the node."""
    return any(event.node_id in case.nodes_of(farmer) for farmer in case.running_farmers())


def changes_refusal(case: ReservationState, event: events.CustomerRefused, _now: int) -> bool:
    """One of its farms refuses its customer; in deploy, also if it no longer does."""
    return _list_refusing(case, event) != case.terms.refusing_nodes


def has_node_retired(case: ReservationState, _event: object, now: int) -> bool:
    """A node has retired before or at the end of the reservation."""
    return any(time <= now for time in list_retirements(case).values())


def is_repeated_decision(
    case: ReservationState, event: events.Suspended | events.Resumed | events.NodePaused | events.CustomerRefused
) -> bool:
    """Return whether a reservation is suspended or resumed already, or knows of this pause or refusal."""
    if isinstance(event, events.CustomerRefused):
        return not changes_refusal(case, event, 0)
    if isinstance(event, events.NodePaused):
        return case.terms.pauses.get(event.node_id) == event.pause
    suspensions = _list_suspensions(case, event)
    farmers = _list_farmers(case, event)
    if isinstance(event, events.Resumed):
        return not suspensions and any(count_suspensions(case, farmer) for farmer in farmers)
    if event.tid:
        return bool(suspensions)
    return bool(farmers) and len([entry for entry in suspensions if entry.by_operator]) == len(farmers)


def list_retirements(case: ReservationState) -> dict[int, int]:
    """Return when the parts that run until their nodes retire are suspended, by farmer."""
    if not case.terms.pauses:
        return {}
    running = [farmer for farmer in case.running_farmers() if farmer not in case.terms.suspended]
    times = {farmer: find_retirement(case, farmer) for farmer in running}
    return {farmer: time for farmer, time in times.items() if 0 < time <= case.end_of(farmer)}


def _list_refusing(case: ReservationState, event: events.CustomerRefused) -> tuple[str, ...]:
    """Return the nodes of a reservation that refuse its customer after an event."""
    nodes = set(case.terms.refusing_nodes) - event.node_ids
    if event.is_refused:
        nodes |= {placement.node_id for placement in case.placements} & event.node_ids
    return tuple(sorted(nodes))


def _list_farmers(case: ReservationState, event: events.Suspended | events.Resumed) -> list[int]:
    return [farmer for farmer in case.running_farmers() if event.tid in (0, farmer)]


def _list_suspensions(case: ReservationState, event: events.Suspended | events.Resumed) -> list[Suspension]:
    return [suspension for suspension in list_open_suspensions(case) if event.tid in (0, suspension.farmer)]


def _check_signer(case: ReservationState, event: events.Suspended | events.Resumed, number: int) -> None:
    """Refuse everybody but the operator, and a farmer who has signed the expected number."""
    if not event.tid:
        return
    if event.tid not in case.farmers:
        raise PermissionDenied(f"threebot {event.tid} is no farmer of reservation {case.reservation.id}", path="tid")
    if event.tid in case.terms.stop_times:
        raise make_conflict(case, "has ended at your nodes")
    if event.number != number:
        raise make_conflict(case, "was suspended or resumed since this was signed; sign again")


def _check_nodes(case: ReservationState, farmer: int, offers: Mapping[str, Availability]) -> None:
    """Refuse a suspension during which something would go on running."""
    nodes = case.nodes_of(farmer) - case.lost_nodes()
    for _, kind, node_id in case.placements:
        if node_id not in nodes:
            continue
        if kind in (WorkloadKind.zdb, WorkloadKind.kubernetes):
            reason = f"nodes cannot stop a {WorkloadKind(kind).name}"
        elif kind == WorkloadKind.container and GRACE_FEATURE not in offers.get(node_id, AVAILABLE).features:
            reason = f"node {node_id!r} cannot stop containers until it is upgraded"
        else:
            continue
        raise make_conflict(case, f"cannot be suspended: {reason}; the operator can delete it")


# Effects


def suspend_parts(case: ReservationState, event: events.Suspended, now: int) -> Transition:
    """Suspend the containers there, close gateways to other farmers, and drop a waiting revision."""
    # The operator takes over what farmers have suspended, so that they cannot resume it.
    taken = _list_suspensions(case, event)
    earlier = [with_fields(entry, by_operator=True) if entry in taken else entry for entry in case.terms.suspensions]
    new = [
        Suspension(farmer, now, event.reason, event.epoch, by_operator=not event.tid)
        for farmer in _list_farmers(case, event)
        if not case.terms.find_suspension(farmer)
    ]
    return _add_suspensions(case.with_terms(suspensions=tuple(earlier)), new, now)


def suspend_retired(case: ReservationState, _event: object, now: int) -> Transition:
    """Suspend the part at its farmer."""
    deployed = (case.terms.priced_from or case.reservation.epoch) + case.terms.delay
    new = [
        Suspension(farmer, max(time, deployed), "its node has retired")
        for farmer, time in list_retirements(case).items()
        if time <= now
    ]
    return _add_suspensions(case, new, now)


def resume_parts(case: ReservationState, event: events.Resumed, now: int) -> Transition:
    """Move the end by the stopped time, and queue the gateways again. The containers follow as after an extension."""
    for suspension in _list_suspensions(case, event):
        case = _end_suspension(case, suspension, now)
    return _sync_gateways(case)


def record_pause(case: ReservationState, event: events.NodePaused, now: int) -> Transition:
    """Record why the node is paused and when it retires, or that it was resumed. Resume what that had suspended."""
    pauses = {node_id: pause for node_id, pause in case.terms.pauses.items() if node_id != event.node_id}
    if event.pause:
        pauses[event.node_id] = event.pause
    case = _keep_answer_time(case, now).with_terms(pauses=pauses)
    by_retirement = [entry for entry in list_open_suspensions(case) if not (entry.epoch or entry.by_operator)]
    lifted = [entry for entry in by_retirement if not 0 < find_retirement(case, entry.farmer) <= now]
    for suspension in lifted:
        case = _end_suspension(case, suspension, now)
    return _sync_gateways(case) if lifted else Transition(case)


def decline_refused(case: ReservationState, event: events.CustomerRefused, now: int) -> Transition:
    """Record that its farmer has declined it."""
    farmer = case.owner_of(_list_refusing(case, event)[0])
    return Transition(case.with_terms(declined=(Approval(farmer, 0, "", now, "the farm refuses this customer"),)))


def record_refusal(case: ReservationState, event: events.CustomerRefused, now: int) -> Transition:
    """Record that, and drop a waiting revision that adds capacity at a refusing farm."""
    if event.is_refused and case.growth and not event.node_ids.isdisjoint(case.growth.shares):
        case = with_fields(case, proposal=None)
    return Transition(_keep_answer_time(case, now).with_terms(refusing_nodes=_list_refusing(case, event)))


def _keep_answer_time(case: ReservationState, now: int) -> ReservationState:
    """Return a case that is not deleted at once if it only ran on for an extension which can no longer count."""
    overdue = [farmer for farmer in case.running_farmers() if case.end_of(farmer) <= now]
    promised = {farmer: compute_deletion_time(case, farmer) for farmer in overdue}
    return case.with_terms(kept_until={**case.terms.kept_until, **promised})


def _add_suspensions(case: ReservationState, new: list[Suspension], now: int) -> Transition:
    terms = case.terms
    farmers = [suspension.farmer for suspension in new]
    kept = dict(terms.kept_until)
    for farmer in farmers:
        promised = compute_deletion_time(case, farmer) if farmer in terms.suspended else 0
        kept[farmer] = max(promised, now + KEPT_WHILE_SUSPENDED)
    suspended = tuple(dict.fromkeys((*terms.suspended, *farmers)))
    after = case.with_terms(suspensions=(*terms.suspensions, *new), suspended=suspended, kept_until=kept)
    closing = _sync_gateways(_keep_gateways(with_fields(after, proposal=None)))
    stopping = queue_containers(closing.case, farmers)
    return with_fields(stopping, enqueue=closing.enqueue + stopping.enqueue)


def _sync_gateways(case: ReservationState) -> Transition:
    """Close the suspended networks that lead to running containers, and reopen the others: they lead to the data."""
    nodes = {node_id for suspension in list_open_suspensions(case) for node_id in case.nodes_of(suspension.farmer)}
    gateways = set() if is_wholly_suspended(case) else nodes - list_hosts(case)
    reopened = {node_id for node_id in case.terms.closed_gateways if not has_ended_on(case, node_id)} - gateways
    rows = [placement.row for placement in case.placements if placement.node_id in reopened]
    rows += [placement.row for placement in case.not_yet_deleted() if placement.node_id in gateways]
    case = rerun_nodes(case, reopened)
    retries = tuple([(node_id, workload_id) for node_id, workload_id in case.terms.retries if node_id not in gateways])
    closed = tuple(sorted({*case.terms.closed_gateways, *gateways} - reopened))
    return Transition(case.with_terms(closed_gateways=closed, retries=retries), enqueue=tuple(rows))


def _keep_gateways(case: ReservationState) -> ReservationState:
    """Return a case whose gateways stay as long as its suspended data, which only they may lead to."""
    if not is_wholly_suspended(case):
        return case
    deadline = compute_data_deadline(case)
    early = [farmer for farmer in case.running_farmers() if compute_deletion_time(case, farmer) < deadline]
    return case.with_terms(kept_until={**case.terms.kept_until, **dict.fromkeys(early, deadline)})


def _end_suspension(case: ReservationState, suspension: Suspension, now: int) -> ReservationState:
    """Return a case with a suspension resumed. A part that had expired before stays so, and keeps its data."""
    terms = case.terms
    farmer = suspension.farmer
    end = case.end_of(farmer)
    kept = dict(terms.kept_until)
    added = 0
    if suspension.since < end:
        added = max(now - suspension.since, 0)
        del kept[farmer]
    resumed = with_fields(
        suspension, resumed=now, added=added, next_extension=_find_next_extension(case, farmer), revision=case.revision
    )
    suspensions = tuple([resumed if entry is suspension else entry for entry in terms.suspensions])
    return case.with_terms(suspensions=suspensions, kept_until=kept, ends={**terms.ends, farmer: end + added})


def _find_next_extension(case: ReservationState, farmer: int) -> int:
    """Return the number of the first extension that a farmer can still sell."""
    latest = len(case.terms.requests)
    sold = [answer.number for answer in case.terms.paid if answer.tid == farmer]
    sold += [acceptance.number for acceptance in case.terms.accepted if acceptance.tid == farmer]
    return latest + 1 if latest in (0, *sold) else latest
