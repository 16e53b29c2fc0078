"""Finds the Compose files of a project if the command line names none: by ``COMPOSE_FILE``, or by their usual names."""

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from ...errors import InputError, printable
from ._folder import compose_file_in, folder_at
from ._interpolation import InterpolatedValue
from ._reader import ComposeReader, LimitExceeded, read_switch
from ._tree import MAX_FILE_SIZE, SourceValue

COMPOSE_FILE = "COMPOSE_FILE"
_SEPARATOR = "COMPOSE_PATH_SEPARATOR"
_NO_DOTENV = "COMPOSE_DISABLE_ENV_FILE"

EnvFiles = Sequence[tuple[str, str]]
"""The files that take the place of ``.env``, each as its path and its content. A later one wins."""


class ComposeFiles(NamedTuple):
    """The paths of a project's Compose files, found by ``COMPOSE_FILE`` or by their usual names.

    The folder of the first is the project's, and the others are merged into it.
    """

    paths: Sequence[Path]
    is_default: bool  # whether nothing names them, so that the override file counts
    outer_env: Path | None = None  # the folder whose ``.env`` was read for them, unless that is the project's


def find_compose_files(folder: Path, environ: Mapping[str, str], env_files: EnvFiles = ()) -> ComposeFiles | None:
    """Return the files that ``COMPOSE_FILE`` names in the shell or in the ``.env`` of a folder, or else its own file.

    Raises:
        InputError: a named file is missing, or ``.env`` names one outside its folder.
    """
    dotenv = {}
    if env_files or _may_name_files(folder / ".env", environ):
        dotenv = read_dotenv(folder, environ, env_files)
    variables = {name: value.text for name, value in dotenv.items()} | dict(environ)
    listed = variables.get(COMPOSE_FILE, "")
    separator = variables.get(_SEPARATOR) or os.pathsep
    paths = [folder / name.strip() for name in listed.split(separator) if name.strip()]
    if not paths:
        path = compose_file_in(folder)
        return ComposeFiles([path], is_default=True) if path else None
    variable = SourceValue(None, COMPOSE_FILE)
    if COMPOSE_FILE not in environ:
        variable = SourceValue(None, COMPOSE_FILE, env_files[-1][0] if env_files else str(folder / ".env"))
    for path in paths:
        name = printable(str(path))
        if not path.is_file():
            raise variable.error(f'there is no file {name}; separate several files with "{printable(separator)}"')
        if variable.source and not path.resolve().is_relative_to(folder.resolve()):
            raise variable.error(f"{name} is outside the folder of this .env; name the files with -f")
    if dotenv and not env_files and paths[0].parent.resolve() != folder.resolve():
        return ComposeFiles(paths, is_default=False, outer_env=folder)
    return ComposeFiles(paths, is_default=False)


def read_dotenv(folder: Path, environ: Mapping[str, str], env_files: EnvFiles = ()) -> dict[str, InterpolatedValue]:
    """Return the variables of the ``.env`` in a folder, or of the files that take its place."""
    reader = ComposeReader(SourceValue(None), folder_at(folder), environ, may_keep=False)
    try:
        for name, text in env_files or [(".env", reader.text_file(".env"))]:
            reader.parse_variables(name, text, reader.dotenv)
    except LimitExceeded as error:
        raise InputError.of(error.args) from None
    InputError.raise_if_any(reader.problems)
    return reader.dotenv


def is_dotenv_off(environ: Mapping[str, str]) -> bool:
    """Return whether the shell says that no ``.env`` is read."""
    is_off = read_switch(environ.get(_NO_DOTENV) or "false")
    if is_off is None:
        raise InputError("must be true or false", path=_NO_DOTENV)
    return is_off


def _may_name_files(env_file: Path, environ: Mapping[str, str]) -> bool:
    """Return whether a ``.env`` concerns the choice of files. Another one may belong to any program."""
    if is_dotenv_off(environ) or not (env_file.is_file() and os.access(env_file, os.R_OK)):
        return False
    if environ.get(COMPOSE_FILE):
        return True
    with env_file.open("rb") as stream:
        return COMPOSE_FILE.encode() in stream.read(MAX_FILE_SIZE).replace(b"\0", b"")  # also in UTF-16
