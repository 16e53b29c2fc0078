"""The options of containers: how they are registered and stored, and who gets them."""

import json

import msgspec
import pytest
from support.option_orders import APP, DB, VOLUME, offer, order
from support.world import World, node, user

from workloadmanager import rules
from workloadmanager.errors import Conflict

NAMED = [
    {"workload_id": DB, "name": "db", "aliases": ["postgres"], "command": ["-c", "max_connections=50"]},
    {"workload_id": APP, "name": "app", "depends_on": {"db": "service_healthy"}, "files": {"/a": {"content": "aGk="}}},
    {"workload_id": VOLUME, "name": "data"},
]


@pytest.fixture(scope="module")
def world():
    with World() as shared:
        offer(shared, shared.north)
        offer(shared, shared.south)
        yield shared


def contents(world, reservation, machine=None):
    return {each.content["workload_id"]: each.content for each in world.polled(machine or world.north, reservation)}


def problems_of(world, **reservation):
    refusal = world.refused("reservation_register", reservation={"customer_tid": world.alice.tid, **reservation})
    return [problem.path for problem in refusal.problems]


def test_options_in_the_data_become_part_of_the_signed_text(world):
    reservation = world.register(order(world, NAMED))
    assert json.loads(reservation.json)["options"] == NAMED
    assert rules.options_of(reservation.json)[1].files == {"/a": rules.EmbeddedFile(b"hi")}


def test_options_can_be_given_as_objects(world):
    options = [
        rules.WorkloadOptions(DB, "db", files={"/a": rules.EmbeddedFile(b"\xff")}, healthcheck=rules.Healthcheck())
    ]
    assert list(rules.options_of(world.register(order(world, options)).json)) == options


def test_null_means_the_default(world):
    options = [{"workload_id": DB, "name": None, "healthcheck": {"test": None, "retries": 3}}]
    (read,) = rules.options_of(world.register_signed(order(world, options)).json)
    assert read == rules.WorkloadOptions(DB, healthcheck=rules.Healthcheck(retries=3))


@pytest.mark.parametrize("options", [None, []])
def test_no_options_leave_no_trace(world, options):
    reservation = world.bring("deploy", order(world, options))
    assert "options" not in json.loads(reservation.json)
    assert not {"options", "hosts"} & contents(world, reservation)[DB].keys()


def test_a_node_gets_the_options_of_each_workload_and_the_names_in_its_networks(world):
    reservation = world.bring("deploy", order(world, NAMED))
    found = contents(world, reservation)
    assert [found[each["workload_id"]]["options"] for each in NAMED] == NAMED
    assert found[DB]["hosts"] == found[APP]["hosts"] == {"10.1.1.2": ["db", "postgres"], "10.1.1.3": ["app"]}
    assert world.call("workload_get", gwid=f"{reservation.id}-{APP}", caller=node(world.north)).content == found[APP]


def test_names_reach_other_nodes_but_not_other_networks(world):
    data = order(world, [{"workload_id": DB, "name": "db"}, {"workload_id": 6, "name": "apart"}])
    app, network = data["containers"][1], data["networks"][0]
    app["node_id"], app["network_connection"][0]["ipaddress"] = world.south.node_id, "10.1.2.3"
    end = {"node_id": world.north.node_id, "iprange": "10.2.1.0/24", "wireguard_listen_port": 60000}
    data["networks"].append(
        {**network, "workload_id": 5, "name": "b", "iprange": "10.2.0.0/16", "network_resources": [end]}
    )
    connection = {"network_id": "b", "ipaddress": "10.2.1.2"}
    data["containers"].append({**app, "workload_id": 6, "node_id": end["node_id"], "network_connection": [connection]})
    reservation = world.bring("deploy", data)
    assert contents(world, reservation, world.south)[APP]["hosts"] == {"10.1.1.2": ["db"]}
    assert contents(world, reservation)[6]["hosts"] == {"10.2.1.2": ["apart"]}


