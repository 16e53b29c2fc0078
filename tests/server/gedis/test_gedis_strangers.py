"""Strangers share a budget of connections, bytes and calls, and members do not notice them."""

import http.client
import json
import socket
import ssl
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from select import select

import httpx
import msgspec
import pytest
from support.waiting import until
from support.wire import Wire, make_state
from support.world import Clock, World, key_of

import workloadmanager
from workloadmanager.errors import InputError, Overloaded, Unavailable
from workloadmanager.server import Gedis, Http, Limits
from workloadmanager.server._server import Server  # private: these servers get the test's own clock
from workloadmanager.server.http import Web
from workloadmanager.signing import sign_login

from ..hosting import HOLD, PING, SECRETS, TCP, Client, Gate, command

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux has many loopback addresses")

CERTIFICATE = Path(__file__).parents[1] / "certificates" / "certificate.pem"
TLS = {"tls_certificate": CERTIFICATE, "tls_key": CERTIFICATE.with_name("key.pem")}
OPERATOR = {"authorization": f"Bearer {SECRETS['operator']}"}
MIB = 1024**2
SIGN_FARMER = "tfgrid.workloads.workload_manager.sign_farmer"
UNFINISHED_COMMAND = b"*2\r\n$4\r\nECHO\r\n$1000000\r\n"
UNFINISHED_UPLOAD = b"POST /api/v2/deposits HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n"


class Grid:
    """A closed server with both protocols, with and without TLS. A client is named by the end of its address."""

    def __init__(self, world, stack, proxies=(), **limits):
        self.seconds = Clock(1000)
        self._stack = stack
        listen = [TCP, "tls://127.0.0.1:0"]
        options = Gedis(listen=listen, closed=True, secrets=SECRETS, limits=Limits(**limits), **TLS)
        web = Http(listen=["http://127.0.0.1:0", "https://127.0.0.1:0"], proxies=proxies)
        runtime = world.manager._runtime
        state = make_state(runtime.context, runtime.calls, options, monotonic=self.seconds, http=web)
        self.server = Server(state, sweep_interval=0.005)
        self.server.web = Web(state)
        self.server.start()
        stack.callback(self.server.stop)
        self.addresses = {address.partition(":")[0]: address for address in self.server.addresses}

    def connect(self, source, scheme="tcp"):
        client = self._stack.enter_context(closing(Client(self.addresses[scheme], f"127.0.0.{source}")))
        if scheme in ("tls", "https"):
            context = ssl.create_default_context(cafile=CERTIFICATE)
            client.socket = context.wrap_socket(client.socket, server_hostname="localhost")
        return client

    def enter(self, source, scheme="tcp"):
        client = self.connect(source, scheme)
        assert client.ask(PING) == b"PONG"
        return client

    def post(self, source, body, headers=None, path="/api/v2/deposits"):
        transport = httpx.HTTPTransport(local_address=f"127.0.0.{source}")
        with httpx.Client(transport=transport, headers=headers, timeout=30) as client:
            return client.post(self.addresses["http"] + path, json=body)


@pytest.fixture(scope="module")
def world():
    with World({"gedis": TCP}) as made:
        yield made


@pytest.fixture
def new_grid(world):
    with ExitStack() as stack:
        yield lambda **options: Grid(world, stack, **options)


def read_refusal(client, scheme="tcp"):
    if scheme in ("tcp", "tls"):
        error = client.error()
        assert error["kind"] == "overloaded"
        return error["message"]
    with http.client.HTTPResponse(client.socket) as response:
        response.begin()
        assert (response.status, response.headers["retry-after"]) == (503, "2")
        return json.load(response)["detail"]


def log_in_node(client, key):
    role = f"node:{key.node_id}"
    challenge = client.call("auth.challenge", role=role)["challenge"]
    assert client.call("auth.answer", signature=sign_login(key, role=role, challenge=challenge)) == {"role": role}


