"""Creates the network of a new reservation over its nodes and gateways."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, count
from typing import Any

from ...errors import InputError, as_warning
from ...models.documents import NodeEntry
from ...models.manager import Manager
from ..inputs._requirements import Requirements
from ..inputs._types import Fields
from ._gateways import Gateways
from ._network import Network, make_network, sealed
from ._sites import SiteDefaults, publish


def connect(
    manager: Manager,
    tid: int,
    node_ids: Sequence[str],
    containers: Sequence[Fields],
    requirements: Requirements,
    defaults: SiteDefaults,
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
    return network, [
        *_lacking_keys(manager, nodes),
        *gateways.remarks(),
        *remarks,
        *describe_relay(manager, tid, network.fields, containers),
    ]


def describe_relay(
    manager: Manager, tid: int, network: Mapping[str, Any], containers: Iterable[Mapping[str, Any]]
) -> list[str]:
    """Return a remark if another farmer's gateway relays the customer's devices, and so can use their addresses."""
    hub, *others = network["network_resources"]
    hosts = {container.get("node_id") for container in containers}
    node_keys = {resource["wireguard_public_key"] for resource in (hub, *others)}
    devices = {peer["public_key"] for peer in hub["peers"]} - node_keys
    relayed = [
        each for each in others if each["node_id"] in hosts and devices - {p["public_key"] for p in each["peers"]}
    ]
    if hub["node_id"] in hosts or not relayed:
        return []
    directory = manager.directory
    gateway, *nodes = (directory.get_farm(directory.get_node(each["node_id"]).farm_id) for each in (hub, *relayed))
    if gateway.threebot_id in (tid, *(farm.threebot_id for farm in nodes)):
        return []
    name = _names(manager, [hub["node_id"]])
    return [f"The gateway {name} relays your devices, so its farmer can reach every port of the app, as they can."]


def _network_for(
    manager: Manager, tid: int, nodes: Sequence[NodeEntry], requirements: Requirements, gateways: list[str]
) -> Network:
    """Create a network with free ports, whose name and CIDR differ from the customer's other networks."""
    taken = manager.networks_taken(customer_tid=tid, node_ids=[node.node_id for node in nodes])
    names = chain([requirements.network], (f"{requirements.network}-{number}" for number in count(2)))
    name = next(each for each in names if each not in taken.names)
    ports = {node_id: set(ordered) for node_id, ordered in taken.ports.items()}  # a node reports only those in use
    access: Fields = {
        "with_access": requirements.with_access,
        "computer": requirements.computer,
        "seed": requirements.seed,
    }
    return make_network(name, nodes, taken=taken.ranges, ports=ports, gateways=gateways, **access)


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
            as_warning(
                f"your computer connects to the network at {network.private_endpoint}, a private address, so only "
                "from the node's own LAN. From elsewhere, its farmer has to forward the port and set a public address."
            )
        )
