"""Each module gets a new machine. Its tests are the steps of one story, so each builds on those before it."""

import platform
import shutil
from contextlib import closing, suppress
from pathlib import Path
from subprocess import TimeoutExpired
from tempfile import TemporaryDirectory

import pytest
from machine.disk import RELEASE
from machine.surroundings import Surroundings
from support.machines import nodes, public
from support.machines.hosts import Internet

_FAILED_STEP = pytest.StashKey[str]()


def pytest_runtest_setup(item):
    """End a story at its first failure. The other stories go on."""
    if step := item.parent.stash.get(_FAILED_STEP, ""):
        pytest.skip(f"it builds on {step}")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    """Remember a failed step, and add the end of the machine's log to its report."""
    report = yield
    if report.failed:
        item.parent.stash[_FAILED_STEP] = item.name
    if report.failed and report.when == "call":
        with suppress(TimeoutExpired):
            report.sections.append(("Log of the machine", item.funcargs["around"].machine.read_log()))
    return report


@pytest.fixture(scope="module")
def release():
    """The release of Debian on the new machine."""
    return RELEASE


@pytest.fixture(scope="module")
def around(release):
    """The machine with its surroundings. What is missing fails the trial, as a release depends on it."""
    assert shutil.which("mmdebstrap"), "a whole machine needs mmdebstrap"
    assert platform.machine() == "x86_64"
    assert not nodes.missing()
    assert not public.missing()
    with TemporaryDirectory(prefix="machine-") as folder, closing(Internet(Path(folder))) as internet:
        surroundings = Surroundings(internet, release)
        yield surroundings
        surroundings.machine.close()


@pytest.fixture
def machine(around):
    return around.machine


@pytest.fixture
def alice(around):
    return around.alice
