"""Output about a reservation's money: its price, how to pay, and the state of each payment.

All of it comes from the reservation's status.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from decimal import Decimal
from shlex import quote
from typing import TYPE_CHECKING

from ...common.words import span
from ...errors import WorkloadManagerError
from .._lazy import rules
from .._session import Session
from .._text import NOT_SET, Column, minute, table

if TYPE_CHECKING:
    from ...models.replies import ReservationWithStatus, StatusPayment, StatusPrice, StatusRefund

SIGNING = ("create", "sign", "pay")
STATES = {"credit": "on credit"}
"""The states of payments that are shown under another label."""


@dataclass(kw_only=True)
class _DerivedPayment:
    """A payment for the command line to print, computed from a reservation's price if the server lists none."""

    farm_id: int
    farmer_tid: int
    number: int
    state: str
    reference: str
    account: str
    currency: str
    amount: str
    ends: int
    revision: int = 0
    begins: int = 0
    confirmed: int = 0
    ran: str = ""
    remaining: str = ""
    forfeited: str = ""
    owed: str = ""
    returned: str = ""


def revision_of(payment: StatusPayment) -> int:
    """Return the number of the revision that a payment is for; 0 if none."""
    return 0 if payment.revision == NOT_SET else payment.revision


def is_initial(payment: StatusPayment) -> bool:
    """Return whether a payment is for the reservation itself, not for an extension or a revision."""
    return not (payment.number or revision_of(payment))


def payments_in(reply: ReservationWithStatus | None) -> Sequence[StatusPayment]:
    """Return the payments of a reservation."""
    return list(reply.status.payments) if reply else []


def list_shown_payments(reply: ReservationWithStatus | None) -> Sequence[StatusPayment]:
    """Return the payments that people are told of. At a private farm, there are none."""
    return [] if reply and reply.status.private else payments_in(reply)


def as_payment(price: StatusPrice, number: int, ends: int, state: str = "due") -> StatusPayment:
    """Return a price in the shape of a payment. ``number`` is that of an extension request, or 0."""
    return _DerivedPayment(
        farm_id=price.farm_id,
        farmer_tid=price.farmer_tid,
        number=number,
        state=state,
        reference=price.reference,
        account=price.account,
        currency=price.currency,
        amount=price.amount,
        ends=ends,
    )


def is_free(payments: Sequence[StatusPayment]) -> bool:
    """Return whether there are payments, and all of them are free."""
    return bool(payments) and all(payment.state == "free" for payment in payments)


def costs(prices: Iterable[tuple[str, str, int]]) -> str:
    """Return prices in words, given the amount, the currency and the farm of each."""
    return " and ".join(f"{amount} {currency} at farm {farm_id}" for amount, currency, farm_id in prices)


def cost_of(payments: Iterable[StatusPayment | StatusPrice]) -> str:
    """Return what some payments or prices come to at each farm; empty if none has an amount above 0."""
    return costs(
        (payment.amount, payment.currency, payment.farm_id) for payment in payments if Decimal(payment.amount or 0)
    )


def sums_of(payments: Iterable[StatusPayment]) -> dict[str, Decimal]:
    """Return the sums of payments by currency, without those of 0."""
    return _add_amounts((payment.amount, payment.currency) for payment in payments)


def total_of(payments: Iterable[StatusPayment | StatusPrice]) -> str:
    """Return the sum of payments or prices, as ``12.50 EUR``; empty for nothing."""
    return _describe_total((payment.amount, payment.currency) for payment in payments)


def _add_amounts(amounts: Iterable[tuple[str, str]]) -> dict[str, Decimal]:
    """Return the sums of ``(amount, currency)`` pairs by currency, without those of 0."""
    sums = defaultdict[str, Decimal](Decimal)
    for amount, currency in amounts:
        sums[currency] += Decimal(amount or 0)
    return {currency: total for currency, total in sums.items() if total}


