"""Builds a draft from `Requirements`: chooses nodes, and creates the network and the workloads on them."""

from collections.abc import Iterator, Sequence
from itertools import chain, count
from secrets import token_hex, token_urlsafe
from typing import Any, NamedTuple, TypeAlias

from ...errors import InputError
from ...models.documents import NodeEntry
from ...models.manager import Manager
from ...rules import OPEN
from ..finishing._images import ImageSettings, Logins
from ..inputs._requirements import Container, Requirements
from ..inputs._types import Fields
from ._gateways import Gateways
from ._network import Network, make_network, sealed
from ._nodes import choose_nodes, placement_remarks
from ._sites import Defaults, publish

_Placements: TypeAlias = Iterator[tuple[NodeEntry, Sequence[str]]]
"""For each part of the requirements, its node and the disk types of its volumes."""


class Draft(NamedTuple):
    """A reservation before it is registered."""

    data: dict[str, Any]  # its workloads, for `complete`; a container has its names under ``publish``
    access: str  # the WireGuard configuration of the customer's computer; empty if it is not in the network
    remarks: list[str]  # notes and warnings for the customer


def draft_of(
    manager: Manager, customer_tid: int, requirements: Requirements, *, asks_registries: bool = False
) -> Draft:
    """Build a draft. Fail if no node has the capacity for a part, or no gateway can publish a name.

    With ``asks_registries``, a name without a port gets the port that its image exposes.
    """
    placements = choose_nodes(manager, requirements, requirements.parts())
    node_ids = list(dict.fromkeys(each.node.node_id for each in placements))
    used = {node_id: manager.directory.get_node(node_id) for node_id in node_ids}
    nodes = list(used.values())
    network = None
    remarks = list[str]()
    named: list[Fields] = [
        {"node_id": placement.node.node_id, "flist": each.image, "publish": each.publish}
        for each, placement in zip(requirements.containers, placements, strict=False)
    ]
    if requirements.has_network:
        defaults = Defaults(requirements.network, ImageSettings(manager, Logins(), asks=asks_registries).find_ports)
        network, remarks = connect(manager, customer_tid, node_ids, named, requirements, defaults)
    password = token_urlsafe(15)
    data = _workloads(requirements, ((used[each.node.node_id], each.types) for each in placements), network, password)
    for container, own in zip(data.get("containers", ()), named, strict=True):
        container |= {"publish": own["publish"]} if "publish" in own else {}
    if requirements.zdbs and any(sealed(node, "") for node in nodes):
        remarks.append(f"The password of the databases is {password}: keep it, it is shown only once.")
    names = manager.directory.names_of(node_ids)
    remarks = [*placement_remarks(placements, names), *(remarks if network else _lacking_keys(manager, nodes))]
    return Draft(data, network.access if network else "", remarks)


def connect(
    manager: Manager,
    tid: int,
    node_ids: Sequence[str],
    containers: Sequence[Fields],
    requirements: Requirements,
    defaults: Defaults,
) -> tuple[Network, list[str]]:
    """Create a network over some nodes and the gateways they need, and resolve the public names of its containers.

    Return the network, and remarks for the customer.
    """
    gateways = Gateways(manager, node_ids, requirements.gateway)
    publish(containers, gateways, defaults)
    nodes = gateways.nodes()
    network = _network_for(manager, tid, nodes, requirements, gateways.used)
    InputError.raise_if_any(
        each.problem(f"the gateway {gateways.name_of(each.gateway)} and its container's node cannot reach each other")
        for container in containers
        for each in container.get("publish", ())
        if each.gateway != container.get("node_id") and {each.gateway, container.get("node_id")} & {*network.apart}
    )
    remarks = _remarks_on(manager, nodes, network, with_access=requirements.with_access)
    return network, [*_lacking_keys(manager, nodes), *gateways.remarks(), *remarks]


