"""The commands of a release go on where they failed, and let no failure pass."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.process

REPOSITORY = Path(__file__).resolve().parent.parent
MAKEFILE = "first second third:\n\ttest ! -e $@.broken\n"


def run(folder, *argv):
    """Return the status of a program, and all that it printed."""
    variables = os.environ | {"PYTHONPATH": str(REPOSITORY / "tests"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run(argv, cwd=folder, env=variables, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


def run_parts(folder, *options):
    """Return the status, the parts that ran, and the parts that the table shows as passed."""
    script = REPOSITORY / "scripts/run_parts.py"
    status, printed = run(folder, sys.executable, script, *options, "check", "first", "second", "third")
    return status, re.findall(r"(?m)^== (\w+)", printed), re.findall(r"(?m)^(\w+) +passed +0 min +\d+ s", printed)


@pytest.fixture
def mended(tmp_path):
    """A project whose second part has failed, and would pass now."""
    (tmp_path / "Makefile").write_text(MAKEFILE)
    (tmp_path / "second.broken").touch()
    assert run_parts(tmp_path) == (1, ["first", "second", "third"], ["first", "third"])
    (tmp_path / "second.broken").unlink()
    return tmp_path


def test_a_check_goes_on_with_its_failed_part_and_begins_anew_when_all_have_passed(mended):
    assert run_parts(mended) == (0, ["second"], ["first", "second", "third"])
    assert run_parts(mended)[1] == ["first", "second", "third"]


def test_a_check_begins_anew_on_request(mended):
    assert run_parts(mended, "--anew")[1] == ["first", "second", "third"]


def test_what_has_passed_long_ago_counts_no_more(mended):
    os.utime(mended / ".ci/reports/check/unfinished", (0, 0))
    assert run_parts(mended)[1] == ["first", "second", "third"]


def test_a_part_runs_beside_the_others_and_its_failure_counts(tmp_path):
    os.mkfifo(tmp_path / "pipe")
    beside = "beside: made\n\ttimeout 60 cp /dev/null pipe\n\ttest ! -e broken\n"
    (tmp_path / "Makefile").write_text(f"first:\n\ttimeout 60 cat pipe\nsecond third:\nmade:\n\tfalse\n{beside}")
    (tmp_path / "broken").touch()
    options = ("--beside", "beside", "--made", "made")
    assert run_parts(tmp_path, *options) == (1, ["first", "second", "third", "beside"], ["first", "second", "third"])
    (tmp_path / "Makefile").write_text("beside:\n")
    assert run_parts(tmp_path, *options) == (0, ["beside"], ["first", "second", "third", "beside"])


def test_the_parts_beside_the_others_run_one_after_another(tmp_path):
    (tmp_path / "Makefile").write_text("first second third:\nearly:\n\ttouch done\nlate:\n\trm done\n")
    parts = ["first", "second", "third", "early", "late"]
    assert run_parts(tmp_path, "--beside", "early", "--beside", "late") == (0, parts, parts)


@pytest.mark.parametrize("workers", ["0", pytest.param("2", marks=pytest.mark.long)])
def test_a_module_runs_again_until_all_its_tests_pass_in_one_run(tmp_path, workers):
    def run_tests(first, second):
        (tmp_path / "test_story.py").write_text(f"def test_one(): assert {first}\ndef test_two(): assert {second}\n")
        plugins = ("-p", "xdist", "-n", workers, "-p", "support.resuming")
        printed = run(tmp_path, sys.executable, "-B", "-m", "pytest", "-rA", *plugins, "--progress=progress")[1]
        return sorted(re.findall(r"(?m)^(?:PASSED|FAILED) \S+::test_(\w+)", printed))

    (tmp_path / "test_other.py").write_text("def test_alone(): pass\n")
    assert run_tests(first=1, second=0) == ["alone", "one", "two"]
    assert run_tests(first=0, second=1) == ["one", "two"]
    assert run_tests(first=1, second=1) == ["one", "two"]
