"""Makes a reservation from what a customer wants: chooses nodes, and creates the network and workloads."""

import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import reduce
from itertools import chain, count, cycle, islice
from secrets import token_hex, token_urlsafe
from shlex import quote
from types import SimpleNamespace
from typing import Any, NamedTuple, TypeAlias

from ..errors import InputError, NotFound, Unavailable
from ..models.documents import NodeEntry
from ..rules import OPEN, Room, WorkloadKind, cores_of, total_of
from ..schema import NOT_SET
from ._network import Network, make_network, sealed
from ._wish import FLIST, IMAGE, Container, Part, Wish

Manager: TypeAlias = Any
"""A workload manager, a client, or another object with the calls as methods and the ``directory``."""
FoundNode: TypeAlias = Any
"""A node as `nodes_find` returns it. What earlier servers do not tell has its default."""

BOUNDLESS = Room(*[2**60] * len(Room._fields))
SILENT = 86400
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
}
"""What a node can offer: kinds of workloads, forms of images and features, each with its name in messages."""


class Draft(NamedTuple):
    """A reservation before it is registered."""

    data: dict[str, Any]  # its workloads, as fields of ``data_reservation``
    access: str  # the WireGuard configuration of the customer's computer; empty if it is not in the network
    remarks: list[str]  # what the customer has to know


def draft_of(manager: Manager, customer_tid: int, wish: Wish) -> Draft:
    """Make a reservation. It is refused if no node has room for a part of it."""
    places = [node.node_id for node in choose_nodes(manager, wish, wish.parts())]
    entries = {node_id: manager.directory.get_node(node_id) for node_id in dict.fromkeys(places)}
    used = list(entries.values())
    network = network_for(manager, customer_tid, used, wish) if wish.has_network else None
    password = token_urlsafe(15)
    data = _workloads(wish, (entries[node_id] for node_id in places), network, password)
    names = manager.directory.names_of(list(entries))
    remarks = remarks_on(used, network, names, password if wish.zdbs else "", with_access=wish.with_access)
    return Draft(data, network.access if network else "", list(remarks))


def default_image(manager: Manager, wish: Wish) -> str:
    """Return an image to suggest for the first container: one that the node takes that has room for it."""
    return IMAGE if "docker" in _offer_of(choose_nodes(manager, wish, wish.parts())[0]) else FLIST


def farms_with_room(manager: Manager, wish: Wish) -> dict[int, list[tuple[FoundNode, Room]]]:
    """Return a node for each part of a reservation, with the room that it takes there, at each farm that can run all.

    The farm 0 stands for nodes that the customer names, and for those of several farms if no farm can run it alone.

    Raises:
        Unavailable: the nodes of all farms together cannot run them.
    """
    farms, parts, able = defaultdict[int, list[FoundNode]](list), wish.parts(), {}
    for node in () if wish.nodes else _candidates(manager, wish, parts):
        farms[node.farm_id].append(node)
    for farm_id, nodes in farms.items():
        with suppress(Unavailable):
            able[farm_id] = _fitting(nodes, parts)
    alive = {farm_id: nodes for farm_id, nodes in able.items() if not any(map(is_silent, nodes))}
    return {
        farm_id: [(node, _on_disks_of(node, part.room)) for node, part in zip(nodes, parts, strict=True)]
        for farm_id, nodes in (alive or able or {0: choose_nodes(manager, wish, wish.parts())}).items()
    }


def is_silent(node: FoundNode) -> bool:
    """Tell whether a node did not report for a day, and is probably gone."""
    return bool(time.time() - node.seen > SILENT)


def choose_nodes(manager: Manager, wish: Wish, parts: Sequence[Part]) -> list[FoundNode]:
    """Return a node for each part, where the wish wants them."""
    return _named(manager, wish.nodes, parts) if wish.nodes else _fitting(_candidates(manager, wish, parts), parts)


def _candidates(manager: Manager, wish: Wish, parts: Sequence[Part]) -> list[FoundNode]:
    """Return nodes that may have room, the best first: for all parts, or else for some of them."""
    room, containers = reduce(Room.plus, (part.room for part in parts)), sum(part.containers for part in parts)
    whole, least = Part(room, frozenset(_needs(parts)), containers), room._replace(cpu=int(room.cpu))
    found = [
        node
        for node in manager.nodes_find(country=wish.country, farm_id=wish.farm_id, **least._asdict()).nodes
        if _takes_orders(node) and whole.needs <= _offer_of(node) and not is_silent(node)
        if min(_free(node).minus(_taken(node, whole))) >= 0
    ]
    if not (found and found[0].known):  # several together may have room
        everywhere = manager.nodes_find(country=wish.country, farm_id=wish.farm_id).nodes
        found = list(filter(_takes_orders, everywhere))
        if not found:
            where = f" in {wish.country}" if wish.country else ""
            if everywhere:
                why = "is approved: its farmer does it with workloadmanager node approve NODE"
                if any(node.approved for node in everywhere):
                    why = "gets new orders: farmers paused them, as for a repair; try again later"
                raise Unavailable(f"no node{where} {why}")
            raise NotFound(f"there is no node{where} yet", next_step="node run --farm NAME")
    # of the nodes with an unknown capacity, the one that was seen last is the likeliest to run
    return sorted(found, key=lambda node: (is_silent(node), not node.known, 0 if node.known else -node.seen))


