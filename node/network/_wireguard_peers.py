"""Keeps a network's WireGuard tunnel connected: resolves the endpoints of peers, and sends keepalives to hubs."""

import logging
import math
import socket
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from ipaddress import ip_network
from typing import Any

from ...errors import WorkloadManagerError
from ..system._process import enter_netns
from ..system._workload import LocalWorkload
from ..tasks._task import State
from ._namespace import Namespace
from ._wireguard import NodeHosts, find_endpoints, has_host_names, set_endpoints

logger = logging.getLogger(__name__)

# Seconds until the names of peers are looked up again.
_RESOLVE_INTERVAL = 300.0
_RESOLVE_BACKOFF = 10.0

_KEEPALIVE_INTERVAL = 5.0  # seconds
_DISCARD_PORT = 9


class Peers:
    """Keeps a customer network's WireGuard tunnel connected, by resolving endpoints and sending keepalives.

    Use it only from that network's task.
    """

    def __init__(
        self, workload: LocalWorkload, resource: Mapping[str, Any], netns: Namespace, hosts_of: NodeHosts | None
    ) -> None:
        self._workload = workload
        self._resource = resource
        self._netns = netns
        self._hosts_of = hosts_of
        self._known = dict[str, str]()
        self._due = -math.inf
        self._last_keepalive = -math.inf
        self._hubs = list(_hubs_of(workload.spec, resource))
        self.status: tuple[State, str] = "pending", ""
        self.result_data: dict[str, object] = {}  # for the network's result

    def advance(self) -> float:
        """Do what is due, and return when to be called again, by `time.monotonic`."""
        if self._netns.reservation_id != self._workload.reservation_id:  # a newer reservation configures it
            self.status = "ok", ""
            return math.inf
        if self._due <= time.monotonic():
            self._due = self._resolve() + time.monotonic()
        if self._hubs and self._last_keepalive + _KEEPALIVE_INTERVAL <= time.monotonic():
            self._send_keepalives()
        return min(self._due, self._last_keepalive + _KEEPALIVE_INTERVAL if self._hubs else math.inf)

    def _resolve(self) -> float:
        """Resolve and set the endpoints, and return the seconds until the next lookup."""
        try:
            found = find_endpoints(self._workload.spec, self._resource, self._hosts_of)
        except WorkloadManagerError as error:
            logger.warning("network %s waits for the addresses of other nodes: %s", self._workload.gwid, error)
            return _RESOLVE_BACKOFF
        netns = self._netns
        set_endpoints(netns.wireguard_interface, netns.path, dict(found.usable.items() - self._known.items()))
        self._known = found.usable
        self.result_data = {"not_called": found.in_lan[:32]} if found.in_lan else {}
        if found.unresolved:
            self.status = "failed", f"the host name {found.unresolved[0]} of one of its peers cannot be resolved"
            return _RESOLVE_BACKOFF
        self.status = "ok", ""
        return _RESOLVE_INTERVAL if has_host_names(self._resource) else math.inf

    def _send_keepalives(self) -> None:
        """Send an empty datagram through the tunnel to each node that has no endpoint for this one.

        A restarted hub has forgotten this node's address. WireGuard repeats its handshake 15 seconds after unanswered
        data, but only after two minutes of its own keepalives.
        """
        self._last_keepalive = time.monotonic()
        for address in self._hubs:
            family = socket.AF_INET6 if ":" in address else socket.AF_INET
            with suppress(OSError), enter_netns(self._netns.path), socket.socket(family, socket.SOCK_DGRAM) as sender:
                sender.bind((self._netns.gateway, 0))
                sender.sendto(b"", socket.MSG_DONTWAIT, (address, _DISCARD_PORT))


def _hubs_of(network: Mapping[str, Any], resource: Mapping[str, Any]) -> Iterator[str]:
    """Yield the in-network address of each node that lists this one as a peer without an endpoint."""
    for other in network["network_resources"]:
        if any(
            peer["public_key"] == resource["wireguard_public_key"] and not peer["endpoint"] for peer in other["peers"]
        ):
            with suppress(ValueError, IndexError):
                yield str(ip_network(other["iprange"], strict=False)[1])
