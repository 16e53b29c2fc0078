"""Makes a reservation from what a customer wants: chooses nodes, and creates the network and workloads."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain, count, cycle, islice
from secrets import token_hex, token_urlsafe
from shlex import quote
from typing import TYPE_CHECKING, Any, NamedTuple, TypeAlias

from ..errors import InputError, NotFound, Unavailable
from ..rules import Room
from ._network import Network, make_network, sealed
from ._wish import FLIST, IMAGE, Container, Part, Wish

if TYPE_CHECKING:
    from ..directory import NodeEntry

Manager: TypeAlias = Any
"""A workload manager, a client, or another object with the calls as methods and the ``directory``."""

BOUNDLESS = Room(*[2**60] * len(Room._fields))
ALIVE = ["create", "sign", "pay", "deploy", "delete"]
"""The states of reservations whose networks exist or will exist."""
SILENT = 86400
OFFERS = {
    "container": "containers",
    "volume": "disks",
    "network": "networks",
    "zdb": "0-db namespaces",
    "kubernetes": "kubernetes machines",
    "docker": f"images such as {IMAGE}",
    "flist": "flists",
}
"""What a node can offer: kinds of workloads, and forms of images, each with its name in messages."""


class Draft(NamedTuple):
    """A reservation before it is registered."""

    data: dict[str, Any]  # its workloads, as fields of ``data_reservation``
    access: str  # the WireGuard configuration of the customer's computer; empty if it is not in the network
    remarks: list[str]  # what the customer has to know


def draft_of(manager: Manager, customer_tid: int, wish: Wish) -> Draft:
    """Make a reservation. It is refused if no node has room for a part of it."""
    places, _ = _places(manager, wish)
    entries = {node_id: manager.directory.get_node(node_id) for node_id in dict.fromkeys(places)}
    nodes, used = [entries[node_id] for node_id in places], list(entries.values())
    network = _network_for(manager, customer_tid, used, wish) if wish.has_network else None
    password = token_urlsafe(15)
    data = _workloads(wish, iter(nodes), network, password)
    names = manager.directory.names_of([node.node_id for node in used])
    remarks = _remarks(used, network, names, password if wish.zdbs else "", with_access=wish.with_access)
    return Draft(data, network.access if network else "", list(remarks))


def default_image(manager: Manager, wish: Wish) -> str:
    """Return an image to suggest for the first container: one that the node takes that has room for it."""
    places, offers = _places(manager, wish)
    return IMAGE if "docker" in offers[places[0]] else FLIST


def farms_with_room(manager: Manager, wish: Wish) -> dict[int, list[Any]]:
    """Return the nodes for the parts of a reservation, as `nodes_find` has them, at each farm that can run them all.

    Nodes that the customer names can be of several farms; they are listed by the first one.

    Raises:
        Unavailable: the nodes of all farms together cannot run them.
    """
    farms, parts = defaultdict[int, dict[str, Any]](dict), wish.parts()
    if wish.nodes:
        named = [manager.directory.get_node(node_id) for node_id in _places(manager, wish)[0]]
        return {named[0].farm_id: named}
    found = _candidates(manager, wish, parts)
    for node in found:
        farms[node.farm_id][node.node_id] = node
    able = {}
    for farm_id, nodes in farms.items():
        with suppress(Unavailable):
            able[farm_id] = [nodes[node_id] for node_id in _fitting(nodes.values(), parts)[0]]
    if not able:
        _fitting(found, parts)  # raises the error that says what is missing
    return {farm_id: nodes for farm_id, nodes in able.items() if not any(map(is_silent, nodes))} or able


def is_silent(node: Any) -> bool:  # noqa: ANN401 - an object of a generated type
    """Tell whether a node that was found did not report for a day, and is probably gone."""
    return bool(time.time() - node.seen > SILENT)


def _places(manager: Manager, wish: Wish) -> tuple[list[str], dict[str, frozenset[str]]]:
    """Return the id of a node for each part, and what the nodes offer."""
    parts = wish.parts()
    if wish.nodes:
        return _named_places(manager, wish.nodes, parts)
    return _fitting(_candidates(manager, wish, parts), parts)


def _candidates(manager: Manager, wish: Wish, parts: Sequence[Part]) -> list[Any]:
    """Return nodes that may have room, the best first: for all parts, or else for some of them."""
    needs = frozenset[str]().union(*(part.needs for part in parts))
    together = Room(*map(sum, zip(*(part.room for part in parts), strict=True)))
    found = [
        node
        for node in manager.nodes_find(country=wish.country, farm_id=wish.farm_id, **together._asdict()).nodes
        if _takes_orders(node) and needs <= _offer_of(node) and not is_silent(node)
    ]
    if not (found and found[0].known):  # several together may have room
        everywhere = manager.nodes_find(country=wish.country, farm_id=wish.farm_id).nodes
        found = list(filter(_takes_orders, everywhere))
        if not found:
            where = f" in {wish.country}" if wish.country else ""
            if everywhere:
                why = "is approved: its farmer does it with workloadmanager node approve NODE"
                if any(getattr(node, "approved", True) for node in everywhere):
                    why = "gets new orders: farmers paused them, as for a repair; try again later"
                raise Unavailable(f"no node{where} {why}")
            raise NotFound(f"there is no node{where} yet", next_step="node run --farm NAME")
    # of the nodes with an unknown capacity, the one that was seen last is the likeliest to run
    return sorted(found, key=lambda node: (is_silent(node), not node.known, 0 if node.known else -node.seen))


def _fitting(nodes: Iterable[Any], parts: Sequence[Part]) -> tuple[list[str], dict[str, frozenset[str]]]:
    """Return the id of a node for each part, and what the nodes offer."""
    offers = {node.node_id: _offer_of(node) for node in nodes}
    free = {
        node.node_id: Room(*[getattr(node.free, name) for name in Room._fields]) if node.known else BOUNDLESS
        for node in nodes
    }
    return find_places(parts, free, offers), offers


def _named_places(
    manager: Manager, names: Sequence[str], parts: Sequence[Part]
) -> tuple[list[str], dict[str, frozenset[str]]]:
    """Let the named nodes take turns. Refuse those that cannot run their parts."""
    if len(names) > len(parts):
        message = f"names {len(names)} nodes, but there is work for {len(parts)}; leave out the others"
        raise InputError(message, path="nodes")
    node_ids = [str(manager.nodes_resolve(name=text).node_id) for text in names]
    farms = {manager.directory.get_node(node_id).farm_id for node_id in node_ids}
    found = {node.node_id: node for farm_id in farms for node in manager.nodes_find(farm_id=farm_id).nodes}
    offers = {node_id: _offer_of(found.get(node_id)) for node_id in node_ids}
    places = list(islice(cycle(node_ids), len(parts)))
    for node_id, name in zip(node_ids, names, strict=True):
        if not getattr(found.get(node_id), "approved", True):
            message = f"{name} is not approved: its farmer does it with workloadmanager node approve {quote(name)}"
            raise Unavailable(message, path="nodes")
        if not _takes_orders(found.get(node_id)):
            raise Unavailable(f"{name} gets no new orders, as its farmer paused it; name another one", path="nodes")
        needs = frozenset[str]().union(
            *(part.needs for part, place in zip(parts, places, strict=True) if place == node_id)
        )
        if missing := needs - offers[node_id]:
            raise Unavailable(f"{name} does not offer {_offers_in_words(missing)}", path="nodes")
    return places, offers


def _takes_orders(node: Any) -> bool:  # noqa: ANN401 - an object of a generated type
    """Tell whether a node gets orders. Earlier servers do not know of approval, pauses or offers."""
    return getattr(node, "approved", True) and not getattr(node, "paused", False)


def _offer_of(node: Any) -> frozenset[str]:  # noqa: ANN401 - as above
    """Return what a node offers, as in `OFFERS`. Nodes that do not say it run everything, from flists.

    Of a node that a server leaves out of a long list, this is unknown, and the registration decides.
    """
    if node is None:
        return frozenset(OFFERS)
    kinds = getattr(node, "kinds", ()) or OFFERS.keys() - {"docker", "flist"}
    return frozenset({*kinds, *(getattr(node, "images", ()) or ("flist",))})


def _offers_in_words(offers: Iterable[str]) -> str:
    return " and ".join(OFFERS[each] for each in OFFERS if each in offers)


def find_places(parts: Sequence[Part], free: Mapping[str, Room], offers: Mapping[str, frozenset[str]]) -> list[str]:
    """Return the first node with room for each part, so that few nodes are used. The best nodes come first."""
    left, places = dict(free), []
    for part in parts:
        able = {node_id: room for node_id, room in left.items() if part.needs <= offers[node_id]}
        if not able:
            missing = part.needs.difference(*offers.values()) or part.needs
            raise Unavailable(f"no node offers {_offers_in_words(missing)}", next_step="node list")
        place = next((node_id for node_id, room in able.items() if min(room.minus(part.room)) >= 0), None)
        if place is None:
            most = Room(*map(max, zip(*able.values(), strict=True)))
            raise Unavailable(
                f"no node has room for {_in_words(part.room)}; the most that any has left is {_in_words(most)}",
                next_step="node list",
            )
        left[place] = left[place].minus(part.room)
        places.append(place)
    return places


def _in_words(room: Room) -> str:
    return f"{room.cpu} cores, {room.memory} MiB of memory and {room.ssd} GiB of SSD"


def _network_for(manager: Manager, tid: int, nodes: Sequence[NodeEntry], wish: Wish) -> Network:
    """Make a network whose name and range differ from the customer's other networks."""
    reservations = manager.reservation_list(customer_tid=tid, state=ALIVE).reservations
    others = [network for each in reservations for network in each.data_reservation.networks]
    taken = {network.name for network in others}
    names = chain([wish.network], (f"{wish.network}-{number}" for number in count(2)))
    name = next(each for each in names if each not in taken)
    ranges = [each.iprange for each in others]
    return make_network(name, nodes, taken=ranges, with_access=wish.with_access, computer=wish.computer)


