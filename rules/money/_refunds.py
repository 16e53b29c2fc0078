"""Computes refunds (``docs/paying.md``, "Refunds"). The arithmetic is in `split_bill`.

Each part of a bill has run, is still to run, was forfeited by the customer, or is owed to the customer. Amounts are
integers in the smallest unit of the currency, so the parts add up exactly.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from decimal import Decimal
from math import lcm
from typing import NamedTuple

import msgspec

from ...common.words import count
from ...models.replies import StatusRefund
from ..reservation._enums import NextAction, Purpose
from ..reservation._quorum import quorum
from ..reservation._state import ReservationState
from ..reservation._suspensions import find_retirement
from ..reservation._terms import Price, Repayment
from ._bills import MAX_WAIT, Bill, BillingPeriod, PaymentState, list_bills
from ._prices import count_decimals

_WAITED = "the added capacity waited for signatures"
_GIVEN_UP = "a node was given up"


class Refund(msgspec.Struct, frozen=True):
    """What a farmer owes the customer of a confirmed payment."""

    farmer_tid: int
    number: int  # of the extension that was paid; 0 for the reservation itself
    reason: str
    amount: str  # as ``12.50 EUR``; empty if the farm had no prices
    revision: int = 0  # whose added capacity was paid


class BillSplit(NamedTuple):
    """A bill split into used, remaining, forfeited, owed and returned amounts, in the smallest currency unit."""

    ran: int
    remaining: int
    forfeited: int
    owed: int
    returned: int
    reasons: tuple[str, ...]  # why something is owed


class _Weights(NamedTuple):
    """The weights that split a bill's unused time into owed, forfeited and remaining: rate times seconds, summed."""

    owed: int
    forfeited: int
    remaining: int
    reasons: tuple[str, ...]  # why something is owed


class _End(NamedTuple):
    """When a billing period stops on one node, and when its refund begins. The time between is forfeited."""

    runs_until: int
    owed_from: int
    reason: str  # why the rest is owed


def refunds_of(case: ReservationState) -> tuple[Refund, ...]:
    """Return the refunds that are due: the price of paid time that did not run, unless the customer deleted it."""
    by_payment: dict[tuple[int, int, int], list[tuple[Price, BillSplit]]] = {}  # a payment can be for several farms
    for (period, price, _), split in _iter_debts(case):
        by_payment.setdefault((period.farmer, period.number, period.revision), []).append((price, split))
    refunds = []
    for (farmer, number, revision), debts in by_payment.items():
        reasons = dict.fromkeys(reason for _, split in debts for reason in split.reasons)
        amounts = [f"{format_amount(split.owed, price)} {price.currency}" for price, split in debts if price.currency]
        refunds.append(Refund(farmer, number, " and ".join(reasons), " and ".join(amounts), revision))
    return tuple(refunds)


def describe_debt(refunds: Iterable[Refund | StatusRefund], farmer: int) -> str:
    """Return the sum that a farmer owes, as ``12.50 EUR``; empty if she owes nothing."""
    totals = defaultdict[str, Decimal](Decimal)
    unpriced = 0
    for refund in refunds:
        if refund.farmer_tid != farmer:
            continue
        if not refund.amount:
            unpriced += 1
            continue
        for part in refund.amount.split(" and "):
            amount, _, currency = part.partition(" ")
            totals[currency] += Decimal(amount)
    parts = [f"{total:f} {currency}" for currency, total in sorted(totals.items())]
    if unpriced:
        parts.append(count(unpriced, "payment"))
    return " and ".join(parts)


