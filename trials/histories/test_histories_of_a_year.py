"""Years in the life of orders, whose people, machines and clocks cannot be relied on."""

from collections import Counter
from itertools import count

import pytest
from histories.year import prepaid
from histories.year.kinds import KINDS
from histories.year.life import Year

A_YEAR = 20_000
"""For so many steps of the other histories, one more year passes."""
SPARE = 2
"""How many more years can pass until every kind of event has happened."""


@pytest.mark.long
def test_reservations_are_looked_after_until_their_end(amount, first_seed, tmp_path):
    """What is signed and paid for runs, what is over goes, no disk is lost, and the money adds up to the cent."""
    live_years(Year, KINDS, amount, first_seed, tmp_path)


@pytest.mark.long
def test_balances_pay_for_renewals(amount, first_seed, tmp_path):
    """Each deposit, draw and renewal counts once, and the balances are right to the cent."""
    live_years(prepaid.PrepaidYear, prepaid.KINDS, amount, first_seed, tmp_path)


def live_years(make_year, kinds, amount, first_seed, tmp_path):
    """Let years pass, until all kinds of events have happened."""
    met, years = Counter(), 1 + amount["steps"] // A_YEAR
    for passed in count(1):
        seed = first_seed + passed - 1
        print(f"--hypothesis-seed={seed}")
        with make_year(str(tmp_path / f"year-{seed}"), seed) as year:
            year.run()
        met += year.met
        print("not met yet:", sorted(kinds - met.keys()))
        if passed >= years + SPARE * bool(kinds - met.keys()):
            break
    print(*(f"{times:6} {kind}" for kind, times in sorted(met.items())), sep="\n")
    assert not kinds - met.keys(), "this never happened, so nothing about it was checked"
