"""Conditions and effects of the table of states, for payments, accept rules and refunds.

The first lines of the docstrings are printed on the page ``docs/reference/states.md``.
"""

from ...common.words import brief
from ..money._bills import MAX_WAIT
from ..money._due import awaited_farmers
from ..money._refunds import describe_debt, list_repayments, refunds_of, waive_refund
from ..reservation._enums import NextAction, Purpose
from ..reservation._quorum import quorum
from ..reservation._state import ReservationState, Transition, find_growth, with_fields
from ..reservation._terms import AutoAcceptance
from . import _events as events
from ._accept_rules import add_acceptance
from ._ending import drop_lost_nodes
from ._extending import list_lapsed_rows
from ._refusals import check_signer, make_conflict
from ._renewing import add_default_renewal

# Conditions


def is_awaited(case: ReservationState, event: events.Accepted, _now: int) -> bool:
    """The reservation waits for this farmer, whose rule accepts it."""
    return (event.acceptance.tid, event.acceptance.number) in awaited_farmers(case)


def is_credit_drawn(_case: ReservationState, event: events.Accepted, _now: int) -> bool:
    """The customer's balance covers what a rule started on credit."""
    return isinstance(event, events.CreditDrawn)


def is_credit_payment(case: ReservationState, event: events.ExtensionSigned | events.FarmerSigned, _now: int) -> bool:
    """A farmer confirms a payment for what a rule started on credit."""
    accepted = [(acceptance.tid, acceptance.number) for acceptance in case.terms.accepted]
    return (event.answer.tid, event.answer.number) in accepted and quorum(case, Purpose.farmer).reached


def is_late_payment(case: ReservationState, event: events.ExtensionSigned | events.FarmerSigned, _now: int) -> bool:
    """A farmer confirms a payment that no longer counts."""
    check_signer(case, event)
    return True


def is_declined(case: ReservationState, event: events.ExtensionSigned | events.RevisionAnswered, _now: int) -> bool:
    """A farmer declines the reservation."""
    check_signer(case, event)
    return event.answer.number == 0


def is_refund_due(case: ReservationState, event: events.PaymentReturned, now: int) -> bool:
    """The farmer was paid for time that did not run."""
    if not list_repayments(case, event.farmer_tid, now):
        raise make_conflict(case, f"has no payment that threebot {event.farmer_tid} has to return")
    owed = describe_debt(refunds_of(case), event.farmer_tid)
    if event.amount not in ("", owed):
        raise make_conflict(case, f"has a refund of {owed} now, not of {brief(event.amount)}; nothing is confirmed")
    return True


def has_hold_expired(case: ReservationState, _event: object, now: int) -> bool:
    """The reservation has been unpaid for `unpaid_hold`, seven days by default."""
    return case.holds and 0 < case.terms.holds_until <= now


# Effects


def deploy_workloads(case: ReservationState, event: events.FarmerSigned | events.Accepted, now: int) -> Transition:
    """Queue every workload; if the reservation has a price and waited for over an hour, move its end by that time."""
    case = add_waiting_time(case, events.compute_price_time(event, now, case.terms.lag))
    return Transition(case, enqueue=tuple([placement.row for placement in case.placements]))


def add_waiting_time(case: ReservationState, deployed: int) -> ReservationState:
    """Return a case whose paid time counts from its deployment."""
    waited = deployed - (case.terms.priced_from or case.reservation.epoch)
    return case.with_terms(delay=waited) if case.terms.prices and waited > MAX_WAIT else case


def record_acceptance(case: ReservationState, event: events.Accepted, _now: int) -> Transition:
    """Record that the farmer need not sign; an extension applies to the farmer's nodes at once."""
    accepted = add_acceptance(case, event.acceptance)
    if not case.growth:
        accepted = add_default_renewal(accepted, event.acceptance)
    return Transition(accepted, enqueue=list_lapsed_rows(case, event.acceptance.tid))


def draw_credit(case: ReservationState, event: events.CreditDrawn, _now: int) -> Transition:
    """Draw that payment from the balance."""
    new = event.acceptance

    def replace(accepted: tuple[AutoAcceptance, ...]) -> tuple[AutoAcceptance, ...]:
        return tuple([new if (old.tid, old.number) == (new.tid, new.number) else old for old in accepted])

    if growth := find_growth(case, event.revision):
        drawn = with_fields(growth, accepted=replace(growth.accepted))
        return Transition(case.changed(growths=tuple([drawn if old is growth else old for old in case.growths])))
    return Transition(add_default_renewal(case.with_terms(accepted=replace(case.terms.accepted)), new))


def settle_credit(case: ReservationState, event: events.ExtensionSigned | events.FarmerSigned, _now: int) -> Transition:
    """Record the payment, less what would be refunded."""
    if isinstance(event, events.FarmerSigned):
        signatures = [*case.reservation.signatures_farmer, with_fields(event.entry, tid=event.tid)]
        paid = case.with_reservation(with_fields(case.reservation, signatures_farmer=signatures))
    else:
        paid = case.with_terms(paid=(*case.terms.paid, event.answer))
    return Transition(waive_refund(paid, event.answer.tid, event.answer.number))


def record_late_payment(
    case: ReservationState, event: events.ExtensionSigned | events.FarmerSigned, _now: int
) -> Transition:
    """Record the payment, which has to be refunded."""
    return Transition(case.with_terms(paid=(*case.terms.paid, with_fields(event.answer, is_late=True))))


def record_decline(case: ReservationState, event: events.ExtensionSigned, _now: int) -> Transition:
    """Record that the farmer declined, and why."""
    return Transition(case.with_terms(declined=(*case.terms.declined, event.answer)))


def record_refund(case: ReservationState, event: events.PaymentReturned, now: int) -> Transition:
    """Record that the customer confirmed a refund, and delete the workloads on the farmer's lost nodes."""
    farmer = event.farmer_tid
    repayments = list_repayments(case, farmer, event.epoch or now)
    after = case.with_terms(repaid=(*case.terms.repaid, *repayments))
    if case.state is NextAction.deploy and farmer in case.running_farmers():
        return drop_lost_nodes(after, farmer, now)
    return Transition(after)


def release_hold(case: ReservationState, _event: object, _now: int) -> Transition:
    """Release the capacity, names and ports of the reservation."""
    return Transition(case.with_terms(is_released=True))
