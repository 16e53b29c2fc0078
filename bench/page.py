"""Puts results into the tables of ``docs/reference/performance.md``."""

import re
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

from rows import COLUMNS, Row

PAGE = Path(__file__).resolve().parent.parent / "docs/reference/performance.md"
END = "<!-- table end -->"


def head_of(table: str) -> list[str]:
    """Return the first two lines of a table."""
    return [f"| benchmark | | {' | '.join(COLUMNS[table])} | |", f"|---|---|{'---:|' * len(COLUMNS[table])}---|"]


def with_results(page: str, benchmark: str, rows: Sequence[Row], machine: str, run: str) -> str:
    """Return the page with new lines for one benchmark. Those of the others stay."""
    first_cell = f"| `{benchmark}` "
    for table in COLUMNS:
        lines = [line for line in _read_lines(page, table) if not line.startswith(first_cell)]
        lines += [f"{first_cell}{row}" for row in rows if row.table == table]
        lines.sort(key=lambda line: line.split("|")[1])
        page = _with_table(page, table, [*head_of(table), *lines])
    return _with_run(page, benchmark, machine, run)


def _with_run(page: str, benchmark: str, machine: str, run: str) -> str:
    """Return the page with a benchmark in the row of its day and machine."""
    runs = {}
    for line in _read_lines(page, "runs"):
        earlier_machine = line.split("|")[1].strip()
        for name, earlier_run in re.findall(r"`([a-z-]+)` \((.*?)\)", line):
            runs[name] = (earlier_machine, earlier_run)
    runs[benchmark] = (machine, run)
    by_machine = defaultdict[str, list[str]](list)
    for name, (where, outcome) in sorted(runs.items()):
        by_machine[where].append(f"`{name}` ({outcome})")
    lines = [f"| {where} | {', '.join(listed)} |" for where, listed in sorted(by_machine.items())]
    return _with_table(page, "runs", ["| measured on | benchmarks, with their duration |", "|---|---|", *lines])


def _read_lines(page: str, table: str) -> list[str]:
    """Return the lines of a table below its head."""
    rest = page.partition(f"<!-- table {table} -->\n")[2]
    return rest.partition(END)[0].splitlines()[2:]


def _with_table(page: str, table: str, lines: Sequence[str]) -> str:
    before, begin, rest = page.partition(f"<!-- table {table} -->\n")
    return before + begin + "\n".join([*lines, END]) + rest.partition(END)[2]
