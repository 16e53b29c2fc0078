"""What drafts need of a workload manager, made as the user of a page."""

from collections import Counter
from functools import cache, partial
from types import SimpleNamespace
from typing import Any

from msgspec.structs import asdict

from ..directory import nodes_with_room
from ..rules import Room, cores_of
from ._site import Visit

MOST_NODES = 8
"""The nodes that are looked at in each farm, if several farms are compared."""

_CALLS = ["nodes_resolve", "reservation_change", "reservation_get", "reservation_list"]
_CALLS += ["reservation_register", "reservation_revisions"]


def calls_of(visit: Visit) -> Any:  # noqa: ANN401 - what drafts call a manager
    """Return the manager for the drafts of one page. The actors check the user's rights in each call."""
    context = visit.site.context
    return SimpleNamespace(
        directory=context.directory,
        phonebook=context.phonebook,
        registry=context.registry,
        nodes_find=cache(partial(_nodes_find, visit)),
        **{name: partial(visit.call, name) for name in _CALLS},
    )


def _nodes_find(
    visit: Visit,
    *,
    farm_id: int = 0,
    country: str = "",
    millicores: int = 0,
    containers: int = 0,
    gateways: bool = False,
    **room: int,
) -> SimpleNamespace:
    """Do what the call of this name does, in a tenth of its time: of several farms, with a few nodes of each."""
    nodes, numbers = [], Counter[int]()
    wanted = Room(**room)._replace(cpu=cores_of(millicores)) if millicores else Room(**room)
    for node in nodes_with_room(visit.site.context, wanted, farm_id, country=country, containers=containers):
        numbers[node.farm_id] += 1
        if node.availability.gateway or (not gateways and (farm_id or numbers[node.farm_id] <= MOST_NODES)):
            offer, free = node.availability, Room._make(max(amount, 0) for amount in node.total.minus(node.reserved))
            facts = asdict(offer) | {"approved": not offer.waits, "seen": node.seen}
            facts |= {"node_id": node.node_id, "farm_id": node.farm_id, "location": node.location}
            nodes.append(SimpleNamespace(known=any(node.total), total=node.total, free=free, **facts))
    return SimpleNamespace(nodes=nodes)
