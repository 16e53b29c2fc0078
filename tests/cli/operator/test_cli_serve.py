"""``workloadmanager serve``: a real process, real sockets and real signals."""

import contextlib
import http.client
import json
import os
import re
import signal
import socket
import subprocess
from contextlib import contextmanager
from itertools import takewhile

import pytest

from ..conftest import COMMAND

TEXT = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z (DEBUG|INFO|WARNING|ERROR) +[\w.]+: .+")


def ask(port, *argv):
    """Send one command and return what comes back first."""
    with socket.create_connection(("127.0.0.1", port), timeout=30) as connection:
        connection.sendall(command(*argv))
        return connection.recv(65536)


def command(*argv):
    """A command as it is sent."""
    return b"".join((f"*{len(argv)}\r\n".encode(), *(f"${len(word)}\r\n{word}\r\n".encode() for word in argv)))


@pytest.mark.process
def test_it_says_where_it_answers_and_stops_in_order_at_sigterm(serve, folder):
    service = serve()
    assert re.fullmatch(r"tcp://127\.0\.0\.1:[1-9]\d+", service.address)
    assert service.ready == {
        "addresses": [{"address": service.address, "open": False}],
        "secret_file": str(folder / "state/workloadmanager/guest-secret"),
        "store": "store",
        "process": service.process.pid,
    }
    assert ask(service.port, "PING") == b"+PONG\r\n"
    assert service.stop() == 0
    assert (folder / "store").is_dir()
    assert [line.partition(": ")[2] for line in service.lines()[-2:]] == [
        "stopping after SIGTERM",
        "stopped; everything that was answered is stored",
    ]
    assert all(TEXT.fullmatch(line) for line in service.lines())


@pytest.mark.process
def test_it_serves_http_beside_the_redis_protocol(serve):
    """With metrics at an address of their own; all of it ends at SIGTERM."""
    service = serve("--http", "127.0.0.1:0", "--metrics-listen", "http://127.0.0.1:0")
    (address,), (metrics,) = service.ready["http"], service.ready["metrics"]
    assert address["open"] is False
    for where in (address["address"], metrics):
        asking = http.client.HTTPConnection(where.removeprefix("http://"), timeout=30)
        with contextlib.closing(asking):
            asking.request("GET", "/ready")
            assert asking.getresponse().status == 200
    assert service.stop() == 0
    assert not any("Traceback" in line for line in service.lines())


@pytest.mark.process
@pytest.mark.usefixtures("ctrl_c")
def test_sigint_stops_it_in_the_same_way(serve):
    service = serve("--log-format", "json", "--log-level", "debug")
    assert ask(service.port, "PING") == b"+PONG\r\n"
    assert service.stop(signal.SIGINT) == 0
    records = [json.loads(line) for line in service.lines()]
    assert {"time", "level", "logger", "message"} <= set.intersection(*(set(each) for each in records))
    assert any(each.get("addresses") == [service.address] for each in records)


@pytest.mark.process
def test_what_was_answered_is_there_after_a_restart(serve, cli, grid, monkeypatch):
    secrets = grid / "secrets.toml"
    secrets.touch(mode=0o600)
    made = cli("key", "secret", "operator", "--json").document["secret"]
    secrets.write_text(f'operator = "{made}"\n')
    service = serve("--secrets", "secrets.toml")
    monkeypatch.setenv("WORKLOADMANAGER_SECRET", made)
    assert cli("user", "add", "emil", "--key", "node", "--connect", service.address).status == 0
    assert service.stop() == 0
    assert cli("user", "show", "emil").status == 0
    assert cli("bcdb", "check").status == 0
    assert made not in "".join(service.lines())


WAITING = '''
from workloadmanager.actors import Access, CallActor


class PipeRead(CallActor):
    """Say that it has begun, then wait until somebody writes.

    ```in
    begun = (S)
    go = (S)
    ```

    ```out
    !tfgrid.waiting.word.1
    ```
    """

    _access = Access.anybody

    def __init__(self, context):
        super().__init__(context)
        self._schema = context.registry.get("tfgrid.waiting.word.1")

    def pipe_read(self, *, begun: str = "", go: str = ""):
        """Open one pipe and close it, then read the other."""
        open(begun, "w").close()
        with open(go) as pipe:
            return self._schema.new(word=pipe.read())
'''


