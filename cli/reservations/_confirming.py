"""Makes sure that a signer signs the price and the end that she saw (``docs/paying.md``, "Payments").

A customer can replace her extension request after a signer has read it. So a request that replaced an unanswered one
is only signed if the signer gives its end or its amount, or confirms it at a terminal.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from shlex import quote
from time import time
from typing import TYPE_CHECKING, Annotated, NamedTuple

import typer
from typer import Option

from ...common.amounts import moment_in, money_in
from ...common.words import DAY, as_sentence, date
from ...errors import Conflict, InputError, WorkloadManagerError, printable
from .._lazy import rules
from .._session import Session
from .._text import time_text
from ._money import (
    SIGNING,
    as_payment,
    cost_of,
    is_free,
    is_initial,
    payments_in,
    say_costs,
    sums_of,
    total_of,
)

if TYPE_CHECKING:
    from ...models.replies import ReservationWithHistoryAndStatus, ReservationWithStatus, StatusPayment

AMOUNT = "Sign only if this is the amount, as 12.50 or '12.50 EUR'."
Amount = Annotated[str, Option("--amount", metavar="AMOUNT", help=AMOUNT)]
EXTENSION = "The number in the reference of a payment, as 1 for 'order 7 extension 1'; by default the one that waits."
Extension = Annotated[int, Option(metavar="N", min=0, help=EXTENSION)]


class ExpectedPayment(NamedTuple):
    """The price and the end date that a signer expects, to be compared with the real ones before signing.

    The options ``--until``, ``--amount`` and ``--extension``, as typed; empty or 0 if not given.
    """

    until: str = ""
    amount: str = ""
    extension: int = 0


class SigningSubject(NamedTuple):
    """The end date and the payments that a signer agrees to, for a reservation or for an extension request."""

    number: int  # of the request; 0 for the reservation itself
    until: int
    payments: Sequence[StatusPayment]  # for a farmer, her own

    @property
    def is_free(self) -> bool:
        """Whether there is nothing to pay."""
        return is_free(self.payments)

    def __str__(self) -> str:
        """Return ``0.50 EUR until 2027-03-01 10:00 UTC``."""
        price = "free time" if self.is_free else total_of(self.payments) or "the agreed price"
        return f"{price} until {date(self.until)}"


def check_reservation(
    session: Session, reply: ReservationWithStatus, signer: int, expected: ExpectedPayment, *, as_farmer: bool
) -> None:
    """Show what a signature for a new reservation confirms. Raise `Conflict` if the signer expects something else."""
    first = reply.reservation.data_reservation.expiration_reservation
    payments = [
        payment
        for payment in payments_in(reply)
        if is_initial(payment) and (not as_farmer or payment.farmer_tid == signer)
    ]
    if as_farmer and not payments:  # it is over, and the money comes too late
        payments = [as_payment(price, 0, first, "") for price in reply.status.prices if price.farmer_tid == signer]
    first = max((payment.ends for payment in payments), default=first)
    waited = max((int(time()) - payment.begins for payment in reply.status.payments if payment.amount), default=0)
    moves = as_farmer and str(reply.reservation.next_action) in SIGNING and waited > rules.MAX_WAIT
    asked = SigningSubject(0, first + waited if moves else first, payments)
    if not (_matches(asked, expected) or _matches(asked._replace(until=first), expected)):
        raise _mismatch(f"reservation {reply.reservation.id} is for {asked}", expected)
    if not as_farmer:
        say_costs(session, payments)
    elif payments or not reply.status.payments:  # otherwise the signer is no farmer of it
        confirm_release(session, asked, expected)
        _say_confirmed(session, asked, ", as its end moves by the time that it waited" if moves else "")


def checked_request(
    session: Session, reply: ReservationWithHistoryAndStatus, signer: int, expected: ExpectedPayment, *, as_farmer: bool
) -> SigningSubject:
    """Show and return the extension request that a co-signer or a farmer wants to sign.

    ``reply`` has the history and the status. By default, the request is the one that waits for this signer.
    """
    status = reply.status
    farmer = signer if as_farmer else 0
    if not status.requests:
        raise InputError("nobody asked for an extension yet; give --for or --until to do so", path="--until")
    unpaid = (
        payment for payment in payments_in(reply) if payment.farmer_tid == farmer and payment.state in ("due", "credit")
    )
    waiting = sorted({payment.number for payment in unpaid} - {0}) or [status.requests]
    if expected.extension and not as_farmer and expected.extension != status.requests:
        raise InputError(f"is not the latest request, which is number {status.requests}", path="--extension")
    numbers = [expected.extension] if expected.extension else waiting
    offered = [_request(session, reply, number, farmer) for number in numbers]
    fitting = [request for request in offered if _matches(request, expected)]
    if not fitting:
        error = _mismatch(f"the customer asks for {' and for '.join(map(str, offered))}", expected)
        raise _with_commands(session, error, reply, offered, farmer)
    asked = fitting[0]
    is_named = bool(expected.until or expected.amount)
    if len(fitting) > 1 and not is_named:
        message = "several payments are not confirmed: name one by its amount, its end or its number"
        raise _with_commands(session, InputError(message), reply, fitting, farmer)
    is_late = asked.number < status.requests and asked.number not in waiting
    is_doubtful = not (is_named or is_late) and _replaces_unanswered(reply, asked.number, signer, farmer)
    change = f"the customer has replaced an earlier request, and now asks for {asked}"
    if is_doubtful and not agrees(session, change):
        error = Conflict(f"{change}; nothing is signed without its end or its amount")
        raise _with_commands(session, error, reply, [asked], farmer)
    if as_farmer:
        confirm_release(session, asked, expected)
        _say_confirmed(session, asked)
    else:
        say_costs(session, asked.payments, "The added time")
        session.note(f"This agrees to run it until {date(asked.until)}.")
    return asked


def next_signature(session: Session, reply: ReservationWithStatus | None) -> str:
    """Return the command for the next signature, if the user has the key for it; else an empty string."""
    if reply is None:
        return ""
    tasks = [task for task in reply.status.tasks if task.does in rules.PURPOSE_OF]
    if session.as_json or not tasks:
        return ""
    for tid in sorted(int(task.who) for task in tasks if task.does == tasks[0].does):
        if (option := _find_key_option(session, tid)) is None:
            continue
        purpose = rules.PURPOSE_OF[tasks[0].does]
        if purpose in (rules.Purpose.extend, rules.Purpose.extend_paid):
            asked = SigningSubject(reply.status.requests, reply.status.asked, ())
            which = _name_request(reply, asked, tid if purpose is rules.Purpose.extend_paid else 0)
            return f"reservation extend {reply.reservation.id}{option} {which}"
        is_revision = purpose in (rules.Purpose.change, rules.Purpose.change_paid)
        which = f" --revision {reply.status.waiting}" if is_revision else ""
        return f"reservation sign {purpose} {reply.reservation.id}{option}{which}"
    return ""


def _find_key_option(session: Session, tid: int) -> str | None:
    """Return the option with which a command signs as a user: empty if she is logged in, None if it cannot."""
    with suppress(WorkloadManagerError):
        is_logged_in = session.role == f"user:{tid}"
        name = session.keyring().name_of(session.manager.phonebook.get(tid).pubkey)
        if is_logged_in and session.option("role") and (name or session.option("login")):
            return ""
        if name or is_logged_in:
            return f" --key {quote(name or session.option('login') or 'KEY')}"
    return None


def repeat_signer(session: Session) -> str:
    """Return ``--key`` and ``--tid`` as far as this command got them, each after a space, for a command to copy."""
    return "".join(f" --{name} {quote(session.params[name])}" for name in ("key", "tid") if session.params.get(name))


def _name_request(reply: ReservationWithStatus, request: SigningSubject, farmer: int) -> str:
    """Return the option that names a request: by its amount if it has just one, or else by its end.

    A farmer who is the customer gives its number, as her ``--until`` would ask for that end.
    """
    amounts = list(sums_of(request.payments).values())
    if len(amounts) == 1:
        return f"--amount {amounts[0]:f}"
    if farmer == reply.reservation.customer_tid:
        return f"--extension {request.number}"
    return f"--until {time_text(request.until).replace(' ', 'T')}"


def _request(session: Session, reply: ReservationWithStatus, number: int, farmer: int) -> SigningSubject:
    """Return a request with its payments to a farmer, or to all for 0. A replaced one is priced at today's rates."""
    status = reply.status
    reservation_id = reply.reservation.id
    if number > status.requests:
        raise InputError(f"is {number}, but the latest request is number {status.requests}", path="--extension")
    until = status.asked_ends[number - 1] if status.asked_ends else status.asked
    payments = [
        payment for payment in payments_in(reply) if payment.number == number and farmer in (0, payment.farmer_tid)
    ]
    if not payments:
        prices = session.manager.reservation_get(reservation_id=reservation_id, status=True, until=until).status.added
        payments = [as_payment(price, number, until, "") for price in prices if farmer in (0, price.farmer_tid)]
        for payment in payments:
            payment.reference = re.sub(r"(?<=extension )[0-9]+", str(number), payment.reference)
    return SigningSubject(number, until, payments)


