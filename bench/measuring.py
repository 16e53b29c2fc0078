"""Measures two sides by turns."""

import gc
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

Side = Callable[[Any], object]
"""Runs one operation: a call of the product, or of its peer."""
Make = Callable[[int], Any]
"""Creates an argument for a side: 0 is the product, 1 its peer."""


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
        used = time.process_time()
        clock = time.perf_counter()
        ready.wait()
        for future in running:
            future.result()
        used = time.process_time() - used
        clock = time.perf_counter() - clock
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


def take_turns[Figure](
    rounds: int, first: Callable[[], Figure], second: Callable[[], Figure]
) -> list[tuple[Figure, Figure]]:
    """Take two measurements in each round, and alternate their order. An extra first round is a warm-up."""
    found = []
    for turn in range(rounds + 1):
        order = (first, second) if turn % 2 else (second, first)
        figures = {measure: measure() for measure in order}
        found.append((figures[first], figures[second]))
    return found[1:]
