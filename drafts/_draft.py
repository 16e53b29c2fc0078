"""Makes a reservation from what a customer wants: creates its network and workloads on the nodes that are chosen."""

from collections.abc import Iterator, Sequence
from itertools import chain, count
from secrets import token_hex, token_urlsafe
from typing import Any, NamedTuple, TypeAlias

from ..errors import InputError
from ..models.documents import NodeEntry
from ..rules import OPEN
from ._gateways import Gateways
from ._images import Logins, image_ports
from ._network import Network, make_network, sealed
from ._nodes import Manager, choose_nodes, remarks_on_places
from ._publishing import Defaults, Fields, publish
from ._requirements import Container, Requirements

_Places: TypeAlias = Iterator[tuple[NodeEntry, Sequence[str]]]
"""For each part of a wish, its node and the types of its disks."""


class Draft(NamedTuple):
    """A reservation before it is registered."""

    data: dict[str, Any]  # its workloads, for `complete`; a container has its names under ``publish``
    access: str  # the WireGuard configuration of the customer's computer; empty if it is not in the network
    remarks: list[str]  # what the customer has to know


def draft_of(manager: Manager, customer_tid: int, wish: Requirements, *, asks_registries: bool = False) -> Draft:
    """Make a reservation. It is refused if no node has room for a part of it, or no gateway takes a name.

    With ``asks_registries``, a name without a port gets that of its image.
    """
    places = choose_nodes(manager, wish, wish.parts())
    node_ids = list(dict.fromkeys(each.node.node_id for each in places))
    used = {node_id: manager.directory.get_node(node_id) for node_id in node_ids}
    nodes, network, remarks = list(used.values()), None, list[str]()
    named: list[Fields] = [
        {"node_id": place.node.node_id, "flist": each.image, "publish": each.publish}
        for each, place in zip(wish.containers, places, strict=False)
    ]
    if wish.has_network:
        defaults = Defaults(wish.network, image_ports(manager, Logins(), asks=asks_registries))
        network, remarks = connect(manager, customer_tid, node_ids, named, wish, defaults)
    password = token_urlsafe(15)
    data = _workloads(wish, ((used[each.node.node_id], each.types) for each in places), network, password)
    for container, own in zip(data.get("containers", ()), named, strict=True):
        container |= {"publish": own["publish"]} if "publish" in own else {}
    if wish.zdbs and any(sealed(node, "") for node in nodes):
        remarks.append(f"The password of the databases is {password}: keep it, it is shown only once.")
    names = manager.directory.names_of(node_ids)
    remarks = [*remarks_on_places(places, names), *(remarks if network else _lacking_keys(manager, nodes))]
    return Draft(data, network.access if network else "", remarks)


def connect(
    manager: Manager,
    tid: int,
    node_ids: Sequence[str],
    containers: Sequence[Fields],
    wish: Requirements,
    defaults: Defaults,
) -> tuple[Network, list[str]]:
    """Make a network over some nodes and the gateways that it needs, and fill in the names of its containers.

    Return it with what the customer has to know.
    """
    gateways = Gateways(manager, node_ids, wish.gateway)
    publish(containers, gateways, defaults)
    nodes = gateways.nodes()
    network = _network_for(manager, tid, nodes, wish, gateways.used)
    InputError.raise_if_any(
        each.problem(f"the gateway {gateways.name_of(each.gateway)} and its container's node cannot reach each other")
        for container in containers
        for each in container.get("publish", ())
        if each.gateway != container.get("node_id") and {each.gateway, container.get("node_id")} & {*network.apart}
    )
    remarks = _remarks_on(manager, nodes, network, with_access=wish.with_access)
    return network, [*_lacking_keys(manager, nodes), *gateways.remarks(), *remarks]


def _network_for(
    manager: Manager, tid: int, nodes: Sequence[NodeEntry], wish: Requirements, gateways: list[str]
) -> Network:
    """Make a network whose name and range differ from the customer's other networks, on ports that are free."""
    reservations = manager.reservation_list(customer_tid=tid, state=list(OPEN)).reservations
    others = [network for each in reservations for network in each.data_reservation.networks]
    taken = {network.name for network in others}
    names = chain([wish.network], (f"{wish.network}-{number}" for number in count(2)))
    name = next(each for each in names if each not in taken)
    ranges = [each.iprange for each in others]
    ports = {node.node_id: _ordered_ports(manager, node.node_id) for node in nodes}
    access: Fields = {"with_access": wish.with_access, "computer": wish.computer, "seed": wish.seed}
    return make_network(name, nodes, taken=ranges, ports=ports, gateways=gateways, **access)


def _ordered_ports(manager: Manager, node_id: str) -> set[int]:
    """Return the ports of a node that reservations hold, or take once they are signed. It reports only what runs."""
    return {
        resource.wireguard_listen_port
        for reservation in manager.reservation_list(node_id=node_id, state=list(OPEN)).reservations
        for network in reservation.data_reservation.networks
        for resource in network.network_resources
        if resource.node_id == node_id
    }


def _lacking_keys(manager: Manager, nodes: Sequence[NodeEntry]) -> Iterator[str]:
    if locked := [node.node_id for node in nodes if not sealed(node, "")]:
        yield f"No key of {_names(manager, locked)} is known: tunnels and secrets, which need one, are left out."


def _names(manager: Manager, node_ids: Sequence[str]) -> str:
    names = manager.directory.names_of(node_ids)
    return ", ".join(names.get(each, each) for each in node_ids)


def _remarks_on(manager: Manager, nodes: Sequence[NodeEntry], network: Network, *, with_access: bool) -> Iterator[str]:
    """Yield remarks on connections that the customer has to know."""
    if network.apart:
        apart = _names(manager, network.apart)
        yield f"The network does not connect {apart}: no node has a public address where the others can reach it."
    if with_access and not network.access and any(sealed(node, "") for node in nodes):
        yield "Your own computer is not in the network: none of its nodes has a public address."
    if network.private_endpoint:
        yield (
            f"Warning: your computer connects to the network at {network.private_endpoint}, a private address, so only "
            "from the node's own LAN. From elsewhere, its farmer has to forward the port and set a public address."
        )


def _workloads(
    wish: Requirements, places: _Places, network: Network | None, password: str
) -> dict[str, list[dict[str, Any]]]:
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


def _machines(wish: Requirements, places: _Places, network: Network) -> Iterator[dict[str, Any]]:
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
