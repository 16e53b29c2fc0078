"""Names in the place of ids, in every path and query that takes a user, a farm or a node."""

import re

import pytest

from workloadmanager.engine import NAMED
from workloadmanager.server.http._table import TABLE

from .conftest import SECRET

API = "/api/v2"
OPERATOR = {"authorization": f"Bearer {SECRET}"}


@pytest.fixture(scope="module")
def world(world):
    """In it, north has a name."""
    world.manager.nodes_edit(node_id=world.north.node_id, name="Nordlys")
    return world


def test_names_are_read_where_ids_are(ask, world):
    one = world.bring("deploy")
    north, begins = world.north.node_id, world.north.node_id[:6]
    assert ask("GET", f"{API}/nodes/nordlys").json()["node_id"] == north
    assert ask("GET", f"{API}/nodes/{begins}").json()["node_id"] == north
    assert ask("GET", f"{API}/nodes/nordlys/id").json() == {"node_id": north, "name": "Nordlys"}
    assert ask("GET", f"{API}/farms/north%20farm").json()["id"] == 1
    assert ask("GET", f"{API}/users/alice.3bot").json()["id"] == 1
    assert ask("GET", f"{API}/users/alice.3bot/counter").json() == {"counter": 0}
    assert [each["node_id"] for each in ask("GET", f"{API}/nodes?farm=north%20farm").json()["items"]] == [north]
    found = ask("GET", f"{API}/reservations?customer=alice.3bot&node=nordlys&order=newest&limit=1").json()["items"]
    assert [each["id"] for each in found] == [one.id]
    (work,) = ask("GET", f"{API}/nodes/nordlys/workloads?cursor={one.id}").json()["items"]
    result = f"{API}/workloads/{work['workload_id']}/results/nordlys"
    assert ask("PUT", result, json=world.north.result()).json() == {"next_action": "deploy"}


def test_a_name_can_have_a_slash(ask, world):
    """It is sent as %2F. The dashboard links to such nodes in the same way."""
    rack = world.machine("valley/1", world.frank, node_id="rack/1")
    assert ask("GET", f"{API}/farms/valley%2F1%20farm").json()["threebot_id"] == world.frank.tid
    assert ask("GET", f"{API}/nodes/rack%2f1").json()["node_id"] == rack.node_id
    world.bring("deploy", world.order(volumes=[{"workload_id": 1, "node_id": rack.node_id, "size": 1}]))
    work = ask("GET", f"{API}/nodes/rack%2F1/workloads?limit=1").json()
    assert (len(work["items"]), work["next"]) == (1, None)
    assert 'href="/nodes/rack%2F1"' in ask("GET", "/nodes").text
    assert ask("GET", "/nodes/rack%2F1").status_code == 200
    assert ask("GET", f"{API}/nodes/rack/1").status_code == 404


def test_what_is_not_there_is_not_found(ask):
    """The place in the request is named."""
    for parameter, paths in {
        "node_id": ("nodes/nobody", "nodes/nobody/workloads", f"nodes/{'5' * 43}/workloads"),
        "farm_id": ("farms/nowhere", "farms/77"),
        "tid": ("users/nobody", "users/77/counter"),
        "customer": ("reservations?customer=nobody", "reservations?customer=77"),
        "node": ("reservations?node=nobody",),
        "farm": ("nodes?farm=nowhere", "nodes?farm=-1"),
    }.items():
        for path in paths:
            reply = ask("GET", f"{API}/{path}")
            assert (reply.status_code, reply.json()["kind"]) == (404, "not_found")
            assert [each["parameter"] for each in reply.json()["errors"]] == [parameter]


@pytest.mark.parametrize(
    ("path", "body"),
    [
        ("users/{}", {"json": "{}", "counter": 1, "signature": "00" * 64}),
        ("reservations/1/signatures/provision/{}", {"signature": "00" * 64}),
        ("workloads/1-1/results/{}", {"state": "ok", "signature": "00" * 64}),
    ],
)
def test_strangers_do_not_learn_who_is_there(ask, path, body):
    """They may send what is signed, with ids."""
    method = "PATCH" if path.startswith("users") else "PUT"
    for there, nowhere in (("alice.3bot", "nobody.3bot"), ("nordlys", "nebulae")):
        known, unknown = (
            ask(method, f"{API}/{path.format(each)}", json=body, at="http://10.0.0.1:8443") for each in (there, nowhere)
        )
        assert known.status_code == unknown.status_code >= 400
        assert known.text.replace(there, "…") == unknown.text.replace(nowhere, "…")


def test_things_are_corrected_by_their_names(ask, world):
    """Bodies have ids: what they say may be signed."""
    world.manager.directory.add_node(node_id="moving node", farm_id=1, name="wanderer")
    moved = ask("PATCH", f"{API}/nodes/wanderer", json={"farm_id": 2, "name": "rover"}, headers=OPERATOR)
    assert (moved.status_code, moved.json()["farm_id"]) == (200, 2)
    refused = ask("PATCH", f"{API}/nodes/rover", json={"farm_id": "north farm"}, headers=OPERATOR)
    assert (refused.status_code, refused.json()["errors"][0]["pointer"]) == (400, "/farm_id")
    assert ask("DELETE", f"{API}/nodes/rover", headers=OPERATOR).json()["node_id"] == "moving node"
    assert ask("GET", f"{API}/nodes/rover").status_code == 404
    edited = ask("PATCH", f"{API}/users/carol.3bot", json={"json": {"description": "signs"}}, headers=OPERATOR)
    assert (edited.json()["name"], edited.json()["description"]) == ("carol.3bot", "signs")


def test_the_description_says_where_names_may_be(ask):
    """In every path and query with one of these arguments."""
    paths = ask("GET", "/openapi.json").json()["paths"]
    for endpoint in TABLE:
        parameters = paths[API + endpoint.path][endpoint.method.lower()]["parameters"]
        by_name = {each["name"]: each for each in parameters}
        in_path = {name: name for name in re.findall(r"\{(\w+)\}", endpoint.path)}
        for name, argument in {**in_path, **endpoint.query}.items():
            if argument in NAMED:
                assert by_name[name]["schema"] == {"type": "string"}
                assert "name" in by_name[name]["description"]
