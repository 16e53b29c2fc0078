"""The benchmark of single calls, beside a plain service with the same functions (``peer/``) in the same process."""

import random
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any

from measuring import Make, Side, by_turns
from peer.checks import Refused
from peer.manager import Manager
from peer.models import State
from peer.tables import farms, nodes, users
from rows import Row, compared, per_second
from sqlalchemy import insert
from world import FAR, HARDWARE, ROOT_SIZE, World, fill, offer_node

import workloadmanager
from workloadmanager.errors import Conflict, InputError
from workloadmanager.threebot import WorkloadManager


class Both:
    """The product and its peer, with the same users, nodes and reservations."""

    def __init__(self, wm: WorkloadManager, plain: Manager, stored: int, *, has_capacity: bool) -> None:
        self.wm = wm
        self.world = World(self.wm)
        self.plain = plain
        every = (*self.world.nodes, self.world.busy_node)
        columns = {"farm_id": self.world.farm_id}
        if has_capacity:
            columns |= {"root_size": ROOT_SIZE, "free_hdd": HARDWARE["hru"], "free_ssd": HARDWARE["sru"]}
            for node_id in every:
                offer_node(wm, node_id)
        people = [(self.world.customer_tid, self.world.customer), (self.world.farmer_tid, self.world.farmer)]
        with self.plain.engine.begin() as rows:
            rows.execute(insert(users), [{"tid": tid, "public_key": key.public_key} for tid, key in people])
            rows.execute(insert(farms), [{"id": self.world.farm_id, "farmer_tid": self.world.farmer_tid}])
            rows.execute(insert(nodes), [{"node_id": node_id, **columns} for node_id in every])
        for register in (self.register_ours, self.register_theirs):
            fill(register, self.world, stored)

    def register_ours(self, order: dict[str, Any]) -> int:
        """Register a reservation with the product."""
        return int(self.wm.reservation_register(reservation=order).id)

    def register_theirs(self, order: dict[str, Any]) -> int:
        """Register a reservation with the peer."""
        return self.plain.register(order).id


def _read_sizes(reservations: Any) -> list[int]:
    """Read something of each reservation, as a program would."""
    return [reservation.data_reservation.volumes[0].size for reservation in reservations]


def measure_calls(folder: Path, rounds: int, stored: int) -> Iterator[Row]:
    """Compare the calls with those of the peer: CPU time per call, and registrations per second."""
    with _open_both(folder / "capacity", stored, has_capacity=True) as both:
        _check_refusals(both)
        yield from _compare_calls(both, rounds)
    with _open_both(folder / "no-capacity", stored, has_capacity=False) as both:
        found = by_turns(rounds, 8, 160, lambda _side: both.world.order(), (both.register_ours, both.register_theirs))
    seconds = [(ours[0], theirs[0]) for ours, theirs in found]
    yield compared("register, signed, 8 callers, on nodes that report no capacity", seconds, "≤ 0.45")


@contextmanager
def _open_both(folder: Path, stored: int, *, has_capacity: bool) -> Iterator[Both]:
    folder.mkdir()
    with workloadmanager.start(path=folder / "store") as wm, closing(Manager(f"sqlite:///{folder}/plain.db")) as plain:
        yield Both(wm, plain, min(stored, 3000), has_capacity=has_capacity)


def _check_refusals(both: Both) -> None:
    """Make sure that both sides count what is reserved: of two large volumes, only the first fits."""
    size = HARDWARE["sru"] // 2
    for register in (both.register_ours, both.register_theirs):
        register(both.world.one_volume(size))
        with suppress(Conflict, InputError, Refused):
            register(both.world.one_volume(size + 1))
            raise RuntimeError("one side does not check the free disk of a node")


def _compare_calls(both: Both, rounds: int) -> Iterator[Row]:
    registers = (both.register_ours, both.register_theirs)

    def order(_side: int) -> dict[str, Any]:
        return both.world.order()

    def payment(side: int) -> dict[str, Any]:
        order = both.world.order()
        return both.world.payment(registers[side](order), order["json"])

    paying = (lambda signed: both.wm.sign_farmer(**signed), lambda signed: both.plain.sign_farmer(**signed))
    work = (
        *_list_reads(both),  # first, as paid reservations give the nodes work
        ("register, signed, 8 callers", 8, 160, order, registers, "≤ 0.45"),
        ("`sign_farmer`, 8 callers", 8, 80, payment, paying, "≤ 0.45"),
    )
    for what, callers, times, make, sides, bar in work:
        found = by_turns(rounds, callers, times, make, sides)
        yield compared(what, [(ours[0], theirs[0]) for ours, theirs in found], bar)
    for callers, bar in ((8, "≥ 2"), (32, "≥ 2.5")):
        found = by_turns(rounds, callers, 20 * callers, order, registers)
        rates = [(1 / ours[1], 1 / theirs[1]) for ours, theirs in found]
        yield compared(f"registrations, {callers} callers", rates, bar, unit=per_second)


def _list_reads(both: Both) -> Iterator[tuple[str, int, int, Make, tuple[Side, Side], str]]:
    """Yield the benchmarks that read: name, callers, calls in a round, argument, sides, limit."""
    wm = both.wm
    plain = both.plain
    world = both.world

    def number(_side: int) -> int:
        return random.randint(1, 1000)

    def node(_side: int) -> str:
        return random.choice(world.nodes)

    def ours(**wanted: Any) -> list[int]:
        return _read_sizes(wm.reservation_list(limit=50, **wanted).reservations)

    def theirs(**wanted: Any) -> list[int]:
        return _read_sizes(plain.page(limit=50, **wanted))

    getting = (lambda i: _read_sizes([wm.reservation_get(reservation_id=i)]), lambda i: _read_sizes([plain.get(i)]))
    yield "get by id", 1, 400, number, getting, "≤ 0.45"
    by_state = (lambda i: ours(state="pay", cursor=i), lambda i: theirs(state=State.PAY, cursor=i))
    yield "page of 50 by state", 1, 20, number, by_state, "≤ 0.30"
    by_epoch = (lambda i: ours(epoch=1000, cursor=i), lambda i: theirs(epoch=1000, cursor=i))
    yield "page of 50 by epoch", 1, 20, number, by_epoch, "≤ 0.30"
    by_node = (lambda node_id: ours(node_id=node_id), lambda node_id: theirs(node_id=node_id))
    yield "page of 50 by node", 1, 20, node, by_node, "≤ 0.30"

    polls = (
        lambda node_id: list(wm.workloads_list(node_id=node_id, cursor=FAR).workloads),
        lambda node_id: list(plain.poll(node_id, FAR)),
    )
    yield "poll with nothing new", 1, 600, node, polls, "≤ 0.50"
    for register, pay in ((both.register_ours, wm.sign_farmer), (both.register_theirs, plain.sign_farmer)):
        order = world.one_volume()
        pay(**world.payment(register(order), order["json"]))
    if [len(poll(world.busy_node)) for poll in polls] != [1, 1]:
        raise RuntimeError("the two sides do not have the same work for a node")
    yield "poll with one workload", 1, 400, lambda _side: world.busy_node, polls, "≤ 0.80"
