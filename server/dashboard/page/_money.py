"""Sums and describes the payments of a reservation, which come from `actors.payments_for`."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from decimal import Decimal

from .... import rules
from ....common.words import DAY
from ....engine import payments_for, with_accepted
from ....rules import Payment, PaymentState, Price, Refund, ReservationState
from ....rules.money._draws import compare_draws
from ._site import PageRequest

PAID_DAYS = "Paid days begin when it starts."
_CONFIRMED = {
    PaymentState.credit: "It no longer counts as credit. Nothing else changes.",
    PaymentState.prepaid: "A balance has paid this, and gets it back. Sign only if the customer has paid it again.",
}
_PARTS = {
    "ran": "ran",
    "remaining": "is still to run",
    "forfeited": "was forfeited by the deletion",
    "owed": "has to be returned",
    "returned": "was returned",
}
"""The description of each part of a payment."""


def once_accepted(page: PageRequest, case: ReservationState) -> ReservationState:
    """Return a reservation as it will be once its signers have signed and its farms' accept rules have run."""
    return with_accepted(page.site.context, case)


def without_proposal(case: ReservationState) -> ReservationState:
    """Return a reservation without its pending revision, for questions about its order or an extension."""
    return rules.with_fields(case, proposal=None) if case.proposal else case


def payments_in(
    page: PageRequest, case: ReservationState, number: int | None = None, farmer: int = 0, revision: int = 0
) -> list[Payment]:
    """Return the payments of a reservation, optionally only one farmer's, or those of one request.

    ``number`` is that of an extension, and ``revision`` that of a revision that adds resources. Both are 0 for the
    order itself.
    """
    found = [each for each in payments_for(page.site.context, case) if farmer in (0, each.farmer_tid)]
    return [each for each in found if number is None or (number, revision) == (each.number, each.revision)]


def key_of(about: Payment | Refund) -> tuple[int, int, int]:
    """Return the key that matches a refund with its payment."""
    return about.farmer_tid, about.number, about.revision


def costs_nothing(case: ReservationState) -> bool:
    """Return whether a reservation is free at all its farmers."""
    both = case, without_proposal(case)
    return bool(case.farmers) and all(rules.is_free(each, farmer) for each in both for farmer in case.farmers)


def is_order_free(case: ReservationState) -> bool:
    """Return whether the order itself is free at all its farmers, whatever extensions and revisions cost."""
    return bool(case.farmers) and all(farmer in case.terms.free for farmer in case.farmers)


def state_word(case: ReservationState, state: str) -> str:
    """Return the label of a protocol state. For a free reservation, ``pay`` is shown as ``accept``."""
    return "accept" if state == rules.NextAction.pay.name and is_order_free(case) else state


def amount_of(payment: Payment | Price, part: str = "amount") -> str:
    """Format the amount of a payment, or a part of it, as ``12.50 EUR``; empty if it is unknown or a zero part."""
    amount = getattr(payment, part)
    return f"{amount} {payment.currency}" if amount and (part == "amount" or Decimal(amount)) else ""


def totals_of(payments: Iterable[Payment | Price], part: str = "amount") -> dict[str, Decimal]:
    """Return the sum of one field of some payments, by currency. Unknown amounts are skipped."""
    totals = defaultdict[str, Decimal](Decimal)
    for each in payments:
        if amount_of(each, part):
            totals[each.currency] += Decimal(getattr(each, part))
    return totals


def sum_of(payments: Iterable[Payment | Price], part: str = "amount") -> str:
    """Format `totals_of` as ``12.50 EUR and 3.00 CHF``; empty for no payments."""
    return " and ".join(f"{amount:,} {currency}" for currency, amount in totals_of(payments, part).items())


def extension_price(case: ReservationState, farmers: Iterable[int]) -> str:
    """Return what an extension by 30 days costs at some farmers; empty if they have no prices."""
    prices = {tid: rules.added_prices(case, case.end_of(tid) + 30 * DAY) for tid in farmers}
    return sum_of(each for tid, found in prices.items() for each in found if each.farmer_tid == tid)


def monthly_price(case: ReservationState) -> str:
    """Return what 30 more days of an app cost at its present size; empty if it has ended, or has no price."""
    return extension_price(case, case.running_farmers() if case.state <= rules.NextAction.deploy else [])


