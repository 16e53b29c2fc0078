"""A grid for tests: a workload manager, real nodes that poll it, a registry, and a customer's computer."""

import itertools
import json
import shlex
import shutil
import subprocess
import time
from contextlib import ExitStack, contextmanager
from ipaddress import ip_network
from pathlib import Path

from support.machines.forks import start_command, type_command
from support.machines.hosts import FAR, NEAR, Host, Internet, run
from support.machines.images import busybox
from support.machines.nodes import PodmanHost, RealNode, containers_conf, missing, new_keys
from support.machines.registries import Registry
from support.revisions import App
from support.waiting import TIMEOUT, until
from support.world import World

import workloadmanager
from workloadmanager.signing import seal

__all__ = ["IMAGE", "RealGrid", "Revisions", "configure_podman", "missing", "run", "sealed", "shell"]

IMAGE = "docker://docker.io/library/busybox:1"
SMALL = ("--root-size", "1GiB", "--image-space", "2GiB")
"""Options that let a node take little of this machine's disk."""


def configure_podman(folder):
    """Give the podman of this machine a storage in a folder, and return the environment that says so."""
    (folder / "containers.conf").write_text(containers_conf(tmp_dir=f"{folder}/run/libpod", lock_type="file"))
    storage = {"driver": "overlay", "runroot": f"{folder}/run", "graphroot": f"{folder}/storage"}
    text = "\n".join(f'{name} = "{value}"' for name, value in storage.items())
    (folder / "storage.conf").write_text(f"[storage]\n{text}\n")
    return {
        "CONTAINERS_CONF": str(folder / "containers.conf"),
        "CONTAINERS_STORAGE_CONF": str(folder / "storage.conf"),
    }


def pool_of(size):
    """The ``sizes`` of a node with a pool."""
    return "--pool", size, "--image-space", "1GiB"


def shell(script):
    """The entry point of a container that runs a script."""
    return shlex.join(["sh", "-c", script])


def sealed(node, **options):
    """Options of a container that only its node can read."""
    return {"sealed": seal(node.node_id, json.dumps(options))}


def _with_her_key(line):
    own, dashes, inside = line.partition(" -- ")
    return shlex.split(f"{own} --key ./alice.seed{dashes}{inside}")


