"""``workloadmanager run``: a one-off command with the image, the variables and the volumes of a service."""

import os
import re
from typing import Annotated

from typer import Argument, Option

from ....errors import InputError
from ..._command import NO_JSON, command
from ..._lazy import client, drafts
from ..._session import Session
from ...reservations._order_file import sources_for
from ._up_files import Name, Owner, open_file
from ._workload_tools import Key, NoTty, User, advising_of_older_node, check_user, run_command

SERVICE = "A service of the Compose file in this folder; or of any app, as choir/web or 7-2."


@command("run", "synapse -- generate", "choir/web --entrypoint sh", shared=NO_JSON)
def run(
    session: Session,
    service: Annotated[str, Argument(metavar="SERVICE", help=SERVICE)],
    argv: Annotated[list[str] | None, Argument(metavar="-- COMMAND", help="It follows the entry point.")] = None,
    *,
    entrypoint: Annotated[str, Option(metavar="PROGRAM", help="Use it instead of the service's entry point.")] = "",
    user: User = "",
    no_tty: NoTty = False,
    name: Name = "",
    key: Key = "",
) -> None:
    """Run a one-off command with the image, the variables and the volumes of a service.

    That also works if the service is stopped, or keeps crashing. It ends with the command's exit status.
    """
    if not (argv or entrypoint):
        raise InputError("name the command; example: run web -- migrate", path="COMMAND")
    request = client.ssh_protocol.Run(tuple(map(os.fsencode, argv or ())), check_user(user), os.fsencode(entrypoint))
    if "/" not in service and not re.fullmatch(r"[0-9]+-[0-9]+", service):
        service = f"{name or _find_app_name(session, key)}/{service}"
    with advising_of_older_node("use `workloadmanager workload exec` while the service runs"):
        run_command(session, service, key, request, no_tty=no_tty)


def _find_app_name(session: Session, key: str) -> str:
    """Return the name of the app in this folder."""
    opened = open_file("")
    project = opened.project(drafts.Choices(), Owner(session, key))
    return opened.app(session, project, sources_for(opened.folder, (), drafts.Requirements()), "").name
