"""Builds a private WireGuard network over nodes: CIDRs, keys, ports and peers, as the network model has them.

Each node has its own subnet. Nodes that can connect to each other are peers; the others route through one node, the
hub. A customer's device is a peer of each node that it can reach, and reaches the rest through the hub. A gateway is
listed first, which makes it the hub.
Nodes derive a tunnel address from each subnet: ``100.64.20.3`` from ``10.20.3.0/24``.
"""

import base64
import hashlib
import secrets
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache
from ipaddress import IPv4Network, ip_address, ip_network
from itertools import islice, product
from typing import Any, NamedTuple

from nacl.public import PrivateKey

from ...errors import Conflict, InputError, NotFound
from ...models.documents import Data, NodeEntry
from ...rules import client_peers, is_endpoint, node_key
from ...schema import to_dict
from ...signing import seal
from ..fields import NetworkFields, PeerFields
from ._ranges import LOCAL_RANGES, PRIVATE

NodeOf = Callable[[str], NodeEntry]
"""Returns a node of the directory by its id."""

MAX_NODES = 250
PORTS = (range(2000, 9000), range(9000, 32768))
"""The ports of WireGuard. The second range is only used if the first is full; it ends below the ephemeral ports."""
LOCAL_NAMES = (".local", ".lan", ".home", ".internal", ".arpa")
"""The suffixes of host names that only resolve in a LAN."""


class Network(NamedTuple):
    """The WireGuard network that is planned for a new reservation."""

    fields: dict[str, Any]  # the fields of its model, without its workload id
    addresses: dict[str, Iterator[str]]  # by node id, the addresses for its workloads: all but the first
    apart: list[str]  # ids of nodes that no other node of it can reach
    access: str  # the WireGuard configuration of the customer's computer, with its private key; empty if it is no peer
    private_endpoint: str = ""  # that computer's endpoint, if it is only reachable from a LAN


class _Peer(NamedTuple):
    """A peer of a planned WireGuard network, with its subnet and keys: a node, or a customer's device."""

    node_id: str  # empty for the customer's computer
    subnet: IPv4Network
    port: int
    public_key: str  # empty if nothing can be sealed to the node
    private_key: str
    ipv4: str = ""  # where others reach it: an IPv4 address or a host name; empty if they cannot
    ipv6: str = ""  # the same, with brackets
    has_ipv6: bool = False  # whether it reaches others there; behind a router, it has only IPv4

    @property
    def allowed(self) -> list[str]:
        """Its WireGuard AllowedIPs: its subnet, and the tunnel address derived from that."""
        _, second, third, _ = self.subnet.network_address.packed
        return [str(self.subnet), f"100.64.{second}.{third}/32"]

    def endpoint_for(self, caller: _Peer) -> str:
        """Return the endpoint at which ``caller`` reaches this member; empty if it cannot."""
        host = self.ipv4 or (caller.has_ipv6 and self.ipv6)
        return f"{host}:{self.port}" if host else ""

    def is_peer_of(self, other: _Peer) -> bool:
        has_keys = bool(self.public_key and other.public_key)
        return has_keys and bool(self.endpoint_for(other) or other.endpoint_for(self))

    def peers(self, members: Sequence[_Peer], hub: _Peer | None) -> list[PeerFields]:
        """Return its peers as the model has them. Members that it cannot reach are routed through the hub."""
        far = [
            each for each in members if each is not self and not each.is_peer_of(self) and hub and each.is_peer_of(hub)
        ]
        return [
            {
                "public_key": other.public_key,
                "endpoint": other.endpoint_for(self),
                "iprange": str(other.subnet),
                "allowed_iprange": [text for each in (other, *(far if other is hub else ())) for text in each.allowed],
            }
            for other in members
            if other is not self and other.is_peer_of(self)
        ]


