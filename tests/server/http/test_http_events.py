"""What happens in the grid, as server-sent events, from a server that listens."""

import json
import subprocess
import sys
import time
from contextlib import ExitStack, contextmanager
from itertools import islice

import httpx
import pytest
from support.world import World

from workloadmanager.server import Gedis

SECRET = "user-1-0123456789-abcdef"  # noqa: S105 - of this test
DELETE = """
import sys, workloadmanager
from workloadmanager.actors import Caller, Request, Role
with workloadmanager.start(sys.argv[1], packages=None, clock=lambda: 1_800_000_000) as manager:
    manager.actors["sign_delete"].ask(Request({"reservation_id": int(sys.argv[2])}, Caller(Role.operator)))
"""


class Stream:
    """The events of one stream."""

    def __init__(self, response):
        self.lines = response.iter_lines()
        self.last = ""

    def next(self):
        """The next event with its data; what keeps the line open is left out."""
        fields = {}
        while "event" not in fields:
            fields = dict(self._fields())
            self.last = fields.get("id", self.last)
        return fields["event"], json.loads(fields["data"])

    def _fields(self):
        while line := next(self.lines):
            name, _, value = line.partition(": ")
            yield name, value


@pytest.fixture(scope="module")
def world():
    """A world that is served over HTTP."""
    gedis = Gedis(listen="tcp://127.0.0.1:0", secrets={"user:1": SECRET})
    with World({"http": "127.0.0.1:0", "gedis": gedis}) as served:
        yield served


@pytest.fixture(scope="module")
def http(world):
    """A client of it."""
    with httpx.Client(base_url=f"{world.manager.addresses[1]}/api/v2", timeout=30) as client:
        yield client


@pytest.fixture
def watch(http):
    """Opens a stream with a query and headers, for a block."""

    @contextmanager
    def open_stream(query="", **headers):
        given = {name.replace("_", "-"): value for name, value in headers.items()}
        with http.stream("GET", f"/events{query}", headers=given) as response:
            assert response.status_code == 200, response.read()
            stream = Stream(response)
            assert dict(stream._fields()).keys() == {":", "id"}  # it has begun
            yield stream

    return open_stream


def test_the_progress_of_a_workload_is_told(world, watch):
    one = world.bring("deploy")
    with watch(f"?reservation={one.id}") as stream:
        world.call("workload_progress", gwid=f"{one.id}-1", message="loading the image")
        name, event = stream.next()
        world.report(f"{one.id}-1", world.north)
        assert stream.next()[1]["call"] == "set_workload_result"
    assert (name, event["call"], event["who"]) == ("reservation", "workload_progress", world.north.node_id)
    assert (event["from"], event["to"]) == ("deploy", "deploy")


def test_who_asks_for_the_headers_alone_gets_them_and_the_end(http):
    """A stream would not end."""
    reply = http.head("/events")
    assert (reply.status_code, reply.headers["content-type"]) == (200, "text/event-stream; charset=utf-8")


def test_each_change_of_a_reservation_is_told(world, watch):
    with watch() as stream:
        one = world.register()
        world.sign(one, "customer", world.alice)
        event = {"id": one.id, "call": "reservation_register", "who": str(world.alice.tid), "from": "", "to": "create"}
        assert stream.next() == ("reservation", {**event, "at": "2027-01-15T08:00:00Z"})
        name, data = stream.next()
        assert (name, data["call"], data["from"], data["to"]) == ("reservation", "sign_customer", "create", "sign")


def test_a_node_is_told_of_its_work(world, watch):
    """How much waits for it, whenever that changes; and nothing of what is for others."""
    with watch(f"?node={world.north.node_id}") as stream:
        world.bring("pay", world.order(volumes=[{"workload_id": 1, "node_id": world.south.node_id, "size": 1}]))
        one = world.bring("deploy")
        world.report(f"{one.id}-1", world.north)
        heard = [stream.next()]
        while heard[-1] != ("work", {"node_id": world.north.node_id, "waiting": 0}):
            heard.append(stream.next())
        assert {data["id"] for name, data in heard if name == "reservation"} == {one.id}


