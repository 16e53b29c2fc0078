"""Tells from this computer's routes whether it is in the private network of a reservation."""

import socket
from contextlib import suppress
from ipaddress import ip_address, ip_network

from .. import rules
from ..models.documents import Data


def source_address(other: str) -> str:
    """Return the source address of the route to a host; empty if there is no route. This sends no packet."""
    family = socket.AF_INET6 if ":" in other else socket.AF_INET
    with suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.connect((other, 9))
        return str(probe.getsockname()[0])
    return ""


def is_connected(data: Data) -> bool:
    """Return whether this computer is in the network of a reservation, as one of its peers."""
    ranges = [ip_network(text, strict=False) for peer in rules.client_peers(data) for text in peer.allowed_iprange]
    nodes = (rules.node_address(part.iprange) for network in data.networks for part in network.network_resources)
    own = [ip_address(address) for address in map(source_address, nodes) if address]
    return any(address in subnet for address in own for subnet in ranges)
