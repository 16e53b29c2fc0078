"""Asks a workload manager for nodes by their ids, without downloading the rest of its directory."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .manager import Manager
    from .replies import FoundNode


def look_up_node(manager: Manager, node_id: str) -> FoundNode | None:
    """Return a node as `nodes_find` describes it, or None if the manager does not list it."""
    return look_up_nodes(manager, [node_id]).get(node_id)


def look_up_nodes(manager: Manager, node_ids: Iterable[str]) -> dict[str, FoundNode]:
    """Return nodes by their ids, with one call for each. Those that the manager does not list are left out."""
    wanted_ids = [node_id for node_id in dict.fromkeys(node_ids) if node_id]  # an empty id would ask for all nodes
    return {node.node_id: node for node_id in wanted_ids for node in manager.nodes_find(node_id=node_id).nodes}
