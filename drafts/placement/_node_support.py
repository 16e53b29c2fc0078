"""What the nodes of a new reservation offer: their terms for traffic, and a grace period."""

from contextlib import suppress

from ...errors import PermissionDenied
from ...models.manager import Manager
from ...models.node_lookup import look_up_nodes
from ...rules import GRACE_FEATURE
from ...rules.hosting._traffic import describe_traffic
from ..inputs._types import Fields
from ._nodes import features_of


def list_traffic_terms(manager: Manager, containers: list[Fields]) -> list[str]:
    """Return what the nodes of some containers record, close and limit."""
    with suppress(PermissionDenied):  # a customer who is not logged in
        nodes = look_up_nodes(manager, (container["node_id"] for container in containers))
        return sorted({describe_traffic(node.features, node.bandwidth) for node in nodes.values()} - {""})
    return []


def can_ask_for_grace(manager: Manager, data: Fields) -> bool:
    """Return whether the nodes of all containers and disks know grace periods."""
    node_ids = {workload["node_id"] for kind in ("containers", "volumes", "zdbs") for workload in data[kind]}
    with suppress(PermissionDenied):  # a customer who is not logged in
        return bool(node_ids) and all(
            node_id and GRACE_FEATURE in features_of(manager, node_id) for node_id in node_ids
        )
    return False