def test_users_hear_of_reservations_alone(world, watch):
    """What waits for nodes is for these, the operator and guests."""
    with watch(authorization=f"Bearer {SECRET}") as stream:
        one = world.bring("deploy")
        world.report(f"{one.id}-1", world.north)
        heard = [stream.next()]
        while heard[-1][1].get("call") != "set_workload_result":
            heard.append(stream.next())
        assert {name for name, _ in heard} == {"reservation"}


def test_who_comes_back_misses_nothing_and_hears_nothing_twice(world, watch):
    with watch("?customer=1") as stream:
        first, second = world.register(), world.register()
        assert stream.next()[1]["id"] == first.id
        last = stream.last
        assert stream.next()[1]["id"] == second.id
    third = world.register()
    with watch("?customer=1", last_event_id=last) as stream:
        assert [stream.next()[1]["id"] for _ in range(2)] == [second.id, third.id]


def test_who_comes_back_to_another_server_reads_everything_again(http):
    with http.stream("GET", "/events", headers={"last-event-id": "0000-5"}) as response:
        assert Stream(response).next() == ("refresh", {})


def test_errors_in_a_query_are_reported_together(http):
    reply = http.get("/events?reservatoin=1&reservation=x&node=a&node=b")
    assert reply.status_code == 400
    details = {each["parameter"]: each["detail"] for each in reply.json()["errors"]}
    assert [*details] == ["reservatoin", "node", "reservation"]
    assert (details["reservatoin"].endswith("'reservation'?"), details["node"]) == (True, "is given more than once")


def test_people_and_nodes_may_be_named(world, http, watch):
    """Who is not there is not watched."""
    for who in ("customer=nobody", "node=nobody", "customer=77"):
        reply = http.get(f"/events?{who}")
        assert (reply.status_code, reply.json()["kind"]) == (404, "not_found")
    with watch("?customer=BOB.3bot") as bobs, watch("?customer=1&node=node-1") as alices:
        first = world.register(world.order(volumes=[{"workload_id": 1, "node_id": "node-1", "size": 1}]))
        second = world.register(customer_tid=world.bob.tid)
        assert (alices.next()[1]["id"], bobs.next()[1]["id"]) == (first.id, second.id)


def test_one_address_has_sixteen_streams(http, watch):
    with ExitStack() as stack:
        for _ in range(16):
            stack.enter_context(watch())
        reply = http.get("/events")
        assert (reply.status_code, reply.json()["kind"]) == (503, "overloaded")
    until, status = time.monotonic() + 20, 503
    while status == 503:  # until the server has noticed that one ended
        assert time.monotonic() < until
        with http.stream("GET", "/events") as response:
            status = response.status_code


@pytest.mark.parametrize("new_world", [{"http": "127.0.0.1:0"}], indirect=True, ids=["served"])
def test_a_stop_ends_the_streams(new_world):
    with httpx.stream("GET", f"{new_world.manager.addresses[0]}/api/v2/events", timeout=30) as response:
        stream = Stream(response)
        assert dict(stream._fields()).keys() == {":", "id"}
        new_world.manager.stop()
        assert list(stream.lines) == []


@pytest.mark.process
@pytest.mark.parametrize("kind", ["folder", "database"])
def test_the_changes_of_another_process_are_told_as_its_own_are(kind, tmp_path, request):
    """Each once, and in order with its own."""
    path = str(tmp_path / "store") if kind == "folder" else request.getfixturevalue("new_database")()
    with World({"http": "127.0.0.1:0"}, path=path) as world:
        one = world.bring("deploy")
        with httpx.stream("GET", f"{world.manager.addresses[0]}/api/v2/events", timeout=30) as response:
            stream = Stream(response)
            assert dict(stream._fields()).keys() == {":", "id"}
            subprocess.run([sys.executable, "-c", DELETE, path, str(one.id)], check=True)
            world.gone(f"{one.id}-1", world.north)
            events = (data for name, data in iter(stream.next, None) if name == "reservation")
            event = [(data["id"], data["call"], data["to"]) for data in islice(events, 2)]
    assert event == [(one.id, "sign_delete", "delete"), (one.id, "workload_deleted", "deleted")]
