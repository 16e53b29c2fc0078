"""The node agent of this machine: it polls for work, and tells the server what the machine has and offers."""

import logging
import math
import platform
import resource
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path
from typing import Any

from .. import signing
from ..client import NodeAgent, Round, Workload, ssh_protocol
from ..errors import NotFound, in_words
from ._disks import GIB, bytes_in
from ._firewall import ChangeMonitor
from ._images import ARCHITECTURE
from ._machine import Machine, Options
from ._trust import Trust
from .ssh import SshServer

logger = logging.getLogger(__name__)

FEATURES = ("options", "networks", "change")
"""What this node understands beside the models (``docs/directory.md``)."""

_REPORT_INTERVAL = 600.0  # seconds; a node that sends no report counts as offline
_FIREWALL_INTERVAL = 60.0  # seconds between two looks at the firewall if the kernel reports no change
_FIRST_EPHEMERAL_PORT = 32_768


class Node(NodeAgent):
    """A node agent that runs workloads on this machine."""

    def __init__(
        self,
        manager: Any,  # noqa: ANN401 - `Client` or `WorkloadManager`
        key: signing.Key,
        farm: Callable[[], int],  # returns the id of its farm; the server can be away when the node starts
        address: str,  # where other nodes and customers reach this machine
        capacity: Mapping[str, int],  # ``cru`` virtual cores, and GiB of memory and disks: ``mru``, ``hru``, ``sru``
        options: Options,
        interval: float,  # seconds between two polls
    ) -> None:
        self._manager, self._farm, self._address = manager, farm, address
        self._capacity, self._options = capacity, options
        self._reported, self._ports, self._closed = -math.inf, list[int](), threading.Event()
        self._machine = machine = Machine(key.node_id, partial(signing.unseal, key), options, self._hosts_of)
        self._ssh = SshServer(manager, key, options.folder, machine.ssh_ports, machine.inside)
        with ExitStack() as undo:
            undo.callback(self._ssh.close)
            self._trust = undo.enter_context(closing(Trust(manager, key.node_id, options.folder)))
            super().__init__(
                manager,
                key=key,
                interval=interval,
                journal=options.folder / "journal",
                deploy=machine.deploy,
                delete=self._delete,
                check=machine.check,
                describe=machine.describe,
                replace=machine.set_aside,
                change=machine.change,
                refresh=machine.refresh,
                verify=self._trust.verify,
                news=machine.news,
            )
            undo.callback(super().close)
            entries = self._journal.workloads.values()
            self._trust.adopt(each.workload for each in entries if each.is_verified and each.state != "deleted")
            _, most = resource.getrlimit(resource.RLIMIT_NOFILE)  # containers, readers of logs and visitors take some
            resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
            machine.gateway.start(self._closed)
            undo.pop_all()
        if machine.ssh_ports.problem:
            logger.warning("%s", machine.ssh_ports.problem)
        threading.Thread(target=self._keep_firewall, args=(ChangeMonitor(),), name="firewall", daemon=True).start()

    @property
    def is_busy(self) -> bool:
        """Whether work on a workload is going on."""
        return self._machine.is_busy

    def run_once(self) -> Round:
        """Report what is new about this machine, then do what `NodeAgent` does."""
        try:
            self.report()
        finally:  # the workloads need care, also while the server is away
            try:
                done = super().run_once()
            finally:
                self._ssh.start()
        return done

    def report(self) -> None:
        """Tell the server what this machine has and offers, every ten minutes."""
        if time.monotonic() - self._reported >= _REPORT_INTERVAL:
            about = {"os_version": platform.platform(), "address": self._address, "uptime": int(time.monotonic())}
            about |= {"node_id": self.node_id, "farm_id": self._farm()}
            self._manager.nodes_add(node={**about, "total_resources": self._capacity})
            with suppress(NotFound):  # a server that takes no offers
                self._offer()
            self._reported = time.monotonic()
        self._report_ports()

    def close(self) -> None:
        """Release the journal for another agent. Workloads go on."""
        self._closed.set()
        self._ssh.close()
        self._trust.close()
        super().close()

    def _offer(self) -> None:
        """Say what this node runs. Older servers ignore the arguments that they do not know."""
        options = self._options
        root = bytes_in(options.root_size) / GIB  # the server counts whole GiB
        self._manager.nodes_offer(
            node_id=self.node_id,
            kinds=["container", "volume", "network", *["zdb"] * bool(options.zdb_image)],
            images=["docker"],
            public_ip6=options.public_ip6 is not None,
            features=[*FEATURES, *[ssh_protocol.FEATURE] * bool(self._machine.ssh_ports.port)],
            ssh_port=self._machine.ssh_ports.port,
            root_size=math.ceil(root) if root >= 1 else 0,
            architecture=ARCHITECTURE,
            registries=list(options.registries),
            gateway=options.gateway.domain if options.gateway else "",
            name_price=options.gateway.name_price if options.gateway else "",
        )

    def _delete(self, workload: Workload) -> None:
        """Delete a workload. The server hears of a free port first, so that the same can be ordered again at once."""
        self._machine.delete(workload)
        self._trust.forget(workload)
        self._report_ports()

    def _report_ports(self) -> None:
        """Report which UDP ports programs on this machine use, its tunnels among them."""
        tables = filter(Path.exists, (Path("/proc/thread-self/net", name) for name in ("udp", "udp6")))
        lines = [line for table in tables for line in table.read_text("ascii").splitlines()[1:]]
        used = {int(line.split()[1].rpartition(":")[2], 16) for line in lines}
        ports = sorted(port for port in used if 0 < port < _FIRST_EPHEMERAL_PORT)
        if ports != self._ports:
            self._manager.nodes_publish_wg_ports(node_id=self.node_id, ports=ports)
            self._ports = ports

    def _hosts_of(self, node_id: str) -> list[str]:
        """Return the addresses and host names that the directory has for a node."""
        try:
            node = self._manager.nodes_get(node_id=node_id)
        except NotFound:
            return []
        found = [node.address, node.public_config.ipv4, node.public_config.ipv6]
        found += [address for interface in node.ifaces for address in interface.addrs]
        return [text.partition("/")[0] for text in found if text]

    def _keep_firewall(self, monitor: ChangeMonitor) -> None:
        """Write the rules again when the routes change, or another program has removed them."""
        with closing(monitor):
            while not self._closed.is_set():
                try:
                    self._machine.firewall.sync()
                except (RuntimeError, OSError) as error:
                    logger.warning("the firewall could not be updated: %s", in_words(error))
                monitor.wait(_FIREWALL_INTERVAL)
