"""``workloadmanager reservation watch``, ``extend``, ``decline`` and ``returned``: the life of a reservation."""

from __future__ import annotations

from decimal import Decimal
from time import monotonic, time
from typing import TYPE_CHECKING, Annotated

import typer
from typer import Option

from ....amounts import duration_in, moment_in, money_in
from ....errors import Conflict, InputError, printable
from ..._command import Interval, ReservationId, Signer, Timeout, command
from ..._entries import counted_signatures, sign_reservation
from ..._lazy import drafts, rules, signing
from ..._session import Session
from ..._text import Style, is_in, paint, time_text
from ...reservations._changing import confirm
from ...reservations._confirming import Amount, Expected, Extension, checked_request
from ...reservations._customer import OwnKey, find_signer
from ...reservations._ended_access import remove_ended_access
from ...reservations._expiry import describe_expiry
from ...reservations._money import cost_of, is_free, revision_of, say_how_to_pay
from ...reservations._progress import Progress
from ...reservations._revision_signing import RevisionNumber, decline_revision, waiting_revision
from ...reservations._waiting import (
    RUNNING,
    Goal,
    State,
    follow,
    has_status,
    poll_history,
    say_that_it_runs,
    say_warnings,
)

if TYPE_CHECKING:
    from ....models.replies import (
        HistoryEntry,
        ReservationWithHistoryAndStatus,
        ReservationWithStatus,
        SigningProgress,
        Status,
    )

UNTIL = "Stop in this state, or when everything is running; can be repeated. By default: invalid or deleted."
LATER = "The new end, as 2027-03-01 (UTC). A co-signer or farmer signs only if the request has this end."
_REASONS = {
    "hold_released": "unpaid, it holds no capacity, names or ports any more",
    "suspended": "it has expired, and keeps its data for its grace period",
}


def who_did(session: Session, entry: HistoryEntry) -> str:
    """Return who made a change in the history: a user by name."""
    is_user = entry.who.isdecimal() and entry.call not in ("set_workload_result", "workload_deleted")
    return session.name_of(int(entry.who)) if is_user else entry.who


def what_happened(entry: HistoryEntry) -> str:
    """Return the call of a change in the history, with the reason if a rule made it."""
    reason = rules.ACCEPTED.get(entry.call) or _REASONS.get(entry.call)
    return f"{entry.call} ({reason})" if reason else entry.call


Reason = Annotated[str, Option(metavar="TEXT", help="Why, for the customer.")]
Farmer = Annotated[str, Option("--from", metavar="TID|NAME", help="The farmer who returned the money.")]
Anyway = Annotated[bool, Option("--yes", "-y", help="Extend it even if it was replaced, or a revision is withdrawn.")]
Received = Annotated[str, Option("--amount", metavar="AMOUNT", help="Confirm only if this is all that is owed.")]


@command("reservation extend", "7 --for 30d", "7 --until 2027-03-01", "7 --amount 12.50", "7 --extension 1")
def extend(
    session: Session,
    reservation: ReservationId,
    *,
    key: OwnKey = "",
    until: Annotated[str, Option(metavar="DATE", help=LATER)] = "",
    added: Annotated[str, Option("--for", metavar="TIME", help="How much longer it runs, as 30d.")] = "",
    amount: Amount = "",
    extension: Extension = 0,
    yes: Anyway = False,
    tid: Signer = "",
) -> None:
    """Ask for an extension of a running reservation, as its customer.

    Co-signers agree to the extension that the customer asks for, and farmers confirm that it is paid. If the customer
    has replaced the request, they are asked, or give --until or --amount, which have to match.
    """
    signer, pair = find_signer(session, key, tid)
    reply = session.manager.reservation_get(reservation_id=reservation, history=True, status=True)
    order = reply.reservation
    status = reply.status
    waiting = {(task.does, task.who) for task in status.tasks if task.does.startswith("sign_extend")}
    if signer == order.customer_tid and (until or added):
        if amount or extension:
            raise InputError("use --until or --for to ask for an end, or --amount or --extension to confirm a payment")
        end = _wanted_end(until, added, status)
        _show_request(session, reply, end)
        if end > status.ends and not yes:
            _check_intent(session, reply)
        answer = _ask_for_end(session, reply, pair, end, is_waiting=bool(waiting))
        answer = _confirm_at_own_farm(session, reservation, pair) or answer
    elif added:
        message = f"only the customer, {session.name_of(order.customer_tid)}, can ask for another end"
        raise InputError(f"{message}; name the end that you expect with --until", path="--for")
    else:
        own = [payment for payment in status.payments if payment.farmer_tid == signer and payment.number]
        is_on_credit = any(payment.state == "credit" for payment in own)
        is_own_farm = signer == order.customer_tid and bool(own)  # her request has confirmed it already
        if not (waiting or is_on_credit or is_own_farm or until or amount or extension):
            raise InputError("nobody asked for an extension yet; give --for or --until to do so", path="--until")
        is_farmer = any(payment.farmer_tid == signer for payment in status.payments)
        agrees = ("sign_extend", str(signer)) in waiting or ("sign_extend" in dict(waiting) and not is_farmer)
        purpose = "extend" if agrees and not extension else "extend-paid"
        answer = answer_request(session, reply, purpose, (signer, pair), Expected(until, amount, extension))
    now = session.manager.reservation_get(reservation_id=reservation, status=True)
    ends = now.status.ends
    asked = now.status.asked
    state = f"runs until {time_text(ends)}" if ends else is_in(now.reservation.next_action)
    if now.status.kept_until:
        state = describe_expiry(now)
    later = f", and its customer asks for {time_text(asked)}" if 0 < ends < asked else ""
    session.say(answer, f"{counted_signatures(session, answer)}; reservation {reservation} {state}{later}.")
    awaited = [session.name_of(int(task.who)) for task in now.status.tasks if task.does == "sign_extend_paid"]
    if awaited:
        session.note(f"The extension waits for {' and '.join(awaited)}.")
    say_how_to_pay(session, now)
    session.next_step(f"reservation get {reservation}")