def split_bill(case: ReservationState, bill: Bill, now: int) -> BillSplit:
    """Split a bill into what ran, remains, was forfeited, is owed, and was returned.

    Each node's share is its rate times its seconds. The running totals are rounded, not the parts, so no cent is lost.
    """
    period = bill.period
    price = bill.price
    amount = _parse_amount(price.amount, price)
    settled, waived = _sum_repayments(case, bill)
    if period.void:
        return BillSplit(
            ran=0, remaining=0, forfeited=0, owed=amount - settled, returned=settled, reasons=(period.void,)
        )
    rates = _scale_rates(bill.rates)
    weights = _weigh_parts(case, period, rates, now)
    whole = sum(rates.values()) * (period.ends - period.begins)
    if not whole:
        whole = 1  # a bill without time or rates; avoid the division by zero

    def round_share(weight: int) -> int:
        """Return a weight's share of the amount, rounded half up; at least what is settled already."""
        return max((2 * amount * weight + whole) // (2 * whole), settled)

    refund = round_share(weights.owed)
    with_forfeited = round_share(weights.owed + weights.forfeited)
    not_run = round_share(weights.owed + weights.forfeited + weights.remaining)
    return BillSplit(
        ran=amount - not_run,
        remaining=not_run - with_forfeited,
        forfeited=with_forfeited - refund,
        owed=refund - settled,
        returned=settled - waived,
        reasons=weights.reasons,
    )


def _scale_rates(rates: Mapping[str, Decimal]) -> dict[str, int]:
    """Return whole numbers that are in exactly the same proportion as some rates."""
    ratios = {node_id: rate.as_integer_ratio() for node_id, rate in rates.items()}
    common = lcm(*[denominator for _, denominator in ratios.values()])
    return {node_id: numerator * common // denominator for node_id, (numerator, denominator) in ratios.items()}


def _weigh_parts(case: ReservationState, period: BillingPeriod, rates: Mapping[str, int], now: int) -> _Weights:
    """Add up, node by node, the time of a bill that is owed, was forfeited, or is still to run."""
    owed = forfeited = remaining = 0
    reasons = []
    begins = min(period.begins + period.waited, period.ends)
    is_waiting_growth = case.growth is not None and case.growth.revision == period.revision
    is_waiting = case.state < NextAction.deploy or is_waiting_growth
    if period.waited:
        owed += sum(rates.values()) * (begins - period.begins)
        reasons.append(_WAITED)
    for node_id, rate in sorted(rates.items()):
        end, owed_from, reason = _find_end_on_node(case, period, node_id)
        end = min(max(end, begins), period.ends)
        owed_from = min(max(owed_from, begins), period.ends)
        if period.farmer not in case.terms.stop_times and node_id not in case.lost_nodes():
            ran_until = begins if is_waiting else min(max(_skip_suspensions(case, period, now), begins), end)
            remaining += rate * (end - ran_until)
        forfeited += rate * (owed_from - end)
        if owed_from < period.ends:
            owed += rate * (period.ends - owed_from)
            reasons.append(reason)
    return _Weights(owed, forfeited, remaining, tuple(dict.fromkeys(reasons)))


def _sum_repayments(case: ReservationState, bill: Bill) -> tuple[int, int]:
    """Return how much of a bill's refund is settled, and how much of that was waived instead of paid back."""
    period = bill.period
    price = bill.price
    key = period.farmer, period.number, period.revision, price.farm_id
    settled = 0
    waived = 0
    for repayment in case.terms.repaid:
        if (repayment.tid, repayment.number, repayment.revision, repayment.farm_id) == key:
            units = _parse_amount(repayment.amount, price)
            settled += units
            if not repayment.epoch:  # `waive_refund` records no time
                waived += units
    if (period.farmer, period.number) in case.terms.old_refunds and not period.revision:  # all of it is back
        settled = _parse_amount(price.amount, price)
    return settled, waived


def _find_end_on_node(case: ReservationState, period: BillingPeriod, node_id: str) -> _End:
    """Return when a period ends on a node, and from when the farmer owes the rest of it."""
    terms = case.terms
    stopped = period.ends
    if period.farmer in terms.stop_times:
        stopped = _skip_suspensions(case, period, terms.stop_times[period.farmer])
    gone_since = _skip_suspensions(case, period, terms.final_losses[node_id]) if node_id in terms.final_losses else None
    if gone_since is not None and not (stopped < gone_since and quorum(case, Purpose.delete).reached):
        return _End(gone_since, gone_since, _GIVEN_UP)
    if node_id in terms.lost_nodes:
        lost_since, _ = terms.lost_nodes[node_id]
        lost_since = _skip_suspensions(case, period, lost_since)
        if lost_since < stopped:
            return _End(lost_since, lost_since, _GIVEN_UP)
    if terms.find_suspension(period.farmer):
        return _End(stopped, stopped, "it was suspended")
    if find_retirement(case, period.farmer):
        return _End(stopped, stopped, "its node retires")
    if _is_ended_by_operator(case, period.farmer):
        return _End(stopped, stopped, "the operator deleted it")
    if period.number and stopped <= period.begins:
        return _End(stopped, stopped, "it ended before the added time began")
    if gone_since is not None:  # its signers deleted it before the dead node was marked as lost
        return _End(stopped, gone_since, _GIVEN_UP)
    return _End(stopped, period.ends, "")


def _skip_suspensions(case: ReservationState, period: BillingPeriod, time: int) -> int:
    """Return how far a period had run at some time. It stands still during the suspensions after its purchase."""
    skipped = 0
    for suspension in case.terms.suspensions:
        if suspension.farmer != period.farmer or time <= suspension.since:
            continue
        if not suspension.resumed:
            skipped += time - suspension.since
        elif period.number < suspension.next_extension and period.revision <= suspension.revision:
            skipped += min(time - suspension.since, suspension.added)
    return time - skipped


def _is_ended_by_operator(case: ReservationState, farmer: int) -> bool:
    """Return whether a farmer's part was deleted before its end, though its signers did not ask for that."""
    end = case.end_of(farmer)
    return case.terms.stop_times.get(farmer, end) < end and not quorum(case, Purpose.delete).reached


def list_repayments(case: ReservationState, farmer: int, now: int) -> list[Repayment]:
    """Return what a farmer owes, in the form that is stored when the customer confirms the refund."""
    return [
        Repayment(farmer, period.number, price.farm_id, format_amount(split.owed, price), now, period.revision)
        for (period, price, _), split in _iter_debts(case)
        if period.farmer == farmer
    ]


def waive_refund(case: ReservationState, farmer: int, number: int, revision: int = 0) -> ReservationState:
    """Write off the refund of a payment on credit that was just confirmed: the customer never paid that part."""
    waived = [
        repayment
        for repayment in list_repayments(case, farmer, 0)
        if (repayment.number, repayment.revision) == (number, revision)
    ]
    return case.with_terms(repaid=(*case.terms.repaid, *waived))


def _iter_debts(case: ReservationState) -> Iterator[tuple[Bill, BillSplit]]:
    """Yield the paid bills that have a refund. What is owed does not depend on the present time."""
    if case.state < NextAction.deploy or not _may_have_debts(case):
        return
    for bill in list_bills(case):
        if bill.period.state is PaymentState.paid:
            split = split_bill(case, bill, now=0)
            if split.owed:
                yield bill, split


def _may_have_debts(case: ReservationState) -> bool:
    """Return whether anything has happened that can cause a refund. This spares most reservations their bills."""
    terms = case.terms
    if not (case.reservation.signatures_farmer or terms.paid or terms.changes):  # nothing was paid
        return False
    if terms.lost_nodes or terms.final_losses or any(answer.is_late for answer in terms.paid):
        return True
    if terms.stop_times and (terms.paid or terms.changes or terms.suspensions or terms.pauses):
        return True
    if any(not growth.since or growth.since - growth.begins > MAX_WAIT for growth in case.growths if growth.paid):
        return True
    if any(_is_ended_by_operator(case, farmer) for farmer in terms.stop_times):
        return True
    return case.is_over and not quorum(case, Purpose.farmer).reached


def _parse_amount(amount: str, price: Price) -> int:
    """Return an amount in the smallest unit of the currency of a price."""
    numerator, denominator = Decimal(amount).as_integer_ratio()
    return int(numerator * 10 ** count_decimals(price) // denominator)


def format_amount(units: int, price: Price) -> str:
    """Format a number of the smallest currency unit as a decimal amount, such as ``12.50``."""
    digits = count_decimals(price)
    whole, fraction = divmod(units, 10**digits)
    return f"{whole}.{fraction:0{digits}}" if digits else str(whole)
