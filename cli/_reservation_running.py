"""``workloadmanager reservation watch``, ``extend``, ``decline`` and ``returned``: the life of a reservation."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator, Sequence
from enum import StrEnum
from time import monotonic, sleep, time
from typing import Annotated, cast

from typer import Option

from ..amounts import duration_in, moment_in
from ..errors import Conflict, InputError, Unavailable, printable
from ..words import as_sentence
from ._access import say_how_to_reach
from ._command import Interval, Key, ReservationId, Signer, Timeout, command
from ._confirming import Amount, Expected, Extension, checked_request
from ._ended_access import remove_ended_access
from ._entries import counted_signatures, sign_reservation, signer_of, with_current_revision
from ._lazy import drafts, rules, signing
from ._money import cost_of, is_free, say_end, say_how_to_pay, status_list
from ._revision_signing import Revision, decline_revision, waiting_revision
from ._session import Session
from ._sites import record_lines
from ._text import NOT_SET, Record, Style, is_in, paint, time_text

State = StrEnum("State", ["create", "sign", "pay", "deploy", "delete", "invalid", "deleted"])
"""The states of a reservation, as in `workloadmanager.rules`."""
Goal = StrEnum("Goal", ["running", "create", "sign", "pay", "deploy", "delete", "invalid", "deleted"])
"""What a watch can wait for: that everything runs, or a state."""
RUNNING = Goal("running")
POLL_INTERVAL = 0.2  # seconds between two polls while a command waits
NAME_TIMEOUT = 120  # seconds that a gateway may retry a name before a wait without --timeout fails
WENT_BACK = "went back to its earlier version"

UNTIL = "Stop in this state, or when everything is running; can be repeated. By default: invalid or deleted."
LATER = "The new end, as 2027-03-01 (UTC). A co-signer or farmer signs only if the request has this end."


def say_warnings(session: Session, reply: Record) -> None:
    """Print the warnings in a reservation's status, each only once per command."""
    said: set[str] = session.obj.setdefault("warnings", set())
    for warning in (each for each in status_list(reply, "warnings") if each not in said):
        said.add(warning)
        named = re.sub("^threebot ([0-9]+)", lambda found: f"the farmer {session.name_of(int(found[1]))}", warning)
        session.note(as_sentence(named), Style.WARNING)


def who_did(session: Session, entry: Record) -> str:
    """Return who made a change in the history: a user by name."""
    is_user = entry.who.isdecimal() and entry.call not in ("set_workload_result", "workload_deleted")
    return session.name_of(int(entry.who)) if is_user else str(entry.who)


def what_happened(entry: Record) -> str:
    """Return the call of a change in the history, with the reason if a rule made it."""
    reason = {**rules.ACCEPTED, "hold_released": "unpaid, it holds no capacity, names or ports any more"}.get(
        entry.call
    )
    return f"{entry.call} ({reason})" if reason else str(entry.call)


def label_of(workload: Record) -> str:
    """Return how commands name a workload of a status: ``7/db``, or ``7-2`` if it has no name."""
    name = getattr(workload, "name", "")  # a result has none
    return f"{workload.workload_id.partition('-')[0]}/{name}" if name else str(workload.workload_id)


Reason = Annotated[str, Option(metavar="TEXT", help="Why, for the customer.")]
Farmer = Annotated[str, Option("--from", metavar="TID|NAME", help="The farmer who returned the money.")]


