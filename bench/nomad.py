"""The benchmark beside a Nomad server: both check, store and read over HTTP, with durable commits."""

import itertools
import json
import os
import random
import shutil
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from typing import NamedTuple

from measuring import take_turns
from rows import Row, compared, compared_without_bar
from servers import processor_seconds, serving
from support.machines.hosts import Computer, Missing
from support.waiting import until

import workloadmanager
from workloadmanager.signing import Key
from workloadmanager.threebot import WorkloadManager

CALLERS = 8
REQUESTS = 400
"""How many each side gets in a round."""
CUSTOMERS = 100
NODES = 100
LOOPBACK = "127.0.0.1"
RESERVATION = "/api/v2/reservations/{}"
ENVIRONMENT = {f"SETTING_{number}": "a value of ordinary length" for number in range(10)}
CONFIGURATION = """
data_dir = "{folder}/nomad"
disable_update_check = true
log_level = "error"
bind_addr = "{host}"
advertise {{ http = "{host}" rpc = "{host}" serf = "{host}" }}
ports {{ http = {http} rpc = {rpc} serf = {serf} }}
server {{ enabled = true bootstrap_expect = 1 num_schedulers = 0 }}
consul {{
  address = "unix://{folder}/no-consul"
  auto_advertise = false
  server_auto_join = false
  client_auto_join = false
}}
vault {{ enabled = false }}
"""


class Request(NamedTuple):
    """A POST, or without a body a GET."""

    path: str
    body: bytes | None = None


class Cost(NamedTuple):
    """The seconds of a round, divided by its requests."""

    processor: float
    elapsed: float


class Orders:
    """Makes reservations and jobs. Both have a container, a volume and a network on one node."""

    def __init__(self, wm: WorkloadManager) -> None:
        self._customers = []
        for number in range(CUSTOMERS):
            key = Key.generate()
            self._customers.append((wm.phonebook.add(name=f"customer{number}", public_key=key.public_key).id, key))
        farmer = wm.phonebook.add(name="farmer", public_key=Key.generate().public_key)
        farm = wm.directory.add_farm(name="farm", farmer_tid=farmer.id)
        self._nodes = [Key.generate().node_id for _ in range(NODES)]
        for node_id in self._nodes:
            wm.directory.add_node(node_id=node_id, farm_id=farm.id)
        self._reservations = itertools.count()
        self._jobs = itertools.count(1)

    def make_reservation(self) -> Request:
        """Return the registration of a signed reservation."""
        number = next(self._reservations)
        node_id = self._nodes[number % NODES]
        container = {
            "workload_id": 2,
            "node_id": node_id,
            "flist": "docker://registry.example/shop:1",
            "environment": ENVIRONMENT,
            "volumes": [{"volume_id": "-1", "mountpoint": "/data"}],
            "capacity": {"cpu": 1, "memory": 1024},
            "network_connection": [{"network_id": f"net{number}", "ipaddress": "10.20.1.5"}],
        }
        resource = {
            "node_id": node_id,
            "iprange": "10.20.1.0/24",
            "wireguard_private_key_encrypted": "00",
            "wireguard_public_key": "A" * 43 + "=",
            "wireguard_listen_port": 2000 + number // NODES,
        }
        network = {"workload_id": 3, "name": f"net{number}", "iprange": "10.20.0.0/16", "network_resources": [resource]}
        now = int(time.time())
        data = {
            "expiration_provisioning": now + 36_000,
            "expiration_reservation": now + 90_000,
            "volumes": [{"workload_id": 1, "node_id": node_id, "size": 5, "type": 1}],
            "containers": [container],
            "networks": [network],
        }
        text = json.dumps(data)
        tid, key = random.choice(self._customers)
        body = {"customer_tid": tid, "json": text, "customer_signature": key.sign_bytes(text.encode()).hex()}
        return Request("/api/v2/reservations", json.dumps(body).encode())

    def make_job(self) -> Request:
        """Return the registration of a job."""
        number = next(self._jobs)
        task = {
            "Name": "shop",
            "Driver": "podman",
            "Config": {"image": "registry.example/shop:1"},
            "Env": ENVIRONMENT,
            "Resources": {"CPU": 1000, "MemoryMB": 1024},
            "VolumeMounts": [{"Volume": "data", "Destination": "/data"}],
        }
        volumes = {"data": {"Type": "host", "Source": "data"}}
        group = {"Name": "shop", "Tasks": [task], "Networks": [{"Mode": "bridge"}], "Volumes": volumes}
        place = {"LTarget": "${node.unique.id}", "Operand": "=", "RTarget": self._nodes[number % NODES]}
        job = {"ID": f"job{number}", "Type": "service", "Constraints": [place], "TaskGroups": [group]}
        return Request("/v1/jobs", json.dumps({"Job": job}).encode())


