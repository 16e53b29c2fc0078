"""This machine as a node: it deploys, checks and deletes workloads, and tells the server what it has and offers."""

import platform
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from ipaddress import IPv6Network
from pathlib import Path
from typing import Any

from .. import signing
from ..client import InProgress, NodeAgent, Round, Workload
from ..errors import NotFound
from ._containers import Containers
from ._firewall import GATE
from ._images import Images
from ._logs import Logs
from ._networks import Networks
from ._programs import Jobs, Podman, short
from ._unit import Unit, make_disk, remove_disk, unmount

_EVERY = 600.0  # seconds between two reports; a node that sends none counts as silent
_OFTEN = 60.0  # seconds between two looks at the firewall: other programs that load rules can remove those of the node
_FIRST_TEMPORARY = 32_768  # the first port that programs get for a short time


@dataclass(frozen=True, slots=True)
class Options:
    """The farmer's choices for the workloads of a node."""

    folder: Path  # has the journal, the disks and the output of containers
    root_size: str = "2G"  # the size of the root file system of each container
    zdb_image: str = ""  # the image of 0-db; without it, the node does not offer 0-db
    nameserver: str = ""  # answers what containers ask for names; by default, the machine's own name server
    public_ip6: IPv6Network | None = None  # the range for public IPv6 addresses of containers, if there is one


