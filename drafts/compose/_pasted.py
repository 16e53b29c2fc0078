"""Reads a Compose file that is pasted into the dashboard. It has no folder, and its variables come from a form."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from ...common.words import brief
from ...errors import InputError, Problem
from ._environment import holds_password
from ._folder import folder_of
from ._load import read_with
from ._project import Choices, DeployedProject, LocalDependency, Project
from ._reader import ComposeReader, VariableAdvice
from ._tree import read_tree

# A server reads pasted files, so they have lower limits than those on a customer's computer.
MAX_VARIABLES = 200
_MAX_VALUES = 4000
_MAX_TOTAL_LENGTH = 512 * 1024  # characters of all values together

_SOURCE = "the file"
_NO_FILES = "files of your computer cannot be pasted"
_UP = "order it in a terminal, with workloadmanager up"
_FORM_ADVICE = VariableAdvice("type it into its field", "is empty", "; to run it, remove its profiles")


class Variable(NamedTuple):
    """A variable that a pasted Compose file reads, as in ``${PASSWORD}``."""

    name: str
    line: int  # of its first use
    has_default: bool  # at every use
    is_password: bool = False
    is_missing: bool = False  # it is a password that would be ordered empty


class PastedFile(NamedTuple):
    """A Compose file that was pasted into the dashboard: its project, its errors and its variables."""

    project: Project | None  # None if the file is malformed
    problems: list[Problem]  # why it cannot be ordered
    variables: list[Variable]  # even if it has errors


def read_pasted(
    text: str, values: Mapping[str, str], deployed: DeployedProject | None = None, *, name: str = ""
) -> PastedFile:
    """Read a Compose file with the given variables. No local file and no environment variable is read.

    With ``deployed``, it changes a running app, which may have the files and passwords that are missing here. Their
    errors stay in the project's ``readings``. That of a password has the name of its variable as its path.
    ``name`` is that of a new app.
    """
    try:
        tree = read_tree(text, _SOURCE, _MAX_VALUES)
        reader = ComposeReader(tree, folder_of({}), values, may_keep=True, max_length=_MAX_TOTAL_LENGTH)
    except InputError as error:
        return PastedFile(None, [*error.problems], [])
    reader.advice = _FORM_ADVICE._replace(is_unset="has no value here") if deployed else _FORM_ADVICE
    reader.deployed = deployed or DeployedProject(name=name)
    project: Project | None = None
    try:
        project = read_with(reader, Choices())
    except InputError as error:
        problems = [*error.problems]
    else:
        _drop_built_images(project)
        problems = []
        project.notes = _in_order([*project.notes, *_folders(project)])
    if len(reader.uses) > MAX_VARIABLES:
        return PastedFile(None, [Problem(f"it reads more than {MAX_VARIABLES} variables; {_UP}", source=_SOURCE)], [])
    variables = sorted((_describe_variable(reader, used) for used in reader.uses), key=lambda each: each.line)
    readings = [_reword_refusal(reading) for reading in reader.project.readings]
    if deployed:
        reader.project.readings = [_demand_passwords(reading, variables) for reading in readings]
    else:
        problems += [reading.refusal for reading in readings if reading.refusal]
    return PastedFile(project, _in_order(problems), variables)


def _drop_built_images(project: Project) -> None:
    """Let a service with a build lack its image, or keep the running one. A server cannot see if ``image`` exists."""
    for service in project.services.values():
        if service.build and service.image:
            service.image = ""
            refusal = service.build.describe_missing_registry(service.name)
            project.readings.append(LocalDependency(service.name, "image", refusal=refusal))


def _describe_variable(reader: ComposeReader, name: str) -> Variable:
    uses = reader.uses[name]
    bare = re.compile(rf"\$\{{?{re.escape(name)}(?!\w|:?[-+])")
    readings = [reading for reading in reader.project.readings if name in (*reading.given, *reading.unset)]
    is_password = holds_password(name, readings)
    return Variable(
        name,
        line=min(part.line for part, _ in uses),
        has_default=not any(bare.search(text) for _, text in uses),
        is_password=is_password,
        is_missing=is_password and name in reader.empty and bool(readings),
    )


def _reword_refusal(reading: LocalDependency) -> LocalDependency:
    if reading.refusal and reading.field == "image":
        message = f"nothing is built here; {_UP}, or remove build if its image is in a registry"
    elif reading.refusal and reading.unset == (reading.written,):
        message = f"needs {brief(reading.written)}, but {_NO_FILES}; {_UP}"
    else:
        return reading
    return replace(reading, refusal=replace(reading.refusal, message=message))


def _demand_passwords(reading: LocalDependency, variables: list[Variable]) -> LocalDependency:
    """Return a reading that is refused if it lacks a password, unless its service has a value for it already."""
    for variable in variables:
        if variable.is_missing and variable.name in reading.unset and not reading.refusal:
            return replace(reading, refusal=Problem(f"{reading.service} needs this password", variable.name))
    return reading


def _folders(project: Project) -> Iterator[Problem]:
    """Yield a note for each mounted folder, since it may hold files that the service needs."""
    for each in project.volumes.values():
        if each.written.startswith(".") and not each.gets_files:
            yield each.part.problem(f"{_NO_FILES}; if it needs those in {brief(each.written)}, {_UP}")


def _in_order(problems: list[Problem]) -> list[Problem]:
    """Sort by line. Leave out next steps, which are commands for a terminal."""
    return sorted(dict.fromkeys(replace(each, next_step="") for each in problems), key=lambda each: each.line)
