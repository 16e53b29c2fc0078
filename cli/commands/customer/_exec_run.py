"""``workloadmanager exec`` and ``run``: a command in the container of a service, or with its image and volumes."""

from __future__ import annotations

import os
import re
import sys
from contextlib import ExitStack
from typing import Annotated, Any

from typer import Argument, Exit, Option

from ....errors import InputError, NotFound, printable
from ..._command import NO_JSON, command
from ..._lazy import client
from ..._session import Session
from ...reservations._customer import OwnKey
from ._connection import open_connection
from ._services import OneService, select_service
from ._streams import chunks_of, complain, raw_terminal, writer_of
from ._up_files import CustomerLookup, Name, list_services_here

User = Annotated[str, Option("--user", "-u", metavar="USER[:GROUP]", help="By default the container's.")]
NoTty = Annotated[bool, Option("--no-tty", "-T", help="Give it no terminal, also if this is one.")]
ENV = "Set a variable; without a value, to that in your shell. Can be repeated."
Variables = Annotated[list[str] | None, Option("--env", "-e", metavar="NAME[=VALUE]", help=ENV)]
Workdir = Annotated[str, Option("--workdir", "-w", metavar="FOLDER", help="By default the container's.")]
Interactive = Annotated[bool, Option("--interactive", "-i", help="Pass stdin on, which is the default.")]
Tty = Annotated[bool, Option("--tty", "-t", help="Give it a terminal if this is one, which is the default.")]


@command("exec", "web", "web sh", "choir/db --user postgres pg_dump shop > shop.sql", shared=NO_JSON)
def execute(
    session: Session,
    service: OneService,
    argv: Annotated[list[str] | None, Argument(metavar="COMMAND...", help="The command; by default a shell.")] = None,
    *,
    variables: Variables = None,
    workdir: Workdir = "",
    interactive: Interactive = False,  # noqa: ARG001 - it names the default
    tty: Tty = False,  # noqa: ARG001 - likewise
    user: User = "",
    no_tty: NoTty = False,
    name: Name = "",
    key: OwnKey = "",
) -> None:
    """It ends with the command's exit status. Options after the command's first word are those of the command.

    It gets a terminal if stdin and stdout are one; otherwise all bytes pass as they are. It ends with this command.
    """
    request = client.ssh_protocol.Exec(
        tuple(map(os.fsencode, argv or ())), _check_user(user), _read_variables(variables), _check_workdir(workdir)
    )
    workload = select_service(CustomerLookup(session, key), service, name)
    _run_command(session, workload, key, request, no_tty=no_tty)


@command("run", "synapse -- generate", "choir/web --entrypoint sh", shared=NO_JSON)
def run(
    session: Session,
    service: OneService,
    argv: Annotated[list[str] | None, Argument(metavar="-- COMMAND", help="It follows the entry point.")] = None,
    *,
    entrypoint: Annotated[str, Option(metavar="PROGRAM", help="Use it instead of the service's entry point.")] = "",
    rm: Annotated[bool, Option("--rm", help="Leave no further container behind, which is the default.")] = False,
    variables: Variables = None,
    workdir: Workdir = "",
    interactive: Interactive = False,  # noqa: ARG001 - it names the default
    tty: Tty = False,  # noqa: ARG001 - likewise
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
    request = client.ssh_protocol.Run(
        tuple(map(os.fsencode, argv or ())),
        _check_user(user),
        os.fsencode(entrypoint),
        _read_variables(variables),
        _check_workdir(workdir),
    )
    workload = _select_ordered_service(CustomerLookup(session, key), service, name)
    if rm:
        complain("the command runs in the service's own container, so the files that it writes there stay")
    _run_command(session, workload, key, request, no_tty=no_tty)


def _select_ordered_service(owner: CustomerLookup, service: str, name: str) -> str:
    """Return the global id of a service. If only the file has it so far, the refusal says how to order it."""
    try:
        return select_service(owner, service, name)
    except NotFound as error:
        if not name and "/" not in service and service.lower() in list_services_here(owner, profiles=["*"]):
            has_profile = service.lower() not in list_services_here(owner)
            error.next_step = f"up --no-start {service}" if has_profile else "up --no-start"
            error.add_note(f"Order {service} first, without starting it. Then run this command again, and then start.")
        raise


def _check_user(user: str) -> str:
    """Return the value of ``--user``, or refuse it."""
    if user and not re.fullmatch(client.ssh_protocol.USER, user):
        raise InputError(f'"{printable(user)}" is not a user; examples: postgres, 1000:1000', path="--user")
    return user


def _check_workdir(folder: str) -> bytes:
    if folder and not folder.startswith("/"):
        raise InputError(f'"{printable(folder)}" is not a whole path in the container; example: /app', path="--workdir")
    return os.fsencode(folder)


def _read_variables(texts: list[str] | None) -> dict[str, str]:
    """Return the variables of ``--env``. As in Compose, a name alone that the shell lacks sets nothing."""
    variables = {}
    for text in texts or ():
        name, has_value, value = text.partition("=")
        if not re.fullmatch(client.ssh_protocol.VARIABLE, name):
            raise InputError("needs the name of a variable; examples: DEBUG=1, TOKEN", path="--env")
        if has_value:
            variables[name] = value
        elif name in os.environ:
            variables[name] = os.environ[name]
        if not re.fullmatch(client.ssh_protocol.VALUE, variables.get(name, "")):
            raise InputError(f"{name} must be one line of text; pipe other values into the command", path="--env")
    return variables


def _run_command(session: Session, gwid: str, key: str, request: client.ssh_protocol.Request, *, no_tty: bool) -> None:
    """Connect a command in a container to this terminal or these pipes, and end with its exit status."""
    streams = writer_of(sys.stdout), writer_of(sys.stderr)
    with open_connection(session, gwid, key, has_to_run=True) as connection, ExitStack() as stack:
        how: dict[str, Any] = {"stdin": chunks_of(sys.stdin.buffer) if sys.stdin else ()}
        if os.isatty(0) and os.isatty(1) and not no_tty:
            stack.enter_context(raw_terminal(connection.resize))
            how |= {"terminal": os.environ.get("TERM") or "xterm", "size": os.get_terminal_size}
        status = connection.run(request, *streams, **how)
    raise Exit(status)
