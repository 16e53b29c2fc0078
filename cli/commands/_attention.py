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

DOES = {
    "sign_customer": "sign as the customer",
    "sign_provision": "sign for provision",
    "sign_farmer": "sign that they were paid",
    "set_workload_result": "report on workloads",
    "workload_deleted": "delete workloads",
    "look": "look at a workload that failed",
    "upload": "run up, to finish an upload",
    "check_backups": "find out why a backup is overdue or damaged",
    "check_certificate": "find why a certificate is not renewed",
    "allow_pause": "allow backups a longer pause",
    "free_space": "enlarge a volume that is nearly full, or delete files",
    "free_port": "stop a program that has taken an open port",
    "outage": "ask the farmer about an offline node",
    "sign_extend": "agree to an extension",
    "sign_extend_paid": "sign that an extension is paid",
    "sign_change": "agree to a change",
    "sign_change_paid": "sign that more capacity is paid",
    "payment_returned": "say that a payment is back",
    "refund": "return a payment",
    "end": "extend what ends soon, or copy its data",
    "nodes_approve": "approve nodes",
    "node_offline": "bring nodes back online",
    "node_clone": "shut down the copy of a node, then resume it",
    "node_disk": "free space on the disk of nodes",
    "node_images": "free space for images on nodes",
    "node_run": "free space in /run of nodes",
    "node_names": "repair the name servers of nodes",
    "node_firewall": "fix the firewall of nodes",
    "node_certificate": "find why a certificate is not renewed at",
    "node_pool": "free space in the pool of nodes",
    "node_memory": "free memory on nodes",
    "compare_payments": "compare `farm earnings` with the payments received",
}
"""The actions by the call that performs them."""
DOES_FREE = {
    "sign_farmer": "accept what is free",
    "sign_extend_paid": "accept a free extension",
    "sign_change_paid": "accept more capacity, which is free",
}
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
    action = (DOES | DOES_FREE if actor.free else DOES).get(actor.does, actor.does)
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
