"""A poll with ``wait`` is answered as soon as its node has work: in the process, over both protocols, on each store."""

import asyncio
import http.client
import json
import logging
import resource
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import pytest
from support.revisions import App
from support.steps.long_polls import SOON, start_poll, waiting
from support.waiting import until
from support.world import NOW, World, node

from workloadmanager.client import connect as connect_client
from workloadmanager.engine.runtime._waiting import WaitingRequest
from workloadmanager.errors import InputError
from workloadmanager.server import Gedis, Limits

from .hosting import PING, TCP, command

POLL = "tfgrid.workloads.workload_manager.workloads_list"
SERVED = {"gedis": TCP, "http": "127.0.0.1:0"}


def polls_of(world):
    """How many polls the actor has handled."""
    return sum(world.manager._runtime.context.meters.of("workloads_list").handled.counts)


@contextmanager
def open_http(world, machine, path=""):
    """Send a poll over HTTP, and yield its connection when it waits."""
    connection = http.client.HTTPConnection(world.manager.addresses[1].removeprefix("http://"), timeout=SOON)
    if path:
        body = json.dumps({"node_id": machine.node_id, "wait": 60})
        connection.request("POST", f"/api/v2{path}", body, {"content-type": "application/json"})
    else:
        connection.request("GET", f"/api/v2/nodes/{machine.node_id}/workloads?wait=60&limit=1")
    with closing(connection):
        until(lambda: waiting(world), timeout=SOON)
        yield connection


@pytest.fixture
def served():
    with World(SERVED) as world:
        yield world


def test_a_poll_is_answered_by_the_last_signature_and_other_nodes_go_on_waiting(new_world):
    reservation = new_world.bring("pay")
    north, south = start_poll(new_world, new_world.north, ends=True), start_poll(new_world, new_world.south)
    new_world.bring("sign")  # a change on its node that is no work
    new_world.sign(reservation, "farmer", new_world.frank)
    reply = north.get(timeout=SOON)
    assert [each.workload_id for each in reply.workloads] == [f"{reservation.id}-1"]
    assert reply.ends == [NOW + 3600]
    assert waiting(new_world) == 1
    new_world.manager.stop()
    assert south.get(timeout=SOON).workloads == []
    assert "waiting polls" not in [each.name for each in threading.enumerate()]


def test_a_revision_and_a_deletion_reach_a_node_that_waits_past_their_reservation(new_world):
    app = App(new_world)
    poll = start_poll(new_world, new_world.north, cursor=app.id + 1)
    app.change(app.edited(4, flist="docker://registry.example/web:2"))
    assert [each.workload_id for each in poll.get(timeout=SOON).workloads] == [f"{app.id}-4"]
    app.work()
    poll = start_poll(new_world, new_world.north, cursor=app.id + 1)
    new_world.clock.now += 31 * 86400
    new_world.call("reservation_list")
    assert [each.to_delete for each in poll.get(timeout=SOON).workloads] == [True] * 4


def test_a_node_that_has_work_does_not_wait(new_world):
    new_world.bring("deploy")
    assert len(start_poll(new_world, new_world.north).get(timeout=0).workloads) == 1


def test_no_work_is_missed_that_comes_while_a_poll_begins(new_world):
    actor = new_world.manager.actors["workloads_list"]
    start_poll(new_world, new_world.south)
    for _ in range(20):
        reservation = new_world.bring("pay")
        signature = new_world.frank.sign(reservation, "farmer")
        signing = {"reservation_id": reservation.id, "tid": new_world.frank.tid, "signature": signature}
        new_world.manager.actors["sign_farmer"].tell(signing)
        assert actor.ask(
            {"node_id": new_world.north.node_id, "cursor": reservation.id, "wait": 60}, timeout=SOON
        ).workloads
        new_world.report(f"{reservation.id}-1", new_world.north)


@pytest.mark.parametrize(
    "arguments", [{"wait": -1}, {"wait": 60.5}, {"wait": "soon"}, {"wait": float("nan")}, {"wait": 1, "node_id": ""}]
)
def test_a_wait_that_is_not_possible_is_refused_at_once(world, arguments):
    error = world.refused("workloads_list", **{"node_id": world.north.node_id, **arguments})
    assert (type(error), error.path) == (InputError, "wait")


def test_a_wait_is_no_timeout_and_no_slow_call(caplog):
    with World({**SERVED, "timeout": 0.9}) as world, ThreadPoolExecutor() as pool:
        poll = {"node_id": world.north.node_id, "wait": 2.1}  # the server checks its timeouts once a second
        with connect_client(world.manager.addresses[0], timeout=0.9) as client, caplog.at_level(logging.WARNING):
            ways = [world.manager.workloads_list, client.workloads_list]
            ways.append(lambda **given: asyncio.run(world.manager.acall("workloads_list", **given)))
            answers = [pool.submit(way, **poll) for way in ways]
            assert [each.result(SOON).workloads for each in answers] == [[]] * 3
        meter = world.manager._runtime.context.meters.of("workloads_list")
        assert (polls_of(world), sum(meter.stored.counts), caplog.messages) == (3, 0, [])


def test_the_client_waits_for_the_first_page_only(served):
    reservation = served.bring("pay")
    with connect_client(served.manager.addresses[0]) as client, ThreadPoolExecutor() as pool:
        answer = pool.submit(client.workloads_list, node_id=served.north.node_id, wait=60)
        until(lambda: waiting(served), timeout=SOON)
        served.sign(reservation, "farmer", served.frank)
        assert len(answer.result(SOON).workloads) == 1
        served.report(f"{reservation.id}-1", served.north)  # the second page is empty from now on
        assert (
            len(pool.submit(client.workloads_list, node_id=served.north.node_id, wait=60).result(SOON).workloads) == 1
        )