def _replaces_unanswered(reply: ReservationWithHistoryAndStatus, number: int, signer: int, farmer: int) -> bool:
    """Return whether a request replaced an open one that the signer had not answered."""
    customer = str(reply.reservation.customer_tid)
    latest = 0
    answered = {0}
    closing = {"sign_decline"} if reply.status.payments else {"sign_decline", "sign_extend_paid"}
    agreeing = None if farmer else ("sign_extend", str(signer))
    for entry in reply.history:
        if (entry.call, entry.who) == ("sign_extend", customer) or entry.call == "renewal":
            latest += 1
        elif (entry.call, entry.who) == agreeing or (entry.call in closing and str(farmer) in ("0", entry.who)):
            answered.add(latest)
    answered |= {payment.number for payment in reply.status.payments if farmer in (0, payment.farmer_tid)}
    return str(signer) != customer and number - 1 not in answered


def _matches(asked: SigningSubject, expected: ExpectedPayment) -> bool:
    """Return whether the end and the amount are as expected. The end is compared at the precision that was typed."""
    if text := expected.until.strip():
        end = int(text) if re.fullmatch("[0-9]{9,10}", text) else moment_in(text)
        if end is None:
            raise InputError(f'"{printable(text)}" is not clear; write it as 2027-03-01', path="--until")
        unit = 1 if text.isdecimal() else (DAY, 60, 1)[min(text.count(":"), 2)]
        if asked.until // unit != end // unit:
            return False
    return not expected.amount or is_amount(asked, expected.amount)


