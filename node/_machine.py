"""This machine's workloads: the functions that a node agent calls to deploy, change, check and delete them."""

import math
import re
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from ipaddress import IPv6Network
from pathlib import Path

from ..client import InProgress, Workload
from ._api import Api
from ._caddy import GatewayOptions
from ._containers import Containers
from ._dependencies import Dependencies
from ._disks import bytes_in, make_passable, remove_folder, unmount
from ._firewall import Firewall
from ._gateway import Gateway
from ._images import Images
from ._inherited import Inherited
from ._logs import Logs
from ._networks import NetworkManager
from ._peers import Peers
from ._podman import Podman
from ._process import short_hash
from ._sites import Sites
from ._storage import Storage, default_image_space
from ._supervisor import Supervisor
from ._tasks import State, Task, Tasks, Trial, seconds_until
from ._versions import Versions
from ._volume_tasks import VolumeTasks
from ._wireguard import NodeHosts
from ._workload import LocalWorkload, since_in
from .ssh import Inside, Ports

_RESTART_PAUSE = 10.0  # seconds after which a container that ended is started again while its next image is pulled


@dataclass(frozen=True, slots=True)
class Options:
    """The farmer's choices for the workloads of a node."""

    folder: Path  # has the journal, the volumes, the images and the logs
    root_size: str = "2G"  # the size of the root file system of each container
    zdb_image: str = ""  # the image of 0-db; without it, the node does not offer 0-db
    nameserver: str = ""  # the DNS resolver of containers; by default that of the machine
    public_ip6: IPv6Network | None = None  # the range for public IPv6 addresses of containers, if there is one
    image_space: str = ""  # the size of the file system for images; by default a fifth of the disk, up to 20 GiB
    registries: tuple[str, ...] = ()  # on this machine or in its LAN, which customers can name: HOST or HOST:PORT
    trial_time: float = 10.0  # seconds that a new version has to run; it has six times as long to become healthy
    gateway: GatewayOptions | None = None  # if the node publishes containers
    ssh_port: int = 0  # where customers reach the inside of their containers; 0 for nowhere


