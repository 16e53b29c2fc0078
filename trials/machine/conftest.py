"""Each module gets a new machine. Its tests are the steps of one story, so each builds on those before it."""

import platform
import shutil
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from machine.disk import PACKAGES
from machine.surroundings import Surroundings
from machine.virtual import PROGRAMS
from support.machines import nodes, public
from support.machines.hosts import Internet


@pytest.fixture(scope="module")
def hardware():
    """What the machine has at its first start."""
    return {"memory": "4G", "packages": PACKAGES}


@pytest.fixture(scope="module")
def around(hardware):
    """The machine with its surroundings. What is missing fails the trial, as a release depends on it."""
    lacking = [name for name in PROGRAMS if not shutil.which(name)]
    assert not lacking, f"a whole machine needs {', '.join(lacking)}"
    assert platform.machine() == "x86_64"
    assert not nodes.missing()
    assert not public.missing()
    with TemporaryDirectory(prefix="machine-") as folder, closing(Internet(Path(folder))) as internet:
        yield Surroundings(internet, hardware)


@pytest.fixture
def machine(around):
    return around.machine


@pytest.fixture
def alice(around):
    return around.alice
