"""What a reservation bought from each farm: a bill for itself, for each extension, and for each revision that grows.

A bill covers one period on some nodes. `_refunds` computes how much of it is owed back.
"""

from collections.abc import Iterable, Iterator, Mapping
from decimal import Decimal
from enum import StrEnum
from typing import NamedTuple

from ..reservation._case import Case
from ..reservation._enums import Purpose
from ..reservation._quorum import quorum
from ..reservation._terms import Growth, Price
from ._due import extension_bills
from ._prices import node_rates
from ._shares import rates_in

MAX_WAIT = 3600
"""The seconds that paid time can wait for its deployment. The customer is compensated for a longer wait."""

_WHOLE = f"{1:.15f}"  # stands for the amount at a farm without prices, so that each second has its share of it


class PaymentState(StrEnum):
    """Whether a payment was made."""

    due = "due"  # the reservation, extension or revision waits for it
    paid = "paid"  # its farmer has confirmed it
    credit = "credit"  # it is not confirmed, but its farmer trusts the customer, and the time counts
    free = "free"  # there is nothing to pay


class Period(NamedTuple):
    """The time that a reservation, an extension or a revision buys from one farmer."""

    farmer: int
    number: int
    revision: int
    state: PaymentState
    begins: int
    ends: int
    confirmed: int
    void: str  # why it buys nothing; empty if it counts
    waited: int = 0  # the seconds at its beginning for which it did not run yet


class Bill(NamedTuple):
    """The price of a period at one farm."""

    period: Period
    price: Price
    rates: Mapping[str, Decimal]  # by node


def bills_of(case: Case) -> list[Bill]:
    """Return the bills of a reservation and its extensions, oldest first, and then those of its revisions."""
    bills = sorted(_time_bills(case), key=lambda each: each.period.number)
    for growth in case.growths:
        bills += _growth_bills(case, growth)
    return bills


def _time_bills(case: Case) -> Iterator[Bill]:
    """Yield the bills of the reservation itself and of its extensions."""
    for period in _periods(case):
        farmer = period.farmer
        nodes = case.nodes_of(period.farmer)
        if period.number:
            request = case.terms.requests[period.number - 1]
            seconds = period.ends - period.begins
            priced = list(extension_bills(case, farmer, seconds, request.without, request.shares))
            nodes -= {*request.without}
        else:
            priced = [(each, node_rates(case, each)) for each in case.terms.prices if each.farmer_tid == farmer]
        yield from (Bill(period, price, rates) for price, rates in priced)
        if not priced:
            has_prices = any(each.farmer_tid == farmer for each in case.terms.prices)
            yield _without_price(period, nodes, is_free=has_prices or farmer in case.terms.free)


def _periods(case: Case) -> Iterator[Period]:
    terms = case.terms
    signed = {each.tid: each.epoch for each in case.reservation.signatures_farmer}
    answers = {(each.tid, each.number): each for each in terms.paid}
    accepted = {(each.tid, each.number) for each in terms.accepted}
    never_ran = case.is_over and not quorum(case, Purpose.farmer).reached
    asked = quorum(case, Purpose.extend_paid).missing if terms.requests else ()
    for farmer in case.farmers:
        begins = (terms.priced or case.reservation.epoch) + terms.delay
        for number, until in enumerate([case.first_end, *[each.until for each in terms.requests]]):
            answer = answers.get((farmer, number))
            is_accepted = (farmer, number) in accepted and not never_ran
            confirmed = answer.epoch if answer else None if number else signed.get(farmer)
            is_due = farmer in asked and number == len(terms.requests) if number else not case.is_over
            if state := _state(is_paid=confirmed is not None, is_accepted=is_accepted, is_due=is_due):
                void = "it was paid too late" if answer and answer.is_late else "it was never deployed" * never_ran
                yield Period(farmer, number, 0, state, begins, max(until, begins), confirmed or 0, void)
                begins = begins if void else until


def _growth_bills(case: Case, growth: Growth) -> Iterator[Bill]:
    """Yield the bills of the capacity that a revision adds. Its end cannot move, so the time it waited is refunded."""
    is_waiting = growth is case.growth
    answers = {each.tid: each for each in growth.paid}
    void = "" if growth.since or is_waiting else "its revision never counted"
    waited = growth.since - growth.begins if growth.since - growth.begins > MAX_WAIT else 0
    for farmer, end in growth.ends.items():
        answer = answers.get(farmer)
        is_accepted = not void and any(each.tid == farmer for each in growth.accepted)
        if state := _state(is_paid=answer is not None, is_accepted=is_accepted, is_due=is_waiting):
            times = growth.begins, max(end, growth.begins), answer.epoch if answer else 0
            period = Period(farmer, 0, growth.revision, state, *times, void, waited)
            prices = [each for each in growth.prices if each.farmer_tid == farmer]
            yield from (Bill(period, each, rates_in(growth.shares, each.farm_id)) for each in prices)
            if not prices:
                yield _without_price(period, case.nodes_of(farmer) & {*growth.shares}, is_free=farmer in growth.free)


def _state(*, is_paid: bool, is_accepted: bool, is_due: bool) -> PaymentState | None:
    """Return the state of a payment; None if it was not made, and nobody asks for it any more."""
    if is_paid:
        return PaymentState.paid
    if is_accepted:
        return PaymentState.credit
    return PaymentState.due if is_due else None


def _without_price(period: Period, nodes: Iterable[str], *, is_free: bool) -> Bill:
    period = period._replace(state=PaymentState.free) if is_free else period
    return Bill(period, Price(0, period.farmer, _WHOLE, "", "", ""), dict.fromkeys(nodes, Decimal(1)))
