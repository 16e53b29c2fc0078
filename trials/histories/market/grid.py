"""A server with notifications, which can be off or restored, and nodes that know what they really run."""

import hashlib
import io
from types import SimpleNamespace

from support.notifying import NotifiedWorld, check

import workloadmanager
from workloadmanager.bcdb import Timekeeper, mark_restored, open_store
from workloadmanager.client import NodeAgent
from workloadmanager.rules import options_in, parse_gwid, routes_in
from workloadmanager.signing import Key

FEATURES = ["options", "change", "stop", "mounts", "hostname", "grace", "backup", "recovery"]
_MAX_ROUNDS = 10


class Node:
    """A machine. It keeps its workloads whatever happens to the server."""

    def __init__(self, grid, name, farm_id, *, is_gateway):
        self.grid = grid
        self.name = name
        self.farm_id = farm_id
        self.is_gateway = is_gateway
        self.key = Key(hashlib.sha256(name.encode()).digest())
        self.silent_since = 0
        self.workloads = {}  # by global id
        self._reports = {}  # of backups, by reservation id
        self.join()

    def join(self):
        """Enter the directory, and start a new agent. Only a gateway has a public address."""
        manager = self.grid.world.manager
        node_id = self.key.node_id
        address = f"{self.name}.example" if self.is_gateway else "192.168.1.5"
        total = {"cru": 64, "mru": 256, "sru": 5000}
        entry = {"node_id": node_id, "farm_id": self.farm_id, "address": address, "total_resources": total}
        manager.nodes_add(name=self.name, node=entry)
        gateway = {"gateway": address, "name_price": "0.50"} if self.is_gateway else {}
        kinds = ["container", "volume", "network"]
        manager.nodes_offer(node_id=node_id, kinds=kinds, images=["docker"], features=FEATURES, **gateway)
        hooks = {"deploy": self._deploy, "delete": self._delete, "describe": self._describe}
        self.agent = NodeAgent(manager, key=self.key, change=lambda _, new: self._deploy(new), **hooks)

    def select(self, number, kind):
        """Return the contents of a reservation's workloads of one kind."""
        contents = [workload.content for workload in self.workloads.values() if str(workload.type) == kind]
        return [content for content in contents if content["reservation_id"] == number]

    def runs(self, number):
        """Return whether a service of a reservation runs."""
        services = [content for content in self.select(number, "container") if not options_in(content).backup]
        return any(not _is_stopped(content) for content in services)

    def list_inventory(self):
        """Return what a real node has kept of its reservations. Call it before the server forgets them."""
        entries = []
        for number in sorted({workload.content["reservation_id"] for workload in self.workloads.values()}):
            first = self.grid.world.call("reservation_get", reservation_id=number)
            (current,) = self.grid.world.call("reservation_revisions", reservation_id=number, current=True).revisions
            versions = [
                {"workload_id": parse_gwid(gwid).workload_id, "revision": stamp["number"], "since": stamp["since"]}
                for gwid, workload in self.workloads.items()
                if gwid.startswith(f"{number}-") and (stamp := workload.content.get("revision")) and stamp["since"]
            ]
            entry = {"reservation_id": number, "customer_tid": first.customer_tid, "created": first.epoch}
            entry |= {"revision": current.number, "since": current.since, "versions": versions}
            entry |= {"json": current.json, "signature": current.signature}
            entries.append(entry | {"first": {"json": first.json, "signature": first.customer_signature}})
        return entries

    def _deploy(self, workload):
        self.workloads[workload.workload_id] = workload
        return self._describe(workload)

    def _delete(self, workload):
        self.workloads.pop(workload.workload_id, None)

    def _describe(self, workload):
        content = workload.content
        if str(workload.type) == "network":
            return {"urls": [f"https://{route.name}" for route in routes_in(content)]}
        if str(workload.type) == "volume":
            return None
        data = {"stopped": _is_stopped(content), "suspended": "suspended" in content}
        if options_in(content).backup:
            data["backup"] = self._back_up(content["reservation_id"], options_in(content))
        return data

    def _back_up(self, number, options):
        """Take a snapshot at each revision, stop and start."""
        report = self._reports.setdefault(number, {"reservation_id": number, "repository": options.backup.to})
        if options.restore:
            report["restored"] = options.restore.number
            if options.restore.preload:
                return report
        revision = max(content.get("revision", {}).get("current", 1) for content in self.select(number, "container"))
        state = {"revision": revision, "stopped": not self.runs(number)}
        if not any(state.items() <= snapshot.items() for snapshot in report.get("snapshots", ())):
            name = hashlib.sha256(f"{number} {state} {self.grid.now}".encode()).hexdigest()
            report["snapshots"] = [{"id": name, "time": self.grid.now, "size": 2**20, **state}]
        return report


def _is_stopped(content):
    return options_in(content).stopped or "suspended" in content


class Grid:
    """The server and its nodes. For `apps.Client`, it is a manager whose nodes carry out at once what is signed."""

    def __init__(self, make_store, mail):
        self._make_store = make_store
        self._mail = mail
        self._time_off = 0
        self.world = NotifiedWorld(path=make_store())
        self.nodes = []
        self._connect()
        for node in self.world.call("nodes_list").nodes:
            self.world.call("nodes_remove", node_id=node.node_id)

    def __getattr__(self, name):
        member = getattr(self.world.manager, name)
        if not name.startswith(("sign_", "reservation_register", "reservation_change")):
            return member

        def call(**arguments):
            reply = member(**arguments)
            if not arguments.get("dry_run"):
                self.work()
            return reply

        return call

    @property
    def now(self):
        """The true time."""
        return self.world.clock.now

    def work(self):
        """Let each node that is on poll and report, until it has nothing more to say."""
        for node in self.nodes:
            rounds = (node.agent.run_once() for _ in range(_MAX_ROUNDS))
            assert node.silent_since or not all(done.reported for done in rounds), f"{node.name} never comes to rest"

    def read_mails(self):
        """Let the server send what is due, and return each part of these mails."""
        check(self._notifier)
        parts = []
        while not self._mail.is_empty():
            parts += self._mail.next()[2].split("\n\n")
        return parts

    def be_off(self, seconds):
        """Let time pass that the server does not see, and confirm its clock."""
        self._time_off += seconds
        self.world.clock.now += seconds
        self.work()
        self.world.call("clock_confirm")

    def restore(self, archive):
        """Go on with an earlier state of the store."""
        world = self.world
        world.manager.stop()
        world.path = self._make_store()
        with open_store(world.path) as store:
            store.load(io.BytesIO(archive))
            store.write(mark_restored)
        world.manager = workloadmanager.start(world.path, clock=world.clock, packages=None)
        self._connect()
        world.call("clock_confirm")

    def _connect(self):
        """Start the notifier, and let the server doubt its clock, as it does with that of the system."""
        world = self.world
        store = world.manager.store
        without_clock = SimpleNamespace(read=store.read, submit=store.submit, clock=lambda: None)
        keeper = Timekeeper(without_clock, world.clock, steady=lambda: self.now - self._time_off)
        world.manager._runtime.context.timekeeper = keeper
        self._notifier = world.notifier(mail=self._mail.url)
