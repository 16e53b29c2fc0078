"""Nodes that are offline, marked as lost, or back (``docs/complaints.md``, "Mark a node as lost")."""

from collections.abc import Collection
from contextlib import suppress

from ...bcdb import Filter, Transaction
from ...errors import Overloaded, Unavailable
from ...rules import OPEN, NodeFound, NodeLost, is_online
from ..runtime._context import Context
from ._changes import ChangeCause, change_each

LOST = "node_lost"  # the collection with an empty document for each node that is marked as lost


def offline_nodes(context: Context, node_ids: Collection[str]) -> dict[str, int]:
    """Return the nodes that are offline, each with the Unix time of its last poll or report.

    A node that was never seen is not among them.
    """
    now = context.clock()
    polled = context.meters.polls.times
    suspects = [node_id for node_id in node_ids if not is_online(polled.get(node_id, 0), now)]
    stored = context.nodes.last_seen(suspects) if suspects else {}
    seen = {node_id: max(time, polled.get(node_id, 0)) for node_id, time in stored.items()}
    return {node_id: time for node_id, time in seen.items() if not is_online(time, now)}


def mark_node_lost(context: Context, node_id: str, who: str) -> None:
    """Mark a node as lost in all its reservations."""

    def mark(transaction: Transaction) -> None:
        transaction.put_document(LOST, node_id, b"")

    context.store.write(mark)
    seen = offline_nodes(context, [node_id]).get(node_id, 0)
    _apply_to_reservations(context, NodeLost(node_id, seen), "nodes_remove", who)
    context.store.write(mark)  # again, as it may have polled meanwhile


def mark_node_found(context: Context, node_id: str, call: str, *, is_proved: bool) -> None:
    """Store a node's sign of life: at its first poll, then every ten minutes, and when a lost one reports.

    Only the node itself can clear the mark as lost: ``is_proved`` says that it logged in, or signed.
    """
    with suppress(Overloaded, Unavailable):  # polls are answered while the disk is full
        if node_id in context.store.get_documents({LOST: (node_id,)})[LOST]:
            if not is_proved:
                context.meters.polls.forget(node_id)  # so that its own poll is a first one
                return
            _apply_to_reservations(context, NodeFound(node_id), call, node_id)
            context.store.write(lambda transaction: transaction.delete_document(LOST, node_id))
        context.nodes.note_poll(node_id)


def _apply_to_reservations(context: Context, event: NodeLost | NodeFound, call: str, who: str) -> None:
    """Apply an event to the reservations on its node that are not over, in batches."""
    cause = ChangeCause(call, who, context.clock(), context.deadline_time())
    with context.store.read() as reader:
        found = list(reader.find_ids(Filter(node_id=event.node_id, states=OPEN)))
    change_each(context, found, event, cause)
