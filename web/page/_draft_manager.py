"""The object that pages give to `drafts` in place of a workload manager.

Its calls are made with the rights of the page's user. Only ``nodes_find`` is answered here, without its actor: the
order form asks it several times after each keystroke, and the real call reads all nodes and builds a typed reply each
time. Everybody who can open a page may make that call.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping
from functools import cache, partial
from types import SimpleNamespace
from typing import Any

from msgspec.structs import asdict

from ...actors import Context
from ...directory import NodeCapacity, best_nodes, capacity_of_nodes, is_located
from ...rules import Resources, cores_of
from ._site import PageRequest

MAX_NODES = 8
"""The candidates from each farm when several farms are compared."""

_CALLS = ["nodes_resolve", "reservation_change", "reservation_get", "reservation_list"]
_CALLS += ["reservation_register", "reservation_revisions"]


def calls_of(page: PageRequest) -> Any:  # noqa: ANN401 - what drafts call a manager
    """Return the manager for the drafts of one page request."""
    context = page.site.context
    return SimpleNamespace(
        directory=context.directory,
        phonebook=context.phonebook,
        registry=context.registry,
        nodes_find=cache(partial(_nodes_find, cache(partial(_nodes_by_farm, context)))),
        **{name: partial(page.call, name) for name in _CALLS},
    )


def _nodes_by_farm(context: Context) -> dict[int, list[NodeCapacity]]:
    """Return the nodes of each farm: those that take orders and are online first, then the least reserved."""
    farms = defaultdict[int, list[NodeCapacity]](list)
    for node in sorted(capacity_of_nodes(context), key=_sort_key):
        farms[node.farm_id].append(node)
    return farms


def _sort_key(node: NodeCapacity) -> tuple[bool, bool, bool, float]:
    offer = node.availability
    cores = node.total_resources.cru
    return offer.waits or offer.paused, not cores, node.is_silent, node.reserved.cpu / (cores or 1)


def _nodes_find(
    farms: Callable[[], Mapping[int, list[NodeCapacity]]],
    *,
    farm_id: int = 0,
    country: str = "",
    millicores: int = 0,
    containers: int = 0,
    gateways: bool = False,
    **amounts: int,
) -> SimpleNamespace:
    """Answer ``nodes_find`` from one snapshot of the nodes, with the same ranking as the call.

    Without ``farm_id``, it returns each farm's gateways and up to `MAX_NODES` of its other nodes.
    """
    wanted = Resources(**amounts)._replace(cpu=cores_of(millicores)) if millicores else Resources(**amounts)
    chosen = list[NodeCapacity]()
    for nodes in [farms().get(farm_id, [])] if farm_id else farms().values():
        located = [each for each in nodes if is_located(each.location, "", country)] if country else nodes
        chosen += [each for each in located if each.availability.gateway]
        others = (each for each in located if not each.availability.gateway)
        chosen += [] if gateways else best_nodes(others, wanted, containers, limit=0 if farm_id else MAX_NODES)
    return SimpleNamespace(nodes=list(map(_as_found, best_nodes(chosen, wanted, containers))))


def _as_found(node: NodeCapacity) -> SimpleNamespace:
    offer = node.availability
    free = Resources._make(max(amount, 0) for amount in node.total.minus(node.reserved))
    fields = asdict(offer) | {"approved": not offer.waits, "seen": node.seen}
    fields |= {"node_id": node.node_id, "farm_id": node.farm_id, "location": node.location}
    return SimpleNamespace(known=any(node.total), total=node.total, free=free, **fields)