@command(
    "reservation extend",
    "7 --for 30d --key alice",
    "7 --until 2027-03-01 --key alice",
    "7 --key fred --amount 12.50",
    "7 --key fred --extension 1",
)
def extend(
    session: Session,
    reservation: ReservationId,
    *,
    key: Key,
    until: Annotated[str, Option(metavar="DATE", help=LATER)] = "",
    added: Annotated[str, Option("--for", metavar="TIME", help="How much longer it runs, as 30d.")] = "",
    amount: Amount = "",
    extension: Extension = 0,
    tid: Signer = "",
) -> None:
    """Ask for an extension of a running reservation, as its customer.

    Co-signers agree to the extension that the customer asks for, and farmers confirm that it is paid. If the customer
    has replaced the request, they are asked, or give --until or --amount, which have to match.
    """
    signer, pair = signer_of(session, key, tid)
    reply = session.manager.reservation_get(reservation_id=reservation, history=True, status=True)
    order, status = reply.reservation, reply.status
    waiting = {(each.does, each.who) for each in status.tasks if each.does.startswith("sign_extend")}
    if signer == order.customer_tid and (until or added):
        if amount or extension:
            raise InputError("use --until or --for to ask for an end, or --amount or --extension to confirm a payment")
        answer = _ask_for_end(session, reply, pair, _wanted_end(until, added, status), is_waiting=bool(waiting))
    elif added:
        message = f"only the customer, {session.name_of(order.customer_tid)}, can ask for another end"
        raise InputError(f"{message}; name the end that you expect with --until", path="--for")
    else:
        own = [each for each in status.payments if each.farmer_tid == signer and each.number]
        is_on_credit = any(each.state == "credit" for each in own)
        if not (waiting or is_on_credit or until or amount or extension):
            raise InputError("nobody asked for an extension yet; give --for or --until to do so", path="--until")
        is_farmer = any(each.farmer_tid == signer for each in status.payments)
        agrees = ("sign_extend", str(signer)) in waiting or ("sign_extend" in dict(waiting) and not is_farmer)
        purpose = "extend" if agrees and not extension else "extend-paid"
        answer = answer_request(session, reply, purpose, (signer, pair), Expected(until, amount, extension))
    now = session.manager.reservation_get(reservation_id=reservation, status=True)
    ends, asked = now.status.ends, now.status.asked
    state = f"runs until {time_text(ends)}" if ends else is_in(now.reservation.next_action)
    later = f", and its customer asks for {time_text(asked)}" if 0 < ends < asked else ""
    session.say(answer, f"{counted_signatures(session, answer)}; reservation {reservation} {state}{later}.")
    say_how_to_pay(session, now)
    session.next_step(f"reservation get {reservation}")


def _ask_for_end(session: Session, reply: Record, key: signing.Key, end: int, *, is_waiting: bool) -> Record:
    """Sign a request for an end as the customer, after saying what it costs. The same request again adds nothing."""
    order, status = reply.reservation, reply.status
    foreseen = session.manager.reservation_get(reservation_id=order.id, status=True, until=end)
    if price := cost_of(foreseen.status.added):
        session.note(f"The added time costs {price}.")
    elif end > status.ends and is_free(status.payments):
        session.note("The added time is free.")
    say_warnings(session, foreseen)
    number = status.requests + (not (is_waiting and end == status.asked))
    return sign_reservation(session.manager, order, "extend", order.customer_tid, key, number=number, until=end)


def answer_request(
    session: Session, reply: Record, purpose: str, signer: tuple[int, signing.Key], expected: Expected
) -> Record:
    """Show an extension request to a co-signer or farmer, and sign that one, even if it is replaced meanwhile."""
    asked = checked_request(session, reply, signer[0], expected, as_farmer=purpose == "extend-paid")
    say_warnings(session, reply)
    order = reply.reservation
    return sign_reservation(session.manager, order, purpose, *signer, number=asked.number, until=asked.until)


def _wanted_end(until: str, added: str, status: Record) -> int:
    """Return the end that the options ask for, as Unix time."""
    if until and added:
        raise InputError("use --until or --for, but not both")
    end = moment_in(until) if until else duration_in(added)
    if end is None:
        option, example = ("--until", "2027-03-01") if until else ("--for", "30d")
        raise InputError(f'"{printable(until or added)}" is not clear; write it as {example}', path=option)
    return end + status.ends if added else end


@command("reservation decline", '7 --key fred --reason "no disks left"', "7 --revision 3 --key fred")
def decline(
    session: Session,
    reservation: ReservationId,
    *,
    key: Key,
    reason: Reason = "",
    revision: Revision = 0,
    tid: Signer = "",
) -> None:
    """Decline a reservation, an extension, or a revision that needs more capacity, as one of its farmers."""
    signer, pair = signer_of(session, key, tid)
    if number := revision or waiting_revision(session, reservation, signer):
        decline_revision(session, reservation, number, (signer, pair), reason)
        return
    order = session.manager.reservation_get(reservation_id=reservation)
    reply = sign_reservation(session.manager, order, "decline", signer, pair, reason=reason)
    session.say(reply, f"Declined; reservation {reservation} {is_in(reply.next_action)}.")


