"""The benchmarks of a customer's commands at a server: what they cost, and whether that grows with the grid."""

import os
import resource
import socket
import socketserver
import subprocess
import sys
import threading
import timeit
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from secrets import token_hex
from select import select
from typing import NamedTuple
from unittest.mock import patch

from measuring import take_turns
from people import NODES, add_nodes, order_in_terminal
from rows import Row, compared, mebibytes, within_budget
from servers import COMMAND, processor_seconds, serving
from world import World, fill

import workloadmanager
from workloadmanager import apps
from workloadmanager.signing import Key

COMPOSE = """
name: shop
services: {web: {image: 'nginx:1.27', volumes: ['data:/data'], cpus: 0.02, mem_limit: 64m}}
volumes: {data: }
"""
VARIABLES = {"WORKLOADMANAGER_CHECK_IMAGES": "no", "WORKLOADMANAGER_KEYS": "keys"}
APPS = 200
LINES = ("ps", "logs web", "exec web true", "stop --yes", "up --yes")
"""``logs`` and ``exec`` end when they have all that they need from the server, as a simulated node takes no SSH."""
METER = """
import os, sys
_, status, used = os.wait4(os.posix_spawn(sys.argv[1], sys.argv[1:], os.environ), 0)
print(os.waitstatus_to_exitcode(status), used.ru_utime + used.ru_stime, used.ru_maxrss, file=sys.stderr)
"""
"""A small process between the benchmark and a command, which would otherwise count its parent's memory."""


class Cost(NamedTuple):
    """What one command has taken."""

    seconds: float  # of its own processor time
    server_seconds: float
    size: int  # bytes in both directions
    round_trips: int
    memory: int  # bytes at its peak


