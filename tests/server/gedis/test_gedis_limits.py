"""What one connection may send, hold and take: its commands are answered in their order, and it harms no other."""

import contextlib
import json
import socket
import threading
import time

import pytest

from workloadmanager.errors import InputError
from workloadmanager.server import Limits

from ..hosting import HOLD, PASS_ON, PING, SECRETS, Client, command, say, word_of

GET, LIST, POLL = (
    f"tfgrid.workloads.workload_manager.{n}" for n in ("reservation_get", "reservation_list", "workloads_list")
)
LARGE = 100_000


def move_on_until(log, fragment, seconds, step):
    """Move the clock on until the server says something; it looks at the clock every few milliseconds."""
    for _ in range(3000):
        if log.wait_for(fragment, seconds=0.01):
            return
        seconds.now += step / 3
    pytest.fail(f"the server never said: {fragment}")


# Order


def test_replies_come_in_the_order_of_the_commands(manager, connect, gate):
    """However they are cut, whichever of them needs no actor, and whichever is refused."""
    client, other = connect(manager), connect(manager)
    sent = say("wait") + PING + say("b", name=PASS_ON) + PING + say("c") + command(HOLD, "[]") * 2 + say("d")
    for byte in sent[:120]:
        client.send(bytes([byte]))
    client.send(sent[120:])
    assert gate.entered() == "wait"
    assert word_of(other.ask(say("meanwhile", name=PASS_ON))) == "meanwhile"
    gate.open()
    assert [word_of(client.reply()), client.reply(), word_of(client.reply())] == ["wait", b"PONG", "b"]
    assert [client.reply(), word_of(client.reply())] == [b"PONG", "c"]
    assert [client.error()["kind"] for _ in range(2)] == ["input"] * 2
    assert word_of(client.reply()) == "d"


def test_what_was_registered_is_there_for_whoever_asks_after_that(manager, connect):
    """On any connection, in whatever mix of calls."""
    clients, soon = [connect(manager) for _ in range(4)], int(time.time()) + 600
    key = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"
    tid = manager.phonebook.add(name="alice", public_key=key).id
    volume = {"workload_id": 1, "node_id": "node-1", "size": 1, "farmer_tid": tid}
    data = {"volumes": [volume], "expiration_provisioning": soon, "expiration_reservation": soon + 600}
    for _ in range(10):
        number = manager.reservation_register(reservation={"customer_tid": tid, "data_reservation": data}).id
        for client in clients:
            get = {"reservation_id": number}
            client.send(command(GET, json.dumps(get)) + command(GET, json.dumps({**get, "history": True})))
            client.send(command(GET, '{"reservation_id":99}') + command(POLL, '{"node_id":"node-1"}'))
        for client in clients:
            assert json.loads(client.reply())["id"] == json.loads(client.reply())["reservation"]["id"] == number
            assert client.error()["kind"] == "not_found"
            assert json.loads(client.reply()) == {"workloads": []}


def test_a_client_that_ends_its_side_still_gets_its_replies(manager, connect, gate):
    """As `printf … | nc` does. One that leaves gets none, and harms nobody."""
    client, gone = connect(manager), connect(manager)
    client.send(say("wait") + PING)
    client.socket.shutdown(socket.SHUT_WR)
    gate.entered()
    gone.send(say("wait") + b"*2\r\n$3\r\nab")
    gone.close()
    gate.open()
    assert (word_of(client.reply()), client.reply(), client.is_closed()) == ("wait", b"PONG", True)
    assert word_of(connect(manager).ask(say("behind what both asked for"))) == "behind what both ask"


@pytest.mark.parametrize(
    ("last", "kind"),
    [
        (command("QUIT"), ""),
        (b"*1\r\n:5\r\n", "input"),
        (b"*1000000000\r\n", "input"),
        (b"*2\r\n$4\r\nPING\r\n$3000\r\n", "input"),
        (b"*1\r\n$3\r\nPING\r\n", "input"),
        (b"GET / HTTP/1.1\r\n", "input"),
        (b"PONG\r\n", "input"),
        (b"*" + b"1" * 40, "input"),  # at once, although its line has not ended
    ],
)
def test_nothing_is_begun_behind_the_last_command(serve, connect, gate, last, kind):
    """What came before is answered first, then the last one, once: a farewell, or what is none or too large."""
    server = serve(limits=Limits(maximum_request_bytes=2048))
    for behind in (b"", say("b")):
        client = connect(server)
        client.send(say("a") + command(HOLD, "[]") + last + behind)
        assert word_of(client.reply()) == "a"
        assert "not a JSON object" in client.error()["message"]
        assert client.error()["kind"] == kind if kind else client.reply() == b"OK"
        assert client.is_closed()
        assert (gate.entered(), gate.count()) == ("a", 0)


