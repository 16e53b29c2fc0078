"""HTTP in the loop of the server: the pages for monitoring, what a connection may cost, and how it ends."""

import contextlib
import http.client
import itertools
import json
import signal
import socket
import ssl
import threading
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
from prometheus_client.parser import text_string_to_metric_families

import workloadmanager
from workloadmanager.errors import Conflict, Unavailable
from workloadmanager.server import Configuration, Gedis, Http, Limits, ReadyService, check, serve

from .hosting import HOLD, TCP, Gate, command

HERE = "http://127.0.0.1:0"
CERTIFICATES = Path(__file__).parent / "certificates"
READY = b"GET /ready HTTP/1.1\r\nHost: localhost\r\n"


@pytest.fixture(scope="module")
def manager(host_of_module):
    """A workload manager with the pages for monitoring beside the Redis protocol."""
    return host_of_module(gedis=TCP, http=Http(listen=HERE, metrics_listen=HERE))


@pytest.fixture
def limited(start):
    """Serve HTTP with some limits, and return where, without its scheme."""

    def serve_one(**limits):
        gedis = Gedis(listen=(), insecure=True, limits=Limits(**limits))
        return start(gedis=gedis, http=HERE).addresses[0].removeprefix("http://")

    return serve_one


def connection(where):
    """A connection that sends what the test wants."""
    host, _, port = where.removeprefix("http://").removesuffix("/metrics").rpartition(":")
    return socket.create_connection((host, int(port)), timeout=20)


def everything(client):
    """All that comes until the other side closes."""
    return b"".join(iter(lambda: client.recv(65536), b""))


def get(where, path, **headers):
    """Status and body of a page, as a client of HTTP gets it."""
    asking = http.client.HTTPConnection(where.removeprefix("http://").removesuffix("/metrics"), timeout=20)
    with contextlib.closing(asking):
        asking.request("GET", path, headers={name.replace("_", "-"): value for name, value in headers.items()})
        reply = asking.getresponse()
        return reply.status, reply.read().decode()


@contextlib.contextmanager
def asked(where, call, body):
    """A connection on which a call was sent."""
    client = http.client.HTTPConnection(where.removeprefix("http://"), timeout=20)
    with contextlib.closing(client):
        client.request("POST", f"/api/v2/calls/{call}", body, {"Content-Type": "application/json"})
        yield client


def samples(manager):
    """Every sample of the page for Prometheus, by its name and labels."""
    families = text_string_to_metric_families(get(manager.addresses[2], "/metrics")[1])
    return {
        (sample.name.removeprefix("workloadmanager_"), *sample.labels.values()): sample.value
        for family in families
        for sample in family.samples
    }


def test_what_goes_in_and_out_is_counted(manager, connect):
    """Connections, commands and bytes, and what is refused by its call; names that are made up are one."""
    before, client = samples(manager), connect(manager)
    sent = [command("PING"), command("AUTH"), command(HOLD, "[]"), *(command(f"made.up.{each}") for each in range(9))]
    for data in sent:
        client.ask(data)
    after = samples(manager)
    counted = {name: value - before.get(name, 0) for name, value in after.items() if value != before.get(name, 0)}
    assert counted[("gedis_commands_total",)] == len(sent)
    assert counted[("gedis_received_bytes_total",)] == len(b"".join(sent))
    assert counted[("gedis_sent_bytes_total",)] > 100 * len(sent)
    assert counted[("gedis_connections_total",)] == 1
    refusals = {key[1:]: value for key, value in counted.items() if key[0] == "refusals_total"}
    assert refusals == {("auth", "input"): 1, ("hold", "input"): 1, ("unknown", "not_found"): 9}
    assert not any("made.up" in str(key) for key in after)


def test_a_request_leaves_nothing_in_the_log_of_the_program(start, caplog):
    """Nor do start and end of the library that answers it."""
    caplog.set_level("INFO")
    manager = start(http=HERE)
    assert get(manager.addresses[0], "/health")[0] == 200
    manager.stop()
    assert not [line for line in caplog.messages if "/health" in line]
    assert {record.name.partition(".")[0] for record in caplog.records} <= {"workloadmanager"}


def test_one_that_is_not_ready_is_alive(start):
    """So that whoever watches over it gives it no work, and does not end it."""
    manager = start(http=HERE)
    (where,) = manager.addresses
    for page in ("health", "ready"):
        status, body = get(where, f"/{page}?why=not")
        assert (status, json.loads(body)["ready"]) == (200, True)
    manager.actors["reservation_get"].stop()
    assert (get(where, "/health")[0], get(where, "/ready")[0]) == (200, 503)


