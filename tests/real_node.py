"""Real nodes for tests: machines in network namespaces of their own, with podman, WireGuard and a customer's computer.

Two networks that a router connects stand for the internet: nodes and customers are in ``NEAR``, servers in ``FAR``.
Everything has a random name, and is removed by its name, so several tests can run at once.
"""

from __future__ import annotations

import json
import os
import re
import resource
import secrets
import shutil
import signal
import subprocess
import sys
import time
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from ipaddress import ip_network
from pathlib import Path

from world import World

import workloadmanager
from workloadmanager.signing import Key, seal

PROGRAMS = ("podman", "wg", "nft", "ip", "nsenter", "busybox", "curl")
PATIENCE = 60.0
IMAGE = "docker://localhost/local/busybox:1"
IMAGE_OF_NGINX = "docker.io/library/nginx:stable"
"""What `reservation new` orders by default. Tests give the name to an image of their own."""
NEAR, FAR = "198.51.100", "203.0.113"
RANGES = {NEAR: "2001:db8:a::", FAR: "2001:db8:b::"}
"""The beginnings of the addresses in each network, and of those of version 6."""
NAMES = r"""
import socket, sys
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind((sys.argv[2], 53))
while True:
    query, client = server.recvfrom(512)
    question = query[12 : query.index(0, 12) + 5]
    found = b"\xc0\x0c\0\1\0\1\0\0\0\x3c\0\4" + socket.inet_aton(sys.argv[1]) if question[-3] == 1 else b""
    server.sendto(query[:2] + b"\x81\x80\0\1\0%c\0\0\0\0" % bool(found) + question + found, client)
"""
"""A name server that gives all names one IPv4 address."""
APPLETS = (
    *("sh", "sleep", "httpd", "hostname", "echo", "cat", "ls", "ip", "ping"),
    *("timeout", "wget", "nslookup", "nc", "id", "dd", "df", "ps"),
)


def missing():
    """Why this machine cannot run real nodes, or an empty text."""
    if os.geteuid():
        return "real nodes need root"
    lacking = [name for name in PROGRAMS if not shutil.which(name)]
    if not (Path("/sys/module/wireguard").exists() or shutil.which("wireguard-go")):
        lacking.append("wireguard-go")
    if (
        "busybox" not in lacking
        and not subprocess.run(["ldd", shutil.which("busybox")], capture_output=True).returncode
    ):
        lacking.append("busybox-static")  # the image has no libraries
    return f"real nodes need {', '.join(lacking)}" if lacking else ""


def run(*words, check=True, **options):
    """Run a program, and return what it printed."""
    done = subprocess.run([str(word) for word in words], capture_output=True, text=True, timeout=PATIENCE, **options)
    assert done.returncode == 0 or not check, f"{' '.join(map(str, words))}: {done.stderr or done.stdout}"
    return done.stdout.strip()


def until(condition, what="it", patience=PATIENCE):
    """Wait for something that other processes do, and return it."""
    deadline = time.monotonic() + patience
    while time.monotonic() < deadline:
        if found := condition():
            return found
        time.sleep(0.05)
    raise AssertionError(f"{what} did not happen in {patience:g} seconds")


def configure_podman(folder):
    """Give podman a storage of its own, and return the environment that says so."""
    lines = ["[engine]", 'events_logger = "file"', f'tmp_dir = "{folder}/run/libpod"', 'lock_type = "file"']
    if not Path("/run/systemd/system").exists():
        lines.append('cgroup_manager = "cgroupfs"')
    if not Path("/sys/fs/cgroup/cgroup.controllers").exists() and shutil.which("runc"):
        lines.append('runtime = "runc"')  # crun does not know all forms of the first version of cgroups
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 2**20:  # in a sandbox, root cannot raise it
        lines += ["[containers]", 'default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]']
    (folder / "containers.conf").write_text("\n".join(lines))
    storage = {"driver": "overlay", "runroot": f"{folder}/run", "graphroot": f"{folder}/storage"}
    text = "\n".join(f'{name} = "{value}"' for name, value in storage.items())
    (folder / "storage.conf").write_text(f"[storage]\n{text}\n")
    return {
        "CONTAINERS_CONF": str(folder / "containers.conf"),
        "CONTAINERS_STORAGE_CONF": str(folder / "storage.conf"),
    }


