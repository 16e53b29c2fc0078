"""The WireGuard tunnel of a customer network, and the endpoints of its peers."""

import re
import subprocess
import time
from collections.abc import Callable, Collection, Iterable, Mapping
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_network
from pathlib import Path
from typing import Any, NamedTuple

from ..system._process import enter_netns, ip, ip_batch, limit_time, run
from ._lan import Lan, has_ipv6, resolve

_WIREGUARD_GO_TIMEOUT = 10.0  # seconds
_CLOSE_TIMEOUT = 5.0  # seconds; another program can have the port
_FIRST_USER_PORT = 1024

NodeHosts = Callable[[str], Iterable[str]]
"""Returns the addresses and host names that the directory has for a node."""


def create_tunnel(interface: str, netns_name: str) -> None:
    """Create the interface on the host and then move it, because its UDP socket stays where it was created."""
    try:
        ip(f"link add {interface} type wireguard")
    except RuntimeError:  # the kernel has no WireGuard module
        null = subprocess.DEVNULL  # it daemonizes, and would keep a pipe open
        command = ["wireguard-go", interface]
        with limit_time("wireguard-go", _WIREGUARD_GO_TIMEOUT) as seconds:
            subprocess.run(command, check=True, timeout=seconds, stdin=null, stdout=null, stderr=null)  # noqa: S603
        run("wg", "show", interface)  # wait until it is ready: it exits if the interface moves before that
    ip(f"link set {interface} netns {netns_name}")


def used_udp_ports() -> set[int]:
    """Return the UDP ports in use on this machine, including those of tunnels."""
    tables = filter(Path.exists, (Path("/proc/thread-self/net", name) for name in ("udp", "udp6")))
    lines = [line for table in tables for line in table.read_text("ascii").splitlines()[1:]]
    return {int(line.split()[1].rpartition(":")[2], 16) for line in lines}


def wait_until_closed(port: int) -> None:
    """Wait a moment for the port of a deleted tunnel. wireguard-go closes it only after its interface is gone."""
    deadline = time.monotonic() + _CLOSE_TIMEOUT
    while port in used_udp_ports() and time.monotonic() < deadline:
        time.sleep(0.05)


def check_port(resource: Mapping[str, Any], open_ports: Collection[int]) -> None:
    if (port := resource["wireguard_listen_port"]) < _FIRST_USER_PORT:
        raise RuntimeError(f"its WireGuard port {port} is a system port of the node; use one from 1024 on")
    if port in open_ports:  # as a socket of the machine, the tunnel would get the visitors
        raise RuntimeError(f"its WireGuard port {port} is open for an app on this node; use another one")


def configure_tunnel(interface: str, netns_path: str, resource: Mapping[str, Any], private_key: str) -> None:
    """Sync the peers and their routes. Endpoints stay as they are; `set_endpoints` sets them."""
    lines = ["[Interface]", f"PrivateKey={private_key}", f"ListenPort={resource['wireguard_listen_port']}"]
    routes = set()
    for peer in resource["peers"]:
        lines += ["[Peer]", f"PublicKey={peer['public_key']}", "PersistentKeepalive=25"]
        lines += [f"AllowedIPs={cidr}" for cidr in peer["allowed_iprange"]]
        routes |= {ip_network(cidr, strict=False) for cidr in peer["allowed_iprange"]}
    if any(len(line.split()) != 1 for line in lines):  # it could inject a line
        raise RuntimeError("the settings of its WireGuard tunnel contain spaces or line breaks")
    with enter_netns(netns_path):
        run("wg", "syncconf", interface, "/dev/stdin", stdin="\n".join(lines))
    usable = [cidr for cidr in routes if cidr.version == 4 or has_ipv6()]
    commands = [f"link set {interface} up", *(f"route replace {cidr} dev {interface}" for cidr in usable)]
    commands += [f"route delete {cidr} dev {interface}" for cidr in _routes_of(interface, netns_path) - routes]
    ip_batch(commands, netns_path)


def _routes_of(interface: str, netns_path: str) -> set[IPv4Network | IPv6Network]:
    """Return the routes that were added for peers, except default routes."""
    lines = ip(f"route show table all dev {interface} proto boot", netns_path).splitlines()
    return {ip_network(line.split()[0]) for line in lines if not line.startswith("default") and " table " not in line}


class Endpoints(NamedTuple):
    """The endpoints of a WireGuard tunnel's peers after the DNS lookup: usable, unresolved or refused."""

    usable: dict[str, str]  # address and port by public key
    unresolved: list[str]  # host names without an address
    in_lan: list[str]  # endpoints that the node refuses to connect to; these peers can still connect to it


def find_endpoints(network: Mapping[str, Any], resource: Mapping[str, Any], hosts_of: NodeHosts | None) -> Endpoints:
    """Resolve the endpoints of the peers, on the host: the namespace has no resolver.

    An endpoint in the farmer's LAN has to be another node of the network, or a customer could send packets to any
    neighbour. Without ``hosts_of``, the port of such a node is enough.
    """
    found = Endpoints({}, [], [])
    peers = [peer for peer in resource["peers"] if peer["endpoint"]]
    lan = Lan.read() if peers else None

    def is_node(address: IPv4Address | IPv6Address, port: int) -> bool:
        nodes = [each["node_id"] for each in network["network_resources"] if each["wireguard_listen_port"] == port]
        if hosts_of is None or port < _FIRST_USER_PORT:
            return bool(nodes) and port >= _FIRST_USER_PORT
        return any(address in resolve(host) for node_id in nodes for host in hosts_of(node_id))

    for peer in peers:
        host, _, port = peer["endpoint"].rpartition(":")
        if not (addresses := resolve(host)):
            found.unresolved.append(host)
        elif lan and lan.has(addresses[0]) and not is_node(addresses[0], int(port)):
            found.in_lan.append(peer["endpoint"])
        else:
            address = addresses[0]
            found.usable[peer["public_key"]] = f"[{address}]:{port}" if address.version == 6 else f"{address}:{port}"
    return found


def has_host_names(resource: Mapping[str, Any]) -> bool:
    """Return whether the endpoint of a peer is a host name, whose address can change."""
    return any(re.match(r"(?!\[)[^:]*[^0-9.:]", peer["endpoint"]) for peer in resource["peers"])


def set_endpoints(interface: str, netns_path: str, endpoints: Mapping[str, str]) -> None:
    if endpoints:
        with enter_netns(netns_path):
            run(
                "wg",
                "set",
                interface,
                *(word for key, to in endpoints.items() for word in ("peer", key, "endpoint", to)),
            )
