"""Registers signed reservations on a store for some seconds, with 16 callers, and prints the rate per second."""

import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from peer.manager import Manager
from peer.tables import farms, nodes, users
from sqlalchemy import func, insert, select
from world import World

import workloadmanager

SECONDS = 2
CALLERS = 16


def main(address: str, side: str = "") -> None:
    """Print ``ready``, and measure once for each line on stdin.

    Arguments:
        address: the store, or the url of the peer's database.
        side: ``peer`` to measure the peer.
    """
    if side == "peer":
        with workloadmanager.start(path=":memory:") as wm:
            measure(*peer_of(World(wm), address))
    else:
        with workloadmanager.start(path=address) as wm:
            measure(World(wm), lambda order: wm.reservation_register(reservation=order))


def peer_of(world: World, url: str) -> tuple[World, Callable[[dict[str, Any]], object]]:
    """Return the world with unused ids in the peer's database, and the function that registers there."""
    plain = Manager(url)
    with plain.engine.begin() as rows:
        shift = 1000 + rows.execute(select(func.coalesce(func.max(users.c.tid), 0))).scalar_one()
        world.customer_tid += shift
        people = ((world.customer_tid, world.customer), (world.farmer_tid + shift, world.farmer))
        rows.execute(insert(users), [{"tid": tid, "public_key": key.public_key} for tid, key in people])
        rows.execute(insert(farms), [{"id": shift, "farmer_tid": world.farmer_tid + shift}])
        rows.execute(insert(nodes), [{"node_id": node_id, "farm_id": shift} for node_id in world.nodes])
    return world, plain.register


def measure(world: World, register: Callable[[dict[str, Any]], object]) -> None:
    """For each line on stdin, register for some seconds, and print the rate per second."""

    def run(end: float) -> int:
        count = 0
        while time.monotonic() < end:
            register(world.order())
            count += 1
        return count

    print("ready", flush=True)
    with ThreadPoolExecutor(CALLERS) as pool:
        for _ in sys.stdin:
            begun = time.monotonic()
            count = sum(pool.map(run, [begun + SECONDS] * CALLERS))
            print(count / (time.monotonic() - begun), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