def _remarks(
    nodes: Sequence[NodeEntry], network: Network | None, names: Mapping[str, str], password: str, *, with_access: bool
) -> Iterator[str]:
    """Yield remarks on secrets and connections that the customer has to know."""
    locked = [names.get(node.node_id, node.node_id) for node in nodes if not sealed(node, "")]
    if locked:
        yield f"No key of {', '.join(locked)} is known: tunnels and secrets, which need one, are left out."
    if password and len(locked) < len(nodes):
        yield f"The password of the databases is {password}: keep it, it is shown only once."
    if network and network.apart:
        apart = ", ".join(names.get(node_id, node_id) for node_id in network.apart)
        yield f"The network does not connect {apart}: no node has a public address where the others can reach it."
    if with_access and network and not network.access and len(locked) < len(nodes):
        yield "Your own computer is not in the network: none of its nodes has a public address."


def _workloads(
    wish: Wish, nodes: Iterator[NodeEntry], network: Network | None, password: str
) -> dict[str, list[dict[str, Any]]]:
    """Return the workloads as the fields of ``data_reservation``, on a node for each part.

    Only mounted volumes have ids, from 1 on; the other workloads get theirs from `complete`.
    """
    made: dict[str, list[dict[str, Any]]] = {"containers": [], "volumes": [], "zdbs": []}
    if network:
        made["containers"] = [_container(each, next(nodes), network, made["volumes"]) for each in wish.containers]
    made["volumes"] += [_disk(next(nodes), size) for size in wish.disks]
    for size in wish.zdbs:
        node, kind = next(nodes), {"disk_type": "ssd", "mode": "user"}
        made["zdbs"].append({"node_id": node.node_id, "size": size, **kind, "password": sealed(node, password)})
    if network:
        made |= {"kubernetes": list(_machines(wish, nodes, network)), "networks": [network.fields]}
    return {kind: found for kind, found in made.items() if found}