@pytest.mark.parametrize("path", ["", "/calls/workloads_list"])
def test_a_poll_over_http_waits_for_work(served, path):
    reservation = served.bring("pay")
    with open_http(served, served.north, path) as connection:
        served.sign(reservation, "farmer", served.frank)
        reply = json.load(connection.getresponse())
    assert [each["workload_id"] for each in reply["workloads" if path else "items"]] == [f"{reservation.id}-1"]


def test_the_next_page_over_http_does_not_wait(served):
    for reservation in (served.bring("deploy"), served.bring("deploy")):
        served.report(f"{reservation.id}-1", served.north)
    with closing(http.client.HTTPConnection(served.manager.addresses[1][7:], timeout=SOON)) as connection:
        connection.request("GET", f"/api/v2/nodes/{served.north.node_id}/workloads?wait=60&limit=1")
        following = json.load(connection.getresponse())["next"]
        assert following.endswith("?limit=1&cursor=2")
        connection.request("GET", f"{following}&wait=60")
        assert json.load(connection.getresponse())["next"] is None


def test_a_poll_ends_with_its_connection(served, connect):
    client = connect(served.manager)
    client.send(command(POLL, json.dumps({"node_id": "node-1", "wait": 60})) * 3)
    until(lambda: waiting(served), timeout=SOON)
    assert polls_of(served) <= 1  # a connection has one at a time
    client.close()
    until(lambda: not served.manager._runtime.server().connections and not waiting(served), timeout=SOON)
    with open_http(served, served.north):
        pass
    until(lambda: not waiting(served), timeout=SOON)


def test_a_poll_whose_client_has_gone_already_does_not_wait(new_world):
    request = WaitingRequest({"wait": 60}, node(new_world.north))
    request.end()
    assert new_world.manager.actors["workloads_list"].ask(request, timeout=SOON).workloads == []


def test_a_server_that_stops_answers_the_polls_that_wait(served, connect, log):
    with open_http(served, served.north) as connection, ThreadPoolExecutor() as pool:
        client = connect(served.manager)
        client.send(command(POLL, json.dumps({"node_id": "node-1", "wait": 60})))
        until(lambda: waiting(served) == 2, timeout=SOON)
        stopped = pool.submit(served.manager.stop)
        assert json.loads(client.reply()) == {"workloads": []}
        client.close()
        assert json.load(connection.getresponse()) == {"items": [], "next": None}
        stopped.result(SOON)
    assert max(log.levels.values()) < logging.WARNING


ELSEWHERE = """
import sys, workloadmanager
with workloadmanager.start(sys.argv[1], clock=lambda: int(sys.argv[2]), packages=None) as manager:
    manager.sign_farmer(reservation_id=int(sys.argv[3]), tid=int(sys.argv[4]), signature=sys.argv[5])
"""


@pytest.mark.process
@pytest.mark.parametrize("kind", ["lmdb", pytest.param("postgres", marks=pytest.mark.process)])
def test_a_signature_in_another_process_answers_a_poll(kind, tmp_path, request):
    store_path = str(tmp_path / "store") if kind == "lmdb" else request.getfixturevalue("new_database")()
    with World(path=store_path) as world:
        reservation = world.bring("pay")
        poll = start_poll(world, world.north)
        arguments = store_path, NOW, reservation.id, world.frank.tid, world.frank.sign(reservation, "farmer")
        subprocess.run([sys.executable, "-c", ELSEWHERE, *map(str, arguments)], check=True, timeout=60)
        assert len(poll.get(timeout=SOON).workloads) == 1


def test_a_change_costs_no_look_at_the_nodes_that_it_does_not_touch(new_world, monkeypatch):
    reservation, actor = new_world.bring("pay"), new_world.manager.actors["workloads_list"]
    for number in range(200):
        actor.tell({"node_id": f"idle-{number}", "wait": 60})
    for _ in range(2):  # after the first answer, the thread has caught up with all before it
        poll, asked = start_poll(new_world, new_world.north, cursor=reservation.id), []
        has_work = type(new_world.manager.store).has_work

        def noted(store, node_id, *arguments, asked=asked, has_work=has_work, **named):
            asked.append(node_id)
            return has_work(store, node_id, *arguments, **named)

        monkeypatch.setattr(type(new_world.manager.store), "has_work", noted)
        new_world.sign(reservation, "farmer", new_world.frank)
        assert poll.get(timeout=SOON).workloads
        seen = set(asked)
        new_world.report(f"{reservation.id}-1", new_world.north)
        reservation = new_world.bring("pay")
    assert seen == {new_world.north.node_id}


def test_a_server_raises_the_limit_of_open_files_for_ten_thousand_nodes(connect):
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, before[1]))
    try:
        with World({"gedis": TCP}) as world:
            assert connect(world.manager).ask(PING) == b"PONG"
            assert resource.getrlimit(resource.RLIMIT_NOFILE)[0] >= min(before[1], 11_000)
        with World({"gedis": Gedis(listen=TCP, limits=Limits(maximum_connections=2**31))}) as world:
            assert world.manager._runtime.server().max_connections < before[1]  # the store can still open files
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, before)