def make_network(
    name: str,
    nodes: Sequence[NodeEntry],
    *,
    taken: Iterable[str] = (),
    ports: Mapping[str, Collection[int]] | None = None,
    with_access: bool = True,
    computer: str = "",
    seed: bytes = b"",
    gateways: Collection[str] = (),
) -> Network:
    """Create a network over nodes, with a CIDR that overlaps none in ``taken``, and if possible no LAN of a node.

    It avoids the ports that a node reports, and those in ``ports`` for its id. The address of a node in ``gateways``
    counts as public.

    With ``with_access``, the customer's computer becomes a peer if it can reach a node. If ``computer`` is its public
    key, the configuration has no private key. With a secret ``seed``, `access_of` can rebuild the configuration.
    """
    if len(nodes) > MAX_NODES:
        raise InputError(f"a network has at most {MAX_NODES} nodes, this one {len(nodes)}")
    cidr = _free_cidr(taken, [text for node in nodes for interface in node.ifaces for text in interface.addrs])
    subnets = islice(cidr.subnets(new_prefix=24), 1, None)
    members = _new_peers(nodes, subnets, ports or {}, gateways)
    hub = _hub_of(members)
    everyone = [*members]
    access = ""
    private_endpoint = ""
    if hub and with_access:
        private_key, public_key = ("", computer) if computer else _new_keys(seed, members[0].public_key)
        subnet = IPv4Network((cidr[-254], 32))  # the second address of the last /24
        everyone.append(_Peer("", subnet, 0, public_key, private_key, has_ipv6=not hub.ipv4))
        access = _configuration(everyone[-1], everyone[-1].peers(everyone, hub))
        private_endpoint = hub.endpoint_for(everyone[-1]) if _is_local(hub.ipv4 or hub.ipv6) else ""
    resources = [
        {
            "node_id": member.node_id,
            "iprange": str(member.subnet),
            "wireguard_listen_port": member.port,
            "wireguard_public_key": member.public_key,
            "wireguard_private_key_encrypted": member.private_key,
            "peers": member.peers(everyone, hub),
        }
        for member in members
    ]
    return Network(
        fields={"name": name, "iprange": str(cidr), "network_resources": resources},
        addresses={member.node_id: map(str, islice(member.subnet.hosts(), 1, None)) for member in members},
        apart=[
            member.node_id
            for member in members
            if member is not hub and not (hub and member.is_peer_of(hub)) and len(members) > 1
        ],
        access=access,
        private_endpoint=private_endpoint,
    )


def access_of(data: Data, seed: bytes, node_of: NodeOf) -> str:
    """Rebuild the WireGuard configuration of the customer's computer. Empty unless the network used ``seed``."""
    for resources in (network.network_resources for network in data.networks if network.network_resources):
        private_key, public_key = _new_keys(seed, resources[0].wireguard_public_key)
        if text := configuration_of(data, public_key, node_of, private_key):
            return text
    return ""


def configuration_of(data: Data, public_key: str, node_of: NodeOf, private_key: str = "") -> str:
    """Return the configuration of a device; empty if it is in no network, or can reach no node of it."""
    device = next((each for each in client_peers(data) if each.public_key == public_key), None)
    subnet = ip_network(device.iprange, strict=False) if device and device.iprange else None
    for resources in (to_dict(network)["network_resources"] for network in data.networks if subnet):
        knowing = [each for each in resources if any(peer["public_key"] == public_key for peer in each["peers"])]
        hosts = {node_id: gateway_hosts(node) for node_id, node in _find_nodes(knowing, node_of).items()}
        members = _peers_in(resources, [hosts.get(each["node_id"], []) for each in resources])
        if isinstance(subnet, IPv4Network) and (hub := _hub_of(members)):
            computer = _Peer("", subnet, 0, public_key, private_key, has_ipv6=not hub.ipv4)
            return _configuration(computer, computer.peers([*members, computer], hub))
    return ""


def entrance_of(network: Mapping[str, Any], node_of: NodeOf) -> tuple[str, bool]:
    """Return the endpoint for a new device, which is empty if there is none, and whether it is in a LAN."""
    hub = _hub_of(_existing_peers(network, node_of))
    return (f"{hub.ipv4 or hub.ipv6}:{hub.port}", _is_local(hub.ipv4 or hub.ipv6)) if hub else ("", False)


def add_peer(network: NetworkFields, public_key: str, node_of: NodeOf) -> None:
    """Make a device a peer of the nodes that it reaches, and route the other nodes to it through the hub."""
    members = _existing_peers(network, node_of)
    hub = _hub_of(members)
    device = _Peer("", _free_address(network), 0, public_key, "", has_ipv6=bool(hub and not hub.ipv4))
    for member, resource in zip(members, network["network_resources"], strict=True):
        if member.is_peer_of(device):
            resource["peers"] += member.peers([device], None)
            continue
        for peer in resource["peers"]:
            peer["allowed_iprange"] += device.allowed if hub and peer["public_key"] == hub.public_key else []


