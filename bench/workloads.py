"""The benchmark of a reservation, and of a customer's network, with ten times as many workloads."""

import itertools
import json
from collections.abc import Iterator
from contextlib import contextmanager
from ipaddress import ip_address
from pathlib import Path
from typing import Any

from measuring import timed
from rows import Row, within_budget
from support.revisions import container
from support.world import World, node
from tenfold import TIMES, Measure, compare_sizes, open_world

SETTINGS = {"maximum_workloads": 5000, "maximum_document_bytes": 2**23, "maximum_request_values": 10**6}
MAX_WORKLOADS = 512
"""Without those settings, a reservation with more is refused."""
RESULT_BUDGET = 0.02  # seconds
ORDER_SIZE = 20
"""The workloads of each order that fills a network."""
REPORT = json.dumps({"image_digest": f"sha256:{'0' * 64}", "ports": ["80/tcp"]})


@contextmanager
def prepare_poll(world: World, size: int) -> Iterator[Measure]:
    """Have one paid reservation. Measure the poll in which its node gets all workloads."""
    _deploy(world, _make_app(world, "app", size))

    def poll(_number: int) -> None:
        assert len(world.call("workloads_list", caller=node(world.north)).workloads) == size

    yield lambda: timed(1, range(TIMES), poll)[0]


@contextmanager
def prepare_joining(world: World, size: int) -> Iterator[Measure]:
    """Have paid orders in the network of the first one. Measure further orders of one container in it."""
    _deploy(world, _make_app(world, "app", ORDER_SIZE))
    hosts = itertools.count(ORDER_SIZE)

    def make_order(count: int) -> dict[str, Any]:
        containers = [_make_container(world, number + 1, "app", next(hosts)) for number in range(count)]
        return world.order(volumes=[], containers=containers, signing_request_provision={})

    for _ in range(size // ORDER_SIZE - 1):
        _deploy(world, make_order(ORDER_SIZE))
    yield lambda: timed(1, [make_order(1) for _ in range(TIMES)], world.register_signed)[0]


CASES = (
    ("poll of one reservation", "workloads", 50, "≤ 12", prepare_poll),
    ("poll of one reservation", "workloads", 500, "≤ 12", prepare_poll),
    ("register in an earlier order's network", "workloads in it", 100, "≤ 2", prepare_joining),
    ("register in an earlier order's network", "workloads in it", 1000, "≤ 2", prepare_joining),
)


def measure_workloads(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Measure the cases of this module, and the results of a reservation at the default limit."""
    yield from compare_sizes(folder, rounds, CASES, SETTINGS)
    with open_world(folder / "results", {}) as world:
        found = [_measure_result(world) for _ in range(rounds)]
    yield within_budget(f"one result of a reservation with {MAX_WORKLOADS} workloads", RESULT_BUDGET, found)


def _measure_result(world: World) -> float:
    """Send all results of a new reservation, one after another as the agent does. Return the elapsed time of one."""
    reservation = _deploy(world, _make_app(world, f"app{world.orders}", MAX_WORKLOADS))
    result = world.north.result(data_json=REPORT)
    sent = {"caller": node(world.north), "node_id": world.north.node_id, "result": result}

    def report(number: int) -> None:
        world.call("set_workload_result", global_workload_id=f"{reservation.id}-{number}", **sent)

    _, elapsed = timed(1, range(1, MAX_WORKLOADS + 1), report)
    return elapsed


def _make_app(world: World, name: str, size: int) -> dict[str, Any]:
    """Return the data of a network on ``north``. Half of the other workloads are containers, and half are volumes."""
    node_id = world.north.node_id
    resource = {"node_id": node_id, "iprange": "10.1.0.0/17", "wireguard_listen_port": 2000 + world.orders}
    half = size // 2
    return world.order(
        containers=[_make_container(world, number, name, number) for number in range(1, half)],
        volumes=[{"workload_id": number, "node_id": node_id, "size": 1} for number in range(half, size)],
        networks=[{"workload_id": size, "name": name, "iprange": "10.1.0.0/16", "network_resources": [resource]}],
        signing_request_provision={},
    )


def _make_container(world: World, number: int, network: str, host: int) -> dict[str, Any]:
    connection = {"network_id": network, "ipaddress": str(ip_address("10.1.0.1") + host)}
    return container(world, number, network_connection=[connection])


def _deploy(world: World, data: dict[str, Any]) -> Any:
    reservation = world.register_signed(data)
    world.sign(reservation, "farmer", world.frank)
    return reservation