def is_amount(asked: SigningSubject, typed: str) -> bool:
    """Return whether the payments add up to the amount that a signer typed."""
    sums = sums_of(asked.payments)
    if not (sums or asked.is_free):
        raise InputError("cannot be checked, as the farm has no prices; name the end with --until", path="--amount")
    digits = max((len(payment.amount.partition(".")[2]) for payment in asked.payments), default=0)
    amount, currency = money_in(typed, digits, path="--amount")
    return any(amount == total and currency in ("", name) for name, total in sums.items()) if sums else not amount


def _mismatch(asked: str, expected: ExpectedPayment) -> Conflict:
    typed = " ".join(filter(None, (expected.amount, expected.until and f"until {expected.until}")))
    return Conflict(f"{asked}, not {typed}; nothing is signed", path="--amount" if expected.amount else "--until")


def _with_commands(
    session: Session,
    error: WorkloadManagerError,
    reply: ReservationWithStatus,
    offered: Sequence[SigningSubject],
    farmer: int,
) -> WorkloadManagerError:
    """Add notes to an error: the command that signs each request, and those that confirm money for replaced ones."""
    command = f"reservation extend {reply.reservation.id}{repeat_signer(session)}"
    for request in offered:
        distinct = request if len(offered) == 1 else request._replace(payments=())  # amounts can be equal
        line = session.command_line(f"{command} {_name_request(reply, distinct, farmer)}")
        error.add_note(f"To {'confirm' if farmer else 'agree to'} {request}: {line}")
    for request in _replaced(session, reply, farmer) if farmer else ():
        line = session.command_line(f"{command} --extension {request.number}")
        error.add_note(f"If money came for extension {request.number}, {request}, it is listed as a refund by: {line}")
    return error


def _replaced(session: Session, reply: ReservationWithStatus, farmer: int) -> Iterator[SigningSubject]:
    """Yield the last few earlier requests that a farmer has not confirmed, unless they were free."""
    own = [payment for payment in reply.status.payments if payment.farmer_tid == farmer]
    numbers = [
        number for number in range(1, len(reply.status.asked_ends)) if number not in {paid.number for paid in own}
    ]
    if not any(payment.state == "free" for payment in own):
        yield from (_request(session, reply, number, farmer) for number in numbers[-3:])


def _say_confirmed(session: Session, asked: SigningSubject, reason: str = "") -> None:
    """Tell a farmer what her signature confirms: the amount, the reference and the end."""
    until = f"until {date(asked.until)}{reason}"
    if asked.is_free:
        session.note(f"This accepts {'the added time' if asked.number else 'the reservation'}, which is free, {until}.")
        return
    references = " and ".join(
        f'"{text}"' for text in dict.fromkeys(payment.reference for payment in asked.payments) if text
    )
    session.note(f"This confirms the payment of {cost_of(asked.payments) or 'the agreed price'}.")
    session.note(f"It is for {references}, {until}." if references else f"It is for the time {until}.")


def confirm_release(session: Session, asked: SigningSubject, expected: ExpectedPayment) -> None:
    """Ask a farmer before she confirms a bill that a balance has paid. In a script, she has to give its amount."""
    if not any(payment.state == "prepaid" for payment in asked.payments):
        return
    effect = "the customer's balance has paid this; your signature says that she paid it again, and gives that back"
    if session.can_ask and not agrees(session, effect):
        raise Conflict("nothing is signed")
    if not (session.can_ask or expected.amount):
        raise Conflict(f"{effect}; if she did, give the sum that you have received", path="--amount")
    session.note("What was drawn for it goes back to the customer's balance.")


def agrees(session: Session, change: str) -> bool:
    """Ask the signer, if she is at a terminal."""
    return session.can_ask and typer.confirm(f"{as_sentence(change)} Sign it?", default=False, err=True)