def _existing_peers(network: Mapping[str, Any], node_of: NodeOf) -> list[_Peer]:
    """Return the nodes of an existing network. A node that others connect to counts as public."""
    resources = network["network_resources"]
    called = {peer["public_key"] for each in resources for peer in each["peers"] if peer["endpoint"]}
    reached = [each["node_id"] for each in resources if each["wireguard_public_key"] in called]
    nodes = _find_nodes(resources, node_of)
    hosts = dict(zip(nodes, _hosts_of(list(nodes.values()), reached), strict=True))
    return _peers_in(resources, [hosts.get(each["node_id"], []) for each in resources])


def _find_nodes(resources: Sequence[Mapping[str, Any]], node_of: NodeOf) -> dict[str, NodeEntry]:
    """Return the nodes of an existing network by id, without those that were removed from the directory."""
    nodes = {}
    for resource in resources:
        with suppress(NotFound):
            nodes[resource["node_id"]] = node_of(resource["node_id"])
    return nodes


def _peers_in(resources: Sequence[Mapping[str, Any]], hosts: Sequence[Sequence[str]]) -> list[_Peer]:
    """Return the nodes of a network, reachable at ``hosts``; none for IPv6, which has no tunnel addresses."""
    members = []
    for each, found in zip(resources, hosts, strict=True):
        if not isinstance(subnet := ip_network(each["iprange"], strict=False), IPv4Network):
            return []
        member = _node_peer(each["node_id"], subnet, each["wireguard_listen_port"], found)
        members.append(member._replace(public_key=each["wireguard_public_key"]))
    return members


def _free_address(network: Mapping[str, Any]) -> IPv4Network:
    """Return an address in the last unused /24. Each device needs its own, as that decides its tunnel address."""
    resources = network["network_resources"]
    cidr = IPv4Network(network["iprange"], strict=False)
    texts = {text for each in resources for peer in each["peers"] for text in peer["allowed_iprange"]}
    used = [ip_network(text, strict=False) for text in texts | {each["iprange"] for each in resources}]
    for first in range(int(cidr.broadcast_address) - 255, int(cidr.network_address) - 1, -256)[:256]:
        subnet = IPv4Network((first, 24))
        wanted = [ip_network(text) for text in _Peer("", subnet, 0, "", "").allowed]
        if not any(each.overlaps(other) for each in wanted for other in used):
            return IPv4Network((subnet[2], 32))
    raise Conflict(f"its network {cidr} has no free subnet for another device")


def is_behind_nat(node: NodeEntry) -> bool:
    """Return whether a node has no address, or only one of a local network."""
    return not _global_hosts(node) and all(map(_is_local, _hosts([node.address])))


def gateway_hosts(node: NodeEntry) -> list[str]:
    """Return the hosts of a node that is known to be reachable, such as a gateway, the best first."""
    return _global_hosts(node) or list(_hosts([node.address]))


def find_current_host(node: NodeEntry, host: str) -> str:
    """Return ``host`` if a node still has it, and else one that its callers can reach too, if there is one."""
    hosts = gateway_hosts(node)
    if host in hosts or (_is_local(host) and host in _hosts([node.address])):
        return host
    reachable = [each for each in hosts if _is_local(host) or not _is_local(each)]
    return next((each for each in reachable if host.startswith("[") or not each.startswith("[")), host)


def sealed(node: NodeEntry, text: str) -> str:
    """Seal a secret to a node. Return an empty string if the node's key is unknown."""
    try:
        return seal(node_key(node.node_id) or bytes.fromhex(node.public_key_hex), text)
    except InputError as error:
        if error.path == "text":
            raise
        return ""


def _free_cidr(taken: Iterable[str], lans: Iterable[str]) -> IPv4Network:
    """Return a free /16. It is random, so that two drafts are unlikely to collide before either is registered."""
    others = [ip_network(text, strict=False) for text in taken]
    with_lans = [*others, *(ip_network(text, strict=False) for text in lans if text)]
    for avoided, whole in product((with_lans, others), PRIVATE):
        if free := [each for each in _cidrs_in(whole) if not any(map(each.overlaps, avoided))]:
            return secrets.choice(free)
    raise Conflict("your other networks leave no private range for a new one; delete one that is not needed")


@cache
def _cidrs_in(pool: IPv4Network) -> tuple[IPv4Network, ...]:
    return tuple(pool.subnets(new_prefix=16))


def _free_port(node_id: str, taken: set[int]) -> int:
    """Return a free port, at random for the same reason."""
    for ports in PORTS:
        if free := [port for port in ports if port not in taken]:
            return secrets.choice(free)
    raise Conflict(f"node {node_id} has no free port for a network; use another node", next_step="node list")


