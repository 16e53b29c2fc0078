"""What a reservation bought from each farm: a bill for itself, for each extension, and for each revision that grows.

A bill covers one period on some nodes. `_refunds` computes how much of it is owed back.
"""

from collections.abc import Iterable, Iterator, Mapping
from decimal import Decimal
from enum import StrEnum
from typing import NamedTuple

import msgspec

from ..reservation._enums import Purpose
from ..reservation._quorum import quorum
from ..reservation._state import ReservationState
from ..reservation._suspensions import sum_added_time
from ..reservation._terms import Approval, CapacityIncrease, Price
from ._due import price_extension
from ._prices import has_price, split_price_by_node
from ._shares import sum_share_rates

MAX_WAIT = 3600
"""The seconds that paid time can wait for its deployment. The customer is compensated for a longer wait."""

ACCEPTED_AS_PREPAID = "accepted_as_prepaid"
"""The kind of acceptance that draws on a balance."""

_WHOLE = f"{1:.15f}"  # stands for the amount at a farm without prices, so that each second has its share of it


class PaymentState(StrEnum):
    """The state of a payment to a farmer: due, paid, on credit, free or prepaid."""

    due = "due"  # the reservation, extension or revision waits for it
    paid = "paid"  # its farmer has confirmed it
    credit = "credit"  # it is not confirmed, but its farmer trusts the customer, and the time counts
    free = "free"  # there is nothing to pay
    prepaid = "prepaid"  # it is drawn from the customer's balance at its farmer


class BillingPeriod(msgspec.Struct, frozen=True):
    """The time that a reservation, an extension or a revision buys from one farmer."""

    farmer: int
    number: int  # of the extension; 0 for the reservation itself, and for added capacity
    revision: int  # that added the capacity; 0 for the reservation itself, and for an extension
    state: PaymentState
    begins: int
    ends: int
    confirmed: int  # when the farmer confirmed the payment; 0 if she has not
    void: str  # why it buys nothing; empty if it counts
    waited: int = 0  # the seconds at its beginning for which it did not run yet


class Bill(NamedTuple):
    """The price of one billing period of a reservation at one farm."""

    period: BillingPeriod
    price: Price
    rates: Mapping[str, Decimal]  # by node


def list_bills(case: ReservationState) -> list[Bill]:
    """Return the bills of a reservation and its extensions, oldest first, and then those of its revisions."""
    bills = sorted(_iter_time_bills(case), key=lambda bill: bill.period.number)
    for growth in case.growths:
        bills += _iter_growth_bills(case, growth)
    return bills


def _iter_time_bills(case: ReservationState) -> Iterator[Bill]:
    """Yield the bills of the reservation itself and of its extensions."""
    for period in _iter_periods(case):
        farmer = period.farmer
        nodes = case.nodes_of(period.farmer)
        if period.number:
            request = case.terms.requests[period.number - 1]
            seconds = period.ends - period.begins
            priced = list(price_extension(case, farmer, seconds, request.without, request.shares))
            nodes -= {*request.without}
        else:
            priced = [
                (price, split_price_by_node(case, price)) for price in case.terms.prices if price.farmer_tid == farmer
            ]
        for price, rates in priced:
            yield Bill(period, price, rates)
        if not priced:
            is_free = has_price(case.terms.prices, farmer) or farmer in case.terms.free
            yield _make_unpriced_bill(period, nodes, is_free=is_free)


def _iter_periods(case: ReservationState) -> Iterator[BillingPeriod]:
    """Yield the periods of the reservation and its extensions that are paid, on credit or due, farmer by farmer."""
    terms = case.terms
    signed_at = {signature.tid: signature.epoch for signature in case.reservation.signatures_farmer}
    answers = {(answer.tid, answer.number): answer for answer in terms.paid}
    accepted = {(acceptance.tid, acceptance.number): acceptance.rule for acceptance in terms.accepted}
    never_ran = case.is_over and not quorum(case, Purpose.farmer).reached
    asked = quorum(case, Purpose.extend_paid).missing if terms.requests else ()
    ends = [case.first_end, *[request.until for request in terms.requests]]
    for farmer in case.farmers:
        begins = (terms.priced_from or case.reservation.epoch) + terms.delay
        for number, until in enumerate(ends):
            if terms.suspensions:
                begins += sum_added_time(case, farmer, number)
            if number == 0:
                confirmed = signed_at.get(farmer)
                is_due = not case.is_over
            else:
                confirmed = None
                is_due = farmer in asked and number == len(terms.requests)
            answer = answers.get((farmer, number))
            if answer:
                confirmed = answer.epoch
            rule = "" if never_ran else accepted.get((farmer, number), "")
            state = _decide_state(is_paid=confirmed is not None, rule=rule, is_due=is_due)
            if state is None:
                continue
            void = _explain_void_payment(answer, never_ran=never_ran)
            yield BillingPeriod(farmer, number, 0, state, begins, max(until, begins), confirmed or 0, void)
            if not void:
                begins = until


def _explain_void_payment(answer: Approval | None, *, never_ran: bool) -> str:
    """Return why the payment of a reservation or an extension buys nothing; empty if it counts."""
    if answer and answer.is_late:
        return "it was paid too late"
    if never_ran:
        return "it was never deployed"
    return ""


def _iter_growth_bills(case: ReservationState, growth: CapacityIncrease) -> Iterator[Bill]:
    """Yield the bills of the capacity that a revision adds. Its end cannot move, so the time it waited is refunded."""
    is_waiting = growth is case.growth
    answers = {answer.tid: answer for answer in growth.paid}
    void = "" if growth.since or is_waiting else "its revision never counted"
    accepted = {acceptance.tid: acceptance.rule for acceptance in growth.accepted}
    delay = growth.since - growth.begins
    waited = delay if delay > MAX_WAIT else 0
    for farmer, end in growth.ends.items():
        answer = answers.get(farmer)
        rule = "" if void else accepted.get(farmer, "")
        state = _decide_state(is_paid=answer is not None, rule=rule, is_due=is_waiting)
        if state is None:
            continue
        period = BillingPeriod(
            farmer=farmer,
            number=0,
            revision=growth.revision,
            state=state,
            begins=growth.begins,
            ends=max(end, growth.begins),
            confirmed=answer.epoch if answer else 0,
            void=void,
            waited=waited,
        )
        prices = [price for price in growth.prices if price.farmer_tid == farmer]
        for price in prices:
            yield Bill(period, price, sum_share_rates(growth.shares, price.farm_id))
        if not prices:
            nodes = case.nodes_of(farmer) & set(growth.shares)
            yield _make_unpriced_bill(period, nodes, is_free=farmer in growth.free)


def _decide_state(*, is_paid: bool, rule: str, is_due: bool) -> PaymentState | None:
    """Return the state of a payment; None if it was not made, and nobody asks for it any more."""
    if is_paid:
        return PaymentState.paid
    if rule == ACCEPTED_AS_PREPAID:
        return PaymentState.prepaid
    if rule:
        return PaymentState.credit
    return PaymentState.due if is_due else None


def _make_unpriced_bill(period: BillingPeriod, nodes: Iterable[str], *, is_free: bool) -> Bill:
    """Return the bill of a period that is free, or whose price was agreed elsewhere. All nodes weigh the same."""
    if is_free:
        period = msgspec.structs.replace(period, state=PaymentState.free)
    price = Price(farm_id=0, farmer_tid=period.farmer, amount=_WHOLE, currency="", account="", monthly="")
    return Bill(period, price, dict.fromkeys(nodes, Decimal(1)))
