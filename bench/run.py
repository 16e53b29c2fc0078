"""Benchmarks of the workload manager and a plain service with the same functions (`peer/`), in turns in one run.

    python bench/run.py                    everything
    python bench/run.py --only calls       one benchmark; --help lists them
    python bench/run.py --docs             write the tables of what it measures into docs/performance.md

The exit status is 1 if a result misses its bar or its budget.
"""

from __future__ import annotations

import argparse
import os
import platform
import random
import resource
import subprocess
import sys
import time
from collections.abc import Iterator
from functools import partial
from importlib.metadata import version
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

REPOSITORY = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(REPOSITORY / "bench"), str(REPOSITORY / "tests")]

from gateway import gateway  # noqa: E402 - found by the line above
from measuring import Make, Side, by_turns  # noqa: E402
from page import PAGE, head_of, with_results  # noqa: E402
from peer.manager import Manager  # noqa: E402
from peer.models import State  # noqa: E402
from peer.tables import farms, nodes, users  # noqa: E402
from people import people  # noqa: E402
from real_nodes import node  # noqa: E402
from rows import COLUMNS, Row, compared, per_second, within_budget  # noqa: E402
from servers import COMMAND, postgres, server  # noqa: E402
from sqlalchemy import insert  # noqa: E402
from tenfold import measure_tenfold  # noqa: E402
from up import up  # noqa: E402
from waiting import waiting  # noqa: E402
from world import World, fill  # noqa: E402

import workloadmanager  # noqa: E402

FAR = 10**9
"""The cursor of a node that has seen every reservation."""


class Both:
    """The product and its peer, with the same users, nodes and reservations."""

    def __init__(self, folder: Path, stored: int) -> None:
        self.wm = workloadmanager.start(path=folder / "store")
        self.world = World(self.wm)
        self.plain = Manager(f"sqlite:///{folder}/plain.db")
        people = [(self.world.customer_tid, self.world.customer), (self.world.farmer_tid, self.world.farmer)]
        with self.plain.engine.begin() as rows:
            rows.execute(insert(users), [{"tid": tid, "public_key": key.public_key} for tid, key in people])
            rows.execute(insert(farms), [{"id": self.world.farm_id, "farmer_tid": self.world.farmer_tid}])
            every = (*self.world.nodes, self.world.busy_node)
            rows.execute(insert(nodes), [{"node_id": node_id, "farm_id": self.world.farm_id} for node_id in every])
        for register in (self.ours, self.theirs):
            fill(register, self.world, stored)

    def ours(self, order: dict[str, Any]) -> int:
        """Register a reservation with the product."""
        return int(self.wm.reservation_register(reservation=order).id)

    def theirs(self, order: dict[str, Any]) -> int:
        """Register a reservation with the peer."""
        return self.plain.register(order).id

    def close(self) -> None:
        """Stop both."""
        self.wm.stop()
        self.plain.close()


def sizes(reservations: Any) -> list[int]:
    """Read something of each reservation, as a program would."""
    return [each.data_reservation.volumes[0].size for each in reservations]


