"""Past a limit, a request gets a short refusal that names it. ``trials/costs`` measures what requests cost."""

import json

import hiredis
import httpx
import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.http_app import Server
from support.revisions import container
from support.wire import Wire
from support.world import GUEST, World

from workloadmanager import client
from workloadmanager.common.request_limits import check_json, check_msgpack
from workloadmanager.errors import InputError
from workloadmanager.server import Limits

TEXTS = st.text('a,[]{}"\\\x80\xdc', max_size=4)
DATA = st.recursive(
    st.none() | st.integers(0, 300) | TEXTS,
    lambda inner: st.lists(inner, max_size=17) | st.dictionaries(TEXTS, inner, max_size=3),
    max_leaves=30,
)


@pytest.fixture(scope="module")
def grid():
    with World({"gedis": "tcp://127.0.0.1:0", "http": "127.0.0.1:0"}) as world:
        yield world


@pytest.fixture(scope="module")
def http(grid):
    with httpx.Client(base_url=grid.manager.addresses[1], timeout=60) as made:
        yield made


def command(name, payload):
    return hiredis.pack_command((name, payload))


def count_values(data):
    if isinstance(data, dict):
        data = list(data.values())
    return len(data) + sum(map(count_values, data)) if isinstance(data, list) else 0


@pytest.mark.parametrize(("library", "check"), [(msgspec.json, check_json), (msgspec.msgpack, check_msgpack)])
@given(data=st.lists(DATA, min_size=1, max_size=3))
def test_values_are_counted_exactly_without_decoding_them(library, check, data):
    check(library.encode(data), count_values(data))
    with pytest.raises(InputError):
        check(library.encode(data), count_values(data) - 1)


@pytest.mark.parametrize(
    ("fields", "refusal"),
    [
        ({"customer_signature": "a" * 2049}, "customer_signature: has 2049 characters; the most is 2048"),
        ({"data_reservation": {"zdbs": [{}] * 10_001}}, "data_reservation.zdbs: has 10001 entries; the most is 10000"),
        ({"json": json.dumps({"zdbs": [{}] * 10_001})}, "json.zdbs: has 10001 entries; the most is 10000"),
        ({"json": json.dumps({"a": [[1] * 999] * 151})}, "the request has too many values; the most is 150000"),
        ({"results": json.loads("[" * 128 + "]" * 128)}, "reservation: is nested more than 128 deep"),
    ],
)
def test_a_call_past_a_limit_is_refused_with_that_limit_and_stores_nothing(grid, fields, refusal):
    assert str(grid.refused("reservation_register", caller=GUEST, reservation=fields)) == refusal


@pytest.mark.parametrize(
    ("body", "refusal"),
    [
        pytest.param("a&" * 10_000, "at most 10000 fields", id="fields"),
        pytest.param("time=" + "1" * 2049, "time: has 2049 characters; the most is 2048", id="text"),
        pytest.param("file=" + "%20" * 500_001, "at most 500000 bytes of punctuation", id="escapes"),
        pytest.param("variables=" + "%0A" * 20_001, "at most 20000 lines", id="lines"),
        pytest.param(f"command-1={'a' * 2**18}&command-2=a", "command: has 262145 characters", id="commands"),
    ],
)
def test_a_form_past_a_limit_gets_a_page_with_that_limit(http, body, refusal):
    reply = http.post("/order", content=body)
    assert (reply.status_code, reply.headers["content-type"]) == (400, "text/html; charset=utf-8")
    assert refusal in reply.text


def test_a_pasted_file_with_too_many_values_is_not_parsed_to_its_end(http):
    page = http.post("/order", data={"compose": "yes", "do": "review", "file": "x-a: [" + "a," * 4001 + "]]"})
    assert "has more than 4000 values" in page.text


def test_a_long_url_is_refused_even_if_it_arrives_in_one_piece(http):
    assert http.get("/search", params={"q": "a" * 17_000}).status_code == 414


def test_an_order_that_fills_a_document_with_the_shortest_variables_is_within_the_limits(grid):
    resource = {"node_id": grid.north.node_id, "iprange": "10.1.1.0/24", "wireguard_listen_port": 6000}
    network = {"workload_id": 1, "name": "app", "iprange": "10.1.0.0/16", "network_resources": [resource]}
    environment = {f"V{number:X}": "" for number in range(256)}
    containers = [container(grid, number, environment=environment) for number in range(2, 222)]
    data = grid.order(networks=[network], containers=containers, volumes=[])
    with client.connect(grid.manager.addresses[0]) as redis:
        reservation = {"customer_tid": grid.alice.tid, "data_reservation": data, "json": json.dumps(data)}
        assert len(msgspec.msgpack.encode(redis.reservation_register(reservation=reservation))) > 1_000_000


def test_each_boolean_parameter_of_the_description_takes_true(grid, http):
    paths = http.get("/openapi.json").json()["paths"]
    names = {"node_id": grid.north.node_id, "reservation_id": grid.register().id}
    asked = [
        f"{path.format(**names)}?{parameter['name']}=true"
        for path, methods in paths.items()
        for parameter in methods.get("get", {}).get("parameters", ())
        if parameter["schema"].get("type") == "boolean"
    ]
    assert "/api/v2/balances?entries=true" in asked
    assert [url for url in asked if "true or false" in http.get(url).text] == []


@pytest.fixture
def server(grid):
    made = Server(grid, limits=Limits(maximum_stranger_calls=2))
    yield made
    made.stop()


def test_an_address_makes_a_limited_number_of_calls_a_minute_without_a_login(grid, server):
    def post(**options):
        return server("POST", "/api/v2/deposits", json={}, **options).status_code

    closed = "http://grid.example:8443"
    assert [post(at=closed), post(at=closed), post(at=closed), post()] == [400, 400, 429, 400]
    call = command("tfgrid.workloads.workload_manager.sign_farmer", "{}")
    assert b"maximum_stranger_calls" in Wire(server.state, peer="127.0.0.1").send(call)
    assert b"is missing" in Wire(server.state).send(call)
    grid.clock.now += 60
    assert post(at=closed) == 400


def test_a_large_command_waits_for_its_turn_and_only_other_connections_overtake_it(grid, server):
    def register(description):
        reservation = {"customer_tid": grid.alice.tid, "data_reservation": grid.order(description=description)}
        return command(
            "tfgrid.workloads.workload_manager.reservation_register", json.dumps({"reservation": reservation})
        )

    server.state.large_requests.add("a long poll", lambda: None)
    patient = Wire(server.state, is_open=True)
    patient.connection.data_received(register("large " * 50_000) + register("later"))
    Wire(server.state, is_open=True).send(register("other"))
    grid.clock.now += 3
    server.state.large_requests.sweep()
    patient.send()
    stored = grid.call("reservation_list").reservations[-3:]
    assert [each.data_reservation.description[:5] for each in stored] == ["other", "large", "later"]
