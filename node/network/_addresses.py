"""Chooses the IPv4 addresses of the egress veths, so that they hide nothing that the machine needs.

The node's other fixed addresses cannot collide: they exist only in its namespaces, or are link-local IPv6 addresses.
"""

import json
import socket
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import IPv4Network
from typing import NamedTuple

from ...common.address import CONTAINER_RESOLVER
from ..system._process import ip
from ._lan import HOST_VETH_PREFIX
from ._resolvers import list_resolvers

HOST_GATEWAY = CONTAINER_RESOLVER  # with DNAT, the host need not have this address
HOST_ADDRESSES = (HOST_GATEWAY, "169.254.119.109")  # routed guests of Incus and LXD have the first as their router
EGRESS_POOLS = (IPv4Network("198.18.0.0/16"), IPv4Network("240.119.0.0/16"))  # reserved by RFC 2544 and RFC 1112

_MIN_PREFIX = 15  # a wider route is not about these ranges
_LINK_LOCAL = "169.254.0.0/16"  # many machines have this route without a use for it


class EgressAddresses(NamedTuple):
    """The IPv4 addresses for the veth links over which the customer networks on a node reach the internet."""

    host: str = HOST_ADDRESSES[0]  # the host end of every egress veth
    pool: IPv4Network = EGRESS_POOLS[0]  # has one address for the other end of each

    def avoid_collisions(self, nameserver: str) -> EgressAddresses:
        """Return them, with a free one in place of each that the machine uses. ``nameserver`` is that of containers."""
        used = []
        for text in (*_list_routed(), *list_resolvers(), nameserver):
            with suppress(ValueError):  # it is empty, or a typo in resolv.conf
                used.append(IPv4Network(text, strict=False))

        def is_used(candidate: str | IPv4Network) -> bool:
            wanted = IPv4Network(candidate)
            return any(network.overlaps(wanted) for network in used if network.prefixlen >= _MIN_PREFIX)

        return EgressAddresses(min(self.host, *HOST_ADDRESSES, key=is_used), min(self.pool, *EGRESS_POOLS, key=is_used))


def choose_address(pool: IPv4Network, veth: str) -> str:
    """Return the address that belongs to a veth of the host. It is unique without an allocator."""
    return str(pool[socket.if_nametoindex(veth) % pool.num_addresses])


def _list_routed() -> Iterator[str]:
    """Yield the machine's own addresses, and the destinations and routers of its routes, in all routing tables."""
    for route in json.loads(ip("-4 -json route show table all") or "[]"):
        is_own = route.get("dev", "").startswith(HOST_VETH_PREFIX)
        if is_own or route.get("type", "unicast") not in ("unicast", "local"):
            continue
        if route["dst"] not in ("default", _LINK_LOCAL):
            yield route["dst"]
        yield from (hop["gateway"] for hop in (route, *route.get("nexthops", ())) if "gateway" in hop)
