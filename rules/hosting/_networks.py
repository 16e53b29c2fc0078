"""Checks networks and their addresses at registration (``docs/reference/registration.md``, "Networks")."""

from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_network

import msgspec

from ...errors import Problem
from ...models.documents import Data, Network, NetworkResource, Peer
from ..reservation import _formats as formats
from ..reservation._formats import Address, Cidr, read_address, read_cidr

_NO_KEY = "is not a WireGuard key, which is 32 bytes as base64 text"


class NetworkMember(msgspec.Struct, frozen=True, gc=False):
    """A container or a kubernetes machine with its IP address in a network, and that field's path for errors."""

    path: str
    node_id: str
    network_id: str
    ipaddress: str
    kind: str  # ``container`` or ``machine``
    workload_id: int


class _Subnet(msgspec.Struct, frozen=True, gc=False):
    """A node's subnet in a network that is being validated, and its position in ``network_resources``."""

    cidr: Cidr
    position: int


def iter_network_members(data: Data) -> Iterator[NetworkMember]:
    """Yield each address that a container or a kubernetes machine has in a network."""
    for position, container in enumerate(data.containers):
        for index, connection in enumerate(container.network_connection):
            path = f"data_reservation.containers[{position}].network_connection[{index}]"
            yield NetworkMember(
                path, container.node_id, connection.network_id, connection.ipaddress, "container", container.workload_id
            )
    for position, machine in enumerate(data.kubernetes):
        path = f"data_reservation.kubernetes[{position}]"
        yield NetworkMember(
            path, machine.node_id, machine.network_id, machine.ipaddress, "machine", machine.workload_id
        )


def node_address(subnet: str) -> str:
    """Return the address of a node in a customer's network, which is the first of its subnet."""
    return str(next(ip_network(subnet, strict=False).hosts()))


def node_address_beside(data: Data, node_id: str, address: str) -> str:
    """Return a node's own address in the subnet that contains ``address``; empty if there is no such subnet."""
    parsed = read_address(address)
    if parsed is None:
        return ""
    for network in data.networks:
        for resource in network.network_resources:
            if resource.node_id == node_id and parsed in ip_network(resource.iprange, strict=False):
                return node_address(resource.iprange)
    return ""


def client_peers(data: Data) -> list[Peer]:
    """Return the WireGuard peers that are not nodes, each once: the customer's own devices."""
    resources = [resource for network in data.networks for resource in network.network_resources]
    nodes = {resource.wireguard_public_key for resource in resources}
    peers = {peer.public_key: peer for resource in resources for peer in resource.peers if not peer.endpoint}
    return [peer for public_key, peer in peers.items() if public_key not in nodes]


def check_networks(data: Data) -> Iterator[Problem]:
    """Check the networks of a reservation, and the addresses of everything that is in a network."""
    names: dict[str, str] = {}
    ports: dict[tuple[str, int], str] = {}
    for position, network in enumerate(data.networks):
        path = f"data_reservation.networks[{position}]"
        if not network.name:
            yield Problem("is empty; containers find the network by it", f"{path}.name")
        elif network.name in names:
            yield Problem(f"{names[network.name]} already has the name {network.name!r}", f"{path}.name")
        else:
            names[network.name] = path
        yield from _check_network(network, path)
        for index, resource in enumerate(network.network_resources):
            yield from _check_wireguard(resource, f"{path}.network_resources[{index}]", ports)
    yield from _check_addresses(data)


def _check_network(network: Network, path: str) -> Iterator[Problem]:
    """Check that a network has a private CIDR range, and a separate subnet on each of its nodes."""
    cidr = read_cidr(network.iprange)
    if cidr is None:
        yield Problem(f"{network.iprange!r} is not a range, such as 10.10.0.0/16", f"{path}.iprange")
    elif not formats.is_private(cidr):
        yield Problem(f"{cidr} is neither a private nor a unique-local range", f"{path}.iprange")
    if not network.network_resources:
        yield Problem("is empty; a network is on at least one node", f"{path}.network_resources")
    nodes: dict[str, str] = {}
    subnets: list[_Subnet] = []
    for index, resource in enumerate(network.network_resources):
        where = f"{path}.network_resources[{index}]"
        subnet = read_cidr(resource.iprange)
        earlier = nodes.setdefault(resource.node_id, where)
        if resource.node_id and earlier != where:
            yield Problem(f"node {resource.node_id!r} is in this network already, as {earlier}", f"{where}.node_id")
        if subnet is None:
            yield Problem(f"{resource.iprange!r} is not a range, such as 10.10.1.0/24", f"{where}.iprange")
        elif cidr is not None and not formats.is_inside(subnet, cidr):
            yield Problem(f"{subnet} is not inside the range of its network, {cidr}", f"{where}.iprange")
        else:
            subnets.append(_Subnet(subnet, index))
    yield from _check_overlaps(subnets, path)


