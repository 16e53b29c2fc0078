"""``workloadmanager up``: orders a Compose file or an order file."""

from typing import Annotated

from typer import Argument, Option

from ..errors import InputError
from ._command import command
from ._lazy import drafts
from ._session import Session
from ._up_files import by_name, open_file, say_project

Several = list[str] | None


@command("up", "compose.yaml --check")
def up(
    session: Session,
    file: Annotated[str, Argument(metavar="[FILE]", help="A Compose file; by default compose.yaml.")] = "",
    *,
    check: Annotated[bool, Option("--check", help="Only read the file; this needs no server and no key.")] = False,
    image: Annotated[Several, Option(metavar="SERVICE=IMAGE", help="The image of a service.")] = None,
) -> None:
    """Read a Compose file."""
    opened = open_file(file)
    project = opened.project(drafts.Choices(images=by_name("--image", image, "web=nginx:1.27")), may_keep=False)
    if not (check and project):
        raise InputError("give --check and a Compose file")
    say_project(session, opened, project)
