"""The benchmark of an order by command line in a large grid, beside client and server of an earlier release."""

from __future__ import annotations

import resource
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from secrets import token_hex

import pytest
from measuring import take_turns
from people import NODES, add_nodes, order_in_terminal
from rows import Row, compared
from servers import processor_seconds, serving
from support.machines.hosts import Missing
from support.machines.releases import command_of_release

import workloadmanager
from workloadmanager.signing import Key

RELEASE = "0.17.0"
RELEASE_COMMIT = "cf7ea1ae"


def measure_ordering(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Compare the CPU time that the commands and the server take together for one order."""
    current_command = (sys.executable, "-m", "workloadmanager.cli")
    try:
        released_command = command_of_release(RELEASE_COMMIT, folder)
    except pytest.skip.Exception as reason:
        raise Missing(str(reason)) from reason
    with (
        _serve_grid(folder / "current", current_command) as measure_current,
        _serve_grid(folder / "released", released_command) as measure_released,
    ):
        found = take_turns(rounds, measure_current, measure_released)
    yield compared(f"ordering by command line at {NODES:,} nodes, beside version {RELEASE}", found, "≤ 0.50")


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