@command("reservation returned", "7 --from fred")
def returned(session: Session, reservation: ReservationId, *, farmer: Farmer) -> None:
    """Say that a farmer has returned the money for time that did not run, as the customer."""
    reply = session.manager.payment_returned(reservation_id=reservation, tid=drafts.user_of(session.manager, farmer))
    session.say(reply, f"The money is back from {farmer}; reservation {reservation} {is_in(reply.next_action)}.")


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
    wanted, seen, reply = frozenset(map(str, until or (State.invalid, State.deleted))), 0, cast("Record", None)
    before = list[str]()
    for reply in _follow(session, reservation, wanted, timeout=timeout, interval=interval):
        for entry in () if session.as_json else reply.history[seen:]:
            session.show(_happened(session, entry))
        progress = [] if session.as_json else _progress_of(reply)
        for line in (each for each in progress if each not in before):
            session.show(f"{paint(Style.DIM, time_text(int(time())))}  {printable(line)}")
        seen, before = len(reply.history), progress
    if session.as_json:
        session.result(reply.reservation)
    elif str(reply.reservation.next_action) not in wanted:
        say_that_it_runs(session, reply)
    elif hasattr(reply, "status"):
        say_how_to_pay(session, reply)
    remove_ended_access(session, reply.reservation)


def wait_until_running(session: Session, reservation_id: int, timeout: float) -> None:
    """Wait until everything runs, and say how to reach it."""
    say_that_it_runs(session, await_running(session, reservation_id, timeout))


def await_running(session: Session, reservation_id: int, timeout: float) -> Record:
    """Wait until everything runs, and return the reservation with its status. Meanwhile, show what its nodes do."""
    reply: Record = None
    replies = _follow(
        session, reservation_id, frozenset({RUNNING}), timeout=timeout, interval=POLL_INTERVAL, history=False
    )
    if session.as_json or not sys.stderr.isatty():
        before = list[str]()
        for reply in replies:
            for line in (each for each in _progress_of(reply) if each not in before):
                session.note(line)
            before = _progress_of(reply)
        return reply
    from rich.console import Console
    from rich.text import Text

    with Console(stderr=True).status("") as status:
        for reply in replies:
            status.update(Text(printable("; ".join((reply.status.summary, *_progress_of(reply))))))
    return reply


def _progress_of(reply: Record) -> list[str]:
    """Return what nodes do for each pending workload, as ``7/db: pulls its image``, and why names are not served."""
    if not hasattr(reply, "status"):
        return []
    pending = (each for each in reply.status.workloads if each.status == "pending" and each.message)
    lines = [f"{label_of(each)}: {each.message}" for each in pending]
    lines += [f"The gateway retries: {each.message}" for each in reply.status.sites if each.status == "error"]
    return list(dict.fromkeys(lines))


def say_that_it_runs(session: Session, reply: Record) -> None:
    """Say that a reservation runs, until when, and how to reach it."""
    revision = f" as revision {reply.status.revision}" if 1 < reply.status.revision < NOT_SET else ""
    session.note(f"Reservation {reply.reservation.id} runs{revision}.")
    say_end(session, reply)
    say_warnings(session, reply)
    say_how_to_reach(session, reply)