def _fitting(nodes: Sequence[FoundNode], parts: Sequence[Part]) -> list[FoundNode]:
    """Return the first node with room for each part, so that few nodes are used. The best nodes come first."""
    offers, left, places = [_offer_of(node) for node in nodes], [_free(node) for node in nodes], []
    for part in parts:
        able = {number: room for number, room in enumerate(left) if part.needs <= offers[number]}
        if not able:
            missing = part.needs.difference(*offers) or part.needs
            raise Unavailable(f"no node offers {_offers_in_words(missing)}", next_step="node list")
        after = ((number, room.minus(_taken(nodes[number], part))) for number, room in able.items())
        first, rest = next(((number, room) for number, room in after if min(room) >= 0), (None, Room()))
        if first is None:
            most = Room(*map(max, zip(*able.values(), strict=True)))
            least = min(_taken(nodes[number], part) for number in able)
            wanted = _in_words(least) + " with the roots of containers" * (least != part.room)
            raise Unavailable(
                f"no node has room for {wanted}; the most that any has left is {_in_words(most)}",
                next_step="node list",
            )
        left[first] = rest
        places.append(nodes[first])
    return places


def _free(node: FoundNode) -> Room:
    """Return the free room of a node. Its disks count as SSD, as those of a `Part` do."""
    disk = node.free.hdd if _has_no_ssd(node.total) else node.free.ssd
    cores = node.free.cpu if node.free.millicores == NOT_SET else cores_of(node.free.millicores)
    return Room(cores, node.free.memory, ssd=disk) if node.known else BOUNDLESS


def _taken(node: FoundNode, part: Part) -> Room:
    """Return the room that a part takes on a node, with the roots of its containers."""
    return part.room.plus(Room(ssd=0 if node.root_size == NOT_SET else node.root_size), part.containers)


def _has_no_ssd(total: Room) -> bool:
    """Tell whether a node has only hard disks. Other nodes get all disks of an order on SSD."""
    return total.hdd > 0 and not total.ssd


def _on_disks_of(node: FoundNode, room: Room) -> Room:
    return room._replace(hdd=room.ssd, ssd=0) if _has_no_ssd(node.total) else room


def _named(manager: Manager, names: Sequence[str], parts: Sequence[Part]) -> list[FoundNode]:
    """Let the named nodes take turns. Refuse those that cannot run their parts."""
    if len(names) > len(parts):
        message = f"names {len(names)} nodes, but there is work for {len(parts)}; leave out the others"
        raise InputError(message, path="nodes")
    node_ids = [str(manager.nodes_resolve(name=text).node_id) for text in names]
    farms = {manager.directory.get_node(node_id).farm_id for node_id in node_ids}
    found = {node.node_id: node for farm_id in farms for node in manager.nodes_find(farm_id=farm_id).nodes}
    # If a server leaves a node out of a long list, its offer is unknown, and the registration decides.
    unknown = {"kinds": OFFERS, "images": (), "features": (), "total": BOUNDLESS, "approved": True, "paused": False}
    nodes = [found.get(each, SimpleNamespace(node_id=each, **unknown)) for each in node_ids]
    for turn, (name, node) in enumerate(zip(names, nodes, strict=True)):
        if not node.approved:
            message = f"{name} is not approved: its farmer does it with workloadmanager node approve {quote(name)}"
            raise Unavailable(message, path="nodes")
        if not _takes_orders(node):
            raise Unavailable(f"{name} gets no new orders, as its farmer paused it; name another one", path="nodes")
        if missing := _needs(parts[turn :: len(nodes)]) - _offer_of(node):
            raise Unavailable(f"{name} does not offer {_offers_in_words(missing)}", path="nodes")
    return list(islice(cycle(nodes), len(parts)))


def _needs(parts: Iterable[Part]) -> set[str]:
    return {each for part in parts for each in part.needs}


def _takes_orders(node: FoundNode) -> bool:
    return bool(node.approved and not node.paused)


def _offer_of(node: FoundNode) -> frozenset[str]:
    """Return what a node offers, as in `OFFERS`. Nodes that do not say it run everything, from flists."""
    kinds = node.kinds or WorkloadKind.__members__
    offer = frozenset({*kinds, *(node.images or ("flist",)), *node.features})
    return offer - {"kubernetes"} if _has_no_ssd(node.total) else offer  # its machines are always on SSD


def _offers_in_words(offers: Iterable[str]) -> str:
    return " and ".join(OFFERS[each] for each in OFFERS if each in offers)


def _in_words(room: Room) -> str:
    return f"{room.cpu} core{'s' * (room.cpu != 1)}, {room.memory} MiB of memory and {room.ssd} GiB of disk"


def network_for(manager: Manager, tid: int, nodes: Sequence[NodeEntry], wish: Wish) -> Network:
    """Make a network whose name and range differ from the customer's other networks."""
    reservations = manager.reservation_list(customer_tid=tid, state=list(OPEN)).reservations
    others = [network for each in reservations for network in each.data_reservation.networks]
    taken = {network.name for network in others}
    names = chain([wish.network], (f"{wish.network}-{number}" for number in count(2)))
    name = next(each for each in names if each not in taken)
    ranges = [each.iprange for each in others]
    return make_network(name, nodes, taken=ranges, with_access=wish.with_access, computer=wish.computer)


def remarks_on(
    nodes: Sequence[NodeEntry],
    network: Network | None,
    names: Mapping[str, str],
    password: str = "",
    *,
    with_access: bool,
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
    if network and network.private_endpoint:
        yield (
            f"Warning: your computer connects to the network at {network.private_endpoint}, a private address, so only "
            "from the node's own LAN. From elsewhere, its farmer has to forward the port and set a public address."
        )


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
        node = next(nodes)
        kind = {"disk_type": disk_type(node).lower(), "mode": "user"}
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
    return {"node_id": node.node_id, "size": size, "type": disk_type(node)}


def disk_type(node: NodeEntry) -> str:
    return "HDD" if _has_no_ssd(total_of(node.total_resources)) else "SSD"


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
