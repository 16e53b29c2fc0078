"""Words the state of a node for the pages."""

from datetime import UTC, datetime
from enum import IntEnum, auto
from typing import NamedTuple

from ....directory import NodeCapacity
from ._site import PageRequest


class NodeCondition(IntEnum):
    """The conditions in which the dashboard shows a node, such as offline, the most urgent first."""

    UNAPPROVED = auto()
    OFFLINE = auto()
    RETIRED = auto()
    RETIRING = auto()
    PAUSED = auto()
    ONLINE = auto()


class NodeState(NamedTuple):
    """The dashboard's badge for the state of a node. The macro in ``state.html`` renders it."""

    kind: NodeCondition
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
        return NodeState(NodeCondition.UNAPPROVED, "Waiting for approval", "wait")
    if offer.paused and 0 < offer.retires <= page.deadline_time:
        return NodeState(NodeCondition.RETIRED, "Retired", "open")
    if liveness_of(page, node):
        return NodeState(NodeCondition.OFFLINE, "Offline", "bad")
    if offer.paused and offer.retires:
        return NodeState(
            NodeCondition.RETIRING, f"Retires on {datetime.fromtimestamp(offer.retires, UTC):%-d %b %Y}", "open"
        )
    return (
        NodeState(NodeCondition.PAUSED, "Paused", "open")
        if offer.paused
        else NodeState(NodeCondition.ONLINE, "Online", "ok")
    )