@pytest.fixture
def waiting(folder):
    """A package with a call that waits for the test, and its two pipes."""
    package = folder / "waiting"
    (package / "actors").mkdir(parents=True)
    (package / "models").mkdir()
    (package / "package.toml").write_text('[source]\nname = "waiting"\nthreebot = "tfgrid"\nversion = "1.0.0"\n')
    (package / "models" / "word.toml").write_text('["tfgrid.waiting.word.1"]\nword = "(S)"\n')
    (package / "actors" / "pipe_read.py").write_text(WAITING)
    (folder / "serve.toml").write_text('[packages]\nfolders = ["waiting"]\n')
    os.mkfifo(folder / "begun")
    os.mkfifo(folder / "go")
    return folder


@pytest.fixture
def in_flight(serve, waiting):
    """A service that was told to stop while a call waits, and the connection of who made the call."""
    service = serve("--config", "serve.toml")
    payload = json.dumps({"begun": str(waiting / "begun"), "go": str(waiting / "go")})
    with socket.create_connection(("127.0.0.1", service.port), timeout=30) as connection:
        connection.sendall(command("tfgrid.waiting.pipe_read", payload))
        (waiting / "begun").read_text()
        service.process.send_signal(signal.SIGTERM)
        yield service, connection


def until_refused(port):
    """Return as soon as nobody listens at a port any more."""
    while True:
        try:
            socket.create_connection(("127.0.0.1", port), timeout=30).close()
        except ConnectionError:
            return


@pytest.mark.process
def test_what_is_in_flight_is_answered_before_it_stops(in_flight, waiting):
    service, connection = in_flight
    until_refused(service.port)
    (waiting / "go").write_text("done")
    answer = b"".join(iter(lambda: connection.recv(65536), b""))
    assert b'"done"' in answer
    assert service.process.wait(timeout=60) == 0


@pytest.mark.process
def test_a_second_signal_ends_it_on_the_spot(in_flight):
    service, _ = in_flight
    until_refused(service.port)
    assert service.stop(signal.SIGTERM) == -signal.SIGTERM


@pytest.mark.process
def test_it_tells_systemd_when_it_answers_and_when_it_stops(serve, folder):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(folder / "notify"))
        manager.settimeout(30)
        service = serve(NOTIFY_SOCKET=str(folder / "notify"))
        assert manager.recv(4096) == b"READY=1\nSTATUS=serves store"
        assert service.stop() == 0
        assert manager.recv(4096) == b"STOPPING=1"


@pytest.mark.process
@pytest.mark.usefixtures("ctrl_c")
def test_a_person_reads_what_to_type_next(on_a_terminal):
    arguments = ("serve", "--store", ":memory:", "--listen", "tcp://127.0.0.1:0", "--listen", "tcp://0.0.0.0:0")
    questions = [
        "Serving",
        "closed: your own commands",
        "closed: log in",
        "redis-cli -p",
        "reservation list --connect tcp://127",
    ]
    answers = [(question, "") for question in questions]
    status, seen = on_a_terminal(*arguments, answers=[*answers, ("kill", "\x03")])
    assert (status, "stopping after SIGINT" in seen) == (0, True)


def test_an_address_that_is_taken_is_one_line(cli):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"tcp://127.0.0.1:{taken.getsockname()[1]}"
        finished = cli("serve", "--listen", address, "--log-level", "error")
        logged = cli("serve", "--listen", address, "--log-level", "error", "--log-format", "json")
    assert (finished.status, finished.err.count("\n")) == (1, 1)
    assert f"{address} is already in use; " in finished.err
    assert json.loads(logged.err)["error"]["kind"] == "conflict"


@pytest.mark.parametrize("option", ["--store", "--secrets", "--config", "--tls-certificate", "--listen"])
def test_an_empty_value_is_no_default(cli, option):
    """A variable that is not set in a script does not start another service than the one that was meant."""
    assert cli("serve", "--check-config", option, "").status == 1


