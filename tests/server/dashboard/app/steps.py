"""Reads the page of an app, and gives it something to show."""

import pytest
from support.http_app import SECRET, Server
from support.revisions import FEATURES

from ..conftest import looking

PAGE = "/reservations/1"
PEOPLE = ("alice", "bob", "frank", "mallory")
DEVICE = {"public_key": "J6FrOXIkKVLnkOVrL9RxBXkCYdtu9eJIZBjL2qNTaV0=", "allowed_iprange": ["10.1.255.2/32"]}
CRASH = "it ended with code 1; its last output: starting | error: <MAIL_FROM> is not set"


@pytest.fixture
def read(new_world):
    """Read a page as one of the people, as the operator, or as a guest."""
    secrets = {name: f"{name}-0123456789-abcdef" for name in PEOPLE}
    users = {f"user:{getattr(new_world, name).tid}": secret for name, secret in secrets.items()}
    server, secrets = (
        Server(new_world, secrets={"operator": SECRET, **users}),
        {**secrets, "operator": SECRET, "guest": ""},
    )
    yield lambda name="alice", path=PAGE, **more: looking(server)(path, secret=secrets[name], **more)
    server.stop()


def add_device(app):
    """Let a device into the network of an app."""
    draft = app.draft()
    draft["networks"][0]["network_resources"][0]["peers"] = [DEVICE]
    app.change(draft)
    app.work()


def with_ssh(new_world):
    """Let north offer the tools."""
    offer = {"kinds": ["container", "volume", "network"], "images": ["docker"], "features": [*FEATURES, "ssh"]}
    new_world.call("nodes_offer", node_id=new_world.north.node_id, ssh_port=2222, **offer)