class RealGrid:
    """A workload manager, real nodes that poll it, and a customer.

    Attributes:
        world: the people, and the workload manager, whose server nodes reach over a socket in the file system.
        nodes: the machines.
        registry: stands in for docker.io, and has `IMAGE`.
        laptop: the customer's computer.
    """

    farm = "valley"

    def __init__(self, folder, nodes=1, *options):
        self.folder, self.address = folder, f"unix://{folder}/socket"
        self._numbers, self.wireguard = itertools.count(1), new_keys()
        self._names = {}  # of containers, by their global ids
        with ExitStack() as self._stack:
            self.internet = Internet(folder)
            self._stack.callback(self.internet.close)
            self._start_manager()
            self.nodes = []
            for _ in range(nodes):
                self.add_node(*options).start_agent()
            self.registry = Registry(self.add_host(5))
            self.registry.push("library/busybox:1", busybox())
            self.laptop = PodmanHost(self.internet, 200)
            self._stack = self._stack.pop_all()

    def _start_manager(self):
        self.world = self._stack.enter_context(World({"gedis": self.address}, str(self.folder / "store")))
        self.world.manager.directory.add_farm(name=self.farm, farmer_tid=self.world.frank.tid)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._stack.close()

    def add_host(self, number, network=FAR):
        """Add a computer."""
        return Host(self.internet, number, network)

    def add_node(self, *options, network=NEAR, sizes=SMALL, kind=RealNode, behind=None):
        """Add a node whose agent does not run yet. It can be ``behind`` another router than the internet's."""
        usual = ("--farm", self.farm, "--connect", self.address, "--every", "1", *sizes)
        self.nodes.append(kind(behind or self.internet, next(self._numbers), *usual, *options, network=network))
        return self.nodes[-1]

    def network(self, *nodes, name="shop", first=10, ports=0, is_six=False):
        """A network over nodes, with the customer's computer as a peer of each. Others need other ``ports``."""

        def subnet(number):
            return ip_network(f"fd00:{first}:0:{number}::/64" if is_six else f"10.{first}.{number}.0/24")

        resources = []
        for position, node in enumerate(nodes, 1):
            others = [(number, other) for number, other in enumerate(nodes, 1) if other is not node]
            peers = [
                {
                    "public_key": other.wireguard[1],
                    "allowed_iprange": [str(subnet(number))],
                    "endpoint": f"{other.address}:{other.port + ports}",
                }
                for number, other in others
            ]
            peers.append({"public_key": self.wireguard[1], "allowed_iprange": [str(ip_network(subnet(255)[2]))]})
            resources.append(
                {
                    "node_id": node.node_id,
                    "iprange": str(subnet(position)),
                    "wireguard_private_key_encrypted": seal(node.node_id, node.wireguard[0]),
                    "wireguard_public_key": node.wireguard[1],
                    "wireguard_listen_port": node.port + ports,
                    "peers": peers,
                }
            )
        whole = subnet(0).supernet(new_prefix=48 if is_six else 16)
        return {"name": name, "iprange": str(whole), "network_resources": resources}

    @staticmethod
    def container(node, address="10.10.1.2", **changes):
        """A container that serves the files of its image, in the network ``shop``. It can have ``options``."""
        return {
            "node_id": node.node_id,
            "flist": IMAGE,
            "capacity": {"cpu": 1, "memory": 64},
            "network_connection": [{"network_id": "shop", "ipaddress": address}] if address else [],
            **changes,
        }

    def order(self, customer=None, text=None, farmer=None, **workloads):
        """Order and pay workloads, by default for alice, and return the reservation. ``text`` is signed, too."""
        ids, data, options = itertools.count(1), {}, []
        for kind in ("networks", "volumes", "zdbs", "containers"):
            data[kind] = [{**each, "workload_id": next(ids)} for each in workloads.get(kind, ())]
            options += [
                {"workload_id": one["workload_id"], **one.pop("options")} for one in data[kind] if "options" in one
            ]
        self.wait_for_offers()
        alone = {"signers": [], "quorum_min": 0}
        whole = self.world.order(**data, signing_request_provision=alone, signing_request_delete=alone) | (text or {})
        reservation = self.world.register_signed(whole | ({"options": options} if options else {}), customer)
        self.world.sign(reservation, "farmer", farmer or self.world.frank)
        return reservation

    @contextmanager
    def manager_away(self):
        """Stop the workload manager for a ``with`` block, and yield the folder with its data."""
        world = self.world
        world.manager.stop()
        yield Path(world.path)
        world.manager = workloadmanager.start(world.path, clock=world.clock, packages=None, gedis=self.address)

    def start_anew(self):
        """Lose the server and all nodes with their disks, and set up empty ones at the same addresses."""
        for node in self.nodes:
            node.destroy()
        lost = self.world
        lost.manager.stop()
        shutil.rmtree(lost.path)
        self._names.clear()
        self._start_manager()
        self.world.clock.now = lost.clock.now
        for node in self.nodes:
            node.start_agent()

    def wait_for_offers(self):
        """Wait until all nodes have said what they offer."""
        nodes, found = {node.node_id for node in self.nodes}, self.world.manager.nodes_find
        until(lambda: nodes <= {each.node_id for each in found().nodes if each.kinds}, "the offer of all nodes")

    def _workloads(self, reservation):
        """What the status says of its workloads, by their numbers. The worst part counts on several nodes."""
        ranked = sorted(self.world.status(reservation).workloads, key=lambda each: each.status == "ok", reverse=True)
        return {each.workload_id.partition("-")[2]: each for each in ranked}

    def status(self, reservation):
        """The status of its workloads by their numbers, as ``{"1": "ok"}``."""
        return {number: str(each.status) for number, each in self._workloads(reservation).items()}

    def messages(self, reservation):
        """The messages of its workloads by their numbers."""
        return {number: each.message for number, each in self._workloads(reservation).items()}

    def address_of(self, reservation, number):
        """Where one of its workloads can be reached."""
        return self._workloads(reservation)[str(number)].address

    def report(self, reservation, number=1):
        """The facts in the last result of one of its workloads."""
        results = self.world.get(reservation).reservation.results
        return json.loads(next(each for each in results if each.workload_id.endswith(f"-{number}")).data_json)

    def output(self, reservation, number=1):
        """What a container of the first node wrote, as the customer's computer reads it in the network ``shop``."""
        return self.laptop.fetch(f"http://10.10.1.1/{reservation.id}-{number}/log", "--fail")

    def wait(self, reservation, status="ok", timeout=TIMEOUT):
        """Wait until all workloads have a status."""
        try:
            until(lambda: set(self.status(reservation).values()) == {status}, f"{status} of all", timeout)
        except AssertionError as error:
            logs = "\n".join(node.log.read_text()[-3000:] for node in self.nodes)
            raise AssertionError(f"{error}: {self.messages(reservation)}\n{logs}") from error
        return reservation

    def delete(self, reservation):
        """Sign the deletion as its customer, and wait until the nodes have done it."""
        (customer,) = (each for each in (self.world.alice, self.world.bob) if each.tid == reservation.customer_tid)
        self.world.sign(reservation, "delete", customer)
        until(lambda: self.world.state(reservation) == "deleted", "the deletion")

    def podman(self, reservation, number, command, *arguments, **options):
        """Run a command of podman, such as ``"exec --user 0"``, with the name of a container that runs."""
        workload = self._workloads(reservation)[str(number)]
        (node,) = (each for each in self.nodes if each.node_id == workload.node_id)
        if not (name := self._names.get(gwid := workload.workload_id)):
            name = self._names[gwid] = node.podman("ps", "--filter", f"name=^wm-{gwid}-", "--format", "{{.Names}}")
        assert name, f"{gwid} does not run: {workload.message}"
        return node.podman(*command.split(), name, *arguments, **options)

    def inside(self, reservation, number, script):
        """What a script prints that runs in a container. It may fail, but it has to run."""
        return self.podman(reservation, number, "exec", "sh", "-c", f"({script}\n) || true")

    def give_laptop_to_alice(self):
        """Let commands on the customer's computer reach the server, and put her key there as ``alice.seed``."""
        self.world.clock.now = int(time.time())  # as commands read the clock of the machine
        seed = self.laptop.home / "alice.seed"
        seed.touch(mode=0o600)
        seed.write_text(self.world.alice.key.seed_hex())
        self.laptop.environment["WORKLOADMANAGER_CONNECT"] = self.address

    def accept_alice(self):
        """Let the farm accept Alice by name, as a node with a pool needs it."""
        manager = self.world.manager
        manager.farms_accept(farm_id=manager.directory.find_farm(self.farm).id, add=[self.world.alice.tid])

    def start_as_alice(self, line):
        """Start a command on Alice's computer, after `give_laptop_to_alice`."""
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        return start_command(self.laptop, ("workloadmanager",), _with_her_key(line), **pipes)

    def try_as_alice(self, line, timeout=1200):
        """The exit status of such a command, and what it prints."""
        return type_command(self.laptop, _with_her_key(line), timeout)

    def type_as_alice(self, line, status=0, timeout=1200):
        """What such a command prints. It has to end with a ``status``."""
        found, printed = self.try_as_alice(line, timeout)
        assert found == status, f"{line}\n{printed}"
        return printed

    def connect_laptop(self):
        """Connect the customer's computer to the network ``shop``."""
        lines = ["[Interface]", f"PrivateKey = {self.wireguard[0]}", "Address = 10.10.255.2/32"]
        for position, node in enumerate(self.nodes, 1):
            lines += ["[Peer]", f"PublicKey = {node.wireguard[1]}", f"AllowedIPs = 10.10.{position}.0/24"]
            lines += [f"Endpoint = {node.address}:{node.port}", "PersistentKeepalive = 5"]
        file = self.laptop.home / "shop.conf"
        file.write_text("\n".join(lines))
        self.laptop.run("wg-quick", "down", file, check=False)  # a new session begins at once, and not after 15 s
        self.laptop.run("wg-quick", "up", file)

    def traces(self):
        """What workloads have left on the nodes."""
        return [trace for node in self.nodes for trace in node.traces()]