def measure_commands(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Compare the commands about one app of a customer who has many with those of a customer who has only that."""
    with run_apps(folder / "many", APPS) as many, run_apps(folder / "one", 1) as one:
        yield within_budget("round trips of `ps`", 8, [one.run("ps").round_trips], unit=str)
        yield within_budget("round trips of an unchanged `up`", 13, [one.run("up --yes").round_trips], unit=str)
        for line in LINES:
            costs = take_turns(
                rounds, partial(_run_on_running_app, many, line), partial(_run_on_running_app, one, line)
            )
            what = f"`{line.split()[0]}`: {APPS} apps, beside one"
            sizes = [(large.size, small.size) for large, small in costs]
            yield compared(f"{what}, bytes", sizes, "≤ 1.5", unit=kilobytes, table="growth")
            seconds = [(large.server_seconds, small.server_seconds) for large, small in costs]
            yield compared(f"{what}, processor time of the server", seconds, "≤ 1.5", table="growth")
        for line in LINES[:2]:
            seconds = [one.run(line).seconds for _ in range(rounds)]
            yield within_budget(f"processor time of `{line.split()[0]}`", 0.35, seconds)
        for_each = (many.run("ls").size - one.run("ls").size) / (APPS - 1)
        yield within_budget("`ls`: bytes for each app", 1500, [for_each], unit=kilobytes)
    lookups = timeit.repeat(lambda: workloadmanager.package.workloadmanager, repeat=rounds, number=100)
    yield within_budget("`package.workloadmanager`, after the first time", 10e-6, [each / 100 for each in lookups])


def measure_lists(folder: Path, rounds: int, stored: int) -> Iterator[Row]:
    """Measure ``reservation list`` for programs, with all reservations of a server and with a tenth of them."""
    with workloadmanager.start(path=folder / "store") as wm:
        fill(lambda order: wm.reservation_register(reservation=order), World(wm), stored)
    with serving(folder / "store") as (server, port, _), _relaying(port) as relay:
        terminal = Terminal(folder, server, relay)
        for form in ("csv", "json"):
            line = f"reservation list --{form} --connect tcp://127.0.0.1:{relay.server_address[1]}"
            run_tenth = partial(terminal.run, f"{line} --limit {stored // 10}")
            costs = [(terminal.run(line), run_tenth()) for _ in range(rounds)]
            what = f"`reservation list --{form}`: {stored:,} rows"
            yield within_budget(f"{what}, memory", 150 * 2**20, [large.memory for large, _ in costs], unit=mebibytes)
            seconds = [tuple(cost.seconds + cost.server_seconds for cost in pair) for pair in costs]
            yield compared(f"{what}, beside a tenth", seconds, "≤ 11", table="growth")


def measure_ordering(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Compare the processor time that the commands and the server take together for one order, in two farms."""
    with _serve_farm(folder / "large", NODES) as large, _serve_farm(folder / "small", NODES // 10) as small:
        seconds = take_turns(rounds, large, small)
    yield compared(f"ordering by command line: {NODES:,} nodes, beside a tenth", seconds, "≤ 2", table="growth")


def kilobytes(size: float) -> str:
    """Return some bytes, as ``10.7 kB``."""
    return f"{size / 1000:,.1f} kB"


class Relay(socketserver.ThreadingTCPServer):
    """Passes connections to a server. It counts a round trip whenever a client sends first, or after an answer."""

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self._port = port
        self.round_trips = 0
        self.size = 0

    def finish_request(self, client: socket.socket, _address: object) -> None:
        """Pass on and count the bytes of one connection."""
        with socket.create_connection(("127.0.0.1", self._port)) as server, suppress(OSError):
            last_sender = server
            while True:
                sender = select([client, server], [], [])[0][0]
                data = sender.recv(2**20)
                if not data:
                    return
                self.size += len(data)
                if sender is client and last_sender is server:
                    self.round_trips += 1
                receiver = server if sender is client else client
                receiver.sendall(data)
                last_sender = sender


@dataclass
class Terminal:
    """Runs commands in a home folder, at a server behind a relay."""

    home: Path
    server: int  # the id of its process
    relay: Relay

    def run(self, line: str) -> Cost:
        """Run a command, and return what it has cost."""
        self.relay.round_trips = self.relay.size = 0
        before = processor_seconds(self.server)
        seconds, memory = _run_command(self.home, line, status=int(line.startswith(("logs", "exec"))))
        server_seconds = processor_seconds(self.server) - before
        return Cost(seconds, server_seconds, self.relay.size, self.relay.round_trips, memory)


@contextmanager
def run_apps(home: Path, count: int) -> Iterator[Terminal]:
    """Deploy the app of a folder and further ones to a simulated node, for a customer who is logged in."""
    home.mkdir()
    (home / "compose.yaml").write_text(COMPOSE)
    simulate = "node simulate --farm hillside --store store"
    _run_command(home, "user add alice --no-passphrase --store store")
    _run_command(home, "farm add hillside --farmer alice --store store")
    _run_command(home, f"{simulate} --once")
    with ExitStack() as stack:
        server, port, _ = stack.enter_context(serving(home / "store"))
        node = stack.enter_context(_start_command(home, simulate))
        stack.callback(node.terminate)
        relay = stack.enter_context(_relaying(port))
        _run_command(home, f"login tcp://127.0.0.1:{relay.server_address[1]} --user alice --key alice")
        _deploy_others(home, count - 1)
        _run_command(home, "up --yes --timeout 60")
        yield Terminal(home, server, relay)


def _deploy_others(home: Path, count: int) -> None:
    key = apps.read_key(home / "keys/alice.key")
    with workloadmanager.start(path=home / "store") as wm, patch.dict(os.environ, VARIABLES):
        alice = apps.Client(wm, key, timeout=60)
        for number in range(count):
            alice.plan_up(home / "compose.yaml", name=f"app{number}").apply()


def _run_on_running_app(terminal: Terminal, line: str) -> Cost:
    cost = terminal.run(line)
    if line.startswith("stop"):
        terminal.run("start --yes")
    return cost


@contextmanager
def _relaying(port: int) -> Iterator[Relay]:
    with Relay(port) as relay:
        threading.Thread(target=relay.serve_forever).start()
        try:
            yield relay
        finally:
            relay.shutdown()


@contextmanager
def _serve_farm(folder: Path, nodes: int) -> Iterator[Callable[[], float]]:
    """Serve a farm. Yield a function that orders there, and returns the processor time in seconds."""
    folder.mkdir()
    file = folder / "order.yaml"
    secret = token_hex()
    secrets_file = folder / "secrets.toml"
    secrets_file.touch(mode=0o600)
    secrets_file.write_text(f'operator = "{secret}"')
    with serving(folder / "store", options=["--secrets", str(secrets_file)]) as (server, port, _):
        with workloadmanager.connect(f"tcp://127.0.0.1:{port}", secret=secret) as client:
            farmer = client.phonebook.add(name="farmer", public_key=Key.generate().public_key)
            customer = client.phonebook.add(name="customer", public_key=Key.generate().public_key)
            farm = client.directory.add_farm(name="valley", farmer_tid=farmer.id)
            add_nodes(client, farm.id, nodes)

        def measure_order() -> float:
            file.unlink(missing_ok=True)
            before = _sum_processor_seconds(server)
            order_in_terminal(file, port, customer.id)
            return _sum_processor_seconds(server) - before

        yield measure_order


def _sum_processor_seconds(server: int) -> float:
    """Return the processor time so far of a running server, and of all commands that have ended."""
    commands = resource.getrusage(resource.RUSAGE_CHILDREN)
    return processor_seconds(server) + commands.ru_utime + commands.ru_stime


def _start_command(home: Path, line: str, *before: str) -> subprocess.Popen[str]:
    variables = {"HOME": str(home), "PATH": os.defpath, **VARIABLES}
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, "stderr": subprocess.PIPE if before else None}
    return subprocess.Popen([*before, COMMAND, *line.split()], cwd=home, env=variables, text=True, **streams)


def _run_command(home: Path, line: str, status: int = 0) -> tuple[float, int]:
    """Run a command that has to end with a status. Return its processor seconds, and the bytes of its peak."""
    _, errors = _start_command(home, line, sys.executable, "-ISc", METER).communicate()
    found, seconds, memory = errors.split()[-3:]
    if int(found) != status:
        raise RuntimeError(f"{line} has failed: {errors}")
    return float(seconds), int(memory) * 1024
