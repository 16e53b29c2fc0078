"""Puts results into the tables of ``docs/reference/performance.md``. Each row begins with its benchmark's name."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from rows import COLUMNS, Row

PAGE = Path(__file__).resolve().parent.parent / "docs/reference/performance.md"
END = "<!-- table end -->"


def head_of(table: str) -> list[str]:
    """Return the first two lines of a table."""
    return [f"| benchmark | | {' | '.join(COLUMNS[table])} | |", f"|---|---|{'---:|' * len(COLUMNS[table])}---|"]


def with_results(page: str, benchmark: str, rows: Sequence[Row], conditions: str) -> str:
    """Return the page with new lines for one benchmark. Those of the others stay."""
    for table in COLUMNS:
        page = _with_lines(page, table, head_of(table), benchmark, [str(row) for row in rows if row.table == table])
    return _with_lines(page, "runs", ["| benchmark | measured on |", "|---|---|"], benchmark, [f"| {conditions} |"])


def _with_lines(page: str, table: str, head: list[str], benchmark: str, new: list[str]) -> str:
    before, begin, rest = page.partition(f"<!-- table {table} -->\n")
    old, _, after = rest.partition(END)
    first_cell = f"| `{benchmark}` "
    lines = [line for line in old.splitlines()[len(head) :] if not line.startswith(first_cell)]
    lines = sorted([*lines, *(first_cell + line for line in new)], key=lambda line: line.split("|")[1])
    return before + begin + "\n".join([*head, *lines, END]) + after
