"""Benchmarks of a real node: it needs root, podman and WireGuard."""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

from measuring import Row, row_of
from real_node import IMAGE, configure_podman, make_image, missing, new_keys, run
from world import World

import workloadmanager
from workloadmanager.node import Node, Options
from workloadmanager.node._process import enter_netns
from workloadmanager.signing import Key, seal
from workloadmanager.threebot import WorkloadManager

SPACE = f"bench-{os.getpid()}"
CONTAINERS = 20
INTERVAL = 5.0
"""Seconds between two polls."""
ROUNDS = 200
"""The rounds of an agent in which its processor time is measured."""


def node(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Compare the start of a container with that by hand, and the processor time of an agent with a limit."""
    if reason := missing():
        print(f"not measured: {reason}", file=sys.stderr)
        return
    os.environ |= configure_podman(folder)
    make_image(folder)
    folder.chmod(0o711)  # users of containers have to pass through
    run("ip", "netns", "add", SPACE)
    try:
        with enter_netns(f"/run/netns/{SPACE}"):  # the rules of the node's firewall are not for this machine
            yield from _measure(folder, min(rounds, CONTAINERS - 2))  # each round leaves a container
    finally:
        run("ip", "netns", "delete", SPACE)
        run("umount", folder / "storage/overlay", check=False)  # podman sometimes leaves its storage mounted


def _measure(folder: Path, rounds: int) -> Iterator[Row]:
    key = Key.generate()
    with workloadmanager.start(path=folder / "store") as wm:
        world = World(wm)
        options, offered = Options(folder / "node", root_size="1G"), {"cru": 100, "mru": 100, "sru": 100}
        options.folder.mkdir(mode=0o711)
        with Node(wm, key, lambda: world.farm_id, "127.0.0.1", offered, options, INTERVAL) as agent:
            agent.run_once()
            _pay(wm, world, networks=[_network(key)])
            agent.run_once()
            order = partial(_order, wm, world, key, count(2))
            found = [(_deployed(agent, order()), _by_hand()) for _ in range(rounds + 1)][1:]
            yield _compared("from the poll to the running container, more than `podman run`", found)
            _deployed(agent, order(CONTAINERS - rounds - 1))
            yield _share(f"processor time of an agent with {CONTAINERS} containers", _processor_time(agent))
            for each in wm.reservation_list().reservations:
                wm.sign_delete(reservation_id=each.id, tid=world.customer_tid, signature=world.agreed(each))
            while agent.running:
                agent.run_once()


def _network(key: Key) -> dict[str, Any]:
    """Return a network on the node alone."""
    private, public = new_keys()
    resource = {"node_id": key.node_id, "iprange": "10.30.1.0/24", "wireguard_listen_port": 2000}
    keys = {"wireguard_private_key_encrypted": seal(key.node_id, private), "wireguard_public_key": public}
    return {"workload_id": 1, "name": "bench", "iprange": "10.30.0.0/16", "network_resources": [{**resource, **keys}]}


def _order(wm: WorkloadManager, world: World, key: Key, hosts: Iterator[int], number: int = 1) -> int:
    """Order and pay containers; return how many."""
    container = {"node_id": key.node_id, "flist": IMAGE, "capacity": {"cpu": 1, "memory": 64}}
    containers = []
    for workload_id in range(1, number + 1):
        connection = {"network_id": "bench", "ipaddress": f"10.30.1.{next(hosts)}"}
        containers.append({"workload_id": workload_id, **container, "network_connection": [connection]})
    _pay(wm, world, containers=containers)
    return number


def _pay(wm: WorkloadManager, world: World, **workloads: object) -> None:
    order = world.signed(**workloads)
    wm.sign_farmer(**world.payment(wm.reservation_register(reservation=order).id, order["json"]))


def _deployed(agent: Node, count: int) -> float:
    """Return the seconds from the poll that brings containers until they run."""
    begun, running = time.perf_counter(), len(agent.running)
    while len(agent.running) < running + count:
        agent.run_once()
        time.sleep(0.05)
    return time.perf_counter() - begun


def _by_hand() -> float:
    """Return the seconds in which podman starts the same container."""
    begun = time.perf_counter()
    name = IMAGE.removeprefix("docker://")
    command = ["podman", "run", "--detach", "--init", "--network", "none", "--memory", "64m", "--cpus", "1", name]
    started = subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()
    seconds = time.perf_counter() - begun
    subprocess.run(["podman", "rm", "--force", "--time", "0", started], check=True, capture_output=True)  # noqa: S607
    return seconds


def _processor_time(agent: Node) -> list[float]:
    """Return the shares of a core that an agent needs, with all programs that it starts."""

    def used() -> float:
        return sum(os.times()[:4])

    shares = []
    for _ in range(5):
        before = used()
        for _ in range(ROUNDS):
            agent.run_once()
        shares.append((used() - before) / ROUNDS / INTERVAL)
    return shares


def _compared(what: str, found: list[tuple[float, float]]) -> Row:
    ours, theirs = (f"{statistics.median(side):.2f} s" for side in zip(*found, strict=True))
    return row_of(what, ours, theirs, [here - there for here, there in found], "≤ 3.00")


def _share(what: str, shares: list[float]) -> Row:
    return row_of(what, f"{statistics.median(shares):.2%}", "1%", [share / 0.01 for share in shares], "≤ 1.00")
