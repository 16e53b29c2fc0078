"""Chooses the nodes of a reservation, and the kind of disk that each of its volumes gets there."""

import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import reduce
from itertools import cycle, groupby
from types import SimpleNamespace
from typing import Any, NamedTuple, TypeAlias

from ..errors import InputError, NotFound, Unavailable
from ..rules import IMAGES, Resources, WorkloadKind, cores_of, root_resources
from ..schema import NOT_SET
from ._requirements import FLIST, IMAGE, Part, Requirements

Manager: TypeAlias = Any
"""A workload manager, a client, or another object with the calls as methods and the ``directory``."""
FoundNode: TypeAlias = Any
"""A node as `nodes_find` returns it. What earlier servers do not tell has its default."""

BOUNDLESS = Resources(*[2**60] * len(Resources._fields))
SILENT, OFFLINE = 86400, 20 * 60  # seconds without a poll or a report
OFFERS = {
    "container": "containers",
    "volume": "disks",
    "network": "networks",
    "zdb": "0-db namespaces",
    "kubernetes": "kubernetes machines",
    "docker": f"images such as {IMAGE}",
    "flist": "flists",
    "options": "options such as names, commands and fractions of a core",
    "networks": "several networks for a container",
    "change": "changes of what runs",
}
"""What a node can offer: kinds of workloads, forms of images and features, each with its name in messages."""


class Place(NamedTuple):
    """A part of a reservation on a node."""

    node: FoundNode
    part: Part
    types: tuple[str, ...]  # SSD or HDD, for each of the part's disks

    @property
    def room(self) -> Resources:
        """What its workloads reserve, and pay for."""
        disks = (Resources(**{kind.lower(): size}) for kind, size in zip(self.types, self.part.disks, strict=True))
        return reduce(Resources.plus, disks, self.part.room)

    @property
    def is_slower(self) -> bool:
        """Whether a disk is a hard disk although the node has SSD."""
        return "HDD" in self.types and not _has_no_ssd(self.node.total)

    @property
    def is_unsure(self) -> bool:
        """Whether the node has not said that it runs the part."""
        return not self.part.needs <= _offer_of(self.node)


def default_image(manager: Manager, wish: Requirements) -> str:
    """Return an image to suggest for the first container: one that the node takes that has room for it."""
    return IMAGE if "docker" in _offer_of(choose_nodes(manager, wish, wish.parts())[0].node) else FLIST


def farms_with_capacity(
    manager: Manager, wish: Requirements, parts: Sequence[Part] = (), *, preferred: frozenset[str] = frozenset()
) -> dict[int, list[tuple[FoundNode, Resources]]]:
    """Return a node for each part of a reservation, with the room that it takes there, at each farm that can run all.

    The farm 0 stands for nodes that the customer names, and for those of several farms if no farm can run it alone.
    By default the parts are those of the wish. In each farm, nodes that offer what is ``preferred`` come first.

    Raises:
        Unavailable: the nodes of all farms together cannot run them.
    """
    farms, parts, able = defaultdict[int, list[FoundNode]](list), parts or wish.parts(), {}
    for node in () if wish.nodes else _candidates(manager, wish, parts):
        farms[node.farm_id].append(node)
    for farm_id, nodes in farms.items():
        nodes.sort(key=lambda node: (*_doubts(node), len(preferred.difference(node.features))))
        with suppress(Unavailable):
            able[farm_id] = _fitting(nodes, parts)
    sure = {farm_id: places for farm_id, places in able.items() if not any(each.is_unsure for each in places)} or able
    alive = {farm_id: places for farm_id, places in sure.items() if not any(is_silent(each.node) for each in places)}
    return {
        farm_id: [(each.node, each.room) for each in places]
        for farm_id, places in (alive or sure or {0: choose_nodes(manager, wish, parts)}).items()
    }


def is_silent(node: FoundNode) -> bool:
    """Tell whether a node did not report for a day, and is probably gone."""
    return bool(time.time() - node.seen > SILENT)


def is_online(node: FoundNode) -> bool:
    """Tell whether a node was seen lately. It reports at least every ten minutes."""
    return bool(time.time() - node.seen <= OFFLINE)


def choose_nodes(manager: Manager, wish: Requirements, parts: Sequence[Part]) -> list[Place]:
    """Return a place for each part, where the wish wants them."""
    return _named(manager, wish.nodes, parts) if wish.nodes else _fitting(_candidates(manager, wish, parts), parts)


def place_on(manager: Manager, node_id: str, part: Part) -> Place:
    """Return the place of a part on a node. The registration says whether the node takes it."""
    (node,) = _found(manager, [node_id])
    return _place(node, part, _free(node))[0]


def can_change(manager: Manager, node_ids: Sequence[str]) -> bool:
    """Tell whether some nodes can change what they run."""
    return all("change" in node.features for node in _found(manager, node_ids))