def _new_peers(
    nodes: Sequence[NodeEntry],
    subnets: Iterable[IPv4Network],
    ports: Mapping[str, Collection[int]],
    gateways: Collection[str],
) -> list[_Peer]:
    """Return the nodes of a new network, with new keys, free ports and their hosts."""
    members = list[_Peer]()
    used = set[int]()
    for node, subnet, found in zip(nodes, subnets, _hosts_of(nodes, gateways), strict=False):
        port = _free_port(node.node_id, {*node.wg_ports, *ports.get(node.node_id, ()), *used})
        used.add(port)  # several nodes can be on one machine
        private_key, public_key = _new_keys()
        hidden = sealed(node, private_key)
        member = _node_peer(node.node_id, subnet, port, found)
        members.append(member._replace(public_key=public_key if hidden else "", private_key=hidden))
    return members


def _node_peer(node_id: str, subnet: IPv4Network, port: int, hosts: Sequence[str]) -> _Peer:
    """Return a node as a member, without keys."""
    ipv4 = next((host for host in hosts if not host.startswith("[")), "")
    ipv6 = next((host for host in hosts if host.startswith("[")), "")
    return _Peer(node_id, subnet, port, "", "", ipv4, ipv6, bool(ipv6))


def _hub_of(members: Iterable[_Peer]) -> _Peer | None:
    reachable = [member for member in members if member.public_key and (member.ipv4 or member.ipv6)]
    return min(reachable, key=lambda member: not member.ipv4, default=None)


def _hosts_of(nodes: Sequence[NodeEntry], gateways: Collection[str]) -> list[list[str]]:
    """Return where each node can be reached.

    Private addresses only count if no node has another one: then all are in one local network, or on one machine.
    """
    hosts = [gateway_hosts(node) if node.node_id in gateways else _global_hosts(node) for node in nodes]
    return hosts if any(hosts) else [list(_hosts([node.address])) for node in nodes]


def _global_hosts(node: NodeEntry) -> list[str]:
    """Return the public hosts of a node, the best first: those its farmer set, or else those it reports."""
    public = node.public_config
    if public.master:
        return list(_hosts([public.ipv4, public.ipv6]))
    reported = [node.address, *(text for interface in node.ifaces for text in interface.addrs)]
    return list(_hosts(text for text in reported if _is_global(text.partition("/")[0])))


def _hosts(texts: Iterable[str]) -> Iterator[str]:
    """Yield the addresses and host names that are valid in an endpoint, with brackets around IPv6."""
    for text in texts:
        host = text.partition("/")[0]
        host = f"[{host}]" if ":" in host else host
        if is_endpoint(f"{host}:1"):
            yield host


def _is_global(host: str) -> bool:
    """Return whether an address or a host name is public."""
    try:
        return ip_address(host).is_global
    except ValueError:
        return "." in host and not host.lower().endswith(LOCAL_NAMES)


def _is_local(host: str) -> bool:
    """Return whether the host of an endpoint is in a LAN, as that of a node behind NAT."""
    try:
        address = ip_address(host.strip("[]"))
    except ValueError:
        return not _is_global(host)
    return any(address in each for each in LOCAL_RANGES)


def _new_keys(seed: bytes = b"", salt: str = "") -> tuple[str, str]:
    """Return a private and a public WireGuard key in base64: derived from ``seed``, or else random."""
    derived = hashlib.blake2b(salt.encode(), digest_size=32, key=seed, person=b"wireguard").digest()
    key = PrivateKey(derived) if seed else PrivateKey.generate()
    return base64.b64encode(bytes(key)).decode(), base64.b64encode(bytes(key.public_key)).decode()


def _configuration(device: _Peer, peers: Iterable[Mapping[str, Any]]) -> str:
    """Return the `wg-quick` configuration of a customer's device.

    The tunnel address is listed first, so it is the source address. Nodes of the original system always route it back.
    """
    interface = f"[Interface]\nPrivateKey = {device.private_key}\nAddress = {', '.join(reversed(device.allowed))}\n"
    nodes = (
        f"[Peer]\nPublicKey = {peer['public_key']}\nEndpoint = {peer['endpoint']}\n"
        f"AllowedIPs = {', '.join(peer['allowed_iprange'])}\nPersistentKeepalive = 25\n"
        for peer in peers
    )
    return "\n".join((interface, *nodes))
