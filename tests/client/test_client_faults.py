"""What breaks on the way: what is tried again, what is not, and what the caller is told of the outcome."""

import asyncio
import contextlib
import os
import signal
import socket
import sys
import threading
from contextlib import contextmanager

import pytest
from redis.backoff import EqualJitterBackoff

import workloadmanager
from workloadmanager.client import _connections, connect
from workloadmanager.errors import (
    InputError,
    Internal,
    NotFound,
    Overloaded,
    PermissionDenied,
    Unavailable,
    WorkloadManagerError,
)

from .conftest import listening

ANY_SECRET = "an open server takes any"  # noqa: S105 - it is none


@pytest.mark.parametrize("fault", ["request", "reply", "half"])
def test_a_signed_registration_is_made_once_whatever_breaks(world, line, fault):
    """It is sent again, and the server knows it by its signature; one that is not signed is sent once."""
    before = world.count()
    line.lose(fault, b"reservation_register", times=3)
    with connect(line.address) as client:
        client.reservation_register(reservation=world.reservation(signed=True))
        assert world.count() == before + 1
        assert sum(b"reservation_register" in one for one in line.requests) == (1 if fault == "request" else 4)
        line.lose(fault, b"reservation_register")
        with pytest.raises(Unavailable, match="not known whether the call was carried"):
            client.reservation_register(reservation=world.reservation())
    assert world.count() == before + 1 + (fault != "request")


def test_a_registration_that_was_certainly_not_sent_is_retried(world, line):
    """The connection broke before the command went out: while logging in."""
    before = world.count()
    line.lose("request", b"AUTH", times=2)
    with connect(line.address, secret=ANY_SECRET) as client:
        client.reservation_register(reservation=world.reservation())
    assert (world.count(), line.connections) == (before + 1, 3)


@pytest.mark.parametrize(
    ("call", "arguments", "times"),
    [
        ("reservation_get", {"reservation_id": 1}, 2),
        ("sign_customer", {"reservation_id": 1, "signature": "00"}, 2),
        ("nodes_add", {"node": {}}, 2),
        ("users_update", {"tid": 1, "json": "{}", "counter": 3}, 2),
        ("users_update", {"tid": 1, "json": "{}"}, 1),
        ("reservation_register", {}, 1),
        ("system.health", {}, 2),
        ("of.another.package", {}, 1),
    ],
)
def test_only_what_can_be_repeated_without_harm_is_sent_twice(line, call, arguments, times):
    """Of the calls of other packages nothing is known."""
    word = call.replace("_", ".").encode() if call[:5] in ("nodes", "users") else call.encode()
    line.lose("reply", word)
    with connect(line.address) as client, contextlib.suppress(WorkloadManagerError):
        client.call(call, **arguments)
    assert sum(word in one for one in line.requests) == times


def test_the_attempts_are_counted(line):
    """A call that can be repeated says so."""
    line.lose("reply", b"reservation_get", times=100)
    with (
        connect(line.address, attempts=3) as client,
        pytest.raises(Unavailable, match="it is safe to repeat the call") as raised,
    ):
        client.reservation_get(reservation_id=1)
    assert raised.value.call == "reservation_get"
    assert sum(b"reservation_get" in one for one in line.requests) == 3


def test_the_pauses_between_attempts_grow(line):
    """So that a server that is in trouble is not kept there: the first 0.7 s have room for six attempts at most."""
    line.lose("request", b"reservation_list", times=1000)
    with (
        connect(line.address, attempts=1000, timeout=0.7) as client,
        pytest.raises(Unavailable, match=r"within 0\.7 s"),
    ):
        client.reservation_list()
    assert line.connections <= 6


def test_a_client_can_wait_for_a_server_as_long_as_it_is_told_to(tmp_path, monkeypatch):
    """After half an hour, old versions of redis-py cannot compute the next pause."""
    monkeypatch.setattr(_connections, "_BACKOFF", EqualJitterBackoff(cap=0))
    with (
        connect(f"unix://{tmp_path}/away", attempts=1100) as client,
        pytest.raises(Unavailable, match="cannot be reached: No such file"),
    ):
        client.reservation_list()


def test_a_server_that_is_away_is_named(nobody):
    """With what the system says of it."""
    with (
        connect(f"tcp://{nobody}", attempts=2) as client,
        pytest.raises(Unavailable, match="cannot be reached: Connection refused; the call was not sent"),
    ):
        client.reservation_register(reservation={})


