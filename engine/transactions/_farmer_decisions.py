"""Writes what a farmer decides about a node or a customer into the reservations that it concerns.

So it is in their histories, their customers are notified, and the rules know of it.
"""

from collections.abc import Collection

from ...bcdb import Filter
from ...rules import LIVE, ReservationEvent
from ...rules.lifecycle._events import CustomerRefused, NodePaused
from ...rules.reservation._terms import NodePause
from ..runtime._context import Context
from ._changes import ChangeCause, change_each


def announce_pause(context: Context, node_id: str, pause: NodePause | None, who: str) -> None:
    """Tell the reservations on a node why it is paused; with None, that this is over."""
    call = "nodes_pause" if pause else "node_resumed"
    _announce(context, Filter(node_id=node_id, states=LIVE), NodePaused(node_id, pause), call, who)


def announce_refusal(context: Context, tid: int, node_ids: Collection[str], who: str, *, is_refused: bool) -> None:
    """Tell a customer's reservations that the farm of some nodes refuses her, or no longer does."""
    call = "customer_refused" if is_refused else "refusal_ended"
    event = CustomerRefused(frozenset(node_ids), is_refused)
    _announce(context, Filter(customer_tid=tid, states=LIVE), event, call, who)


def _announce(context: Context, concerned: Filter, event: ReservationEvent, call: str, who: str) -> None:
    with context.store.read() as reader:
        reservation_ids = list(reader.find_ids(concerned))
    change_each(context, reservation_ids, event, ChangeCause(call, who, context.clock(), context.deadline_time()))
