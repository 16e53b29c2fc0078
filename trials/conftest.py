"""Options of all trials: how long each one runs, and their random seed. The defaults are short."""

import os
import time

import pytest

pytest.register_assert_rewrite(
    "data.compose",
    "data.customer",
    "data.database",
    "data.her_folder",
    "data.mishaps",
    "data.server",
    "machine.own_server",
)

AMOUNTS = {
    "kills": (40, "how often a writing process is killed"),
    "images": (100, "how many files a power cut could have left are opened"),
    "steps": (2_500, "how many calls the histories make"),
    "data_steps": (3, "how many things a customer does to an app that writes"),
    "failovers": (1, "how often the primary of a database is killed"),
    "requests": (1, "how many extreme requests of each sort a call or a form gets"),
    "connections": (400, "how many connections strangers try at each address of a server"),
    "flood_seconds": (3, "for how long a server is flooded with requests, or with connections"),
    "wear_rounds": (12, "how many rounds of snapshots, deploys, crashes and commands a node takes after its warm-up"),
}


def pytest_addoption(parser):
    """Add the options, such as ``--kills 1000 --images 1000``."""
    for name, (default, help_text) in AMOUNTS.items():
        flag = name.replace("_", "-")
        parser.addoption(f"--{flag}", type=int, default=default, help=f"{help_text} (default: {default:,})")


@pytest.fixture(scope="session")
def amount(request):
    """The values of the options, by name."""
    return {name: request.config.getoption(name) for name in AMOUNTS}


@pytest.fixture
def seed():
    """Return and print the seed: a new one each time, unless ``CRASH_SEED`` is set."""
    seed = int(os.environ.get("CRASH_SEED") or time.time_ns() % 1_000_000)
    print(f"run this again with CRASH_SEED={seed}")
    return seed
