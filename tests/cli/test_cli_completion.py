"""What the shells complete: commands, options and states, and what there is in the store or at a server."""

import lzma
import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from support.programs import require_programs

import workloadmanager

from .conftest import ALICE, COMMAND, NODE, key_file

NAME = """Ann $(touch oops) "O'Neil": *"""
"""A name that others chose, with all that means something to a shell."""


@pytest.fixture
def complete(cli, monkeypatch):
    """Ask for what may follow some words, as bash does; it takes a word apart at ``:`` and ``=``."""

    def ask(*argv):
        monkeypatch.setenv("_WORKLOADMANAGER_COMPLETE", "complete_bash")
        monkeypatch.setenv("COMP_WORDS", "\n".join(("workloadmanager", *argv)))
        monkeypatch.setenv("COMP_CWORD", str(len(argv)))
        finished = cli()
        assert (finished.status, finished.err) == (0, "")
        return list(finished.out.splitlines())

    return ask


@pytest.mark.parametrize(
    ("argv", "expected"),
    [
        (["reservation", "li"], ["list"]),
        (["reservation", "list", "--st"], ["--state", "--store"]),
        (["reservation", "list", "--state", "d"], ["deploy", "delete", "deleted"]),
        (["reservation", "list", "--state", "=", "in"], ["invalid"]),
        (["reservation", "sign", "f"], ["farmer"]),
        (["reservation", "sign", ""], ["customer", "provision", "farmer", "extend", "change", "change-paid"]),
        (["workload", "ex"], ["export"]),
        (["--s"], ["--store", "--set"]),
        (["reservation", "sign", "farmer", ""], ["1"]),
        (["reservation", "sign", "farmer", "1", "--key", "c"], ["carol"]),
        (["key", "show", "fa"], ["farmer"]),
        (["key", "show", "keys/"], []),  # a file
        (["--json", "user", "show", "AL"], ["alice"]),
        (["farm", "add", "hill", "--farmer", "="], ["alice", "bob", "carol", "farmer"]),
        (["farm", "show", ""], ["green"]),
        (["node", "simulate", "--farm", "g"], ["green"]),
        (["node", "show", NODE.node_id[:2]], [NODE.node_id]),
        (["explain", "con"], ["container"]),
        (["user", "add", "a"], []),  # a new name
        (["no", "such", "command", ""], []),
    ],
    ids=" ".join,
)
@pytest.mark.usefixtures("registered")
def test_what_may_follow_is_completed(complete, argv, expected):
    assert complete(*argv) == expected


def test_letters_of_any_script_stay_as_they_are(complete, keys):
    key_file(keys / "José Ángel.key", ALICE)
    assert complete("key", "show", "J") == ["José\\ Ángel"]


def test_the_newest_reservations_come_first(complete, registered, reservation):
    with workloadmanager.start(path=registered / "store") as manager:
        for _ in range(2):
            manager.reservation_register(reservation=reservation)
    assert complete("reservation", "get", "") == ["3", "2", "1"]


def test_a_store_that_is_not_there_is_not_made(complete, folder):
    assert complete("user", "show", "") == complete("user", "show", "--store", "other", "") == []
    assert list(folder.iterdir()) == []


def test_a_store_of_an_earlier_layout_is_left_alone(complete, folder, repository):
    """To open it would upgrade it, and nobody who presses a key expects that."""
    old = lzma.decompress((repository / "tests" / "bcdb" / "layouts" / "layout-3.mdb.xz").read_bytes())
    (folder / "store").mkdir(mode=0o700)
    (folder / "store" / "data.mdb").write_bytes(old)
    assert complete("user", "show", "") == []
    assert (folder / "store" / "data.mdb").read_bytes() == old


def test_nodes_have_names_and_ids(complete, grid):
    with workloadmanager.start(path=grid / "store") as manager:
        manager.directory.add_node(node_id=NODE.node_id, farm_id=1, name="nordlys")
    assert complete("node", "show", "") == ["nordlys", NODE.node_id]
    assert complete("node", "show", NODE.node_id[:3]) == [NODE.node_id]