@pytest.mark.parametrize("scheme", ["tcp", "tls", "http", "https"])
def test_one_address_has_a_quarter_of_the_connections_and_its_refusal_names_the_setting(new_grid, scheme):
    grid = new_grid(maximum_stranger_connections=8)
    held = [grid.enter(9), grid.enter(9, "tls")]
    limit = "one address can have 2 connections without a login (a quarter of maximum_stranger_connections)"
    assert read_refusal(grid.connect(9, scheme), scheme) == f"{limit}; try again in a moment, and log in"
    assert [client.ask(PING) for client in (*held, grid.connect(10))] == [b"PONG"] * 3


def test_a_ping_now_and_then_does_not_keep_a_connection_from_giving_way(new_grid):
    grid = new_grid(maximum_stranger_connections=4)
    old = grid.enter(9)
    grid.seconds.now += 10
    assert old.ask(PING) == b"PONG"
    grid.enter(9)
    assert "maximum_stranger_connections" in read_refusal(old)


def test_an_unfinished_handshake_counts_and_gives_way(new_grid):
    grid = new_grid(maximum_stranger_connections=4)
    with closing(Client(grid.addresses["tls"], "127.0.0.9")) as silent:
        assert "one address" in read_refusal(grid.connect(9, "tls"))
        grid.seconds.now += 10
        grid.enter(9, "tls")
        assert silent.is_closed()


def test_this_machine_and_the_address_of_a_member_get_into_a_full_budget(new_grid):
    grid = new_grid(maximum_stranger_connections=4)
    assert grid.enter(50).say("AUTH", SECRETS["operator"]) == b"OK"
    strangers = [grid.enter(source) for source in range(10, 14)]
    assert "all clients without a login can have 4 connections" in read_refusal(grid.connect(14))
    owners = [grid.enter(1), grid.enter(50)]
    assert all("maximum_stranger_connections" in read_refusal(client) for client in strangers[:2])
    grid.seconds.now += 10
    grid.enter(15)
    assert [client.ask(PING) for client in owners] == [b"PONG"] * 2


def test_a_new_address_gets_in_before_those_that_connect_again_and_again(new_grid):
    grid = new_grid(maximum_stranger_connections=8)
    strangers = [grid.enter(source) for source in 2 * [10, 11, 12, 13]]
    grid.enter(50)
    assert "all clients" in read_refusal(strangers[0])


def test_strangers_have_at_most_half_of_all_connections(new_grid):
    grid = new_grid(maximum_connections=4)
    grid.enter(9)
    grid.enter(9)
    assert "can have 2 connections" in read_refusal(grid.connect(9))


def test_admitted_nodes_do_not_count_and_a_new_key_counts_until_its_node_is_added(world, new_grid):
    grid = new_grid(maximum_stranger_connections=4)
    for _ in range(3):
        log_in_node(grid.enter(9), world.north.key)
    outsider = grid.enter(9)
    log_in_node(outsider, key_of("late"))
    assert "one address" in read_refusal(grid.connect(9))
    world.machine("late", world.frank)
    until(lambda: grid.connect(9).ask(PING) == b"PONG", "the admission")
    assert outsider.ask(PING) == b"PONG"


@pytest.mark.parametrize("scheme", ["tcp", "http"])
def test_unfinished_requests_of_one_address_cost_nobody_else_a_large_request(new_grid, scheme, caplog):
    grid = new_grid(maximum_stranger_bytes=4 * MIB, maximum_total_waiting_bytes=MIB // 2)
    clients = [grid.connect(9, scheme) for _ in range(2)]
    for client in clients:
        client.send((UNFINISHED_COMMAND if scheme == "tcp" else UNFINISHED_UPLOAD) + bytes(900_000))
    (readable,), _, _ = select([client.socket for client in clients], [], [], 30)
    refused = next(client for client in clients if client.socket is readable)
    assert "a quarter of maximum_stranger_bytes" in read_refusal(refused, scheme)
    body = {"note": "x" * 300_000}
    assert [grid.post(10, body).status_code, grid.post(9, body, OPERATOR).status_code] == [400, 400]
    assert grid.enter(10).refused(SIGN_FARMER, json.dumps(body))["kind"] == "input"
    assert [record for record in caplog.records if record.levelname == "ERROR"] == []


def test_the_memory_of_tls_counts(new_grid):
    grid = new_grid(maximum_stranger_bytes=MIB)
    grid.enter(9, "tls")
    assert "maximum_stranger_bytes" in read_refusal(grid.connect(9, "tls"))
    grid.enter(9)


@pytest.mark.parametrize("scheme", ["tcp", "tls"])
def test_replies_that_a_stranger_does_not_read_count(new_grid, scheme):
    grid = new_grid(maximum_stranger_bytes=2 * MIB)
    grid.enter(9)
    deaf = grid.enter(9, scheme)
    deaf.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 * 1024)
    with suppress(OSError):
        deaf.send(command("system.api_meta") * 20)
    until(lambda: grid.server.figures().refused == 1, "the end of the connection")


