"""Output about a reservation's money: its price, how to pay, and the state of each payment.

All of it comes from the reservation's status. Older servers report only prices, and version 0.1.0 has no status.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from decimal import Decimal
from shlex import quote
from types import SimpleNamespace

from ...errors import InputError
from ...words import date, span
from .._lazy import rules
from .._session import Session
from .._text import NOT_SET, Column, Record, minute, table

SIGNING = ("create", "sign", "pay")
STATES = {"credit": "on credit"}
"""The states of payments that are shown under another label."""
PARTS = {"ran": "ran", "remaining": "to run", "forfeited": "forfeited", "owed": "owed", "returned": "returned"}
"""What can become of a payment, by the field with its amount."""


def status_list(reply: Record, name: str) -> Record:
    """Return ``reply.status.<name>``, or ``()`` if there is no reply. Older servers leave the list empty."""
    return getattr(reply.status, name) if reply else ()


def revision_of(payment: Record) -> int:
    """Return the number of the revision that a payment or refund is for; 0 if none, or if the server is older."""
    return 0 if (number := getattr(payment, "revision", 0)) == NOT_SET else int(number)


def is_initial(payment: Record) -> bool:
    """Return whether a payment is for the reservation itself, not for an extension or a revision."""
    return not (payment.number or revision_of(payment))


def payments_in(reply: Record) -> Sequence[Record]:
    """Return the payments of a reservation. For an older server, they are derived from its prices."""
    if not reply or reply.status.payments:
        return list(status_list(reply, "payments"))
    order = reply.reservation
    status = reply.status
    paid = {each.tid for each in order.signatures_farmer}
    waits = str(order.next_action) in SIGNING
    first = [each for each in status.prices if waits or each.farmer_tid in paid]
    end = order.data_reservation.expiration_reservation
    return [
        *(as_payment(each, 0, end, "paid" if each.farmer_tid in paid else "due") for each in first),
        *(as_payment(each, status.requests, status.asked) for each in status.added),
    ]


def as_payment(price: Record, number: int, ends: int, state: str = "due") -> Record:
    """Return a price in the shape of a payment. ``number`` is that of an extension request, or 0."""
    fields = {name: getattr(price, name) for name in ("farm_id", "farmer_tid", "amount", "currency", "account")}
    rest = {"number": number, "state": state, "begins": 0, "ends": ends, "reference": price.reference}
    return SimpleNamespace(**fields, **rest, **dict.fromkeys(PARTS, ""))


def is_free(payments: Sequence[Record]) -> bool:
    """Return whether there are payments, and all of them are free."""
    return bool(payments) and all(each.state == "free" for each in payments)


def costs(prices: Iterable[tuple[str, str, int]]) -> str:
    """Return prices in words, given the amount, the currency and the farm of each."""
    return " and ".join(f"{amount} {currency} at farm {farm_id}" for amount, currency, farm_id in prices)


def cost_of(payments: Iterable[Record]) -> str:
    """Return what some payments or prices come to at each farm; empty if none has an amount above 0."""
    return costs((each.amount, each.currency, each.farm_id) for each in payments if Decimal(each.amount or 0))


def sums_of(payments: Iterable[Record], field: str = "amount") -> dict[str, Decimal]:
    """Return the sums of a field of payments by currency, without those of 0."""
    sums = defaultdict[str, Decimal](Decimal)
    for each in payments:
        sums[each.currency] += Decimal(getattr(each, field) or 0)
    return {currency: amount for currency, amount in sums.items() if amount}


def total_of(payments: Iterable[Record], field: str = "amount") -> str:
    """Return the sum of a field of payments, as ``12.50 EUR``; empty for nothing."""
    return " and ".join(f"{amount:f} {currency}" for currency, amount in sums_of(payments, field).items())


def say_costs(session: Session, payments: Sequence[Record], subject: str = "It") -> None:
    """Print the price of a reservation, an extension or a revision."""
    if price := cost_of(payments):
        session.note(f"{subject} costs {price}.")
    elif is_free(payments):
        session.note(f"{subject} is free.")


def say_how_to_pay(session: Session, reply: Record) -> None:
    """Say how to pay each farmer who waits for money, and who has to return some. Without a reply, say nothing."""
    if not reply or session.as_json:
        return
    awaited = {each.does for each in reply.status.tasks}

    def is_agreed(payment: Record) -> bool:
        if number := revision_of(payment):
            return number != reply.status.waiting or "sign_change" not in awaited
        if payment.number:
            return payment.number != reply.status.requests or "sign_extend" not in awaited
        return not awaited & {"sign_customer", "sign_provision"}

    unpaid = [each for each in payments_in(reply) if each.state in ("due", "credit") and is_agreed(each)]
    for each in unpaid:
        if amount := total_of([each]):
            account = each.account or f"the farmer of farm {each.farm_id}"
            credit = f" {session.name_of(each.farmer_tid)} lets it run on credit." if each.state == "credit" else ""
            session.note(f'Pay {amount} to {account}, and write "{each.reference}" beside it.{credit}')
    if reply.status.payments and any(each.amount and is_initial(each) and each.state == "due" for each in unpaid):
        wait = span(rules.MAX_WAIT)
        session.note(f"Paid days are days that run: if it waits for over {wait}, its end moves by that time.")
    say_refunds(session, reply)


def say_refunds(session: Session, reply: Record) -> None:
    """Say which farmers have to return money, and how the customer confirms that it is back."""
    for farmer, owed in _refunds(status_list(reply, "refunds")):
        name = session.name_of(farmer)
        session.note(f"The farmer {name} has to return {owed}.")
        if session.may_act_as(f"user:{reply.reservation.customer_tid}"):
            session.next_step(f"reservation returned {reply.reservation.id} --from {_typed(session, farmer)}")


def _typed(session: Session, tid: int) -> str:
    """Return a user for a command line: the name, unless it is unknown or would be read as something else."""
    name = session.find_name(tid)
    return quote(name) if name[:1].isalpha() else str(tid)


def _refunds(refunds: Sequence[Record]) -> Iterator[tuple[int, str]]:
    """Yield each farmer who owes money, with the amounts and the reasons."""
    for farmer in dict.fromkeys(each.farmer_tid for each in refunds):
        own = [each for each in refunds if each.farmer_tid == farmer]
        amounts = [each.amount for each in own if each.amount]
        if unpriced := len(own) - len(amounts):
            amounts.append("a payment" if unpriced == 1 else f"{unpriced} payments")
        yield farmer, f"{' and '.join(amounts)}: {'; '.join(dict.fromkeys(each.reason for each in own))}"


def after_deletion(session: Session, reply: Record, by: str) -> list[str]:
    """Return sentences on what becomes of the money if ``signers`` or the ``operator`` delete a reservation now."""
    if not any(each.state in ("paid", "credit") for each in payments_in(reply)):
        return []
    try:
        status = session.manager.reservation_get(reservation_id=reply.reservation.id, status=True, deleted_by=by).status
    except InputError:
        return ["This server is an earlier version, which does not tell beforehand what is paid back."]
    said = [f"The farmer {session.name_of(tid)} will have to return {owed}." for tid, owed in _refunds(status.refunds)]
    if forfeited := total_of(status.payments, "forfeited"):
        said.append(f"{forfeited} are paid for time that will not run, and are not paid back.")
    elif not said and any(each.state == "paid" for each in status.payments):
        said.append("Nothing of what was paid for it is paid back.")
    if credit := total_of(each for each in status.payments if each.state == "credit"):
        said.append(f"{credit} on credit still have to be paid.")
    return said


def payments_table(session: Session, payments: Sequence[Record]) -> str:
    """Return a table of payments, each with what became of it."""

    def parts(payment: Record) -> str:
        amounts = ((getattr(payment, field), label) for field, label in PARTS.items())
        return ", ".join(f"{amount} {label}" for amount, label in amounts if Decimal(amount or 0))

    def subject(payment: Record) -> str:
        if is_initial(payment):
            return "order"
        return f"extension {payment.number}" if payment.number else f"revision {payment.revision}"

    def amount(payment: Record) -> str:
        return f"{payment.amount} {payment.currency}" if payment.amount else "agreed price" * (payment.state != "free")

    columns = (
        Column("payment", lambda each: each.reference or subject(each)),
        Column("farmer", lambda each: session.name_of(each.farmer_tid)),
        Column("amount", amount, right=True),
        Column("state", lambda each: STATES.get(each.state, each.state)),
        Column("until (UTC)", lambda each: minute(each.ends)),
        Column("of which", parts),
    )
    return table([each for each in columns if any(map(each.text, payments))], payments)


def summary_of(payments: Sequence[Record]) -> str:
    """Return the payments of a reservation in a few words, as ``3.00 EUR paid, 1.50 EUR due``."""
    if is_free(payments):
        return "free"
    sums = {state: total_of(each for each in payments if each.state == state) for state in ("paid", "credit", "due")}
    sums |= {field: total_of(payments, field) for field in ("owed", "returned")}
    return ", ".join(f"{amount} {STATES.get(state, state)}" for state, amount in sums.items() if amount)


def end_of(reply: Record) -> int:
    """Return the effective end of a reservation, with its extensions, also after it has ended."""
    if reply.status.ends:
        return int(reply.status.ends)
    late = {(each.farmer_tid, each.number) for each in reply.status.refunds}
    kept = [each for each in reply.status.payments if each.state != "due" and not Decimal(each.returned or 0)]
    ends = (
        each.ends for each in kept if is_initial(each) or (each.number and (each.farmer_tid, each.number) not in late)
    )
    return int(max(ends, default=reply.reservation.data_reservation.expiration_reservation))


def say_end(session: Session, reply: Record) -> None:
    """Print the effective end, if it differs from the one in the signed text."""
    if reply and reply.status.ends not in (0, reply.reservation.data_reservation.expiration_reservation):
        session.note(f"It runs until {date(reply.status.ends)}; the signed text keeps its first end.")
