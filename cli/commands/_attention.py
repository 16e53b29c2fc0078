"""``workloadmanager attention``: who has to act next."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from typing import TYPE_CHECKING

from ...common.words import duration
from .._command import command
from .._lazy import rules
from .._session import Session
from .._text import Column, time_text

if TYPE_CHECKING:
    from ...models.replies import AttentionActor

SHOWN_BY_NODE = ("nodes_approve", "node_")  # how the tasks begin for which `node show` has advice
MAX_SHOWN = 5  # how many reservations are listed for each actor
SHORT_ID = 12  # how much of a node's id is shown; commands take its beginning


def _who(actor: AttentionActor) -> str:
    if actor.name:
        return f"{actor.name} ({actor.who})"
    if actor.silent > rules.OFFLINE_AFTER:
        return f"{actor.who} (offline for {duration(actor.silent)})"
    return actor.who


def _first(things: Sequence[object], number: int) -> str:
    return ", ".join(map(str, things[:MAX_SHOWN])) + (f" and {number - MAX_SHOWN} more" if number > MAX_SHOWN else "")


def _does(actor: AttentionActor) -> str:
    from ...rules.lifecycle._task_kinds import TASK_KINDS  # slow to load

    kind = TASK_KINDS.get(actor.does)  # a later server can have more kinds
    action = kind.worded(is_free=actor.free).action if kind else actor.does
    if actor.nodes and actor.does != "compare_payments":
        return f"{action}: {_first([node_id[:SHORT_ID] for node_id in actor.nodes], actor.number)}"
    return action


def _reservations(actor: AttentionActor) -> str:
    return _first(actor.reservations, len(actor.reservations) if actor.nodes else actor.number)


_EVERYBODY = 10**9
COLUMNS: Sequence[Column[AttentionActor]] = (
    Column("", lambda actor: "!" if actor.urgent else ""),
    Column("who", _who, folds=True),
    Column("has to", _does),
    Column("reservations", _reservations),
    Column("until (UTC)", lambda actor: time_text(actor.until)),
)


@command("attention", "", "--connect tcp://127.0.0.1:8901")
def attention(session: Session) -> None:
    """Show who has to act next, the most urgent first.

    A ! marks what needs attention: a reservation that becomes invalid within three hours, a failed workload, a
    volume that is nine tenths full, a node that takes more than ten minutes to report, or one that should run
    something and is offline.
    """
    reply = session.manager.reservations_attention(limit=_EVERYBODY)
    empty = "The operator has to act." if reply.recovery else "Nobody has to act."
    session.rows(reply, reply.actors, columns=COLUMNS, empty=empty)
    if reply.recovery:
        session.note(reply.recovery)
        if session.may_act_as("operator"):
            session.next_step("recovery show")
    if reply.clock:
        session.note(reply.clock)
        if session.may_act_as("operator"):
            session.next_step("clock confirm")
    elif waiting := [actor for actor in reply.actors if actor.does.startswith(SHOWN_BY_NODE)]:
        session.next_step(f"node show {shlex.quote(waiting[0].nodes[0])}")