def _follow(
    session: Session,
    reservation_id: int,
    wanted: frozenset[str],
    *,
    timeout: float,
    interval: float,
    history: bool = True,
) -> Iterator[Record]:
    """Yield the replies of `reservation_get`, until the reservation reaches a wanted state."""
    deadline = monotonic() + timeout if timeout else float("inf")
    next_step = f"reservation get {reservation_id}"
    status, last_try = {"status": True}, monotonic() + NAME_TIMEOUT
    while True:
        try:
            reply = with_current_revision(
                session.manager.reservation_get, reservation_id=reservation_id, history=history, **status
            )
        except InputError:
            if RUNNING in wanted or not status:
                raise
            status = {}  # which version 0.1.0 does not know
            continue
        yield reply
        reservation, state = reply.reservation, str(reply.reservation.next_action)
        reports = reply.status.workloads if status else reservation.results  # a result stays during a retry
        failed = [each for each in reports if str(each.status if status else each.state) == "error"]
        failed += [each for each in reports if status and RUNNING in wanted and each.reverted]
        unserved = [each for each in reply.status.sites if each.status == "error"] if RUNNING in wanted else []
        failed = [each for each in failed if not _is_network_at(each, unserved, reservation.data_reservation)]
        if failed and state == State.deploy and wanted & {RUNNING, State.deploy}:
            raise _failure(reservation_id, failed, in_one_line=session.as_json)
        runs = status and all(each.status == "ok" for each in (*reply.status.workloads, *reply.status.sites))
        if (runs and state == State.deploy and RUNNING in wanted) or state in wanted:
            return
        if not unserved or any(each.status == "pending" for each in reports):
            last_try = monotonic() + NAME_TIMEOUT
        if unserved and state == State.deploy and monotonic() >= (deadline if timeout else last_try):
            raise _unserved(session, reservation_id, unserved)
        if reservation.next_action not in (rules.LIVE if wanted == {RUNNING} else rules.OPEN):
            goals = " or ".join(sorted(wanted))
            raise Conflict(
                f"reservation {reservation_id} ended as {state} and cannot reach {goals}", next_step=next_step
            )
        if (left := deadline - monotonic()) <= 0:
            waits = f" ({printable(reply.status.summary)})" if status else ""
            message = f"reservation {reservation_id} {is_in(state)} after {timeout:g} s{waits}"
            raise Unavailable(f"{message}; retry with a longer --timeout", next_step=next_step)
        sleep(min(interval, left))


def _is_network_at(workload: Record, sites: Sequence[Record], data: Record) -> bool:
    """Tell whether a workload is the network on the gateway of one of ``sites``."""
    is_there = any(each.node_id == workload.node_id for each in sites)
    return is_there and rules.parse_gwid(workload.workload_id).workload_id in {
        each.workload_id for each in data.networks
    }


def _unserved(session: Session, reservation_id: int, sites: Sequence[Record]) -> Conflict:
    """Return the error for names that their gateway could not serve so far."""
    names, reasons = ", ".join(each.name for each in sites), "; ".join(dict.fromkeys(each.message for each in sites))
    error = Conflict(
        f"reservation {reservation_id} is not served at {names} yet, and its gateway goes on trying: {reasons}",
        next_step=f"reservation watch {reservation_id} --until running",
    )
    for line in record_lines(session, sites):
        error.add_note(line)
    return error


def _failure(reservation_id: int, failed: Sequence[Record], *, in_one_line: bool) -> Conflict:
    """Return the error for failed workloads, with the messages of their nodes."""
    stopped = [each for each in failed if not getattr(each, "reverted", False)]
    reasons = [
        f"{label_of(each)} {'failed' if each in stopped else WENT_BACK}: {each.message or 'no reason given'}"
        for each in failed
    ]
    started = next((label_of(each) for each in stopped if getattr(each, "image_digest", "")), "")
    next_step = f"workload logs {started} -n 100" if started else f"reservation get {reservation_id}"
    summary = "; ".join(reason if in_one_line else reason.partition("\n")[0] for reason in reasons)
    error = Conflict(
        f"reservation {reservation_id} does not run{' as it was changed' * (not stopped)}: {summary}",
        next_step=next_step,
    )
    for line in (line for reason in reasons for line in reason.splitlines()[1:]):  # which quote logs
        error.add_note(f"  {printable(line)}")
    return error


def _happened(session: Session, entry: Record) -> str:
    before = f"{entry.from_state} → " if entry.from_state and entry.from_state != entry.to_state else ""
    who = f" by {printable(who_did(session, entry))}" if entry.who else ""
    state = paint(Style.NAME, f"{before}{entry.to_state}")
    return f"{paint(Style.DIM, time_text(entry.epoch))}  {state}  {printable(what_happened(entry))}{who}"
