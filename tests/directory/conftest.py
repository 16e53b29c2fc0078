"""What these tests share: a way to make calls as anybody, and nodes of their own."""

import itertools

import pytest
from support.world import HOST, World

from workloadmanager.actors import Request

_numbers = itertools.count(1)


@pytest.fixture(scope="module")
def world():
    """A module shares it; its store is sound at the end."""
    shared = World()
    yield shared
    assert shared.manager.store.check() == []
    shared.manager.stop()


@pytest.fixture
def ask(world):
    """Make a call as a server does: ``ask(call, arguments, caller)``."""

    def ask(call, arguments, caller=HOST, *, page_bytes=0):
        return world.manager.actors[call].ask(Request(arguments, caller, page_bytes=page_bytes))

    return ask


@pytest.fixture
def node_id(world):
    """A node in farm 1 that the test has for itself. Its id is no key."""
    return str(world.manager.directory.add_node(node_id=f"machine {next(_numbers)}", farm_id=1).node_id)
