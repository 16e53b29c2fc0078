"""Conditions and effects of the table for what is paid: later ends, new attempts, lost nodes and returned money.

The first lines of the docstrings are printed on the page ``docs/states.md``.
"""

from ..errors import Conflict, PermissionDenied
from ..schema import brief
from ..words import moment
from . import _events as events
from ._case import Answer, Case, Placement, Request, Step, with_fields
from ._enums import NextAction, Purpose, WorkloadKind
from ._formats import format_gwid
from ._prices import refunds_of
from ._quorum import quorum, signers_of
from ._reports import report_of

# Conditions


def asks_for_later(case: Case, event: events.Answered, now: int) -> bool:
    """Its customer asks for a later end, and has not signed the deletion."""
    if event.answer.number != len(case.terms.requests) + 1:
        return False
    check_signer(case, event, (case.reservation.customer_tid,))
    earliest = min(map(case.end_of, case.running_farmers()))
    if event.until < earliest:
        raise refusal(case, f"runs until {moment(earliest)}, and cannot end earlier; delete it instead")
    if event.until > earliest <= now and not quorum(case.agreed_on(agreed=()), Purpose.extend).reached:
        raise refusal(case, "would end at once: it only runs on for the request that its co-signers agreed to")
    return True


def agrees_to_later(case: Case, event: events.Answered, _now: int) -> bool:
    """A co-signer agrees to the latest request, and has not signed the deletion."""
    requests = case.terms.requests
    if event.answer.number != len(requests):
        if not requests:
            raise refusal(case, "ends as ordered: its customer has not asked for a later end")
        raise refusal(case, f"has a newer request of its customer: to run until {moment(requests[-1].until)}")
    check_signer(case, event)
    return True


def pays_for_later(case: Case, event: events.Answered, _now: int) -> bool:
    """Enough co-signers agreed, and a farmer confirms the payment."""
    check_signer(case, event)
    if not _is_asked(case, event.answer):
        return False
    if not (counted := quorum(case, Purpose.extend)).reached:
        raise refusal(case, f"waits for co-signers before the payment of its later end ({counted})")
    return True


def pays_too_late(case: Case, event: events.Answered | events.FarmerSigned, _now: int) -> bool:
    """A farmer confirms a payment that no longer counts."""
    check_signer(case, event)
    return True


def declines_order(case: Case, event: events.Answered, _now: int) -> bool:
    """A farmer does not take the order."""
    check_signer(case, event)
    return event.answer.number == 0


def declines_later(case: Case, event: events.Answered, _now: int) -> bool:
    """A farmer does not take the latest request, and has not confirmed its payment."""
    check_signer(case, event)
    return _is_asked(case, event.answer)


def has_failed(case: Case, event: events.Retried, _now: int) -> bool:
    """It failed, and no data would be lost, or its customer gives it up."""
    gwid = format_gwid(case.reservation.id, event.workload_id)
    failed = _failed(case, event.workload_id)
    if not failed:
        raise refusal(case, f"has no failed workload {gwid} that can be tried again")
    if not event.delete_data and (loss := _loss(case, failed)):
        advice = "wait for its node to mend it, or confirm that the data can go"
        message = f"{loss}, and trying it again deletes them: {advice}"
        raise Conflict(message, path="delete_data", next_step=f"workload retry {gwid} --delete-data")
    return True


def has_payments(case: Case, event: events.PaymentReturned, _now: int) -> bool:
    """The farmer was paid for time that did not run."""
    if not _owed(case, event.farmer_tid):
        raise refusal(case, f"has no payment that threebot {event.farmer_tid} has to return")
    return True


def uses_node(case: Case, event: events.NodeLost | events.NodeFound, _now: int) -> bool:
    """It uses the node."""
    return any(each.node_id == event.node_id for each in case.placements)


# Effects


def request_later(case: Case, event: events.Answered, _now: int) -> Step:
    """Keep the request; answers to earlier ones go."""
    requests = (*case.terms.requests, Request(event.until, event.answer.signature, event.answer.epoch))
    return Step(case.agreed_on(requests=requests, agreed=(), declined=()))


