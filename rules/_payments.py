"""The payments of a reservation, and what became of each (``docs/money.md``, "Refunds").

A payment buys the time between two moments on some nodes. Each part of it has run, is still to run, was given up by the
customer, or is owed to the customer. All sums are computed in the smallest unit of the currency, so they add up.
"""

from collections.abc import Iterator, Mapping
from decimal import Decimal
from enum import StrEnum
from fractions import Fraction
from math import floor
from typing import NamedTuple

import msgspec

from ._case import Case, Price, Repayment
from ._enums import NextAction, Purpose
from ._prices import added_price, digits_of, is_free, node_rates
from ._quorum import quorum

_WHOLE = f"{1:.15f}"  # stands for the amount at a farm without prices, so that each second has its share of it


class PaymentState(StrEnum):
    """Whether a payment was made."""

    due = "due"  # the reservation or its later end waits for it
    paid = "paid"  # its farmer has confirmed it
    credit = "credit"  # it is not confirmed, but its farmer trusts the customer, and the time counts
    free = "free"  # there is nothing to pay


class Payment(msgspec.Struct, frozen=True, kw_only=True):
    """What the order or an extension costs at one farm. Amounts are decimal numbers; empty where there is no price.

    Once it is paid, ``ran``, ``remaining``, ``forfeited``, ``owed`` and ``returned`` add up to ``amount``.
    """

    farm_id: int = 0  # 0 without a price
    farmer_tid: int
    number: int  # of the request for a later end; 0 for the order itself
    state: PaymentState
    reference: str = ""  # what to write beside it, as ``order 7 extension 2``
    account: str = ""
    currency: str = ""
    amount: str = ""
    begins: int  # the time that it buys, in seconds since 1970
    ends: int
    confirmed: int = 0  # when its farmer confirmed it
    ran: str = ""
    remaining: str = ""  # for what is still to run
    forfeited: str = ""  # for what the customer or her signers deleted before its end
    owed: str = ""  # what the farmer has to return
    returned: str = ""  # what the customer has back


class Refund(msgspec.Struct, frozen=True):
    """What the customer should get back of a confirmed payment."""

    farmer_tid: int
    number: int  # of the request that was paid; 0 for the order itself
    reason: str
    amount: str  # as ``12.50 EUR``; empty if the farm had no prices


class _Period(NamedTuple):
    """The time that is ordered from one farmer, by the order or by an extension."""

    farmer: int
    number: int
    state: PaymentState
    begins: int
    ends: int
    confirmed: int
    void: str  # why it buys nothing; empty if it counts
    without: tuple[str, ...] = ()  # the nodes that it is not for


class _Bill(NamedTuple):
    """The price of a period at one farm."""

    period: _Period
    price: Price
    rates: Mapping[str, Decimal]  # by node


class _Parts(NamedTuple):
    """A bill in the smallest unit of its currency."""

    ran: int
    remaining: int
    forfeited: int
    owed: int
    returned: int
    reasons: tuple[str, ...]  # why something is owed


def payments_of(case: Case, now: int) -> tuple[Payment, ...]:
    """Return the payments of a reservation, oldest first: those that were made, and those that are asked for."""
    return tuple([_payment(case, bill, now) for bill in _bills(case)])


def reference_of(case: Case, price: Price, number: int) -> str:
    """Return the text that tells a payment from all others; empty before the reservation has an id."""
    is_one_of_several = sum(each.farmer_tid == price.farmer_tid for each in case.terms.prices) > 1
    extension, farm = f" extension {number}" * bool(number), f" farm {price.farm_id}" * is_one_of_several
    return f"order {case.reservation.id}{extension}{farm}" if case.reservation.id else ""


def refunds_of(case: Case) -> tuple[Refund, ...]:
    """Return what farmers owe: the price of the time that did not run, unless the customer gave it up."""
    found = dict[tuple[int, int], tuple[dict[str, None], list[str]]]()
    for bill, parts in _debts(case):
        reasons, amounts = found.setdefault((bill.period.farmer, bill.period.number), ({}, []))
        reasons.update(dict.fromkeys(parts.reasons))
        amounts += [f"{_text(parts.owed, bill.price)} {bill.price.currency}"] * bool(bill.price.currency)
    return tuple([Refund(*key, " and ".join(why), " and ".join(amounts)) for key, (why, amounts) in found.items()])


def repayments_of(case: Case, farmer: int, now: int) -> list[Repayment]:
    """Return what a farmer owes, as it is stored once the customer has it back."""
    return [
        Repayment(farmer, bill.period.number, bill.price.farm_id, _text(parts.owed, bill.price), now)
        for bill, parts in _debts(case)
        if bill.period.farmer == farmer
    ]


def _debts(case: Case) -> Iterator[tuple[_Bill, _Parts]]:
    """Yield the paid bills of which something is owed."""
    terms = case.terms
    if case.state < NextAction.deploy:
        return
    is_cut = any(_operator_ended(case, farmer) for farmer in terms.stopped)
    if is_cut or terms.paid or terms.lost or terms.gone or not quorum(case, Purpose.farmer).reached:
        for bill in _bills(case):
            if bill.period.state is PaymentState.paid and (parts := _parts(case, bill, 0)).owed:
                yield bill, parts


# What was ordered


def _bills(case: Case) -> Iterator[_Bill]:
    for period in sorted(_periods(case), key=lambda each: each.number):
        prices = [each for each in case.terms.prices if each.farmer_tid == period.farmer]
        for price in prices:
            seconds = period.ends - period.begins
            if asked := added_price(case, price, seconds, period.without) if period.number else price:
                rates = node_rates(case, price)
                yield _Bill(period, asked, {node: rates[node] for node in rates.keys() - {*period.without}})
        if not prices:
            rates = dict.fromkeys(case.nodes_of(period.farmer) - {*period.without}, Decimal(1))
            yield _Bill(period, Price(0, period.farmer, _WHOLE, "", "", ""), rates)


