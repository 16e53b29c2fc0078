"""Lists over the wire are as complete as in the process, however small the server's pages are."""

import json
import runpy
import sys
from types import SimpleNamespace

import pytest
import redis

from workloadmanager.schema import to_json
from workloadmanager.server import Gedis, Limits

from .conftest import ServedWorld

PAGES = {
    "three of anything": Limits(maximum_page=3),
    "one reservation": Limits(maximum_page_bytes=1),
    "two reservations": Limits(maximum_page_bytes=2000),
}
QUICK = "three of anything"  # the other page sizes repeat its sweep
CAIRO = {"city": "Cairo", "country": "EG"}


@pytest.fixture(
    scope="module", params=[QUICK, *(pytest.param(each, marks=pytest.mark.sweep) for each in PAGES if each != QUICK)]
)
def world(request):
    """A world with more of everything than its server gives at a time; half of the farms and nodes are in Cairo."""
    shared = ServedWorld({"gedis": Gedis(listen="tcp://127.0.0.1:0", limits=PAGES[request.param])})
    for _ in range(8):
        reservation = shared.deployed(workloads=2)
    shared.clock.now += 1
    shared.sign(reservation, "delete", shared.bob, shared.carol)
    for number in range(7):
        location = {"location": CAIRO} if number % 2 else {}
        farm = {"name": f"farm {number}", "threebot_id": 1, "wallet_addresses": ["x" * 200], **location}
        farm_id = shared.manager.farms_register(farm=farm).farm_id
        shared.manager.nodes_add(node={"node_id": f"ñode-{number}", "farm_id": farm_id - number % 4, **location})
    yield shared
    shared.manager.stop()


LIMITS = [{}, *({"limit": limit} for limit in (0, 2, 3, 5, "5", 100, 2147483647))]
LOCATIONS = [{"city": "cairo"}, {"country": "eg", "limit": 3}, {"country": "be"}]
LISTS = {
    "reservation_list": [
        *LIMITS,
        {"cursor": 4},
        {"cursor": 4, "limit": 4},
        {"cursor": "6"},
        {"cursor": 9},
        {"state": "deploy"},
        {"state": ["create", "delete"]},
        {"customer_tid": 1, "cursor": 2},
        {"epoch": 1_800_000_001},
        {"epoch": 1_799_999_999, "limit": 7},
        {"order": "newest"},
        {"order": "newest", "cursor": 6, "limit": 4},
    ],
    "workloads_list": [
        *({**each, **whose} for each in LIMITS for whose in ({}, {"node_id": "north"}, {"node_id": "south"})),
        {"node_id": "north", "cursor": 4},
        {"node_id": "north", "cursor": 4, "ends": True},
        {"limit": 5, "ends": True},
        {"node_id": "north", "cursor": 9},
        {"node_id": "north", "cursor": 2147483647},
        {"node_id": "north", "cursor": 2, "limit": 3},
        {"node_id": "north", "cursor": "3", "limit": "7"},
        {"node_id": "north", "epoch": 1_800_000_001, "cursor": 9},
    ],
    "nodes_list": [
        *LIMITS,
        *LOCATIONS,
        {"farm_id": 1},
        {"farm_id": 4, "city": "CAIRO"},
        {"farm_id": 99},
        {"cursor": "ñode-3"},
        {"cursor": "~"},
        {"cursor": "ñode", "limit": 3, "farm_id": 4},
    ],
    "farms_list": [*LIMITS, *LOCATIONS, {"cursor": 3}, {"cursor": "4", "limit": 3}, {"cursor": 99}],
    "users_list": [*LIMITS, {"cursor": 3}, {"name": "alice.3bot"}],
}


def name_node(world, arguments):
    if "node_id" not in arguments:
        return arguments
    return {**arguments, "node_id": getattr(world, arguments["node_id"]).node_id}


@pytest.mark.parametrize("call", LISTS)
def test_lists_are_complete(world, client, call):
    """With every filter, up to a limit of any size; of a poll, what waits below the cursor is there once."""

    def reply(calls, arguments):
        return to_json(getattr(calls, call)(**name_node(world, arguments)))

    assert [each for each in LISTS[call] if reply(client, each) != reply(world.manager, each)] == []


def list_ids(reply):
    """The ids of the entries of a reply, each once for each of its lists."""
    entries = reply.get("reservations", reply.get("workloads"))
    return [entry.get("id", entry.get("workload_id")) for entry in entries], len(reply.get("ends", ()))


def list_wanted_ids(world, call, arguments):
    return list_ids(json.loads(to_json(getattr(world.manager, call)(**arguments))))


@pytest.mark.parametrize("call", ["reservation_list", "workloads_list"])
def test_a_plain_redis_client_is_told_if_its_list_has_ended_early_and_never_if_it_is_whole(world, call):
    with redis.Redis.from_url(world.address.replace("tcp:", "redis:"), protocol=2) as connection:
        for each in LISTS[call]:
            arguments = name_node(world, each)
            reply = json.loads(connection.execute_command(f"default.workload_manager.{call}", json.dumps(arguments)))
            if reply.get("more"):
                assert list_ids(reply) != list_wanted_ids(world, call, arguments | {"limit": 0}), each
            else:
                assert list_ids(reply) == list_wanted_ids(world, call, arguments), each


@pytest.mark.parametrize("call", ["reservation_list", "workloads_list"])
def test_the_actor_for_a_3bot_returns_all_pages(world, call, repository, monkeypatch):
    """It gets the few names of js-sdk that it imports. ``make threebot`` runs it in a real 3Bot."""
    errors = SimpleNamespace(Value=ValueError, NotFound=LookupError, Permission=PermissionError, Runtime=RuntimeError)
    j = SimpleNamespace(exceptions=errors, servers=SimpleNamespace(threebot=None))
    for module in ("jumpscale.loader", "jumpscale.servers.gedis.baseactor"):
        monkeypatch.setitem(sys.modules, module, SimpleNamespace(j=j, BaseActor=object))
    monkeypatch.setenv("WORKLOADMANAGER_THREEBOT", world.address)
    actor = runpy.run_path(str(repository / "threebot/js-sdk/workloads/actors/workload_manager.py"))["Actor"]()
    for each in LISTS[call]:
        arguments = name_node(world, each)
        reply = getattr(actor, call)(**arguments)
        assert (list_ids(reply), "more" in reply) == (list_wanted_ids(world, call, arguments), False), each


def test_workloads_stay_in_the_order_in_which_a_node_starts_them(world, client):
    """Also those that it has started, which later pages do not repeat."""
    order = world.bring("deploy", world.every_kind())
    world.report(f"{order.id}-3", world.north)
    polled = client.workloads_list(node_id=world.north.node_id, cursor=order.id).workloads
    found = [str(each.type) for each in polled if each.content["reservation_id"] == order.id]
    assert found == ["network", "volume", "container"]


def test_a_farm_on_the_last_page_is_found_by_its_name(world, client):
    """So that it is not written over."""
    known = world.manager.directory.list_farms()[-1]
    assert client.directory.add_farm(name=known.name.upper(), farmer_tid=1).id == known.id
