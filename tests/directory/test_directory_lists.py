"""Users, farms and nodes are listed by what they have, page by page, and in any size of page nothing is missed."""

import json

import pytest
from support.http_app import Server
from support.world import GUEST, World, key_of

from workloadmanager.server import Limits

KEY = key_of("everybody").public_key
CAIRO = {"city": "Cairo", "country": "EG"}
IDS = ["Node", "a", "a-1", "ab", "b", "z", "é", "ﬁ", "\U0001f600"]
"""In the order of their bytes."""


@pytest.fixture(scope="module")
def world():
    """A world with nine more of each; every other farm and node is in Cairo, and every third user has an address."""
    shared = World()
    wm = shared.manager
    for number, node_id in enumerate(IDS):
        where = {"location": CAIRO} if number % 2 else {}
        email = {"email": "A@b.org" if number else "a@B.ORG"} if number % 3 == 0 else {}
        wm.users_register(json=json.dumps({"name": f"user {number}", "pubkey": KEY, **email}))
        farm_id = wm.farms_register(farm={"name": f"farm {number}", "threebot_id": 5, **where}).farm_id
        wm.nodes_add(node={"node_id": node_id, "farm_id": min(farm_id, 5), **where})
    wm.phonebook.add(name="late", public_key=KEY, tid=40)
    yield shared
    wm.stop()


def listed(ask, kind, arguments, *, page_bytes=0):
    """The ids of one page."""
    page = getattr(ask(f"{kind}_list", arguments, GUEST, page_bytes=page_bytes), kind)
    return [one.node_id if kind == "nodes" else one.id for one in page]


LISTS = {
    "users": [
        ({"name": "", "email": "", "cursor": 0, "limit": 0}, [*range(1, 17), 40]),
        ({"name": "USER 3"}, [11]),
        ({"email": "a@B.org"}, [8, 11, 14]),
        ({"email": "a@b.org", "name": "user 3"}, [11]),
        ({"email": "a@b.org", "name": "user 4"}, []),
        ({"email": "a@b.org", "cursor": 9}, [11, 14]),
        ({"cursor": 16}, [16, 40]),
        ({"cursor": 41}, []),
    ],
    "farms": [
        ({"city": "", "country": "", "cursor": 0, "limit": 0}, [*range(1, 13)]),
        ({"city": "cairo", "country": "eg"}, [5, 7, 9, 11]),
        ({"country": "Eg", "cursor": 6, "limit": 2}, [7, 9]),
        ({"city": "cairo", "country": "be"}, []),
        ({"cursor": 2**31 - 2}, []),
    ],
    "nodes": [
        ({"farm_id": 5}, IDS[1:]),
        ({"farm_id": 5, "city": "CAIRO"}, ["a", "ab", "z", "ﬁ"]),
        ({"country": "eg", "cursor": "a"}, ["ab", "z", "ﬁ"]),
        ({"farm_id": 5, "cursor": "a-0", "limit": 2}, ["a-1", "ab"]),
        ({"farm_id": 99}, []),
        ({"cursor": "\U0001f600"}, []),
    ],
}


@pytest.mark.parametrize("kind", LISTS)
def test_what_is_asked_for_is_listed(ask, world, kind):
    """In whatever case; a cursor is the last node id, or the lowest other id that is wanted."""
    for arguments, expected in LISTS[kind]:
        assert listed(ask, kind, arguments) == expected, arguments
    holder = world.manager.phonebook if kind == "users" else world.manager.directory
    everything = holder.list() if kind == "users" else getattr(holder, f"list_{kind}")()
    assert everything == getattr(getattr(world.manager, f"{kind}_list")(), kind)


@pytest.mark.parametrize("kind", LISTS)
@pytest.mark.parametrize("size", [{"limit": 1}, {"limit": 3}, {"page_bytes": 1}, {"page_bytes": 700}], ids=str)
def test_nothing_is_missed_page_by_page(ask, kind, size):
    """A page is full by its number or its bytes, and never empty while there is more."""
    limit, page_bytes = {"limit": size.get("limit", 0)}, size.get("page_bytes", 0)
    for wanted in ({}, {"email": "a@b.org"} if kind == "users" else {"city": "cairo"}):
        seen = []
        pages, cursor = 0, {}
        while page := listed(ask, kind, {**wanted, **limit, **cursor}, page_bytes=page_bytes):
            assert len(page) <= size.get("limit", len(page))
            seen, pages = seen + page, pages + 1
            cursor = {"cursor": seen[-1] if kind == "nodes" else seen[-1] + 1}
        assert seen == listed(ask, kind, wanted)
        assert len(seen) > 2
        assert pages == len(seen) or 1 not in size.values()


def test_a_page_ends_with_the_entry_with_which_it_is_full(ask, world):
    with world.manager.store.read() as reader:
        first = len(next(iter(reader.documents("farm")))[1])
    assert [listed(ask, "farms", {}, page_bytes=size) for size in (first, first + 1)] == [[1], [1, 2]]


def test_a_page_of_a_server_has_at_most_a_thousand_users_and_says_that_there_are_more(new_world):
    """Whatever limit is asked for."""
    schema = new_world.manager.registry.get("tfgrid.phonebook.user.1")
    stored = schema.encode(schema.new(id=100, name="member", pubkey=KEY))

    def fill(store):
        for tid in range(100, 1100):
            store.put_document("user", tid, stored)

    new_world.manager.store.write(fill)
    server = Server(new_world, limits=Limits(maximum_page=5000))
    reply = server("POST", "/api/v2/calls/users_list", json={"limit": 5000}).json()
    server.stop()
    assert (len(reply["users"]), bool(reply["more"])) == (1000, True)
