"""Checks that the tests find faults: each of `planted.faults` is planted in a copy of the package."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from planted.faults import FAULTS

import workloadmanager

REPOSITORY = Path(__file__).resolve().parents[2]
PACKAGE = Path(workloadmanager.__file__).parent
ALL = {sentence: fault for section in FAULTS.values() for sentence, fault in section.items()}

CODE_CHANGED = """{module} has these lines {times} times instead of once:
{stands}
The code has changed. Update the fault in trials/planted/faults.py, so that it does what its name says, and check that
its test fails for that reason: pytest trials/planted -s"""


@pytest.fixture
def folder(tmp_path):
    """A folder with a copy of the package, which is imported instead of the installed one."""
    hidden = shutil.ignore_patterns(".*")  # a link to a checkout has a .venv, with the link in it
    shutil.copytree(PACKAGE, tmp_path / "workloadmanager", ignore=hidden)  # with its bytecode, to start as fast
    return tmp_path


def find(test):
    """Find the file of a test, and return the path that pytest needs."""
    files = (file for part in ("tests", "trials") for file in sorted((REPOSITORY / part).rglob("test_*.py")))
    file = next((file for file in files if f"\ndef {test}(" in file.read_text(encoding="utf-8")), None)
    assert file, f"{test} does not exist: name another test that notices this fault in trials/planted/faults.py"
    return f"{file}::{test}"


def run(test, folder):
    """Run a test on the copy, up to its first failure."""
    options = ("-q", "-x", "-n", "0", "-p", "no:cacheprovider", "--tb", "short")
    return subprocess.run(
        [sys.executable, "-m", "pytest", *options, test],
        cwd=REPOSITORY,
        env={**os.environ, "PYTHONPATH": str(folder)},
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )


@pytest.mark.parametrize("sentence", ALL)
def test_a_planted_fault_is_found(sentence, folder):
    fault = ALL[sentence]
    module = folder / "workloadmanager" / fault.module
    text = module.read_text()
    times = text.count(fault.stands)
    assert times == 1, CODE_CHANGED.format(module=fault.module, times=times, stands=fault.stands)
    module.write_text(text.replace(fault.stands, fault.instead))
    done = run(find(fault.test), folder)
    print(done.stdout + done.stderr)
    assert done.returncode == 1, f"{fault.test} does not notice that {sentence}"
    assert re.search(r"\b1 failed\b", done.stdout), "the test did not finish"


def test_a_sound_copy_gets_through(folder):
    done = run(find("test_a_full_inbox_refuses_all_but_the_stop"), folder)
    assert done.returncode == 0, done.stdout + done.stderr


def test_every_section_of_the_promises_has_a_fault():
    """Except the last one, which lists what is not promised."""
    page = (REPOSITORY / "docs" / "promises.md").read_text(encoding="utf-8")
    assert list(FAULTS) == re.findall(r"^## (.+)$", page, re.MULTILINE)[:-1]
