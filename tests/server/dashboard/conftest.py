"""A dashboard over a world of people and nodes, whose pages are asked for without a socket."""

import re
from contextlib import contextmanager
from functools import cached_property
from html import unescape
from html.parser import HTMLParser

import pytest
from support.http_app import SECRET, Server

from workloadmanager.signing import Key

_URLS = ("href", "src", "action")


class _Elements(HTMLParser):
    """Collects the start tags of a page."""

    def __init__(self, text):
        super().__init__()
        self.found = []
        self.feed(text)

    def handle_starttag(self, tag, attrs):
        """Record an element."""
        self.found.append((tag, dict(attrs)))


class Page:
    """A page as somebody reads it: its words, its links, and its elements."""

    def __init__(self, response):
        self.response = response
        self.words = unescape(re.sub("<[^>]*>", " ", response.text)).split()

    @cached_property
    def elements(self):
        """Each element as ``(tag, attributes)``. Parsing is slow, and most tests need only the words."""
        return _Elements(self.response.text).found

    @property
    def links(self):
        """All URLs that the page leads to or loads."""
        return [url for _, each in self.elements for name, url in each.items() if name in _URLS and url]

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
