"""The payments of a reservation, and what became of each (``docs/money.md``, "Refunds").

A payment buys the time between two moments on some nodes. Each part of it has run, is still to run, was given up by the
customer, or is owed to the customer. All sums are computed in the smallest unit of the currency, so they add up.
"""

from collections.abc import Iterable, Iterator, Mapping
from decimal import Decimal
from enum import StrEnum
from fractions import Fraction
from math import floor
from typing import NamedTuple

import msgspec

from ._case import Case
from ._due import extension_bills
from ._enums import NextAction, Purpose
from ._prices import digits_of, node_rates
from ._quorum import quorum
from ._shares import rates_in
from ._terms import Growth, Price, Repayment

MAX_WAIT = 3600
"""The seconds for which what has a price can wait to be deployed before that time is made good."""
_WHOLE = f"{1:.15f}"  # stands for the amount at a farm without prices, so that each second has its share of it
_WAITED = "the added capacity waited for signatures"


class PaymentState(StrEnum):
    """Whether a payment was made."""

    due = "due"  # the reservation or its later end waits for it
    paid = "paid"  # its farmer has confirmed it
    credit = "credit"  # it is not confirmed, but its farmer trusts the customer, and the time counts
    free = "free"  # there is nothing to pay


class Payment(msgspec.Struct, frozen=True, kw_only=True):
    """What the order, an extension or more room costs at one farm.

    Amounts are decimal numbers; empty where there is no price. Once it is paid, ``ran``, ``remaining``, ``forfeited``,
    ``owed`` and ``returned`` add up to ``amount``.
    """

    farm_id: int = 0  # 0 without a price
    farmer_tid: int
    number: int  # of the request for a later end; 0 for the order itself
    revision: int = 0  # whose added room it is for; its number is 0 then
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
    revision: int = 0  # whose added room was paid


class _Period(NamedTuple):
    """The time that is ordered from one farmer, by the order, by an extension, or for more room."""

    farmer: int
    number: int
    revision: int
    state: PaymentState
    begins: int
    ends: int
    confirmed: int
    void: str  # why it buys nothing; empty if it counts
    waited: int = 0  # the seconds at its beginning for which it did not run yet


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


def reference_of(case: Case, price: Price, number: int, revision: int = 0) -> str:
    """Return the text that tells a payment from all others; empty before the reservation has an id."""
    first = [each.farm_id for each in case.terms.prices if each.farmer_tid == price.farmer_tid]
    part = f" revision {revision}" if revision else f" extension {number}" if number else ""
    farm = "" if not price.farm_id or first == [price.farm_id] else f" farm {price.farm_id}"
    return f"order {case.reservation.id}{part}{farm}" if case.reservation.id else ""


def refunds_of(case: Case) -> tuple[Refund, ...]:
    """Return what farmers owe: the price of the time that did not run, unless the customer gave it up."""
    found = dict[tuple[int, int, int], tuple[dict[str, None], list[str]]]()
    for bill, parts in _debts(case):
        reasons, amounts = found.setdefault(bill.period[:3], ({}, []))
        reasons.update(dict.fromkeys(parts.reasons))
        amounts += [f"{_text(parts.owed, bill.price)} {bill.price.currency}"] * bool(bill.price.currency)
    return tuple(
        Refund(farmer, number, " and ".join(reasons), " and ".join(amounts), revision)
        for (farmer, number, revision), (reasons, amounts) in found.items()
    )


def repayments_of(case: Case, farmer: int, now: int) -> list[Repayment]:
    """Return what a farmer owes, as it is stored once the customer has it back."""
    return [
        Repayment(farmer, period.number, price.farm_id, _text(parts.owed, price), now, period.revision)
        for (period, price, _), parts in _debts(case)
        if period.farmer == farmer
    ]


def with_waived(case: Case, farmer: int, number: int, revision: int = 0) -> Case:
    """Return a reservation that owes nothing of a payment on credit that was just confirmed: that was never paid."""
    waived = [each for each in repayments_of(case, farmer, 0) if (each.number, each.revision) == (number, revision)]
    return case.agreed_on(repaid=(*case.terms.repaid, *waived))


def _debts(case: Case) -> Iterator[tuple[_Bill, _Parts]]:
    """Yield the paid bills of which something is owed."""
    terms = case.terms
    if case.state < NextAction.deploy:
        return
    is_cut = any(_operator_ended(case, farmer) for farmer in terms.stopped)
    if is_cut or terms.paid or terms.lost or terms.gone or terms.changes or not quorum(case, Purpose.farmer).reached:
        for bill in _bills(case):
            if bill.period.state is PaymentState.paid and (parts := _parts(case, bill, 0)).owed:
                yield bill, parts


# What was ordered


def _bills(case: Case) -> list[_Bill]:
    bills = sorted(_time_bills(case), key=lambda each: each.period.number)
    for growth in case.terms.changes.growths if case.terms.changes else ():
        bills += _room_bills(case, growth)
    return bills


