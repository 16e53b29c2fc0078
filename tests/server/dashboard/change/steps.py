"""Sends the form that changes an app, and reads its answer."""

import pytest
from support.http_app import Server
from support.money import set_prices
from support.revisions import App

from ..choir import Choir
from ..conftest import Page

CHANGE, ROLLBACK, DEVICE = (f"/reservations/1/{each}" for each in ("change", "rollback", "device"))


@pytest.fixture
def submit(new_world):
    """Open a page as alice, or send its form if there are fields: ``submit(path, image_4="…")``."""
    secrets = {name: f"{name}-0123456789-abcdef" for name in ("alice", "bob", "mallory")}
    server = Server(new_world, secrets={f"user:{getattr(new_world, name).tid}": each for name, each in secrets.items()})

    def page(path, fields=None, *, who="alice", status=200, **more):
        data = {name.replace("_", "-"): text for name, text in more.items()} | (fields or {})
        headers = {"accept": "text/html", "authorization": f"Bearer {secrets[who]}"}
        sent = {"data": {"do": "review", **data}} if data else {}
        response = server("POST" if data else "GET", path, headers=headers, follow_redirects=True, **sent)
        assert response.status_code == status, response.text
        return Page(response)

    yield page
    server.stop()


@pytest.fixture
def choir(new_world):
    """An app that `up` ordered."""
    return Choir(new_world)


@pytest.fixture
def app(new_world):
    """An app that a program ordered."""
    set_prices(new_world)
    return App(new_world)


def shown(page):
    """The words of a review, without what is folded away."""
    return str(page).partition("The exact text")[0]


def inputs(page):
    """The values of the inputs of a page, by name."""
    return {mark["name"]: mark.get("value") or "" for tag, mark in page.elements if tag == "input" and "name" in mark}


def wrong(page):
    """The ids of the fields that are marked as wrong."""
    return [mark["id"] for _, mark in page.elements if mark.get("aria-invalid")]


def touched(reply):
    """The fields that a revision changes."""
    return [field for step in reply.plan for field in step.fields]
