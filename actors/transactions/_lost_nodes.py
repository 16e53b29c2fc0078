"""Nodes that are offline, marked as lost, or back (``docs/running-reservations.md``)."""

from collections.abc import Collection
from contextlib import suppress
from functools import partial

from ...bcdb import Filter, Transaction
from ...errors import Conflict, Internal, Overloaded, Unavailable
from ...rules import OPEN, NodeFound, NodeLost
from ..runtime._context import Context
from ._changes import Cause, change_one, in_parts

OFFLINE_AFTER = 3 * 3600
"""The seconds without a poll after which a node counts as offline. Polls are stored only once an hour."""
LOST = "node_lost"  # the collection with an empty document for each node that is marked as lost


def offline_nodes(context: Context, node_ids: Collection[str]) -> dict[str, int]:
    """Return the nodes that are offline, each with the Unix time of its last poll."""
    before = context.clock() - OFFLINE_AFTER
    return {node_id: seen for node_id, seen in context.last_polls(node_ids).items() if seen < before}


def mark_node_lost(context: Context, node_id: str, who: str) -> None:
    """Mark a node as lost in all its reservations."""

    def mark(transaction: Transaction) -> None:
        transaction.put_document(LOST, node_id, b"")

    context.store.write(mark)
    _apply_to_reservations(context, NodeLost(node_id), "nodes_remove", who)
    context.store.write(mark)  # again, as it may have polled meanwhile


def mark_node_found(context: Context, node_id: str, call: str, *, is_proved: bool) -> None:
    """Store a node's sign of life: at its first poll, then once an hour, and when a lost one reports.

    Only the node itself can clear the mark as lost: ``is_proved`` says that it logged in, or signed.
    """
    with suppress(Overloaded, Unavailable):  # polls are answered while the disk is full
        if node_id in context.store.get_documents({LOST: (node_id,)})[LOST]:
            if not is_proved:
                context.meters.polls.forget(node_id)  # so that its own poll is a first one
                return
            _apply_to_reservations(context, NodeFound(node_id), call, node_id)
            context.store.write(lambda transaction: transaction.delete_document(LOST, node_id))
        if note_poll := getattr(context.directory, "note_poll", None):
            note_poll(node_id)


def _apply_to_reservations(context: Context, event: NodeLost | NodeFound, call: str, who: str) -> None:
    """Apply an event to the reservations on its node that are not over, in batches."""
    cause = Cause(call, who, context.clock(), context.deadline_time())
    with context.store.read() as reader:
        found = list(reader.find_ids(Filter(node_id=event.node_id, states=OPEN)))

    def change(reservation_ids: list[int], transaction: Transaction) -> None:
        for reservation_id in reservation_ids:
            with suppress(Conflict, Internal):  # it has just ended, or is damaged
                change_one(context, reservation_id, event, cause, transaction)

    for part in in_parts(found):
        context.store.write(partial(change, part))
