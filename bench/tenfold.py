"""The benchmark of a farm, an app and a customer with ten times as many orders or revisions."""

import shutil
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from measuring import take_turns, timed
from rows import Row, compared
from support.http_app import Server
from support.money import DAY, deposit, disks, set_prices, sign_renewals
from support.revisions import App, container
from support.world import World
from world import offer_node

import workloadmanager

Measure = Callable[[], float]
"""Runs one round, and returns the processor seconds of one operation."""
TIMES = 4
"""The operations in a round."""
RULE = {"everybody": True, "disk": 100_000}
"""Accepts free orders, with a limit for each customer that nobody reaches."""


@contextmanager
def prepare_earnings(world: World, size: int, *, is_first: bool = False) -> Iterator[Measure]:
    """Have paid volumes at a farm, one every ten minutes. Measure the shortest page of its earnings after one more."""

    def add_order() -> None:
        world.clock.now += 600
        reservation = world.register_signed(disks(world, {world.north: 10}, signing_request_provision={}))
        world.sign(reservation, "farmer", world.frank)
        _report_workloads(world, reservation)

    def read(manager: Any) -> None:
        assert len(manager.farms_earnings(farm_id=1, limit=1).payments) == 1

    def measure() -> float:
        add_order()
        if not is_first:
            return timed(1, [world.manager], read)[0]
        copy = shutil.copytree(world.path, f"{world.path}-copy")
        with workloadmanager.start(copy, clock=world.clock, packages=None) as manager:
            seconds, _ = timed(1, [manager], read)
        shutil.rmtree(copy)
        return seconds

    set_prices(world)
    for _ in range(size):
        add_order()
    yield measure


@contextmanager
def prepare_page(world: World, size: int, *, is_paid: bool = False) -> Iterator[Measure]:
    """Have an app whose revisions change its image, or enlarge its volume for money. Measure its page."""
    set_prices(world, hru=1)
    app = App(world)
    for number in range(2, size + 1):
        world.clock.now += 600
        if is_paid:
            app.change(app.edited(2, size=10 + number))
            app.answer("change-paid", world.frank, number)
        else:
            app.change(app.edited(4, flist=f"docker://registry.example/web:{number}"))
        app.work()
    assert len(app.status().payments) == (size if is_paid else 1)
    server = Server(world)

    def load(_number: int) -> None:
        world.clock.now += 1
        server("GET", f"/reservations/{app.id}", headers={"accept": "text/html"}).raise_for_status()

    try:
        yield lambda: timed(1, range(TIMES), load)[0]
    finally:
        server.stop()


@contextmanager
def prepare_status(world: World, size: int) -> Iterator[Measure]:
    """Have an app that has grown once, and then renewed itself month after month. Measure its status."""
    set_prices(world)
    world.manager.farms_accept(farm_id=1, prepaid=True)
    deposit(world, "1000")
    app = App(world, grace=True)
    app.change(app.edited(2, size=20))
    world.manager.sign_renew(**sign_renewals(app.reservation, world.alice))
    for _ in range(size):
        world.clock.now = app.status().renewal.next
        app.work()
    assert app.status().requests == size

    def read(_number: int) -> None:
        world.clock.now += 1
        app.status()

    yield lambda: timed(1, range(25 * TIMES), read)[0]


@contextmanager
def prepare_registration(world: World, size: int, *, has_rule: bool = False) -> Iterator[Measure]:
    """Have running orders of one customer on one node. Measure further ones, which are deleted after each round."""
    if has_rule:
        world.manager.farms_accept(farm_id=1, **RULE)
    for _ in range(size):
        reservation = world.register_signed(_make_order(world))
        if not has_rule:
            world.sign(reservation, "farmer", world.frank)
        _report_workloads(world, reservation)

    def measure() -> float:
        added = [world.register_signed(_make_order(world))]  # it pays for what the deletions have left to do
        orders = [_make_order(world) for _ in range(TIMES)]
        seconds, _ = timed(1, orders, lambda order: added.append(world.register_signed(order)))
        for reservation in added:
            assert reservation.next_action == ("deploy" if has_rule else "pay")
            world.sign(reservation, "delete", world.alice)
            _report_workloads(world, reservation)
        return seconds

    yield measure