def describe_late_confirmation(payments: Sequence[Payment]) -> str:
    """Return the effect of confirming payments that a rule has accepted; empty for others."""
    return _CONFIRMED.get(payments[0].state, "") if payments else ""


def parts_of(payment: Payment) -> str:
    """Describe how much of a payment ran, was forfeited or is refunded; empty while it runs as planned."""
    if not any(amount_of(payment, part) for part in ("forfeited", "owed", "returned")):
        return ""
    return ", ".join(f"{amount} {text}" for part, text in _PARTS.items() if (amount := amount_of(payment, part)))


def price_rows(page: PageRequest, payments: Sequence[Payment]) -> Iterator[tuple[str, list[str]]]:
    """Yield the rows "Price" and "Reference" of a summary."""
    if payments:
        is_free = all(each.state is PaymentState.free for each in payments)
        lines = ["free"] if is_free else [_price_line(page, each) for each in payments]
        if total := describe_total(payments):
            lines.append(f"{total} in all")
        yield "Price", lines
    transferred = [each for each in payments if each.state is not PaymentState.prepaid]
    if references := list(dict.fromkeys(each.reference for each in transferred if each.reference)):
        yield "Reference", references


def describe_total(payments: Sequence[Payment]) -> str:
    """Return the sum of several payments; empty for a single one, or if an amount is agreed elsewhere."""
    asked = [payment for payment in payments if payment.state is not PaymentState.free]
    return sum_of(asked) if len(asked) > 1 and all(payment.amount for payment in asked) else ""


def _price_line(page: PageRequest, payment: Payment) -> str:
    farmer = page.person(payment.farmer_tid)
    if payment.state is PaymentState.free:
        return f"free on the nodes of {farmer}"
    text = f"{amount_of(payment)} to {farmer}" if payment.amount else f"as agreed with {farmer}"
    if payment.state is PaymentState.prepaid:
        return f"{text}, from the balance"
    credit = "on credit" if payment.state is PaymentState.credit else ""
    account = payment.account and f"account {payment.account}"
    return ", ".join(filter(None, (text, credit, account)))


def money_after(page: PageRequest, case: ReservationState, ended: ReservationState) -> list[str]:
    """Describe what happens to the payments if a reservation ends early. ``ended`` is its state afterwards."""
    if costs_nothing(case):
        return ["It is free, so nothing is owed."]
    customer = page.person(case.reservation.customer_tid)
    lines = [
        f"{-drawn:f} {key.currency} go back to the balance of {customer} at {page.person(key.farmer_tid)}."
        for key, drawn in compare_draws(case, ended).items()
    ]
    debts = set(map(key_of, rules.refunds_of(ended)))
    for each in payments_in(page, ended):
        farmer = page.person(each.farmer_tid)
        of = f"{amount_of(each) or 'what was paid'} for “{each.reference}”"
        if each.state is PaymentState.credit and amount_of(each):
            lines.append(f"{customer} still has to pay {of} to {farmer}.")
        elif each.state is PaymentState.paid and each.amount:
            if owed := amount_of(each, "owed"):
                lines.append(f"{farmer} has to return {owed} of {of} to {customer}.")
            if forfeited := amount_of(each, "forfeited"):
                lines.append(f"{forfeited} of {of} is for time that will not run. It is not paid back.")
        elif each.state is PaymentState.paid and key_of(each) in debts:
            lines.append(f"{farmer} has to return to {customer} {of}, for the time that does not run.")
        elif each.state is PaymentState.paid and each.ends > page.deadline_time:
            lines.append(f"{farmer} does not pay back {of}.")
    has_offline_node = any(page.offline_for(placement.node_id) for placement in case.placements)
    if has_offline_node and any(amount_of(payment, "forfeited") for payment in payments_in(page, ended)):
        lines.append("If its offline node is marked as lost later, the time from then on is paid back all the same.")
    lines += [
        f"{page.person(each.farmer_tid)} has not confirmed “{each.reference}”. If it was paid, it has to be returned."
        for each in payments_in(page, case)
        if each.state is PaymentState.due
    ]
    return lines or ["Nothing is paid back."]
