"""By default every TCP address is closed, and only the programs of the server's own user get in without a login."""

import socket
import stat
import threading

import httpx
import pytest
from support.world import OPERATOR, STRANGER, node, user

import workloadmanager
from workloadmanager.common.guest_secret import find_guest_secret, locate_guest_secret
from workloadmanager.errors import PermissionDenied
from workloadmanager.server import Gedis


@pytest.fixture(autouse=True)
def _own_home(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "alice"))


def ask_role(address):
    with workloadmanager.connect(address, attempts=1, timeout=10) as client:
        return client.role


def test_her_client_is_a_guest_and_that_of_another_user_a_stranger(start, tmp_path, monkeypatch):
    (address,) = start(gedis="tcp://127.0.0.1:0").addresses
    assert ask_role(address) == ask_role(address.replace("127.0.0.1", "localhost")) == "guest"
    assert stat.S_IMODE(locate_guest_secret().stat().st_mode) == 0o600
    secret = locate_guest_secret().read_text()
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "mallory"))
    assert (ask_role(address), ask_role(address.replace("//", f"//{secret}@"))) == ("stranger", "guest")


def test_a_browser_gets_in_by_the_secret_also_after_a_restart_and_nobody_without_it(start):
    start(gedis=Gedis(listen=()), http="127.0.0.1:0").stop()
    secret = locate_guest_secret().read_text()
    (address,) = start(gedis=Gedis(listen=()), http="127.0.0.1:0").addresses
    with httpx.Client(base_url=address, trust_env=False) as browser:
        assert browser.get("/api/v2/users").status_code == 401
        assert "wrong secret" in browser.post("/login", data={"secret": "x" * 43}).text
        browser.post("/login", data={"secret": secret})
        assert browser.get("/api/v2/session").json() == {"role": "guest"}
        assert browser.get("/api/v2/users").status_code == 200


def test_a_closed_server_has_no_guests_and_a_unix_socket_needs_no_secret(start, tmp_path_factory):
    manager = start(gedis=Gedis(listen="tcp://127.0.0.1:0", closed=True))
    assert ask_role(manager.addresses[0]) == "stranger"
    manager.stop()
    assert ask_role(start(gedis=f"unix://{tmp_path_factory.mktemp('s')}/s").addresses[0]) == "guest"
    assert not locate_guest_secret().exists()


def test_a_program_that_takes_the_port_of_her_crashed_server_gets_no_secret(start):
    start(gedis="tcp://127.0.0.1:0").stop()
    received = []
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        locate_guest_secret().with_name(f"serving-127.0.0.1-{port}").touch()

        def listen():
            with other.accept()[0] as connection:
                received.append(connection.recv(1024))

        threading.Thread(target=listen).start()
        with pytest.raises(workloadmanager.errors.Unavailable):
            ask_role(f"tcp://127.0.0.1:{port}")
    assert (b"HELLO" in received[0], b"AUTH" in received[0], find_guest_secret("127.0.0.1", port)) == (True, False, "")


def test_a_server_without_a_home_starts_closed(start, tmp_path, monkeypatch, caplog):
    (tmp_path / "file").touch()
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "file"))
    assert ask_role(start(gedis="tcp://127.0.0.1:0").addresses[0]) == "stranger"
    assert "no secret can be kept" in caplog.text


def test_a_result_that_a_node_has_signed_counts_only_if_that_node_or_the_operator_sends_it(new_world):
    world = new_world
    report = {"global_workload_id": f"{world.bring('deploy').id}-1", "result": world.north.result("error")}
    for caller in (STRANGER, user(world.mallory), user(world.alice), node(world.south)):
        with pytest.raises(PermissionDenied):
            world.call("set_workload_result", caller=caller, **report)
    for caller in (node(world.north), OPERATOR):
        assert world.call("set_workload_result", caller=caller, **report).next_action == "deploy"
