"""Histories of sequential random calls, whose results have to match the rules."""

from pathlib import Path

import pytest
from histories.farmer_rows import ROWS as FARMER_ROWS
from histories.host import Host
from histories.machine import run
from histories.year import prepaid
from histories.year.kinds import ROWS

PAGE = Path(__file__).resolve().parents[2] / "docs" / "reference" / "states.md"
ENOUGH = 10_000
"""After this number of calls, every row of the table must have been used."""


def documented_rows():
    """Return the rows of the table in ``docs/reference/states.md``, one for each state.

    The two deadlines that make a reservation invalid are one row here. They cannot be told apart,
    as ``expiration_provisioning`` is never the later one.
    """
    rows = PAGE.read_text().split("| from | event |")[1].split("\n\n")[0].splitlines()[2:]
    cells = [[cell.strip() for cell in row.strip("|").split("|")] for row in rows]
    return {
        (state, event, state if target == "same" else target)
        for states, event, _condition, target, _besides in cells
        for state in states.split(", ")
    }


@pytest.fixture(scope="module", params=[pytest.param("memory", marks=pytest.mark.long), "lmdb"])
def host(request, tmp_path_factory):
    """A workload manager on each kind of store."""
    host = Host(":memory:" if request.param == "memory" else str(tmp_path_factory.mktemp("history") / "store"))
    yield host
    host.manager.stop()


def test_whatever_is_called_comes_to_what_the_rules_say(host, amount, first_seed):
    """Each store gets half of the calls. The store is consistent.

    Every row of the table is used, but for those that the other trials of this folder have to use.
    """
    seed = first_seed
    while host.steps < amount["steps"] // 2:
        print(f"--hypothesis-seed={seed}")
        run(host, seed)
        seed += 1
    host.check()
    assert set(host.taken) <= documented_rows(), "a row was used that the table does not have"
    if host.steps >= ENOUGH:
        elsewhere = ROWS | prepaid.ROWS | FARMER_ROWS
        assert set(host.taken) | elsewhere == documented_rows(), "a row of the table was never used"
