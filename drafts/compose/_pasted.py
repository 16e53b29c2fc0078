"""Reads a Compose file that is pasted into the dashboard. It has no folder, and its variables come from a form."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from ...errors import InputError, Problem
from ...schema import brief
from ._folder import folder_of
from ._load import read_with
from ._project import Choices, Project
from ._reader import Advice, Reader
from ._tree import Part, read_tree

MAX_VARIABLES = 200

_SOURCE = "the file"
_NO_FILES = "files of your computer cannot be pasted"
_UP = "order it in a terminal, with workloadmanager up"
_FORM_ADVICE = Advice("type it into its field", "is empty", "; to run it, remove its profiles")


class Variable(NamedTuple):
    """A variable that a file reads."""

    name: str
    line: int  # of its first use
    has_default: bool  # at every use


class Pasted(NamedTuple):
    """The result of `read_pasted`."""

    project: Project | None  # None if the file is malformed
    problems: list[Problem]  # why it cannot be ordered
    variables: list[Variable]  # even if it has errors


def read_pasted(text: str, values: Mapping[str, str]) -> Pasted:
    """Read a Compose file with the given variables. No local file and no environment variable is read."""
    try:
        reader = Reader(read_tree(text, _SOURCE), folder_of({}), values, may_keep=True)
    except InputError as error:
        return Pasted(None, [*error.problems], [])
    reader.advice = _FORM_ADVICE
    project: Project | None = None
    try:
        project = read_with(reader, Choices())
    except InputError as error:
        problems = [*error.problems]
    else:
        notes = [each for each in project.notes if not each.path.endswith(".build")]  # which is refused
        problems = []
        project.notes = _in_order([*notes, *_folders(project)])
    if len(reader.uses) > MAX_VARIABLES:
        return Pasted(None, [Problem(f"it reads more than {MAX_VARIABLES} variables; {_UP}", source=_SOURCE)], [])
    variables = sorted((_variable(*each) for each in reader.uses.items()), key=lambda each: each.line)
    return Pasted(project, _in_order([*problems, *_lacking(reader.project)]), variables)


def _variable(name: str, uses: list[tuple[Part, str]]) -> Variable:
    bare = re.compile(rf"\$\{{?{re.escape(name)}(?!\w|:?[-+])")
    return Variable(name, min(part.line for part, _ in uses), not any(bare.search(text) for _, text in uses))


def _lacking(project: Project) -> Iterator[Problem]:
    for each in project.readings:
        if each.refusal and each.field == "image":
            yield replace(each.refusal, message="nothing is built here; push the image, and write image in its place")
        elif each.refusal and each.unset == (each.written,):
            yield replace(each.refusal, message=f"needs {brief(each.written)}, but {_NO_FILES}; {_UP}")
        elif each.refusal:
            yield each.refusal


def _folders(project: Project) -> Iterator[Problem]:
    """Yield a note for each mounted folder, since it may hold files that the service needs."""
    for each in project.volumes.values():
        if each.written.startswith("."):
            yield each.part.problem(f"{_NO_FILES}; if it needs those in {brief(each.written)}, {_UP}")


def _in_order(problems: list[Problem]) -> list[Problem]:
    """Sort by line. Leave out next steps, which are commands for a terminal."""
    return sorted(dict.fromkeys(replace(each, next_step="") for each in problems), key=lambda each: each.line)
