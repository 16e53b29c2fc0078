"""The farmer's side of the network: the host and its LAN, which customers must not reach."""

import json
import socket
from collections.abc import Iterable, Mapping
from ipaddress import (
    IPv4Address,
    IPv4Interface,
    IPv4Network,
    IPv6Address,
    IPv6Network,
    collapse_addresses,
    ip_address,
    ip_network,
)
from pathlib import Path
from typing import Any, NamedTuple, Self

from ...directory._checks import MAX_LIST_LENGTH
from ..system._process import ip

HOST_VETH_PREFIX = "wmh"  # of the host ends of the veth pairs to customer networks

_ALWAYS = (
    *("0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12", "192.168.0.0/16"),
    *("198.18.0.0/15", "224.0.0.0/3", "::/127", "fc00::/7", "fe80::/10", "ff00::/8"),
)
_MIN_PREFIX = 8  # a route with a shorter prefix leads to the internet


class Lan(NamedTuple):
    """The addresses that a node's containers must not reach: private ranges, and all routes in the host's tables."""

    ipv4: tuple[IPv4Network, ...]
    ipv6: tuple[IPv6Network, ...]
    uplinks: tuple[str, ...]  # the interfaces with an IPv4 default route
    uplinks6: tuple[str, ...]
    public: tuple[str, ...]  # the public addresses of containers
    own: tuple[str, ...]  # the IPv4 addresses of the host, except on loopback and towards containers
    interfaces: tuple[str, ...]  # that have those
    egress: Mapping[str, str]  # the IPv4 address behind each of the node's veths

    @classmethod
    def read(cls) -> Self:
        networks = {ip_network(each) for each in _ALWAYS}
        public = set[str]()
        own = dict[str, str]()
        egress = dict[str, str]()
        uplinks = {4: set[str](), 6: set[str]()}
        for version in (4, 6) if has_ipv6() else (4,):
            for route in json.loads(ip(f"-{version} -json route show table all") or "[]"):
                network = None if route["dst"] == "default" else ip_network(route["dst"], strict=False)
                if route.get("dev", "").startswith(HOST_VETH_PREFIX):
                    public |= {route["dst"]} if version == 6 and network and network.num_addresses == 1 else set()
                    if version == 4 and network and network.num_addresses == 1 and "type" not in route:
                        egress[route["dev"]] = route["dst"]
                elif network and network.prefixlen >= _MIN_PREFIX:
                    networks.add(network)
                    if route.get("type") == "local" and version == 4 and not network.is_loopback:
                        own[route["dst"]] = route.get("dev", "lo")
                else:
                    uplinks[version] |= _interfaces_of(route)
        return cls(
            tuple(collapse_addresses(each for each in networks if isinstance(each, IPv4Network))),
            tuple(collapse_addresses(each for each in networks if isinstance(each, IPv6Network))),
            tuple(sorted(uplinks[4])),
            tuple(sorted(uplinks[6])),
            tuple(sorted(each for each in public if not each.startswith("fe80:"))),
            tuple(sorted(own)),
            tuple(sorted(set(own.values()) - {"lo"})),
            egress,
        )

    def has(self, address: IPv4Address | IPv6Address) -> bool:
        return any(address in network for network in (self.ipv4 if address.version == 4 else self.ipv6))

    def nft_sets(self) -> str:
        """Return the sets ``lan4`` and ``lan6``, for a table of nftables."""
        return "\n".join(
            f"set lan{version} {{ type ipv{version}_addr; flags interval; elements = {nft_list(networks)}; }}"
            for version, networks in ((4, self.ipv4), (6, self.ipv6))
        )


def list_private_interfaces() -> list[dict[str, object]]:
    """Return the machine's interfaces that have private IPv4 addresses, with those, as the directory has them."""
    interfaces = list[dict[str, object]]()
    for link in json.loads(ip("-4 -json address show scope global") or "[]"):
        cidrs = [f"{entry['local']}/{entry['prefixlen']}" for entry in link.get("addr_info", ()) if "local" in entry]
        private = [cidr for cidr in cidrs if IPv4Interface(cidr).is_private]
        if private and not link["ifname"].startswith(HOST_VETH_PREFIX):
            interfaces.append({"name": link["ifname"], "addrs": private[:MAX_LIST_LENGTH]})
    return interfaces[:MAX_LIST_LENGTH]


def nft_list(values: Iterable[object]) -> str:
    return f"{{ {', '.join(map(str, values))} }}"


def _interfaces_of(route: dict[str, Any]) -> set[str]:
    return {hop["dev"] for hop in (route, *route.get("nexthops", ())) if hop.get("dev", "lo") != "lo"}


def has_ipv6() -> bool:
    """Return False if the kernel was started with ``ipv6.disable=1``."""
    return Path("/proc/sys/net/ipv6").exists()


def resolve(host: str) -> list[IPv4Address | IPv6Address]:
    """Return the addresses of a host, IPv4 first; none if it cannot be resolved. This can take many seconds."""
    try:
        found = [ip_address(each[4][0]) for each in socket.getaddrinfo(host.strip("[]"), None, type=socket.SOCK_DGRAM)]
    except OSError, ValueError:
        return []
    return sorted((getattr(each, "ipv4_mapped", None) or each for each in found), key=lambda each: each.version)
