"""Polls a reservation until it runs or reaches a state, and prints its progress, its warnings or why it failed."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from enum import StrEnum
from time import monotonic, sleep

from ...errors import Conflict, InputError, Unavailable, printable
from ...words import as_sentence
from .._entries import with_current_revision
from .._lazy import rules
from .._session import Session
from .._text import NOT_SET, Record, Style, is_in
from ._access import say_how_to_reach
from ._money import say_end, status_list
from ._sites import record_lines

State = StrEnum("State", ["create", "sign", "pay", "deploy", "delete", "invalid", "deleted"])
"""The states of a reservation, as in `workloadmanager.rules`."""
Goal = StrEnum("Goal", ["running", "create", "sign", "pay", "deploy", "delete", "invalid", "deleted"])
"""What a watch can wait for: that everything runs, or a state."""
RUNNING = Goal("running")
POLL_INTERVAL = 0.2  # seconds between two polls while a command waits
NAME_TIMEOUT = 120  # seconds that a gateway may retry a name before a wait without --timeout fails
WENT_BACK = "went back to its earlier version"


def say_warnings(session: Session, reply: Record) -> None:
    """Print the warnings in a reservation's status, each only once per command."""
    said: set[str] = session.obj.setdefault("warnings", set())
    for warning in (each for each in status_list(reply, "warnings") if each not in said):
        said.add(warning)
        session.note(as_sentence(warning), Style.WARNING)


def label_of(workload: Record) -> str:
    """Return how commands name a workload of a status: ``7/db``, or ``7-2`` if it has no name."""
    name = getattr(workload, "name", "")  # a result has none
    return f"{workload.workload_id.partition('-')[0]}/{name}" if name else str(workload.workload_id)


def wait_until_running(session: Session, reservation_id: int, timeout: float) -> None:
    """Wait until everything runs, and say how to reach it."""
    say_that_it_runs(session, await_running(session, reservation_id, timeout))


def await_running(session: Session, reservation_id: int, timeout: float) -> Record:
    """Wait until everything runs, and return the reservation with its status. Meanwhile, show what its nodes do."""
    reply: Record = None
    replies = follow(
        session, reservation_id, frozenset({RUNNING}), timeout=timeout, interval=POLL_INTERVAL, history=False
    )
    if session.as_json or not sys.stderr.isatty():
        before = list[str]()
        for reply in replies:
            for line in (each for each in progress_of(reply) if each not in before):
                session.note(line)
            before = progress_of(reply)
        return reply
    from rich.console import Console
    from rich.text import Text

    with Console(stderr=True).status("") as status:
        for reply in replies:
            status.update(Text(printable("; ".join((reply.status.summary, *progress_of(reply))))))
    return reply


def progress_of(reply: Record) -> list[str]:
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


def follow(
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
    status = {"status": True}
    last_try = monotonic() + NAME_TIMEOUT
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
        reservation = reply.reservation
        state = str(reply.reservation.next_action)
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
    """Return whether a workload is the network on the gateway of one of ``sites``."""
    is_there = any(each.node_id == workload.node_id for each in sites)
    return is_there and rules.parse_gwid(workload.workload_id).workload_id in {
        each.workload_id for each in data.networks
    }


def _unserved(session: Session, reservation_id: int, sites: Sequence[Record]) -> Conflict:
    """Return the error for names that their gateway could not serve so far."""
    names = ", ".join(each.name for each in sites)
    reasons = "; ".join(dict.fromkeys(each.message for each in sites))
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
