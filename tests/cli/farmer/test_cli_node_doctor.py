"""``workloadmanager node doctor``, asked by a user who is not root: the machine's own checks are in tests/node."""

import shlex
import shutil
import sys
from types import SimpleNamespace

import pytest


@pytest.fixture
def diagnose(cli, folder, monkeypatch):
    """Run the command as another user than root, with a program that is installed in the folder of the test."""
    program = folder / "bin" / "workloadmanager"
    program.parent.mkdir()
    program.touch(mode=0o755)
    monkeypatch.setattr("os.geteuid", lambda: 1000)
    monkeypatch.delenv("WORKLOADMANAGER_CHECK_IMAGES", raising=False)  # it would be among those that sudo keeps

    def run(*arguments):
        typed = ("node", "doctor", *arguments)
        monkeypatch.setattr(sys, "argv", [str(program), *typed])
        return cli(*typed)

    return run


def advice(finished):
    """Return the words of the command that does the same as root."""
    (found,) = (each for each in finished.document["findings"] if each["about"] == "rights")
    assert found["severity"] == "wrong"
    return shlex.split(found["next"])


def test_the_command_for_root_works_without_the_path_of_the_user(diagnose, folder, monkeypatch):
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    monkeypatch.delenv("WORKLOADMANAGER_KEYS")
    finished = diagnose("--json")
    assert advice(finished) == ["sudo", str(folder / "bin" / "workloadmanager"), "node", "doctor", "--json"]
    assert finished.status == 1


def test_with_sudo_it_uses_the_store_and_the_keys_of_the_person_who_typed_it(diagnose, stores, folder, monkeypatch):
    for name in ("WORKLOADMANAGER_STORE", "WORKLOADMANAGER_KEYS", "XDG_DATA_HOME"):
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(folder / "root"))
    monkeypatch.setenv("SUDO_USER", "alice")
    monkeypatch.setattr("pwd.getpwnam", {"alice": SimpleNamespace(pw_dir=str(folder / "alice"))}.__getitem__)
    shutil.copytree(stores / "grid", folder / "alice/.local/share/workloadmanager/bcdb")
    assert "the store opens" in diagnose().out


def test_with_sudo_it_uses_the_login_of_the_person_who_typed_it(diagnose, cli, served, folder, monkeypatch):
    for name in ("WORKLOADMANAGER_CONNECT", "WORKLOADMANAGER_SECRET", "XDG_CONFIG_HOME"):
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(folder / "alice"))
    assert cli("login", served.addresses[0]).status == 0
    monkeypatch.setenv("HOME", str(folder / "root"))
    monkeypatch.setenv("SUDO_USER", "alice")
    monkeypatch.setattr("pwd.getpwnam", {"alice": SimpleNamespace(pw_dir=str(folder / "alice"))}.__getitem__)
    assert f"{served.addresses[0]} answers" in diagnose().out


def test_node_run_refuses_a_machine_that_lacks_something_with_all_advice(diagnose, cli):
    assert diagnose().status == 1
    finished = cli("node", "run", "--farm", "green")
    assert finished.status == 1
    sentence, following, otherwise = finished.err.splitlines()
    assert "this machine cannot be a node yet: only root" in sentence
    assert following.startswith("Next: sudo ")
    assert otherwise.endswith("workloadmanager node simulate --farm green")


def test_the_command_for_root_keeps_variables_and_never_shows_a_secret(diagnose, served, monkeypatch):
    assert served.addresses
    monkeypatch.delenv("WORKLOADMANAGER_KEYS")
    kept = "--preserve-env=WORKLOADMANAGER_CONNECT,WORKLOADMANAGER_SECRET"
    assert advice(diagnose("--json"))[:2] == ["sudo", kept]


def test_it_says_whether_the_server_can_be_used(diagnose, served):
    assert f"ok      {served.addresses[0]} answers" in diagnose().out
    assert "there is no store" not in diagnose().out


def test_it_says_whether_the_store_can_be_used(diagnose, grid):
    found = diagnose("--json").document["findings"]
    assert {"rights", "opening"} <= {each["about"] for each in found}
    assert "deadlines" not in {each["about"] for each in found}  # these are for the operator
    (grid / "store" / "data.mdb").unlink()
    assert f"there is no store in {grid}" in diagnose().out


@pytest.mark.parametrize("has_sudo", [False, True])
def test_a_machine_that_has_not_joined_yet_needs_no_store(diagnose, folder, monkeypatch, has_sudo):
    for name in ("WORKLOADMANAGER_STORE", "XDG_DATA_HOME"):
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(folder / "root"))
    monkeypatch.setenv("SUDO_USER", "alice" if has_sudo else "")
    monkeypatch.setattr("pwd.getpwnam", {"alice": SimpleNamespace(pw_dir=str(folder / "alice"))}.__getitem__)
    finished = diagnose("--json")
    last = finished.document["findings"][-1]
    assert (last["about"], last["severity"], "node join" in last["next"]) == ("server", "ok", True)
    assert "bcdb" not in finished.out
    assert "there is no folder" in diagnose("--store", "mistyped").out


@pytest.mark.parametrize(
    ("arguments", "named"),
    [
        (("https://grid.example", "a" * 25), "token: "),
        (("a" * 26, "https://grid.example"), "token: "),
        (("grid example", "a" * 26), "URL: "),
        (("https://grid.example", "a" * 26, "--name-price", "1"), "--name-price: "),
        (("https://grid.example", "a" * 26, "--data-dir", "a\nExecStart=b"), "--data-dir: "),
        (("https://grid.example", "a" * 26), "Next: sudo "),
    ],
)
def test_node_join_names_an_error_before_it_asks_the_server(diagnose, cli, arguments, named):  # noqa: ARG001 - not root
    finished = cli("node", "join", *arguments)
    assert (finished.status, named in finished.err) == (1, True), finished.err