class Revisions(App):
    """The revisions of a reservation in a `RealGrid`."""

    def __init__(self, grid, reservation):
        self.world, self.reservation, self.id = grid.world, reservation, reservation.id

    def sign(self, fields=None, options=None, draft=None):
        """Sign a revision with other fields and options, by workload number. The farmer confirms added resources."""
        draft = draft or self.draft()
        for family in ("containers", "volumes", "options"):
            for each in draft.get(family, ()):
                each.update(((options if family == "options" else fields) or {}).get(each["workload_id"], {}))
        self.change(draft)
        if self.outcome() == "waiting":
            self.answer("change-paid", self.world.frank)

    def run(self, *arguments, **more):
        """Sign a revision, wait until the nodes have done all of it, and return its outcome."""
        self.sign(*arguments, **more)
        nodes, polled = {each.node_id for each in self.status().workloads}, self.world.manager.workloads_list

        def is_done():
            return not any(polled(node_id=node_id, cursor=self.id + 1).workloads for node_id in nodes)

        until(is_done, "the change", timeout=300)
        return self.outcome()

    def outcome(self):
        """That of the latest revision."""
        return max(self.history().revisions, key=lambda each: each.number).outcome

    def message(self, number):
        """That of the last result of a workload."""
        results = self.world.get(self.reservation).reservation.results
        return next(each.message for each in results if each.workload_id == f"{self.id}-{number}")
