"""``workloadmanager reservation extend`` and ``renew``: a later end, once or again and again."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Annotated

from typer import Option

from ....common.words import is_in
from ....errors import InputError
from ..._command import AppOrId, Signer, command
from ..._entries import counted_signatures
from ..._lazy import apps, drafts, rules, signing
from ..._session import Session
from ..._text import Style, time_text
from ...reservations._changing import CommandRun, confirm
from ...reservations._confirming import Amount, ExpectedPayment, Extension, checked_request
from ...reservations._customer import OwnKey, find_reservation_id, find_signer
from ...reservations._expiry import say_consent, say_renewal
from ...reservations._money import cost_of, say_how_to_pay
from ...reservations._waiting import (
    say_warnings,
)

if TYPE_CHECKING:
    from ....models.replies import (
        ReservationWithHistoryAndStatus,
        SigningProgress,
    )

LATER = "The new end, as 2027-03-01 (UTC). A co-signer or farmer signs only if the request has this end."


Anyway = Annotated[bool, Option("--yes", "-y", help="Extend it even if it was replaced, or a revision is withdrawn.")]


@command("reservation extend", "7 --for 30d", "7 --until 2027-03-01", "7 --amount 12.50", "7 --extension 1")
def extend(
    session: Session,
    app: AppOrId,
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
    reservation = find_reservation_id(session, key, app, tid)
    signer, pair = find_signer(session, key, tid)
    reply = session.manager.reservation_get(reservation_id=reservation, history=True, status=True)
    order = reply.reservation
    status = reply.status
    waiting = {(task.does, task.who) for task in status.tasks if task.does.startswith("sign_extend")}
    if signer == order.customer_tid and (until or added):
        if amount or extension:
            raise InputError("use --until or --for to ask for an end, or --amount or --extension to confirm a payment")
        answer = _ask_for_end(CommandRun(session, drafts.Customer(signer, pair), yes), reservation, added, until)
    elif added:
        message = f"only the customer, {session.name_of(order.customer_tid)}, can ask for another end"
        raise InputError(f"{message}; name the end that you expect with --until", path="--for")
    else:
        own = [payment for payment in status.payments if payment.farmer_tid == signer and payment.number]
        is_on_credit = any(payment.state == "credit" for payment in own)
        is_own_farm = signer == order.customer_tid and bool(own)  # the farmer's own request has confirmed it already
        if not (waiting or is_on_credit or is_own_farm or until or amount or extension):
            raise InputError("nobody asked for an extension yet; give --for or --until to do so", path="--until")
        is_farmer = any(payment.farmer_tid == signer for payment in status.payments)
        agrees = ("sign_extend", str(signer)) in waiting or ("sign_extend" in dict(waiting) and not is_farmer)
        purpose = rules.Purpose.extend if agrees and not extension else rules.Purpose.extend_paid
        answer = answer_request(session, reply, purpose, (signer, pair), ExpectedPayment(until, amount, extension))
    now = session.manager.reservation_get(reservation_id=reservation, status=True)
    label = apps.AppLabel.of(now)
    ends = now.status.ends
    asked = now.status.asked
    state = f"runs until {time_text(ends)}" if ends else is_in(now.reservation.next_action)
    if now.status.kept_until:
        state = apps.describe_expiry(now)
    later = f", and its customer asks for {time_text(asked)}" if 0 < ends < asked else ""
    session.say(answer, f"{counted_signatures(session, answer)}; {label} {state}{later}.")
    awaited = [session.name_of(int(task.who)) for task in now.status.tasks if task.does == "sign_extend_paid"]
    if awaited:
        session.note(f"The extension waits for {' and '.join(awaited)}.")
    say_how_to_pay(session, now)
    session.next_step(label.status_command)


def _ask_for_end(run: CommandRun, reservation_id: int, duration: str, until: str) -> SigningProgress:
    """Sign the customer's request. At a terminal, ask before one that is likely a mistake.

    Elsewhere, only a replaced app is refused. Any other could expire while its script fails unnoticed.
    """
    session = run.session
    with run.open_client() as client, suppress(apps.SignaturesNeeded):
        plan = client.plan_extend(reservation_id, duration=duration, until=until, yes=run.yes or session.can_ask)
        run.printer.show(plan)
        if plan.needs_confirmation and session.can_ask:
            confirm(session, "Extend it all the same?", yes=run.yes)
        plan.apply()
    return run.signatures


def answer_request(
    session: Session,
    reply: ReservationWithHistoryAndStatus,
    purpose: rules.Purpose,
    signer: tuple[int, signing.Key],
    expected: ExpectedPayment,
) -> SigningProgress:
    """Show an extension request to a co-signer or farmer, and sign that one, even if it is replaced meanwhile."""
    asked = checked_request(session, reply, signer[0], expected, as_farmer=purpose is rules.Purpose.extend_paid)
    say_warnings(session, reply)
    order = reply.reservation
    return apps.sign_reservation(session.manager, order, purpose, *signer, number=asked.number, until=asked.until)


@command("reservation renew", "choir", "choir --until 2028-01-01", "7 --off")
def renew(
    session: Session,
    app: AppOrId,
    *,
    until: Annotated[str, Option(metavar="DATE", help="Its last end, as 2028-01-01 (UTC); by default none.")] = "",
    off: Annotated[bool, Option("--off", help="Withdraw your agreement.")] = False,
    key: OwnKey = "",
    tid: Signer = "",
) -> None:
    """Let a reservation renew itself, as its customer or a co-signer.

    Seven days before each end, the server asks for 30 more days in your name. They are paid like any extension.
    """
    reservation = find_reservation_id(session, key, app, tid)
    signer = drafts.Customer(*find_signer(session, key, tid))
    with CommandRun(session, signer).open_client() as client:
        plan = client.plan_renew(reservation, until=until, off=off)
        after = plan.apply()
    status = after.status
    did = "no longer agree" if off else "agree"
    state = apps.describe_expiry(after) if status.expired else f"runs until {time_text(status.ends)}"
    session.say(status.renewal, f"You {did} to renewals; {apps.AppLabel.of(after)} {state}.")
    if plan.renews_until:
        say_consent(session, plan.renews_until)
    if price := cost_of(plan.prices):
        session.note(f"The next 30 days cost {price}.")
    if not (off or status.renewal.until or signer.tid == after.reservation.customer_tid):
        session.note(f"That begins once {session.name_of(after.reservation.customer_tid)} agrees, too.", Style.WARNING)
    say_renewal(session, after)
    say_how_to_pay(session, after)
    say_warnings(session, after)