def _show_request(session: Session, reply: ReservationWithStatus, end: int) -> None:
    """Say what a request for an end costs, and what else it does."""
    order = reply.reservation
    status = reply.status
    preview = session.manager.reservation_get(reservation_id=order.id, status=True, until=end)
    if status.kept_until and end > status.ends:
        session.note(f"The added time counts from its old end, {time_text(status.ends)}.")
    if price := cost_of(preview.status.added):
        session.note(f"The added time costs {price}.")
    elif end > status.ends and is_free(status.payments):
        session.note("The added time is free.")
    say_warnings(session, preview)


def _check_intent(session: Session, reply: ReservationWithStatus) -> None:
    """Ask before an extension that is likely a mistake.

    Without a terminal, only a replaced app is refused. Any other could expire while its script fails unnoticed.
    """
    status = reply.status
    withdraws_revision = status.waiting > 0 and status.waiting in map(revision_of, status.payments)
    if session.can_ask and (status.replaced_by or withdraws_revision):
        confirm(session, "Extend it all the same?", yes=False)
    elif status.replaced_by:
        message = f"reservation {status.replaced_by} has replaced reservation {reply.reservation.id}"
        advice = "extend that one, or give --yes to keep the old data longer"
        raise Conflict(f"{message}; {advice}", next_step=f"reservation extend {status.replaced_by} --for 30d")


def _ask_for_end(
    session: Session, reply: ReservationWithStatus, key: signing.Key, end: int, *, is_waiting: bool
) -> SigningProgress:
    """Sign a request for an end as the customer. The same request again adds nothing."""
    order = reply.reservation
    status = reply.status
    number = status.requests if is_waiting and end == status.asked else status.requests + 1
    return sign_reservation(session.manager, order, "extend", order.customer_tid, key, number=number, until=end)


def _confirm_at_own_farm(session: Session, reservation_id: int, key: signing.Key) -> SigningProgress | None:
    """Confirm the customer's request as a farmer, if it waits for her own farm."""
    reply = session.manager.reservation_get(reservation_id=reservation_id, status=True)
    order = reply.reservation
    status = reply.status
    if not any((task.does, task.who) == ("sign_extend_paid", str(order.customer_tid)) for task in status.tasks):
        return None
    session.note("You are its farmer, and sign for that, too.")
    return sign_reservation(
        session.manager, order, "extend-paid", order.customer_tid, key, number=status.requests, until=status.asked
    )


def answer_request(
    session: Session,
    reply: ReservationWithHistoryAndStatus,
    purpose: str,
    signer: tuple[int, signing.Key],
    expected: Expected,
) -> SigningProgress:
    """Show an extension request to a co-signer or farmer, and sign that one, even if it is replaced meanwhile."""
    asked = checked_request(session, reply, signer[0], expected, as_farmer=purpose == "extend-paid")
    say_warnings(session, reply)
    order = reply.reservation
    return sign_reservation(session.manager, order, purpose, *signer, number=asked.number, until=asked.until)


def _wanted_end(until: str, added: str, status: Status) -> int:
    """Return the end that the options ask for, as Unix time."""
    if until and added:
        raise InputError("use --until or --for, but not both")
    end = moment_in(until) if until else duration_in(added)
    if end is None:
        option = "--until" if until else "--for"
        example = "2027-03-01" if until else "30d"
        raise InputError(f'"{printable(until or added)}" is not clear; write it as {example}', path=option)
    return end + status.ends if added else end