def _time_bills(case: Case) -> Iterator[_Bill]:
    """Yield the bills of the order and of its extensions."""
    for period in _periods(case):
        farmer, nodes = period.farmer, case.nodes_of(period.farmer)
        if period.number:
            request, seconds = case.terms.requests[period.number - 1], period.ends - period.begins
            priced, nodes = (
                list(extension_bills(case, farmer, seconds, request.without, request.shares)),
                nodes - {*request.without},
            )
        else:
            priced = [(each, node_rates(case, each)) for each in case.terms.prices if each.farmer_tid == farmer]
        yield from (_Bill(period, price, rates) for price, rates in priced)
        if not priced:
            has_prices = any(each.farmer_tid == farmer for each in case.terms.prices)
            yield _without_price(period, nodes, is_free=has_prices or farmer in case.terms.free)


def _periods(case: Case) -> Iterator[_Period]:
    terms, signed = case.terms, {each.tid: each.epoch for each in case.reservation.signatures_farmer}
    answers = {(each.tid, each.number): each for each in terms.paid}
    accepted = {(each.tid, each.number) for each in terms.accepted}
    never_ran = case.is_over and not quorum(case, Purpose.farmer).reached
    asked = quorum(case, Purpose.extend_paid).missing if terms.requests else ()
    for farmer in case.farmers:
        begins = (terms.priced or case.reservation.epoch) + terms.delay
        for number, until in enumerate([case.first_end, *[each.until for each in terms.requests]]):
            answer, is_accepted = answers.get((farmer, number)), (farmer, number) in accepted and not never_ran
            confirmed = answer.epoch if answer else None if number else signed.get(farmer)
            is_due = farmer in asked and number == len(terms.requests) if number else not case.is_over
            if state := _state(is_paid=confirmed is not None, is_accepted=is_accepted, is_due=is_due):
                void = "it was paid too late" if answer and answer.is_late else "it was never deployed" * never_ran
                yield _Period(farmer, number, 0, state, begins, max(until, begins), confirmed or 0, void)
                begins = begins if void else until


def _room_bills(case: Case, growth: Growth) -> Iterator[_Bill]:
    """Yield the bills of the room that a revision adds. Its end cannot move, so the time that it waited is owed."""
    is_waiting, answers = growth is case.growth, {each.tid: each for each in growth.paid}
    void = "" if growth.since or is_waiting else "its revision never counted"
    waited = growth.since - growth.begins if growth.since - growth.begins > MAX_WAIT else 0
    for farmer, end in growth.ends.items():
        answer, is_accepted = answers.get(farmer), not void and any(each.tid == farmer for each in growth.accepted)
        if state := _state(is_paid=answer is not None, is_accepted=is_accepted, is_due=is_waiting):
            times = growth.begins, max(end, growth.begins), answer.epoch if answer else 0
            period = _Period(farmer, 0, growth.revision, state, *times, void, waited)
            prices = [each for each in growth.prices if each.farmer_tid == farmer]
            yield from (_Bill(period, each, rates_in(growth.shares, each.farm_id)) for each in prices)
            if not prices:
                yield _without_price(period, case.nodes_of(farmer) & {*growth.shares}, is_free=farmer in growth.free)


def _state(*, is_paid: bool, is_accepted: bool, is_due: bool) -> PaymentState | None:
    """Return the state of a payment; None if it was not made, and nobody asks for it any more."""
    return (
        PaymentState.paid if is_paid else PaymentState.credit if is_accepted else PaymentState.due if is_due else None
    )


def _without_price(period: _Period, nodes: Iterable[str], *, is_free: bool) -> _Bill:
    period = period._replace(state=PaymentState.free) if is_free else period
    return _Bill(period, Price(0, period.farmer, _WHOLE, "", "", ""), dict.fromkeys(nodes, Decimal(1)))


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
        revision=period.revision,
        state=period.state,
        reference="" if period.state is PaymentState.free else reference_of(case, price, *period[1:3]),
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
    key = (*period[:3], price.farm_id)
    own = [each for each in case.terms.repaid if (each.tid, each.number, each.revision, each.farm_id) == key]
    is_back = period[:2] in case.terms.returned and not period.revision
    settled = amount if is_back else sum(_units(each.amount, price) for each in own)
    waived = sum(_units(each.amount, price) for each in own if not each.epoch)
    if period.void:
        return _Parts(0, 0, 0, amount - settled, settled, (period.void,))
    owed = forfeited = remaining = Fraction(0)
    begins = min(period.begins + period.waited, period.ends)
    is_waiting = case.state < NextAction.deploy or (case.growth and case.growth.revision == period.revision)
    if period.waited:
        owed, reasons = sum(map(Fraction, bill.rates.values()), owed) * (begins - period.begins), {_WAITED: None}
    for node_id, rate in sorted(bill.rates.items()):
        cut, reason = _cut(case, period, node_id)
        cut = min(max(cut, begins), period.ends)
        if period.farmer not in case.terms.stopped and node_id not in case.lost_nodes():
            remaining += Fraction(rate) * (cut - (begins if is_waiting else min(max(now, begins), cut)))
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