def ask_in_a_process(*argv):
    """Complete in a process of its own, as fish does, and return what it writes: it ends where a server is slow."""
    typed = " ".join(("workloadmanager", *argv))
    environment = {**os.environ, "_WORKLOADMANAGER_COMPLETE": "complete_fish", "_TYPER_COMPLETE_ARGS": typed}
    finished = subprocess.run(COMMAND, env=environment, capture_output=True, text=True, timeout=20, check=True)
    return finished.stdout + finished.stderr


@pytest.mark.process
@pytest.mark.usefixtures("keys")
def test_a_server_is_asked(cli, running, monkeypatch):
    """States and numbers stand beside what it offers. With a locked key nobody is asked for the passphrase."""
    at = ("--connect", running)
    assert ask_in_a_process(*at, "reservation", "get", "") == "1\tdeploy\n"
    for noun, first in (("user", "alice\tuser 1\n"), ("farm", "green\tfarm 1\n"), ("node", f"{NODE.node_id}\t\n")):
        assert ask_in_a_process(*at, noun, "show", "").startswith(first)
    with monkeypatch.context() as variables:
        variables.setenv("WORKLOADMANAGER_PASSPHRASE", "correct horse")
        assert cli("key", "new", "locked").status == 0
    assert ask_in_a_process("--role", "user:1", "--login", "locked", *at, "reservation", "get", "") == ""


@pytest.mark.process
@pytest.mark.usefixtures("folder")
def test_a_server_that_does_not_answer_is_not_waited_for():
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"tcp://127.0.0.1:{silent.getsockname()[1]}"
        assert ask_in_a_process("--connect", address, "user", "show", "") == ""


SHELLS = {
    "bash": ("bash", "--noprofile", "--rcfile", "rc", "-i"),
    "zsh": ("zsh", "-i"),
    "fish": ("fish", "--no-config", "-i", "-C", "source rc.fish"),
}
FILES = {
    "rc": "PS1='ready> '\neval \"$(workloadmanager completion bash)\"\n",
    ".zshrc": "PS1='ready> '\nautoload -U compinit\ncompinit -u\neval \"$(workloadmanager completion zsh)\"\n",
    "rc.fish": "function fish_prompt\n  echo -n 'ready> '\nend\nworkloadmanager completion fish | source\n",
}


@pytest.mark.long
@pytest.mark.process
@pytest.mark.parametrize("shell", SHELLS)
def test_a_name_is_completed_in_a_shell(grid, on_a_terminal, monkeypatch, shell):
    """The command gets the name as it is, whatever is in it and however it is begun, and nothing in it is run."""
    require_programs(shell)
    with workloadmanager.start(path=grid / "store") as manager:
        manager.phonebook.add(name=NAME, public_key=ALICE.public_key, tid=77)
    for name, text in FILES.items():
        (grid / name).write_text(text, encoding="utf-8")
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.setenv("HOME", str(grid))
    monkeypatch.setenv("TERM", "xterm")
    farms = {"hill": "--farmer ann\t", "dale": '--farmer "Ann\t', "moor": "--farmer=Ann\t"}
    answers = [("ready> ", f"workloadmanager farm add {farm} {typed}") for farm, typed in farms.items()]
    on_a_terminal(program=SHELLS[shell], answers=[*answers, ("ready> ", "exit")])
    assert not (grid / "oops").exists()
    with workloadmanager.start(path=grid / "store") as manager:
        assert {manager.directory.find_farm(farm).threebot_id for farm in farms} == {77}


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_a_command_after_the_script_for_a_shell_is_run_as_usual(cli, shell):
    assert f"_WORKLOADMANAGER_COMPLETE=complete_{shell}" in cli("completion", shell).out
    assert cli("key", "list").out.startswith("There are no keys yet.")
