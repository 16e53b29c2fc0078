"""A served grid, whose people open its pages in browsers of their own."""

import pytest
from support.http_app import SECRET
from support.world import World

from workloadmanager.server import Gedis

from ..browsers import open_page

__all__ = ["open_page"]
SECRETS = {"operator": SECRET, "user:1": "alice-0123456789-abcdef", "user:5": "frank-0123456789-abcdef"}
ROLES = {"operator": "operator", "alice": "user:1", "frank": "user:5"}


def serve(address="127.0.0.1:0", path=":memory:", secrets=SECRETS):
    """Return a world whose pages need a login."""
    return World(settings={"http": address, "gedis": Gedis(listen=(), closed=True, secrets=secrets)}, path=str(path))


def log_in_as(page, name):
    page.request.post("/login", form={"secret": SECRETS[ROLES[name]]})


@pytest.fixture
def served():
    with serve() as world:
        yield world


@pytest.fixture
def visit(served, open_page):
    """Open a page as the operator, alice or frank: ``visit("alice", "/apps")``."""

    def opened(name, path, **options):
        page = open_page(served.manager.addresses[0], None, **options)
        log_in_as(page, name)
        page.goto(path)
        return page

    return opened
