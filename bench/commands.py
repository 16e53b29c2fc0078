"""The benchmarks of a customer's commands at a server, beside earlier releases: ``ps``, ``up`` and an order."""

import os
import resource
import socket
import socketserver
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from secrets import token_hex
from select import select

import pytest
from measuring import take_turns
from people import NODES, add_nodes, order_in_terminal
from rows import Row, compared, within_budget
from servers import processor_seconds, serving
from support.machines.hosts import Missing
from support.machines.releases import command_of_release

import workloadmanager
from workloadmanager.signing import Key

CURRENT = (sys.executable, "-m", "workloadmanager.cli")
COMPOSE = "name: shop\nservices: {web: {image: 'nginx:1.27', volumes: ['data:/data']}}\nvolumes: {data: }\n"


def measure_commands(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Count the round trips of ``ps`` and ``up``, and compare ``ps`` with that of an earlier release."""
    released = _unpack_release("b86d8ad1", folder)
    home = folder / "alice"
    with _run_app(home) as relay:
        for what, line, budget in (("`ps`", "ps", 8), ("an unchanged `up`", "up --yes", 13)):
            relay.round_trips = 0
            _time_command(home, line)
            yield within_budget(f"round trips of {what}", budget, [relay.round_trips], unit=str)
        seconds = take_turns(rounds, partial(_time_command, home, "ps"), partial(_time_command, home, "ps", released))
    yield compared("`workloadmanager ps`, processor time, beside version 0.18.0", seconds, "≤ 0.80")


def measure_ordering(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Compare the CPU time that the commands and the server take together for one order."""
    released = _unpack_release("cf7ea1ae", folder)
    with (
        _serve_grid(folder / "current", CURRENT) as measure_current,
        _serve_grid(folder / "released", released) as measure_released,
    ):
        seconds = take_turns(rounds, measure_current, measure_released)
    yield compared(f"ordering by command line at {NODES:,} nodes, beside version 0.17.0", seconds, "≤ 0.50")


@contextmanager
def _serve_grid(folder: Path, command: Sequence[str]) -> Iterator[Callable[[], float]]:
    """Serve a large farm. Yield a function that orders there, and returns the CPU time in seconds."""
    folder.mkdir()
    file = folder / "order.yaml"
    secret = token_hex()
    secrets_file = folder / "secrets.toml"
    secrets_file.touch(mode=0o600)
    secrets_file.write_text(f'operator = "{secret}"')
    with serving(folder / "store", command, ["--secrets", str(secrets_file)]) as (server, port, _):
        with workloadmanager.connect(f"tcp://127.0.0.1:{port}", secret=secret) as client:
            farmer = client.phonebook.add(name="farmer", public_key=Key.generate().public_key)
            customer = client.phonebook.add(name="customer", public_key=Key.generate().public_key)
            farm = client.directory.add_farm(name="valley", farmer_tid=farmer.id)
            add_nodes(client, farm.id, NODES)

        def measure_order() -> float:
            file.unlink(missing_ok=True)
            before = _sum_processor_seconds(server)
            order_in_terminal(file, port, customer.id, command)
            return _sum_processor_seconds(server) - before

        yield measure_order


def _sum_processor_seconds(server: int) -> float:
    """Return the CPU time so far of a running server, and of all commands that have ended."""
    commands = resource.getrusage(resource.RUSAGE_CHILDREN)
    return processor_seconds(server) + commands.ru_utime + commands.ru_stime


def _unpack_release(commit: str, folder: Path) -> Sequence[str]:
    """Return the command of an earlier release."""
    try:
        return command_of_release(commit, folder)
    except pytest.skip.Exception as reason:
        raise Missing(str(reason)) from reason


@contextmanager
def _run_app(home: Path) -> Iterator[_Relay]:
    """Deploy an app to a simulated node, for a customer who is logged in through a relay."""
    home.mkdir()
    (home / "compose.yaml").write_text(COMPOSE)
    simulate = "node simulate --farm hillside --store store"
    _time_command(home, "user add alice --no-passphrase --store store")
    _time_command(home, "farm add hillside --farmer alice --store store")
    _time_command(home, f"{simulate} --once")
    with ExitStack() as stack:
        _, port, _ = stack.enter_context(serving(home / "store"))
        node = stack.enter_context(_start_command(home, simulate))
        stack.callback(node.terminate)
        relay = stack.enter_context(_Relay(port))
        threading.Thread(target=relay.serve_forever).start()
        stack.callback(relay.shutdown)
        _time_command(home, f"login tcp://127.0.0.1:{relay.server_address[1]} --user alice --key alice")
        _time_command(home, "up --yes --timeout 60")
        yield relay


def _start_command(home: Path, line: str, program: Sequence[str] = CURRENT) -> subprocess.Popen[bytes]:
    variables = {"HOME": str(home), "PATH": os.defpath, "WORKLOADMANAGER_CHECK_IMAGES": "no"}
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL}
    return subprocess.Popen([*program, *line.split()], cwd=home, env=variables, **streams)


def _time_command(home: Path, line: str, program: Sequence[str] = CURRENT) -> float:
    """Run a command, and return its processor time in seconds."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    if _start_command(home, line, program).wait():
        raise RuntimeError(f"{line} has failed")
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


class _Relay(socketserver.ThreadingTCPServer):
    """Passes connections to a server. It counts a round trip whenever a client sends first, or after an answer."""

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self._port = port
        self.round_trips = 0

    def finish_request(self, client: socket.socket, _address: object) -> None:
        with socket.create_connection(("127.0.0.1", self._port)) as server, suppress(OSError):
            last_sender = server
            while True:
                sender = select([client, server], [], [])[0][0]
                data = sender.recv(2**20)
                if not data:
                    return
                if sender is client and last_sender is server:
                    self.round_trips += 1
                receiver = server if sender is client else client
                receiver.sendall(data)
                last_sender = sender