class Machine:
    """The workloads on this machine. Each step can be repeated, so that a node can go on after a crash."""

    def __init__(self, node_id: str, unseal: Callable[[str], str], options: Options) -> None:
        folder = options.folder.resolve()  # programs have another working folder, and podman compares paths as texts
        self._node_id, self._options, self._folder = node_id, options, folder / "workloads"
        self._folder.mkdir(parents=True, exist_ok=True, mode=0o711)  # users of containers have to pass through
        self._jobs, podman = Jobs(), Podman()
        self._images = Images(node_id, folder / "images", podman)
        self.networks = Networks(node_id, unseal, options.nameserver, options.public_ip6)
        self.logs, names = Logs(folder / "logs"), self._folder / "resolv.conf"
        names.write_text(f"nameserver {GATE}\n", encoding="ascii")
        parts = (podman, self._images, self.networks, self.logs)
        self._containers = Containers(names, *parts, unseal, options.root_size)

    def deploy(self, workload: Workload) -> Mapping[str, object]:
        """Make what is missing of a workload, and return facts about it."""
        unit = self._unit(workload)
        match str(workload.type):
            case "network":
                space = self.networks.make(unit)
                self.logs.listen(space)
                return {"subnet": space.gateway}
            case "volume":
                make_disk(unit.folder, f"{unit.content['size']}G", unit.first_user)
                return {"volume_id": unit.gwid}
            case "container":
                image = self._images.use(unit)
                disks = {each["mountpoint"]: self._disk_of(unit, each["volume_id"]) for each in unit.content["volumes"]}
                run, load = partial(self._containers.run, unit, disks), partial(self._images.load, image)
                return self._jobs.result(unit.name, "deploy", run, prepare=load, saying=f"loading the image {image}")
            case "zdb" if self._options.zdb_image:
                return self._jobs.result(unit.name, "deploy", partial(self._run_zdb, unit))
        raise RuntimeError(f"this node does not offer {workload.type}")

    def delete(self, workload: Workload) -> None:
        """Delete a workload with its data, also one that is not there. What uses it stops."""
        unit = self._unit(workload)
        ending = f"delete {unit.user}"
        match str(workload.type):
            case "container" | "zdb":
                self._jobs.result(unit.name, ending, partial(self._remove_container, unit))
            case _ if self._jobs.has(ending):  # the containers that use it come first
                raise InProgress
            case "network":
                self.logs.close(self.networks.remove(unit))
            case "volume":
                self._jobs.result(unit.name, "delete", partial(self._remove_volume, unit))

    def set_aside(self, workload: Workload) -> None:
        """Delete a workload whose id belongs to another order now. Its disk is kept, and is not used any more."""
        unit = self._unit(workload)
        if str(workload.type) in ("container", "network"):
            self.delete(workload)
        else:
            self._containers.stop(unit)
            unmount(unit.folder / "disk")

    def check(self, workload: Workload) -> str:
        """Return why a workload does not run, or an empty text."""
        unit = self._unit(workload)
        if self._jobs.purpose_of(unit.name) not in ("", "check"):
            return "it is starting"
        match str(workload.type):
            case "network":
                return self.networks.problem_of(unit)
            case "volume":
                return "" if (unit.folder / "disk").is_mount() else "its disk is not there"
        if not self._containers.has_process(unit):
            return self._jobs.result(unit.name, "check", partial(self._containers.problem_of, unit))
        return "" if self._containers.is_connected(unit) else "it is not connected to its network"

    def _unit(self, workload: Workload) -> Unit:
        gwid, user, created = workload.workload_id, str(workload.user), workload.created
        # After a backup was restored, ids are given again. With these names, nobody gets what belongs to others.
        name = f"wm-{gwid}-{short(self._node_id, user, created)}"
        return Unit(gwid, user, workload.content, name, self._folder / f"{gwid}.{user}.{created}")

    def _disk_of(self, unit: Unit, volume_id: str) -> Path:
        """Return where a disk of the same customer is mounted. It can be of another order."""
        for place in self._folder.glob(f"{volume_id}.{unit.user}.*/disk"):
            if place.is_mount():
                return place
        raise RuntimeError(f"its disk {volume_id} is not on this node")

    def _remove_volume(self, unit: Unit) -> None:
        self._containers.stop_users_of(unit.folder / "disk")
        remove_disk(unit.folder)

    def _run_zdb(self, unit: Unit) -> Mapping[str, object]:
        spaces = self.networks.of(unit.user)
        if not spaces:
            raise RuntimeError("a 0-db needs a network of its customer on this node: order one, too")
        space = max(spaces, key=lambda each: each.reservation == unit.reservation)  # that of the same order, if any
        return self._containers.run_zdb(unit, space, self._options.zdb_image)

    def _remove_container(self, unit: Unit) -> None:
        self._containers.remove(unit)
        self._images.let_go(unit)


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
        self._reported, self._refreshed, self._ports = -_EVERY, 0.0, list[int]()
        self._machine = machine = Machine(key.node_id, partial(signing.unseal, key), options)
        super().__init__(
            manager,
            key=key,
            interval=interval,
            journal=options.folder / "journal",
            deploy=machine.deploy,
            delete=self._delete,
            check=machine.check,
            replace=machine.set_aside,
        )

    def run_once(self) -> Round:
        """Report what is new about this machine, then do what `NodeAgent` does."""
        if time.monotonic() - self._refreshed >= _OFTEN:
            self._machine.networks.refresh()
            self._refreshed = time.monotonic()
        try:
            self.report()
        finally:  # the workloads need care, also while the server is away
            done = super().run_once()
        return done

    def report(self) -> None:
        """Tell the server what this machine has and offers, every ten minutes."""
        if time.monotonic() - self._reported >= _EVERY:
            about = {"os_version": platform.platform(), "address": self._address, "uptime": int(time.monotonic())}
            about |= {"node_id": self.node_id, "farm_id": self._farm()}
            self._manager.nodes_add(node={**about, "total_resources": self._capacity})
            kinds = ["container", "volume", "network", *["zdb"] * bool(self._options.zdb_image)]
            public = self._options.public_ip6 is not None
            with suppress(NotFound):  # an older server, which does not ask
                self._manager.nodes_offer(node_id=self.node_id, kinds=kinds, images=["docker"], public_ip6=public)
            self._reported = time.monotonic()
        self._report_ports()

    def _delete(self, workload: Workload) -> None:
        """Delete a workload. The server hears of a free port first, so that the same can be ordered again at once."""
        self._machine.delete(workload)
        self._report_ports()

    def _report_ports(self) -> None:
        """Report which UDP ports programs on this machine use, its tunnels among them."""
        lines = [
            line for name in ("udp", "udp6") for line in Path("/proc/net", name).read_text("ascii").splitlines()[1:]
        ]
        used = {int(line.split()[1].rpartition(":")[2], 16) for line in lines}
        ports = sorted(port for port in used if 0 < port < _FIRST_TEMPORARY)
        if ports != self._ports:
            self._manager.nodes_publish_wg_ports(node_id=self.node_id, ports=ports)
            self._ports = ports
