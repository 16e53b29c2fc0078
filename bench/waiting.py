"""The benchmark of polls that wait: each node has a connection to a server in another process, and is logged in."""

import asyncio
import json
import os
import random
import resource
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import chain, repeat
from pathlib import Path
from typing import Any

import uvloop
from rows import Row, percent, within_budget
from servers import POLL, processor_seconds, serving
from world import World

import workloadmanager
from workloadmanager.signing import Key, sign_login

NODES = int(os.environ.get("BENCH_NODES", "10000"))
WAIT = 55  # seconds that a poll of ``node run`` waits
MAX_SHARE = 0.1  # of a core
WINDOW = 5  # seconds in which processor time is counted
SIGN = "tfgrid.workloads.workload_manager.sign_farmer"


class Connection:
    """A connection of the Redis protocol. The client library takes too much processor time for so many."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    async def call(self, name: str, **arguments: object) -> Any:
        """Make a call, and return its reply."""
        body = json.dumps(arguments)
        self._writer.write(f"*2\r\n${len(name)}\r\n{name}\r\n${len(body)}\r\n{body}\r\n".encode())
        line = await self._reader.readline()
        if not line.startswith(b"$"):
            raise RuntimeError(f"{name} was answered with {line!r}")
        return json.loads(await self._reader.readexactly(int(line[1:]) + 2))

    def close(self) -> None:
        """Disconnect."""
        self._writer.close()


class Nodes:
    """Nodes that poll until they have work."""

    def __init__(self, port: int) -> None:
        self._port = port
        self._connections = list[Connection]()
        self.work: dict[str, asyncio.Task[float]] = {}  # when each node has got work, by node id

    async def connect(self, key: Key | None = None) -> Connection:
        """Open a connection; with a key, that of a node which has polled once."""
        self._connections.append(connection := Connection(*await asyncio.open_connection("127.0.0.1", self._port)))
        if key:
            role = f"node:{key.node_id}"
            challenge = (await connection.call("auth.challenge", role=role))["challenge"]
            await connection.call("auth.answer", signature=sign_login(key, role=role, challenge=challenge))
            await connection.call(POLL)
        return connection

    async def start(self, keys: list[Key], wait: float) -> None:
        """Connect nodes, and let them poll. Their polls end at different moments."""
        connections: list[Connection] = []
        for first in range(0, len(keys), 100):
            connections += await asyncio.gather(*map(self.connect, keys[first : first + 100]))
        for key, connection in zip(keys, connections, strict=True):
            self.work[key.node_id] = asyncio.create_task(self._poll(connection, wait))
        await asyncio.sleep(WINDOW + 1)

    async def close(self) -> None:
        """Disconnect all. Raise the error of a poll that failed."""
        failures = [task.exception() for task in self.work.values() if not task.cancel()]
        for connection in self._connections:
            connection.close()
        await asyncio.sleep(1)
        for error in filter(None, failures):
            raise error

    @staticmethod
    async def _poll(connection: Connection, wait: float) -> float:
        await asyncio.sleep(random.uniform(0, WINDOW))
        waits = chain([random.uniform(0.1, wait)], repeat(wait))  # so that the nodes ask again evenly, as in a grid
        while not (await connection.call(POLL, wait=next(waits), tools=True))["workloads"]:
            pass
        return time.perf_counter()


def measure_waiting(folder: Path, rounds: int, stored: int) -> Iterator[Row]:
    """Measure how soon a node has its work, from when the last signature is sent, and the server's share of a core."""
    del stored
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    keys = [Key.generate() for _ in range(NODES)]
    payments = {}
    with workloadmanager.start(path=folder / "store") as wm, ThreadPoolExecutor(32) as pool:
        world = World(wm)
        list(pool.map(lambda key: wm.directory.add_node(node_id=key.node_id, farm_id=world.farm_id), keys))
        for key in keys[:rounds]:
            order = world.signed(volumes=[{"workload_id": 1, "node_id": key.node_id, "size": 5}])
            payments[key.node_id] = world.payment(wm.reservation_register(reservation=order).id, order["json"])
    with serving(folder / "store") as (process, port, _):
        delays, shares = uvloop.run(_measure(process, port, keys, WAIT, payments))
    yield within_budget(f"last signature until the node has the work, {NODES:,} connections", 0.2, delays)
    yield within_budget("the server's share of a core meanwhile", MAX_SHARE, shares, unit=percent)


async def _measure(
    process: int, port: int, keys: list[Key], wait: float, payments: dict[str, Any]
) -> tuple[list[float], list[float]]:
    """Return the seconds until the node of each payment had its work, and the share of a core around that time."""
    nodes = Nodes(port)
    delays = []
    shares = []
    farmer = await nodes.connect()
    await nodes.start(keys, wait)
    for node_id, payment in payments.items():
        used = processor_seconds(process)
        begun = time.perf_counter()
        await farmer.call(SIGN, **payment)
        delays.append(await asyncio.wait_for(nodes.work[node_id], WAIT) - begun)
        await asyncio.sleep(WINDOW + random.uniform(0, 0.1))
        shares.append((processor_seconds(process) - used) / (time.perf_counter() - begun))
    await nodes.close()
    return delays, shares
