"""What drafts need of a workload manager, made as the user of a page."""

from collections import defaultdict
from collections.abc import Callable, Mapping
from functools import cache, partial
from types import SimpleNamespace
from typing import Any

from msgspec.structs import asdict

from ..actors import Context
from ..directory import NodeCapacity, best_nodes, capacity_of_nodes, is_located
from ..rules import Resources, cores_of
from ._site import PageRequest

MAX_NODES = 8
"""The nodes that are looked at in each farm, if several farms are compared."""

_CALLS = ["nodes_resolve", "reservation_change", "reservation_get", "reservation_list"]
_CALLS += ["reservation_register", "reservation_revisions"]


def calls_of(visit: PageRequest) -> Any:  # noqa: ANN401 - what drafts call a manager
    """Return the manager for the drafts of one page. The actors check the user's rights in each call."""
    context = visit.site.context
    return SimpleNamespace(
        directory=context.directory,
        phonebook=context.phonebook,
        registry=context.registry,
        nodes_find=cache(partial(_nodes_find, cache(partial(_nodes_by_farm, context)))),
        **{name: partial(visit.call, name) for name in _CALLS},
    )


def _nodes_by_farm(context: Context) -> dict[int, list[NodeCapacity]]:
    """Return the nodes of each farm: first those that take orders and answer, and of these the emptiest."""
    farms = defaultdict[int, list[NodeCapacity]](list)
    for node in sorted(capacity_of_nodes(context), key=_promise):
        farms[node.farm_id].append(node)
    return farms


def _promise(node: NodeCapacity) -> tuple[bool, bool, bool, float]:
    offer, cores = node.availability, node.total_resources.cru
    return offer.waits or offer.paused, not cores, node.is_silent, node.reserved.cpu / (cores or 1)


def _nodes_find(
    farms: Callable[[], Mapping[int, list[NodeCapacity]]],
    *,
    farm_id: int = 0,
    country: str = "",
    millicores: int = 0,
    containers: int = 0,
    gateways: bool = False,
    **room: int,
) -> SimpleNamespace:
    """Do what the call of this name does, in a tenth of its time: of several farms, with a few nodes of each."""
    wanted = Resources(**room)._replace(cpu=cores_of(millicores)) if millicores else Resources(**room)
    chosen = list[NodeCapacity]()
    for nodes in [farms().get(farm_id, [])] if farm_id else farms().values():
        located = [each for each in nodes if is_located(each.location, "", country)] if country else nodes
        chosen += [each for each in located if each.availability.gateway]
        others = (each for each in located if not each.availability.gateway)
        chosen += [] if gateways else best_nodes(others, wanted, containers, limit=0 if farm_id else MAX_NODES)
    return SimpleNamespace(nodes=list(map(_as_found, best_nodes(chosen, wanted, containers))))


def _as_found(node: NodeCapacity) -> SimpleNamespace:
    offer, free = node.availability, Resources._make(max(amount, 0) for amount in node.total.minus(node.reserved))
    facts = asdict(offer) | {"approved": not offer.waits, "seen": node.seen}
    facts |= {"node_id": node.node_id, "farm_id": node.farm_id, "location": node.location}
    return SimpleNamespace(known=any(node.total), total=node.total, free=free, **facts)
