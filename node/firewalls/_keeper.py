"""Keeps the node's own rules and its openings in other firewalls, while routes change and programs flush them."""

import logging
import os
import select
import socket
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import replace

from ...errors import in_words
from .._options import Options
from ..network._firewall import Firewall
from ..network._lan import resolve
from ..network._networks import NetworkManager
from ._openings import Needs, Openings, find_blockages

logger = logging.getLogger(__name__)

_INTERVAL = 60.0  # seconds between syncs if netlink reports no change
_DEBOUNCE = 1.0  # seconds
_NETLINK_NETFILTER = 12


class FirewallKeeper:
    """``get_address`` returns the address or the host name that the node publishes."""

    def __init__(
        self, options: Options, firewall: Firewall, networks: NetworkManager, get_address: Callable[[], str]
    ) -> None:
        self._options = options
        self._firewall = firewall
        self._networks = networks
        self._get_address = get_address
        self._openings = Openings()

    def start(self, closed: threading.Event) -> None:
        """Work in a thread, until ``closed`` is set."""
        threading.Thread(target=self._run, args=(_ChangeMonitor(), closed), name="firewall", daemon=True).start()

    def is_blocked(self) -> bool:
        """Return whether another firewall blocks apps. Only a gateway needs its SSH port: others can be behind NAT."""
        options = self._options if self._options.gateway else replace(self._options, ssh_port=0)
        _try(self._sync_openings)
        with suppress(RuntimeError):
            return bool(find_blockages(Needs.of_node(options)))
        return False

    def _run(self, monitor: "_ChangeMonitor", closed: threading.Event) -> None:
        with closing(monitor):
            while not closed.is_set():
                for step in (self._firewall.sync, self._sync_openings, self._sync_hairpin):
                    _try(step)
                monitor.wait(_INTERVAL)

    def _sync_openings(self) -> None:
        if self._options.open_firewall:
            self._openings.sync(Needs.of_node(self._options)._replace(udp_ports=self._networks.list_tunnel_ports()))
        elif self._options.open_firewall is not None:
            self._openings.sync(Needs(has_containers=False))

    def _sync_hairpin(self) -> None:
        if self._options.gateway and (addresses := resolve(self._get_address())):
            self._firewall.set_published_addresses({str(address) for address in addresses if address.version == 4})


def _try(step: Callable[[], None]) -> None:
    try:
        step()
    except (RuntimeError, OSError) as error:
        logger.warning("the firewall could not be updated: %s", in_words(error))


class _ChangeMonitor:
    """Listens on netlink for changes of the host's addresses, routes, forwarding and nftables rules."""

    def __init__(self) -> None:
        # The multicast groups of netlink.
        addresses_and_routes = 0x550
        forwarding = 1 << 23
        rules = 1 << 6
        self._sockets = list[socket.socket]()
        self._poll = select.poll()
        for protocol, groups in (
            (socket.NETLINK_ROUTE, addresses_and_routes | forwarding),
            (_NETLINK_NETFILTER, rules),
        ):
            listener = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, protocol)
            listener.bind((0, groups))
            self._sockets.append(listener)
            self._poll.register(listener, select.POLLIN)

    def wait(self, timeout: float) -> None:
        """Return shortly after a change, or after the timeout."""
        if self._poll.poll(timeout * 1000):
            time.sleep(_DEBOUNCE)
        while events := self._poll.poll(0):
            with suppress(OSError):  # the kernel has dropped messages
                os.read(events[0][0], 65_536)

    def close(self) -> None:
        for each in self._sockets:
            each.close()
