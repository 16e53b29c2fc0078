"""``workloadmanager run``: a one-off command with the image, the variables and the volumes of a service."""

import os
import re
from typing import Annotated

from typer import Argument, Option

from ....errors import InputError
from ..._command import NO_JSON, command
from ..._lazy import client
from ..._session import Session
from ...reservations._customer import OwnKey
from ._up_files import Name, Owner, find_reservation, open_app
from ._workload_tools import NoTty, User, advising_of_older_node, check_user, run_command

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
    key: OwnKey = "",
) -> None:
    """That also works if the service is stopped, or keeps crashing. It ends with the command's exit status."""
    if not (argv or entrypoint):
        raise InputError("name the command; example: run web -- migrate", path="COMMAND")
    request = client.ssh_protocol.Run(tuple(map(os.fsencode, argv or ())), check_user(user), os.fsencode(entrypoint))
    if "/" not in service and not re.fullmatch(r"[0-9]+-[0-9]+", service):
        owner = Owner(session, key)
        _, reservation = find_reservation(session, owner, open_app(session, owner, "", name))
        service = f"{reservation.id}/{service}"
    with advising_of_older_node("use `workloadmanager workload exec` while the service runs"):
        run_command(session, service, key, request, no_tty=no_tty)
