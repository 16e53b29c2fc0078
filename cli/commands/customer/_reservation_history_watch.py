"""``workloadmanager reservation history`` and ``watch``: its revisions so far, and its changes as they happen."""

from __future__ import annotations

from collections.abc import Sequence
from time import monotonic, time
from typing import TYPE_CHECKING, Annotated

from typer import Option

from ....errors import printable
from ..._command import AppOrId, Interval, Timeout, command
from ..._lazy import apps, rules
from ..._session import Session
from ..._text import Column, Style, minute, paint, time_text
from ...reservations._confirming import next_signature
from ...reservations._customer import OwnKey, find_reservation_id
from ...reservations._ended_access import remove_ended_access
from ...reservations._money import say_how_to_pay, total_of
from ...reservations._waiting import (
    Goal,
    State,
    adding_advice,
    poll_history,
    say_that_it_runs,
)

if TYPE_CHECKING:
    from ....models.replies import HistoryEntry, Revision

UNTIL = "Stop in this state, or when everything is running; can be repeated. By default: invalid or deleted."
_REASONS = {
    "renewal": "an extension is requested with the standing signatures",
    "hold_released": "unpaid, it holds no capacity, names or ports any more",
    "node_retired": "it is suspended, and keeps its data for seven days",
    "suspended": "it has expired, and keeps its data for its grace period",
}


@command("reservation history", "7")
def history(session: Session, app: AppOrId, *, key: OwnKey = "") -> None:
    """List the revisions of a reservation: what each changed, and what became of it. A * marks the current one."""
    reservation = find_reservation_id(session, key, app)
    reply = session.manager.reservation_revisions(reservation_id=reservation)

    def plan(revision: Revision) -> str:
        nothing = "the first version" if revision.number == 1 else "no workload changes"
        return " | ".join(step.text for step in revision.plan) or nothing

    columns: Sequence[Column[Revision]] = (
        Column(
            "revision", lambda row: f"* {row.number}" if row.number == reply.current else str(row.number), right=True
        ),
        Column("signed (UTC)", lambda revision: minute(revision.epoch)),
        Column("outcome", lambda row: f"{row.outcome} ({row.reason})" if row.reason else row.outcome),
        Column("price", lambda revision: total_of(revision.prices), right=True),
        Column("plan", plan, folds=True),
    )
    session.rows(
        reply,
        reply.revisions,
        columns=[column for column in columns if any(map(column.text, reply.revisions))],
        empty="",
    )
    if not session.as_json and reply.revisions[-1].outcome == "waiting":
        status = session.manager.reservation_get(reservation_id=reservation, status=True)
        session.next_step(next_signature(session, status))


@command("reservation watch", "12 --until running", "12 --until deploy --timeout 600")
def watch(
    session: Session,
    app: AppOrId,
    *,
    until: Annotated[list[Goal] | None, Option(metavar="STATE", help=UNTIL)] = None,
    timeout: Timeout = 0,
    interval: Interval = 1,
    key: OwnKey = "",
) -> None:
    """Print a line for each change of a reservation and for what its nodes do, until it reaches a final state."""
    reservation = find_reservation_id(session, key, app)
    wanted = frozenset(map(str, until or (State.invalid, State.deleted)))
    seen = 0
    polls = poll_history(session, reservation)
    progress = apps.ProgressTracker(manager=session.manager)
    with adding_advice(session):
        for reply in apps.follow(session.manager, polls, wanted, timeout=timeout, interval=interval):
            for entry in () if session.as_json else reply.history[seen:]:
                session.show(_happened(session, entry))
            if not session.as_json:
                progress.update(reply, monotonic())
                messages = [f"{line.label}: {line.message}" for line in progress.take_new_lines() if line.message]
                for message in (*dict.fromkeys(messages), *progress.take_new_retries()):
                    session.show(f"{paint(Style.DIM, time_text(int(time())))}  {printable(message)}")
            seen = len(reply.history)
    if session.as_json:
        session.result(reply.reservation)
    elif str(reply.reservation.next_action) not in wanted:
        say_that_it_runs(session, reply)
    else:
        say_how_to_pay(session, reply)
    remove_ended_access(session, reply.reservation)


def _happened(session: Session, entry: HistoryEntry) -> str:
    before = f"{entry.from_state} → " if entry.from_state and entry.from_state != entry.to_state else ""
    who = f" by {printable(who_did(session, entry))}" if entry.who else ""
    state = paint(Style.NAME, f"{before}{entry.to_state}")
    return f"{paint(Style.DIM, time_text(entry.epoch))}  {state}  {printable(what_happened(entry))}{who}"


def who_did(session: Session, entry: HistoryEntry) -> str:
    """Return who made a change in the history: a user by name."""
    is_user = entry.who.isdecimal() and entry.call not in ("set_workload_result", "workload_deleted")
    return session.name_of(int(entry.who)) if is_user else entry.who


def what_happened(entry: HistoryEntry) -> str:
    """Return the call of a change in the history, with the reason if a rule made it."""
    reason = rules.ACCEPTED.get(entry.call) or _REASONS.get(entry.call)
    return f"{entry.call} ({reason})" if reason else entry.call
