"""The manual is held to the server: names, session commands and errors in http.md, and limits in server.md."""

import json
import re
from dataclasses import fields

from workloadmanager.errors import InputError, Problem
from workloadmanager.server import Limits
from workloadmanager.server._state import CommandNames
from workloadmanager.server.gedis import error_line
from workloadmanager.server.gedis._commands import COMMANDS  # the table from which the server answers
from workloadmanager.server.gedis._resp import Format

from .pages import PAGES, REPOSITORY

PAGE = (REPOSITORY / "docs" / "http.md").read_text(encoding="utf-8")
ROUTES = CommandNames().routes.values()
PREFIXES = sorted({name.rpartition(".")[0] for route in ROUTES for name in route.names})


def rows(section, page=PAGE):
    """The rows of the tables of a section."""
    text = page.partition(f"\n## {section}\n")[2].partition("\n## ")[0]
    assert text, f"the page has no section {section}"
    return "\n".join(line for line in text.splitlines() if line.startswith("|"))


def test_every_name_command_and_format_is_documented():
    """Names of today and older ones; a Redis command in capitals, a call as it is."""
    assert [prefix for prefix in PREFIXES if f"`{prefix}.<call>`" not in rows("Redis names")] == []
    commands = [name.decode() for name in COMMANDS]
    shown = {command: command if "." in command else command.upper() for command in commands}
    table = rows("Redis session commands")
    assert [command for command in commands if not re.search(rf"`{re.escape(shown[command])}[ `]", table)] == []
    assert [form for form in Format if not re.search(rf"`(config_format )?{form}`", rows("Redis formats"))] == []


def test_every_field_of_an_error_is_documented():
    """An error with everything that there may be has no field that the page does not explain."""
    error = InputError.of([Problem("is wrong", path="size"), Problem("is missing", path="node_id")])
    error.path = "size"
    facts = json.loads(error_line(error, "reservation_list").removeprefix(b"-ERR "))
    assert [name for name in facts if f"`{name}`" not in rows("Redis errors")] == []
    documented = re.findall(r"`(\w+)`", rows("Redis errors").partition("`errors`")[0])
    assert set(facts) == {*documented, "errors", "level"}


def test_the_table_of_limits_is_that_of_the_server():
    """Nothing is in it that is no limit, and no other page has one."""
    table = re.compile(r"^\| `(?P<name>\w+)` \| \d+ \|", re.MULTILINE)
    named = [field.name for field in fields(Limits)]
    documented = rows("Limits", (REPOSITORY / "docs" / "reference" / "server.md").read_text(encoding="utf-8"))
    assert sorted(table.findall(documented)) == sorted(named)
    elsewhere = [page for page in PAGES if page.name != "server.md"]
    found = {page.name: set(table.findall(page.read_text(encoding="utf-8"))) & set(named) for page in elsewhere}
    assert {name for name, limits in found.items() if limits} == set()
    for limit in fields(Limits):  # each with its default, and what happens to who is above it
        assert re.search(rf"^\| `{limit.name}` \| {limit.default} \| \w.+ \|$", documented, re.MULTILINE), limit.name
