"""What the payments of a reservation add to the earnings of farms (``docs/prices.md``, "See what you have earned")."""

from collections.abc import Iterator
from decimal import Decimal
from typing import NamedTuple

from ..reservation._enums import NextAction
from ..reservation._state import ReservationState
from ._bills import PaymentState, list_bills
from ._payments import Payment, build_payment


class Posting(NamedTuple):
    """An entry in the ledger of a farm's earnings: an amount at a time. It does not depend on the present time."""

    farm_id: int
    farmer_tid: int
    time: int
    currency: str
    column: str  # received, returned, owed or credit
    amount: Decimal


def list_booked_payments(case: ReservationState, now: int) -> list[Payment]:
    """Return the payments that count for earnings: those with a price that are confirmed, or on credit."""
    if case.state < NextAction.pay:
        return []
    unbooked = (PaymentState.due, PaymentState.prepaid)  # the money of a draw has counted as a deposit
    bills = [bill for bill in list_bills(case) if bill.price.farm_id and bill.period.state not in unbooked]
    return [build_payment(case, bill, now) for bill in bills]


def get_booking_time(payment: Payment) -> int:
    """Return when a payment was confirmed, or began on credit."""
    return payment.confirmed or payment.begins


def list_postings(case: ReservationState) -> list[Posting]:
    """Return all that a reservation adds to the earnings of its farms."""
    return [
        Posting(payment.farm_id, payment.farmer_tid, time, payment.currency, column, Decimal(amount))
        for payment in list_booked_payments(case, now=0)
        for time, column, amount in _iter_amounts(case, payment)
    ]


def _iter_amounts(case: ReservationState, payment: Payment) -> Iterator[tuple[int, str, str]]:
    """Yield the time, the column and the amount of each posting of a payment."""
    booked = get_booking_time(payment)
    if payment.state is PaymentState.credit:
        yield booked, "credit", payment.amount
        return
    yield booked, "received", payment.amount
    yield booked, "owed", payment.owed
    has_undated_refund = (payment.farmer_tid, payment.number) in case.terms.old_refunds and not payment.revision
    if has_undated_refund:
        yield booked, "returned", payment.returned
    key = payment.farmer_tid, payment.number, payment.revision, payment.farm_id
    for repayment in case.terms.repaid:
        if repayment.epoch and (repayment.tid, repayment.number, repayment.revision, repayment.farm_id) == key:
            yield repayment.epoch, "returned", repayment.amount
