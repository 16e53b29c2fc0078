"""Measures two sides in turns, and formats the results as table rows."""

from __future__ import annotations

import gc
import statistics
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

Side = Callable[[Any], object]
"""Runs one operation: a call of the product, or of its peer."""
Make = Callable[[int], Any]
"""Creates an argument for a side: 0 is the product, 1 its peer."""


@dataclass(frozen=True)
class Row:
    """A table row: the name of the measurement, the figures, and the limit for the ratio."""

    what: str
    ours: str
    peer: str
    ratio: float
    spread: str
    bar: str

    @property
    def holds(self) -> bool:
        """Whether the ratio is within its limit."""
        sign, value = self.bar[0], float(self.bar[2:].replace(",", ""))
        return self.ratio <= value if sign == "≤" else self.ratio >= value

    def __str__(self) -> str:
        cells = (self.what, self.ours, self.peer, f"{self.ratio:,.2f}", self.spread, self.bar)
        return f"| {' | '.join(cells)} | {'holds' if self.holds else '**missed**'} |"


def timed(callers: int, things: Sequence[Any], perform: Callable[[Any], object]) -> tuple[float, float]:
    """Return the CPU time and the elapsed time of each operation in seconds, with this number of threads."""
    gc.collect()
    gc.freeze()
    ready = threading.Barrier(callers + 1)

    def run(share: Sequence[Any]) -> None:
        ready.wait()
        for thing in share:
            perform(thing)

    with ThreadPoolExecutor(callers) as pool:
        running = [pool.submit(run, things[number::callers]) for number in range(callers)]
        used, clock = time.process_time(), time.perf_counter()
        ready.wait()
        for each in running:
            each.result()
        used, clock = time.process_time() - used, time.perf_counter() - clock
    gc.unfreeze()
    return used / len(things), clock / len(things)


def by_turns(
    rounds: int, callers: int, times: int, make: Make, sides: tuple[Side, Side]
) -> list[tuple[tuple[float, float], tuple[float, float]]]:
    """Measure both sides in each round, and alternate which one is first. An extra first round is a warm-up."""
    found = []
    for turn in range(rounds + 1):
        things = [[make(side) for _ in range(times)] for side in (0, 1)]
        took = {side: timed(callers, things[side], sides[side]) for side in ((0, 1) if turn % 2 else (1, 0))}
        found.append((took[0], took[1]))
    return found[1:]


def compared(what: str, found: Sequence[tuple[float, float]], bar: str, *, rate: bool = False) -> Row:
    """Return a row with the seconds per operation, or the rate per second: the median of the rounds, and the range."""
    ours, peer = (statistics.median(side) for side in zip(*found, strict=True))
    shown = [f"{1 / each:,.0f}/s" if rate else _in_units(each) for each in (ours, peer)]
    return row_of(what, *shown, [peer / ours if rate else ours / peer for ours, peer in found], bar)


def _in_units(seconds: float) -> str:
    return f"{seconds * 1e6:,.0f} µs" if seconds < 0.01 else f"{seconds * 1000:,.0f} ms"


def limited(what: str, limit: float, found: Sequence[float]) -> Row:
    """Return a row that compares the seconds of some rounds with a fixed limit."""
    shown = map(_in_units, (statistics.median(found), limit))
    return row_of(what, *shown, [each / limit for each in found], "≤ 1.00")


def row_of(what: str, ours: str, peer: str, ratios: Sequence[float], bar: str) -> Row:
    """Return the row of a figure with the median and the range of its ratios."""
    return Row(what, ours, peer, statistics.median(ratios), f"{min(ratios):.2f} to {max(ratios):.2f}", bar)
