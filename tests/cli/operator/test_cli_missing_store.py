"""Only a command that can be the first one creates a store: for all others, the place is mistyped."""

import tarfile

import pytest

from workloadmanager.cli._app import application

from ..conftest import ALICE

FIRST = {"user add", "serve", "shell", "bcdb import", "bcdb restore"}
OF_THE_MACHINE = {"node run", "node doctor"}  # they examine it first, and then use the store as `node simulate` does
WITHOUT_MANAGER = {"whoami", "doctor", "explain", "bcdb copy", "bcdb compact", "bcdb upgrade"}
VALUES = {"PURPOSE": "farmer", "STATE": "ok", "KEY": "alice", "FILE": "new.yaml", "GWID": "1-1", "SERVICE": "1-1"}
VALUES |= {"FROM": "1-1:/data"}
MORE = {"user edit": ["--name", "a"], "farm edit": ["--name", "a"], "node edit": ["--name", "a"], "node add": ["a"]}
MORE |= {"run": ["--entrypoint", "sh"]}
MORE |= {"farm add": ["--farmer", "alice"], "workload export": ["out.tar"], "workload import": ["in.tar"]}


def commands():
    """Yield the words of each command that takes a store, and values for what it has to be given."""
    program = application()
    for first in program.commands:
        found = program.get_command(None, first)
        verbs = {f"{first} {verb}": found.get_command(None, verb) for verb in getattr(found, "commands", ())}
        for command_line, command in (verbs or {first: found}).items():
            if any(each.name == "store" for each in command.params):
                needed = [each for each in command.params if each.required]
                flags = [each.opts[:1] if each.param_type_name == "option" else [] for each in needed]
                known = VALUES | ({"FOLDER": "/data"} if first == "workload" else {})
                values = [[*flag, known.get(each.metavar, "1")] for flag, each in zip(flags, needed, strict=True)]
                yield command_line, [word for value in values for word in value] + MORE.get(command_line, [])


def test_no_other_command_creates_a_store_at_a_mistyped_place(cli, keys, folder):
    (folder / "compose.yaml").write_text("services: {web: {image: nginx}}")
    with tarfile.open(folder / "in.tar", "w") as archive:
        archive.add("compose.yaml")
    tried = dict(each for each in commands() if each[0] not in FIRST | OF_THE_MACHINE)
    assert {"metrics", "clock confirm", "user notify", "reservation sign", "node pause", "reservation new"} <= {*tried}
    for command_line, values in tried.items():
        finished = cli(*command_line.split(), *values, "--store", "stroe")
        assert not (keys.parent / "stroe").exists(), command_line
        if command_line not in WITHOUT_MANAGER:
            assert (command_line, finished.status, "store at stroe" in finished.err) == (
                command_line,
                1,
                True,
            )


@pytest.mark.parametrize("command", ["reservation list", "user show alice", "attention", "clock confirm"])
def test_an_empty_folder_and_a_variable_are_no_excuse(cli, folder, monkeypatch, command):
    (folder / "empty").mkdir()
    for location in ("stroe", "empty"):
        refused = cli(*command.split(), "--store", location)
        assert refused.status == 1
        assert f"there is no store at {location}; name another one with --store" in refused.err
        monkeypatch.setenv("WORKLOADMANAGER_STORE", location)
        assert f"there is no store at {location}; name another one" in cli(*command.split()).err
    assert sorted(path.name for path in folder.glob("*/*.mdb")) == []
    assert not (folder / "stroe").exists()


def test_the_own_store_is_empty_until_the_first_user_creates_it(cli, folder, monkeypatch):
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    assert cli("reservation", "list", "--json").document == {"reservations": []}
    refused = cli("clock", "confirm", "--json").error
    assert (refused["kind"], "there is no store" in refused["message"]) == ("not_found", True)
    assert not (folder / "data").exists()
    assert cli("user", "add", "alice", "--public-key", ALICE.public_key).status == 0
    assert cli("clock", "confirm").status == 0


@pytest.mark.parametrize("command", ["up", "down", "ps", "logs", "stop", "backup list", "farm add a --farmer b"])
def test_who_has_neither_a_login_nor_a_store_is_told_to_log_in(cli, folder, monkeypatch, command):
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    (folder / "compose.yaml").write_text("services: {web: {image: nginx}}")
    refused = cli(*command.split())
    assert refused.err.startswith("workloadmanager: you are not logged in")
    assert refused.err.endswith("Next: workloadmanager login URL\n")
    assert "login" not in cli(*command.split(), "--store", "stroe").err