def count_agreement(case: Case, event: events.Answered, _now: int) -> Step:
    """Count the signature."""
    return Step(case.agreed_on(agreed=(*case.terms.agreed, event.answer)))


def move_end(case: Case, event: events.Answered, _now: int) -> Step:
    """The later end counts for the farmer's nodes."""
    terms, farmer = case.terms, event.answer.tid
    ends = {**terms.ends, farmer: terms.requests[-1].until}
    return Step(case.agreed_on(paid=(*terms.paid, event.answer), ends=ends))


def keep_late_payment(case: Case, event: events.Answered | events.FarmerSigned, _now: int) -> Step:
    """Keep the payment, which has to be returned."""
    return Step(case.agreed_on(paid=(*case.terms.paid, with_fields(event.answer, is_late=True))))


def keep_reason(case: Case, event: events.Answered, _now: int) -> Step:
    """Keep the reason."""
    return Step(case.agreed_on(declined=(*case.terms.declined, event.answer)))


def delete_first(case: Case, event: events.Retried, _now: int) -> Step:
    """Queue its deletion, with that of the containers that use it."""
    failed = _failed(case, event.workload_id)
    rows = tuple([each.row for each in (*failed, *_users_of(case, failed))])
    return Step(case.agreed_on(retries=tuple(dict.fromkeys((*case.terms.retries, *rows)))), enqueue=rows)


def run_again(case: Case, event: events.Reported, _now: int) -> Step:
    """Forget its result, and queue it to run."""
    row, gwid = (event.node_id, event.workload_id), format_gwid(case.reservation.id, event.workload_id)
    retries = tuple([each for each in case.terms.retries if each != row])
    results = {place: result for place, result in case.results().items() if place != (gwid, event.node_id)}
    return Step(case.with_results(results).agreed_on(retries=retries), enqueue=(row,))


def note_return(case: Case, event: events.PaymentReturned, now: int) -> Step:
    """Forget the payment; what was paid with it at a lost node is deleted."""
    after = case.agreed_on(returned=(*case.terms.returned, *_owed(case, event.farmer_tid)))
    nodes = case.nodes_of(event.farmer_tid)
    dropped = nodes & {*case.terms.lost, *case.terms.dropped}
    if not dropped or case.state is not NextAction.deploy:
        return Step(after)
    if dropped == nodes:
        return stop(after, [event.farmer_tid], now)
    return _delete_at(after.agreed_on(dropped=tuple(sorted({*case.terms.dropped, *dropped}))), dropped)


def give_up(case: Case, event: events.NodeLost, now: int) -> Step:
    """Wait no longer for the node; name the payments."""
    return Step(case.agreed_on(lost={**case.terms.lost, event.node_id: (now, len(case.terms.paid))}))


def take_back(case: Case, event: events.NodeFound, _now: int) -> Step:
    """Wait for the node again."""
    lost = {node_id: since for node_id, since in case.terms.lost.items() if node_id != event.node_id}
    return Step(case.agreed_on(lost=lost))


def stop(case: Case, farmers: list[int], now: int) -> Step:
    """Return the step that deletes everything at the nodes of some farmers."""
    stopping = [farmer for farmer in farmers if farmer not in case.terms.stopped]
    after = case.agreed_on(stopped={**case.terms.stopped, **dict.fromkeys(stopping, now)})
    return _delete_at(with_fields(after, progress=()), set[str]().union(*map(case.nodes_of, stopping)))


def _delete_at(case: Case, nodes: set[str]) -> Step:
    """Return the step that queues the deletion of everything at some nodes, where nothing is tried again."""
    rows = tuple([each.row for each in case.not_yet_deleted() if each.node_id in nodes])
    return Step(case.agreed_on(retries=tuple([row for row in case.terms.retries if row[0] not in nodes])), enqueue=rows)