def remarks_on_places(places: Iterable[Place], names: Mapping[str, str]) -> list[str]:
    """Return what a customer would not expect of the places. ``names`` has those of nodes, by id."""
    remarks = []
    for place in places:
        name = names.get(place.node.node_id, place.node.node_id)
        if place.is_slower:
            size = sum(size for size, kind in zip(place.part.disks, place.types, strict=True) if kind == "HDD")
            remarks.append(f"{size} GiB are on a hard disk, as the SSD of {name} has no room for them.")
        if place.is_unsure:
            remarks.append(
                f"Warning: {name} has not said that it runs {OFFERS['docker']}, and nodes of 2019 and 2020 run only "
                "flists. Ask its farmer before you pay."
            )
    return list(dict.fromkeys(remarks))


def _candidates(manager: Manager, wish: Requirements, parts: Sequence[Part]) -> list[FoundNode]:
    """Return nodes that may have room, the best first: for all parts, or else for some of them."""
    room, disks = (
        reduce(Resources.plus, (part.room for part in parts)),
        tuple(size for part in parts for size in part.disks),
    )
    whole = Part(room, frozenset(_needs(parts)), sum(part.containers for part in parts), disks)
    roomy: dict[str, FoundNode] = {}
    for disk in dict.fromkeys((Resources(ssd=sum(disks)), Resources(hdd=sum(disks)))):
        least = room._replace(cpu=int(room.cpu)).plus(disk)._asdict()
        for node in manager.nodes_find(country=wish.country, farm_id=wish.farm_id, **least).nodes:
            roomy.setdefault(node.node_id, node)
    found = [
        node
        for node in roomy.values()
        if _takes_orders(node) and whole.needs <= _offer_of(node) and not is_silent(node)
        if min(_place(node, whole, _free(node))[1]) >= 0
    ]
    if not any(node.known for node in found):  # several together may have room
        everywhere = manager.nodes_find(country=wish.country, farm_id=wish.farm_id).nodes
        found = list(filter(_takes_orders, everywhere))
        if not found:
            where = f" in {wish.country}" if wish.country else ""
            if everywhere:
                why = "is approved by its farmer yet; try again later"
                if any(node.approved for node in everywhere):
                    why = "gets new orders: farmers paused them, as for a repair; try again later"
                raise Unavailable(f"no node{where} {why}")
            raise NotFound(f"there is no node{where} yet", next_step="node run --farm NAME")
    # of the nodes with an unknown capacity, the one that was seen last is the likeliest to run
    first = _gateways_among(manager, found, wish) if "network" in whole.needs else set()
    return sorted(found, key=lambda node: (*_doubts(node), node.node_id not in first, 0 if node.known else -node.seen))


def _gateways_among(manager: Manager, nodes: Sequence[FoundNode], wish: Requirements) -> set[str]:
    """Return the gateways that fit a wish. On them, a reservation needs no second node, also for later names."""
    gateways = {node.node_id: node.gateway for node in nodes if node.gateway and is_online(node)}
    if not (gateways and (wished := wish.gateway.strip())):
        return {*gateways}
    with suppress(NotFound, InputError):  # the choice of the gateway reports it
        return {manager.nodes_resolve(name=wished).node_id} & gateways.keys()
    return {node_id for node_id, domain in gateways.items() if domain == wished.lower()}


def _doubts(node: FoundNode) -> tuple[bool, bool]:
    return is_silent(node), not node.known


def _fitting(nodes: Sequence[FoundNode], parts: Sequence[Part]) -> list[Place]:
    """Return the first node with room for each part, so that few nodes are used. The best nodes come first."""
    left, places = {node.node_id: _free(node) for node in nodes}, []
    for part in parts:
        able = [node for node in nodes if part.needs <= _offer_of(node)]
        able = able or [node for node in nodes if not node.known and part.needs <= _taken_by(node)]
        if not able:
            raise _no_offer(nodes, part)
        for _, alike in groupby(able, _doubts):
            if best := _best(_place(node, part, left[node.node_id]) for node in alike):
                break
        else:
            raise _no_room(able, part, Resources(*map(max, zip(*(left[node.node_id] for node in able), strict=True))))
        place, left[best[0].node.node_id] = best
        places.append(place)
    return places


def _best(tried: Iterator[tuple[Place, Resources]]) -> tuple[Place, Resources] | None:
    """Return the first place that has room, with what is left there. One that is slower is the last resort."""
    slower = None
    for place, rest in tried:
        if min(rest) >= 0 and not place.is_slower:
            return place, rest
        if min(rest) >= 0:
            slower = slower or (place, rest)
    return slower


def _place(node: FoundNode, part: Part, free: Resources) -> tuple[Place, Resources]:
    """Put a part on a node, and return what is left of its free room; that is negative if the part does not fit.

    Each disk is on SSD as far as that has room, the largest first.
    """
    left = free.minus(part.room).minus(_roots(node, part))
    types = {}
    for number, size in sorted(enumerate(part.disks), key=lambda each: -each[1]):
        types[number] = "HDD" if _has_no_ssd(node.total) or left.ssd < size <= left.hdd else "SSD"
        left = left.minus(Resources(**{types[number].lower(): size}))
    return Place(node, part, tuple(kind for _, kind in sorted(types.items()))), left


