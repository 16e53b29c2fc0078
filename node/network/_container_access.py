"""Gives a container its open ports and its shared networks, and takes them away."""

import logging
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from ipaddress import IPv4Address, ip_network

from ...errors import InputError, WorkloadManagerError, in_words
from ...rules import unseal_options
from ...rules.hosting._option_checks import check_ports, check_shared_networks
from ..containers._arguments import write_hosts
from ..containers._dependencies import Dependencies
from ..system._workload import LocalWorkload
from ..tasks._task import Task
from ._namespace import Namespace
from ._open_ports import OpenPorts
from ._shared_members import SharedNetworkMembers
from ._shared_router import SharedRouters

logger = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ContainerAccess:
    """Grants and withdraws a container's public ports on the node, and its membership in networks shared by apps.

    Thread-safe. Each method is idempotent.
    """

    ports: OpenPorts
    _members: SharedNetworkMembers
    _routers: SharedRouters
    _dependencies: Dependencies
    _unseal: Callable[[str], str]
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def check(self, task: Task) -> None:
        """Raise why a new version cannot have what it asks for, while the earlier one still runs."""
        if netns := self._find_network(task):
            with self._lock:
                self._check(task.workload, netns)

    def grant(self, task: Task) -> None:
        """Give a version what it asks for, or raise why not. What a rollback needs is kept for it until `settle`."""
        self._update(
            task, self._find_network(task), can_go_back=bool(task.update_policy and task.update_policy.can_go_back)
        )

    def lend_networks(self, task: Task) -> None:
        """Connect a container that runs a command in place of its program. It gets no ports."""
        container = task.workload
        if not container.options.shared_networks:
            return
        netns = self._check_network(task)
        with self._lock:
            self._members.check(container, netns)
            self._members.join(container, netns)
            self._connect_members(container.customer)
        self._spread_names(task)

    def withdraw(self, task: Task) -> None:
        """Free the ports of a container that has ended, and cut it off. Only a deletion frees its names."""
        self._update(task, None, can_go_back=False)

    def settle(self, task: Task) -> None:
        """Free the ports and the names of earlier versions, as this one has passed its trial."""
        with self._lock:
            self.ports.settle(task.workload)
            if task.workload not in self._members:
                return
            self._members.release_names(task.workload)
            self._connect_members(task.workload.customer)
        self._spread_names(task)

    def write_hosts(self, container: LocalWorkload) -> None:
        """Update a container's /etc/hosts."""
        write_hosts(container, unseal_options(container.options, self._unseal, container.spec), container.root_disk)

    def _find_network(self, task: Task) -> Namespace | None:
        """Return the first network of a container, or None if it asks for nothing."""
        options = task.workload.options
        if options.stopped or not (options.ports or options.shared_networks):
            return None
        return self._check_network(task)

    def _check_network(self, task: Task) -> Namespace:
        """Return the first network of a container, if what it asks for is valid. The server's checks do not count."""
        options = task.workload.options
        InputError.raise_if_any(check_ports(options.ports, "ports"))
        InputError.raise_if_any(check_shared_networks(options.shared_networks, "shared_networks"))
        netns = next(iter(self._dependencies.networks(task)), None)
        if netns is None or ip_network(netns.cidr).version != 4:
            raise RuntimeError("for open ports and shared networks, its first network needs an IPv4 range")
        if IPv4Address(task.workload.spec["network_connection"][0]["ipaddress"]) not in ip_network(netns.cidr):
            raise RuntimeError("its address is outside of its network")
        return netns

    def _check(self, container: LocalWorkload, netns: Namespace) -> None:
        self.ports.check(container)
        self._members.check(container, netns)

    def _update(self, task: Task, netns: Namespace | None, *, can_go_back: bool) -> None:
        container = task.workload
        with self._lock:
            concerns_names = container in self._members or bool(container.options.shared_networks)
            if netns:
                self._check(container, netns)
            self.ports.open(container, netns, can_go_back=can_go_back)
            if netns and container.options.shared_networks:
                self._members.join(container, netns)
            else:
                self._members.cut_off(container)
            if not can_go_back:
                self._members.release_names(container, is_gone=task.deletes)
            self._connect_members(container.customer)
        if concerns_names:
            self._spread_names(task)

    def _connect_members(self, customer: str) -> None:
        self._routers.sync(customer, self._members.list_by_customer(customer))

    def _spread_names(self, task: Task) -> None:
        """Update the /etc/hosts of a customer's members. One with a full disk does not fail the others."""
        for member in (task, *self._dependencies.list_other_containers(task)):
            try:
                if member.workload.options.shared_networks and not member.deletes:
                    self.write_hosts(member.workload)
            except (OSError, WorkloadManagerError) as error:
                logger.warning("workload %s could not get the new names: %s", member.workload.gwid, in_words(error))
