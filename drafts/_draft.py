"""Makes a reservation from what a customer wants: creates its network and workloads on the nodes that are chosen."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain, count
from secrets import token_hex, token_urlsafe
from typing import Any, NamedTuple, TypeAlias

from ..models.documents import NodeEntry
from ..rules import OPEN
from ._network import Network, make_network, sealed
from ._nodes import Manager, choose_nodes, remarks_on_places
from ._wish import Container, Wish

_Places: TypeAlias = Iterator[tuple[NodeEntry, Sequence[str]]]
"""For each part of a wish, its node and the types of its disks."""


class Draft(NamedTuple):
    """A reservation before it is registered."""

    data: dict[str, Any]  # its workloads, as fields of ``data_reservation``
    access: str  # the WireGuard configuration of the customer's computer; empty if it is not in the network
    remarks: list[str]  # what the customer has to know


def draft_of(manager: Manager, customer_tid: int, wish: Wish) -> Draft:
    """Make a reservation. It is refused if no node has room for a part of it."""
    places = choose_nodes(manager, wish, wish.parts())
    node_ids = list(dict.fromkeys(each.node.node_id for each in places))
    used = {node_id: manager.directory.get_node(node_id) for node_id in node_ids}
    nodes = list(used.values())
    network = network_for(manager, customer_tid, nodes, wish) if wish.has_network else None
    password = token_urlsafe(15)
    data = _workloads(wish, ((used[each.node.node_id], each.types) for each in places), network, password)
    names = manager.directory.names_of(node_ids)
    remarks = remarks_on(nodes, network, names, password if wish.zdbs else "", with_access=wish.with_access)
    return Draft(data, network.access if network else "", [*remarks_on_places(places, names), *remarks])


def network_for(manager: Manager, tid: int, nodes: Sequence[NodeEntry], wish: Wish) -> Network:
    """Make a network whose name and range differ from the customer's other networks, on ports that are free."""
    reservations = manager.reservation_list(customer_tid=tid, state=list(OPEN)).reservations
    others = [network for each in reservations for network in each.data_reservation.networks]
    taken = {network.name for network in others}
    names = chain([wish.network], (f"{wish.network}-{number}" for number in count(2)))
    name = next(each for each in names if each not in taken)
    ranges = [each.iprange for each in others]
    ports = {node.node_id: _ordered_ports(manager, node.node_id) for node in nodes}
    return make_network(
        name, nodes, taken=ranges, ports=ports, with_access=wish.with_access, computer=wish.computer, seed=wish.seed
    )


def _ordered_ports(manager: Manager, node_id: str) -> set[int]:
    """Return the ports of a node that reservations hold, or take once they are signed. It reports only what runs."""
    return {
        resource.wireguard_listen_port
        for reservation in manager.reservation_list(node_id=node_id, state=list(OPEN)).reservations
        for network in reservation.data_reservation.networks
        for resource in network.network_resources
        if resource.node_id == node_id
    }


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


def _workloads(wish: Wish, places: _Places, network: Network | None, password: str) -> dict[str, list[dict[str, Any]]]:
    """Return the workloads as the fields of ``data_reservation``, on a node for each part.

    Only mounted volumes have ids, from 1 on; the other workloads get theirs from `complete`.
    """
    made: dict[str, list[dict[str, Any]]] = {"containers": [], "volumes": [], "zdbs": []}
    if network:
        made["containers"] = [_container(each, *next(places), network, made["volumes"]) for each in wish.containers]
    for size, (node, types) in zip(wish.disks, places, strict=False):
        made["volumes"].append({"node_id": node.node_id, "size": size, "type": types[0]})
    for size, (node, types) in zip(wish.zdbs, places, strict=False):
        kind = {"disk_type": types[0].lower(), "mode": "user"}
        made["zdbs"].append({"node_id": node.node_id, "size": size, **kind, "password": sealed(node, password)})
    if network:
        made |= {"kubernetes": list(_machines(wish, places, network)), "networks": [network.fields]}
    return {kind: found for kind, found in made.items() if found}


def _container(
    wish: Container, node: NodeEntry, types: Sequence[str], network: Network, volumes: list[dict[str, Any]]
) -> dict[str, Any]:
    """Return a container, and add its disks to the volumes."""
    mounts = []
    for (size, mountpoint), kind in zip(wish.mounts, types, strict=True):
        volumes.append({"workload_id": len(volumes) + 1, "node_id": node.node_id, "size": size, "type": kind})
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


def _machines(wish: Wish, places: _Places, network: Network) -> Iterator[dict[str, Any]]:
    """Yield the machines of a cluster: a master, and workers that join it."""
    secret, masters = token_hex(16), list[str]()
    for node, _ in places:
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
