#!/usr/bin/env python3
"""Write docs/reference/commands.md, the reference of all commands with their arguments and options.

Run it with the installed package: ``python scripts/write_commands.py``. With ``--check`` it writes nothing, and fails
if the page is not up to date.
"""

from __future__ import annotations

import re
import sys
from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from pathlib import Path
from typing import Any, TypeAlias

from workloadmanager.cli._app import application
from workloadmanager.cli._command import SHARED, Group
from workloadmanager.cli.commands._index import ROLES

Command: TypeAlias = Any
Parameter: TypeAlias = Any
"""The types of typer, which have no public names."""

PAGE = Path(__file__).parent.parent / "docs" / "reference" / "commands.md"
MIN_COMMON_OPTIONS = 10  # with as many options in common, a command refers to the one before it
MIN_FREQUENT_USES = 5  # an option of as many commands is explained once, at the top
CODE_OR_MARKUP = re.compile(r"((?<![\w-])--[a-z][a-z0-9-]*|\w+://[^\s,]*\w)|[*|<\[]")
HEAD = """# Commands

This is the reference of all commands of `workloadmanager`. `--help` after any command prints the same, with examples.
[The command line](command-line.md) explains output, keys and logins. `scripts/write_commands.py` writes this page.

`show` and `get` are the same verb, and so are `remove` and `delete`. Where an option has two long names, the second
one is its old name, which still works.
"""
SHARED_HEAD = """
## Shared options

They can stand before the noun, before the verb or after it. A command takes all but `--csv`, unless its entry says
otherwise.
"""


def prose(text: str) -> str:
    """Return help as one line of Markdown, with its options as code."""
    parts = " ".join(text.split()).split("`")
    parts[::2] = [CODE_OR_MARKUP.sub(code_or_escaped, part) for part in parts[::2]]
    return "`".join(parts)


def code_or_escaped(found: re.Match[str]) -> str:
    """Return an option or a URL as code, and a character of Markdown with a backslash."""
    return f"`{found[1]}`" if found[1] else f"\\{found[0]}"


def is_argument(parameter: Parameter) -> bool:
    """Return whether a parameter is positional."""
    return bool(parameter.param_type_name == "argument")


def label_of(parameter: Parameter) -> str:
    """Return a parameter as it is typed, as ``--tail N`` or ``[FILE]``."""
    if is_argument(parameter):
        return str(parameter.metavar) if parameter.required else f"[{parameter.metavar.strip('[]')}]"
    name, *others = parameter.opts
    short = [flag for flag in others if not flag.startswith("--")]  # further long names are old ones
    label = ", ".join((name, *short, *parameter.secondary_opts))
    return label if parameter.is_flag else f"{label} {parameter.metavar}"


def row_of(parameter: Parameter) -> str:
    """Return the table row of an argument or an option."""
    remark = ""
    if not is_argument(parameter) and (parameter.required or parameter.default):
        remark = " Required." if parameter.required else f" Default: `{parameter.default}`."
    label = label_of(parameter).replace("|", r"\|")
    return f"| `{label}` | {prose(parameter.help)}{remark} |"


def table(rows: Iterable[str]) -> list[str]:
    """Return the lines of a table; nothing if it has no rows."""
    rows = list(rows)
    return ["", "| parameter | meaning |", "|---|---|", *rows] if rows else []


def flags(parameters: Iterable[Parameter]) -> str:
    """Return the names of options as a list in a sentence."""
    return ", ".join(f"`{each.opts[0]}`" for each in parameters)


def own_parameters(command: Command) -> list[Parameter]:
    """Return the arguments and options of a command, without the shared ones."""
    return [each for each in command.params if each not in SHARED.values()]


def shared_of(command: Command) -> str:
    """Return a sentence on the shared options of a command; empty if it takes the usual ones."""
    taken = [each for each in SHARED.values() if each in command.params]
    missing = [each for each in SHARED.values() if each not in command.params]
    if missing == [SHARED["as_csv"]]:
        return ""
    if len(taken) <= len(missing):
        return f"Shared options: {flags(taken) or 'none'}."
    return f"Shared options: all{f' but {flags(missing)}' if missing else ''}."


def entry(path: str, command: Command, previous: Command | None, frequent: Collection[str]) -> Iterator[str]:
    """Yield the lines for a command. It may share the options of ``previous``; ``frequent`` rows stand at the top."""
    own = {row_of(parameter): parameter for parameter in own_parameters(command)}
    usage = " ".join((path, *(label_of(parameter) for parameter in own.values() if is_argument(parameter))))
    yield from ("", f"### `{usage}`", "", f"{prose(command.help)} {shared_of(command)}".strip())
    earlier = {row_of(parameter): parameter for parameter in own_parameters(previous)} if previous else {}
    if len(earlier.keys() & own.keys()) < MIN_COMMON_OPTIONS:
        earlier = {}
    rows = [row for row in own if row not in earlier]
    yield from table(row for row in rows if row not in frequent)
    if named := flags(own[row] for row in rows if row in frequent):
        yield from ("", f"[Frequent options](#frequent-options): {named}.")
    if earlier:
        others = flags(parameter for row, parameter in earlier.items() if row not in own)
        exceptions = f", but not {others}" if others else ""
        yield from ("", f"It also takes the options of `{path.split()[0]} {previous.name}`{exceptions}.")


def list_verbs(name: str) -> dict[str, Command]:
    """Return the commands that begin with a word, by their paths."""
    command = application().get_command(None, name)
    if not isinstance(command, Group):
        return {name: command}
    return {f"{name} {verb}": command.get_command(None, verb) for verb in sorted(dict(command.summaries()))}


def list_frequent_rows() -> list[str]:
    """Return the rows of the options that many commands have with the same meaning."""
    commands = [command for name in application().commands for command in list_verbs(name).values()]
    parameters = [parameter for command in commands for parameter in own_parameters(command)]
    uses = Counter(row_of(parameter) for parameter in parameters if not is_argument(parameter))
    return sorted(row for row, times in uses.items() if times >= MIN_FREQUENT_USES)


def lines() -> Iterator[str]:
    """Yield the lines of the page."""
    yield from (HEAD, "| who | commands |", "|---|---|")
    for role, names in ROLES.items():
        yield f"| {role.removeprefix('For ')} | {', '.join(f'[{name}](#{name})' for name in names)} |"
    yield SHARED_HEAD.rstrip()
    yield from table(map(row_of, SHARED.values()))
    frequent = list_frequent_rows()
    yield from ("", "## Frequent options", "", "A command takes these after its verb, if its entry names them.")
    yield from table(frequent)
    for name in application().commands:
        yield from ("", f"## {name}")
        longest = None
        for path, command in list_verbs(name).items():
            yield from entry(path, command, longest, frequent)
            longest = max(longest or command, command, key=lambda verb: len(own_parameters(verb)))


def main() -> int:
    """Write or check the page, and return the exit status."""
    text = "\n".join(lines()) + "\n"
    if "--check" not in sys.argv:
        PAGE.write_text(text, encoding="utf-8")
    elif PAGE.read_text(encoding="utf-8") != text:
        sys.stderr.write("docs/reference/commands.md is not up to date: run python scripts/write_commands.py\n")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
