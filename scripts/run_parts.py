#!/usr/bin/env python3
"""Run targets of the Makefile as the parts of a long check, and print the time of each: ``run_parts.py NAME PART…``.

After a failure or an interruption, the same command leaves out the parts that have passed. A check begins anew once
all parts have passed, a day after its start, or with ``--anew``. Parts can keep their own progress in ``$PROGRESS``.
"""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple, TextIO

REPORTS = Path(".ci/reports")
ALL_PARTS = "in all"
MAXIMUM_AGE = 24 * 3600  # seconds; what passed earlier says little about the code of today


class Outcome(NamedTuple):
    """How a part has ended, and on which code. The seconds are those of all its attempts."""

    state: str = "not run"
    seconds: int = 0
    commit: str = ""


def prepare_folder(folder: Path, *, anew: bool) -> None:
    """Empty the folder of a check, unless that can go on."""
    start = folder / "unfinished"
    if anew or not start.exists() or time.time() - start.stat().st_mtime > MAXIMUM_AGE:
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        start.touch()


def load_outcome(folder: Path, part: str) -> Outcome:
    """Return what is recorded of a part."""
    file = folder / f"{part}.json"
    return Outcome(**json.loads(file.read_text("utf-8"))) if file.exists() else Outcome()


def describe_commit() -> str:
    """Return the commit of the checkout, with a mark if files have changed since."""
    argv = ["git", "describe", "--always", "--dirty"]
    return subprocess.run(argv, capture_output=True, text=True, check=False).stdout.strip()  # noqa: S603


def save_outcome(folder: Path, part: str, outcome: Outcome) -> None:
    """Record how a part has ended."""
    (folder / f"{part}.json").write_text(json.dumps(outcome._asdict()), "utf-8")


def run_part(folder: Path, part: str, make: Sequence[str], output: TextIO = sys.stdout) -> None:
    """Run a target unless it has passed, and record its outcome, also if it is interrupted."""
    earlier = load_outcome(folder, part)
    if earlier.state == "passed":
        return
    print(f"== {part}", file=output, flush=True)
    commit = describe_commit()
    began = time.monotonic() - earlier.seconds
    variables = os.environ | {"PROGRESS": str(folder)}
    state = "interrupted"
    try:
        status = subprocess.call([*make, part], env=variables, stdout=output, stderr=output)  # noqa: S603
        if status != -signal.SIGINT:
            state = "FAILED" if status else "passed"
    finally:
        save_outcome(folder, part, Outcome(state, round(time.monotonic() - began), commit))


def run_in_order(folder: Path, parts: Sequence[str], make: Sequence[str], output: TextIO = sys.stdout) -> None:
    """Run parts one after another, until one is interrupted."""
    for part in parts:
        run_part(folder, part, make, output)
        if load_outcome(folder, part).state == "interrupted":
            return


def run_parts(folder: Path, parts: Sequence[str], beside: Sequence[str], make: Sequence[str]) -> None:
    """Run two sequences of parts at the same time. The output of ``beside`` follows that of ``parts``."""
    log_file = folder / "beside.log"
    began = time.monotonic() - load_outcome(folder, ALL_PARTS).seconds
    try:
        with log_file.open("w", encoding="utf-8") as log, ThreadPoolExecutor(1) as pool:
            side_job = pool.submit(run_in_order, folder, beside, make, log)
            run_in_order(folder, parts, make)
            side_job.result()
    finally:
        save_outcome(folder, ALL_PARTS, Outcome("", round(time.monotonic() - began)))
        print(log_file.read_text("utf-8", errors="replace"), end="")


def print_table(outcomes: dict[str, Outcome]) -> None:
    """Print a line for each outcome."""
    print()
    for part, outcome in outcomes.items():
        minutes, seconds = divmod(outcome.seconds, 60)
        print(f"{part:<14}{outcome.state:<12}{minutes:>3} min {seconds:>2} s  {outcome.commit}".rstrip())


def main() -> int:
    """Run the parts that have not passed, and return 0 if all have passed then."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--anew", action="store_true", help="run all parts, whatever has passed before")
    parser.add_argument("--beside", metavar="PART", action="append", default=[], help="a part to run in parallel")
    parser.add_argument("--made", metavar="TARGET", help="a prerequisite that the parts must not make again")
    parser.add_argument("name", help="the target that runs this check")
    parser.add_argument("parts", nargs="+")
    check = parser.parse_args()
    folder = REPORTS / check.name
    prepare_folder(folder, anew=check.anew)
    make = ["make", "--no-print-directory"]
    if check.made:
        make += ["--old-file", check.made]
    try:
        run_parts(folder, check.parts, check.beside, make)
    except KeyboardInterrupt:
        print("Interrupted.")
    outcomes = {part: load_outcome(folder, part) for part in (*check.parts, *check.beside)}
    print_table(outcomes | {ALL_PARTS: load_outcome(folder, ALL_PARTS)})
    if any(outcome.state != "passed" for outcome in outcomes.values()):
        print(f"`make {check.name}` goes on with what has not passed. With ANEW=1, it runs everything again.")
        return 1
    (folder / "unfinished").unlink()
    return 0


if __name__ == "__main__":
    sys.exit(main())
