"""The node agent's callbacks on this machine: they deploy, change, check and delete workloads by starting tasks."""

import math
import re
import threading
from collections.abc import Callable, Collection, Mapping
from functools import partial
from pathlib import Path

from ..client import InProgress, Workload
from ..rules.hosting._uploads import AWAITS_UPLOAD
from ._options import Options
from ._pool_meter import PoolMeter
from ._shutdown import stop_containers
from ._volume_alarm import update_alarm
from ._volume_lifecycle import VolumeLifecycle
from .backups._apps import Apps
from .backups._freeze import thaw_all
from .backups._pausing import pause_users
from .backups._service import run_backups
from .containers._commands import Containers
from .containers._dependencies import Dependencies
from .containers._images import Images
from .containers._legacy import LegacyContainers
from .containers._lifecycle import ContainerLifecycle
from .containers._versions import Versions
from .gateway._gateway import Gateway
from .gateway._publisher import Publisher
from .live import Sampler
from .network._firewall import Firewall
from .network._log_server import LogServer
from .network._networks import NetworkManager
from .network._wireguard import NodeHosts
from .network._wireguard_peers import Peers
from .ssh import Inside, Ports
from .system._cgroup import prepare_parent_cgroup
from .system._disks import remove_workload_folder
from .system._exits import is_shutting_down
from .system._logs import Logs
from .system._loop_disks import make_traversable, parse_size, unmount
from .system._podman import Podman
from .system._podman_storage import Storage, default_image_space
from .system._pool import Pool
from .system._process import short_hash
from .system._tasks import State, Task, Tasks, Trial, seconds_until
from .system._workload import LocalWorkload, Record
from .traffic._mail import decide_mail
from .traffic._recorder import Recorder
from .traffic._suspensions import Suspensions
from .uploads._loading import UploadedImages

_SHORT_TRIAL = 1.0  # seconds, for a container that is only started after a restore, and that others wait for


