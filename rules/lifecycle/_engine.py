"""Applies events to a reservation by the table of states. Also previews what a signature would change."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache
from typing import Any

from ...errors import Conflict, InputError, PermissionDenied
from ...models.documents import Reservation
from ...words import moment
from ..money._refunds import repayments_of
from ..reservation._case import Case, Placement, QueueRow, Step, is_deletion, with_fields
from ..reservation._enums import NextAction, Purpose
from ..reservation._formats import format_gwid
from ..reservation._options import Options
from ..reservation._quorum import Quorum, quorum, signers_of
from ..reservation._settings import Settings
from ..reservation._terms import Answer, Terms
from . import _events as events
from ._refusals import refusal
from ._retrying import is_being_retried
from ._revising import is_repeat
from ._states import TABLE, Row, keep_result, next_deadline
from ._tasks import waits_for, what_ended


def open_case(
    reservation: Reservation,
    *,
    farmers: Sequence[int],
    placements: Sequence[Placement],
    customer_signed: bool,
    terms: Terms = Terms(),  # noqa: B008 - it is frozen
    options: Options = (),
) -> Step:
    """Create the case of a new reservation that passed `check_registration`. The caller sets id and epoch.

    This clears all other fields that the server sets, and the customer's signature unless it verified.
    ``farmers`` are from `farmers_of`, ``placements`` from `placements_of`; ``terms`` has owners and prices.
    """
    clean = with_fields(
        reservation,
        customer_signature=reservation.customer_signature if customer_signed else "",
        signatures_provision=[],
        signatures_farmer=[],
        signatures_delete=[],
        results=[],
    )
    case = Case(clean, tuple(farmers), tuple(placements), terms=terms, options=options)
    event = events.Registered(customer_signed)
    return _follow(case, _row(None, case, event, 0), event, 0)


def apply(case: Case, event: events.Event, now: int, settings: Settings = Settings()) -> Step:  # noqa: B008 - it is frozen
    """Apply an event to a reservation, and return the result. The case itself does not change.

    The caller has verified signatures, and found the reporting node. Repeating an event changes nothing, and neither
    does `DeadlinePassed` before a deadline is due.

    Raises:
        Conflict: the state does not allow it, or a deadline of the reservation has passed.
        PermissionDenied: the signer or the node may not do this.
        InputError: the results of the reservation would be too large.
    """
    if not isinstance(event, events.DeadlinePassed):
        if 0 < (deadline := next_deadline(case)) <= now:
            raise refusal(case, f"expired at {moment(deadline)}: this comes too late")
        if _is_repeat(case, event):
            return Step(case, changed=False)
    row = _row(case.state, case, event, now)
    if row is None and isinstance(event, events.DeadlinePassed):
        return Step(case, changed=False)
    if row is None:
        raise refusal(case, _impossible(case, event))
    if isinstance(event, events.ResultReported):
        event = _fitting(case, event, settings.maximum_results_bytes)
    latest = now + settings.maximum_duration
    if isinstance(event, events.Answered) and event.purpose is Purpose.extend and event.until > latest:
        raise InputError(f"{moment(event.until)} is too far away: the latest is {moment(latest)}", path="until")
    return _follow(case, row, event, now)


def _row(state: NextAction | None, case: Case, event: events.Event | None, now: int) -> Row | None:
    """Return the first row of the table that applies to an event; without an event, the one that applies at once."""
    for row in _rows(state, event.name if event else "at once"):
        if row.when(case, event, now):
            return row
    return None


@cache
def _rows(state: NextAction | None, trigger: str) -> list[Row]:
    return [row for row in TABLE if row.state is state and row.trigger == trigger]


def _follow(case: Case, row: Row | None, event: events.Event, now: int) -> Step:
    """Apply a row, then every row that applies at once, and return all their effects."""
    moves: list[NextAction] = []
    enqueue: tuple[QueueRow, ...] = ()
    dequeue: tuple[QueueRow, ...] = ()
    while row is not None:
        done = row.does(case, event, now)
        case = done.case
        enqueue = enqueue + done.enqueue
        dequeue = dequeue + done.dequeue
        if row.target is not row.state:
            moves.append(row.target)
        row = _row(row.target, case, None, now)
    if moves:
        states: Any = type(case.reservation.next_action)  # the enumeration of the reservation's model
        case = case.holding(with_fields(case.reservation, next_action=states(moves[-1])))
    return Step(case, moves=tuple(moves), enqueue=enqueue, dequeue=dequeue)


def _is_repeat(case: Case, event: events.Event) -> bool:
    """Return whether an event is a repetition, which changes nothing. Invalid reservations refuse them."""
    state = case.state
    match event:
        case events.Answered() | events.Retried() | events.PaymentReturned() | events.NodeLost() | events.NodeFound():
            return _is_known(case, event)
        case events.Proposed() | events.RevisionAnswered():
            return is_repeat(case, event)
        case events.FarmerSigned():
            late = [each.tid for each in case.terms.paid if not each.number]
            return event.tid in (*quorum(case, event.purpose).signed, *late)
        case _ if state is NextAction.invalid:
            return False
        case events.CustomerSigned():
            return bool(case.reservation.customer_signature)
        case events.Signed():
            return event.tid in quorum(case, event.purpose).signed
        case events.OperatorDeleted():
            return state in (NextAction.delete, NextAction.deleted)
        case events.ResultReported() if not is_deletion(event.result):
            return state is NextAction.deploy and keep_result(case, event, 0).case == case
        case events.Reported():
            reported = case.results().get((format_gwid(case.reservation.id, event.workload_id), event.node_id))
            return is_deletion(reported)
    return False


def _is_known(case: Case, event: events.Event) -> bool:
    """Return whether the terms of a reservation already record an event."""
    terms = case.terms
    match event:
        case events.Answered(Purpose.extend, answer):
            is_latest = answer.number == len(terms.requests) > 0 and event.until == terms.requests[-1].until
            return is_latest and answer.tid in (case.reservation.customer_tid, *quorum(case, Purpose.extend).signed)
        case events.Answered(purpose, answer):
            answers = terms.paid if purpose is Purpose.extend_paid else terms.declined
            return (answer.tid, answer.number) in [(each.tid, each.number) for each in answers]
        case events.Retried():
            return is_being_retried(case, event.workload_id)
        case events.PaymentReturned(farmer):
            repaid = [each.tid for each in terms.repaid] + [tid for tid, _ in terms.returned]
            return farmer in repaid and not repayments_of(case, farmer, 0)
        case events.NodeLost() | events.NodeFound():
            return (event.node_id in terms.lost) == isinstance(event, events.NodeLost)
    return False


def _fitting(case: Case, event: events.ResultReported, limit: int) -> events.ResultReported:
    """Refuse a report that makes all results too large. A deletion is accepted, without its text."""
    before = _size_of_results(case)
    after = _size_of_results(keep_result(case, event, 0).case)
    if after <= max(limit, before):
        return event
    if is_deletion(event.result):
        return with_fields(event, result=with_fields(event.result, message="", data_json="", signature=b""))
    message = f"the results of reservation {case.reservation.id} would have {after} bytes together; the most is {limit}"
    raise InputError(message, path="result")


def _size_of_results(case: Case) -> int:
    return sum(len(each.message.encode()) + len(each.data_json.encode()) for each in case.reservation.results)


def _impossible(case: Case, event: events.Event) -> str:
    """Return the message for an event without a row: the state, the event, and what the reservation waits for."""
    what: str = event.name
    if isinstance(event, events.ResultReported):
        what += f" with a result {'deleted' if is_deletion(event.result) else 'ok or error'}"
    if case.is_over:
        why = "it was deleted" if case.state is NextAction.deleted else what_ended(case)
        return f"ended, so {what} is not possible: {why}"
    return f"is in {case.state.name}, where {what} is not possible; it waits for {waits_for(case)}"


_SIGNED: dict[Purpose, Any] = {event.purpose: event for event in events.Signed.__subclasses__()}
_STEPS = (
    (Purpose.customer, Purpose.provision, Purpose.farmer),
    (Purpose.extend, Purpose.extend_paid),
    (Purpose.delete,),
    (Purpose.change, Purpose.change_paid),
)
"""The purposes of the signatures that are needed together, in order."""


def with_signature(case: Case, purpose: Purpose, tid: int, now: int, *, until: int = 0) -> Case:
    """Return a reservation as it would be with one more signature, or the same case if that changes nothing.

    ``until`` is the end that the customer requests in an extension. The number and the end to sign are those of the
    latest request in the returned case.

    Raises:
        Conflict: nobody can sign this now, or ``until`` is before the current end.
        PermissionDenied: this person cannot sign this.
        InputError: ``until`` is too far away.
    """
    requests = case.terms.requests
    signature = "?"
    if purpose is Purpose.customer and tid == case.reservation.customer_tid:
        return apply(case, events.CustomerSigned(signature), now).case
    if case.proposal and (purpose in _STEPS[3] or (purpose is Purpose.decline and case.growth)):
        answered = events.RevisionAnswered(purpose, Answer(tid, case.proposal.number, signature, now))
        return apply(case, answered, now).case
    if purpose in _STEPS[3]:
        raise refusal(case, "has no revision that waits for signatures")
    number = len(requests)
    if purpose is Purpose.extend and tid == case.reservation.customer_tid:
        if until == (requests[-1].until if quorum(case, Purpose.extend_paid).missing else case.ends):
            return case
        number += 1
    elif purpose is Purpose.customer or (purpose in _STEPS[1] and not requests):
        raise PermissionDenied(f"threebot {tid} cannot sign this for reservation {case.reservation.id}", path="as")
    answer = Answer(tid, number, signature, now)
    event = _SIGNED[purpose](tid, answer) if purpose in _SIGNED else events.Answered(purpose, answer, until)
    return apply(case, event, now).case


def as_deleted(case: Case, now: int, *, by_operator: bool) -> Case:
    """Return a reservation as it would be if its signers or the operator deleted it; unchanged if they cannot."""
    with suppress(Conflict):
        if by_operator:
            return apply(case, events.OperatorDeleted(), now).case
        while missing := quorum(case, Purpose.delete).missing:
            case = with_signature(case, Purpose.delete, missing[0], now)
    return case


def can_sign(case: Case, purpose: Purpose, now: int) -> tuple[int, ...]:
    """Return the threebot ids of those whose signature for a purpose would count now, even if enough have signed."""
    return tuple([tid for tid in signers_of(case, purpose) if _counts(case, purpose, tid, now)])


def _counts(case: Case, purpose: Purpose, tid: int, now: int) -> bool:
    try:
        return with_signature(case, purpose, tid, now) is not case
    except (Conflict, InputError, PermissionDenied):
        return False


def still_needed(case: Case, purpose: Purpose) -> Iterator[tuple[Purpose, Quorum]]:
    """Yield each quorum that still blocks the deployment, extension, revision or deletion of ``purpose``."""
    for steps in _STEPS:
        if purpose in steps and (quorum(case, steps[-1]).missing or (steps is _STEPS[3] and case.proposal)):
            yield from ((step, counted) for step in steps if (counted := quorum(case, step)).missing)
