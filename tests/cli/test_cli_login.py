"""Logging in once for all later commands."""

import json

import pytest

import workloadmanager
from workloadmanager.server import Gedis

from .conftest import SECRET, answering


@pytest.fixture
def alice(keys, cli, running, monkeypatch):
    """The command line, without a store or a server in the environment, after alice has logged in."""
    assert keys.is_dir()
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    assert cli("login", running, "--user", "alice", "--key", "alice", "--name", "home").status == 0
    return cli


def test_commands_use_the_server_and_the_role_of_the_login(alice, running):
    assert alice("reservation", "list", "--json").document["reservations"][0]["id"] == 1
    known = alice("whoami", "--json").document
    assert (known["name"], known["connect"], known["role"], known["login"]) == ("home", running, "user:alice", "alice")
    assert (known["server"], known["problem"]) == ("user:1", "")
    assert alice("whoami").out == f"home ({running}), as user:alice. The server agrees: your role is user:1.\n"
    assert alice("shell", "-c", "wm.role").out == "'user:1'\n"


def test_the_login_is_stored_in_a_file_for_its_owner_without_any_secret(alice, running, folder, monkeypatch):
    monkeypatch.setenv("WORKLOADMANAGER_SECRET", SECRET)
    assert alice("login", running, "--operator", "--name", "boss").status == 0
    assert alice("login", running.replace("//", f"//operator:{SECRET}@"), "--name", "typed").status == 0
    stored = folder / "config/workloadmanager/logins.json"
    assert (stored.stat().st_mode & 0o777, SECRET in stored.read_text()) == (0o600, False)
    assert alice("metrics").status == 0
    monkeypatch.delenv("WORKLOADMANAGER_SECRET")
    assert "to log in as operator, set WORKLOADMANAGER_SECRET" in alice("metrics").err


def test_a_login_with_only_an_address_leads_to_a_user(alice, running):
    assert alice("login", running).out.endswith(f"Next: workloadmanager user add NAME --connect {running}\n")


def test_several_grids_have_names(alice, running, monkeypatch):
    alice("login", running, "--user", "bob", "--key", "bob")
    listed = alice("login", "--json").document["logins"]
    assert [(each["name"], each["role"], each["current"]) for each in listed] == [
        ("home", "user:alice", False),
        (running.removeprefix("tcp://"), "user:bob", True),
    ]
    assert alice("login", "home").out == f"Commands now use home ({running}), as user:alice.\n"
    assert "*  home" in alice("login").out
    monkeypatch.setenv("_WORKLOADMANAGER_COMPLETE", "complete_bash")
    monkeypatch.setenv("COMP_WORDS", "workloadmanager\nlogin\nho")
    monkeypatch.setenv("COMP_CWORD", "2")
    assert alice().out == "home\n"


def test_a_misspelt_login_is_named_with_the_similar_one(alice):
    assert 'there is no login "hone"; did you mean' in alice("login", "hone").err


def test_logging_out_leads_back_to_the_store(alice, running):
    alice("login", running, "--user", "bob", "--key", "bob", "--name", "work")
    assert alice("logout", "home").out == "The login home is forgotten.\n"
    assert alice("whoami", "--json").document["server"] == "user:2"
    assert alice("logout").status == 0
    assert alice("whoami").out.startswith("You are not logged in: commands use the store at ")
    assert alice("logout").err.startswith("workloadmanager: you are not logged in\nNext: workloadmanager login")
    assert alice("user", "list", "--json").document == {"users": []}


def test_a_login_that_the_server_refuses_is_not_stored(cli, keys, running, monkeypatch):
    assert keys.is_dir()
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    assert cli("login", running, "--user", "alice", "--key", "bob").status == 1
    assert cli("login", "--json").document == {"logins": []}


def test_a_newcomer_who_logs_in_is_told_how_to_join(cli, keys, running, monkeypatch):
    assert keys.is_dir()
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    refused = cli("login", running, "--user", "emil", "--key", "bob")
    assert f"If you are new there: workloadmanager user add emil --key bob --connect {running}\n" in refused.err


@pytest.mark.parametrize("line", ["workload retry 1-1", "reservation returned 1 --from farmer"])
def test_what_only_the_customer_may_do_leads_others_to_a_login(alice, line):
    refused = alice(*line.split(), "--role", "user:bob", "--login", "bob")
    assert refused.err.endswith("Next: workloadmanager login ADDRESS --user 1 --key KEY\n")


def test_options_and_variables_win_over_the_login(alice, running, folder, monkeypatch):
    assert alice("user", "list", "--store", ":memory:", "--json").document == {"users": []}
    assert alice("whoami", "--role", "user:bob", "--login", "bob", "--json").document["server"] == "user:2"
    assert alice("whoami", "--connect", running, "--json").document["server"] != "user:1"
    monkeypatch.setenv("WORKLOADMANAGER_SECRET", SECRET)
    assert alice("whoami", "--json").document["server"] == "operator"
    monkeypatch.setenv("WORKLOADMANAGER_STORE", str(folder / "store"))
    assert alice("whoami", "--json").document == {"store": str(folder / "store")}
    assert "WORKLOADMANAGER_STORE is set, and wins" in alice("login", "home").out


