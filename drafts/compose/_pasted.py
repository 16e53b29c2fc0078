"""A Compose file that somebody pastes into a form: it has no folder, and its variables come from fields."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from ...errors import InputError, Problem
from ...schema import brief
from ._folder import folder_of
from ._project import Choices, Project
from ._reader import Reader
from ._reading import read_with
from ._tree import Part, read_tree

MAX_VARIABLES = 200

_SOURCE = "the file"
_NO_FILES = "files of your computer cannot be pasted"
_UP = "order it in a terminal, with workloadmanager up"
_IN_A_FORM = {
    "set it in .env, or export it": "type it into its field",
    "is not set, neither in .env nor in the shell": "is empty",
    ": COMPOSE_PROFILES in .env has none of these": "; to run it, remove its profiles",
}
"""The advice that needs a folder or a shell, and what takes its place."""


class Variable(NamedTuple):
    """A variable that a file reads."""

    name: str
    line: int  # where it does so first
    has_default: bool  # wherever it does


class Pasted(NamedTuple):
    """What a pasted file says."""

    project: Project | None  # None if it has mistakes of form
    problems: list[Problem]  # why it cannot be ordered
    variables: list[Variable]  # also if it has mistakes


def read_pasted(text: str, values: Mapping[str, str]) -> Pasted:
    """Read a Compose file with the values of its variables, and with nothing of this computer."""
    try:
        reader = Reader(read_tree(text, _SOURCE), folder_of({}), values, may_keep=True)
    except InputError as error:
        return Pasted(None, [*error.problems], [])
    project: Project | None = None
    try:
        project = read_with(reader, Choices())
    except InputError as error:
        problems = [*error.problems]
    else:
        notes = [each for each in project.notes if not each.path.endswith(".build")]  # which is refused
        problems, project.notes = [], _in_order([*notes, *_folders(project)])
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
    """Yield a note for each folder, as nothing tells whether it has files that the service needs."""
    for each in project.volumes.values():
        if each.written.startswith("."):
            yield each.part.problem(f"{_NO_FILES}; if it needs those in {brief(each.written)}, {_UP}")


def _in_order(problems: list[Problem]) -> list[Problem]:
    worded = []
    for each in problems:
        usual = next((words for words in _IN_A_FORM if each.message.endswith(words)), "")
        message = each.message.removesuffix(usual) + _IN_A_FORM.get(usual, "")
        worded.append(replace(each, message=message, next_step=""))
    return sorted(dict.fromkeys(worded), key=lambda each: each.line)
