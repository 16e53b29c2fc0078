"""One service in this process: its signals, what it sets for itself, how it ends, and what it tells systemd."""

import gc
import os
import resource
import signal
import socket
import sys
import time
from dataclasses import replace
from pathlib import Path

import psycopg
import pykka
import pytest
from support.world import World

from workloadmanager.bcdb import open_store, without_password
from workloadmanager.cli import main
from workloadmanager.engine import ReservationCodec
from workloadmanager.errors import InputError, Unavailable
from workloadmanager.server import Configuration, check, notify, serve

HERE = Configuration(store=":memory:", listen=("tcp://127.0.0.1:0",))
CERTIFICATES = Path(__file__).parent / "certificates"
SIGNALS = (signal.SIGTERM, signal.SIGINT)


@pytest.mark.parametrize("number", SIGNALS)
def test_the_first_signal_stops_it_in_order_and_the_next_one_is_the_systems(caplog, number):
    """It says where it answers, while it does, and leaves the process as it was."""

    def state():
        return [signal.getsignal(each) for each in SIGNALS], sys.getswitchinterval(), gc.get_threshold()

    before, seen = state(), []

    def announce(ready):
        seen.append(ready)
        signal.raise_signal(number)
        assert state()[:2] == ([signal.SIG_DFL] * 2, pytest.approx(1e-4))

    with caplog.at_level("INFO"):
        serve(check(HERE), announce)
    (((address, is_open),),) = [ready.addresses for ready in seen]
    assert (seen[0].store, address.host, address.port > 0, is_open) == (":memory:", "127.0.0.1", True, False)
    assert (state(), gc.get_freeze_count()) == (before, 0)
    assert f"stopping after {number.name}" in caplog.text


@pytest.mark.parametrize(("action", "stops"), [(signal.SIG_DFL, "SIGHUP"), (signal.SIG_IGN, "SIGTERM")])
def test_the_end_of_its_terminal_stops_it_in_order_unless_it_runs_under_nohup(caplog, action, stops):
    """The shell and the system may both send the signal."""

    def announce(_):
        signal.raise_signal(signal.SIGHUP)
        signal.raise_signal(signal.SIGHUP)
        if stops == "SIGTERM":
            signal.raise_signal(signal.SIGTERM)

    before = signal.signal(signal.SIGHUP, action)
    try:
        with caplog.at_level("INFO"):
            serve(check(HERE), announce)
        assert signal.getsignal(signal.SIGHUP) is action
    finally:
        signal.signal(signal.SIGHUP, before)
    assert f"stopping after {stops}" in caplog.text


def test_it_is_ready_when_its_dashboard_has_read_what_waits(tmp_path, monkeypatch):
    with World(path=str(tmp_path)) as world:
        world.clock.now = now = int(time.time())
        made = world.register(world.order(expiration_provisioning=now + 3600, expiration_reservation=now + 7200))
    read, seen, all_run = [], [], ReservationCodec.all_run
    monkeypatch.setattr(
        ReservationCodec, "all_run", lambda self, record: read.append(record.id) or all_run(self, record)
    )

    def announce(_):
        seen.extend(read)
        signal.raise_signal(signal.SIGTERM)

    serve(check(replace(HERE, store=str(tmp_path), http=("127.0.0.1:0",))), announce)
    assert seen == [made.id]


def test_a_key_that_others_may_read_is_warned_of_once(caplog, tmp_path):
    """Both the check and the server read it."""
    both = tmp_path / "both.pem"
    both.write_bytes(b"".join((CERTIFICATES / f"{name}.pem").read_bytes() for name in ("certificate", "key")))
    both.chmod(0o644)
    encrypted = replace(HERE, listen="tls://127.0.0.1:0", tls_certificate=both)
    serve(check(encrypted), lambda _: signal.raise_signal(signal.SIGTERM))
    assert caplog.text.count(f"other users can read the TLS key: chmod 600 {both}") == 1


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a file away")
@pytest.mark.parametrize(("owner", "warnings"), [(0, 0), (1000, 1)])
def test_only_root_can_share_a_key_with_a_group_without_a_warning(caplog, tmp_path, owner, warnings):
    both = tmp_path / "both.pem"
    both.write_bytes(b"".join((CERTIFICATES / f"{name}.pem").read_bytes() for name in ("certificate", "key")))
    both.chmod(0o640)
    os.chown(both, owner, -1)
    encrypted = replace(HERE, listen="tls://127.0.0.1:0", tls_certificate=both)
    serve(check(encrypted), lambda _: signal.raise_signal(signal.SIGTERM))
    assert caplog.text.count("other users can read the TLS key") == warnings


def test_a_service_that_is_stopped_from_inside_ends_with_an_error():
    """Whoever watches it starts it again."""
    with pytest.raises(Unavailable, match="stopped unexpectedly"):
        serve(check(HERE), lambda _: pykka.ActorRegistry.stop_all())


@pytest.mark.parametrize(("connections", "least"), [(200, 200), (2**31, 100)])
def test_the_limit_of_open_files_is_raised_to_what_the_connections_need(connections, least):
    """As far as the system allows it: a service with fewer connections is better than none."""
    before, limits = resource.getrlimit(resource.RLIMIT_NOFILE), []
    resource.setrlimit(resource.RLIMIT_NOFILE, (100, before[1]))

    def stop(_):
        limits.append(resource.getrlimit(resource.RLIMIT_NOFILE)[0])
        signal.raise_signal(signal.SIGTERM)

    try:
        serve(check(replace(HERE, limits={"maximum_connections": connections})), stop)
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, before)
    assert limits[0] >= least


