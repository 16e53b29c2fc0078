"""``-f``, which names the Compose files of an app. It can stand before the command, as in Compose, or after it."""

from collections.abc import Mapping, Sequence
from typing import Annotated, Any

import typer
from typer.main import get_command

from ._session import Session

READS_COMPOSE = frozenset(
    {"up", "down", "ps", "logs", "exec", "run", "stop", "start", "restart"}
    | {"restore", "move", "backup list", "backup now", "backup password"}
)
"""The commands that can find their app by its Compose files."""

_HELP = "A Compose file of the app; repeat it to merge several. By default those of COMPOSE_FILE."


def make_file_option(others: Sequence[Any]) -> Any:  # noqa: ANN401 - typer's type has no public name
    """Return the option ``--file``. It is also ``-f``, unless one of the ``others`` is."""
    flags = ["--file"]
    if all("-f" not in option.opts for option in others):
        flags.append("-f")
    tree = typer.Typer(add_completion=False)

    @tree.command()
    def declare(files: Annotated[list[str] | None, typer.Option(*flags, metavar="FILE", help=_HELP)] = None) -> None:
        """Let typer make the option."""

    file_option: Any = get_command(tree).params[0]
    file_option.handle_parse_result = _keep_files
    return file_option


def _keep_files(session: Session, typed: Mapping[str, Any], rest: list[str]) -> tuple[None, list[str]]:
    if "files" in typed:
        session.obj["files"] = [*get_files(session), *typed["files"]]
    return None, rest


def get_files(session: Session) -> list[str]:
    """Return the files that were given, in their order."""
    return list(session.obj.get("files", ()))


def find_file_conflict(session: Session) -> str:
    """Return why a command cannot have the ``-f`` before it; empty if it can."""
    if get_files(session) and all(option.name != "files" for option in session.command.params):
        return f"{session.command_path} reads no Compose file, and does not take -f"
    return ""
