"""The results of benchmarks, as rows of six tables. Each row has the median and the range of its rounds."""

import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass

Pairs = Sequence[tuple[float, float]]
"""For each round, the figure of the workload manager, and the one that it is compared with."""
Unit = Callable[[float], str]

COLUMNS = {
    "peer": ("workload manager", "peer", "ratio", "range", "target"),
    "nomad": ("workload manager", "Nomad", "ratio", "range", "target"),
    "podman": ("workload manager", "podman", "ratio", "difference", "range", "target"),
    "restic": ("workload manager", "restic", "ratio", "range", "target"),
    "growth": ("measured", "baseline", "ratio", "range", "target"),
    "budget": ("measured", "range", "budget"),
}
"""The columns of each table, between the name of a row and whether it holds."""


@dataclass(frozen=True)
class Row:
    """One measurement, with a cell for each of the `COLUMNS` of its table."""

    table: str
    what: str
    cells: tuple[str, ...]
    holds: bool
    has_bar: bool = True

    def __str__(self) -> str:
        verdict = ""
        if self.has_bar:
            verdict = "met" if self.holds else "**missed**"
        return f"| {' | '.join((self.what, *self.cells, verdict))} |"


def duration(seconds: float) -> str:
    """Return seconds in the unit that fits them."""
    if seconds < 0.001:
        return f"{seconds * 1e6:,.0f} µs"
    return f"{seconds * 1000:.3g} ms" if seconds < 0.9995 else f"{seconds:.3g} s"


def per_second(rate: float) -> str:
    """Return a rate, as ``1,200/s``."""
    return f"{rate:,.0f}/s"


def percent(share: float) -> str:
    """Return a share of a core, as ``9.7 %``."""
    return f"{share * 100:.3g} %"


def mebibytes(size: float) -> str:
    """Return some bytes, as ``89 MiB``."""
    return f"{size / 2**20:.0f} MiB"


def compared(what: str, found: Pairs, bar: str, *, unit: Unit = duration, table: str = "peer") -> Row:
    """Compare two sides by the median of their ratios. ``bar`` is ``≤`` or ``≥``, and a number."""
    ratios = [ours / theirs for ours, theirs in found]
    ratio = statistics.median(ratios)
    limit = float(bar[2:])
    cells = (*_medians(found, unit), f"{ratio:.2f}", _range(ratios, "{:.2f}".format), bar)
    return Row(table, what, cells, ratio <= limit if bar.startswith("≤") else ratio >= limit)


def compared_without_bar(what: str, found: Pairs, *, table: str = "peer") -> Row:
    """Compare the seconds of two sides, for whose ratio no limit is set."""
    *cells, _ = compared(what, found, "≥ 0").cells
    return Row(table, what, (*cells, "none"), holds=True, has_bar=False)


def beside_podman(what: str, found: Pairs, max_difference: float) -> Row:
    """Compare seconds with those of plain podman commands. The bar is for the difference, not for the ratio."""
    ratio = statistics.median(ours / theirs for ours, theirs in found)
    differences = [ours - theirs for ours, theirs in found]
    unit = "{:.2f} s".format
    difference = statistics.median(differences)
    cells = (*_medians(found, unit), f"{ratio:.1f}", unit(difference), _range(differences, unit))
    return Row("podman", what, (*cells, f"≤ {max_difference:g} s more"), difference <= max_difference)


def within_budget(
    what: str, budget: float, found: Sequence[float], *, unit: Unit = duration, slowest: bool = False
) -> Row:
    """Compare the median of some rounds, or the slowest one, with a fixed limit."""
    measured = max(found) if slowest else statistics.median(found)
    return Row("budget", what, (unit(measured), _range(found, unit), unit(budget)), measured <= budget)


def without_budget(what: str, found: Sequence[float], *, unit: Unit = duration) -> Row:
    """Give the median of some rounds for which no limit is set."""
    cells = (unit(statistics.median(found)), _range(found, unit), "none")
    return Row("budget", what, cells, holds=True, has_bar=False)


def _medians(found: Pairs, unit: Unit) -> list[str]:
    return [unit(statistics.median(side)) for side in zip(*found, strict=True)]


def _range(figures: Sequence[float], unit: Unit) -> str:
    return f"{unit(min(figures))} to {unit(max(figures))}" if len(figures) > 1 else "one run"