def measure_nomad(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Register at both servers by turns, and then read what the first round has stored."""
    program = shutil.which("nomad")
    if not program:
        raise Missing("the program nomad is not on PATH; conda-forge has it")
    with workloadmanager.start(path=folder / "store") as wm:
        orders = Orders(wm)
    with (
        _isolate_network(folder),
        serving(folder / "store") as (our_process, _, our_port),
        _serve_nomad(program, folder) as (their_process, their_port),
    ):
        version = json.loads(_send_requests(their_port, [Request("/v1/agent/self")]))["member"]["Tags"]["build"]
        ours = partial(_measure_round, our_process, our_port)
        theirs = partial(_measure_round, their_process, their_port)
        registrations = take_turns(rounds, partial(ours, orders.make_reservation), partial(theirs, orders.make_job))
        get_reservations = partial(_measure_reads, ours, f"{RESERVATION}?status=false", RESERVATION)
        both_reads = take_turns(rounds, get_reservations, partial(_measure_reads, theirs, "/v1/job/job{}"))
    reads = [(plain, their) for (plain, _), (their,) in both_reads]
    status_reads = [(with_status, their) for (_, with_status), (their,) in both_reads]
    found = [(our.processor, their.processor) for our, their in registrations]
    yield compared(f"register, processor time of the server (Nomad {version})", found, "≤ 1.9", table="nomad")
    found = [(our.processor, their.processor) for our, their in reads]
    yield compared("get by id with `?status=false`, processor time of the server", found, "≤ 5", table="nomad")
    found = [(our.elapsed, their.elapsed) for our, their in reads]
    yield compared("the same, elapsed time", found, "≤ 3.3", table="nomad")
    found = [(our.processor, their.processor) for our, their in status_reads]
    yield compared_without_bar("get by id with its status, processor time of the server", found, table="nomad")


def _measure_reads(measure: Callable[[Callable[[], Request]], Cost], *paths: str) -> list[Cost]:
    """Measure a round for each path. Nomad's time varies much, so both of our reads are compared with the same one."""
    return [measure(partial(_make_read, path)) for path in paths]


def _make_read(path: str) -> Request:
    return Request(path.format(random.randint(1, REQUESTS)))


def _measure_round(process: int, port: int, make_request: Callable[[], Request]) -> Cost:
    requests = [make_request() for _ in range(REQUESTS)]
    shares = [requests[number::CALLERS] for number in range(CALLERS)]
    used = processor_seconds(process)
    begun = time.perf_counter()
    with ThreadPoolExecutor(CALLERS) as pool:
        list(pool.map(partial(_send_requests, port), shares))
    return Cost((processor_seconds(process) - used) / REQUESTS, (time.perf_counter() - begun) / REQUESTS)


def _send_requests(port: int, requests: list[Request]) -> bytes:
    """Send requests over one connection, and return the last answer. All of them have to succeed."""
    text = b""
    with closing(HTTPConnection(LOOPBACK, port, timeout=60)) as connection:
        for path, body in requests:
            connection.request("POST" if body else "GET", path, body, {"Content-Type": "application/json"})
            answer = connection.getresponse()
            text = answer.read()
            if answer.status >= 300:
                raise RuntimeError(f"{path} was answered with {answer.status}: {text[:300]!r}")
    return text


@contextmanager
def _isolate_network(folder: Path) -> Iterator[None]:
    """Run a block in a network namespace without egress. Only root can; others stay on the machine's loopback."""
    if os.geteuid() != 0:
        yield
        return
    with closing(Computer(folder / "computer")) as computer, computer.network():
        yield


@contextmanager
def _serve_nomad(program: str, folder: Path) -> Iterator[tuple[int, int]]:
    """Run a server without schedulers. Yield the id of its process and its HTTP port, once it is the leader."""
    ports = {}
    with ExitStack() as sockets:
        for name in ("http", "rpc", "serf"):
            ports[name] = sockets.enter_context(socket.create_server((LOOPBACK, 0))).getsockname()[1]
    configuration = folder / "nomad.hcl"
    configuration.write_text(CONFIGURATION.format(folder=folder, host=LOOPBACK, **ports))
    command = [program, "agent", "-config", str(configuration)]
    environment = {"PATH": os.environ["PATH"], "HOME": str(folder)}  # other variables could name a Consul or a Vault
    log = folder / "nomad.log"

    def is_ready() -> bool:
        if process.poll() is not None:
            raise RuntimeError(f"Nomad has ended: {log.read_text()}")
        try:
            _send_requests(ports["http"], [Request("/v1/jobs")])
        except OSError, RuntimeError:
            return False
        return True

    with log.open("w") as output, subprocess.Popen(command, env=environment, stdout=output, stderr=output) as process:
        try:
            until(is_ready, "an answer of Nomad")
            yield process.pid, ports["http"]
        finally:
            process.kill()