def _network_for(
    manager: Manager, tid: int, nodes: Sequence[NodeEntry], requirements: Requirements, gateways: list[str]
) -> Network:
    """Create a network with free ports, whose name and CIDR differ from the customer's other networks."""
    reservations = manager.reservation_list(customer_tid=tid, state=list(OPEN)).reservations
    others = [network for each in reservations for network in each.data_reservation.networks]
    taken = {network.name for network in others}
    names = chain([requirements.network], (f"{requirements.network}-{number}" for number in count(2)))
    name = next(each for each in names if each not in taken)
    ranges = [each.iprange for each in others]
    ports = {node.node_id: _ordered_ports(manager, node.node_id) for node in nodes}
    access: Fields = {
        "with_access": requirements.with_access,
        "computer": requirements.computer,
        "seed": requirements.seed,
    }
    return make_network(name, nodes, taken=ranges, ports=ports, gateways=gateways, **access)


def _ordered_ports(manager: Manager, node_id: str) -> set[int]:
    """Return the WireGuard ports of all open reservations on a node. The node itself reports only those in use."""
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
    """Yield warnings about missing connectivity."""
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
    requirements: Requirements, placements: _Placements, network: Network | None, password: str
) -> dict[str, list[dict[str, Any]]]:
    """Return the workloads as the fields of ``data_reservation``, on a node for each part.

    Only mounted volumes have ids, from 1 on; the other workloads get theirs from `complete`.
    """
    made: dict[str, list[dict[str, Any]]] = {"containers": [], "volumes": [], "zdbs": []}
    if network:
        made["containers"] = [
            _container(each, *next(placements), network, made["volumes"]) for each in requirements.containers
        ]
    for size, (node, types) in zip(requirements.disks, placements, strict=False):
        made["volumes"].append({"node_id": node.node_id, "size": size, "type": types[0]})
    for size, (node, types) in zip(requirements.zdbs, placements, strict=False):
        kind = {"disk_type": types[0].lower(), "mode": "user"}
        made["zdbs"].append({"node_id": node.node_id, "size": size, **kind, "password": sealed(node, password)})
    if network:
        made |= {"kubernetes": list(_machines(requirements, placements, network)), "networks": [network.fields]}
    return {kind: found for kind, found in made.items() if found}


def _container(
    requirements: Container, node: NodeEntry, types: Sequence[str], network: Network, volumes: list[dict[str, Any]]
) -> dict[str, Any]:
    """Return a container, and append its volumes to ``volumes``."""
    mounts = []
    for (size, mountpoint), kind in zip(requirements.mounts, types, strict=True):
        volumes.append({"workload_id": len(volumes) + 1, "node_id": node.node_id, "size": size, "type": kind})
        mounts.append({"volume_id": f"-{len(volumes)}", "mountpoint": mountpoint})
    hidden = {name: sealed(node, value) for name, value in requirements.secret_environment.items()}
    return {
        "node_id": node.node_id,
        "flist": requirements.image,
        "entrypoint": "",
        "interactive": False,
        "environment": dict(requirements.environment),
        "secret_environment": {name: value for name, value in hidden.items() if value},
        "capacity": {"cpu": requirements.cpu, "memory": requirements.memory},
        **({"volumes": mounts} if mounts else {}),
        "network_connection": [{"network_id": network.fields["name"], "ipaddress": network.next_address(node.node_id)}],
    }


def _machines(requirements: Requirements, placements: _Placements, network: Network) -> Iterator[dict[str, Any]]:
    """Yield the machines of a cluster: a master, and workers that join it."""
    secret = token_hex(16)
    masters = list[str]()
    for node, _ in placements:
        address = network.next_address(node.node_id)
        yield {
            "node_id": node.node_id,
            "size": 1,
            "network_id": network.fields["name"],
            "ipaddress": address,
            "cluster_secret": sealed(node, secret),
            "master_ips": [*masters],
            "ssh_keys": list(requirements.ssh_keys),
        }
        masters = masters or [address]
