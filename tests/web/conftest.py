"""A dashboard over a world of people and nodes, whose pages are asked for without a socket."""

from contextlib import contextmanager
from html.parser import HTMLParser

import pytest
from support.http_app import SECRET, Server

from workloadmanager.signing import Key


class Page(HTMLParser):
    """A page as somebody reads it: its words, where it leads, and what its elements say."""

    def __init__(self, response):
        super().__init__()
        self.response = response
        self.words = []
        self.links = []
        self.elements = []
        self.feed(response.text)

    def handle_starttag(self, tag, attrs):
        """Note an element."""
        self.elements.append((tag, dict(attrs)))
        self.links += [value for name, value in attrs if name in ("href", "src", "action") and value]

    def handle_data(self, data):
        """Note words."""
        self.words += data.split()

    def __repr__(self):
        return " ".join(self.words)

    def __contains__(self, text):
        return text in " ".join(self.words)


def looking(ask):
    """Return what looks at a page: ``get_page("/reservations")``; by default as a guest of an open server."""

    def page(path, *, status=200, secret="", accept="text/html", **options):
        headers = {"accept": accept, **({"authorization": f"Bearer {secret}"} if secret else {})}
        response = ask("GET", path, headers=headers, **options)
        assert response.status_code == status, response.text
        return Page(response)

    return page


@contextmanager
def serving(world):
    """Answer requests over a world for a ``with`` block."""
    server = Server(world, secrets={"operator": SECRET, f"user:{world.mallory.tid}": "mallory-0123456789-abcdef"})
    yield server
    server.stop()


@pytest.fixture(scope="module")
def ask(world):
    """Send a request."""
    with serving(world) as server:
        yield server


@pytest.fixture
def get_page(ask):
    """Look at a page."""
    return looking(ask)


@pytest.fixture
def new_server(new_world):
    """Send a request about the world of this test."""
    with serving(new_world) as server:
        yield server


@pytest.fixture
def get_new_page(new_server):
    """Look at a page about it."""
    return looking(new_server)


@pytest.fixture
def key():
    """Some key."""
    return Key(bytes(range(32)))