def test_a_server_that_comes_back_is_found_again():
    """The client is the same one, and the old connection is not tried with anything that must not be lost."""
    with workloadmanager.start(":memory:", packages=None, gedis="tcp://127.0.0.1:0") as manager:
        address = manager.addresses[0]
        client = connect(address)
        assert client.reservation_list().reservations == []
    with workloadmanager.start(":memory:", packages=None, gedis=address), client, pytest.raises(InputError):
        client.reservation_register(reservation={})


def timed_out(address, ask):
    """Return the error of a call that is never answered; it gets more time if it was not even sent in time."""
    for timeout in (0.2, 1, 5, 25):
        with connect(address, timeout=timeout) as client, pytest.raises(Unavailable) as raised:
            ask(client)
        if "was not sent" not in str(raised.value):
            assert f"within {timeout:g} s" in str(raised.value)
            return str(raised.value)
    pytest.fail("the call was never sent")


def test_an_answer_that_never_comes_ends_with_the_time(world, line):
    """What may have been carried out is said so."""
    line.lose("silence", b"reservation_register", times=4)
    order = world.reservation()
    assert "not known" in timed_out(line.address, lambda client: client.reservation_register(reservation=order))


def test_an_answer_that_trickles_ends_with_the_time_too():
    """Each byte comes in time, and all together do not."""

    def trickle(client, ended):
        client.sendall(b"$1000000\r\n")
        while not ended.wait(0.02):
            client.sendall(b".")

    with pretender(trickle) as address:
        timed_out(address, lambda client: client.reservation_list())


def test_a_server_that_accepts_and_is_silent_is_given_up():
    """Also while the client is not even logged in."""
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        connect(f"tcp://127.0.0.1:{silent.getsockname()[1]}", timeout=0.3) as client,
        pytest.raises(Unavailable, match=r"no answer came within 0\.3 s;.* not sent"),
    ):
        client.reservation_register(reservation={})


@contextmanager
def pretender(answer):
    """Serve something that is no workload manager: what is done with each connection after its first command."""
    ended = threading.Event()

    def serve(client):
        with contextlib.suppress(OSError):
            while (command := client.recv(65536)) and b"HELLO" in command:
                client.sendall(b"+OK\r\n")
            answer(client, ended)

    with listening(serve) as address:
        yield address
        ended.set()


ANSWERS = [
    (b"HTTP/1.1 400 Bad Request\r\n\r\n", Unavailable, "does not use the Redis protocol"),
    (b"-ERR unknown command\r\n", Unavailable, "not a workload manager: it sent 'unknown command'"),
    (
        b"-NOAUTH Authentication required.\r\n",
        Unavailable,
        "not a workload manager: it sent 'Authentication required.'",
    ),
    (b"-ERR []\r\n", Unavailable, "not a workload manager"),
    (b'-NOAUTH {"message":"log in","kind":"permission"}\r\n', PermissionDenied, "log in"),
    (b'-WRONGPASS {"message":"wrong secret","kind":"permission"}\r\n', PermissionDenied, "wrong secret"),
    (b'-NOPROTO {"message":"version 2 and 3","kind":"input"}\r\n', InputError, "version 2 and 3"),
    (b'-EXECABORT {"message":"no transactions","kind":"input"}\r\n', InputError, "no transactions"),
    (b'-ERR {"message":"of another server","context":"its call","cat":"x"}\r\n', Internal, "of another server"),
    (b'-ERR {"message":"a: full","kind":"overloaded","path":"a"}\r\n', Overloaded, "a: full"),
    (b'-ERR {"message":"b","kind":"unheard of"}\r\n', Internal, "b"),
    *((answer, Unavailable, "runs another version") for answer in (b"$3\r\nabc\r\n", b"$-1\r\n", b":1\r\n", b"*0\r\n")),
]


@pytest.mark.parametrize(("line", "kind", "fragment"), ANSWERS)
def test_whatever_answers_the_caller_gets_an_error_of_ours(line, kind, fragment):
    """In plain words, and at once."""

    def answer(client, _):
        client.sendall(line)
        client.recv(1)

    with pretender(answer) as address, connect(address, timeout=20) as client, pytest.raises(kind) as raised:
        client.reservation_list()
    assert type(raised.value) is kind
    assert fragment in str(raised.value)


def test_newer_fields_of_a_reply_are_ignored():
    """A newer server may know more."""

    def answer(client, _):
        client.sendall(b"$10\r\n\x81\xa7unknown\x01\r\n")
        client.recv(1)

    with pretender(answer) as address, connect(address, timeout=20) as client:
        assert client.workload_get(gwid="1-1").workload_id == ""