def _check_overlaps(subnets: Sequence[_Subnet], path: str) -> Iterator[Problem]:
    """Find subnets that overlap, in one pass sorted by the first address."""
    by_address = sorted(
        subnets, key=lambda subnet: (subnet.cidr.version, int(subnet.cidr.network_address), subnet.position)
    )
    widest: _Subnet | None = None
    for subnet in by_address:
        if widest is not None and subnet.cidr.network_address in widest.cidr:
            earlier, later = sorted((widest, subnet), key=lambda overlapping: overlapping.position)
            message = f"{later.cidr} overlaps {earlier.cidr} of {path}.network_resources[{earlier.position}]"
            yield Problem(message, f"{path}.network_resources[{later.position}].iprange")
            if formats.is_inside(subnet.cidr, widest.cidr):
                continue
        widest = subnet


def _check_wireguard(resource: NetworkResource, path: str, ports: dict[tuple[str, int], str]) -> Iterator[Problem]:
    """Check a node's end of the tunnels, and its peers. ``ports`` collects the ports of all nodes."""
    port = resource.wireguard_listen_port
    port_path = f"{path}.wireguard_listen_port"
    if not formats.is_port(port):
        yield formats.make_port_problem(port, port_path)
    elif (resource.node_id, port) in ports:
        yield Problem(f"is {port}, which {ports[resource.node_id, port]} has on the same node", port_path)
    else:
        ports[resource.node_id, port] = port_path
    key = resource.wireguard_public_key
    if key and not formats.is_wireguard_key(key):  # it may be empty, as a node can derive it
        yield Problem(_NO_KEY, f"{path}.wireguard_public_key")
    for position, peer in enumerate(resource.peers):
        yield from _check_peer(peer, f"{path}.peers[{position}]")


def _check_peer(peer: Peer, path: str) -> Iterator[Problem]:
    """Check the key, the ranges and the endpoint of a WireGuard peer."""
    if not formats.is_wireguard_key(peer.public_key):
        yield Problem(_NO_KEY, f"{path}.public_key")
    if peer.iprange and read_cidr(peer.iprange) is None:
        yield Problem(f"{peer.iprange!r} is not a range, such as 10.10.1.0/24", f"{path}.iprange")
    for index, text in enumerate(peer.allowed_iprange):
        if read_cidr(text) is None:
            yield Problem(f"{text!r} is not a range, such as 10.10.1.0/24", f"{path}.allowed_iprange[{index}]")
    if peer.endpoint and not formats.is_endpoint(peer.endpoint):
        message = f"{peer.endpoint!r} is neither empty nor host:port, as in 192.0.2.1:6001 or [2001:db8::1]:6001"
        yield Problem(message, f"{path}.endpoint")


def _check_addresses(data: Data) -> Iterator[Problem]:
    """Check that each address is used once, and is in its node's subnet if the network is in this reservation."""
    networks = {
        network.name: {resource.node_id: resource for resource in network.network_resources}
        for network in data.networks
    }
    taken: dict[tuple[str, Address], str] = {}
    for member in iter_network_members(data):
        if not member.network_id:
            yield Problem("is empty; it is the name of a network", f"{member.path}.network_id")
        address = read_address(member.ipaddress)
        if address is None or not int(address):
            yield Problem(f"{member.ipaddress!r} is not an address for a workload", f"{member.path}.ipaddress")
            continue
        if member.network_id in networks:
            yield from _check_member(member, address, networks[member.network_id])
        earlier = taken.setdefault((member.network_id, address), member.path)
        if member.network_id and earlier != member.path:
            yield Problem(f"{earlier} already has the address {address}", f"{member.path}.ipaddress")


def _check_member(
    member: NetworkMember, address: Address, resources: Mapping[str, NetworkResource]
) -> Iterator[Problem]:
    """Check that a network is on the node of a member, and that the member's address is in the subnet there."""
    if member.node_id not in resources:
        message = f"network {member.network_id!r} is not on node {member.node_id!r}"
        yield Problem(message, f"{member.path}.network_id")
    elif (subnet := read_cidr(resources[member.node_id].iprange)) is not None:
        reason = explain_bad_address(address, subnet)
        if reason:
            yield Problem(reason, f"{member.path}.ipaddress")


def explain_bad_address(address: Address, subnet: Cidr) -> str:
    """Return why a workload cannot have an address in a node's subnet; empty if it can."""
    if address not in subnet:
        return f"{address} is not in {subnet}, the subnet of its node in that network"
    if int(address) <= int(subnet.network_address) + 1:
        return f"{address} is the first address of {subnet}, which belongs to the node itself"
    if address.version == 4 and address == subnet.broadcast_address:
        return f"{address} is the broadcast address of {subnet}"
    return ""
