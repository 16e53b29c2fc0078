"""Conditions and effects of the table of states, for payments, accept rules and refunds.

The first lines of the docstrings are printed on the page ``docs/states.md``.
"""

from ..money._bills import MAX_WAIT
from ..money._due import awaited_farmers
from ..money._refunds import repayments_of, with_waived
from ..reservation._case import Case, Step, with_fields
from ..reservation._enums import NextAction, Purpose
from ..reservation._quorum import quorum
from . import _events as events
from ._accept_rules import with_acceptance
from ._ending import drop_lost_nodes
from ._refusals import check_signer, refusal

# Conditions


def is_awaited(case: Case, event: events.Accepted, _now: int) -> bool:
    """It waits for this farmer, whose rule accepts it."""
    return (event.acceptance.tid, event.acceptance.number) in awaited_farmers(case)


def pays_credit(case: Case, event: events.Answered | events.FarmerSigned, _now: int) -> bool:
    """A farmer confirms a payment for what a rule started on credit."""
    accepted = [(each.tid, each.number) for each in case.terms.accepted]
    return (event.answer.tid, event.answer.number) in accepted and quorum(case, Purpose.farmer).reached


def pays_too_late(case: Case, event: events.Answered | events.FarmerSigned, _now: int) -> bool:
    """A farmer confirms a payment that no longer counts."""
    check_signer(case, event)
    return True


def is_declined(case: Case, event: events.Answered | events.RevisionAnswered, _now: int) -> bool:
    """A farmer declines the reservation."""
    check_signer(case, event)
    return event.answer.number == 0


def has_payments(case: Case, event: events.PaymentReturned, now: int) -> bool:
    """The farmer was paid for time that did not run."""
    if not repayments_of(case, event.farmer_tid, now):
        raise refusal(case, f"has no payment that threebot {event.farmer_tid} has to return")
    return True


def hold_ends(case: Case, _event: object, now: int) -> bool:
    """It has been unpaid for `unpaid_hold`, seven days by default."""
    return case.holds and 0 < case.terms.holds_until <= now


# Effects


def run_all(case: Case, event: events.FarmerSigned | events.Accepted, now: int) -> Step:
    """Queue every workload; if it has a price and waited for over an hour, its end moves by that time."""
    terms = case.terms
    now = events.priced_time(event, now, case.terms.lag)
    if terms.prices and (waited := now - (terms.priced or case.reservation.epoch)) > MAX_WAIT:
        case = case.agreed_on(delay=waited)
    return Step(case, enqueue=tuple([each.row for each in case.placements]))


def accept(case: Case, event: events.Accepted, _now: int) -> Step:
    """The farmer need not sign; an extension applies to the farmer's nodes at once."""
    return Step(with_acceptance(case, event.acceptance))


def settle_credit(case: Case, event: events.Answered | events.FarmerSigned, _now: int) -> Step:
    """Keep the payment, less what would be refunded."""
    if isinstance(event, events.FarmerSigned):
        signatures = [*case.reservation.signatures_farmer, with_fields(event.entry, tid=event.tid)]
        paid = case.holding(with_fields(case.reservation, signatures_farmer=signatures))
    else:
        paid = case.agreed_on(paid=(*case.terms.paid, event.answer))
    return Step(with_waived(paid, event.answer.tid, event.answer.number))


def keep_late_payment(case: Case, event: events.Answered | events.FarmerSigned, _now: int) -> Step:
    """Keep the payment, which has to be refunded."""
    return Step(case.agreed_on(paid=(*case.terms.paid, with_fields(event.answer, is_late=True))))


def keep_reason(case: Case, event: events.Answered, _now: int) -> Step:
    """Keep the reason."""
    return Step(case.agreed_on(declined=(*case.terms.declined, event.answer)))


def note_return(case: Case, event: events.PaymentReturned, now: int) -> Step:
    """Keep the refund; delete everything on the farmer's lost nodes."""
    farmer = event.farmer_tid
    after = case.agreed_on(repaid=(*case.terms.repaid, *repayments_of(case, farmer, event.epoch or now)))
    is_running = case.state is NextAction.deploy and farmer in case.running_farmers()
    return drop_lost_nodes(after, farmer, now) if is_running else Step(after)


def release(case: Case, _event: object, _now: int) -> Step:
    """Release its capacity, names and ports."""
    return Step(case.agreed_on(is_released=True))
