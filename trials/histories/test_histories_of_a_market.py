"""Years in a market where everything happens. Beside exact books, it has to hold that

1. an app with a standing renewal and enough balance runs, with its gateway, unless a farmer has decided otherwise,
2. a volume is deleted only by its customer, or at least a day after a mail that names the time,
3. a suspended customer can get backups, and move,
4. a renewal that `ps` has promised waits for nobody.
"""

from contextlib import ExitStack
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from histories.market.grid import Grid
from histories.market.life import Market
from support.postgres_server import running_server
from support.receivers import serving_mail

A_YEAR = 20_000
"""For so many steps of the other histories, a year passes. With fewer, half a year does."""


def pytest_generate_tests(metafunc):
    """Each year is a test, with a seed of its own."""
    metafunc.parametrize("year", range(max(metafunc.config.getoption("steps") // A_YEAR, 1)))


@pytest.fixture
def make_store(year, tmp_path):
    """Returns the address of a new store at each call. Each tenth year is on PostgreSQL."""
    numbers = count()
    if year % 10 != 9:
        yield lambda: str(tmp_path / f"store{next(numbers)}")
        return
    with TemporaryDirectory() as folder, running_server(Path(folder), "-c fsync=off") as server:

        def make_schema():
            name = f"store{next(numbers)}"
            server.execute([f"CREATE SCHEMA {name}"])
            return f"{server.address}&options=-csearch_path%3D{name}"

        yield make_schema


def test_what_is_paid_for_runs_and_what_is_promised_is_true(
    year, first_seed, amount, make_store, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path))  # a restic of this computer would look for the repositories
    monkeypatch.setenv("WORKLOADMANAGER_CHECK_IMAGES", "no")
    with ExitStack() as stack:
        grid = Grid(make_store, stack.enter_context(serving_mail()))
        stack.enter_context(grid.world)
        monkeypatch.setattr("workloadmanager.apps._context.time", grid.world.clock)
        market = Market(grid, first_seed + year)
        faults = market.run(365 if amount["steps"] >= A_YEAR else 180)
    print(dict(market.met))
    assert faults == {}
    assert market.met["a renewal that was promised"]
