#!/usr/bin/env python3
"""Run the quick tests of the last release against the installed package. Arguments go to pytest.

``tests/last_release.toml`` names that release, and the tests that fail on purpose. Each other test has to pass. One
that is skipped or cannot start checks nothing, so it counts as a failure, and cannot be excused.
"""

import subprocess
import sys
import tomllib
import xml.etree.ElementTree as ET
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

SETTINGS = Path("tests/last_release.toml")


def check_out(commit: str, folder: Path, moved: Mapping[str, str]) -> None:
    """Put a commit into a folder, and give its tests the new names of private things."""
    for argv in (
        ["git", "clone", "--quiet", "--shared", "--no-checkout", ".", str(folder)],
        ["git", "-C", str(folder), "checkout", "--quiet", "--detach", commit],
    ):
        if subprocess.call(argv):  # noqa: S603
            sys.exit(f"The commit {commit} is missing. In a shallow clone, run: git fetch --unshallow")
    for file in (*folder.glob("tests/**/*.py"), *folder.glob("trials/**/*.py")):  # tests import the fuzzers
        text = file.read_text("utf-8")
        for old, new in moved.items():
            text = text.replace(old, new)
        file.write_text(text, "utf-8")


def run_tests(folder: Path, arguments: Sequence[str]) -> list[ET.Element]:
    """Run pytest to its end, and return its report of each test."""
    report = folder.with_name("report.xml")
    options = ["--continue-on-collection-errors", f"--junit-xml={report}"]
    status = subprocess.call([sys.executable, "-P", "-m", "pytest", *options, *arguments], cwd=folder)  # noqa: S603
    if status not in (0, 1):
        sys.exit(f"The tests did not run: pytest ended with status {status}.")
    return list(ET.parse(report).iter("testcase"))  # noqa: S314 - pytest wrote it


def find_problems(cases: Sequence[ET.Element], expected: Mapping[str, str]) -> Iterator[str]:
    """Yield a line for each test whose outcome is not the expected one."""
    failed = set()
    for case in cases:
        module = case.attrib["classname"].rpartition(".")[2]
        name = f"{module}::{case.attrib['name']}".removeprefix("::")
        if case.find("error") is not None or case.find("skipped") is not None:
            yield f"did not run: {name}"
        elif case.find("failure") is not None:
            failed.add(name)
    for name in sorted(failed):
        if not expected.get(name):
            yield f"failed, and {SETTINGS} has no reason for that: {name}"
    for name in sorted(expected.keys() - failed):
        yield f"did not fail, although {SETTINGS} expects that: {name}"


def main() -> int:
    """Run the tests, and return 0 if exactly the expected ones have failed."""
    settings = tomllib.loads(SETTINGS.read_text("utf-8"))
    with TemporaryDirectory(prefix="release-") as name:
        folder = Path(name, "checkout")
        check_out(settings["commit"], folder, settings["moved"])
        cases = run_tests(folder, sys.argv[1:])
    for test, reason in settings["failures"].items():
        print(f"expected to fail: {test}\n    {reason}")
    problems = list(find_problems(cases, settings["failures"]))
    print(*problems, f"Of {len(cases):,} tests of {settings['commit']}, {len(problems)} ended unexpectedly.", sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
