"""Where a server listens, what a stop leaves of it, and what others see of its faults."""

import asyncio
import contextlib
import logging
import os
import socket
import stat
import threading
import warnings

import pykka
import pytest

from workloadmanager.errors import Conflict, InputError, Unavailable
from workloadmanager.server import Limits
from workloadmanager.server._server import _running  # the servers of this process, to break one

from ..hosting import PASS_ON, PING, TCP, Gate, command, say, server_threads, word_of

LIST = command("tfgrid.workloads.workload_manager.reservation_list", "{}")
NONE = b'{"reservations":[]}'


def has_ipv6():
    """Whether this machine has a loopback address of IPv6; some containers do not."""
    try:
        with socket.socket(socket.AF_INET6) as trial:
            trial.bind(("::1", 0))
    except OSError:
        return False
    return True


def test_every_kind_of_address_is_served(host, connect, tmp_path):
    """IPv4, a name that may stand for several addresses at one port, IPv6, and a path."""
    listen = [TCP, "tcp://localhost:0", f"unix://{tmp_path}/s", *["tcp://[::1]:0"] * has_ipv6()]
    addresses = host(gedis=listen).addresses
    assert len(addresses) >= len(listen)
    assert not any(address.endswith(":0") for address in addresses)
    assert [connect(address).ask(LIST) for address in addresses] == [NONE] * len(addresses)


def test_a_unix_socket_is_for_its_owner_alone_and_gone_after_the_stop(serve, tmp_path):
    """Unless another server has taken its place by then."""
    path = tmp_path / "s"
    server = serve(listen=f"unix://{path}")
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    server.stop()
    assert not path.exists()
    server = serve(listen=f"unix://{path}")
    path.unlink()
    with socket.socket(socket.AF_UNIX) as other:
        other.bind(str(path))
        server.stop()
        assert path.exists()


def test_the_socket_of_a_dead_server_is_replaced_and_that_of_a_living_one_is_not(serve, connect, tmp_path):
    """Nor is a file that is none."""
    path, notes = tmp_path / "s", tmp_path / "notes"
    with socket.socket(socket.AF_UNIX) as left:
        left.bind(str(path))
    server = serve(listen=f"unix://{path}")
    with pytest.raises(Conflict, match="is already in use"):
        serve(listen=f"unix://{path}")
    assert connect(server).ask(PING) == b"PONG"
    notes.write_text("mine", encoding="utf-8")
    with pytest.raises(Conflict, match="exists and is not a socket"):
        serve(listen=f"unix://{notes}")
    assert notes.read_text(encoding="utf-8") == "mine"


@pytest.mark.parametrize(
    ("listen", "error", "message"),
    [
        ("tcp://192.0.2.1:0", InputError, "the address tcp://192.0.2.1"),
        (f"tcp://{'n' * 64}:0", InputError, "cannot resolve the host"),  # no name has so long a part
        ("unix:///no-such-folder/wm.sock", InputError, "does not exist; create it first"),
        ("unix://THEIRS/wm.sock", Unavailable, "no permission to listen on .*: you cannot write to its folder"),
    ],
)
def test_where_one_address_cannot_be_had_none_is_listened_at(serve, tmp_path, listen, error, message):
    (tmp_path / "theirs").mkdir(mode=0o500)
    user = os.geteuid()
    first = f"unix://{tmp_path}/s"
    try:
        if "THEIRS" in listen and user == 0:
            first = TCP
            os.seteuid(65534)  # root may do everything
        with pytest.raises(error, match=message):
            serve(listen=[first, listen.replace("THEIRS", f"{tmp_path}/theirs")])
    finally:
        os.seteuid(user)
    assert not (tmp_path / "s").exists()


def test_a_start_at_an_address_that_is_taken_leaves_nothing_running(host, manager):
    actors, threads = len(pykka.ActorRegistry.get_all()), len(server_threads())
    with pytest.raises(Conflict, match="is already in use; stop the other program") as refusal:
        host(gedis=manager.addresses[0])
    assert refusal.value.path == "gedis"
    assert (len(pykka.ActorRegistry.get_all()), len(server_threads())) == (actors, threads)