def _describe_total(amounts: Iterable[tuple[str, str]]) -> str:
    """Return the sum of ``(amount, currency)`` pairs, as ``12.50 EUR``; empty for nothing."""
    return " and ".join(f"{total:f} {currency}" for currency, total in _add_amounts(amounts).items())


def say_costs(session: Session, payments: Sequence[StatusPayment], subject: str = "It") -> None:
    """Print the price of a reservation, an extension or a revision."""
    if price := cost_of(payments):
        session.note(f"{subject} costs {price}.")
        if drawn := total_of(payment for payment in payments if payment.state == "prepaid"):
            session.note(f"The balance pays {drawn}.")
    elif is_free(payments):
        session.note(f"{subject} is free.")


def say_how_to_pay(session: Session, reply: ReservationWithStatus | None) -> None:
    """Say how to pay each farmer who waits for money, and who has to return some. Without a reply, say nothing."""
    if not reply or session.as_json:
        return
    awaited = {task.does for task in reply.status.tasks}

    def is_agreed(payment: StatusPayment) -> bool:
        if number := revision_of(payment):
            return number != reply.status.waiting or "sign_change" not in awaited
        if payment.number:
            return payment.number != reply.status.requests or "sign_extend" not in awaited
        return not awaited & {"sign_customer", "sign_provision"}

    unpaid = [payment for payment in payments_in(reply) if payment.state in ("due", "credit") and is_agreed(payment)]
    for payment in unpaid:
        if amount := total_of([payment]):
            account = payment.account or f"the farmer of farm {payment.farm_id}"
            credit = (
                f" {session.name_of(payment.farmer_tid)} lets it run on credit." if payment.state == "credit" else ""
            )
            session.note(f'Pay {amount} to {account}, and write "{payment.reference}" beside it.{credit}')
            if payment.state == "due" and _offers_balances(session, payment.farm_id):
                session.note(f"Or pay ahead: {session.command_line(f'balance add {payment.farm_id} {payment.amount}')}")
    if reply.status.payments and any(
        payment.amount and is_initial(payment) and payment.state == "due" for payment in unpaid
    ):
        wait = span(rules.MAX_WAIT)
        session.note(f"Paid days are days that run: if it waits for over {wait}, its end moves by that time.")
    say_refunds(session, reply)


def _offers_balances(session: Session, farm_id: int) -> bool:
    with suppress(WorkloadManagerError):  # the farm is gone
        return session.manager.farms_terms(farm_id=farm_id).prepaid
    return False


def say_refunds(session: Session, reply: ReservationWithStatus) -> None:
    """Say which farmers have to return money, and how the customer confirms that it is back."""
    for farmer, owed in _refunds(reply.status.refunds):
        name = session.name_of(farmer)
        session.note(f"The farmer {name} has to return {owed}.")
        if session.may_act_as(f"user:{reply.reservation.customer_tid}"):
            session.next_step(f"reservation returned {reply.reservation.id} --from {_typed(session, farmer)}")


def _typed(session: Session, tid: int) -> str:
    """Return a user for a command line: the name, unless it is unknown or would be read as something else."""
    name = session.find_name(tid)
    return quote(name) if name[:1].isalpha() else str(tid)


def _refunds(refunds: Sequence[StatusRefund]) -> Iterator[tuple[int, str]]:
    """Yield each farmer who owes money, with the amounts and the reasons."""
    for farmer in dict.fromkeys(refund.farmer_tid for refund in refunds):
        own = [refund for refund in refunds if refund.farmer_tid == farmer]
        amounts = [refund.amount for refund in own if refund.amount]
        if unpriced := len(own) - len(amounts):
            amounts.append("a payment" if unpriced == 1 else f"{unpriced} payments")
        yield farmer, f"{' and '.join(amounts)}: {'; '.join(dict.fromkeys(refund.reason for refund in own))}"


