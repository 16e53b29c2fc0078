"""What the golden exchanges share: a grid that real clients talk to, and each of the clients.

The tests of a file share a server, as nodes do: each has a farm and nodes of its own, and comes after all that the
one before left has expired. What lists everything, or wants other options, opens a server of its own.
"""

from contextlib import ExitStack

import pytest
from support.world import Clock

from .epochs import E1, E4, EPOCHS
from .grid import NOW, GoldenFarm, Server

LATER = 7200
"""Seconds after which reservations of an hour have expired, and polls are forgotten."""


@pytest.fixture(scope="module")
def clock():
    """A clock that begins at a second of March 2020."""
    return Clock(NOW)


@pytest.fixture(scope="module")
def server(clock):
    """An open server on a loopback address, where nobody has to log in, for all tests of a file."""
    server = Server(clock)
    yield server
    server.close()


@pytest.fixture
def open_grid(clock):
    """Open grids with servers of their own that close with the test: ``open_grid(Gedis(…))``."""
    with ExitStack() as grids:

        def open_one(gedis=None):
            grid = GoldenFarm(clock, gedis)
            grids.callback(grid.close)
            return grid

        yield open_one


@pytest.fixture
def fresh_grid(open_grid):
    """A grid that is alone at its server, where nothing was before."""
    return open_grid()


@pytest.fixture
def grid(clock, server):
    """A grid of the test's own behind the shared server, whose store agrees with itself after it."""
    clock.now += LATER
    grid = GoldenFarm(clock, server=server)
    yield grid
    grid.close()
    assert server.manager.store.check() == []


@pytest.fixture(
    params=[pytest.param(each, marks=() if each in (E1, E4) else pytest.mark.sweep) for each in EPOCHS], ids=str
)
def epoch(request):
    """Each of the five clients. The quick tests take two that differ in most respects."""
    return request.param


@pytest.fixture
def client(grid, epoch):
    """A client of each epoch."""
    return grid.client(epoch)