def _periods(case: Case) -> Iterator[_Period]:
    terms, signed = case.terms, {each.tid: each.epoch for each in case.reservation.signatures_farmer}
    answers = {(each.tid, each.number): each for each in terms.paid}
    accepted = {(each.tid, each.number) for each in terms.accepted}
    never_ran = case.is_over and not quorum(case, Purpose.farmer).reached
    asked = quorum(case, Purpose.extend_paid).missing if terms.requests else ()
    ends = [(case.first_end, tuple[str, ...]()), *[(each.until, each.without) for each in terms.requests]]
    for farmer in case.farmers:
        begins = (terms.priced or case.reservation.epoch) + terms.delay
        for number, (until, without) in enumerate(ends):
            answer, is_accepted = answers.get((farmer, number)), (farmer, number) in accepted and not never_ran
            confirmed = answer.epoch if answer else None if number else signed.get(farmer)
            is_due = farmer in asked and number == len(terms.requests) if number else not case.is_over
            if confirmed is None and not is_accepted and not is_due:
                continue
            state = PaymentState.credit if is_accepted else PaymentState.due
            state = PaymentState.free if is_free(case, farmer) else state if confirmed is None else PaymentState.paid
            void = "it was paid too late" if answer and answer.is_late else "it was never deployed" * never_ran
            yield _Period(farmer, number, state, begins, max(until, begins), confirmed or 0, void, without)
            begins = begins if void else until


# What became of it


def _payment(case: Case, bill: _Bill, now: int) -> Payment:
    period, price = bill.period, bill.price
    amounts = {"amount": price.amount} if price.currency else {}
    if price.currency and period.state is not PaymentState.due:
        *units, _ = parts = _parts(case, bill, now)
        if period.state is PaymentState.credit:  # nobody has to pay what would be owed
            amounts = {"amount": _text(sum(units) - parts.owed, price)}
        else:
            names = ("amount", "ran", "remaining", "forfeited", "owed", "returned")
            amounts = {name: _text(each, price) for name, each in zip(names, (sum(units), *units), strict=True)}
    return Payment(
        farm_id=price.farm_id,
        farmer_tid=period.farmer,
        number=period.number,
        state=period.state,
        reference="" if period.state is PaymentState.free else reference_of(case, price, period.number),
        account=price.account,
        currency=price.currency,
        begins=period.begins,
        ends=period.ends,
        confirmed=period.confirmed,
        **amounts,
    )


def _parts(case: Case, bill: _Bill, now: int) -> _Parts:
    """Divide a bill. Each part is rounded together with those before it, so that no unit is lost."""
    period, price = bill.period, bill.price
    amount, reasons = _units(price.amount, price), dict[str, None]()
    own = [each for each in case.terms.repaid if (each.tid, each.number, each.farm_id) == (*period[:2], price.farm_id)]
    settled = amount if period[:2] in case.terms.returned else sum(_units(each.amount, price) for each in own)
    waived = sum(_units(each.amount, price) for each in own if not each.epoch)
    if period.void:
        return _Parts(0, 0, 0, amount - settled, settled, (period.void,))
    owed = forfeited = remaining = Fraction(0)
    now = 0 if case.state < NextAction.deploy else now  # nothing runs while it waits
    for node_id, rate in sorted(bill.rates.items()):
        cut, reason = _cut(case, period, node_id)
        cut = min(max(cut, period.begins), period.ends)
        if period.farmer not in case.terms.stopped and node_id not in case.lost_nodes():
            remaining += Fraction(rate) * (cut - min(max(now, period.begins), cut))
        if not reason:
            forfeited += Fraction(rate) * (period.ends - cut)
        elif cut < period.ends:
            owed += Fraction(rate) * (period.ends - cut)
            reasons[reason] = None
    whole = sum(map(Fraction, bill.rates.values())) * (period.ends - period.begins) or 1
    first, second, third = (
        max(floor(amount * share / whole + Fraction(1, 2)), settled)
        for share in (owed, owed + forfeited, owed + forfeited + remaining)
    )
    return _Parts(amount - third, third - second, second - first, first - settled, settled - waived, tuple(reasons))


def _cut(case: Case, period: _Period, node_id: str) -> tuple[int, str]:
    """Return when a period ends on a node, and why the farmer owes the rest; no reason if the customer gave it up."""
    terms = case.terms
    stopped = terms.stopped.get(period.farmer, period.ends)
    if node_id in terms.gone:
        return terms.gone[node_id], "a node was given up"
    if node_id in terms.lost and terms.lost[node_id][0] < stopped:
        return terms.lost[node_id][0], "a node was given up"
    if _operator_ended(case, period.farmer):
        return stopped, "the operator deleted it"
    return stopped, "it ended before the added time began" if period.number and stopped <= period.begins else ""


def _operator_ended(case: Case, farmer: int) -> bool:
    """Return whether a farmer's part was deleted before its end, though its signers did not ask for that."""
    end = case.end_of(farmer)
    return case.terms.stopped.get(farmer, end) < end and not quorum(case, Purpose.delete).reached


def _units(amount: str, price: Price) -> int:
    """Return an amount in the smallest unit of the currency of a price."""
    return int(Fraction(amount) * 10 ** digits_of(price))


def _text(units: int, price: Price) -> str:
    """Return a number of the smallest unit of the currency of a price as an amount."""
    whole, part = divmod(units, 10 ** digits_of(price))
    return f"{whole}.{part:0{digits_of(price)}}" if digits_of(price) else str(whole)
