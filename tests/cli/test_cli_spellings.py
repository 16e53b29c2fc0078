"""The usual spellings of verbs and options work, and so do the old names of options."""

import re

import pytest

from workloadmanager.cli._app import application  # no doorway: the tree is the command line's own
from workloadmanager.cli.commands.farmer._node_options import NodeOptions

from .conftest import NODE


@pytest.mark.usefixtures("asked")
@pytest.mark.parametrize(
    ("noun", "name"),
    [
        ("user", "alice"),
        ("farm", "green"),
        ("node", NODE.node_id),
        ("key", "bob"),
        ("reservation", "1"),
        ("workload", "1-1"),
    ],
)
def test_show_and_get_are_one_verb(cli, noun, name):
    shown = cli(noun, "show", name, "--json")
    assert (shown.status, shown) == (0, cli(noun, "get", name, "--json"))


@pytest.mark.parametrize("noun", ["user", "farm", "node", "key", "reservation"])
def test_remove_and_delete_are_one_verb(noun):
    verbs = application().get_command(None, noun)
    assert verbs.get_command(None, "remove") is verbs.get_command(None, "delete") is not None


@pytest.mark.usefixtures("asked")
def test_the_other_spelling_deletes_and_is_never_the_report_of_a_node(cli):
    assert cli("key", "delete", "bob", "--yes").status == 0
    assert "bob" not in cli("key", "list").out
    assert cli("workload", "delete", "1-1").status == 2


@pytest.mark.parametrize(
    ("line", "name", "old_name"),
    [
        ("reservation watch 1", "--interval", "--every"),
        ("node run --farm 1", "--interval", "--every"),
        ("node run --farm 1", "--data-dir", "--folder"),
        ("node join URL TOKEN", "--data-dir", "--folder"),
    ],
)
def test_the_old_name_of_an_option_works_and_is_in_the_help(cli, line, name, old_name):
    """Units that earlier versions of ``node join`` wrote have the old names."""
    command, argv = application(), line.split()
    while hasattr(command, "commands"):
        command = command.get_command(None, argv.pop(0))
    default, new, old = (
        command.make_context("x", [*argv, *more], obj={}).params for more in ((), (name, "7"), (f"{old_name}=7",))
    )
    assert default != new == old
    assert re.search(f"(?m)^│ {name} .*\n(│  .*\n)*│ {old_name} +The old name", cli(*line.split(), "--help").out)


def test_a_new_unit_gets_the_new_names(folder):
    assert NodeOptions(data_dir=folder, interval=2).argv() == [f"--data-dir={folder}", "--interval=2"]


def test_logs_takes_the_short_options_of_docker():
    logs = application().get_command(None, "logs")
    given = logs.make_context("logs", ["-f", "-n", "5", "1-1"], obj={}).params
    assert (given["follow"], given["lines"]) == (True, 5)
