"""Sends the order form on a grid that runs apps, and reads its answer."""

import json
import re
from html import unescape

import pytest
from support.option_orders import offer

from ..conftest import Page

IMAGE = {"customer": "alice.3bot", "image": "ghcr.io/example/guestbook:1", "name": "Guest book", "connect": ""}
PUBLIC = {**IMAGE, "web": "guests", "port": "8000"}
CHOIR = """\
name: choir
services:
  web:
    image: ghcr.io/example/songbook:${TAG:-2.3}
    ports: ["8000:8000"]
    volumes: ["uploads:/app/uploads"]
    depends_on: [db]
  db:
    image: postgres:17
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    volumes:
      - songs:/var/lib/postgresql/data
volumes: {uploads: {}, songs: {}}
"""
PASSWORD = "hunter2-and-more"  # noqa: S105
FILE = {"customer": "alice.3bot", "compose": "yes", "file": CHOIR, "variable.DB_PASSWORD": PASSWORD, "connect": ""}
FEATURES = ["options", "networks", "change", "restarts"]


def hidden(response):
    """The hidden fields of the review, which its buttons send."""
    found = re.findall(r'<input type="hidden" name="([^"]+)" value="([^"]*)">', response.text)
    assert found
    fields = {}
    for name, value in found:
        fields.setdefault(name, []).append(unescape(value))
    return fields


def orders(new_world):
    return new_world.call("reservation_list", customer_tid=new_world.alice.tid).reservations


def sent_by(page):
    """The fields of the form as a browser sends them."""
    fields, select = {}, ""
    for tag, mark in page.elements:
        if tag == "input" and (mark.get("type") not in ("radio", "checkbox", "file") or "checked" in mark):
            fields.setdefault(mark["name"], []).append(mark["value"])
        select = mark["name"] if tag == "select" else select
        if tag == "option" and "selected" in mark:
            fields.setdefault(select, []).append(mark["value"])
    for name, text in re.findall(r'<textarea [^>]*name="(\w+)"[^>]*>(.*?)</textarea>', page.response.text, re.DOTALL):
        fields.setdefault(name, []).append(unescape(text).removeprefix("\n"))
    return fields


def build(new_world):
    """Give north an SSD, a public address and a domain; and south a hard disk behind NAT, and lower prices."""
    sites = ((new_world.north, "Ghent", "mill.example", "sru", 3), (new_world.south, "Braga", "192.168.1.7", "hru", 2))
    for farm_id, (machine, city, address, disk, core) in enumerate(sites, 1):
        node = {"node_id": machine.node_id, "farm_id": farm_id, "location": {"city": city}, "address": address}
        new_world.call("nodes_add", node=node | {"total_resources": {"cru": 8, "mru": 16, disk: 200}})
        new_world.call("farms_edit", farm_id=farm_id, resource_prices=[{"currency": "EUR", "cru": core}])
    offer(new_world, new_world.north, features=FEATURES, gateway="mill.example", name_price="0.25")
    offer(new_world, new_world.south, features=FEATURES)
    new_world.call("nodes_pause", node_id=new_world.named.node_id)
    return new_world


@pytest.fixture
def grid(new_world):
    """A grid with two places, one of which gives web addresses."""
    return build(new_world)


@pytest.fixture
def send(grid, new_server):  # noqa: ARG001 - the form is about it
    """Send a form, and return the page."""

    def sent(fields, does="review", **changes):
        response = new_server("POST", "/order", data={**fields, "do": does, **changes})
        assert response.status_code == 200, response.text
        return Page(response)

    return sent


@pytest.fixture
def order(grid, send, new_server):
    """Review an order, keep it, and return it with its signed text."""

    def ordered(fields, **changes):
        review = send(fields, **changes)
        assert "Order this?" in review, review
        assert new_server("POST", "/order", data={**hidden(review.response), "do": "keep"}).status_code == 303
        made = orders(grid)[-1]
        return made, json.loads(made.json)

    return ordered


def wrong(page):
    """The ids of the fields that have an error."""
    return [mark["id"].removeprefix("wrong-") for _, mark in page.elements if mark.get("id", "").startswith("wrong-")]
