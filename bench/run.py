"""Runs the benchmarks, and prints their tables. docs/reference/performance.md says what they measure.

    python bench/run.py                    everything
    python bench/run.py --only calls       one benchmark; --help lists them
    python bench/run.py --docs             write the tables of what it measures into docs/reference/performance.md

The exit status is 1 if a benchmark fails, or a result misses its bar or its budget.
"""

# ruff: noqa: E402 - the imports need the changed path

import argparse
import os
import platform
import sys
import time
import traceback
from importlib.metadata import version
from pathlib import Path
from tempfile import TemporaryDirectory

REPOSITORY = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(REPOSITORY / "bench"), str(REPOSITORY / "tests")]

from calls import measure_calls
from commands import measure_commands, measure_lists, measure_ordering
from growth import measure_growth
from hosting.backups import measure_backups
from hosting.folders import measure_folders
from hosting.gateway import measure_gateway
from hosting.moving_in import measure_moving_in
from hosting.pool import measure_pool
from hosting.reach import measure_reach
from hosting.real_nodes import measure_node
from hosting.shares import measure_shares
from hosting.up import measure_single_host, measure_up
from hosting.uploads import measure_uploads
from nomad import measure_nomad
from package import measure_package
from page import PAGE, head_of, with_results
from people import measure_people
from rows import COLUMNS, Row
from servers import measure_postgres, measure_server
from start import measure_start
from support import postgres_server
from support.machines.hosts import Missing
from tenfold import measure_tenfold
from waiting import measure_waiting
from workloads import measure_workloads

BENCHMARKS = {
    "calls": (measure_calls, 21),
    "growth": (measure_growth, 7),
    "tenfold": (measure_tenfold, 7),
    "workloads": (measure_workloads, 3),
    "package": (measure_package, 7),
    "start": (measure_start, 21),
    "commands": (measure_commands, 7),
    "lists": (measure_lists, 3),
    "server": (measure_server, 7),
    "nomad": (measure_nomad, 7),
    "waiting": (measure_waiting, 7),
    "postgres": (measure_postgres, 7),
    "people": (measure_people, 7),
    "ordering": (measure_ordering, 7),
    "node": (measure_node, 7),
    "up": (measure_up, 7),
    "uploads": (measure_uploads, 7),
    "folders": (measure_folders, 3),
    "gateway": (measure_gateway, 7),
    "host": (measure_single_host, 7),
    "backups": (measure_backups, 3),
    "shares": (measure_shares, 7),
    "pool": (measure_pool, 7),
    "reach": (measure_reach, 7),
    "moving-in": (measure_moving_in, 3),
}
"""The function of each benchmark, and its rounds. They are fixed, so that nobody adds rounds until a row holds."""


def main() -> int:
    """Run the selected benchmarks, and return the exit status."""
    chosen = _parse_arguments()
    machine = (
        f"{time.strftime('%Y-%m-%d')}, {os.cpu_count()} cores, {platform.system()} {platform.machine()}, "
        f"Python {platform.python_version()}, workloadmanager {version('workloadmanager')}"
    )
    print(machine, flush=True)
    summary = []
    status = 0
    for name in chosen.only or BENCHMARKS:
        rounds = chosen.rounds or BENCHMARKS[name][1]
        begun = time.monotonic()
        try:
            rows, has_failed = _run_benchmark(name, rounds, chosen.stored)
        except (Missing, postgres_server.Missing) as reason:
            summary.append(f"{name}: skipped: {reason}")
            print(f"\n{summary[-1]}", flush=True)
            continue
        run = f"{time.monotonic() - begun:,.0f} s"
        if has_failed:
            run += ", **failed** before its end"
        missed = sum(not row.holds for row in rows)
        if has_failed or missed:
            status = 1
        summary.append(f"{name}: {rounds} rounds, {run}; {missed} of {len(rows)} rows missed")
        _print_tables(name, rows)
        print(f"\n{summary[-1]}", flush=True)
        if chosen.docs:
            page = with_results(PAGE.read_text(encoding="utf-8"), name, rows, machine, run)
            PAGE.write_text(page, encoding="utf-8")
    if len(summary) > 1:
        print("\nAll benchmarks:", *summary, sep="\n  ")
    return status


def _parse_arguments() -> argparse.Namespace:
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--only", action="append", choices=BENCHMARKS, help="run only this benchmark; can be repeated")
    options.add_argument("--stored", type=int, default=100_000, help="how many reservations the large store has")
    either = options.add_mutually_exclusive_group()
    either.add_argument("--docs", action="store_true", help="write their tables into docs/reference/performance.md")
    either.add_argument("--rounds", type=int, help="measure this often, instead of the fixed rounds of each benchmark")
    chosen = options.parse_args()
    if chosen.rounds is not None and chosen.rounds < 1:
        options.error("--rounds has to be at least 1")
    if chosen.stored < 1000:
        options.error("--stored has to be at least 1000")
    return chosen


def _run_benchmark(name: str, rounds: int, stored: int) -> tuple[list[Row], bool]:
    """Return the rows of a benchmark, and whether it failed after them. Raise `Missing` if it cannot run here."""
    measure, _ = BENCHMARKS[name]
    rows = []
    try:
        with TemporaryDirectory(prefix="bench-") as folder:
            for row in measure(Path(folder), rounds, stored):
                rows.append(row)  # noqa: PERF402 - the rows before a failure are kept
    except Missing, postgres_server.Missing:
        raise
    except Exception:  # noqa: BLE001 - the other benchmarks go on
        traceback.print_exc()
        return rows, True
    return rows, False


def _print_tables(name: str, rows: list[Row]) -> None:
    for table in COLUMNS:
        if lines := [f"| `{name}` {row}" for row in rows if row.table == table]:
            print("", *head_of(table), *lines, sep="\n")


if __name__ == "__main__":
    raise SystemExit(main())