@command("reservation decline", '7 --reason "no disks left"', "7 --revision 3")
def decline(
    session: Session,
    reservation: ReservationId,
    *,
    key: OwnKey = "",
    reason: Reason = "",
    revision: RevisionNumber = 0,
    tid: Signer = "",
) -> None:
    """Decline a reservation, an extension, or a revision that needs more capacity, as one of its farmers."""
    signer, pair = find_signer(session, key, tid)
    if number := revision or waiting_revision(session, reservation, signer):
        decline_revision(session, reservation, number, (signer, pair), reason)
        return
    order = session.manager.reservation_get(reservation_id=reservation)
    reply = sign_reservation(session.manager, order, "decline", signer, pair, reason=reason)
    session.say(reply, f"Declined; reservation {reservation} {is_in(reply.next_action)}.")


@command("reservation returned", "7 --from fred --amount 12.50")
def returned(session: Session, reservation: ReservationId, *, farmer: Farmer, amount: Received = "") -> None:
    """Say that a farmer has returned the money for time that did not run, as the customer.

    This confirms all that the farmer owes for the reservation, and deletes its workloads on her lost nodes.
    """
    manager = session.manager
    tid = drafts.user_of(manager, farmer)
    status = manager.reservation_get(reservation_id=reservation, status=True).status
    owed = rules.describe_debt(status.refunds, tid)
    if owed and amount:
        _check_received(status, tid, owed, amount)
    elif owed and session.can_ask and not typer.confirm(f"Do you have {owed} back?", default=False, err=True):
        raise Conflict("nothing is confirmed")
    try:
        reply = manager.payment_returned(reservation_id=reservation, tid=tid, amount=owed)
    except InputError:  # an earlier server does not compare amounts
        reply = manager.payment_returned(reservation_id=reservation, tid=tid)
    session.say(reply, f"The money is back from {farmer}; reservation {reservation} {is_in(reply.next_action)}.")
    if owed:
        session.note(f"This confirms the refund of {owed}.")


def _check_received(status: Status, farmer: int, owed: str, typed: str) -> None:
    """Refuse an amount that is not all that a farmer owes."""
    is_priced = all(refund.amount for refund in status.refunds if refund.farmer_tid == farmer)
    if not is_priced or " and " in owed:
        raise InputError(f"cannot be checked, as the farmer owes {owed}; leave it out", path="--amount")
    total, _, currency = owed.partition(" ")
    received, typed_currency = money_in(typed, len(total.partition(".")[2]), path="--amount")
    if received != Decimal(total) or typed_currency not in ("", currency):
        message = f"the farmer owes {owed}, not {printable(typed)}; confirm it once you have all of it"
        raise Conflict(message, path="--amount")


@command("reservation watch", "12 --until running", "12 --until deploy --timeout 600")
def watch(
    session: Session,
    reservation: ReservationId,
    *,
    until: Annotated[list[Goal] | None, Option(metavar="STATE", help=UNTIL)] = None,
    timeout: Timeout = 0,
    interval: Interval = 1,
) -> None:
    """Print a line for each change of a reservation and for what its nodes do, until it reaches a final state."""
    wanted = frozenset(map(str, until or (State.invalid, State.deleted)))
    seen = 0
    polls = poll_history(session, reservation, needs_status=RUNNING in wanted)
    progress = Progress()
    for reply in follow(session, polls, wanted, timeout=timeout, interval=interval):
        for entry in () if session.as_json else reply.history[seen:]:
            session.show(_happened(session, entry))
        if has_status(reply) and not session.as_json:
            progress.update(reply, monotonic())
            messages = [f"{line.label}: {line.message}" for line in progress.take_new_lines() if line.message]
            for message in (*dict.fromkeys(messages), *progress.take_new_retries()):
                session.show(f"{paint(Style.DIM, time_text(int(time())))}  {printable(message)}")
        seen = len(reply.history)
    if session.as_json:
        session.result(reply.reservation)
    elif has_status(reply) and str(reply.reservation.next_action) not in wanted:
        say_that_it_runs(session, reply)
    elif has_status(reply):
        say_how_to_pay(session, reply)
    remove_ended_access(session, reply.reservation)


def _happened(session: Session, entry: HistoryEntry) -> str:
    before = f"{entry.from_state} → " if entry.from_state and entry.from_state != entry.to_state else ""
    who = f" by {printable(who_did(session, entry))}" if entry.who else ""
    state = paint(Style.NAME, f"{before}{entry.to_state}")
    return f"{paint(Style.DIM, time_text(entry.epoch))}  {state}  {printable(what_happened(entry))}{who}"
