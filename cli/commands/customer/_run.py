"""``workloadmanager exec`` and ``run``: a command in the container of a service, or with its image and volumes."""

from __future__ import annotations

import os
import re
import sys
from contextlib import ExitStack
from typing import Annotated, Any

from typer import Argument, Exit, Option

from ....errors import InputError, printable
from ..._command import NO_JSON, command
from ..._lazy import apps, client
from ..._session import Session
from ...reservations._customer import OwnKey
from ._services import OneService, select_service
from ._up_files import Name, Owner
from ._workload_streams import chunks_of, raw_terminal, writer_of
from ._workload_tools import open_connection

User = Annotated[str, Option("--user", "-u", metavar="USER[:GROUP]", help="By default the container's.")]
NoTty = Annotated[bool, Option("--no-tty", "-T", help="Give it no terminal, also if this is one.")]


@command("exec", "web", "web sh", "choir/db --user postgres pg_dump shop > shop.sql", shared=NO_JSON)
def execute(
    session: Session,
    service: OneService,
    argv: Annotated[list[str] | None, Argument(metavar="COMMAND...", help="The command; by default a shell.")] = None,
    *,
    user: User = "",
    no_tty: NoTty = False,
    name: Name = "",
    key: OwnKey = "",
) -> None:
    """It ends with the command's exit status. Options after the command's first word are those of the command.

    It gets a terminal if stdin and stdout are one; otherwise all bytes pass as they are. It ends with this command.
    """
    request = client.ssh_protocol.Exec(tuple(map(os.fsencode, argv or ())), _check_user(user))
    _run_command(session, select_service(Owner(session, key), service, name), key, request, no_tty=no_tty)


@command("run", "synapse -- generate", "choir/web --entrypoint sh", shared=NO_JSON)
def run(
    session: Session,
    service: OneService,
    argv: Annotated[list[str] | None, Argument(metavar="-- COMMAND", help="It follows the entry point.")] = None,
    *,
    entrypoint: Annotated[str, Option(metavar="PROGRAM", help="Use it instead of the service's entry point.")] = "",
    user: User = "",
    no_tty: NoTty = False,
    name: Name = "",
    key: OwnKey = "",
) -> None:
    """It also gets the service's variables, and works if that is stopped or keeps crashing.

    It ends with the command's exit status.
    """
    if not (argv or entrypoint):
        raise InputError("name the command; example: run web -- migrate", path="COMMAND")
    request = client.ssh_protocol.Run(tuple(map(os.fsencode, argv or ())), _check_user(user), os.fsencode(entrypoint))
    workload = select_service(Owner(session, key), service, name)
    with apps.advising_of_older_node("use `workloadmanager exec` while the service runs"):
        _run_command(session, workload, key, request, no_tty=no_tty)


def _check_user(user: str) -> str:
    """Return the value of ``--user``, or refuse it."""
    if user and not re.fullmatch(client.ssh_protocol.USER, user):
        raise InputError(f'"{printable(user)}" is not a user; examples: postgres, 1000:1000', path="--user")
    return user


def _run_command(session: Session, gwid: str, key: str, request: client.ssh_protocol.Request, *, no_tty: bool) -> None:
    """Connect a command in a container to this terminal or these pipes, and end with its exit status."""
    streams = writer_of(sys.stdout), writer_of(sys.stderr)
    with open_connection(session, gwid, key) as connection, ExitStack() as stack:
        how: dict[str, Any] = {"stdin": chunks_of(sys.stdin.buffer) if sys.stdin else ()}
        if os.isatty(0) and os.isatty(1) and not no_tty:
            stack.enter_context(raw_terminal(connection.resize))
            how |= {"terminal": os.environ.get("TERM") or "xterm", "size": os.get_terminal_size}
        status = connection.run(request, *streams, **how)
    raise Exit(status)
