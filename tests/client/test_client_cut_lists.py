"""No call cuts a list without saying so, through any interface."""

import json

import httpx
import pytest
import redis
from support.money import deposit, disks, set_prices

from workloadmanager.client._calls import REGISTRY, command_of
from workloadmanager.engine import call_of, schemas_of
from workloadmanager.host.own_calls import ALL_CALLS
from workloadmanager.schema import to_dict
from workloadmanager.server import Gedis, Limits

from .conftest import ServedWorld

LIMITED = {
    "reservation_list": ("reservations", "reservations", {}),
    "workloads_list": ("workloads", None, {}),
    "reservations_attention": ("actors", "attention", {}),
    "farms_list": ("farms", "farms", {}),
    "farms_earnings": ("payments", "farms/1/earnings", {"farm_id": 1}),
    "balances_list": ("balances", "balances", {}),
    "nodes_list": ("nodes", "nodes", {}),
    "nodes_find": ("nodes", "room", {}),
    "users_list": ("users", "users", {}),
}
"""The calls with a ``limit``: their list, their HTTP route, and their other arguments."""
QUEUES = {"tools_poll"}
"""Its entries leave when they are answered; the tests of logs show its ``more``."""
WHOLE = {
    *(f"sign_{purpose}" for purpose in ("customer", "provision", "farmer", "delete", "decline", "renew", "deposit")),
    *("sign_extend", "sign_extend_paid", "sign_change", "sign_change_paid", "reservation_revisions"),
    *("networks_taken", "reservation_keys", "recovery_report", "recovery_get", "farms_accept", "farms_terms"),
    *("users_get_notifications", "users_set_notifications"),
}
"""These return all entries of one document, which has a limit of its own."""


@pytest.fixture(scope="module")
def world():
    """It has more than three of everything, and its server gives two at a time."""
    gedis = Gedis(listen="tcp://127.0.0.1:0", limits=Limits(maximum_page=2, maximum_page_bytes=600))
    with ServedWorld({"gedis": gedis, "http": "127.0.0.1:0"}) as shared:
        set_prices(shared)
        for number in range(4):
            shared.machine(f"node {number}", shared.frank)
            shared.bring("deploy", disks(shared, {shared.north: 1}))
        for customer in (shared.bob, shared.carol, shared.dave, shared.grace):
            deposit(shared, "10", customer=customer)
            shared.register(customer_tid=customer.tid)
        yield shared


@pytest.fixture(autouse=True)
def _small_maxima(monkeypatch):
    monkeypatch.setattr("workloadmanager.directory.calls.balances._MAX_PAGE_SIZE", 3)
    monkeypatch.setattr("workloadmanager.directory.calls.users._MAX_PAGE_SIZE", 3)
    monkeypatch.setattr("workloadmanager.engine.calls.reservations_attention._MAX_LISTED", 3)


@pytest.fixture(scope="module")
def interfaces(world):
    """The ways to make a call that do not fetch further pages, each with a reply as plain data."""
    with (
        redis.Redis.from_url(world.address.replace("tcp:", "redis:"), protocol=2) as connection,
        httpx.Client(base_url=f"{world.manager.addresses[1]}/api/v2/", trust_env=False) as http,
    ):

        def get(call, arguments):
            query = {"limit": arguments["limit"]} if "limit" in arguments else {}
            reply = http.get(LIMITED[call][1], params=query)
            if query and reply.status_code == 400 and reply.json()["detail"].startswith("limit: "):
                reply = http.get(LIMITED[call][1])  # a refusal cuts nothing
            return reply.raise_for_status().json()

        yield {
            "redis": lambda call, arguments: json.loads(
                connection.execute_command(command_of(call), json.dumps(arguments))
            ),
            "post": lambda call, arguments: http.post(f"calls/{call}", json=arguments).raise_for_status().json(),
            "get": get,
        }


def test_each_call_that_returns_a_list_is_known_here():
    schemas = {name: schemas_of(call_of(actor), REGISTRY) for name, actor in ALL_CALLS.items()}
    replies = {name: each.output for name, each in schemas.items() if each.output.url.endswith(".out")}
    listing = {name for name, reply in replies.items() if any(each.kind.name[0] == "L" for each in reply.properties)}
    assert listing == LIMITED.keys() | QUEUES | WHOLE
    assert {name for name, each in schemas.items() if "limit" in each.input.type.__struct_fields__} == set(LIMITED)
    assert all("more" in replies[name].type.__struct_fields__ for name in QUEUES)


@pytest.mark.parametrize("limit", [{}, {"limit": 0}, {"limit": 4}, {"limit": 1000}], ids=str)
@pytest.mark.parametrize("call", LIMITED)
def test_a_list_has_all_that_was_asked_for_or_says_that_there_is_more(world, client, interfaces, call, limit):
    field, route, arguments = LIMITED[call]
    stored = len(getattr(world.call(call, **arguments, limit=10**6), field))
    assert stored >= 4
    wanted = min(limit.get("limit") or stored, stored)
    for manager in (world.manager, client):
        reply = to_dict(getattr(manager, call)(**arguments | limit))
        assert len(reply[field]) == wanted or (call == "reservations_attention" and reply["more"])
    for name, ask in interfaces.items():
        if route or name != "get":
            reply = ask(call, arguments | limit)
            assert len(reply.get("items") or reply[field]) == wanted or reply.get("more") or reply.get("next"), name


def test_the_first_page_of_earnings_has_all_deposits(world):
    assert len(world.manager.farms_earnings(farm_id=1, limit=1).deposits) == 4


def test_an_entry_of_the_overview_says_that_it_leaves_reservations_out(world):
    (entry,) = world.manager.reservations_attention(who=world.north.node_id).actors
    assert (len(entry.reservations), entry.number, entry.more) == (3, 4, True)