class Machine:
    """The workloads on this machine. Each step can be repeated, so that a node can go on after a crash.

    The work runs in threads. Until it is done, `deploy`, `change` and `delete` raise `InProgress`. Call them from one
    thread, and again when `news` is set.
    ``hosts_of`` returns the addresses of another node, which may then be a WireGuard peer in the farmer's LAN.
    With options for a gateway, call ``gateway.start`` first.
    """

    def __init__(
        self, node_id: str, unseal: Callable[[str], str], options: Options, hosts_of: NodeHosts | None = None
    ) -> None:
        folder = make_passable(options.folder.resolve())  # programs have another working folder
        self._node_id, self._options, self._hosts_of = node_id, options, hosts_of
        self._folder, self.news, changed = make_passable(folder / "workloads"), threading.Event(), threading.Condition()
        self._tasks = Tasks(changed, self.news)
        self._chores = Tasks(changed, self.news)  # beside a container: preparing its next version, or releasing others
        self._untidy: set[str] = set()  # the containers that can have versions to release
        self.firewall = Firewall(options.nameserver, has_public_addresses=options.public_ip6 is not None)
        self.networks = NetworkManager(node_id, unseal, self.firewall, options.public_ip6)
        self.gateway = Gateway(node_id, folder / "gateway", options.gateway, self.networks, self._tasks.notify)
        self.logs = Logs(folder / "logs")
        self._api, farmers = Api(self.logs), Podman()
        storage = Storage(folder, bytes_in(options.image_space) if options.image_space else default_image_space(folder))
        containers, inherited = Containers(storage.podman, unseal), Inherited(node_id, folder, farmers)
        images = Images(storage, farmers, self._folder, options.registries)
        self._versions = Versions(containers, farmers, images, inherited, unseal)
        self._supervisor = Supervisor(
            containers=containers,
            farmers_podman=farmers,
            images=images,
            inherited=inherited,
            versions=self._versions,
            networks=self.networks,
            dependencies=Dependencies(self._tasks, self.networks),
            logs=self.logs,
            unseal=unseal,
            root_size=bytes_in(options.root_size),
        )
        self._volumes = VolumeTasks(self._tasks, self._supervisor)
        self.inside, self.ssh_ports = Inside(self._tasks, self._supervisor, self.news), Ports(options.ssh_port)

    @property
    def is_busy(self) -> bool:
        """Whether work is going on. A container that waits for one that failed does not count."""
        return any(task.state == "pending" and not _is_blocked(task) for task in (*self._tasks, *self._chores))

    def deploy(self, workload: Workload) -> Mapping[str, object]:
        """Make what is missing of a workload, and return facts about it."""
        local = self._local(workload)
        task = self._tasks.get(local.name)
        has_failed = task is not None and task.is_finished and task.state == "failed" and task.is_reported
        if task is None or not _is_for(task, local) or has_failed or (task.is_reported and self._drift(task)):
            if local.kind == "network":  # here, so that of two orders with one name the later one counts
                self.gateway.claim(local)
            self._tasks.start(local, self._work_for(local))
            self._untidy.add(local.name)
            raise InProgress
        self._volumes.pause_users(task)
        if task.workload.spec.get("hosts") != local.spec.get("hosts"):
            self.refresh(workload)
        return self._outcome(task)

    def change(self, earlier: Workload, workload: Workload) -> Mapping[str, object]:
        """Replace a version of a workload that has run, and return facts about the new one when that has proved itself.

        If this raises, `deploy` brings the earlier version back.
        """
        local = self._local(workload)
        if local.kind != "container":
            return self.deploy(workload)
        self._untidy.add(local.name)
        task = self._tasks.get(local.name)
        if task is None or not _is_for(task, local):
            self._prepare(self._local(earlier), local, task)
            before = self._local(earlier).load_record()
            has_to_end = local.options.restart != "always" and bool(before and before.is_done)
            self._tasks.start(local, self._supervisor.run_container, trial=Trial(self._options.trial_time, has_to_end))
            raise InProgress
        return self._outcome(task)

    def refresh(self, workload: Workload) -> None:
        """Give a container the present names of its neighbours. It goes on running."""
        local = self._local(workload)
        if task := self._tasks.get(local.name):
            task.workload.spec["hosts"] = local.spec.get("hosts", {})
        self._supervisor.write_hosts(task.workload if task else local)

    def check(self, workload: Workload) -> str:
        """Return why a workload does not run, or an empty string. This runs no program, and takes no time."""
        task = self._tasks.get(self._name(workload))
        if task is None or task.deletes or task.workload.since != since_in(workload.content):
            return "it is starting"
        task, is_restart = self.inside.start_restart(task)
        if task.state == "pending":
            if (task.paused_for or is_restart) and not task.is_reported:
                raise InProgress
            return "it is starting"
        self._release_others(task.workload)
        if (status := task.status)[0] == "failed":
            return status[1]
        task.is_reported = True
        return self._drift(task)

    def describe(self, workload: Workload) -> Mapping[str, object] | None:
        """Return the present facts about a workload, also one that failed; None if there are none yet."""
        task = self._tasks.get(self._name(workload))
        return task.facts if task else None

    def delete(self, workload: Workload) -> None:
        """Delete a workload with its data, also one that is not there. What uses it stops."""
        work = {"network": self._delete_network, "volume": self._delete_volume}
        self._remove(workload, work.get(str(workload.type), self._delete_container))

    def set_aside(self, workload: Workload) -> None:
        """Delete a workload whose id belongs to another reservation now. Its data is kept, and is not used any more."""
        if str(workload.type) in ("container", "network"):
            self.delete(workload)
        else:
            self._remove(workload, self._unmount)

    def _name(self, workload: Workload) -> str:
        # After a backup was restored, ids are given again. With these names, nobody gets what belongs to others.
        return f"wm-{workload.workload_id}-{short_hash(self._node_id, workload.user, workload.created)}"

    def _local(self, workload: Workload) -> LocalWorkload:
        gwid, customer = workload.workload_id, str(workload.user)
        if not re.fullmatch(r"[0-9]+-[0-9]+\.[0-9]+", f"{gwid}.{customer}"):  # they name a folder that root removes
            raise RuntimeError("the server does not say whose it is")
        folder = self._folder / f"{gwid}.{customer}.{workload.created}"
        return LocalWorkload(gwid, str(workload.type), customer, workload.content, self._name(workload), folder)

    def _work_for(self, workload: LocalWorkload) -> Callable[[Task], None]:
        match workload.kind:
            case "network":
                return self._run_network
            case "volume":
                return self._volumes.run
            case "container":
                return self._supervisor.run_container
            case "zdb" if self._options.zdb_image:
                return partial(self._supervisor.run_zdb, image_name=self._options.zdb_image)
        raise RuntimeError(f"this node does not offer {workload.kind}")

    def _prepare(self, earlier: LocalWorkload, workload: LocalWorkload, running: Task | None) -> None:
        """Return when a new version can start. While its image is pulled, the earlier one is kept running."""
        chore = self._chores.get(workload.name)
        if chore is None or not _is_for(chore, workload):
            chore = self._chores.start(workload, partial(self._versions.prepare, earlier=earlier))
        state, pulling = chore.status
        has_ended = running and running.is_finished and running.state == "failed"
        is_due = running is None or (has_ended and time.monotonic() - running.finished > _RESTART_PAUSE)
        if state == "pending" and pulling and is_due:
            self._tasks.start(earlier, self._supervisor.run_container)
        self._outcome(chore)

    def _release_others(self, workload: LocalWorkload) -> None:
        """Remove the other versions of a container. The agent checks only the one that its journal has as good."""
        if workload.name in self._untidy:
            self._untidy.remove(workload.name)
            chore = self._chores.get(workload.name)
            if (chore and not chore.deletes) or workload.records().keys() - {workload.since}:
                self._chores.start(workload, self._versions.release_others, deletes=True)

    @staticmethod
    def _outcome(task: Task) -> Mapping[str, object]:
        state, message = task.status
        if state == "pending":
            raise InProgress(message)
        task.is_reported = True
        if state == "failed":
            raise RuntimeError(message)
        return task.facts or {}

    def _drift(self, task: Task) -> str:
        """Return what is missing of a workload whose task has brought it up."""
        workload = task.workload
        if task.state == "pending" or (task.is_finished and task.state == "failed"):
            return ""
        if workload.kind == "network":
            return self.networks.check(workload)
        if workload.kind == "volume":
            return "" if (workload.folder / "disk").is_mount() else "it is not mounted"
        is_watched = workload.kind == "container" and not task.is_finished
        problem = self.networks.check_attached(workload) if is_watched else ""
        # A program that ends takes its interfaces along, before its task has learnt why it ended.
        return "" if problem and task.pid and not Path(f"/proc/{task.pid}/ns/net").exists() else problem

    def _remove(self, workload: Workload, work: Callable[[Task], None]) -> None:
        local = self._local(workload)
        task = self._tasks.get(local.name)
        if task is None or not task.deletes or task.is_reported:
            if local.kind == "volume":
                self._volumes.end_users(local)
            self._tasks.start(local, work, deletes=True)
            raise InProgress
        self._outcome(task)
        self._tasks.forget(task)
        self._untidy.discard(local.name)
        self.inside.forget(local)
        if chore := self._chores.get(local.name):
            self._chores.forget(chore)

    def _delete_container(self, task: Task) -> None:
        if chore := self._chores.get(task.workload.name):
            chore.cancel()
            task.wait_until(lambda: chore.is_finished)
        self._supervisor.delete(task)

    def _wait_for_containers(self, task: Task) -> None:
        """Wait until the containers of the customer that are being deleted are gone: they use networks and volumes."""
        own = [each for each in self._tasks if each.workload.customer == task.workload.customer and each.deletes]
        leaving = [each for each in own if each.workload.kind in ("container", "zdb")]
        task.wait_until(lambda: all(each.is_finished for each in leaving))

    def _run_network(self, task: Task) -> None:
        """Set up a network, and look after its peers and its names. Containers need not wait for these."""
        workload = task.workload
        netns, resource = self.networks.setup(workload), self.networks.resource_of(workload)
        self._api.listen(netns)
        self.ssh_ports.listen(netns)
        self.gateway.sync()
        peers, sites = (
            Peers(workload, resource, netns, self._hosts_of),
            Sites(self.gateway, workload, self._tasks.notify),
        )
        task.is_created = True
        task.set("pending")  # for the containers that wait
        while True:
            due = min(sites.advance(), peers.advance())
            statuses, facts = sites.report()
            task.facts = {"subnet": netns.gateway_cidr, **peers.facts, **facts}
            task.set(*_worst_of([peers.status, *statuses]))
            if due == math.inf and not statuses:
                return
            task.wait_until(sites.has_news, None if due == math.inf else seconds_until(due))

    def _delete_network(self, task: Task) -> None:
        self.gateway.release(task.workload)
        self._wait_for_containers(task)
        self._api.close(netns_name := self.networks.teardown(task.workload))
        self.ssh_ports.close(netns_name)

    def _delete_volume(self, task: Task) -> None:
        self._unmount(task)
        remove_folder(task.workload.folder)

    def _unmount(self, task: Task) -> None:
        """Unmount the disk of a volume or of a 0-db, after all that uses it has stopped."""
        if task.workload.kind == "volume":
            self._wait_for_containers(task)
            task.wait_until(lambda: all(each.is_finished for each in self._volumes.users_of(task.workload)))
        else:
            self._supervisor.stop(task)
        unmount(task.workload.folder / "disk")


def _worst_of(statuses: list[tuple[State, str]]) -> tuple[State, str]:
    """Return the status of a workload, given those of its parts. It has no outcome before all of them have one."""
    for wanted in ("pending", "failed"):
        if found := [message for state, message in statuses if state == wanted]:
            return wanted, "; ".join(dict.fromkeys(filter(None, found[:1] if wanted == "pending" else found)))
    return "ok", ""


def _is_for(task: Task, workload: LocalWorkload) -> bool:
    """Return whether a task brings up this version of a workload."""
    return not task.deletes and task.workload.since == workload.since


def _is_blocked(task: Task) -> bool:
    """Return whether a container waits for one that failed, also by way of others."""
    other = task.waits_for()
    return other is not None and (other.state == "failed" or _is_blocked(other))
