"""The benchmark of a large store, beside a small one."""

import random
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

from measuring import by_turns
from rows import Row, compared
from world import FAR, World, fill

import workloadmanager
from workloadmanager.threebot import WorkloadManager


def measure_growth(folder: Path, rounds: int, stored: int) -> Iterator[Row]:
    """Compare a store with many reservations with one that has a thousand, both in the system's file cache."""
    counts = (stored, 1000)
    with workloadmanager.start(path=folder / "large") as large, workloadmanager.start(path=folder / "small") as small:
        yield from _compare_stores(folder, rounds, [large, small], counts)


def _compare_stores(
    folder: Path, rounds: int, managers: list[WorkloadManager], counts: tuple[int, int]
) -> Iterator[Row]:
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
        yield compared(f"{what}: {counts[0]:,} stored, beside 1,000", costs, "≤ 1.50", table="growth")


def _read_into_memory(folder: Path) -> None:
    """Read the stores in a folder. The system may have dropped pages of the large one while it was filled."""
    for path in folder.glob("*/data.mdb"):
        with path.open("rb") as file:
            while file.read(2**24):
                pass
