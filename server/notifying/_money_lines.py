"""The lines of notifications that are about payments, balances and refunds."""

from collections.abc import Iterable, Iterator, Sequence
from decimal import Decimal

from ... import rules
from ...common.words import brief
from ...engine import Context, payments_for
from ...engine.balances._book import Balance, read_balance
from ...engine.balances._forecast import foresee_acceptance, has_sold
from ...engine.balances._references import reference_of_customer
from ...rules import ReservationState
from ...rules.money._bank import group_in_fours
from ...rules.money._bills import ACCEPTED_AS_PREPAID
from ...rules.money._draws import BalanceKey
from ._news import NOT_EXTENDED

IF_PAID = "If you have paid for it, ask the farmer to confirm that: it is then owed to you."


def describe_payments(context: Context, payments: Iterable[rules.Payment]) -> Iterator[str]:
    """Yield payment instructions: amount, account and reference."""
    for each in payments:
        yield f"Amount: {_amount(each, each.amount)}, to {brief(context.name_of(each.farmer_tid))}"
        yield f"Account: {brief(each.account, 1000) or 'the farm names none'}"
        yield f"Reference: {each.reference}"


def describe_top_up(context: Context, balance: Balance) -> list[str]:
    """Return how a customer pays into a balance."""
    farmer, customer, currency = balance.key
    account = context.account_of(balance.farm_ids[-1], farmer)
    return [
        f"Your balance at {brief(context.name_of(farmer))} is {balance.amount:f} {currency}. To pay into it:",
        f"Account: {brief(account or '', 1000) or 'ask the farmer'}",
        f"Reference: {group_in_fours(reference_of_customer(context, customer))}",
    ]


def offer_top_ups(context: Context, case: ReservationState, due: Iterable[rules.Payment]) -> Iterator[str]:
    """Yield how to pay into each of a customer's balances that is too low for some payments, and would make them."""
    customer = case.reservation.customer_tid
    for payment in due:
        with context.store.read() as reader:
            balance = read_balance(reader, BalanceKey(payment.farmer_tid, customer, payment.currency))
            rule = foresee_acceptance(context, reader, case, payment.farmer_tid, context.deadline_time())
        if has_sold(context, case, payment.farmer_tid):
            yield "Its node belongs to another farmer now, so no balance pays for it. Move it, or ask before you pay."
        elif balance and rule == ACCEPTED_AS_PREPAID and balance.amount < Decimal(payment.amount):
            yield f"Or add at least {Decimal(payment.amount) - balance.amount:f} {payment.currency} to your balance."
            yield from describe_top_up(context, balance)


def describe_refunds(context: Context, case: ReservationState, farmer_tid: int) -> Iterator[str]:
    """Yield the lines about the refunds that a farmer owes; for 0, those of all farmers."""
    reasons = {(each.farmer_tid, each.number, each.revision): each.reason for each in rules.refunds_of(case)}
    for each in _owed(case, payments_for(context, case)):
        if farmer_tid in (0, each.farmer_tid):
            yield f"Amount: {_amount(each, each.owed)}, from {brief(context.name_of(each.farmer_tid))}"
            if each.account:
                yield f"It was paid to the account: {brief(each.account, 1000)}"
            yield f"Reference: {each.reference}"
            yield f"Reason: {brief(reasons[each.farmer_tid, each.number, each.revision])}"


def _owed(case: ReservationState, payments: Iterable[rules.Payment]) -> list[rules.Payment]:
    """Return the payments with a refund due."""
    keys = {(each.farmer_tid, each.number, each.revision) for each in rules.refunds_of(case)}
    owed = [each for each in payments if (each.farmer_tid, each.number, each.revision) in keys]
    return [each for each in owed if Decimal(each.owed or 1)]


def _amount(payment: rules.Payment, amount: str) -> str:
    return f"{amount} {payment.currency}" if amount else "as agreed"


def describe_credit(context: Context, payments: Iterable[rules.Payment]) -> Iterator[str]:
    """Yield payment instructions for the payments that are on credit."""
    if credit := [each for each in payments if each.state is rules.PaymentState.credit and Decimal(each.amount or 1)]:
        yield "The farmer trusts you, and has not confirmed this payment yet:"
        yield from describe_payments(context, credit)


def describe_money_after(case: ReservationState, payments: Sequence[rules.Payment], kind: str) -> Iterator[str]:
    """Yield what the end of a reservation, or of a part of it, means for the money of its customer."""
    paid = [each for each in payments if each.state is rules.PaymentState.paid]
    owed = _owed(case, payments)
    for each in owed:
        amount = _amount(each, each.owed) if each.owed else "the price of the time that did not run"
        yield f"The farmer owes you {amount} for {each.reference}."
    for each in paid:
        if Decimal(each.forfeited or 0):
            yield f"{_amount(each, each.forfeited)} of {each.reference} are not paid back, as your signers deleted it."
    if kind == NOT_EXTENDED or not any(each.state is not rules.PaymentState.due for each in payments):
        yield IF_PAID
    elif any(each.state is rules.PaymentState.prepaid for each in payments):
        yield "Prepaid time that does not run is back in your balance."
    elif not owed and not any(Decimal(each.forfeited or 0) for each in paid):
        yield "Nothing has to be paid back."
