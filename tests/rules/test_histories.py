"""Whatever is called, right or wrong and by whomever, comes to what a second writing of the rules says.

``make trials`` runs some thousand calls more, and ``make soak`` as many as wanted.
"""

import pytest
from histories.host import Host
from histories.machine import run


@pytest.fixture(scope="module")
def host():
    host = Host(":memory:")
    yield host
    host.check()
    host.manager.stop()


@pytest.mark.parametrize("seed", [0, *[pytest.param(each, marks=pytest.mark.sweep) for each in range(1, 6)]])
def test_whatever_is_called_comes_to_what_the_rules_say(host, seed):
    before = host.steps
    run(host, seed, examples=2, shrinks=False)
    assert host.steps >= before + 100
