"""``-f``, ``--env-file`` and ``-p``, which say what app is meant. As in Compose, they can stand before the command."""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Annotated, Any

import typer
from typer.main import get_command

from ._session import Session

_TAKES_APP_NAME = frozenset(
    {"up", "down", "ps", "logs", "events", "exec", "run", "stop", "start", "restart", "config", "port", "top", "stats"}
)
READS_COMPOSE = _TAKES_APP_NAME | {"rollback", "restore", "move", "backup list", "backup now", "backup password"}
"""The commands that can find their app by its Compose files."""

_FILE = "A Compose file of the app; repeat it to merge several. By default those of COMPOSE_FILE."
_ENV_FILE = "Read variables from this file instead of .env; can be repeated."
_PROJECT = "The name of the app, as --name after the command."


def make_app_options(others: Sequence[Any], *, with_name: bool = False) -> list[Any]:
    """Return ``--file`` and ``--env-file``, and perhaps ``-p``. One of the ``others`` may have taken ``-f``."""
    flags = ["--file"]
    if all("-f" not in option.opts for option in others):
        flags.append("-f")
    tree = typer.Typer(add_completion=False)

    @tree.command()
    def declare(
        files: Annotated[list[str] | None, typer.Option(*flags, metavar="FILE", help=_FILE)] = None,
        env_files: Annotated[list[str] | None, typer.Option("--env-file", metavar="FILE", help=_ENV_FILE)] = None,
        projects: Annotated[
            list[str] | None, typer.Option("--project-name", "-p", metavar="APP", help=_PROJECT)
        ] = None,
    ) -> None:
        """Let typer make the options."""

    options: list[Any] = get_command(tree).params
    for option in options:
        option.handle_parse_result = partial(_collect, option.name)
    return [option for option in options if with_name or option.name != "projects"]


def _collect(name: str, session: Session, typed: Mapping[str, Any], rest: list[str]) -> tuple[None, list[str]]:
    if name in typed:
        session.obj[name] = [*session.obj.get(name, ()), *typed[name]]
    return None, rest


def get_files(session: Session) -> list[str]:
    """Return the files that were given, in their order."""
    return list(session.obj.get("files", ()))


def apply_app_options(session: Session) -> None:
    """Hand ``-p`` to a command as its ``--name``, and refuse the options before it that it has no use for."""
    taken = {option.name for option in session.command.params}
    for name, flag in (("files", "-f"), ("env_files", "--env-file")):
        if name in session.obj and name not in taken:
            session.fail(f"{session.command_path} reads no Compose file, and does not take {flag}")
    for project in session.obj.get("projects", ()):
        if session.command_path.partition(" ")[2] not in _TAKES_APP_NAME:
            session.fail(f"{session.command_path} does not take -p; name the app after the command, if it needs one")
        if not project.strip() or session.params["name"] not in ("", project):
            session.fail("Give the app one name, with -p or with --name")
        session.params["name"] = project