def make_image(folder, name="local/busybox:1", changes=(), **files):
    """Make an image of busybox with some more files, by their names in its folder ``/srv``, and other settings."""
    root = folder / "image"
    for part in ("bin", "etc", "tmp", "srv"):
        (root / part).mkdir(parents=True, exist_ok=True)
    shutil.copy(shutil.which("busybox"), root / "bin/busybox")
    for applet in APPLETS:
        (root / "bin" / applet).unlink(missing_ok=True)
        (root / "bin" / applet).symlink_to("busybox")
    for file, text in files.items():
        (root / "srv" / file).write_text(text)
    archive = subprocess.run(["tar", "-C", str(root), "-c", "."], capture_output=True, check=True).stdout
    lines = ("ENV PATH=/bin", "WORKDIR /srv", 'CMD ["httpd","-f","-p","80"]', *changes)
    command = ["podman", "import", "--quiet", *(f"--change={line}" for line in lines), "-", name]
    subprocess.run(command, input=archive, capture_output=True, check=True)
    shutil.rmtree(root)


def make_zdb_image(name="local/zdb:1"):
    """Make an image of the program ``zdb`` on this machine, which needs no libraries, and return its name."""
    archive = subprocess.run(
        ["tar", "-C", Path(shutil.which("zdb")).parent, "-c", "zdb"], capture_output=True, check=True
    ).stdout
    words = ["podman", "import", "--quiet", '--change=ENTRYPOINT ["/zdb"]', "-", name]
    subprocess.run(words, input=archive, capture_output=True, check=True)
    return f"localhost/{name}"


class Host:
    """A computer in a network namespace of its own."""

    def __init__(self, internet, number, network=NEAR):
        self.name = f"{internet}-{number}"
        self.address, self.address6 = f"{network}.{number}", f"{RANGES[network]}{number}"
        run("ip", "netns", "add", self.name)
        cable = f"{internet}{number}"
        run("ip", "link", "add", cable, "netns", internet, "type", "veth", "peer", "name", "eth0", "netns", self.name)
        run("ip", "-n", internet, "link", "set", cable, "master", network, "up")
        for words in (
            ("link", "set", "lo", "up"),
            ("address", "add", f"{self.address}/24", "dev", "eth0"),
            ("address", "add", f"{self.address6}/64", "dev", "eth0", "nodad"),
            ("link", "set", "eth0", "up"),
            ("route", "add", "default", "via", f"{network}.254"),
            ("route", "add", "default", "via", f"{RANGES[network]}254"),
        ):
            run("ip", "-n", self.name, *words)
        self.set("ipv4/ip_forward", 0)  # the machine gives its own setting to all namespaces

    def run(self, *words, **options):
        """Run a program on this computer. The files are those of the machine."""
        return run("nsenter", f"--net=/run/netns/{self.name}", *words, **options)

    def fetch(self, url, *options):
        """What a web server answers; empty if it does not answer."""
        return self.run("curl", "--noproxy", "*", "-sS", "--max-time", "5", *options, url, check=False)

    def set(self, name, value):
        """Change a setting of its kernel, such as ``ipv4/ip_forward``."""
        self.run("sh", "-c", f"echo {value} > /proc/sys/net/{name}")

    def get(self, name):
        """A setting of its kernel."""
        return self.run("cat", f"/proc/sys/net/{name}")

    def serve(self, folder, text):
        """Answer web requests at all of its addresses with a text."""
        pages = folder / f"pages-{self.name}"
        pages.mkdir()
        (pages / "index.html").write_text(f"{text}\n")
        self.run("busybox", "httpd", "-p", "80", "-h", pages)
        return self

    def answer_names(self, address, own=""):
        """Answer DNS queries for all names with one address, at one or all of its own."""
        self.run("sh", "-c", '"$0" -c "$1" "$2" "$3" > /dev/null 2>&1 &', sys.executable, NAMES, address, own)
        return self

    def close(self):
        """Remove it, with all that runs in it."""
        for pid in run("ip", "netns", "pids", self.name, check=False).split():
            with suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)
        run("ip", "netns", "delete", self.name, check=False)


