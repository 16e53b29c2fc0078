"""Nodes that are given up, and those that poll again (``docs/extending.md``, "Nodes that are gone")."""

from contextlib import suppress

from ..bcdb import Filter, Transaction
from ..errors import Conflict, Overloaded, Unavailable
from ..rules import OPEN, NodeFound, NodeLost
from ._changes import Cause, change_one, in_parts, missing_owners
from ._context import Context

_LOST = "node_lost"  # the collection with an empty document for each node that was given up, and has not polled since


def give_up_node(context: Context, node_id: str, who: str) -> None:
    """Wait no longer for a node, in all its reservations, until it polls again."""

    def mark(transaction: Transaction) -> None:
        transaction.put_document(_LOST, node_id, b"")

    context.store.write(mark)
    _tell_reservations(context, NodeLost(node_id), "nodes_remove", who)
    context.store.write(mark)  # again, as it may have polled meanwhile


def hear_of_node(context: Context, node_id: str) -> None:
    """Store that a node polls. It is called at its first poll, and then once an hour."""
    with suppress(Overloaded, Unavailable):  # polls are answered while the disk is full
        if node_id in context.store.get_documents({_LOST: (node_id,)})[_LOST]:
            _tell_reservations(context, NodeFound(node_id), "workloads_list", node_id)
            context.store.write(lambda transaction: transaction.delete_document(_LOST, node_id))
        if note_poll := getattr(context.directory, "note_poll", None):
            note_poll(node_id)


def _tell_reservations(context: Context, event: NodeLost | NodeFound, call: str, who: str) -> None:
    """Apply an event to the reservations on its node that are not over, in parts of limited size."""
    cause = Cause(call, who, context.clock(), context.deadline_time())
    with context.store.read() as reader:
        found = list(reader.find_ids(Filter(node_id=event.node_id, states=OPEN)))
    for part in in_parts(found):
        _tell_some(context, part, event, cause)


def _tell_some(context: Context, reservation_ids: list[int], event: NodeLost | NodeFound, cause: Cause) -> None:
    """Apply an event to some reservations, in one transaction."""
    with context.store.read() as reader:
        cases = [context.documents.readable(record) for record in reader.get_each(reservation_ids)]
    owners = {case.reservation.id: missing_owners(context, case) for case in cases if case}

    def change(transaction: Transaction) -> None:
        for reservation_id, known in owners.items():
            with suppress(Conflict):  # it has just ended
                change_one(context, reservation_id, event, cause, known, transaction)

    context.store.write(change)
