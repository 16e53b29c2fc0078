"""Checks that the tests find faults: each of `planted.faults` is planted in a copy of the package."""

import os
import re
import shutil
import subprocess
import sys
import xml.etree.ElementTree as ET
from pathlib import Path

import pytest
from planted.faults import ALL_FAULTS, FAULTS, REPOSITORY

import workloadmanager

PACKAGE = Path(workloadmanager.__file__).parent


@pytest.fixture
def folder(tmp_path):
    """A folder with a copy of the package, which is imported instead of the installed one."""
    hidden = shutil.ignore_patterns(".*")  # a link to a checkout has a .venv, with the link in it
    shutil.copytree(PACKAGE, tmp_path / "workloadmanager", ignore=hidden)  # with its bytecode, to start as fast
    return tmp_path


def run(test, folder):
    """Run a test on the copy, up to its first failure."""
    options = ("-q", "-x", "-n", "0", "-p", "no:cacheprovider", "--tb", "short", "--junit-xml", folder / "report.xml")
    return subprocess.run(
        [sys.executable, "-m", "pytest", *options, test],
        cwd=REPOSITORY,
        env={**os.environ, "PYTHONPATH": str(folder)},
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )


def check_fault(fault, folder):
    """Plant a fault, and assert that its test fails in the expected way."""
    module = folder / "workloadmanager" / fault.module
    module.write_text(module.read_text("utf-8").replace(fault.stands, fault.instead), "utf-8")
    done = run(fault.find_test(), folder)
    print(done.stdout + done.stderr)
    failure = ET.parse(folder / "report.xml").find(".//failure")  # noqa: S314 - pytest wrote it
    assert failure is not None, f"{fault.test} does not notice the fault"
    message = failure.get("message")
    assert re.search(fault.failure, message), f"{fault.test} fails for another reason: {message}"


def iter_sentences():
    """CI plants the first fault of each section."""
    for first, *others in FAULTS.values():
        yield first
        yield from (pytest.param(other, marks=pytest.mark.long) for other in others)


@pytest.mark.parametrize("sentence", list(iter_sentences()))
def test_a_planted_fault_is_found(sentence, folder):
    check_fault(ALL_FAULTS[sentence], folder)


def test_a_change_that_only_breaks_the_code_does_not_count_as_found(folder):
    fault = ALL_FAULTS["a page leaves out its first reservation"]._replace(instead="from_id=undefined,")
    with pytest.raises(AssertionError, match="fails for another reason"):
        check_fault(fault, folder)


def test_a_sound_copy_gets_through(folder):
    done = run(ALL_FAULTS["a full inbox accepts more messages"].find_test(), folder)
    assert done.returncode == 0, done.stdout + done.stderr