class RealNode(Host):
    """A computer that runs ``workloadmanager node run``."""

    def __init__(self, grid, number, *options, network=NEAR):
        super().__init__(grid.internet, number, network)
        self.folder = grid.folder / self.name
        self.started_in = grid.folder / f"shell-{self.name}"
        self.started_in.mkdir()
        folder = os.path.relpath(self.folder, self.started_in)
        self._command = [sys.executable, "-m", "workloadmanager.cli", "node", "run", "--folder", folder]
        self._command += ["--farm", grid.farm, "--connect", grid.address, "--every", "0.3", "--root-size", "1GiB"]
        self._command += ["--address", self.address, *options]
        self.log = grid.folder / f"{self.name}.log"
        self.process, self.environment = None, {}
        self.wireguard, self.port = new_keys(), 2000 + number

    def start(self, *options):
        """Start the agent, with the variables in ``environment``."""
        command = ["nsenter", f"--net=/run/netns/{self.name}", *map(str, [*self._command, *options])]
        with self.log.open("ab") as log:
            environment = {**os.environ, **self.environment}
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env=environment, cwd=self.started_in)
        return self

    def kill(self, number=signal.SIGKILL):
        """End the agent, and return its exit status."""
        if self.process is None:
            return None
        with suppress(ProcessLookupError):
            os.kill(self.process.pid, number)
        status = self.process.wait(PATIENCE)
        self.process = None
        return status

    def restart(self, environment):
        """Kill the agent, and start it with more variables."""
        self.kill()
        self.environment |= environment
        self.start()

    @property
    def key(self):
        """Its key, which it made at the first start."""
        path = self.folder / "node.key"
        until(lambda: path.exists() and path.read_text(), f"the start of the node: {self.log.read_text()}")
        return Key.from_hex(json.loads(path.read_text())["seed"])

    @property
    def node_id(self):
        """Its id."""
        return self.key.node_id

    def close(self):
        """Stop the agent, and remove the computer. If the test fails, pytest shows the log."""
        self.kill()
        sys.stdout.write(self.log.read_text())
        super().close()


def new_keys():
    """A new private key of WireGuard, and its public half."""
    private = run("wg", "genkey")
    return private, run("wg", "pubkey", input=private)


