"""Benchmarks with separate processes: the server compared with Starlette, and several servers on PostgreSQL."""

import itertools
import json
import os
import random
import socket
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from http.client import HTTPConnection
from pathlib import Path

import redis
from rows import Row, compared, per_second
from support.postgres_server import running_server
from world import FAR, World, fill

import workloadmanager

CALLERS = 8
STREAMS = 300
BROWSERS = 50
RELOAD_INTERVAL = 5.0
"""Seconds after which a browser reloads its page."""
COMMAND = Path(sys.executable).with_name("workloadmanager")
HERE = Path(__file__).resolve().parent
POLL = "tfgrid.workloads.workload_manager.workloads_list"


def measure_server(folder: Path, rounds: int, stored: int) -> Iterator[Row]:
    """Compare the CPU time of a poll with that of the peer on Starlette, each in a separate process."""
    with workloadmanager.start(path=folder / "store") as wm:
        world = World(wm)
        fill(lambda order: wm.reservation_register(reservation=order), world, min(stored, 3000))
    with _ours(folder / "store") as (ours, http, port), _peer(folder / "plain.db") as peer:
        found = []
        for turn in range(rounds + 1):
            sides = (ours, http, peer) if turn % 2 else (peer, http, ours)
            took = {side: side(world.nodes) for side in sides}
            found.append((took[ours], took[http], took[peer]))
        yield compared(
            "poll at the server, 8 connections", [(figures[0], figures[2]) for figures in found[1:]], "≤ 0.50"
        )
        served = [(10 / figures[0], 10 / figures[2]) for figures in found[1:]]
        yield compared("nodes that one core serves, a poll every 10 s", served, "≥ 2.00", unit="{:,.0f}".format)
        yield compared("the same poll over HTTP", [figures[1:] for figures in found[1:]], "≤ 1.00")
        beside = [_beside_watchers(port, world.nodes) for _ in range(rounds)]
        what = f"poll with {STREAMS} event streams and {BROWSERS} browsers, beside none"
        yield compared(what, beside, "≤ 1.30", table="growth")


def measure_postgres(folder: Path, rounds: int, stored: int) -> Iterator[Row]:
    """Compare the registrations per second of several servers on one PostgreSQL with those of the peer.

    Three servers with separate stores on disk show what the machine can do without the database.
    """
    del stored
    folder.chmod(0o755)  # PostgreSQL runs as another user
    (folder / "postgres").mkdir()
    with running_server(folder / "postgres", "-c shared_buffers=256MB") as database, ExitStack() as stack:
        database.execute(["CREATE DATABASE peer"])
        url = database.address.replace("postgresql:///postgres", "postgresql+psycopg:///peer")
        ours = [stack.enter_context(_registering(database.address)) for _ in range(3)]
        sides = {"one": ours[:1], "two": ours[:2], "three": ours}
        sides["peer"] = [stack.enter_context(_registering(url, "peer")) for _ in range(3)]
        sides["disk"] = [stack.enter_context(_registering(str(folder / f"store{number}"))) for number in range(3)]
        found = [
            {name: _rate_of(sides[name]) for name in (sides if turn % 2 else reversed(sides))}
            for turn in range(rounds + 1)
        ][1:]

    def pairs(measured: str, baseline: str) -> list[tuple[float, float]]:
        return [(figures[measured], figures[baseline]) for figures in found]

    yield compared("registrations at three servers", pairs("three", "peer"), "≥ 1.00", unit=per_second)
    growth = partial(compared, unit=per_second, table="growth")
    yield growth("registrations at two servers, beside one", pairs("two", "one"), "≥ 1.00")
    what = "registrations at three servers, beside three with a store on disk each"
    yield growth(what, pairs("three", "disk"), "≥ 0.50")


@contextmanager
def _registering(*arguments: str) -> Iterator[subprocess.Popen[str]]:
    """Run ``registering.py`` for a block. It is ready when the block begins, as the first one creates the tables."""
    command = [sys.executable, str(HERE / "registering.py"), *arguments]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        process.stdout.readline()
        yield process


def _rate_of(processes: Sequence[subprocess.Popen[str]]) -> float:
    """Let some processes register at once, and return their total rate per second."""
    for process in processes:
        print("go", file=process.stdin, flush=True)
    return sum(float(process.stdout.readline()) for process in processes)


Polling = Callable[[list[str]], float]
"""Polls for nodes, and returns the server's CPU time per poll in seconds."""


@contextmanager
def serving(
    store: Path, command: Sequence[str | Path] = (COMMAND,), options: Sequence[str] = ()
) -> Iterator[tuple[int, int, int]]:
    """Serve a store. Yield the id of the process, and the ports of the Redis protocol and of HTTP."""
    addresses = ["--listen", "tcp://127.0.0.1:0", "--http", "127.0.0.1:0", "--insecure"]  # the peers have no login
    with _process([*command, "--store", store, "serve", "--json", *addresses, *options]) as process:
        ready = json.loads(process.stdout.readline())
        port, http = (int(ready[kind][0]["address"].rpartition(":")[2]) for kind in ("addresses", "http"))
        yield process.pid, port, http


