"""The manual and the help texts are held to the commands that there are."""

import re
import runpy
from pathlib import Path

import pytest
from support.steps.commands import COMMANDS, VERBS

PAGE = (Path(__file__).resolve().parents[2] / "docs" / "reference" / "command-line.md").read_text(encoding="utf-8")
FLAG = re.compile(r"(?<![\w-])(--?[a-z][a-z-]*)")


def test_the_manual_names_no_option_that_is_not_there():
    known = {flag for command in COMMANDS.values() for each in command.params for flag in each.opts}
    text = re.sub(r"```.*?```", "", PAGE, flags=re.DOTALL)
    assert set(re.findall(r"--[a-z][a-z-]+", text)) <= {*known, "--help"}


@pytest.mark.parametrize("path", VERBS)
def test_the_help_of_a_command_has_an_example(path):
    lines = VERBS[path].epilog.splitlines()
    known = {flag for each in VERBS[path].params for flag in each.opts}
    assert lines
    assert all(f"{path} " in f"{line.strip()} " for line in lines)
    assert {flag for line in lines for flag in FLAG.findall(line.partition(path)[2].split("'")[0])} <= known


def test_the_reference_of_the_commands_is_up_to_date(repository, monkeypatch):
    monkeypatch.setattr("sys.argv", ["write_commands.py", "--check"])
    assert runpy.run_path(repository / "scripts" / "write_commands.py")["main"]() == 0


def test_every_command_and_option_explains_itself():
    assert [path for path, command in COMMANDS.items() if not command.help.endswith(".")] == []
    unexplained = [
        (path, each.opts)
        for path, command in COMMANDS.items()
        for each in command.params
        if not each.help and each.opts[0] not in ("--help", "-h")
    ]
    assert unexplained == []


@pytest.mark.parametrize("path", ["", "bcdb", "reservation sign", "user add"])
def test_the_help_can_be_shown(cli, path):
    finished = cli(*path.split(), "--help")
    assert (finished.status, finished.err) == (0, "")
    assert f"workloadmanager {path}".strip() in finished.out
    assert max(map(len, finished.out.splitlines())) == 80
    assert "\\" not in finished.out  # nothing is escaped
    assert cli(*path.split(), "-h").out == finished.out


def test_a_noun_describes_each_verb_by_the_help_of_that_verb():
    for path, command in VERBS.items():
        noun, _, verb = path.rpartition(" ")
        if " " in noun:
            assert command.help.startswith(dict(COMMANDS[noun].summaries()).get(verb, "")), path
