"""A server whose application is asked without a socket."""

import pytest
from support.http_app import SECRET, Server

from workloadmanager.signing import Key


@pytest.fixture(scope="module")
def operator_key():
    """The key of the operator."""
    return Key(bytes(range(32)))


@pytest.fixture(scope="module")
def ask(world, operator_key):
    """Send a request: ``ask("GET", "/health")``."""
    server = Server(world, secrets={"operator": SECRET}, operator_keys=[operator_key.public_key])
    yield server
    server.stop()