def test_whoami_says_if_the_server_refuses(deployed, keys, cli, monkeypatch):
    assert keys.is_dir()
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    with answering(deployed / "store") as manager:
        address = manager.addresses[0]
        assert cli("login", address, "--user", "alice", "--key", "alice").status == 0
        operator = address.replace("//", f"//{SECRET}@")
        assert cli("user", "edit", "alice", "--key", "bob", "--connect", operator).status == 0
        finished = cli("whoami")
    assert (finished.status, "This fails: " in finished.out) == (1, True)


def test_the_address_of_the_dashboard_is_enough(cli, monkeypatch):
    """Its port is that of HTTP; commands use the default port of the same host."""
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    address = "tcp://127.83.1.77:8901"  # no other program listens at this address of the local machine
    with workloadmanager.start(":memory:", gedis=Gedis(listen=address), packages=None):
        assert cli("login", "http://127.83.1.77:8900/orders", "--json").document["connect"] == address
        assert cli("logout").status == 0
        for page in ("http://127.83.1.77:8900", "HTTP://127.83.1.77/reservations?state=pay"):
            assert cli("whoami", "--connect", page, "--json").document["connect"] == address
            assert cli("user", "list", "--connect", page).status == 0


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("{", "Input data was truncated"),
        ('{"current": "", "grids": {"home": {}}}', "missing required field `connect`"),
        ('{"current": "home", "grids": {}}', "it has no login 'home'"),
        (b"\xff", "is damaged"),
    ],
)
def test_a_broken_file_is_named_with_what_to_do(alice, folder, text, reason):
    stored = folder / "config/workloadmanager/logins.json"
    stored.write_bytes(text if isinstance(text, bytes) else text.encode())
    finished = alice("reservation", "list")
    assert (finished.status, reason in finished.err, str(stored) in finished.err) == (1, True, True)
    assert finished.err.endswith("Next: workloadmanager logout --all\n")
    for line in ("key list", "serve --check-config", "user list --store :memory:", "logout --all", "user list"):
        assert alice(*line.split()).status == 0


def test_a_file_that_others_can_read_is_refused(alice, folder):
    stored = folder / "config/workloadmanager/logins.json"
    stored.chmod(0o644)
    assert f"chmod 600 {stored}" in alice("user", "list").err


def logins_of(cli):
    return {each["name"]: (each["role"], each["login"]) for each in cli("login", "--json").document["logins"]}


def test_a_second_person_at_a_server_gets_a_login_of_her_own(alice, running):
    host = running.removeprefix("tcp://")
    for user in ("bob", "carol", "carol", "2"):
        assert alice("login", running, "--user", user, "--key", "carol" if user == "carol" else "bob").status == 0
    assert logins_of(alice) == {
        "home": ("user:alice", "alice"),
        host: ("user:2", "bob"),
        f"carol@{host}": ("user:carol", "carol"),
    }


def test_a_login_that_takes_the_name_of_another_one_says_so(alice, running):
    finished = alice("login", running, "--user", "bob", "--key", "bob", "--name", "home")
    assert f"It replaces home ({running}), as user:alice." in finished.out


def test_a_login_keeps_its_user_under_another_name_and_with_another_key(alice, keys):
    assert alice("login", "home", "--name", "house").status == 0
    assert logins_of(alice) == {"house": ("user:alice", "alice")}
    assert alice("login", "house", "--key", "bob").status == 1
    assert alice("login", "house", "--key", str(keys / "alice.key")).status == 0
    assert logins_of(alice) == {"house": ("user:alice", str(keys / "alice.key"))}
    assert alice("whoami", "--json").document["server"] == "user:1"


@pytest.mark.parametrize("made_by", ["this version", "an earlier one"])
def test_a_login_outlasts_the_name_of_its_user(grid, cli, monkeypatch, made_by):
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    with answering(grid / "store") as manager:
        assert cli("login", manager.addresses[0], "--user", "alice", "--key", "alice", "--name", "home").status == 0
        if made_by == "an earlier one":
            login = {"connect": manager.addresses[0], "role": "user:alice", "login": "alice"}
            stored = grid / "config/workloadmanager/logins.json"
            stored.write_text(json.dumps({"current": "home", "grids": {"home": login}}))
        assert cli("user", "edit", "alice", "--name", "alicia", "--sign-with", "alice").status == 0
        known = cli("whoami", "--json").document
    assert (known["role"], known["server"]) == ("user:alicia", "user:1")
    assert logins_of(cli) == {"home": ("user:alicia", "alice")}
