"""Words for the payments of a reservation. Amounts, accounts and references are those of `actors.payments_for`."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from decimal import Decimal

from .. import rules
from ..actors import payments_for, with_accepted
from ..rules import Case, Payment, PaymentState, Price, Refund
from ._site import PageRequest

PAID_DAYS = "Paid days begin when it starts."
_PARTS = {
    "ran": "ran",
    "remaining": "is still to run",
    "forfeited": "was given up by the deletion",
    "owed": "has to be returned",
    "returned": "was returned",
}
"""What became of the parts of a payment."""


def foreseen(visit: PageRequest, case: Case) -> Case:
    """Return a reservation with what the rules of its farmers will accept once its signers have signed."""
    return with_accepted(visit.site.context, case)


def without_proposal(case: Case) -> Case:
    """Return a reservation without the revision that waits, to ask the rules about its order or its later end."""
    return rules.with_fields(case, proposal=None) if case.proposal else case


def as_ordered(case: Case) -> Case:
    """Return a reservation without the room that revisions add, to ask the rules what its order cost."""
    return case.agreed_on(changes=None) if case.terms.changes else case


def payments_in(
    visit: PageRequest, case: Case, number: int | None = None, farmer: int = 0, revision: int = 0
) -> list[Payment]:
    """Return the payments of a reservation: all, or those to one farmer, or those with a number and a revision.

    The order has neither, a later end has the number of its request, and more room has only its revision.
    """
    found = [each for each in payments_for(visit.site.context, case) if farmer in (0, each.farmer_tid)]
    return [each for each in found if number is None or (number, revision) == (each.number, each.revision)]


def key_of(about: Payment | Refund) -> tuple[int, int, int]:
    """Return what a payment and its refund have in common."""
    return about.farmer_tid, about.number, about.revision


def costs_nothing(case: Case) -> bool:
    """Return whether a reservation is free at all its farmers."""
    both = case, without_proposal(case)
    return bool(case.farmers) and all(rules.is_free(each, farmer) for each in both for farmer in case.farmers)


def state_word(case: Case, state: str) -> str:
    """Return what a state is called for a reservation. Nobody pays for a free one."""
    return "accept" if state == rules.NextAction.pay.name and costs_nothing(as_ordered(case)) else state


def amount_of(payment: Payment | Price, part: str = "amount") -> str:
    """Return the amount of a payment, or a part of it, as ``12.50 EUR``; empty for nothing, or an unknown amount."""
    amount = getattr(payment, part)
    return f"{amount} {payment.currency}" if amount and (part == "amount" or Decimal(amount)) else ""


def sum_of(payments: Iterable[Payment | Price], part: str = "amount") -> str:
    """Return the sum of some payments, or of a part of each, as ``12.50 EUR``; empty for none."""
    sums = defaultdict[str, Decimal](Decimal)
    for each in payments:
        if amount_of(each, part):
            sums[each.currency] += Decimal(getattr(each, part))
    return " and ".join(f"{amount:,} {currency}" for currency, amount in sums.items())


def parts_of(payment: Payment) -> str:
    """Return what became of a payment; empty while it only runs as planned."""
    if not any(amount_of(payment, part) for part in ("forfeited", "owed", "returned")):
        return ""
    return ", ".join(f"{amount} {words}" for part, words in _PARTS.items() if (amount := amount_of(payment, part)))


def price_words(visit: PageRequest, payments: Sequence[Payment]) -> Iterator[tuple[str, list[str]]]:
    """Yield the price and the references of some payments, as names with lines."""
    if payments:
        is_free = all(each.state is PaymentState.free for each in payments)
        yield "Price", ["free"] if is_free else [_price_line(visit, each) for each in payments]
    if references := list(dict.fromkeys(each.reference for each in payments if each.reference)):
        yield "Reference", references


def _price_line(visit: PageRequest, payment: Payment) -> str:
    farmer = visit.person(payment.farmer_tid)
    if payment.state is PaymentState.free:
        return f"free on the machines of {farmer}"
    words = f"{amount_of(payment)} to {farmer}" if payment.amount else f"as agreed with {farmer}"
    credit, account = (
        "on credit" * (payment.state is PaymentState.credit),
        payment.account and f"account {payment.account}",
    )
    return ", ".join(filter(None, (words, credit, account)))


def money_after(visit: PageRequest, case: Case, ended: Case) -> list[str]:
    """Return what happens to the money if a reservation ends early. ``ended`` is the reservation as it is then."""
    if costs_nothing(case):
        return ["It is free, so nothing is owed."]
    customer, lines = visit.person(case.reservation.customer_tid), []
    debts = set(map(key_of, rules.refunds_of(ended)))
    for each in payments_in(visit, ended):
        farmer, of = visit.person(each.farmer_tid), f"{amount_of(each) or 'what was paid'} for “{each.reference}”"
        if each.state is PaymentState.credit and amount_of(each):
            lines.append(f"{customer} still has to pay {of} to {farmer}.")
        elif each.state is PaymentState.paid and each.amount:
            if owed := amount_of(each, "owed"):
                lines.append(f"{farmer} has to return {owed} of {of} to {customer}.")
            if forfeited := amount_of(each, "forfeited"):
                lines.append(f"{forfeited} of {of} is for time that will not run. It is not paid back.")
        elif each.state is PaymentState.paid and key_of(each) in debts:
            lines.append(f"{farmer} has to return to {customer} {of}, for the time that does not run.")
        elif each.state is PaymentState.paid and each.ends > visit.deadline_time:
            lines.append(f"{farmer} does not pay back {of}.")
    lines += [
        f"{visit.person(each.farmer_tid)} has not confirmed “{each.reference}”. If it was paid, it has to be returned."
        for each in payments_in(visit, case)
        if each.state is PaymentState.due
    ]
    return lines or ["Nothing is paid back."]