class Machine:
    """The workloads on this machine. Each step is idempotent, so that a node can continue after a crash.

    The work runs in threads. Until it is done, `deploy`, `change` and `delete` raise `InProgress`. Call them from one
    thread, and again when `news` is set. On a gateway, call ``gateway.start`` first.

    ``hosts_of`` returns the addresses of another node. These are allowed as WireGuard endpoints in the farmer's LAN.
    """

    def __init__(
        self, node_id: str, unseal: Callable[[str], str], options: Options, hosts_of: NodeHosts | None = None
    ) -> None:
        folder = make_traversable(options.folder.resolve())  # programs have another working folder
        self._node_id = node_id
        self._options = options
        self._hosts_of = hosts_of
        self.allows_mail = decide_mail(folder, choice=options.allow_mail)
        self._folder = make_traversable(folder / "workloads")
        self.news = threading.Event()
        changed = threading.Condition()
        self._tasks = Tasks(changed, self.news)
        self._side_tasks = Tasks(changed, self.news)  # prepare a container's next version, or remove its old ones
        self._needs_cleanup: set[str] = set()  # the containers that can have old versions to remove
        self._changing: set[str] = set()  # the global ids of the containers that have a next version
        thaw_all(self._folder)  # the freezer of a backup can have been killed with the last agent
        pool = Pool(folder)
        pool.open(parse_size(options.pool or "0"))
        self.apps = Apps(self._folder, self._tasks, self.news)
        self.pool_meter = PoolMeter(pool, self._tasks, self.apps) if pool.exists else None
        self.firewall = Firewall(
            options.nameserver,
            has_public_addresses=options.public_ip6 is not None,
            gateway_listen=options.gateway.listen if options.gateway else None,
            allows_mail=self.allows_mail,
        )
        self.networks = NetworkManager(node_id, unseal, self.firewall, options.public_ip6, options.bandwidth)
        self.traffic = Recorder(folder, self.networks, self.apps)
        self.suspensions = Suspensions(self.networks, self.firewall)
        self.gateway = Gateway(node_id, folder / "gateway", options.gateway, self.networks, self._tasks.notify)
        self.logs = Logs(folder / "logs")
        self._log_server = LogServer(self.logs)
        farmers = Podman()
        image_space = parse_size(options.image_space) if options.image_space else default_image_space(folder)
        storage = Storage(folder, image_space)
        if storage.exists:  # containers can be running already
            prepare_parent_cgroup()
        containers = Containers(storage.podman, unseal)
        legacy = LegacyContainers(node_id, folder, farmers)
        images = Images(storage, farmers, self._folder, options.registries, UploadedImages(self.apps))
        self._versions = Versions(containers, farmers, images, legacy, unseal)
        self._lifecycle = ContainerLifecycle(
            containers=containers,
            farmers_podman=farmers,
            images=images,
            legacy=legacy,
            versions=self._versions,
            networks=self.networks,
            dependencies=Dependencies(self._tasks, self.networks),
            logs=self.logs,
            unseal=unseal,
            root_size=parse_size(options.root_size),
            admit=self.apps.admit,
            run_backups=partial(run_backups, self.apps),
            published_ports=self.apps.list_published_ports,
        )
        self._volumes = VolumeLifecycle(self._tasks, self._lifecycle)
        self.inside = Inside(self._tasks, self._lifecycle, self.news, self.apps)
        self.sampler = Sampler(self._tasks)
        self.ssh_ports = Ports(options.ssh_port)

    @property
    def is_busy(self) -> bool:
        """Whether any task is pending. A container that waits for an upload or for a failed one does not count."""
        return any(task.state == "pending" and not _is_blocked(task) for task in (*self._tasks, *self._side_tasks))

    def deploy(self, workload: Workload) -> Mapping[str, object]:
        """Create what is missing of a workload, and return its result data."""
        local = self._local(workload)
        task = self._tasks.get(local.name)
        has_failed = task is not None and task.is_finished and task.state == "failed" and task.is_reported
        if task is None or not _is_for(task, local) or has_failed or (task.is_reported and self._drift(task)):
            if local.kind == "network":  # in this thread, so that the later of two reservations wins a name
                self.gateway.claim(local)
            self.suspensions.note(local)
            self._tasks.start(local, self._work_for(local))
            self._needs_cleanup.add(local.name)
            raise InProgress
        self._volumes.pause_users(task)
        if task.workload.spec.get("hosts") != local.spec.get("hosts"):
            self.refresh(workload)
        return self._outcome(task)

    def prepare(self, earlier: Workload | None, workload: Workload) -> None:
        """Pull and validate a new version of a container. This leaves the earlier one alone, if there is one."""
        local = self._local(workload)
        self._changing.add(local.gwid)
        self._needs_cleanup.add(local.name)
        task = self._tasks.get(local.name)
        if task and _is_for(task, local):  # it has begun, and gets its image by itself
            if task.state == "pending" and not (local.load_record() or Record()).image:
                raise InProgress(task.status[1])
            return
        side_task = self._side_tasks.get(local.name)
        if side_task is None or not _is_for(side_task, local):
            work = partial(self._versions.prepare, earlier=self._local(earlier) if earlier else None)
            side_task = self._side_tasks.start(local, work)
        self._outcome(side_task)

    def change(self, earlier: Workload, workload: Workload) -> Mapping[str, object]:
        """Replace a version that has run, and return the new version's result data once it has passed its trial.

        If this raises, `deploy` rolls back to the earlier version.
        """
        local = self._local(workload)
        if local.kind != "container":
            return self.deploy(workload)
        task = self._tasks.get(local.name)
        if task is None or not _is_for(task, local):
            self.suspensions.note(local)
            self.prepare(earlier, workload)
            self.apps.hold_change(local)
            self._tasks.start(local, self._lifecycle.run_container, trial=self._plan_trial(self._local(earlier), local))
            raise InProgress
        return self._outcome(task)

    def refresh(self, workload: Workload) -> None:
        """Update a container's /etc/hosts without restarting it."""
        local = self._local(workload)
        if task := self._tasks.get(local.name):
            task.workload.spec["hosts"] = local.spec.get("hosts", {})
        self._lifecycle.write_hosts(task.workload if task else local)

    def check(self, workload: Workload) -> str:
        """Return why a workload does not run, or an empty string. This is fast: it runs no program."""
        task = self._tasks.get(self._name(workload))
        if task is None or not _is_for(task, self._local(workload)):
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
        """Return the current result data of a workload, even a failed one, or None if there is none yet."""
        task = self._tasks.get(self._name(workload))
        if task and task.workload.kind == "volume" and not task.code:  # a code volume makes room by itself
            return update_alarm(task)
        return self.apps.describe(task) if task else None

    def delete(self, workload: Workload) -> None:
        """Delete a workload with its data, and stop the containers that use it. Idempotent."""
        work = {"network": self._delete_network, "volume": self._delete_volume}
        self._remove(workload, work.get(str(workload.type), self._delete_container))

    def set_aside(self, workload: Workload) -> None:
        """Remove a workload whose id now belongs to another reservation. Its data stays on disk, unused."""
        work = {"network": self._delete_network, "container": self._set_container_aside}
        self._remove(workload, work.get(str(workload.type), self._unmount))

    def note_progress(self, settled: Collection[str], changing: Mapping[str, int]) -> None:
        """Take how far the revisions have got, as `Apps.note_progress` does. Call it after each round."""
        self._changing = set(changing)
        self.apps.note_progress(settled, changing)

    def stop_for_restores(self) -> None:
        """Stop the containers that a restore waits for. Call it after each round."""
        for app in self.apps:
            pause_users(app, self._tasks, self._lifecycle)

    def stop_for_shutdown(self) -> None:
        """Stop all containers if the machine is shutting down. Otherwise they go on running without the agent."""
        if is_shutting_down():
            stop_containers(self._tasks)

    def _name(self, workload: Workload) -> str:
        # An outdated store can reuse ids. The hash keeps a new workload from getting an earlier one's container.
        return f"wm-{workload.workload_id}-{short_hash(self._node_id, workload.user, workload.created)}"

    def _local(self, workload: Workload) -> LocalWorkload:
        gwid = workload.workload_id
        customer = str(workload.user)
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
                return self._lifecycle.run_container
            case "zdb" if self._options.zdb_image:
                return partial(self._lifecycle.run_zdb, image_name=self._options.zdb_image)
        raise RuntimeError(f"this node does not offer {workload.kind}")

    def _plan_trial(self, earlier: LocalWorkload, workload: LocalWorkload) -> Trial:
        before = earlier.load_record()
        has_to_end = workload.options.restart != "always" and bool(before and before.is_done)
        if self.apps.is_awaited(workload) and earlier.fingerprint == workload.fingerprint:
            return Trial(min(self._options.trial_time, _SHORT_TRIAL), has_to_end)
        return Trial(self._options.trial_time, has_to_end)

    def _release_others(self, workload: LocalWorkload) -> None:
        """Remove the other versions of a container. The agent calls `check` only for the last good version."""
        if workload.name in self._needs_cleanup and workload.gwid not in self._changing:
            self._needs_cleanup.remove(workload.name)
            side_task = self._side_tasks.get(workload.name)
            if (side_task and not side_task.deletes) or workload.records().keys() - {workload.since}:
                self._side_tasks.start(workload, self._versions.release_others, deletes=True)

    def _outcome(self, task: Task) -> Mapping[str, object]:
        state, message = task.status
        if state == "pending":
            raise InProgress(message)
        task.is_reported = True
        if state == "failed":
            raise RuntimeError(message)
        return self.apps.describe(task) or {}

    def _drift(self, task: Task) -> str:
        """Return what has broken in a workload since its task set it up, or an empty string."""
        workload = task.workload
        if task.state == "pending" or (task.is_finished and task.state == "failed"):
            return ""
        if workload.kind == "network":
            return self.networks.check(workload)
        if workload.kind == "volume":
            return "" if (workload.folder / "disk").is_mount() else "it is not mounted"
        is_watched = workload.kind == "container" and not (task.is_finished or task.is_outside or workload.is_suspended)
        problem = self.networks.check_attached(workload) if is_watched else ""
        # When a program exits, its veths vanish before its task knows the exit code.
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
        self._needs_cleanup.discard(local.name)
        self.inside.forget(local)
        self.apps.forget(local)
        if side_task := self._side_tasks.get(local.name):
            self._side_tasks.forget(side_task)

    def _delete_container(self, task: Task) -> None:
        self._cancel_side_task(task)
        self._lifecycle.delete(task)
        self.traffic.save_before_deletion(task.workload)

    def _set_container_aside(self, task: Task) -> None:
        self._cancel_side_task(task)
        self._lifecycle.set_aside(task)

    def _cancel_side_task(self, task: Task) -> None:
        if side_task := self._side_tasks.get(task.workload.name):
            side_task.cancel()
            task.wait_until(lambda: side_task.is_finished)

    def _wait_for_containers(self, task: Task) -> None:
        """Wait for the customer's pending deletions of containers, which can still use a network or a volume."""
        own = [each for each in self._tasks if each.workload.customer == task.workload.customer and each.deletes]
        leaving = [each for each in own if each.workload.kind in ("container", "zdb")]
        task.wait_until(lambda: all(each.is_finished for each in leaving))

    def _run_network(self, task: Task) -> None:
        """Set up a network, then maintain its peers and published names. Containers wait only for the setup."""
        workload = task.workload
        netns = self.networks.setup(workload)
        resource = self.networks.resource_of(workload)
        self._log_server.listen(netns)
        self.ssh_ports.listen(netns)
        self.gateway.sync()
        peers = Peers(workload, resource, netns, self._hosts_of)
        publisher = Publisher(self.gateway, workload, self._tasks.notify, partial(self.apps.is_stopped, workload))
        task.is_created = True
        task.set("pending")  # wakes up the containers that wait
        while True:
            due = min(publisher.advance(), peers.advance())
            statuses, result_data = publisher.report()
            task.result_data = {"subnet": netns.gateway_cidr, **peers.result_data, **result_data}
            task.set(*_worst_of([peers.status, *statuses]))
            if due == math.inf and not statuses:
                return
            task.wait_until(publisher.has_news, None if due == math.inf else seconds_until(due))

    def _delete_network(self, task: Task) -> None:
        self.gateway.release(task.workload)
        self._wait_for_containers(task)
        self.traffic.save_before_deletion(task.workload)
        self._log_server.close(netns_name := self.networks.teardown(task.workload))
        self.ssh_ports.close(netns_name)
        self.traffic.forget(netns_name)

    def _delete_volume(self, task: Task) -> None:
        self._unmount(task)
        remove_workload_folder(task.workload.folder)

    def _unmount(self, task: Task) -> None:
        """Unmount the disk of a volume or of a 0-db, after all that uses it has stopped."""
        if task.workload.kind == "volume":
            self._wait_for_containers(task)
            task.wait_until(lambda: all(each.is_finished for each in self._volumes.users_of(task.workload)))
        else:
            self._lifecycle.stop(task)
        unmount(task.workload.folder / "disk")


def _worst_of(statuses: list[tuple[State, str]]) -> tuple[State, str]:
    """Combine the statuses of a workload's parts: pending if any is pending, else failed if any has failed."""
    for wanted in ("pending", "failed"):
        if found := [message for state, message in statuses if state == wanted]:
            return wanted, "; ".join(dict.fromkeys(filter(None, found[:1] if wanted == "pending" else found)))
    return "ok", ""


def _is_for(task: Task, workload: LocalWorkload) -> bool:
    """Return whether a task brings up this version of a workload, stopped, suspended or not."""
    own = task.workload
    is_same_version = own.since == workload.since and own.options.stopped == workload.options.stopped
    return not task.deletes and is_same_version and own.is_suspended == workload.is_suspended


def _is_blocked(task: Task) -> bool:
    """Return whether a container waits for an upload or depends on a failed one, directly or indirectly."""
    if task.status[1] == AWAITS_UPLOAD:
        return True
    other = task.waits_for()
    return other is not None and (other.state == "failed" or _is_blocked(other))
