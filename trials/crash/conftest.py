"""The random seed of the crash trials. A failure prints it, to run the trial again."""

import os
import time

import pytest

pytest.register_assert_rewrite("crash.operations", "crash.journal")


@pytest.fixture
def seed():
    """Return and print the seed: a new one each time, unless ``CRASH_SEED`` is set."""
    seed = int(os.environ.get("CRASH_SEED") or time.time_ns() % 1_000_000)
    print(f"run this again with CRASH_SEED={seed}")
    return seed
