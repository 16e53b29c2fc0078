#!/usr/bin/env python3
"""Write docs/reference/commands.md, the index of all commands.

Run it with the installed package: ``python scripts/write_commands.py``. With ``--check`` it writes nothing, and fails
if the page is not up to date.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from workloadmanager.cli._app import application
from workloadmanager.cli._command import SHARED
from workloadmanager.cli.commands._index import NOUNS, ROLES

type Command = Any
type Parameter = Any
"""The types of typer, which have no public names."""

PAGE = Path(__file__).parent.parent / "docs" / "reference" / "commands.md"
CODE_OR_MARKUP = re.compile(r"((?<![\w-])--[a-z][a-z0-9-]*|\w+://[^\s,]*\w)|[*|<\[]")
HEAD = """# Commands

This page lists all commands. `workloadmanager COMMAND --help` has the arguments and options of each, with examples.
[The command line](command-line.md) explains output, keys and logins. `scripts/write_commands.py` writes this page.

`show` and `get` are the same verb, and so are `remove` and `delete`.
"""
SHARED_HEAD = """
## Shared options

They can stand before the noun, before the verb or after it. A command's help lists those that it takes.
"""


def prose(text: str) -> str:
    """Return help as one line of Markdown, with its options as code."""
    parts = " ".join(text.split()).split("`")
    parts[::2] = [CODE_OR_MARKUP.sub(code_or_escaped, part) for part in parts[::2]]
    return "`".join(parts)


def code_or_escaped(found: re.Match[str]) -> str:
    """Return an option or a URL as code, and a character of Markdown with a backslash."""
    return f"`{found[1]}`" if found[1] else f"\\{found[0]}"


def row_of(option: Parameter) -> str:
    """Return the table row of a shared option."""
    label = option.opts[0] if option.is_flag else f"{option.opts[0]} {option.metavar}"
    return f"| `{label}` | {prose(option.help)} |"


def entry(path: str, command: Command) -> str:
    """Return the line of a command, with the first sentence of its help."""
    summary = re.split(r"(?<=\.)\s", command.help)[0]
    return f"- `{path}`: {prose(summary)}"


def lines() -> Iterator[str]:
    """Yield the lines of the page: for each role, its single commands and then its nouns."""
    yield HEAD.rstrip()
    for role, names in ROLES.items():
        commands = {name: application().get_command(None, name) for name in names}
        yield from ("", f"## {role}")
        if single := [entry(name, commands[name]) for name in names if name not in NOUNS]:
            yield from ("", *single)
        for noun in (name for name in names if name in NOUNS):
            yield from ("", f"### {noun}", "")
            for verb in sorted(dict(commands[noun].summaries())):
                yield entry(f"{noun} {verb}", commands[noun].get_command(None, verb))
    yield from (SHARED_HEAD, "| option | meaning |", "|---|---|", *map(row_of, SHARED.values()))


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