def test_a_stop_answers_what_is_in_flight_and_frees_the_port(host, connect):
    """Nobody is let in meanwhile, nothing more is begun, and idle connections hold nothing up."""
    manager = host(gedis=TCP)
    (address,) = manager.addresses
    client, idle, gate = connect(address), connect(address), Gate(manager)
    assert idle.ask(PING) == b"PONG"
    client.send(say("wait") + say("b", name=PASS_ON) + say("c"))
    gate.entered()
    stopping = threading.Thread(target=manager.stop)
    stopping.start()
    assert idle.is_closed()
    with pytest.raises(OSError, match="refused"):
        connect(address)
    gate.open()
    assert word_of(client.reply()) == "wait"
    assert client.is_closed()
    client.close()
    stopping.join(30)
    assert (manager.addresses, gate.count()) == ((), 0)
    assert connect(host(gedis=address)).ask(PING) == b"PONG"


@pytest.mark.parametrize("options", [{"gedis": TCP}, {"http": "http://127.0.0.1:0"}], ids=["gedis", "http"])
@pytest.mark.parametrize("turns", range(5))
def test_a_stop_closes_a_connection_that_arrives_at_the_same_moment(host, turns, options, caplog):
    """The stop comes some turns of the event loop after the client. A socket that is only dropped raises a warning."""
    manager = host(**options)
    (server,) = (running for running in _running if running.addresses == manager.addresses)
    port = int(manager.addresses[0].rpartition(":")[2])

    async def connect_and_stop(client):
        client.connect(("127.0.0.1", port))
        for _ in range(turns):
            await asyncio.sleep(0)
        server.state.stopping.set()

    with socket.socket() as client, warnings.catch_warnings(record=True, action="always") as raised:
        client.settimeout(30)
        asyncio.run_coroutine_threadsafe(connect_and_stop(client), server.loop).result(30)
        with contextlib.suppress(ConnectionResetError):
            assert client.recv(1) == b""
        client.close()
        manager.stop()
    assert [str(warning.message) for warning in raised] == []
    assert [record.message for record in caplog.records if record.levelno >= logging.WARNING] == []


def test_a_server_whose_loop_dies_says_so_and_the_rest_goes_on(host, connect, log):
    """Its clients are disconnected rather than left waiting."""
    manager = host(gedis=TCP)
    client = connect(manager)
    assert client.ask(PING) == b"PONG"
    (server,) = (each for each in _running if each.addresses == manager.addresses)

    def fail():
        raise SystemExit

    server.loop.call_soon_threadsafe(fail)
    assert client.is_closed()
    assert log.wait_for("the server crashed")
    server._thread.join(30)
    assert (manager.addresses, manager.reservation_list().reservations) == ((), [])


def test_a_call_that_dies_or_takes_too_long_is_an_answer(host, connect):
    """A late answer is dropped, and the connection goes on."""
    manager = host(gedis=TCP, timeout=0.1)
    client, gate = connect(manager), Gate(manager)
    client.send(say("wait"))
    error = client.error()
    assert (error["kind"], error["call"]) == ("unavailable", "hold")
    assert "not known" in error["message"]
    gate.open()
    assert [client.ask(PING) for _ in range(3)] == [b"PONG"] * 3
    assert client.refused(PASS_ON, '{"word":"die"}')["kind"] == "unavailable"
    assert "restarting after a crash" in client.refused(PASS_ON, '{"word":"a"}')["message"]
    assert client.ask(LIST) == NONE


def test_what_is_logged_says_who_and_where_and_never_what(serve, connect, log):
    """A line for each address, a line for each connection, no payload; nothing to warn of, whatever broke off."""
    server = serve()
    for data in (say("confidential"), command("AUTH", "a-secret-of-mine"), b"*1\r\n:5\r\n", PING[:5], say("a") * 20):
        client = connect(server)
        client.send(data)
        if data != PING[:5]:
            client.reply()
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")  # the end is a reset
        client.close()
        assert log.wait_for("disconnected")
    server.stop()
    text = "\n".join(log.lines)
    assert "listening on tcp://127.0.0.1:" in text
    assert "127.0.0.1:" in text
    assert "confidential" not in text
    assert "secret" not in text
    assert [line for line in log.lines if log.levels[line] >= logging.WARNING] == []


def test_a_limit_of_files_below_the_connections_is_said_at_the_start(serve, log):
    serve(limits=Limits(maximum_connections=2**31))
    assert any("raise the limit (ulimit -n" in line for line in log.lines)