def test_a_check_says_what_a_start_would(cli, folder):
    assert cli("serve", "--check-config").out == "The configuration is valid.\n"
    assert cli("serve", "--check-config", "--json").document == {"fine": True}
    (folder / "serve.toml").write_text('stor = "x"\n[serve]\nlisten = ["8901"]\n[settings]\nunknown_nodes = "no"\n')
    options = ("serve", "--config", "serve.toml", "--secrets", "none", "--set", "a=1")
    checked, started = cli(*options, "--check-config"), cli(*options)
    assert (started.status, started.err) == (checked.status, checked.err)
    assert [line.removeprefix("workloadmanager: ").partition(" ")[0] for line in checked.err.splitlines()] == [
        "serve.toml:1:",
        "none:",
        "serve.toml:3:",
        "--set",
        "serve.toml:5:",
    ]
    assert [path.name for path in folder.iterdir()] == ["serve.toml"]


def test_the_line_wins_over_a_variable_and_both_over_the_file(cli, folder, monkeypatch):
    (folder / "serve.toml").write_text('[serve]\nlisten = "of-the-file"\n')
    monkeypatch.setenv("WORKLOADMANAGER_CONFIG", "serve.toml")
    assert "'of-the-file'" in cli("serve", "--check-config").err
    monkeypatch.setenv("WORKLOADMANAGER_LISTEN", "of-the-variable")
    assert "'of-the-variable'" in cli("serve", "--check-config").err
    assert "'of-the-line'" in cli("serve", "--check-config", "--listen", "of-the-line").err


def test_a_variable_opens_or_closes_all_addresses_unless_the_line_says_otherwise(cli, monkeypatch):
    monkeypatch.setenv("WORKLOADMANAGER_CLOSED", "1")
    monkeypatch.setenv("WORKLOADMANAGER_INSECURE", "1")
    assert "exclude each other" in cli("serve", "--check-config").err
    assert cli("serve", "--check-config", "--closed").status == 0
    assert cli("serve", "--check-config", "--insecure").status == 0
    assert "exclude each other" in cli("serve", "--check-config", "--closed", "--insecure").err


def test_a_secret_is_shown_once_or_as_a_line_of_the_file(cli):
    assert re.fullmatch(r"[0-9a-f]{64}\n", cli("key", "secret").out)
    assert re.fullmatch(r'"node:n-1" = "[0-9a-f]{64}"\n', cli("key", "secret", "node:n-1").out)
    assert cli("key", "secret", "root").status == 1


@contextmanager
def closed_server(folder, *options):
    """Run a closed server for a block, and yield what it said first."""
    arguments = ("serve", "--closed", "--store", ":memory:", "--listen", "tcp://127.0.0.1:0", *options)
    with subprocess.Popen([*COMMAND, *arguments], stdout=subprocess.PIPE, text=True, cwd=folder) as server:
        try:
            yield "".join(takewhile(lambda line: not line.startswith("Stop"), server.stdout))
        finally:
            server.terminate()


@pytest.mark.process
@pytest.mark.usefixtures("ctrl_c")
def test_what_to_type_next_works_at_a_closed_server(cli, folder, monkeypatch):
    with closed_server(folder) as said:
        monkeypatch.delenv("WORKLOADMANAGER_STORE")
        monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", "correct horse battery staple")
        joining, secret = re.findall(r" workloadmanager (.*)", said)
        login = cli(*joining.replace("NAME", "olga").split()).out.rpartition("Next: workloadmanager ")[2]
        assert [cli(*line.split()).status for line in (login, "reservation list", secret)] == [0, 0, 0]
        assert (login.split()[0], "redis-cli" in said) == ("login", False)


@pytest.mark.process
@pytest.mark.usefixtures("ctrl_c")
def test_a_closed_server_names_the_address_to_hand_out_and_the_login_of_its_operator(cli, folder, monkeypatch):
    secret = cli("key", "secret").out.strip()
    (folder / "secrets.toml").touch(mode=0o600)
    (folder / "secrets.toml").write_text(f'operator = "{secret}"')
    options = ("--http", "127.0.0.1:0", "--url", "https://grid.example", "--secrets", "secrets.toml")
    with closed_server(folder, *options) as said:
        monkeypatch.setenv("WORKLOADMANAGER_SECRET", secret)
        (login,) = re.findall(r" workloadmanager (.*)", said)
        assert "as operator" in cli(*login.split()).out
        assert ("Hand out https://grid.example: " in said, "curl" in said) == (True, False)
