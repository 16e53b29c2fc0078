"""A private network over nodes: ranges, WireGuard keys, ports and peers, as the model of a network has them.

Each node has its own subnet. Nodes that can connect to each other are peers. The others reach each other through one
node, the hub. The customer's own computer is a peer of each node that it can reach, and reaches the others through the
hub, too. A gateway comes first, and so is the hub.
Nodes derive the address of a tunnel from its subnet: ``100.64.20.3`` from ``10.20.3.0/24``.
"""

from __future__ import annotations

import base64
import hashlib
import secrets
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from ipaddress import IPv4Network, ip_address, ip_network
from itertools import islice
from typing import Any, NamedTuple

from nacl.public import PrivateKey

from ..errors import Conflict, InputError
from ..models.documents import Data, NodeEntry
from ..rules import client_peers, is_endpoint, node_key
from ..schema import to_dict
from ..signing import seal

NodeOf = Callable[[str], NodeEntry]
"""Returns a node of the directory by its id."""

PRIVATE = (IPv4Network("10.0.0.0/8"), IPv4Network("172.16.0.0/12"))
"""The ranges for networks. The second is only used if the first is full, as Docker often uses parts of it."""
MAX_NODES = 250
PORTS = (range(2000, 9000), range(9000, 32768))
"""The ports of WireGuard. The second range is only used if the first is full; it ends where Linux picks its own."""
LOCAL_RANGES = (*PRIVATE, *map(ip_network, ("192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16", "fc00::/7")))
"""The addresses of local networks, and those behind the NAT of a provider."""
LOCAL_NAMES = (".local", ".lan", ".home", ".internal", ".arpa")
"""The ends of host names that only a local network knows."""


class Network(NamedTuple):
    """A new network."""

    fields: dict[str, Any]  # the fields of its model, without its workload id
    addresses: dict[str, Iterator[str]]  # by node id, the addresses for its workloads: all but the first
    apart: list[str]  # ids of nodes that no other node of it can reach
    access: str  # the WireGuard configuration of the customer's computer, with its private key; empty if it is no peer
    private_endpoint: str = ""  # where that computer connects to, if it only can from a local network

    def next_address(self, node_id: str) -> str:
        """Return an unused address on a node."""
        address = next(self.addresses[node_id], None)
        if address is None:
            raise InputError(f"the network has no address left on node {node_id}; put some workloads on another node")
        return address


