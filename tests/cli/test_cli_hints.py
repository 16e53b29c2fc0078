"""Help and hints fit their reader: she can run what they name."""

import re
import shutil

import pytest

from workloadmanager.errors import Conflict

from .conftest import NODE, SECRET


@pytest.fixture
def as_user(folder, served, monkeypatch):
    """Let commands log in as a user, who has only her own key."""
    monkeypatch.delenv("WORKLOADMANAGER_SECRET")

    def log_in(name):
        (folder / name).mkdir(mode=0o700)
        shutil.copy(folder / "keys" / f"{name}.key", folder / name)
        for variable, value in {"KEYS": str(folder / name), "ROLE": f"user:{name}", "LOGIN": name}.items():
            monkeypatch.setenv(f"WORKLOADMANAGER_{variable}", value)

    assert served.addresses
    return log_in


def test_at_a_terminal_the_help_is_short_names_all_commands_and_ends_with_the_first_steps(cli, monkeypatch):
    assert "│ setup " in cli("--help").out
    monkeypatch.setattr("workloadmanager.cli._command.is_terminal", lambda: True)
    said = cli("--help").out
    marks = ["│ up ", "For farmers", " node, farm", "For operators", " setup,", "--json", "Where to begin"]
    assert sorted(marks, key=said.index) == marks
    assert len(said.splitlines()) <= 52
    steps = re.findall(r"│ .*workloadmanager (.*?) *│", said.partition("Where to begin")[2])
    assert [cli(*line.split(), "--help").status for line in steps] == [0] * 5


def test_a_customer_sees_her_commands_on_the_first_screen(cli, monkeypatch):
    monkeypatch.setattr("workloadmanager.cli._command.is_terminal", lambda: True)
    screen = "\n".join(cli("--help").out.splitlines()[:24])
    verbs = ["up", "down", "ps", "logs", "exec", "run", "stop", "start", "restart", "rollback"]
    verbs += ["backup", "restore", "move", "reservation", "workload"]
    assert re.findall(r"(?m)^│ ([a-z]+) ", screen) == verbs


@pytest.mark.usefixtures("deployed")
def test_a_reservation_begins_with_how_it_is_doing(cli):
    def first_line():
        return cli("reservation", "get", "1").out.splitlines()[0]

    assert first_line() == "Reservation 1 is starting: 0 of 1 ok, 1 pending."
    cli("workload", "result", "1-1", "--state", "error", "--key", "node")
    assert first_line() == "Reservation 1 has failed: 0 of 1 ok, 1 error."
    cli("workload", "result", "1-1", "--state", "ok", "--key", "node")
    assert first_line() == "Reservation 1 runs: 1 of 1 ok."


def test_only_who_can_sign_is_told_the_command(cli, registered, as_user):  # noqa: ARG001 - the store
    as_user("alice")
    said = cli("reservation", "get", "1").out
    assert ("waits for bob" in said, "Next:" in said) == (True, False)
    as_user("bob")
    assert cli("reservation", "get", "1").out.endswith("Next: workloadmanager reservation sign provision 1\n")


def test_only_the_customer_is_told_how_to_say_that_money_is_back(cli, deployed, served, as_user):  # noqa: ARG001
    served.nodes_remove(node_id=NODE.node_id, lost=True)
    as_user("farmer")
    said = cli("reservation", "get", "1").out
    assert ("has to return" in said, "reservation returned" in said) == (True, False)
    as_user("alice")
    assert "reservation returned" in cli("reservation", "get", "1").out


def test_who_lost_her_key_is_sent_to_the_operator(cli, grid, as_user):  # noqa: ARG001 - the store
    as_user("bob")
    refused = cli("user", "add", "alice", "--no-passphrase").err
    assert ("ask the operator" in refused, "user edit" in refused) == (True, False)


def test_the_doctor_gives_a_user_no_findings_of_the_operator(cli, grid, served, as_user):
    with pytest.raises(Conflict):  # a backup that fails is a warning
        served.store.backup(grid / "keys")
    as_user("alice")
    findings = cli("doctor", "--json").document["findings"]
    assert findings
    assert not [each for each in findings if each["about"] == "backup"]


def test_without_a_terminal_a_login_names_the_variable_of_the_secret(cli, running):
    refused = cli("login", running, "--operator").err
    assert ("WORKLOADMANAGER_SECRET" in refused, "--key" in refused) == (True, True)


@pytest.mark.process
def test_at_a_terminal_the_operator_is_asked_for_her_secret(on_a_terminal, running):
    status, seen = on_a_terminal("login", running, "--operator", answers=[("secret: ", f'"{SECRET}" ')])
    assert (status, "as operator" in seen, SECRET in seen) == (0, True, False)