def _container(wish: Container, node: NodeEntry, network: Network, volumes: list[dict[str, Any]]) -> dict[str, Any]:
    """Return a container, and add its disks to the volumes."""
    mounts = []
    for size, mountpoint in wish.mounts:
        volumes.append({"workload_id": len(volumes) + 1, **_disk(node, size)})
        mounts.append({"volume_id": f"-{len(volumes)}", "mountpoint": mountpoint})
    hidden = {name: sealed(node, value) for name, value in wish.secret_environment.items()}
    return {
        "node_id": node.node_id,
        "flist": wish.image,
        "entrypoint": "",
        "interactive": False,
        "environment": dict(wish.environment),
        "secret_environment": {name: value for name, value in hidden.items() if value},
        "capacity": {"cpu": wish.cpu, "memory": wish.memory},
        **({"volumes": mounts} if mounts else {}),
        "network_connection": [{"network_id": network.fields["name"], "ipaddress": network.next_address(node.node_id)}],
    }


def _disk(node: NodeEntry, size: int) -> dict[str, Any]:
    return {"node_id": node.node_id, "size": size, "type": "SSD"}


def _machines(wish: Wish, nodes: Iterator[NodeEntry], network: Network) -> Iterator[dict[str, Any]]:
    """Yield the machines of a cluster: a master, and workers that join it."""
    secret, masters = token_hex(16), list[str]()
    for node in nodes:
        address = network.next_address(node.node_id)
        yield {
            "node_id": node.node_id,
            "size": 1,
            "network_id": network.fields["name"],
            "ipaddress": address,
            "cluster_secret": sealed(node, secret),
            "master_ips": [*masters],
            "ssh_keys": list(wish.ssh_keys),
        }
        masters = masters or [address]
