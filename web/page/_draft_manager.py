"""The object that pages give to `drafts` in place of a workload manager.

Its calls are made with the rights of the page's user. Only ``nodes_find`` is answered here, without its actor: the
order form asks it several times after each keystroke, and the real call reads all nodes and builds a typed reply each
time. Everybody who can open a page may make that call.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping
from functools import cache, cached_property, partial
from math import ceil, floor
from typing import cast

import msgspec

from ...actors import Context
from ...directory import NodeCapacity, best_nodes, capacity_of_nodes, is_located
from ...errors import NotFound
from ...models.manager import CallProxy, DirectoryMethods, Manager, PhonebookMethods
from ...models.replies import FoundNode, FoundNodeList, NodeResources
from ...rules import Resources, cores_of
from ._site import PageRequest

MAX_NODES = 8
"""The candidates from each farm when several farms are compared."""

_SNAPSHOT_ARGUMENTS = frozenset({"farm_id", "country", "millicores", "containers", "gateways", *Resources._fields})
"""The arguments of ``nodes_find`` that are answered here. With any other, the actor answers."""


def calls_of(page: PageRequest) -> Manager:
    """Return the manager for the drafts of one page request."""
    return _DraftManager(page)


class _DraftManager(CallProxy):
    """Makes calls as the user of a page, and finds nodes in one snapshot of the directory."""

    def __init__(self, page: PageRequest) -> None:
        context = page.site.context
        # The context declares only the methods that a host's own directory must have. Drafts need the built-in ones.
        self.directory = cast("DirectoryMethods", context.directory)
        self.phonebook = cast("PhonebookMethods", context.phonebook)
        self.registry = context.registry
        snapshot = cache(partial(_nodes_by_farm, context))
        find_nodes = cache(partial(_find_nodes, self.directory, snapshot))

        def make_call(name: str, arguments: Mapping[str, object]) -> object:
            if name == "nodes_find" and arguments.keys() <= _SNAPSHOT_ARGUMENTS:
                return find_nodes(**{key: value for key, value in arguments.items() if value is not None})
            return page.make_call(name, arguments)

        super().__init__(make_call)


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


def _find_nodes(
    directory: DirectoryMethods,
    farms: Callable[[], Mapping[int, list[NodeCapacity]]],
    *,
    farm_id: int = 0,
    country: str = "",
    millicores: int = 0,
    containers: int = 0,
    gateways: bool = False,
    **amounts: int,
) -> FoundNodeList:
    """Answer ``nodes_find`` from one snapshot of the nodes, with the same ranking as the call.

    Without ``farm_id``, it returns each farm's gateways and up to `MAX_NODES` of its other nodes.
    """
    wanted = Resources(**amounts)._replace(cpu=cores_of(millicores)) if millicores else Resources(**amounts)
    chosen = list[NodeCapacity]()
    for nodes in [farms().get(farm_id, [])] if farm_id else farms().values():
        located = [node for node in nodes if is_located(node.location, "", country)] if country else nodes
        chosen += [node for node in located if node.availability.gateway]
        others = (node for node in located if not node.availability.gateway)
        chosen += [] if gateways else best_nodes(others, wanted, containers, limit=0 if farm_id else MAX_NODES)
    return _SnapshotReply([_SnapshotNode(node, directory) for node in best_nodes(chosen, wanted, containers)])


class _SnapshotReply(msgspec.Struct):
    """The fields of `FoundNodeList`."""

    nodes: list[FoundNode]


class _SnapshotNode:
    """The fields of `FoundNode`. Those that the scheduler does not read are computed on first use."""

    def __init__(self, node: NodeCapacity, directory: DirectoryMethods) -> None:
        offer = node.availability
        total = node.total
        self._node = node
        self._directory = directory
        self.node_id = node.node_id
        self.farm_id = node.farm_id
        self.city = node.location.city
        self.country = node.location.country
        self.known = any(total)
        self.total = _convert_resources(total)
        self.free = _convert_resources(total.minus(node.reserved))
        self.seen = node.seen
        self.kinds = list(offer.kinds)
        self.images = list(offer.images)
        self.public_ip6 = offer.public_ip6
        self.approved = not offer.waits
        self.paused = offer.paused
        self.features = list(offer.features)
        self.root_size = offer.root_size
        self.architecture = offer.architecture
        self.registries = list(offer.registries)
        self.gateway = offer.gateway
        self.name_price = offer.name_price
        self.ssh_port = offer.ssh_port

    def _read_name(self) -> str:
        return self._directory.names_of([self.node_id]).get(self.node_id, "")

    def _read_farm(self) -> str:
        try:
            return self._directory.get_farm(self.farm_id).name
        except NotFound:
            return ""

    def _read_reserved(self) -> NodeResources:
        return _convert_resources(self._node.reserved, ceil)

    def _read_used(self) -> NodeResources:
        return _convert_resources(self._node.used)

    # As decorators, mypy would take these for read-only, but the fields of a reply can be set.
    name = cached_property(_read_name)
    farm = cached_property(_read_farm)
    reserved = cached_property(_read_reserved)
    used = cached_property(_read_used)


class _SnapshotResources(msgspec.Struct, gc=False):
    """The fields of `NodeResources`."""

    cpu: int
    memory: int
    hdd: int
    ssd: int
    millicores: int


def _convert_resources(resources: Resources, round_cores: Callable[[float], int] = floor) -> NodeResources:
    """Return resources as a reply has them: whole numbers, and none below 0."""
    if min(resources) < 0:
        resources = Resources._make(max(amount, 0) for amount in resources)
    return _SnapshotResources(
        round_cores(resources.cpu), resources.memory, resources.hdd, resources.ssd, resources.millicores
    )
