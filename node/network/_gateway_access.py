"""Lets a gateway reach only the published ports of an app, although it is a member of the app's network.

WireGuard binds the addresses of a peer to its key, so the gateway's farmer can use no others. Only if he relays a
customer's devices does he also have their addresses.
"""

import logging
import threading
import time
from collections.abc import Callable, Iterator
from ipaddress import IPv4Network, ip_network
from string import Template
from typing import NamedTuple

from ...client import ssh_protocol
from ...errors import in_words
from ...rules import ReservationState, WorkloadKind, workloads_of
from ...rules.hosting._sites import build_routes
from ..system._process import enter_netns, run
from ..system._workload import LocalWorkload
from ._lan import nft_list
from ._namespace import BRIDGE, Namespace
from ._networks import NetworkManager

logger = logging.getLogger(__name__)

_LINGER_TIME = 60.0  # seconds for which an earlier port stays open, as a gateway can get a revision later

_RULES = Template(f"""
table inet gateways
delete table inet gateways
table inet gateways {{
  chain limited {{
    ct state established,related accept
    $published
    oifname "{BRIDGE}" ip daddr != $containers accept comment "those of other reservations"
    reject
  }}
  chain forward {{ type filter hook forward priority filter - 1; iifname "w*" ip saddr $gateways goto limited; }}
  chain input {{ type filter hook input priority filter - 1;
    tcp dport {ssh_protocol.NETWORK_PORT} accept
    iifname "w*" ip saddr $gateways ct state new reject
  }}
}}
""")


class GatewayAccess(NamedTuple):
    """The container addresses and ports that HTTPS gateways may reach in one customer network."""

    gateways: tuple[str, ...]  # their ranges of addresses
    containers: tuple[str, ...]  # the addresses of the reservation's own
    published: frozenset[tuple[str, int]]  # each address with its port


def plan_gateway_access(case: ReservationState) -> Iterator[tuple[str, GatewayAccess]]:
    """Yield the name of each network of a signed text that has gateways, with what they may reach.

    A gateway runs nothing of the reservation. It publishes a name, or it is the hub, which an app lists first.
    """
    data = case.reservation.data_reservation
    refs = workloads_of(data, case.options)
    hosts = {node_id for ref in refs if ref.kind is not WorkloadKind.network for node_id in ref.node_ids}
    routes = build_routes(data, case.terms.sites)
    connections = [connection for container in data.containers for connection in container.network_connection]
    for network in data.networks:
        own = {node_id: found for (node_id, number), found in routes.items() if number == network.workload_id}
        hubs = [resource.node_id for resource in network.network_resources[:1] if case.options]
        node_ids = {*own, *hubs} - hosts
        subnets = [
            ip_network(each.iprange, strict=False) for each in network.network_resources if each.node_id in node_ids
        ]
        gateways = [text for subnet in subnets if isinstance(subnet, IPv4Network) for text in _list_ranges(subnet)]
        containers = [each.ipaddress for each in connections if each.network_id == network.name and each.ipaddress]
        if gateways and containers:
            published = frozenset((route.address, route.port) for found in own.values() for route in found)
            yield network.name, GatewayAccess(tuple(gateways), tuple(containers), published)


def _list_ranges(subnet: IPv4Network) -> tuple[str, str]:
    """Return the subnet of a node, and the tunnel address that is derived from it."""
    _, second, third, _ = subnet.network_address.packed
    return str(subnet), f"100.64.{second}.{third}"


class _AppliedRules(NamedTuple):
    """The nftables rules that were last written into a network for its gateways."""

    netns: Namespace
    rules: str
    last_published: dict[tuple[str, int], float]  # by `time.monotonic`


class GatewayFilter:
    """Writes the nftables rules that let an HTTPS gateway reach only the published ports in an app's network.

    Thread-safe. ``find_access`` reads the latest signed text of a network.
    """

    def __init__(self, networks: NetworkManager, find_access: Callable[[LocalWorkload], GatewayAccess | None]) -> None:
        self._networks = networks
        self._find_access = find_access
        self._written: dict[str, _AppliedRules] = {}  # by the name of the namespace
        self._lock = threading.Lock()

    def sync(self) -> None:
        """Bring the rules of each network up to date. This runs no program unless something has changed."""
        for netns in self._networks.list_all():
            try:
                self.protect(netns)
            except (RuntimeError, OSError) as error:  # the next round tries again
                logger.warning("the rules for the gateway of %s are outdated: %s", netns.owner.gwid, in_words(error))

    def protect(self, netns: Namespace) -> None:
        """Write the rules of one network, if it has a gateway."""
        with self._lock:
            access = self._find_access(netns.owner)
            if access is None:
                return
            now = time.monotonic()
            before = self._written.get(netns.name)
            if before is None or before.netns is not netns:
                before = _AppliedRules(netns, "", {})
            seen = {target: then for target, then in before.last_published.items() if now - then < _LINGER_TIME}
            seen |= dict.fromkeys(access.published, now)
            targets = [f"{address} . {port}" for address, port in sorted(seen)]
            rules = _RULES.substitute(
                gateways=nft_list(access.gateways),
                containers=nft_list(access.containers),
                published=f"ip daddr . tcp dport {nft_list(targets)} accept" if targets else "",
            )
            if rules != before.rules:
                with enter_netns(netns.path):
                    run("nft", "-f", "-", stdin=rules)
            self._written[netns.name] = _AppliedRules(netns, rules, seen)

    def forget(self, netns_name: str) -> None:
        with self._lock:
            self._written.pop(netns_name, None)