class _End(NamedTuple):
    """An end of the tunnels: a node, or the customer's own computer."""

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
        """The ranges behind it: its subnet, and the tunnel address that nodes derive from the subnet."""
        _, second, third, _ = self.subnet.network_address.packed
        return [str(self.subnet), f"100.64.{second}.{third}/32"]

    def endpoint_for(self, caller: _End) -> str:
        """Return the endpoint for another end; empty if it cannot connect."""
        host = self.ipv4 or (caller.has_ipv6 and self.ipv6)
        return f"{host}:{self.port}" if host else ""

    def is_peer_of(self, other: _End) -> bool:
        has_keys = bool(self.public_key and other.public_key)
        return has_keys and bool(self.endpoint_for(other) or other.endpoint_for(self))

    def peers(self, ends: Sequence[_End], hub: _End | None) -> list[dict[str, Any]]:
        """Return its peers as the model has them. The ends that are no peers are behind the hub."""
        far = [each for each in ends if each is not self and not each.is_peer_of(self) and hub and each.is_peer_of(hub)]
        return [
            {
                "public_key": other.public_key,
                "endpoint": other.endpoint_for(self),
                "iprange": str(other.subnet),
                "allowed_iprange": [text for each in (other, *(far if other is hub else ())) for text in each.allowed],
            }
            for other in ends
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
    """Make a network over nodes; its range overlaps none that is taken.

    It avoids the ports that a node reports, and those that ``ports`` has for its id. The address of a node among
    the ``gateways`` counts as public.
    With access, the customer's own computer is a peer, if it can reach a node. If it has a public key already, its
    private key is left out of the configuration. With a secret ``seed``, `access_of` can make the configuration again.
    """
    if len(nodes) > MAX_NODES:
        raise InputError(f"a network has at most {MAX_NODES} nodes, this one {len(nodes)}")
    reach = _free_range(taken)
    _, *subnets = reach.subnets(new_prefix=24)
    ends = _ends_of(nodes, subnets, ports or {}, gateways)
    hub = _hub_of(ends)
    everyone, access, private_endpoint = [*ends], "", ""
    if hub and with_access:
        private_key, public_key = ("", computer) if computer else _new_keys(seed, ends[0].public_key)
        subnet = IPv4Network((subnets[-1][2], 32))
        everyone.append(_End("", subnet, 0, public_key, private_key, has_ipv6=not hub.ipv4))
        access = _configuration(everyone[-1], everyone[-1].peers(everyone, hub))
        private_endpoint = hub.endpoint_for(everyone[-1]) if _is_local(hub.ipv4 or hub.ipv6) else ""
    resources = [
        {
            "node_id": end.node_id,
            "iprange": str(end.subnet),
            "wireguard_listen_port": end.port,
            "wireguard_public_key": end.public_key,
            "wireguard_private_key_encrypted": end.private_key,
            "peers": end.peers(everyone, hub),
        }
        for end in ends
    ]
    return Network(
        fields={"name": name, "iprange": str(reach), "network_resources": resources},
        addresses={end.node_id: map(str, islice(end.subnet.hosts(), 1, None)) for end in ends},
        apart=[end.node_id for end in ends if end is not hub and not (hub and end.is_peer_of(hub)) and len(ends) > 1],
        access=access,
        private_endpoint=private_endpoint,
    )


def access_of(data: Data, seed: bytes, node_of: NodeOf) -> str:
    """Return the configuration of the customer's computer for a network that was made with a seed; else empty."""
    for resources in (network.network_resources for network in data.networks if network.network_resources):
        private_key, public_key = _new_keys(seed, resources[0].wireguard_public_key)
        if text := configuration_of(data, public_key, node_of, private_key):
            return text
    return ""


def configuration_of(data: Data, public_key: str, node_of: NodeOf, private_key: str = "") -> str:
    """Return the configuration of a device; empty if it is in no network, or can reach no node of it."""
    guest = next((each for each in client_peers(data) if each.public_key == public_key), None)
    subnet = ip_network(guest.iprange, strict=False) if guest and guest.iprange else None
    for resources in (to_dict(network)["network_resources"] for network in data.networks if subnet):
        knows = (any(peer["public_key"] == public_key for peer in each["peers"]) for each in resources)
        pairs = zip(resources, knows, strict=True)
        ends = _ends_in(resources, [gateway_hosts(node_of(each["node_id"])) if known else [] for each, known in pairs])
        if isinstance(subnet, IPv4Network) and (hub := _hub_of(ends)):
            computer = _End("", subnet, 0, public_key, private_key, has_ipv6=not hub.ipv4)
            return _configuration(computer, computer.peers([*ends, computer], hub))
    return ""


def entrance_of(network: Mapping[str, Any], node_of: NodeOf) -> tuple[str, bool]:
    """Return the endpoint at which a new device would enter a network, or nothing; and whether it is in a LAN."""
    hub = _hub_of(_present_ends(network, node_of))
    return (f"{hub.ipv4 or hub.ipv6}:{hub.port}", _is_local(hub.ipv4 or hub.ipv6)) if hub else ("", False)


def add_guest(network: dict[str, Any], public_key: str, node_of: NodeOf) -> None:
    """Make a device a peer of the nodes that it reaches, and let the others reach it through the hub."""
    ends = _present_ends(network, node_of)
    hub = _hub_of(ends)
    guest = _End("", _free_address(network), 0, public_key, "", has_ipv6=bool(hub and not hub.ipv4))
    for end, resource in zip(ends, network["network_resources"], strict=True):
        if end.is_peer_of(guest):
            resource["peers"] += end.peers([guest], None)
            continue
        for peer in resource["peers"]:
            peer["allowed_iprange"] += guest.allowed if hub and peer["public_key"] == hub.public_key else []


def _present_ends(network: Mapping[str, Any], node_of: NodeOf) -> list[_End]:
    """Return the nodes' ends of a network that exists. A node that others connect to counts as public."""
    resources = network["network_resources"]
    called = {peer["public_key"] for each in resources for peer in each["peers"] if peer["endpoint"]}
    reached = [each["node_id"] for each in resources if each["wireguard_public_key"] in called]
    return _ends_in(resources, _hosts_of([node_of(each["node_id"]) for each in resources], reached))


def _ends_in(resources: Sequence[Mapping[str, Any]], hosts: Sequence[Sequence[str]]) -> list[_End]:
    """Return the ends of nodes that are at some hosts; none in an IPv6 network, which has no tunnel addresses."""
    ends = []
    for each, found in zip(resources, hosts, strict=True):
        if not isinstance(subnet := ip_network(each["iprange"], strict=False), IPv4Network):
            return []
        end = _end(each["node_id"], subnet, each["wireguard_listen_port"], found)
        ends.append(end._replace(public_key=each["wireguard_public_key"]))
    return ends


def _free_address(network: Mapping[str, Any]) -> IPv4Network:
    """Return an address in the last subnet that nothing uses, as its tunnel address follows from the subnet."""
    resources, reach = network["network_resources"], IPv4Network(network["iprange"], strict=False)
    texts = {text for each in resources for peer in each["peers"] for text in peer["allowed_iprange"]}
    used = [ip_network(text, strict=False) for text in texts | {each["iprange"] for each in resources}]
    for first in range(int(reach.broadcast_address) - 255, int(reach.network_address) - 1, -256)[:256]:
        subnet = IPv4Network((first, 24))
        wanted = [ip_network(text) for text in _End("", subnet, 0, "", "").allowed]
        if not any(each.overlaps(other) for each in wanted for other in used):
            return IPv4Network((subnet[2], 32))
    raise Conflict(f"its network {reach} has no free subnet for another device")


def is_behind_nat(node: NodeEntry) -> bool:
    """Tell whether a node has no address, or only one of a local network."""
    return not _global_hosts(node) and all(map(_is_local, _hosts([node.address])))


def gateway_hosts(node: NodeEntry) -> list[str]:
    """Return where others reach a node that they are known to reach, such as a gateway, the best first."""
    return _global_hosts(node) or list(_hosts([node.address]))


def sealed(node: NodeEntry, text: str) -> str:
    """Return a secret that only a node can read; empty if no key of the node is known."""
    try:
        return seal(node_key(node.node_id) or bytes.fromhex(node.public_key_hex), text)
    except InputError as error:
        if error.path == "text":
            raise
        return ""


def _free_range(taken: Iterable[str]) -> IPv4Network:
    """Return a free range. It is random, because another new file may be registered before this one."""
    others = [ip_network(text, strict=False) for text in taken]
    for whole in PRIVATE:
        ranges = whole.subnets(new_prefix=16)
        if free := [each for each in ranges if not any(map(each.overlaps, others))]:
            return secrets.choice(free)
    raise Conflict("your other networks leave no private range for a new one; delete one that is not needed")


def _free_port(node_id: str, taken: set[int]) -> int:
    """Return a free port. It is random, as a range is."""
    for ports in PORTS:
        if free := [port for port in ports if port not in taken]:
            return secrets.choice(free)
    raise Conflict(f"node {node_id} has no free port for a network; use another node", next_step="node list")


def _ends_of(
    nodes: Sequence[NodeEntry],
    subnets: Iterable[IPv4Network],
    ports: Mapping[str, Collection[int]],
    gateways: Collection[str],
) -> list[_End]:
    """Make the nodes' ends: their keys, ports that nobody uses, and their addresses."""
    ends, used = list[_End](), set[int]()
    for node, subnet, found in zip(nodes, subnets, _hosts_of(nodes, gateways), strict=False):
        port = _free_port(node.node_id, {*node.wg_ports, *ports.get(node.node_id, ()), *used})
        used.add(port)  # several nodes can be on one machine
        private_key, public_key = _new_keys()
        hidden = sealed(node, private_key)
        end = _end(node.node_id, subnet, port, found)
        ends.append(end._replace(public_key=public_key if hidden else "", private_key=hidden))
    return ends


def _end(node_id: str, subnet: IPv4Network, port: int, hosts: Sequence[str]) -> _End:
    """Return the end of a node, without keys."""
    ipv4 = next((host for host in hosts if not host.startswith("[")), "")
    ipv6 = next((host for host in hosts if host.startswith("[")), "")
    return _End(node_id, subnet, port, "", "", ipv4, ipv6, bool(ipv6))


def _hub_of(ends: Iterable[_End]) -> _End | None:
    open_ends = [end for end in ends if end.public_key and (end.ipv4 or end.ipv6)]
    return min(open_ends, key=lambda end: not end.ipv4, default=None)


def _hosts_of(nodes: Sequence[NodeEntry], gateways: Collection[str]) -> list[list[str]]:
    """Return where each node can be reached.

    Private addresses only count if no node has another one: then all are in one local network, or on one machine.
    """
    hosts = [gateway_hosts(node) if node.node_id in gateways else _global_hosts(node) for node in nodes]
    return hosts if any(hosts) else [list(_hosts([node.address])) for node in nodes]


def _global_hosts(node: NodeEntry) -> list[str]:
    """Return where everybody can reach a node, the best first: what its farmer set, or else what it reports."""
    public = node.public_config
    if public.master:
        return list(_hosts([public.ipv4, public.ipv6]))
    reported = [node.address, *(text for interface in node.ifaces for text in interface.addrs)]
    return list(_hosts(text for text in reported if _is_global(text.partition("/")[0])))


def _hosts(texts: Iterable[str]) -> Iterator[str]:
    """Yield addresses and host names as the host of an endpoint, without those that cannot be one."""
    for text in texts:
        host = text.partition("/")[0]
        host = f"[{host}]" if ":" in host else host
        if is_endpoint(f"{host}:1"):
            yield host


def _is_global(host: str) -> bool:
    """Tell whether an address or a host name is known everywhere, and not only in a local network."""
    try:
        return ip_address(host).is_global
    except ValueError:
        return "." in host and not host.lower().endswith(LOCAL_NAMES)


def _is_local(host: str) -> bool:
    """Tell whether the host of an endpoint is in a LAN, as that of a node behind NAT."""
    try:
        address = ip_address(host.strip("[]"))
    except ValueError:
        return not _is_global(host)
    return any(address in each for each in LOCAL_RANGES)


def _new_keys(seed: bytes = b"", salt: str = "") -> tuple[str, str]:
    """Return a private key and its public half, as WireGuard writes them: a random one, or that of a seed."""
    derived = hashlib.blake2b(salt.encode(), digest_size=32, key=seed, person=b"wireguard").digest()
    key = PrivateKey(derived) if seed else PrivateKey.generate()
    return base64.b64encode(bytes(key)).decode(), base64.b64encode(bytes(key.public_key)).decode()


def _configuration(guest: _End, peers: Iterable[Mapping[str, Any]]) -> str:
    """Return the configuration for `wg-quick` on the customer's computer.

    The tunnel address comes first, and so is the sender's: nodes of the original system always know the way back to it.
    """
    interface = f"[Interface]\nPrivateKey = {guest.private_key}\nAddress = {', '.join(reversed(guest.allowed))}\n"
    nodes = (
        f"[Peer]\nPublicKey = {peer['public_key']}\nEndpoint = {peer['endpoint']}\n"
        f"AllowedIPs = {', '.join(peer['allowed_iprange'])}\nPersistentKeepalive = 25\n"
        for peer in peers
    )
    return "\n".join((interface, *nodes))
