"""Words the state of a node for the pages."""

from datetime import UTC, datetime
from enum import IntEnum, auto
from typing import NamedTuple

from ....directory import NodeCapacity
from ._site import PageRequest


class NodeKind(IntEnum):
    """The states of a node, the most urgent first."""

    UNAPPROVED = auto()
    OFFLINE = auto()
    RETIRED = auto()
    RETIRING = auto()
    PAUSED = auto()
    ONLINE = auto()


class NodeState(NamedTuple):
    """The state of a node. The macro in ``state.html`` renders it."""

    kind: NodeKind
    word: str
    mark: str


def liveness_of(page: PageRequest, node: NodeCapacity) -> str:
    """Return ``offline``, ``never`` (seen), or "" for a node that polls."""
    has_polled = node.availability.seen or node.node_id in page.site.context.meters.polls.times
    if not has_polled and not any(node.total):
        return "never"
    return "offline" if node.is_silent else ""


def node_state(page: PageRequest, node: NodeCapacity) -> NodeState:
    """Return the state of a node."""
    offer = node.availability
    if offer.waits:
        return NodeState(NodeKind.UNAPPROVED, "Waiting for approval", "wait")
    if offer.paused and 0 < offer.retires <= page.deadline_time:
        return NodeState(NodeKind.RETIRED, "Retired", "open")
    if liveness_of(page, node):
        return NodeState(NodeKind.OFFLINE, "Offline", "bad")
    if offer.paused and offer.retires:
        return NodeState(
            NodeKind.RETIRING, f"Retires on {datetime.fromtimestamp(offer.retires, UTC):%-d %b %Y}", "open"
        )
    return NodeState(NodeKind.PAUSED, "Paused", "open") if offer.paused else NodeState(NodeKind.ONLINE, "Online", "ok")