def is_known(case: Case, event: events.Event) -> bool:
    """Return whether an event is a repetition, which changes nothing."""
    terms = case.terms
    match event:
        case events.Answered(Purpose.extend, answer):
            is_latest = answer.number == len(terms.requests) > 0 and event.until == terms.requests[-1].until
            return is_latest and answer.tid in (case.reservation.customer_tid, *quorum(case, Purpose.extend).signed)
        case events.Answered(purpose, answer):
            answers = terms.paid if purpose is Purpose.extend_paid else terms.declined
            return (answer.tid, answer.number) in [(each.tid, each.number) for each in answers]
        case events.Retried():
            is_tried = any(workload_id == event.workload_id for _, workload_id in terms.retries)
            return is_tried and not _failed(case, event.workload_id)
        case events.PaymentReturned(farmer):
            return not _owed(case, farmer) and any(tid == farmer for tid, _ in terms.returned)
        case events.NodeLost() | events.NodeFound():
            return (event.node_id in terms.lost) == isinstance(event, events.NodeLost)
    return False


# What they have in common


def _is_asked(case: Case, answer: Answer) -> bool:
    """Return whether a farmer answers the latest request, and has not paid it yet. One who declined can still do so."""
    if not 0 < answer.number == len(case.terms.requests):
        return False
    has_declined = answer.tid in quorum(case, Purpose.decline).signed and answer.tid in case.running_farmers()
    return has_declined or answer.tid in quorum(case, Purpose.extend_paid).missing


def check_signer(case: Case, event: events.Signed | events.Answered, allowed: tuple[int, ...] = ()) -> None:
    """Refuse a signer who is not allowed, by default not listed; and a later end of who has signed the deletion."""
    tid, allowed = event.answer.tid, allowed or signers_of(case, event.purpose)
    if tid not in allowed:
        raise PermissionDenied(
            f"threebot {tid} may not sign reservation {case.reservation.id} for {event.purpose}; "
            f"those who may: {', '.join(map(str, allowed)) or 'nobody'}",
            path="tid",
        )
    if event.purpose is Purpose.extend and tid in quorum(case, Purpose.delete).signed:
        raise refusal(case, f"is to be deleted, as threebot {tid} signed, who cannot ask for a later end as well")


def _owed(case: Case, farmer: int) -> list[tuple[int, int]]:
    """Return the payments that a farmer has to return, as in `Terms.returned`."""
    return [(farmer, each.number) for each in refunds_of(case) if each.farmer_tid == farmer]


def _failed(case: Case, workload_id: int) -> list[Placement]:
    return [each for each in case.failed() if each.workload_id == workload_id]


def _loss(case: Case, failed: list[Placement]) -> str:
    """Return which data another try of a workload would delete; empty for none."""
    gwid = format_gwid(case.reservation.id, failed[0].workload_id)
    if failed[0].kind in (WorkloadKind.volume, WorkloadKind.zdb):
        return f"workload {gwid} can have data"
    deleted = {*failed, *_users_of(case, failed)}
    for each, result in case.reports():
        if each in deleted and (folders := report_of(result).image_volumes):
            who = f"container {format_gwid(case.reservation.id, each.workload_id)}"
            who = who if each in failed else f"workload {gwid} is used by {who}, which"
            return f"{who} can have data in {brief(', '.join(folders), 200)}"
    return ""


def _users_of(case: Case, failed: list[Placement]) -> list[Placement]:
    """Return the containers that mount a failed disk, or are in a failed network, on the same node."""
    data, nodes = case.reservation.data_reservation, {each.node_id for each in failed}
    number = failed[0].workload_id
    names = {each.name for each in data.networks if each.workload_id == number}
    users = {
        each.workload_id
        for each in data.containers
        if any(connection.network_id in names for connection in each.network_connection)
        or any(mount.volume_id in (f"-{number}", format_gwid(case.reservation.id, number)) for mount in each.volumes)
    }
    return [each for each in case.placements if each.workload_id in users and each.node_id in nodes]


def refusal(case: Case, reason: str) -> Conflict:
    """Return the error for an event that comes at the wrong time."""
    number = case.reservation.id
    return Conflict(f"reservation {number} {reason}", next_step=f"reservation get {number}")