def calls(folder: Path, rounds: int, stored: int) -> Iterator[Row]:
    """Compare the calls with those of the peer: CPU time per call, and registrations per second."""
    both = Both(folder, min(stored, 3000))
    registers = (both.ours, both.theirs)

    def order(_side: int) -> dict[str, Any]:
        return both.world.order()

    def payment(side: int) -> dict[str, Any]:
        order = both.world.order()
        return both.world.payment(registers[side](order), order["json"])

    paying = (lambda signed: both.wm.sign_farmer(**signed), lambda signed: both.plain.sign_farmer(**signed))
    work = (
        *reading(both),  # first, as paid reservations give the nodes work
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
    both.close()


def reading(both: Both) -> Iterator[tuple[str, int, int, Make, tuple[Side, Side], str]]:
    """Yield the benchmarks that read: name, callers, calls in a round, argument, sides, limit."""
    wm, plain, world = both.wm, both.plain, both.world

    def number(_side: int) -> int:
        return random.randint(1, 1000)

    def node(_side: int) -> str:
        return random.choice(world.nodes)

    def ours(**wanted: Any) -> list[int]:
        return sizes(wm.reservation_list(limit=50, **wanted).reservations)

    def theirs(**wanted: Any) -> list[int]:
        return sizes(plain.page(limit=50, **wanted))

    getting = (lambda i: sizes([wm.reservation_get(reservation_id=i)]), lambda i: sizes([plain.get(i)]))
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
    for register, pay in ((both.ours, wm.sign_farmer), (both.theirs, plain.sign_farmer)):
        order = world.one_volume()
        pay(**world.payment(register(order), order["json"]))
    if [len(poll(world.busy_node)) for poll in polls] != [1, 1]:
        raise RuntimeError("the two sides do not have the same work for a node")
    yield "poll with one workload", 1, 400, lambda _side: world.busy_node, polls, "≤ 0.80"


def growth(folder: Path, rounds: int, stored: int) -> Iterator[Row]:
    """Compare a store with many reservations with one that has a thousand, both in the system's file cache."""
    counts = (stored, 1000)
    managers = [workloadmanager.start(path=folder / str(count)) for count in counts]
    worlds = [World(wm) for wm in managers]
    for wm, world, count in zip(managers, worlds, counts, strict=True):
        fill(lambda order, wm=wm: wm.reservation_register(reservation=order), world, count)

    def number(side: int) -> int:
        return random.randint(1, counts[side])

    def first(side: int) -> int:
        return number(side) // 2  # so that all pages are full

    def node(side: int) -> str:
        return random.choice(worlds[side].nodes)

    def order(side: int) -> dict[str, Any]:
        return worlds[side].order()

    work = (
        ("get by id", 1, 400, number, lambda wm, i: wm.reservation_get(reservation_id=i)),
        ("page of 50 by state", 1, 20, first, lambda wm, i: wm.reservation_list(state="pay", cursor=i, limit=50)),
        ("poll", 1, 600, node, lambda wm, node_id: wm.workloads_list(node_id=node_id, cursor=FAR)),
        ("register, 8 callers", 8, 160, order, lambda wm, order: wm.reservation_register(reservation=order)),
    )
    for what, callers, times, make, perform in work:
        large, small = (partial(perform, wm) for wm in managers)
        _read_into_memory(folder)
        found = by_turns(rounds, callers, times, make, (large, small))
        costs = [(in_large[0], in_small[0]) for in_large, in_small in found]
        yield compared(f"{what}: {stored:,} stored, beside 1,000", costs, "≤ 1.50", table="growth")
    for wm in managers:
        wm.stop()


def _read_into_memory(folder: Path) -> None:
    """Read the stores in a folder. The system may have dropped pages of the large one while it was filled."""
    for path in folder.glob("*/data.mdb"):
        with path.open("rb") as file:
            while file.read(2**24):
                pass


def start(folder: Path, rounds: int, stored: int) -> Iterator[Row]:
    """Compare start times with limits in seconds, and a command with a plain one that prints the same."""
    store, plain = folder / "store", f"sqlite:///{folder}/users.db"
    with workloadmanager.start(path=store) as wm:
        world = World(wm)
        fill(lambda order: wm.reservation_register(reservation=order), world, min(stored, 1000))
    manager = Manager(plain)
    with manager.engine.begin() as rows:
        rows.execute(insert(users), [{"tid": 1, "public_key": world.customer.public_key}])
    manager.close()
    lines = {
        "`import workloadmanager`": ("import workloadmanager", 0.050),
        "`start()` on an existing store": (f"wm = workloadmanager.start(path={str(store)!r})", 0.150),
    }
    for what, (line, limit) in lines.items():
        script = f"import time; begun = time.perf_counter(); {line}; print(time.perf_counter() - begun)"
        if "start" in line:
            script = f"import workloadmanager; workloadmanager.start; {script}"
        yield within_budget(what, limit, [float(_printed(sys.executable, "-c", script)) for _ in range(rounds)])

    def processor_time(*arguments: str) -> float:
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        _printed(*arguments)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

    ours = (str(COMMAND), "--store", str(store), "user", "list")
    theirs = (sys.executable, str(REPOSITORY / "bench/peer/command.py"), plain)
    found = [(processor_time(*ours), processor_time(*theirs)) for _ in range(rounds + 1)]
    yield compared("`workloadmanager user list`, processor time", found[1:], "≤ 0.50")


def _printed(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


BENCHMARKS = {
    each.__name__: each for each in (calls, growth, start, server, waiting, postgres, node, up, gateway, people)
}
BENCHMARKS["tenfold"] = measure_tenfold


def main() -> int:
    """Run the selected benchmarks, and print their tables."""
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--only", action="append", choices=BENCHMARKS, help="run only this benchmark; can be repeated")
    options.add_argument("--docs", action="store_true", help="write their tables into docs/performance.md")
    options.add_argument("--rounds", type=int, default=7, help="how often each figure is measured")
    options.add_argument("--stored", type=int, default=100_000, help="how many reservations the large store has")
    chosen = options.parse_args()
    conditions = (
        f"{time.strftime('%Y-%m-%d')}, {os.cpu_count()} cores, {platform.system()} {platform.machine()}, "
        f"Python {platform.python_version()}, workloadmanager {version('workloadmanager')}, {chosen.rounds} rounds"
    )
    print(conditions, flush=True)
    missed = 0
    for name in chosen.only or BENCHMARKS:
        with TemporaryDirectory(prefix="bench-") as folder:
            rows = list(BENCHMARKS[name](Path(folder), chosen.rounds, chosen.stored))
        for table in COLUMNS:
            if lines := [f"| `{name}` {row}" for row in rows if row.table == table]:
                print("", *head_of(table), *lines, sep="\n", flush=True)
        if chosen.docs and rows:
            PAGE.write_text(with_results(PAGE.read_text(encoding="utf-8"), name, rows, conditions), encoding="utf-8")
        missed += sum(not row.holds for row in rows)
    print(f"\n{missed} missed")
    return int(missed > 0)


if __name__ == "__main__":
    raise SystemExit(main())
