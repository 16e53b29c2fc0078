"""Repeats an update of the firewall whenever the routes or the rules of the machine have changed."""

import logging
import os
import select
import socket
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import closing, suppress

from ...errors import in_words

logger = logging.getLogger(__name__)

_INTERVAL = 60.0  # seconds between syncs if netlink reports no change
_DEBOUNCE = 1.0  # seconds
_NETLINK_NETFILTER = 12


def try_update(step: Callable[[], None]) -> None:
    """Run a step, and log its failure."""
    try:
        step()
    except (RuntimeError, OSError) as error:
        logger.warning("the firewall could not be updated: %s", in_words(error))


class ChangeMonitor:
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

    def repeat(self, steps: Sequence[Callable[[], None]], closed: threading.Event) -> None:
        """Run some steps now and after each change, until ``closed`` is set."""
        with closing(self):
            while not closed.is_set():
                for step in steps:
                    try_update(step)
                self._wait(_INTERVAL)

    def _wait(self, timeout: float) -> None:
        """Return shortly after a change, or after the timeout."""
        if self._poll.poll(timeout * 1000):
            time.sleep(_DEBOUNCE)
        while events := self._poll.poll(0):
            with suppress(OSError):  # the kernel has dropped messages
                os.read(events[0][0], 65_536)

    def close(self) -> None:
        """Stop listening."""
        for listener in self._sockets:
            listener.close()