def read_until_error(client):
    while isinstance(reply := client.reply(), bytes):
        pass
    return json.loads(str(reply).partition(" ")[2])


@pytest.mark.parametrize("scheme", ["tcp", "tls"])
def test_a_reply_that_does_not_fit_is_replaced_by_the_reason_after_all_earlier_replies(new_grid, scheme):
    grid = new_grid(maximum_stranger_bytes=4 * MIB)
    grid.enter(9)
    slow = grid.enter(9, scheme)
    slow.send(command("system.api_meta") * 100)
    until(lambda: grid.server.figures().refused == 1, "the refusal")
    error = read_until_error(slow)
    assert error["kind"] == "overloaded"
    assert "a quarter of maximum_stranger_bytes" in error["message"]
    assert slow.is_closed()


def test_a_reply_takes_the_room_of_an_old_connection_unless_that_would_cut_off_another_reply(new_grid):
    grid = new_grid(maximum_stranger_bytes=4 * MIB)
    idle, first, second = (grid.enter(9) for _ in range(3))
    grid.seconds.now += 10
    first.send(command("system.api_meta") * 100)
    until(lambda: grid.server.figures().refused == 2, "the first refusals")
    second.send(command("system.api_meta") * 100)
    until(lambda: grid.server.figures().refused == 3, "the last refusal")
    assert all("maximum_stranger_bytes" in read_until_error(client)["message"] for client in (idle, first, second))


def test_the_client_does_not_repeat_the_call_of_a_package_whose_reply_did_not_fit(host):
    manager = host(gedis=Gedis(listen=TCP, closed=True, secrets=SECRETS, limits=Limits(maximum_stranger_bytes=MIB)))
    gate = Gate(manager)
    key = key_of("unknown")
    client = workloadmanager.connect(manager.addresses[0], role=f"node:{key.node_id}", key=key)
    with closing(Client(manager.addresses[0])), client, pytest.raises(Unavailable, match="maximum_stranger_bytes"):
        client.call(HOLD, word="tea", times=MIB)
    assert gate.count() == 1


def test_calls_with_the_signature_of_a_known_user_are_not_counted(world, new_grid):
    grid = new_grid(maximum_stranger_calls=2)
    order = world.bring("pay")
    signed = {"reservation_id": order.id, "tid": world.frank.tid, "signature": world.frank.sign(order, "farmer")}
    client = grid.enter(9)
    for _ in range(3):
        assert client.call(SIGN_FARMER, **signed)
        assert grid.post(9, signed, path="/api/v2/calls/sign_farmer").status_code == 200
    forged = json.dumps(signed | {"signature": world.mallory.sign(order, "farmer")})
    kinds = [client.refused(SIGN_FARMER, forged)["kind"] for _ in range(3)]
    assert kinds == ["permission", "permission", "overloaded"]


def test_the_addresses_of_one_ipv6_network_count_as_one(world):
    runtime = world.manager._runtime
    state = make_state(runtime.context, runtime.calls, Gedis(limits=Limits(maximum_stranger_calls=1)))
    peers = ("2001:db8::1", "2001:db8::2", "2001:db8:0:1::1")
    replies = [Wire(state, peer=peer).send(command(SIGN_FARMER, "{}")) for peer in peers]
    assert [b"maximum_stranger_calls" in reply for reply in replies] == [False, True, False]


