"""Sets up, maintains and deletes the network of a reservation, with its public names."""

import math
from dataclasses import dataclass
from functools import partial

from .backups._apps import NodeApps
from .containers._dependencies import Dependencies
from .gateway._gateway import Gateway
from .gateway._publisher import Publisher
from .network._gateway_access import GatewayFilter
from .network._log_server import LogServer
from .network._networks import NetworkManager
from .network._wireguard import NodeHosts
from .network._wireguard_peers import Peers
from .ssh import SshSockets
from .tasks._phases import TaskEvent
from .tasks._task import State, Task, Tasks, seconds_until
from .traffic._recorder import TrafficRecorder


@dataclass(frozen=True, slots=True, kw_only=True)
class NetworkLifecycle:
    """Sets up, maintains and deletes the network workloads on a node. Its methods run in each workload's thread."""

    tasks: Tasks
    networks: NetworkManager
    dependencies: Dependencies
    gateway: Gateway
    gateway_filter: GatewayFilter
    log_server: LogServer
    ssh_ports: SshSockets
    traffic: TrafficRecorder
    apps: NodeApps
    hosts_of: NodeHosts | None

    def run(self, task: Task) -> None:
        """Set up a network, then maintain its peers and published names. Containers wait only for the setup."""
        workload = task.workload
        netns = self.networks.setup(workload)
        resource = self.networks.resource_of(workload)
        self.gateway_filter.protect(netns)
        self.log_server.listen(netns)
        self.ssh_ports.listen(netns)
        self.gateway.sync()
        peers = Peers(workload, resource, netns, self.hosts_of)
        publisher = Publisher(self.gateway, workload, self.tasks.notify, partial(self.apps.is_stopped, workload))
        task.advance(TaskEvent.CREATE)
        task.set("pending")  # wakes up the containers that wait
        while True:
            due = min(publisher.advance(), peers.advance())
            statuses, result_data = publisher.report()
            task.result_data = {"subnet": netns.gateway_cidr, **peers.result_data, **result_data}
            task.set(*_worst_of([peers.status, *statuses]))
            if due == math.inf and not statuses:
                return
            task.wait_until(publisher.has_news, None if due == math.inf else seconds_until(due))

    def delete(self, task: Task) -> None:
        self.gateway.release(task.workload)
        self.dependencies.wait_for_deletions(task)
        self.traffic.save_before_deletion(task.workload)
        self.log_server.close(netns_name := self.networks.teardown(task.workload))
        self.ssh_ports.close(netns_name)
        self.gateway_filter.forget(netns_name)
        self.traffic.forget(netns_name)


def _worst_of(statuses: list[tuple[State, str]]) -> tuple[State, str]:
    """Combine the statuses of a workload's parts: pending if any is pending, else failed if any has failed."""
    for wanted in ("pending", "failed"):
        if found := [message for state, message in statuses if state == wanted]:
            return wanted, "; ".join(dict.fromkeys(filter(None, found[:1] if wanted == "pending" else found)))
    return "ok", ""