@contextmanager
def prepare_accepting(world: World, size: int) -> Iterator[Measure]:
    """Have waiting orders of one customer. Measure the rule that starts them, in a new copy of the store each round."""
    for _ in range(size):
        world.register_signed(_make_order(world))
    world.manager.stop()

    def accept(manager: Any) -> None:
        assert len(manager.farms_accept(farm_id=1, **RULE).started) == size

    def measure() -> float:
        copy = shutil.copytree(world.path, f"{world.path}-copy")
        with workloadmanager.start(copy, clock=world.clock, packages=None) as manager:
            manager.farms_accept(farm_id=2, **RULE)  # starts the actor, at a farm without orders
            seconds, _ = timed(1, [manager], accept)
        shutil.rmtree(copy)
        return seconds

    yield measure


CASES = (
    ("`farms_earnings` with `limit=1`", "paid orders", 200, "≤ 2", prepare_earnings),
    ("the first such call of a server", "paid orders", 200, "≤ 2", partial(prepare_earnings, is_first=True)),
    ("page of an app", "revisions", 40, "≤ 2", prepare_page),
    ("page of an app", "paid revisions", 40, "≤ 2", partial(prepare_page, is_paid=True)),
    ("status of an app", "renewals", 12, "≤ 2", prepare_status),
    ("register", "running orders of the customer", 40, "≤ 2", prepare_registration),
    ("register under a rule with a limit", "free orders", 40, "≤ 2", partial(prepare_registration, has_rule=True)),
    ("accepting everybody", "waiting orders", 50, "≤ 10", prepare_accepting),
)
"""What is measured, what grows, its small size, the bar, and what prepares a world of some size."""


def measure_tenfold(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Measure the cases of this module."""
    return compare_sizes(folder, rounds, CASES, {})


def compare_sizes(folder: Path, rounds: int, cases: Iterable[Any], settings: dict[str, Any]) -> Iterator[Row]:
    """Compare each case at ten times its size with its small size, each in a store of its own."""
    for number, (what, things, size, bar, prepare) in enumerate(cases):
        with (
            open_world(folder / f"large{number}", settings) as large,
            open_world(folder / f"small{number}", settings) as small,
            prepare(large, 10 * size) as measure_large,
            prepare(small, size) as measure_small,
        ):
            found = take_turns(rounds, measure_large, measure_small)
        yield compared(f"{what}: {10 * size:,} {things}, beside {size:,}", found, bar, table="growth")


@contextmanager
def open_world(store: Path, settings: dict[str, Any]) -> Iterator[World]:
    """Yield a world whose node ``north`` has room for all orders, and makes an offer as real nodes do."""
    with World(settings, path=str(store)) as world:
        offer_node(world.manager, world.north.node_id)
        yield world


def _make_order(world: World) -> dict[str, Any]:
    """Return the data of an app for 30 days: a network, a volume and a container on ``north``."""
    name = f"app{world.orders}"
    node_id = world.north.node_id
    resource = {"node_id": node_id, "iprange": "10.1.1.0/24", "wireguard_listen_port": 2000 + world.orders}
    connection = {"network_id": name, "ipaddress": "10.1.1.10"}
    mount = {"volume_id": "-2", "mountpoint": "/data"}
    return world.order(
        name=name,
        networks=[{"workload_id": 1, "name": name, "iprange": "10.1.0.0/16", "network_resources": [resource]}],
        volumes=[{"workload_id": 2, "node_id": node_id, "size": 10}],
        containers=[container(world, 3, network_connection=[connection], volumes=[mount])],
        signing_request_provision={},
        signing_request_delete={},
        expiration_provisioning=world.clock.now + 20 * DAY,
        expiration_reservation=world.clock.now + 30 * DAY,
    )


def _report_workloads(world: World, reservation: Any) -> None:
    """Let the node say that it has started, or deleted, the workloads of a reservation."""
    for workload in world.polled(world.north, reservation):
        if workload.to_delete:
            world.gone(workload.workload_id, world.north)
        else:
            world.report(workload.workload_id, world.north)