# systemd


@pytest.fixture(params=["file", "abstract"])
def systemd(request, tmp_path, monkeypatch):
    """A service manager that listens on a socket with a path, or with a name that stands for one without a file."""
    name = f"workloadmanager-test-{os.getpid()}"
    path = str(tmp_path / name) if request.param == "file" else f"\0{name}"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listening:
        listening.bind(path)
        listening.settimeout(10)
        monkeypatch.setenv("NOTIFY_SOCKET", path.replace("\0", "@"))
        yield listening


def test_each_state_is_a_line_of_one_datagram(systemd):
    assert notify("READY=1", "STATUS=serves")
    assert systemd.recv(4096) == b"READY=1\nSTATUS=serves"


@pytest.mark.parametrize("address", ["", "relative/path", "vsock:2:1", "/no/such/socket"])
def test_without_a_service_manager_the_service_goes_on(monkeypatch, caplog, address):
    """One that is gone is logged."""
    monkeypatch.setenv("NOTIFY_SOCKET", address)
    assert not notify("READY=1")
    assert ("cannot send READY=1 to the service manager" in caplog.text) is address.startswith("/")


# The password of a database

PASSWORD = "Zebra?Zebra:Zebra&Zebra=Zebra#Zebra"  # noqa: S105 - of a database of this test
"""Characters that end a part of an address elsewhere; PostgreSQL reads each as part of the password."""


@pytest.mark.process
@pytest.mark.parametrize("systemd", ["file"], indirect=True)
@pytest.mark.parametrize("options", [[], ["--json"], ["--log-format", "json", "--log-level", "debug"]])
def test_a_service_never_shows_the_password_of_its_database(options, new_database, capfd, monkeypatch, systemd):
    """Not on stdout, in the log, or to systemd."""
    address = new_database().replace("postgresql:///", f"postgresql://postgres:{PASSWORD}@/")
    monkeypatch.setattr("workloadmanager.server._service._report", lambda *_: signal.raise_signal(signal.SIGTERM))
    assert main(["serve", "--store", address, "--listen", "tcp://127.0.0.1:0", *options]) == 0
    status, (output, log) = systemd.recv(4096).decode(), capfd.readouterr()
    assert "postgresql://postgres:***@" in status
    assert "postgresql://postgres:***@" in output
    assert "Zebra" not in output + log + status


@pytest.mark.parametrize(
    ("address", "shown"),
    [
        (f"postgresql://ann:{PASSWORD}@db/grid", "postgresql://ann:***@db/grid"),
        ("postgresql://ann:Ze@br/a@db1:5432,db2/grid?a=b", "postgresql://ann:***@db1:5432,db2/grid?a=b"),
        ("postgresql://ann@db:5432/grid", "postgresql://ann@db:5432/grid"),
        ("postgresql:///grid?host=/run&password=Zebra&Zebra", "postgresql:///grid?host=/run&password=***"),
        ("postgresql://db/grid?pass%77ord=Zebra", "postgresql://db/grid?pass%77ord=***"),
        ("postgresql://db/grid?sslpassword=Zebra", "postgresql://db/grid?sslpassword=***"),
        (Path("postgresql://ann:Zebra@db/grid"), "postgresql:/ann:***@db/grid"),
        ("host=db user=ann password='Zebra Zebra'", "host=db user=ann password=***"),
        ("/srv/stores/a@b:c", "/srv/stores/a@b:c"),
    ],
)
def test_the_address_of_a_store_is_shown_without_its_password(address, shown):
    assert without_password(address) == shown
    assert "Zebra" not in repr(Configuration(store=str(address)))


@pytest.mark.parametrize(
    "address",
    [
        "postgresql://ann:Zebra%Zebra@localhost:1/grid",
        "postgresql://ann:x@Zebra@localhost:1/grid",
        "postgresql://ann:1/Zebra@localhost:1/grid",
        "postgresql://ann:Zebra?Zebra/x@localhost:1/grid",
        "postgresql://localhost:1/grid?password=x&Zebra",
        "host=localhost port=1 password=Zebra",
        Path("postgresql://ann:Zebra@localhost:1/grid"),
    ],
)
def test_an_address_that_cannot_be_read_is_refused_without_its_password(address, tmp_path, monkeypatch):
    """What PostgreSQL takes for a host or an option may be a piece of the password."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(psycopg.Connection, "connect", lambda *_, **__: pytest.fail("it is taken for an address"))
    with pytest.raises(InputError) as refused:
        open_store(address)
    assert "Zebra" not in repr(refused.value) + str(refused.value) + repr(refused.value.__cause__)
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("command", ["serve A", "bcdb export A", "bcdb restore A --store new", "bcdb compact A"])
def test_an_address_in_a_wrong_place_is_refused_without_its_password(command, capfd, tmp_path, monkeypatch):
    """Where a file or nothing belongs, the refusal quotes what was typed."""
    monkeypatch.chdir(tmp_path)
    assert main(command.replace("A", "postgresql://ann:Zebra@db/grid").split())
    assert "Zebra" not in "".join(capfd.readouterr())
    assert not list(tmp_path.iterdir())