class Grid:
    """A workload manager, real nodes that poll it, and a customer.

    Attributes:
        world: the people, and the workload manager, whose server nodes reach over a socket in the file system.
        nodes: the machines.
        laptop: the customer's computer.
        spaces: the network namespaces of customers.
    """

    farm = "valley"

    def __init__(self, folder, nodes=1, *options):
        self.folder, self._stack, self.spaces = folder, ExitStack(), set()
        self.address = f"unix://{folder}/socket"
        self.internet = f"wt{secrets.token_hex(3)}"
        run("ip", "netns", "add", self.internet)
        self._stack.callback(run, "ip", "netns", "delete", self.internet)
        for network, six in RANGES.items():
            run("ip", "-n", self.internet, "link", "add", network, "type", "bridge")
            run("ip", "-n", self.internet, "address", "add", f"{network}.254/24", "dev", network)
            run("ip", "-n", self.internet, "address", "add", f"{six}254/64", "dev", network, "nodad")
            run("ip", "-n", self.internet, "link", "set", network, "up")
        for version in ("ipv4", "ipv6"):
            words = f"echo 1 > /proc/sys/net/{version}/conf/all/forwarding"
            run("nsenter", f"--net=/run/netns/{self.internet}", "sh", "-c", words)
        self._start_manager()
        self.nodes = [self.add_node(*options) for _ in range(nodes)]
        self.laptop = self._add(Host(self.internet, 200))
        self.wireguard = new_keys()

    def _start_manager(self):
        self.world = self._stack.enter_context(World({"gedis": self.address}, str(self.folder / "store")))
        self.world.manager.directory.add_farm(name=self.farm, farmer_tid=self.world.frank.tid)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._note_spaces()
        self._stack.close()
        self._clean_up()

    def add_host(self, number, network=FAR, others=()):
        """Add a computer, with other addresses that the whole internet of this test reaches."""
        host = self._add(Host(self.internet, number, network))
        for address in others:
            host.run("ip", "address", "add", address, "dev", "lo")
            run("ip", "-n", self.internet, "route", "add", address, "via", host.address)
        return host

    def _add(self, host):
        self._stack.callback(host.close)
        return host

    def add_node(self, *options, **where):
        """Add a machine that runs a node."""
        self._numbers = getattr(self, "_numbers", 0) + 1
        return self._add(RealNode(self, self._numbers, *options, **where).start())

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
        """A container that serves the files of its image, in the network ``shop``."""
        return {
            "node_id": node.node_id,
            "flist": IMAGE,
            "capacity": {"cpu": 1, "memory": 64},
            "network_connection": [{"network_id": "shop", "ipaddress": address}] if address else [],
            **changes,
        }

    def order(self, customer=None, **workloads):
        """Order and pay workloads for alice or another customer, and return the reservation."""
        data = {"networks": [], "volumes": [], "zdbs": [], "containers": [], **workloads}
        numbered = [each for kind in ("networks", "volumes", "zdbs", "containers") for each in data[kind]]
        for number, each in enumerate(numbered, 1):
            each["workload_id"] = number
        self.wait_for_offers()
        alone = {"signers": [], "quorum_min": 0}
        whole = self.world.order(**data, signing_request_provision=alone, signing_request_delete=alone)
        reservation = self.world.register_signed(whole, customer)
        self.world.sign(reservation, "farmer", self.world.frank)
        return reservation

    @contextmanager
    def manager_away(self):
        """Stop the workload manager for a ``with`` block, and yield the folder with its data."""
        world = self.world
        world.manager.stop()
        yield Path(world.path)
        world.manager = workloadmanager.start(world.path, clock=world.clock, packages=None, gedis=self.address)

    def wait_for_offers(self):
        """Wait until all nodes have said what they offer."""
        nodes, found = {node.node_id for node in self.nodes}, self.world.manager.nodes_find
        until(lambda: nodes <= {each.node_id for each in found().nodes if each.kinds}, "the offer of all nodes")

    def status(self, reservation):
        """The status of its workloads by their numbers, as ``{"1": "ok"}``. The worst one counts on several nodes."""
        self._note_spaces()
        found = self.world.call("reservation_get", reservation_id=reservation.id, status=True).status.workloads
        ranked = sorted(found, key=lambda each: each.status == "ok", reverse=True)
        return {each.workload_id.partition("-")[2]: str(each.status) for each in ranked}

    def messages(self, reservation):
        """The messages of its workloads by their numbers."""
        found = self.world.call("reservation_get", reservation_id=reservation.id, status=True).status.workloads
        return {each.workload_id.partition("-")[2]: each.message for each in found}

    def output(self, reservation, number=1):
        """What a container wrote, with the time of each line."""
        found = list(self.folder.glob(f"wt*/logs/*/{reservation.id}-{number}"))
        return found[0].read_text() if found else ""

    def address_of(self, reservation, number):
        """Where one of its workloads can be reached."""
        found = self.world.call("reservation_get", reservation_id=reservation.id, status=True).status.workloads
        return next(each.address for each in found if each.workload_id == f"{reservation.id}-{number}")

    def wait(self, reservation, status="ok"):
        """Wait until all workloads have a status."""

        def is_there():
            return set(self.status(reservation).values()) == {status}

        try:
            until(is_there, f"{status} of all")
        except AssertionError as error:
            logs = "\n".join(node.log.read_text()[-3000:] for node in self.nodes)
            raise AssertionError(f"{error}: {self.messages(reservation)}\n{logs}") from error
        return reservation

    def delete(self, reservation):
        """Sign the deletion as its customer, and wait until the nodes have done it."""
        (customer,) = (each for each in (self.world.alice, self.world.bob) if each.tid == reservation.customer_tid)
        self.world.sign(reservation, "delete", customer)
        until(partial(self._is_gone, reservation), "the deletion")

    def _is_gone(self, reservation):
        return self.world.state(reservation) == "deleted"

    @staticmethod
    def name_of(reservation, number):
        """The name of a container that runs, for podman."""
        return run("podman", "ps", "--filter", f"name=^wm-{reservation.id}-{number}-", "--format", "{{.Names}}")

    def inside(self, reservation, number, script):
        """What a script prints that runs in a container."""
        return run("podman", "exec", self.name_of(reservation, number), "sh", "-c", script, check=False)

    def connect_laptop(self, first=10):
        """Connect the customer's computer to the network, as `wg-quick` does it."""
        inside = ["nsenter", f"--net=/run/netns/{self.laptop.name}"]
        tunnel = f"{self.internet}-shop"  # wireguard-go has a file with this name for the whole machine
        if subprocess.run([*inside, "ip", "link", "add", tunnel, "type", "wireguard"], capture_output=True).returncode:
            socket = Path("/run/wireguard", f"{tunnel}.sock")
            self._stack.callback(socket.unlink, missing_ok=True)  # nobody else removes it after the program was killed
            nothing = subprocess.DEVNULL
            subprocess.run([*inside, "wireguard-go", tunnel], check=True, stdin=nothing, stdout=nothing, stderr=nothing)
            until(
                lambda: not subprocess.run([*inside, "wg", "show", tunnel], capture_output=True).returncode,
                "the tunnel",
            )
        words = []
        for position, node in enumerate(self.nodes, 1):
            words += ["peer", node.wireguard[1], "allowed-ips", f"10.{first}.{position}.0/24"]
            words += ["endpoint", f"{node.address}:{node.port}", "persistent-keepalive", "5"]
        self.laptop.run("wg", "set", tunnel, "private-key", "/dev/stdin", *words, input=self.wireguard[0])
        for line in ("address add 10.{0}.255.2/32 dev {1}", "link set {1} up", "route add 10.{0}.0.0/16 dev {1}"):
            self.laptop.run("ip", *line.format(first, tunnel).split())

    def traces(self):
        """What the nodes left on this machine: containers, secrets, networks, rules, mounts, files and processes."""
        found = run("podman", "ps", "--all", "--format", "{{.Names}}").split()
        found += run("podman", "secret", "ls", "--quiet").split()
        found += [line.split()[0] for line in run("ip", "netns").splitlines() if line.split()[0] in self.spaces]
        found += self._mounts() + [str(path) for path in self.folder.glob("wt*/*/*") if path.name != "resolv.conf"]
        for node in self.nodes:
            found += node.run("nft", "list", "ruleset").splitlines()
            found += [line for line in node.run("ip", "-br", "link").splitlines() if not re.match("lo|eth0", line)]
            own = () if node.process is None else (str(node.process.pid),)
            others = [pid for pid in run("ip", "netns", "pids", node.name).split() if pid not in own]
            found += [run("ps", "-o", "args=", "-p", pid, check=False) for pid in others]
        return found

    def _clean_up(self):
        """Remove what a failed test left behind."""
        run("podman", "rm", "--all", "--force", "--time", "0", check=False)
        for place in reversed(self._mounts()):
            run("umount", place, check=False)
        for space in self.spaces:
            run("ip", "netns", "delete", space, check=False)

    def _mounts(self):
        places = [line.split()[1] for line in Path("/proc/mounts").read_text().splitlines()]
        return [place for place in places if place.startswith(f"{self.folder}/")]

    def _note_spaces(self):
        """Remember the network namespaces of customers, which are the names of the folders with their output."""
        self.spaces |= {path.name for path in self.folder.glob("wt*/logs/wn-*")}