@pytest.mark.sweep
@pytest.mark.parametrize("limits", [{"maximum_stranger_calls": 1}, {"maximum_stranger_connections": 4}], ids=str)
def test_the_client_waits_for_the_budget_as_long_as_its_timeout_allows(new_grid, limits):
    grid = new_grid(**limits)
    grid.enter(1).refused(SIGN_FARMER, "{}")

    def call(**options):
        with workloadmanager.connect(grid.addresses["tcp"], **options) as client:
            client.call(SIGN_FARMER)

    with ThreadPoolExecutor(1) as pool:
        patient = pool.submit(call, attempts=2)
        with pytest.raises(Overloaded, match=next(iter(limits))):
            call(timeout=3)
        assert not patient.done()
        grid.seconds.now += 60
        assert "is missing" in str(patient.exception(30))


@pytest.mark.parametrize(("source", "proxies", "status"), [(1, (), 400), (9, "127.0.0.9", 400), (9, (), 429)])
def test_clients_are_counted_apart_behind_a_proxy_that_is_named_or_on_this_machine(new_grid, source, proxies, status):
    grid = new_grid(maximum_stranger_calls=1, proxies=proxies)
    visitors = ("198.51.100.1", "198.51.100.7, 198.51.100.1", "198.51.100.2")
    assert [grid.post(source, {}, {"x-forwarded-for": each}).status_code for each in visitors] == [400, 429, status]


def test_the_operator_is_told_of_a_proxy_that_she_has_not_named_and_its_prefix_is_ignored(host, log):
    manager = host(http=Http(listen="127.0.0.1:0", proxies="127.0.0.9"))
    headers = {"x-forwarded-for": "198.51.100.1", "x-forwarded-prefix": "/elsewhere", "accept": "text/html"}
    page = httpx.get(f"{manager.addresses[0]}/login", headers=headers, timeout=30).text
    assert ('href="/' in page, "/elsewhere" in page) == (True, False)
    (check,) = [check for check in manager.health().checks if check.name == "proxy"]
    assert check.next == 'if it is your proxy, add "127.0.0.1" to proxies in [web]'
    assert log.wait_for(check.sentence)


def test_the_values_of_another_package_s_call_are_limited_only_for_a_key_that_nobody_has_admitted(host):
    manager = host(gedis=Gedis(listen=TCP, closed=True, secrets=SECRETS), http="127.0.0.1:0")
    address, url = manager.addresses
    many = {"word": "tea", "times": [1] * 160_000}
    with workloadmanager.connect(address, secret=SECRETS["operator"]) as client, pytest.raises(InputError) as refusal:
        client.call(HOLD, **many)
    assert [problem.path for problem in refusal.value.problems] == ["times"]  # the call itself has read them
    response = httpx.post(f"{url}/api/v2/calls/hold", json=many, headers=OPERATOR, timeout=30)
    assert response.json()["errors"][0]["path"] == "times"
    with closing(Client(address)) as outsider:
        log_in_node(outsider, key_of("unknown"))
        assert "too many values" in outsider.refused(HOLD, json.dumps(many))["message"]


@pytest.mark.parametrize("is_embedded", [False, True])
@pytest.mark.parametrize("way", ["json", "msgpack", "http"])
def test_only_its_size_limits_the_data_of_a_result(world, new_grid, way, is_embedded):
    grid = new_grid()
    data = {"samples": [1] * 160_000}
    text = msgspec.json.encode(data).decode()
    order = world.bring("deploy")
    result = world.north.result(data_json=text) | {"data_json": data if is_embedded else text}
    report = {"global_workload_id": f"{order.id}-1", "result": result}
    if way == "http":
        grid.post(9, report, OPERATOR, path="/api/v2/calls/set_workload_result").raise_for_status()
    else:
        payload = getattr(msgspec, way).encode(report)
        client = grid.enter(9)
        client.say("AUTH", SECRETS["operator"])
        assert isinstance(client.say("tfgrid.workloads.workload_manager.set_workload_result", payload), bytes)
    assert world.manager.reservation_get(reservation_id=order.id).results[0].data_json == text
