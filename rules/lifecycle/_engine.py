"""Applies events to a reservation by the table of states. Also previews what a signature would change."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache
from typing import Any

from ...common.words import moment
from ...errors import Conflict, InputError, PermissionDenied
from ...models.documents import Reservation
from ..money._refunds import list_repayments
from ..reservation._enums import NextAction, Purpose
from ..reservation._formats import format_gwid
from ..reservation._options import Options
from ..reservation._quorum import Quorum, quorum, signers_of
from ..reservation._settings import Settings
from ..reservation._state import Placement, QueueRow, ReservationState, Transition, is_deletion, with_fields
from ..reservation._terms import Approval, Terms
from . import _events as events
from ._refusals import make_conflict
from ._renewing import get_renewal, is_repeated_answer
from ._retrying import is_being_retried
from ._revising import is_repeated_revision
from ._states import TABLE, TransitionRow, next_deadline, record_result
from ._suspending import is_repeated_decision
from ._tasks import explain_invalid_state, waits_for

_RECORDED = (
    events.ExtensionSigned,
    events.Retried,
    events.PaymentReturned,
    events.NodeLost,
    events.NodeFound,
    events.NodePaused,
    events.CustomerRefused,
    events.Suspended,
    events.Resumed,
)
"""The events whose repetition `_is_recorded` recognises."""


def open_case(
    reservation: Reservation,
    *,
    farmers: Sequence[int],
    placements: Sequence[Placement],
    customer_signed: bool,
    terms: Terms = Terms(),  # noqa: B008 - it is frozen
    options: Options = (),
) -> Transition:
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
    case = ReservationState(clean, tuple(farmers), tuple(placements), terms=terms, options=options)
    event = events.Registered(customer_signed)
    return _apply_rows(case, _find_row(None, case, event, 0), event, 0)


def apply(
    case: ReservationState,
    event: events.ReservationEvent,
    now: int,
    settings: Settings = Settings(),  # noqa: B008 - it is frozen
) -> Transition:
    """Apply an event to a reservation, and return the result. The case itself does not change.

    The caller has verified signatures, and found the reporting node. Repeating an event changes nothing, and neither
    does `DeadlinePassed` before a deadline is due.

    Raises:
        Conflict: the state does not allow it, or a deadline of the reservation has passed.
        PermissionDenied: the signer or the node may not do this.
        InputError: the results of the reservation would be too large.
    """
    if not isinstance(event, events.DeadlinePassed):
        deadline = next_deadline(case)
        if 0 < deadline <= now:
            raise make_conflict(case, f"expired at {moment(deadline)}: this comes too late")
        if _is_repeat(case, event):
            return Transition(case, changed=False)
    row = _find_row(case.state, case, event, now)
    if row is None and isinstance(event, events.DeadlinePassed):
        return Transition(case, changed=False)
    if row is None:
        raise make_conflict(case, _explain_conflict(case, event))
    if isinstance(event, events.ResultReported):
        event = _limit_result(case, event, settings.maximum_results_bytes)
    latest = now + settings.maximum_duration
    if isinstance(event, events.ExtensionSigned) and event.purpose is Purpose.extend and event.until > latest:
        raise InputError(f"{moment(event.until)} is too far away: the latest is {moment(latest)}", path="until")
    return _apply_rows(case, row, event, now)


def _find_row(
    state: NextAction | None, case: ReservationState, event: events.ReservationEvent | None, now: int
) -> TransitionRow | None:
    """Return the first row of the table that applies to an event; without an event, the one that applies at once."""
    for row in _select_rows(state, event.name if event else "at once"):
        if row.when(case, event, now):
            return row
    return None


@cache
def _select_rows(state: NextAction | None, trigger: str) -> list[TransitionRow]:
    """Return the rows of the table for a state and the name of an event, in their order."""
    return [row for row in TABLE if row.state is state and row.trigger == trigger]


def _apply_rows(
    case: ReservationState, row: TransitionRow | None, event: events.ReservationEvent, now: int
) -> Transition:
    """Apply a row, then every row that applies at once, and return all their effects."""
    moves: list[NextAction] = []
    enqueue: tuple[QueueRow, ...] = ()
    dequeue: tuple[QueueRow, ...] = ()
    while row is not None:
        step = row.does(case, event, now)
        case = step.case
        enqueue += step.enqueue
        dequeue = (*[queued for queued in dequeue if queued not in step.enqueue], *step.dequeue)  # the later row wins
        if row.target is not row.state:
            moves.append(row.target)
        row = _find_row(row.target, case, None, now)
    if moves:
        states: Any = type(case.reservation.next_action)  # the enumeration of the reservation's model
        case = case.with_reservation(with_fields(case.reservation, next_action=states(moves[-1])))
    return Transition(case, moves=tuple(moves), enqueue=enqueue, dequeue=dequeue)


def _is_repeat(case: ReservationState, event: events.ReservationEvent) -> bool:
    """Return whether an event is a repetition, which changes nothing. Invalid reservations refuse them."""
    state = case.state
    match event:
        case _ if isinstance(event, _RECORDED):
            return _is_recorded(case, event)
        case events.Proposed() | events.RevisionAnswered():
            return is_repeated_revision(case, event)
        case events.FarmerSigned():
            late = [answer.tid for answer in case.terms.paid if not answer.number]
            return event.tid in (*quorum(case, event.purpose).signed, *late)
        case _ if state is NextAction.invalid:
            return False
        case events.CustomerSigned():
            return bool(case.reservation.customer_signature)
        case events.SignatureEvent():
            return event.tid in quorum(case, event.purpose).signed
        case events.OperatorDeleted():
            return state in (NextAction.delete, NextAction.deleted)
        case events.ResultReported() if not is_deletion(event.result):
            return state is NextAction.deploy and record_result(case, event, 0).case == case
        case events.Reported():
            reported = case.results().get((format_gwid(case.reservation.id, event.workload_id), event.node_id))
            return is_deletion(reported)
    return False


def _is_recorded(case: ReservationState, event: events.ReservationEvent) -> bool:
    """Return whether the terms of a reservation already record an event."""
    terms = case.terms
    match event:
        case events.ExtensionSigned(Purpose.extend, answer):
            if not terms.requests or answer.number != len(terms.requests) or event.until != terms.requests[-1].until:
                return False
            return answer.tid == case.reservation.customer_tid or answer.tid in quorum(case, Purpose.extend).signed
        case events.ExtensionSigned() if is_repeated_answer(case, event):
            return True
        case events.ExtensionSigned(Purpose.extend_paid | Purpose.decline as purpose, answer):
            answers = terms.paid if purpose is Purpose.extend_paid else terms.declined
            return any(earlier.tid == answer.tid and earlier.number == answer.number for earlier in answers)
        case events.Retried():
            return is_being_retried(case, event.workload_id)
        case events.PaymentReturned(farmer):
            repaid = [repayment.tid for repayment in terms.repaid] + [tid for tid, _ in terms.old_refunds]
            return farmer in repaid and not list_repayments(case, farmer, 0)
        case events.Suspended() | events.Resumed() | events.NodePaused() | events.CustomerRefused():
            return is_repeated_decision(case, event)
        case events.NodeLost():
            return event.node_id in terms.lost_nodes
        case events.NodeFound():
            return event.node_id not in terms.lost_nodes
    return False


def _limit_result(case: ReservationState, event: events.ResultReported, limit: int) -> events.ResultReported:
    """Return a report as it can be stored; refuse it if all results exceed ``limit``. A deletion loses its text."""
    after = _measure_results(record_result(case, event, 0).case)
    if after <= limit or after <= _measure_results(case):
        return event
    if is_deletion(event.result):
        return with_fields(event, result=with_fields(event.result, message="", data_json="", signature=b""))
    message = f"the results of reservation {case.reservation.id} would have {after} bytes together; the most is {limit}"
    raise InputError(message, path="result")


def _measure_results(case: ReservationState) -> int:
    """Return the size in bytes of the messages and data of all results."""
    return sum(len(result.message.encode()) + len(result.data_json.encode()) for result in case.reservation.results)


def _explain_conflict(case: ReservationState, event: events.ReservationEvent) -> str:
    """Return the message for an event without a row: the state, the event, and what the reservation waits for."""
    what: str = event.name
    if isinstance(event, events.ResultReported):
        what += f" with a result {'deleted' if is_deletion(event.result) else 'ok or error'}"
    if case.is_over:
        why = "it was deleted" if case.state is NextAction.deleted else explain_invalid_state(case)
        return f"ended, so {what} is not possible: {why}"
    return f"is in {case.state.name}, where {what} is not possible; it waits for {waits_for(case)}"


_SIGNED: dict[Purpose, Any] = {event.purpose: event for event in events.SignatureEvent.__subclasses__()}
_DEPLOYMENT = (Purpose.customer, Purpose.provision, Purpose.farmer)
_EXTENSION = (Purpose.extend, Purpose.extend_paid)
_DELETION = (Purpose.delete,)
_REVISION = (Purpose.change, Purpose.change_paid)
_PROCEDURES = (_DEPLOYMENT, _EXTENSION, _DELETION, _REVISION)
"""The purposes of the signatures that are needed together, in order."""


def with_signature(case: ReservationState, purpose: Purpose, tid: int, now: int, *, until: int = 0) -> ReservationState:
    """Return a reservation as it would be with one more signature, or the same case if that changes nothing.

    ``until`` is the end that the customer requests in an extension. The number and the end to sign are those of the
    latest request in the returned case.

    Raises:
        Conflict: nobody can sign this now, or ``until`` is before the current end.
        PermissionDenied: this person cannot sign this.
        InputError: ``until`` is too far away.
    """
    requests = case.terms.requests
    signature = "?"  # a placeholder: `apply` verifies nothing
    if purpose is Purpose.customer and tid == case.reservation.customer_tid:
        return apply(case, events.CustomerSigned(signature), now).case
    if purpose in (Purpose.suspend, Purpose.resume):
        raise make_conflict(case, f"waits for no signature to {purpose} it")
    declines_growth = purpose is Purpose.decline and case.growth is not None
    if case.proposal and (purpose in _REVISION or declines_growth):
        answered = events.RevisionAnswered(purpose, Approval(tid, case.proposal.number, signature, now))
        return apply(case, answered, now).case
    if purpose in _REVISION:
        raise make_conflict(case, "has no revision that waits for signatures")
    number = len(requests)
    if purpose is Purpose.extend and tid == case.reservation.customer_tid:
        requested_end = requests[-1].until if quorum(case, Purpose.extend_paid).missing else case.ends
        if until == requested_end:
            return case
        number += 1
    elif purpose is Purpose.renew:
        earlier = get_renewal(case).consents.get(tid)
        number = earlier.number + 1 if earlier else 1
    elif purpose is Purpose.customer or (purpose in _EXTENSION and not requests):
        raise PermissionDenied(f"threebot {tid} cannot sign this for reservation {case.reservation.id}", path="as")
    answer = Approval(tid, number, signature, now)
    event = _SIGNED[purpose](tid, answer) if purpose in _SIGNED else events.ExtensionSigned(purpose, answer, until)
    return apply(case, event, now).case


def as_deleted(case: ReservationState, now: int, *, by_operator: bool) -> ReservationState:
    """Return a reservation as it would be if its signers or the operator deleted it; unchanged if they cannot."""
    with suppress(Conflict):
        if by_operator:
            return apply(case, events.OperatorDeleted(), now).case
        while missing := quorum(case, Purpose.delete).missing:
            case = with_signature(case, Purpose.delete, missing[0], now)
    return case


def can_sign(case: ReservationState, purpose: Purpose, now: int) -> tuple[int, ...]:
    """Return the threebot ids of those whose signature for a purpose would count now, even if enough have signed."""
    return tuple([tid for tid in signers_of(case, purpose) if _would_signature_count(case, purpose, tid, now)])


def _would_signature_count(case: ReservationState, purpose: Purpose, tid: int, now: int) -> bool:
    """Return whether a person's signature would be accepted now, and would change the reservation."""
    try:
        return with_signature(case, purpose, tid, now) is not case
    except Conflict, InputError, PermissionDenied:
        return False


def still_needed(case: ReservationState, purpose: Purpose) -> Iterator[tuple[Purpose, Quorum]]:
    """Yield each quorum that still blocks the deployment, extension, revision or deletion of ``purpose``."""
    for procedure in _PROCEDURES:
        if purpose not in procedure:
            continue
        is_waiting_revision = procedure is _REVISION and case.proposal is not None
        if is_waiting_revision or quorum(case, procedure[-1]).missing:
            for step in procedure:
                counted = quorum(case, step)
                if counted.missing:
                    yield step, counted
