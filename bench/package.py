"""The benchmark of a package: how a search of its objects grows, and how long a commit holds up a host on gevent."""

import json
import random
import subprocess
import sys
import tracemalloc
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from measuring import take_turns, timed
from rows import Row, compared, without_budget

from workloadmanager.bcdb import Model, Store, Transaction, open_store
from workloadmanager.schema import Registry

URL = "bench.shop.item.1"
SMALL = 1000
SHELF_SIZE = 10
SEARCHES = 2000
GEVENT_HOST = """
from gevent import monkey; monkey.patch_all(subprocess=False)
import gevent, json, statistics, sys, time, workloadmanager
from world import World

def measure_stall(order):
    call = gevent.spawn(manager.reservation_register, order)
    pauses = []
    while not call.ready():
        begun = time.perf_counter()
        gevent.sleep(0)
        pauses.append(time.perf_counter() - begun)
    call.get()
    return max(pauses)

with workloadmanager.start(sys.argv[1]) as manager:
    world = World(manager)
    stalls = [measure_stall(world.order()) for _ in range(220)][20:]
    print(json.dumps([statistics.median(stalls), max(stalls)]))
"""


def measure_package(folder: Path, rounds: int, stored: int) -> Iterator[Row]:
    """Compare searches in a large store and a small one, and watch the greenlets of a host that registers."""
    with open_store(folder / "large") as large_store, open_store(folder / "small") as small_store:
        large = _fill(large_store, stored)
        small = _fill(small_store, SMALL)
        for field, what in (("name", "one object by a unique field"), ("shelf", "ten objects by an indexed field")):
            found = take_turns(rounds, partial(_search, large, stored, field), partial(_search, small, SMALL, field))
            yield compared(f"`find` {what}: {stored:,} stored, beside {SMALL:,}", found, "≤ 1.5", table="growth")
        found = take_turns(
            rounds, partial(_join, large, stored, ("state", "shelf")), partial(_join, large, stored, ("shelf", "state"))
        )
        what = f"`find` by a common and a rare value, beside the other order: {stored:,} stored"
        yield compared(what, found, "≤ 2", table="growth")
        found = [(_trace_count(large, stored), _trace_count(small, SMALL)) for _ in range(rounds)]
        what = f"memory of `count`: {stored:,} stored, beside {SMALL:,}"
        yield compared(what, found, "≤ 1.5", unit="{:,.0f} bytes".format, table="growth")
    usual, longest = zip(*(_run_host(folder / f"host{number}") for number in range(rounds)), strict=True)
    yield without_budget("gevent: all greenlets stand still for a registration", usual)
    yield without_budget("the longest of 200", longest)


def _make_fields(number: int, size: int) -> dict[str, object]:
    """The objects of one shelf are spread over the whole store."""
    return {"name": f"item {number}", "shelf": number % (size // SHELF_SIZE), "state": "new", "note": "x" * 200}


def _fill(store: Store, size: int) -> Model:
    registry = Registry()
    registry.add_text(f'@url = {URL}\n&name = (S)\nshelf** = (I)\nstate** = "new,sold" (E)\nnote = (S)')
    items = Model(store, registry, URL, package="shop")

    def save_from(first: int, transaction: Transaction) -> None:
        for number in range(first, min(first + SMALL, size)):
            items.within(transaction).save(_make_fields(number, size))

    for first in range(0, size, SMALL):
        store.write(partial(save_from, first))
    return items


def _search(items: Model, size: int, field: str) -> float:
    def find(value: object) -> None:
        assert items.find({field: value})

    values = [_make_fields(random.randrange(size), size)[field] for _ in range(SEARCHES)]
    return timed(1, values, find)[0]


def _join(items: Model, size: int, names: tuple[str, ...]) -> float:
    def find(fields: dict[str, object]) -> None:
        assert len(items.find({name: fields[name] for name in names})) == SHELF_SIZE

    return timed(1, [_make_fields(random.randrange(size), size) for _ in range(SEARCHES)], find)[0]


def _trace_count(items: Model, size: int) -> float:
    """Return the most bytes that Python holds while it counts all objects, with and without an index."""
    tracemalloc.start()
    assert items.count() == items.count(state="new") == size
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    return peak


def _run_host(store: Path) -> list[float]:
    return json.loads(subprocess.check_output([sys.executable, "-c", GEVENT_HOST, store], cwd=Path(__file__).parent))