@contextmanager
def _ours(store: Path) -> Iterator[tuple[Polling, Polling, int]]:
    """Serve a store. Yield functions that poll over the Redis protocol and over HTTP, and the HTTP port."""
    with serving(store) as (process, port, http):
        clients = [redis.Redis(port=port) for _ in range(CALLERS)]
        polls = [lambda n, c=c: c.execute_command(POLL, json.dumps({"node_id": n, "cursor": FAR})) for c in clients]
        path = f"/api/v2/nodes/{{}}/workloads?cursor={FAR}"
        yield lambda nodes: _polls(process, polls, nodes), _http_polling(process, http, path), http


@contextmanager
def _peer(database: Path) -> Iterator[Polling]:
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    options = ["--port", str(port), "--log-level", "error", "--timeout-keep-alive", "60"]
    command = [sys.executable, "-m", "uvicorn", "peer.web:app", *options]
    environment = {**os.environ, "DATABASE_URL": f"sqlite:///{database}", "PYTHONPATH": str(HERE)}
    with _process(command, environment) as process:
        _wait_for(port)
        yield _http_polling(process.pid, port, f"/nodes/{{}}/workloads?cursor={FAR}")


def _fetch_path(connection: HTTPConnection, path: str) -> None:
    connection.request("GET", path)
    answer = connection.getresponse()
    text = answer.read()
    if answer.status != 200:
        raise RuntimeError(f"{path} was answered with {answer.status}: {text[:300]!r}")


def _http_polling(process: int, port: int, path: str) -> Polling:
    def poll(connection: HTTPConnection, node_id: str) -> None:
        _fetch_path(connection, path.format(node_id))

    def polling(nodes: list[str]) -> float:
        with ExitStack() as stack:
            connections = [stack.enter_context(closing(HTTPConnection("127.0.0.1", port))) for _ in range(CALLERS)]
            return _polls(process, [partial(poll, connection) for connection in connections], nodes)

    return polling


def _beside_watchers(port: int, nodes: list[str]) -> tuple[float, float]:
    """Return the median time of a poll with many streams and browsers, and without them."""
    connection = HTTPConnection("127.0.0.1", port)

    def median() -> float:
        taken = []
        for node_id in random.choices(nodes, k=1000):
            begun = time.perf_counter()
            _fetch_path(connection, f"/api/v2/nodes/{node_id}/workloads?cursor={FAR}")
            taken.append(time.perf_counter() - begun)
        return statistics.median(taken)

    alone = median()
    with _watched(port):
        return median(), alone


@contextmanager
def _watched(port: int) -> Iterator[None]:
    """Watch a server for a block, with event streams and with browsers that reload a page."""
    ended = threading.Event()
    with ExitStack() as streams, ThreadPoolExecutor(1) as browsing:
        for number in range(STREAMS):
            host = f"127.0.0.{2 + number // 15}"  # a server takes 16 streams from one address
            stream = streams.enter_context(socket.create_connection(("127.0.0.1", port), source_address=(host, 0)))
            stream.sendall(b"GET /api/v2/events HTTP/1.1\r\nHost: localhost\r\n\r\n")
            if b" 200 " not in (answer := stream.recv(4096)):
                raise RuntimeError(f"a stream was refused: {answer.decode()}")
        browsers = browsing.submit(_browse, port, ended)
        try:
            yield
        finally:
            ended.set()
        browsers.result()


def _browse(port: int, ended: threading.Event) -> None:
    browsers = [HTTPConnection("127.0.0.1", port) for _ in range(BROWSERS)]
    for browser in itertools.cycle(browsers):
        if ended.wait(RELOAD_INTERVAL / BROWSERS):
            return
        _fetch_path(browser, "/api/v2/reservations?order=newest")


def _polls(process: int, clients: list[Callable[[str], object]], nodes: list[str], times: int = 400) -> float:
    def run(poll: Callable[[str], object]) -> None:
        for node_id in random.choices(nodes, k=times):
            poll(node_id)

    before = processor_seconds(process)
    with ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(run, clients))
    return (processor_seconds(process) - before) / (times * len(clients))


def processor_seconds(process: int) -> float:
    """Return the CPU time of a process so far, from Linux."""
    clock = ~process << 3 | 2  # as clock_getcpuclockid makes it; /proc counts only in steps of 10 ms
    return time.clock_gettime(clock)


@contextmanager
def _process(command: list[object], environment: dict[str, str] | None = None) -> Iterator[subprocess.Popen[str]]:
    words = [str(word) for word in command]
    quiet = subprocess.DEVNULL
    process = subprocess.Popen(words, env=environment, stdout=subprocess.PIPE, stderr=quiet, text=True)
    try:
        yield process
    finally:
        process.terminate()
        process.wait(30)


def _wait_for(port: int) -> None:
    end = time.monotonic() + 30
    while time.monotonic() < end:
        try:
            return socket.create_connection(("127.0.0.1", port), 1).close()
        except OSError:
            time.sleep(0.05)
    raise RuntimeError("the peer does not answer")
