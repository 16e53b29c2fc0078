"""Computes refunds (``docs/money.md``, "Refunds"). The arithmetic is in `split_bill`.

Each part of a bill has run, is still to run, was forfeited by the customer, or is owed to the customer. Amounts are
integers in the smallest unit of the currency, so the parts add up exactly.
"""

from collections.abc import Iterator
from fractions import Fraction
from math import floor
from typing import NamedTuple

import msgspec

from ..reservation._case import Case
from ..reservation._enums import NextAction, Purpose
from ..reservation._quorum import quorum
from ..reservation._terms import Price, Repayment
from ._bills import Bill, PaymentState, Period, bills_of
from ._prices import digits_of

_WAITED = "the added capacity waited for signatures"


class Refund(msgspec.Struct, frozen=True):
    """What a farmer owes the customer of a confirmed payment."""

    farmer_tid: int
    number: int  # of the extension that was paid; 0 for the reservation itself
    reason: str
    amount: str  # as ``12.50 EUR``; empty if the farm had no prices
    revision: int = 0  # whose added capacity was paid


class Split(NamedTuple):
    """The parts of a bill, in the smallest unit of its currency."""

    ran: int
    remaining: int
    forfeited: int
    owed: int
    returned: int
    reasons: tuple[str, ...]  # why something is owed


def refunds_of(case: Case) -> tuple[Refund, ...]:
    """Return the refunds that are due: the price of paid time that did not run, unless the customer deleted it."""
    found = dict[tuple[int, int, int], tuple[dict[str, None], list[str]]]()
    for bill, split in _debts(case):
        reasons, amounts = found.setdefault(bill.period[:3], ({}, []))
        reasons.update(dict.fromkeys(split.reasons))
        amounts += [f"{format_amount(split.owed, bill.price)} {bill.price.currency}"] * bool(bill.price.currency)
    return tuple(
        Refund(farmer, number, " and ".join(reasons), " and ".join(amounts), revision)
        for (farmer, number, revision), (reasons, amounts) in found.items()
    )


def split_bill(case: Case, bill: Bill, now: int) -> Split:
    """Split a bill into what ran, remains, was forfeited, is owed, and was returned.

    Each node's share is its rate times its seconds. The running totals are rounded, not the parts, so no cent is lost.
    """
    period = bill.period
    price = bill.price
    amount = _to_units(price.amount, price)
    reasons = dict[str, None]()
    settled, waived = _settled(case, bill)
    if period.void:
        return Split(0, 0, 0, amount - settled, settled, (period.void,))
    owed = forfeited = remaining = Fraction(0)
    begins = min(period.begins + period.waited, period.ends)
    is_waiting = case.state < NextAction.deploy or (case.growth and case.growth.revision == period.revision)
    if period.waited:
        owed = sum(map(Fraction, bill.rates.values()), owed) * (begins - period.begins)
        reasons = {_WAITED: None}
    for node_id, rate in sorted(bill.rates.items()):
        cut, reason = _end_on_node(case, period, node_id)
        cut = min(max(cut, begins), period.ends)
        if period.farmer not in case.terms.stopped and node_id not in case.lost_nodes():
            remaining += Fraction(rate) * (cut - (begins if is_waiting else min(max(now, begins), cut)))
        if not reason:
            forfeited += Fraction(rate) * (period.ends - cut)
        elif cut < period.ends:
            owed += Fraction(rate) * (period.ends - cut)
            reasons[reason] = None
    whole = sum(map(Fraction, bill.rates.values())) * (period.ends - period.begins) or 1
    refund, with_forfeited, not_run = (
        max(floor(amount * share / whole + Fraction(1, 2)), settled)
        for share in (owed, owed + forfeited, owed + forfeited + remaining)
    )
    return Split(
        ran=amount - not_run,
        remaining=not_run - with_forfeited,
        forfeited=with_forfeited - refund,
        owed=refund - settled,
        returned=settled - waived,
        reasons=tuple(reasons),
    )


def _settled(case: Case, bill: Bill) -> tuple[int, int]:
    """Return how much of a bill's refund is settled, and how much of that was waived instead of paid back."""
    period = bill.period
    price = bill.price
    key = period.farmer, period.number, period.revision, price.farm_id
    own = [each for each in case.terms.repaid if (each.tid, each.number, each.revision, each.farm_id) == key]
    waived = sum(_to_units(each.amount, price) for each in own if not each.epoch)  # `with_waived` gives them no time
    if (period.farmer, period.number) in case.terms.returned and not period.revision:  # all of it is back
        return _to_units(price.amount, price), waived
    return sum(_to_units(each.amount, price) for each in own), waived


def _end_on_node(case: Case, period: Period, node_id: str) -> tuple[int, str]:
    """Return when a period ends on a node, and why the farmer owes the rest. No reason means it is forfeited."""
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


def repayments_of(case: Case, farmer: int, now: int) -> list[Repayment]:
    """Return what a farmer owes, in the form that is stored when the customer confirms the refund."""
    return [
        Repayment(farmer, period.number, price.farm_id, format_amount(split.owed, price), now, period.revision)
        for (period, price, _), split in _debts(case)
        if period.farmer == farmer
    ]


def with_waived(case: Case, farmer: int, number: int, revision: int = 0) -> Case:
    """Write off the refund of a payment on credit that was just confirmed: the customer never paid that part."""
    waived = [each for each in repayments_of(case, farmer, 0) if (each.number, each.revision) == (number, revision)]
    return case.agreed_on(repaid=(*case.terms.repaid, *waived))


def _debts(case: Case) -> Iterator[tuple[Bill, Split]]:
    """Yield the paid bills that have a refund. What is owed does not depend on the present time."""
    terms = case.terms
    if case.state < NextAction.deploy:
        return
    is_cut = any(_operator_ended(case, farmer) for farmer in terms.stopped)
    if is_cut or terms.paid or terms.lost or terms.gone or terms.changes or not quorum(case, Purpose.farmer).reached:
        for bill in bills_of(case):
            if bill.period.state is PaymentState.paid and (split := split_bill(case, bill, now=0)).owed:
                yield bill, split


def _to_units(amount: str, price: Price) -> int:
    """Return an amount in the smallest unit of the currency of a price."""
    return int(Fraction(amount) * 10 ** digits_of(price))


def format_amount(units: int, price: Price) -> str:
    """Format a number of the smallest currency unit as a decimal amount, such as ``12.50``."""
    whole, part = divmod(units, 10 ** digits_of(price))
    return f"{whole}.{part:0{digits_of(price)}}" if digits_of(price) else str(whole)