def _no_offer(nodes: Sequence[FoundNode], part: Part) -> Unavailable:
    missing = part.needs.difference(*map(_offer_of, nodes)) or part.needs
    may_run = any(part.needs <= _taken_by(node) for node in nodes)
    advice = "; if you know one that runs them without saying so, name it" * may_run
    return Unavailable(f"no node offers {_offers_in_words(missing)}{advice}", next_step="node list")


def _no_room(nodes: Sequence[FoundNode], part: Part, most: Resources) -> Unavailable:
    roots = min(sum(_roots(node, part)) for node in nodes)
    disk = part.room.hdd + part.room.ssd + sum(part.disks) + roots
    wanted = _in_words(part.room, f"{disk} GiB of disk") + " with the roots of containers" * bool(roots)
    disks = f"{most.ssd or most.hdd} GiB of disk"
    if (most.ssd or part.room.ssd) and (most.hdd or part.room.hdd):  # the kind matters
        disks = f"{most.ssd} GiB of SSD or {most.hdd} GiB of hard disk"
    message = f"no node has room for {wanted}; the most that any has left is {_in_words(most, disks)}"
    return Unavailable(message, next_step="node list")


def _free(node: FoundNode) -> Resources:
    if not node.known:
        return BOUNDLESS
    cores = node.free.cpu if node.free.millicores == NOT_SET else cores_of(node.free.millicores)
    return Resources(cores, node.free.memory, node.free.hdd, node.free.ssd)


def _roots(node: FoundNode, part: Part) -> Resources:
    """Return the room that the roots of a part's containers take on a node."""
    size = 0 if node.root_size == NOT_SET else node.root_size
    return root_resources(size * part.containers, node.total.ssd)


def _has_no_ssd(total: Resources) -> bool:
    """Tell whether a node has only hard disks."""
    return total.hdd > 0 and not total.ssd


def _found(manager: Manager, node_ids: Sequence[str]) -> list[FoundNode]:
    """Return some nodes. If a server leaves one out of a long list, nothing is known, and the registration decides."""
    farms = {manager.directory.get_node(node_id).farm_id for node_id in node_ids}
    found = {node.node_id: node for farm_id in farms for node in manager.nodes_find(farm_id=farm_id).nodes}
    unknown: dict[str, object] = {"kinds": OFFERS, "images": (), "features": (), "approved": True, "paused": False}
    unknown |= {"known": False, "total": BOUNDLESS, "root_size": 0}
    return [found.get(each, SimpleNamespace(node_id=each, **unknown)) for each in node_ids]


def _named(manager: Manager, names: Sequence[str], parts: Sequence[Part]) -> list[Place]:
    """Let the named nodes take turns. Refuse those that cannot run their parts."""
    if len(names) > len(parts):
        message = f"names {len(names)} nodes, but there is work for {len(parts)}; leave out the others"
        raise InputError(message, path="nodes")
    nodes = _found(manager, [str(manager.nodes_resolve(name=text).node_id) for text in names])
    for turn, (name, node) in enumerate(zip(names, nodes, strict=True)):
        if not node.approved:
            raise Unavailable(f"{name} is not approved by its farmer yet; name another one", path="nodes")
        if not _takes_orders(node):
            raise Unavailable(f"{name} gets no new orders, as its farmer paused it; name another one", path="nodes")
        if missing := _needs(parts[turn :: len(nodes)]) - _taken_by(node):
            raise Unavailable(f"{name} does not offer {_offers_in_words(missing)}", path="nodes")
    left, places = {node.node_id: _free(node) for node in nodes}, []
    for node, part in zip(cycle(nodes), parts, strict=False):
        place, left[node.node_id] = _place(node, part, left[node.node_id])
        places.append(place)
    return places


def _needs(parts: Iterable[Part]) -> set[str]:
    return {each for part in parts for each in part.needs}


def _takes_orders(node: FoundNode) -> bool:
    return bool(node.approved and not node.paused)


def _offer_of(node: FoundNode) -> frozenset[str]:
    """Return what a node offers, as in `OFFERS`. Nodes that do not say it run everything, from flists."""
    kinds = node.kinds or WorkloadKind.__members__
    offer = frozenset({*kinds, *(node.images or ("flist",)), *node.features})
    return offer - {"kubernetes"} if _has_no_ssd(node.total) else offer  # its machines are always on SSD


def _taken_by(node: FoundNode) -> frozenset[str]:
    """Return what the registration takes for a node: its offer, and all images if it does not say which it runs."""
    return _offer_of(node) | frozenset(() if node.images else IMAGES)


def _offers_in_words(offers: Iterable[str]) -> str:
    return " and ".join(OFFERS[each] for each in OFFERS if each in offers)


def _in_words(room: Resources, disks: str) -> str:
    return f"{room.cpu} core{'s' * (room.cpu != 1)}, {room.memory} MiB of memory and {disks}"
