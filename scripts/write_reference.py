#!/usr/bin/env python3
"""Write docs/reference/python-names.md with the names for programs, and docs/reference/calls.md with all calls.

Run it with the installed package: ``python scripts/write_reference.py``. With ``--check`` it writes nothing, and fails
if a page is not up to date.
"""

import ast
import importlib
import inspect
import re
import sys
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from types import ModuleType
from typing import get_origin

from workloadmanager.engine import call_of
from workloadmanager.host.own_calls import ALL_CALLS

FOLDER = Path(__file__).parent.parent / "docs" / "reference"
FOR_PROGRAMS = {
    "": "start a workload manager, or connect to one",
    ".apps": "deploy, change, move, restore and delete apps",
    ".signing": "make keys, sign reservations, and seal secrets",
    ".errors": "catch what a call raises",
    ".threebot": "embed it in a host, and write a package",
    ".client": "call a server, and write the agent of a node",
}
"""The modules that most programs need, each with its purpose."""
BUILDING_BLOCKS = {
    ".drafts": "read Compose files and order files, and write revisions",
    ".server": "configure the listeners of a server",
    ".directory": "work with users, farms and nodes in the store",
    ".actors": "send messages to the actors, or write your own",
    ".rules": "compute states, prices and checks without a store",
    ".bcdb": "read, back up and maintain a store",
    ".schema": "make objects from TOML models",
}
HEAD = """# Python names

This page lists the names that programs need, by the module that offers them. Each explains itself with `help(...)`.
[Calls](calls.md) has the methods of a workload manager. Both pages are written by `scripts/write_reference.py`.
"""

CALLS_HEAD = """# Calls

This page describes the eleven calls in full, and lists [the further ones](#further-calls).
[The eleven calls](../python.md) has examples, and [access](access.md#calls) says who may make each call.
This page is written by `scripts/write_reference.py`.
"""
FURTHER_HEAD = """## Further calls

Each name leads to its actor, whose docstring has the arguments, the reply and the errors. `help(wm.NAME)` prints the
same, and a server shows it in the description of its [HTTP API](../http.md).

| call | what it does |
|---|---|"""


def public_module(name: str) -> ModuleType:
    """Return a public module by its name, as in `FOR_PROGRAMS`."""
    return importlib.import_module(f"workloadmanager{name}")


def first_sentence(text: str) -> str:
    """Return the first paragraph of a docstring as one line that fits a table."""
    paragraph = inspect.cleandoc(text).split("\n\n")[0]
    return " ".join(paragraph.split()).replace("|", "\\|")


def explained_values(module: ModuleType) -> dict[str, str]:
    """Return the docstrings of plain values in the source files of a public module."""
    folder = Path(inspect.getfile(module))
    sources = sorted(folder.parent.rglob("*.py")) if folder.name == "__init__.py" else [folder]
    found = {}
    for source in sources:
        body = ast.parse(source.read_text(encoding="utf-8")).body
        for statement, following in pairwise(body):
            target = statement.targets[0] if isinstance(statement, ast.Assign) else getattr(statement, "target", None)
            value = getattr(following, "value", None)
            if isinstance(target, ast.Name) and isinstance(value, ast.Constant) and isinstance(value.value, str):
                found[target.id] = value.value
    return found


def list_modules(introduction: str, purposes: dict[str, str]) -> str:
    """Return a table of some modules, with links to their sections."""
    lines = [introduction, "", "| module | use it to |", "|---|---|"]
    for name, purpose in purposes.items():
        label = f"`workloadmanager{name}`"
        if name in FOR_PROGRAMS:
            label = f"[{label}](#workloadmanager{name.removeprefix('.')})"
        lines.append(f"| {label} | {purpose} |")
    return "\n".join((*lines, ""))


def section(name: str) -> str:
    """Return the section of one module."""
    module = public_module(name)
    sources = (".rules", ".common.configuration", ".threebot._launcher", name)
    values = {key: text for source in sources for key, text in explained_values(public_module(source)).items()}
    rows = []
    for public in sorted(module.__all__):
        offered = getattr(module, public)
        own = values.get(public) or (offered.__doc__ if callable(offered) and get_origin(offered) is None else "")
        rows.append(f"| `{public}` | {first_sentence(own or '')} |")
    lines = [
        f"## `{module.__name__}`",
        "",
        first_sentence(module.__doc__ or ""),
        "",
        "| name | what it is |",
        "|---|---|",
    ]
    return "\n".join((*lines, *rows, ""))


def link_known_reply(name: str, text: str, first_calls: dict[str, str]) -> str:
    """Return the docstring of a call with a link in place of a reply that an earlier call has, too."""
    block = re.search(r"(?s)```out\n.*?```", text)
    if block is None:
        return text
    first = first_calls.setdefault(block[0], name)
    return text if first == name else text.replace(block[0], f"It replies as [`{first}`](#{first}) does.")


def calls() -> Iterator[str]:
    """Yield a section for each of the eleven calls, and a table of the others."""
    rows = []
    first_calls: dict[str, str] = {}  # by their block of the reply
    for name, actor in ALL_CALLS.items():
        text = re.sub("(?<!`)``(?!`)", "`", inspect.getdoc(actor) or "")
        path = actor.__module__.removeprefix("workloadmanager.").replace(".", "/")
        if path == f"actors/{name}":
            text = link_known_reply(name, text, first_calls)
            text = text.replace("```in\n", "```toml\n# arguments\n").replace("```out\n", "```toml\n# reply\n")
            usage = f"wm.{name}({', '.join(call_of(actor).positional)})"
            yield f"## `{name}`\n\n`{usage}`\n\n{text}\n"
        else:
            rows.append(f"| [`{name}`](../../{path}.py) | {first_sentence(text)} |")
    yield "\n".join((FURTHER_HEAD, *rows, ""))


def main() -> int:
    """Write the pages, or check that they are up to date."""
    contents = (
        list_modules("Most programs need only these modules:", FOR_PROGRAMS),
        list_modules(
            "The others are building blocks. Of their names, only those that this manual shows are public:",
            BUILDING_BLOCKS,
        ),
    )
    pages = {
        FOLDER / "python-names.md": "\n".join((HEAD, *contents, *map(section, FOR_PROGRAMS))),
        FOLDER / "calls.md": "\n".join((CALLS_HEAD, *calls())),
    }
    if "--check" in sys.argv[1:]:
        return int(any(text != page.read_text(encoding="utf-8") for page, text in pages.items()))
    for page, text in pages.items():
        page.write_text(text, encoding="utf-8")
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