def test_the_status_has_the_names(world):
    status = world.status(world.register(order(world, NAMED)))
    assert [each.name for each in status.workloads] == ["db", "app", "data", "", ""]


def test_only_parties_and_the_node_see_options(world):
    reservation = world.bring("deploy", order(world, NAMED))
    calls = {
        "reservation_get": {"reservation_id": reservation.id, "status": True, "history": True},
        "reservation_list": {"cursor": reservation.id, "status": True},
        "workloads_list": {"node_id": world.north.node_id, "cursor": reservation.id},
        "workload_get": {"gwid": f"{reservation.id}-{DB}"},
    }
    for name, arguments in calls.items():
        for person, sees in ((world.bob, True), (world.frank, True), (world.mallory, False)):
            reply = msgspec.json.encode(world.call(name, caller=user(person), **arguments))
            assert (b"max_connections" in reply, b"postgres" in reply) == (sees, sees), name
    envelope = rules.without_secrets(world.call("workload_get", **calls["workload_get"]))
    assert (envelope.content["options"], envelope.content["hosts"]) == ({}, {})


@pytest.mark.parametrize("unrelated", [{"fast": True}, "none", ["a", 1], [{"colour": "red"}], 7])
def test_a_client_can_still_sign_a_field_of_its_own_that_is_called_options(world, unrelated):
    data = order(world, unrelated)
    assert rules.options_of(world.register_signed(data).json) == ()
    data = order(world, unrelated)
    assert world.register(data, json=json.dumps(data)).json == json.dumps(data)


@pytest.mark.parametrize("signed", [None, NAMED[:1]])
def test_options_beside_a_signed_text_have_to_be_those_of_the_text(world, signed):
    data = order(world, NAMED)
    text = json.dumps({**data, "options": signed})
    assert problems_of(world, data_reservation=data, json=text) == ["data_reservation.options"]


def test_a_reservation_that_was_returned_can_be_registered_with_its_options(world):
    draft = {"customer_tid": world.alice.tid, "data_reservation": order(world, NAMED)}
    checked = world.call("reservation_register", reservation=draft, dry_run=True)
    assert world.status(world.call("reservation_register", reservation=checked)).workloads[0].name == "db"


def test_an_idempotency_key_does_not_return_a_reservation_with_other_options(world):
    data = order(world, NAMED)
    first = world.register(data, idempotency_key="options")
    assert world.register(data, idempotency_key="options").id == first.id
    with pytest.raises(Conflict):
        world.register({**data, "options": NAMED[:1]}, idempotency_key="options")


def test_options_outlast_changes_and_a_restart(tmp_path):
    with World(path=str(tmp_path / "store")) as first:
        offer(first, first.north)
        reservation = first.bring("deploy", order(first, NAMED))
        first.report(f"{reservation.id}-{DB}", first.north)
    with World(path=str(tmp_path / "store")) as second:
        assert contents(second, reservation)[APP]["options"] == NAMED[1]


def test_versions_without_options_cannot_read_a_reservation_that_has_some(world):
    """They read a list, and would drop what follows the fields that they know."""
    for options, form in ((None, list), (NAMED, dict)):
        number = world.register(order(world, options)).id
        with world.manager.store.read() as reader:
            assert type(msgspec.msgpack.decode(reader.get(number).body)) is form


def test_the_extra_fields_of_a_signed_text_are_read_at_once():
    """A client's own fields with the same names are ignored."""
    prices = [{"farm": 1, "amount": "0.50", "currency": "EUR"}]
    signed = {"name": "shop", "options": [{"workload_id": 2, "name": "db"}], "prices": prices}
    extras = rules.parse_extras(json.dumps(signed | {"revision": 2, "base": "ab" * 32, "delete_data": [3]}))
    assert (extras.name, extras.options[0].name, extras.prices, extras.heading.delete_data) == (
        "shop",
        "db",
        prices,
        (3,),
    )
    assert rules.parse_extras('{"name": 7, "options": true, "publish": [1], "revision": "a"}') == rules.parse_extras("")