@pytest.mark.parametrize(
    ("request_bytes", "expected"),
    [
        (b"HEAD /metrics HTTP/1.0\r\n\r\n", 200),
        (b"GET /metrics HTTP/1.1\r\nHost: localhost:9901\r\n\r\n", 200),
        (b"GET /metrics HTTP/1.1\r\nhost: [::1]:9901\r\n\r\n", 200),
        (b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", 404),
        (b"GET /metrics/../etc/passwd HTTP/1.1\r\nHost: localhost\r\n\r\n", 404),
        (b"POST /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n", 405),
        (b"GET /metrics HTTP/1.1\r\nHost: evil.example\r\n\r\n", 421),
        (b"GET /metrics HTTP/1.1\r\nHost: 127.0.0.1.evil.example:9901\r\n\r\n", 421),
        (b"\x16\x03\x01\x02\x00\r\n\r\n", 400),
        (b"*1\r\n$4\r\nPING\r\n\r\n\r\n", 400),
    ],
)
def test_the_pages_take_requests_for_them_alone(manager, request_bytes, expected):
    with connection(manager.addresses[2]) as client:
        client.sendall(request_bytes.replace(b" HTTP/1.1\r\n", b" HTTP/1.1\r\nConnection: close\r\n"))
        head, _, body = everything(client).partition(b"\r\n\r\n")
    assert int(head.split(b" ")[1]) == expected
    assert body == b"" or not request_bytes.startswith(b"HEAD")


def test_an_address_that_is_taken_is_a_conflict(start, manager):
    where = manager.addresses[1]
    with pytest.raises(Conflict, match=f"{where} is already in use") as refusal:
        start(http=["127.0.0.1:0", where])
    assert refusal.value.path == "http"


def test_it_is_encrypted_with_the_certificate_of_the_redis_protocol(start):
    """Beside addresses without encryption."""
    certificate = CERTIFICATES / "certificate.pem"
    gedis = Gedis(listen=(), tls_certificate=certificate, tls_key=CERTIFICATES / "key.pem")
    plain, encrypted = start(gedis=gedis, http=[HERE, "https://127.0.0.1:0"]).addresses
    context = ssl.create_default_context(cafile=certificate)
    asking = http.client.HTTPSConnection("localhost", int(encrypted.rpartition(":")[2]), context=context, timeout=20)
    with contextlib.closing(asking):
        asking.request("GET", "/ready")
        assert asking.getresponse().status == get(plain, "/ready")[0] == 200


def test_a_host_can_be_an_address(start):
    """Of version 6 too, as it is written in the address of a page, or without the brackets."""
    (where,) = start(http=Http(listen=HERE, hosts=["[FD00:0::1]", "fd00::2", "192.0.2.7"])).addresses
    known = {
        host: get(where, "/ready", host=host)[0] for host in ("[fd00::1]", "[fd00::2]:80", "192.0.2.7", "[fd00::3]")
    }
    assert list(known.values()) == [200, 200, 200, 421]


@pytest.mark.parametrize(("proxies", "expected"), [("127.0.0.0/8", 401), ("10.0.0.1", 429)])
def test_a_proxy_that_the_operator_names_is_believed_who_its_clients_are(start, proxies, expected):
    """So that the wrong logins of one do not count for all."""
    gedis = Gedis(listen=(), secrets={"operator": "0123456789abcdefghij"})
    (where,) = start(gedis=gedis, http=Http(listen=HERE, proxies=proxies)).addresses

    def log_in(client):
        return get(where, "/api/v2/session", authorization="Bearer wrong", x_forwarded_for=client)[0]

    assert [log_in("192.0.2.1") for _ in range(6)] == [401] * 5 + [429]
    assert log_in("192.0.2.2") == expected


# The service


def test_addresses_where_nobody_has_to_log_in_are_warned_of():
    """For the metrics at those for other machines; the paths of 2020 have no login anywhere."""
    addresses = ("http://10.0.0.1:2", "http://10.0.0.1:3/metrics", "http://127.0.0.1:4/metrics", "http://127.0.0.1:5")
    legacy = ["http://10.0.0.1:2/explorer", "http://127.0.0.1:5/explorer"]
    for options, expected in (
        ({}, []),
        ({"insecure": True}, ["http://10.0.0.1:2"]),
        ({"legacy": True}, legacy),
    ):
        checked = check(Configuration(store=":memory:", listen=("tcp://127.0.0.1:0",), **options))
        described = ReadyService(checked, SimpleNamespace(addresses=addresses)).described()
        assert [address for address, _, is_risk in described if is_risk] == [*expected, "http://10.0.0.1:3/metrics"]


def test_a_service_says_where_its_metrics_are():
    """To whoever waits for it, and as long as it runs."""
    seen = []

    def announce(ready):
        seen.extend(ready.metrics)
        assert get(ready.metrics[0], "/ready")[0] == 200
        signal.raise_signal(signal.SIGTERM)

    serve(check(Configuration(store=":memory:", listen=("tcp://127.0.0.1:0",), metrics_listen=HERE)), announce)
    (where,) = seen
    with pytest.raises(ConnectionRefusedError):
        connection(where)


# Limits


@pytest.mark.parametrize(
    ("sent", "replies"),
    [
        (b"", []),
        (READY, []),
        (READY + b"\r\nGET", [b"200"]),
        (b"POST /api/v2/calls/reservation_list HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{", [b"408"]),
    ],
)
def test_a_request_that_does_not_arrive_ends_its_connection(limited, sent, replies):
    """After the time that a command may take, also behind a request that was answered."""
    received = b""
    with connection(limited(request_seconds=1)) as client:
        client.sendall(sent)
        with contextlib.suppress(ConnectionResetError):
            while data := client.recv(65536):
                received += data
    assert [each[:3] for each in received.split(b"HTTP/1.1 ")[1:]] == replies


def test_only_a_request_that_began_has_to_arrive_in_time(start):
    """An idle connection stays open for a node or a proxy that uses it again."""
    manager = start(http=HERE)
    server = manager._runtime.server.__self__  # its timeouts are checked by the clock of the test

    minutes = itertools.count(time.monotonic(), 60)

    def pass_a_minute():
        checked = threading.Event()
        for now in (next(minutes), next(minutes)):
            server.loop.call_soon_threadsafe(server.web.sweep, now)
        server.loop.call_soon_threadsafe(checked.set)
        assert checked.wait(20)

    with connection(manager.addresses[0]) as client:
        for _ in range(2):
            client.sendall(READY + b"\r\n")
            reply = client.recv(65536)
            while not reply.endswith(b"}"):  # the body can come after the headers
                reply += client.recv(65536)
            assert reply.startswith(b"HTTP/1.1 200 ")
            pass_a_minute()
        client.sendall(READY)
        for _ in range(5):  # the server can read the request only after the first sweeps
            pass_a_minute()
        assert client.recv(1) == b""


def test_a_client_of_the_redis_protocol_learns_at_once_that_the_address_is_for_http(limited):
    port = limited().rpartition(":")[2]
    with (
        workloadmanager.connect(f"tcp://127.0.0.1:{port}", timeout=20) as client,
        pytest.raises(Unavailable, match="not use the Redis"),
    ):
        client.reservation_list()


def test_what_is_too_much_is_refused(limited):
    """Connections above the most, a large body, and large ones together; small ones always have a place."""
    where = limited(maximum_connections=2)
    with connection(where) as first, connection(where) as second:
        for client in (first, second):
            client.sendall(READY + b"\r\n")
            assert client.recv(65536).startswith(b"HTTP/1.1 200 ")
        with connection(where) as third:
            assert everything(third).startswith(b"HTTP/1.1 503 ")
    where = limited(maximum_request_bytes=100_000)
    with asked(where, "reservation_list", b" " * 99_990 + b"{}") as client:
        assert client.getresponse().status == 200
    with asked(where, "reservation_list", b" " * 100_000 + b"{}") as client:
        assert json.load(client.getresponse())["detail"] == "the request is too large: at most 100000 bytes"
    where = limited(maximum_total_waiting_bytes=10)
    for size, expected in ((100_000, 503), (1000, 200)):
        with asked(where, "reservation_list", b" " * size + b"{}") as client:
            assert client.getresponse().status == expected


@pytest.mark.parametrize("seconds", [30, 0.2], ids=["in time", "too late"])
def test_a_stop_answers_the_requests_that_are_in_work(host, log, monkeypatch, seconds):
    """Nobody is let in meanwhile, idle connections hold nothing up, and what takes too long is cut off."""
    monkeypatch.setattr("workloadmanager.server.http._web.STOP_TIMEOUT", seconds)
    manager = host(http=HERE)
    (where,), gate = manager.addresses, Gate(manager)
    with connection(where) as idle, connection(where) as half, asked(where, "hold", b'{"word": "wait"}') as client:
        half.sendall(READY)
        gate.entered()
        stopping = threading.Thread(target=manager.stop)
        stopping.start()
        assert (everything(idle), everything(half)) == (b"", b"")
        with pytest.raises(ConnectionRefusedError):
            connection(where)
        if seconds > 1:
            gate.open()
        reply = client.getresponse()
        assert reply.status == (200 if seconds > 1 else 503)
        gate.open()
        stopping.join(30)
    assert seconds > 1 or log.wait_for("a request took too long and was cancelled")