@pytest.mark.process
@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded")  # which is the case to test
def test_a_fork_has_connections_of_its_own(world, client):
    """The child leaves those of its parent alone."""
    reservation = world.register()
    client.reservation_list()
    child = os.fork()
    if not child:
        status = 1
        try:
            status = 0 if client.reservation_get(reservation_id=reservation.id).id == reservation.id else 2
        finally:
            os._exit(status)
    assert os.waitpid(child, 0)[1] == 0
    assert client.reservation_get(reservation_id=reservation.id).id == reservation.id


def test_threads_and_loops_share_the_connections(line):
    """One call after the other needs one connection, however it is made; many at once need few; a close ends all."""

    async def many(client):
        return await asyncio.gather(*(client.acall("reservation_list") for _ in range(50)))

    async def block(client):
        async with client:
            await client.acall("reservation_list")
        with pytest.raises(Unavailable, match="is closed"):
            await client.acall("reservation_list")

    client = connect(line.address)
    for _ in range(3):
        client.reservation_list()
        with pytest.raises(NotFound):
            client.reservation_get(reservation_id=7777)
    asyncio.run(client.acall("reservation_list"))
    assert line.connections == 1
    assert len(asyncio.run(many(client))) == 50
    assert line.connections <= 16
    asyncio.run(block(client))
    client.close()
    with pytest.raises(Unavailable, match="is closed"):
        client.reservation_list()
    assert repr(client) == f"<Client of {line.address} as nobody, closed>"


def test_a_call_under_way_ends_before_its_connection_is_closed():
    """Another thread may close the client meanwhile."""
    asked, go_on, closed = threading.Event(), threading.Event(), threading.Event()

    def answer(client, _):
        asked.set()
        go_on.wait(10)
        client.sendall(b"$1\r\n\x80\r\n")
        client.settimeout(10)
        if client.recv(1) == b"":
            closed.set()

    async def main(client):
        call = asyncio.create_task(client.acall("workload_get", gwid="1-1"))
        await asyncio.to_thread(asked.wait, 10)
        await client.aclose()
        go_on.set()
        return await call

    with pretender(answer) as address:
        assert asyncio.run(main(connect(address))).workload_id == ""
        assert closed.wait(10)


def test_a_coroutine_that_is_cancelled_leaves_nothing_behind(line):
    """Its loop goes on while the server is silent, and the answer that it waited for is nobody else's."""

    async def main(client):
        await client.acall("reservation_list")
        line.lose("silence", b"reservation_get")
        call = asyncio.create_task(client.acall("reservation_get", reservation_id=1))
        while b"reservation_get" not in line.requests[-1]:
            await asyncio.sleep(0)
        call.cancel()
        return await client.acall("workloads_list", node_id="nowhere")

    with connect(line.address) as client:
        assert asyncio.run(main(client)).workloads == []


@pytest.mark.usefixtures("ctrl_c")
def test_an_interrupted_call_is_given_up():
    """Nothing is sent after Ctrl-C; the connection is closed."""
    closed = threading.Event()

    def answer(client, _):
        signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGINT)
        client.settimeout(10)
        if client.recv(1) == b"":
            closed.set()

    with pretender(answer) as address, connect(address) as client:
        with pytest.raises(KeyboardInterrupt):
            client.reservation_list()
        assert closed.wait(10)


def test_a_call_that_is_interrupted_before_its_caller_waits_is_given_up():
    """On a busy machine, the request can be on its way while the caller is still starting the call."""
    arrived = threading.Event()
    closed = threading.Event()

    def answer(client, _):
        arrived.set()
        client.settimeout(10)
        if client.recv(1) == b"":
            closed.set()

    def interrupt(frame, event, _):
        if event == "return" and frame.f_code.co_name == "call_soon_threadsafe":
            assert arrived.wait(10)
            raise KeyboardInterrupt  # Python also removes a profiler that raises

    with pretender(answer) as address, connect(address) as client:
        sys.setprofile(interrupt)
        with pytest.raises(KeyboardInterrupt):
            client.reservation_list()
        assert closed.wait(10)


def test_what_is_changed_after_a_call_began_is_not_sent(world, client):
    """A program may use its arguments again while a coroutine waits for the answer."""

    async def main():
        order, calls = world.reservation(signing_request_delete={}), []
        for text in "abc":
            order["data_reservation"]["description"] = text
            calls.append(asyncio.create_task(client.acall("reservation_register", reservation=order)))
            await asyncio.sleep(0)
        return [one.data_reservation.description for one in await asyncio.gather(*calls)]

    assert asyncio.run(main()) == ["a", "b", "c"]
