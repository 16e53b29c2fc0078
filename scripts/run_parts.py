#!/usr/bin/env python3
"""Run targets of the Makefile as the parts of a long check, and print the time of each: ``run_parts.py NAME PART…``.

After a failure or an interruption, the same command leaves out the parts that have passed. A check begins anew once
all parts have passed, a day after its start, or with ``--anew``. Parts can keep their own progress in ``$PROGRESS``.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

REPORTS = Path(".ci/reports")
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


def run_part(folder: Path, part: str) -> None:
    """Run a target, and record its outcome, also if it is interrupted."""
    print(f"== {part}", flush=True)
    commit = describe_commit()
    began = time.monotonic() - load_outcome(folder, part).seconds
    argv = ["make", "--no-print-directory", part]
    state = "interrupted"
    try:
        status = subprocess.call(argv, env=os.environ | {"PROGRESS": str(folder)})  # noqa: S603
        state = "FAILED" if status else "passed"
    finally:
        outcome = Outcome(state, round(time.monotonic() - began), commit)
        (folder / f"{part}.json").write_text(json.dumps(outcome._asdict()), "utf-8")


def print_table(outcomes: dict[str, Outcome]) -> None:
    """Print a line for each part, and the sum of their times."""
    total = Outcome("", sum(outcome.seconds for outcome in outcomes.values()))
    print()
    for part, outcome in (outcomes | {"in all": total}).items():
        minutes, seconds = divmod(outcome.seconds, 60)
        print(f"{part:<14}{outcome.state:<12}{minutes:>3} min {seconds:>2} s  {outcome.commit}".rstrip())


def main() -> int:
    """Run the parts that have not passed, and return 0 if all have passed then."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--anew", action="store_true", help="run all parts, whatever has passed before")
    parser.add_argument("name", help="the target that runs this check")
    parser.add_argument("parts", nargs="+")
    check = parser.parse_args()
    folder = REPORTS / check.name
    prepare_folder(folder, anew=check.anew)
    try:
        for part in check.parts:
            if load_outcome(folder, part).state != "passed":
                run_part(folder, part)
    except KeyboardInterrupt:
        print("Interrupted.")
    outcomes = {part: load_outcome(folder, part) for part in check.parts}
    print_table(outcomes)
    if any(outcome.state != "passed" for outcome in outcomes.values()):
        print(f"`make {check.name}` goes on with what has not passed. With ANEW=1, it runs everything again.")
        return 1
    (folder / "unfinished").unlink()
    return 0


if __name__ == "__main__":
    sys.exit(main())
