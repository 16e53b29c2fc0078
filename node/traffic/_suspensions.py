"""Cuts suspended apps off from the internet and from their tunnels.

A program can save its data elsewhere when it ends, so containers keep their network for the longest time that one of
them gets to stop. They stop one after the other, which would let a hostile app go on for hours.
"""

import logging
import time

from ...errors import in_words
from ...rules import MAX_GRACE_PERIOD
from ..backups._app import origin_of
from ..network._firewall import Firewall, SuspendedNetwork
from ..network._namespace import Namespace
from ..network._networks import NetworkManager
from ..system._workload import LocalWorkload
from ..trust._store import ReservationIdentity

logger = logging.getLogger(__name__)


class Suspensions:
    """Cuts a node's suspended apps off from the internet and their tunnels. Use it only from the agent's thread."""

    def __init__(self, networks: NetworkManager, firewall: Firewall) -> None:
        self._networks = networks
        self._firewall = firewall
        self._suspended: dict[
            tuple[ReservationIdentity, str], float
        ] = {}  # since when, by the kind of workload that says so

    def note(self, workload: LocalWorkload) -> None:
        """Take the word of a workload for its whole app, before its task starts."""
        key = origin_of(workload), workload.kind
        if workload.options.backup or workload.is_suspended == (key in self._suspended):
            return
        if workload.is_suspended:
            self._suspended[key] = time.monotonic()
        else:
            del self._suspended[key]
        self.sync()

    def sync(self) -> None:
        """Bring the firewall of each network up to date. This runs no program unless something has changed."""
        now = time.monotonic()
        suspended = {origin for origin, _ in self._suspended}
        overdue = {origin for (origin, _), since in self._suspended.items() if now - since >= MAX_GRACE_PERIOD}
        for netns in self._networks.list_all():
            try:
                self._firewall.set_closure(netns.path, _plan_closure(netns, suspended, overdue))
            except (RuntimeError, OSError) as error:  # the firewall's own thread tries again
                logger.warning("the firewall could not be updated: %s", in_words(error))


def _plan_closure(
    netns: Namespace, suspended: set[ReservationIdentity], overdue: set[ReservationIdentity]
) -> SuspendedNetwork:
    """Return what to close in a network. Backups go on, and so do other apps that share it."""
    if not suspended:
        return SuspendedNetwork()
    members = netns.members.copy()
    addresses = [address for address, each in members.items() if origin_of(each) in overdue and not each.options.backup]
    return SuspendedNetwork(tuple(sorted(addresses)), transit=origin_of(netns.owner) in suspended)