# Time


def test_half_a_command_that_does_not_go_on_is_one_error(serve, connect, seconds, log):
    """A slow client that goes on is served."""
    server = serve()
    slow, half, other = (connect(server) for _ in range(3))
    for _ in range(5):
        seconds.now += 25
        slow.send(PING[:5])
        assert slow.ask(PING[5:]) == b"PONG"
    half.send(b"*2\r\n$4\r\nPI")
    assert other.ask(PING) == b"PONG"
    move_on_until(log, "did not arrive within 30 s", seconds, 31)
    assert "the rest of a command did not arrive within 30 s" in half.error()["message"]
    assert half.is_closed()
    assert other.ask(PING) == b"PONG"


def test_a_silent_connection_is_closed_after_a_while(serve, connect, seconds, gate, log):
    """An hour; a minute where a stranger did not log in; never while it waits for its answer."""
    server = serve(closed=True, secrets=SECRETS)
    stranger, silent, waiting = (connect(server) for _ in range(3))
    assert stranger.ask(PING) == b"PONG"
    for client in (silent, waiting):
        assert client.say("AUTH", SECRETS["operator"]) == b"OK"
    move_on_until(log, "was idle for 60 s", seconds, 61)
    assert stranger.is_closed()
    assert silent.ask(PING) == b"PONG"
    waiting.send(say("wait"))
    gate.entered()
    move_on_until(log, "was idle for 3600 s", seconds, 3601)
    assert silent.is_closed()
    gate.open()
    assert word_of(waiting.reply()) == "wait"


def test_a_reader_that_takes_nothing_is_not_buffered_without_end_and_cut_off(
    serve, connect, seconds, gate, log, tmp_path
):
    """No more is begun for it than what may be kept, others are served, and in the end it is dropped."""
    server = serve(listen=f"unix://{tmp_path}/s", limits=Limits(maximum_unsent_bytes=4 * LARGE))
    reader, other = connect(server), connect(server)

    def send():
        with contextlib.suppress(OSError):  # the server closes
            reader.send(say("x", LARGE) * 500)

    sending = threading.Thread(target=send)
    sending.start()
    assert [gate.entered() for _ in range(8)] == ["x"] * 8
    assert word_of(other.ask(say("y"))) == "y"
    move_on_until(log, "read no replies for 30 s", seconds, 31)
    assert gate.count() < 20
    while not reader.is_closed():
        pass
    sending.join(30)
    assert word_of(other.ask(say("z"))) == "z"


def test_a_client_that_asks_on_and_on_and_reads_nothing_is_cut_off_too(serve, connect, seconds, log, tmp_path):
    """What waits for it grows, which does not count as reading."""
    client = connect(serve(listen=f"unix://{tmp_path}/s"))
    echo = command("ECHO", "x" * 60_000)
    client.send(echo * 20)
    for _ in range(12):
        client.send(echo)
        seconds.now += 5
        if log.wait_for("read no replies for 30 s", seconds=0.05):
            return
    pytest.fail("it was not cut off within a minute")


# Capacity


def test_a_connection_over_the_most_is_told_so_and_closed(serve, connect, log):
    """Those that are open go on, and one that closes makes room; all that were turned away are one line."""
    server = serve(limits=Limits(maximum_connections=2))
    first, second = connect(server), connect(server)
    assert [first.ask(PING), second.ask(PING)] == [b"PONG"] * 2
    third = connect(server)
    error = third.error()
    assert (error["kind"], error["level"]) == ("overloaded", 40)
    assert "limit of 2 connections" in error["message"]
    assert third.is_closed()
    assert log.wait_for("connections: the limit is 2")
    assert first.ask(PING) == b"PONG"
    second.close()
    while isinstance(connect(server).say("ECHO", "in"), Exception):
        pass  # a connection that closed is forgotten a moment later


