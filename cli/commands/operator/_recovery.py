"""``workloadmanager recovery``: brings a server that was restored from a backup up to date with its nodes."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated

import typer
from typer import Argument, Option

from ....common.words import count
from ....errors import Conflict, InputError
from ..._command import REFUSED, command
from ..._lazy import bcdb
from ..._session import Session
from ..._text import Column

if TYPE_CHECKING:
    from ....models.replies import ForgottenReservation

AFTER_RESTORE = "New ids skip ahead, and no expired data is deleted until you confirm the recovery."
DELETE_DATA = "Agree that its nodes delete a forgotten reservation with its data."
Ids = Annotated[list[int] | None, Argument(metavar="ID...", help="The reservations; by default all.")]
BelievedNode = Annotated[str, Option(metavar="NODE", help="The node to believe, if nodes contradict each other.")]


def _choose_node(session: Session, node: str) -> dict[str, str]:
    """Return the argument for a typed node."""
    return {"node_id": session.manager.nodes_resolve(name=node).node_id} if node else {}


def _describe_loss(entry: ForgottenReservation) -> str:
    if entry.known_revision:
        return f"revision {entry.revision} (it has {entry.known_revision})"
    return "all of it"


COLUMNS: Sequence[Column[ForgottenReservation]] = (
    Column("reservation", lambda entry: str(entry.reservation_id)),
    Column("name", lambda entry: entry.name),
    Column("customer", lambda entry: str(entry.customer_tid)),
    Column("the server lacks", _describe_loss),
    Column("nodes", lambda entry: ", ".join(entry.nodes), folds=True),
)


@command("recovery begin", "--store postgresql://grid@db1,db2,db3/grid", shared=("store", "config", "as_json"))
def begin(session: Session) -> None:
    """Mark a store as restored from an earlier state, as `bcdb restore` does.

    Run it before the server starts, after you have loaded an outdated archive, database dump or disk snapshot.
    """
    with session.store() as store:
        store.write(bcdb.mark_restored)
    session.say({"unconfirmed": True}, f"The store is marked as restored. {AFTER_RESTORE}")
    session.note("Start the server, so that the nodes can report what they run.")
    session.next_step("recovery show")


@command("recovery show")
def show(session: Session) -> None:
    """List what nodes run although the server has forgotten it."""
    reply = session.manager.recovery_get()
    session.rows(reply, reply.forgotten, columns=COLUMNS, empty="No node reports anything forgotten.")
    if reply.silent_nodes:
        session.note(f"These nodes have not reported since the restore: {', '.join(reply.silent_nodes)}")
    if reply.forgotten:
        session.next_step("recovery adopt" if reply.unconfirmed else "recovery begin")
    elif reply.unconfirmed and not reply.silent_nodes:
        session.note("Wait until the farmers have compared their payments.")
        session.next_step("recovery confirm")


@command("recovery adopt", "", "12 14")
def adopt(session: Session, reservations: Ids = None, *, node: BelievedNode = "") -> None:
    """Store forgotten reservations and revisions again, as their nodes have them. Nothing restarts.

    The exit status is 1 if one of them is refused. The others are adopted all the same.
    """
    manager = session.manager
    reservation_ids = reservations or [entry.reservation_id for entry in manager.recovery_get().forgotten]
    chosen_node = _choose_node(session, node)
    adopted = []
    refused = {}
    for reservation_id in sorted(set(reservation_ids)):  # a reservation can replace an earlier one
        try:
            manager.recovery_adopt(reservation_id=reservation_id, **chosen_node)
        except (Conflict, InputError) as error:
            refused[str(reservation_id)] = str(error)
            session.note(f"Reservation {reservation_id} is not adopted: {error}")
            if error.next_step:
                session.next_step(error.next_step)
        else:
            adopted.append(reservation_id)
    session.say({"adopted": adopted, "refused": refused}, f"Adopted {count(len(adopted), 'reservation')}.")
    if refused:
        session.note("If one of its nodes is wrong, name another one with --node.")
        session.note("If one cannot be adopted, end it with `recovery discard`.")
        raise typer.Exit(REFUSED)
    session.next_step("recovery show")


@command("recovery discard", "12 --delete-data")
def discard(
    session: Session,
    reservation: Annotated[int, Argument(metavar="ID", help="The reservation.")],
    *,
    delete_data: Annotated[bool, Option("--delete-data", help=DELETE_DATA)] = False,
    node: Annotated[str, Option(metavar="NODE", help="Discard only what this node reports.")] = "",
) -> None:
    """Give up a forgotten reservation or revision.

    Nodes delete a reservation with its data. They keep a revision until its customer signs the next one.
    """
    chosen_node = _choose_node(session, node)
    discarded = session.manager.recovery_discard(reservation_id=reservation, delete_data=delete_data, **chosen_node)
    if discarded.known_revision:
        session.say(discarded, f"The next revision of reservation {reservation} replaces the forgotten one.")
    elif node:
        session.say(discarded, f"Node {node} deletes what it has of reservation {reservation}, with its data.")
    else:
        session.say(discarded, f"Its nodes delete reservation {reservation} with its data.")


@command("recovery confirm")
def confirm(session: Session) -> None:
    """End the recovery, once the farmers have compared their payments.

    Reservations that have expired are then deleted within a day.
    """
    reply = session.manager.recovery_confirm()
    if reply.was_unconfirmed:
        session.say(reply, "The recovery is over. Deadlines delete expired data again.")
    else:
        session.say(reply, "There is no restore to confirm.")