def after_deletion(session: Session, reply: ReservationWithStatus | None, by: str) -> list[str]:
    """Return sentences on what becomes of the money if ``signers`` or the ``operator`` delete a reservation now."""
    if reply is None or not any(payment.state in ("paid", "credit", "prepaid") for payment in payments_in(reply)):
        return []
    status = session.manager.reservation_get(reservation_id=reply.reservation.id, status=True, deleted_by=by).status
    said = [f"The farmer {session.name_of(tid)} will have to return {owed}." for tid, owed in _refunds(status.refunds)]
    if forfeited := _describe_total((payment.forfeited, payment.currency) for payment in status.payments):
        said.append(f"{forfeited} are paid for time that will not run, and are not paid back.")
        if any(workload.offline for workload in reply.status.workloads):
            said.append("If its offline node is marked as lost later, the time from then on is paid back all the same.")
    elif not said and any(payment.state == "paid" for payment in status.payments):
        said.append("Nothing of what was paid for it is paid back.")
    if credit := total_of(payment for payment in status.payments if payment.state == "credit"):
        said.append(f"{credit} on credit still have to be paid.")
    drawn = [(payment.amount, payment.currency) for payment in reply.status.payments if payment.state == "prepaid"]
    kept = [(f"-{payment.amount}", payment.currency) for payment in status.payments if payment.state == "prepaid"]
    if unused := _describe_total([*drawn, *kept]):
        said.append(f"{unused} go back to the balance.")
    return said


def payments_table(session: Session, payments: Sequence[StatusPayment]) -> str:
    """Return a table of payments, each with what became of it."""

    def parts(payment: StatusPayment) -> str:
        amounts = (
            (payment.ran, "ran"),
            (payment.remaining, "to run"),
            (payment.forfeited, "forfeited"),
            (payment.owed, "owed"),
            (payment.returned, "returned"),
        )
        return ", ".join(f"{amount} {label}" for amount, label in amounts if Decimal(amount or 0))

    def subject(payment: StatusPayment) -> str:
        if is_initial(payment):
            return "order"
        return f"extension {payment.number}" if payment.number else f"revision {payment.revision}"

    def amount(payment: StatusPayment) -> str:
        if payment.amount:
            return f"{payment.amount} {payment.currency}"
        return "" if payment.state == "free" else "agreed price"

    columns: Sequence[Column[StatusPayment]] = (
        Column("payment", lambda payment: payment.reference or subject(payment)),
        Column("farmer", lambda payment: session.name_of(payment.farmer_tid)),
        Column("amount", amount, right=True),
        Column("state", lambda payment: STATES.get(payment.state, payment.state)),
        Column("until (UTC)", lambda payment: minute(payment.ends)),
        Column("of which", parts),
    )
    return table([column for column in columns if any(map(column.text, payments))], payments)


def summary_of(payments: Sequence[StatusPayment]) -> str:
    """Return the payments of a reservation in a few words, as ``3.00 EUR paid, 1.50 EUR due``."""
    if is_free(payments):
        return "free"
    sums = {
        state: total_of(payment for payment in payments if payment.state == state)
        for state in ("paid", "prepaid", "credit", "due")
    }
    sums["owed"] = _describe_total((payment.owed, payment.currency) for payment in payments)
    sums["returned"] = _describe_total((payment.returned, payment.currency) for payment in payments)
    return ", ".join(f"{amount} {STATES.get(state, state)}" for state, amount in sums.items() if amount)


def end_of(reply: ReservationWithStatus) -> int:
    """Return the effective end of a reservation, with its extensions, also after it has ended."""
    if reply.status.ends:
        return reply.status.ends
    late = {(refund.farmer_tid, refund.number) for refund in reply.status.refunds}
    kept = [
        payment for payment in reply.status.payments if payment.state != "due" and not Decimal(payment.returned or 0)
    ]
    ends = (
        payment.ends
        for payment in kept
        if is_initial(payment) or (payment.number and (payment.farmer_tid, payment.number) not in late)
    )
    return max(ends, default=reply.reservation.data_reservation.expiration_reservation)