def test_a_connection_that_is_just_being_opened_counts_once(serve, connect):
    """All come at once, so some are accepted while earlier ones are half open."""
    server = serve(limits=Limits(maximum_connections=40))
    clients = [connect(server) for _ in range(40)]
    assert [client.ask(PING) for client in clients] == [b"PONG"] * 40


def test_a_slow_reader_gets_everything(serve, connect, tmp_path):
    """Also what is answered without an actor waits while nothing is taken."""
    client = connect(serve(listen=f"unix://{tmp_path}/s", limits=Limits(maximum_unsent_bytes=2 * LARGE)))
    commands = [say(f"{number:03}", LARGE // 3) + command("ECHO", "x" * 60_000) for number in range(100)]
    sending = threading.Thread(target=client.send, args=(b"".join(commands),))
    sending.start()
    for number in range(100):
        assert word_of(client.reply())[:3] == f"{number:03}"
        assert len(client.reply()) == 60_000
    sending.join(30)


def test_a_connection_that_waits_keeps_no_other_waiting(serve, connect, gate):
    """Neither with many commands nor with large ones. What is more than may be outstanding is read later."""
    server = serve()
    waiting, other = connect(server), connect(server)
    waiting.send(say("wait") * 300)
    gate.entered()
    assert word_of(other.ask(say("x", name=PASS_ON))) == "x"
    gate.open()
    assert [word_of(waiting.reply()) for _ in range(300)] == ["wait"] * 300


def test_what_all_connections_hold_is_bounded_and_everybody_is_answered(serve, connect, gate):
    """Large commands are read when others are answered; small ones go on meanwhile."""
    server = serve(limits=Limits(maximum_total_waiting_bytes=10 * LARGE))
    clients = [connect(server) for _ in range(8)]
    large = command(HOLD, json.dumps({"word": "wait"}) + " " * 20 * LARGE)
    sending = [threading.Thread(target=Client.send, args=(client, large)) for client in clients]
    for thread in sending:
        thread.start()
    gate.entered()
    other = connect(server)
    assert [other.ask(PING) for _ in range(50)] == [b"PONG"] * 50
    assert server.gedis.held < 80 * LARGE  # half of what they send
    gate.open()
    assert [word_of(client.reply()) for client in clients] == ["wait"] * 8
    for thread in sending:
        thread.join(30)


def test_half_a_large_command_keeps_no_large_ones_of_others_waiting(serve, connect):
    """Though all together are more than there is room for, and it was there first."""
    server = serve(limits=Limits(maximum_total_waiting_bytes=10 * LARGE))
    half, *others = (connect(server) for _ in range(3))
    large = command(HOLD, json.dumps({"word": "a"}) + " " * 20 * LARGE)
    half.send(large[: 2 * LARGE])
    while server.gedis.held < 2 * LARGE:
        time.sleep(0.01)
    assert [word_of(other.ask(large)) for other in others] == ["a"] * 2


def test_who_reads_nothing_keeps_no_large_command_of_others_waiting(serve, connect, tmp_path):
    """Also where its replies alone are more than all connections may hold."""
    server = serve(listen=f"unix://{tmp_path}/s", limits=Limits(maximum_total_waiting_bytes=10 * LARGE))
    readers = [connect(server) for _ in range(3)]
    for reader in readers:
        reader.send(say("x", 20 * LARGE))
    while server.gedis.held < 10 * LARGE:
        time.sleep(0.01)
    other = connect(server)
    for _ in range(3):
        assert word_of(other.ask(command(HOLD, json.dumps({"word": "a"}) + " " * 5 * LARGE))) == "a"


@pytest.mark.parametrize("limits", [{"maximum_connections": 0}, {"idle_seconds": 1.5}, {"maximum_page": True}])
def test_a_limit_that_lets_nothing_through_is_refused(limits):
    with pytest.raises(InputError, match="from 1") as refusal:
        Limits(**limits)
    assert refusal.value.path.endswith(next(iter(limits)))
