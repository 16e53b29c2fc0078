"""The commands that reach the inside of a container: export, import, usage, forward."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Annotated

from typer import Argument, Option

from ....common.words import size
from ....errors import InputError, Unavailable, printable
from ..._command import NO_JSON, PROGRAM, command
from ..._files import STANDARD, open_input
from ..._lazy import apps, client
from ..._session import Session
from ..._text import Column, table
from ...reservations._customer import OwnKey
from ._workload_streams import (
    Archive,
    Write,
    complain,
    escaping_writer_of,
    new_archive,
)
from ._workload_target import Gwid, Target

Folder = Annotated[str, Argument(metavar="FOLDER", help="The folder in the container, as /data.")]
Live = Annotated[bool, Option("--live", help="Write under the running program, and do not stop it.")]
PORTS = "A port of this computer and one of the container, as 8080:80. One number is both; 0:80 takes a free port."
MAX_PORT = 65_535


@contextmanager
def open_connection(
    session: Session, gwid: str, key: str, *, has_to_run: bool = False
) -> Iterator[client.SshConnection]:
    """Log in at the node of a workload, for a command that needs the server no more."""
    with session.handle_or_client:  # closed before the tool, which can take days
        target = Target(session, gwid, key)
        if has_to_run and apps.find_suspension(target.remote.app):  # its node knows neither the reason nor the way out
            apps.refuse_expired(target.remote.app)
        connection = target.connect()
    with connection:
        yield connection


@command(
    "workload export",
    "choir/web /var/www/html site.tar",
    "7-2 /data --pause | gzip > data.tar.gz",
    shared=NO_JSON,
)
def export(
    session: Session,
    gwid: Gwid,
    folder: Folder,
    file: Annotated[str, Argument(metavar="FILE", help="A new file; by default stdout.")] = STANDARD,
    *,
    pause: Annotated[bool, Option("--pause", help="Freeze the container meanwhile, so that no file changes.")] = False,
    key: OwnKey = "",
) -> None:
    """Copy what is in a folder of a container to this computer, as tar.

    The container need not run. For a database, run its dump command with `exec`.
    """
    request = client.ssh_protocol.Export(_path_of(folder), pause)
    with new_archive(file) as write, open_connection(session, gwid, key) as connection:
        run_tool(connection, request, write)
    if file != STANDARD:
        session.say(None, f"Exported {folder} of {connection.label} to {file}.")


@command(
    "workload import",
    "choir/web /var/www/html site.tar",
    f"tar -c -C site . | {PROGRAM} workload import 7-2 /data",
    shared=NO_JSON,
)
def import_archive(
    session: Session,
    gwid: Gwid,
    folder: Folder,
    file: Annotated[str, Argument(metavar="FILE", help="The tar archive; by default stdin.")] = STANDARD,
    *,
    live: Live = False,
    replace: Annotated[bool, Option("--replace", help="Delete the files that the archive does not have.")] = False,
    key: OwnKey = "",
) -> None:
    """Unpack a tar archive into a folder of a container, with its owners, modes and holes.

    Its program is stopped meanwhile, and then started again. Files of the same name are replaced, and others stay.
    """
    request = client.ssh_protocol.Import(_path_of(folder), stop=not live, replace=replace)
    with open_input(file) as stream:
        archive = Archive(stream, "the input" if file == STANDARD else file)
        advice = "--live imports under the running program"
        if replace:
            advice = "ask its farmer to upgrade it; or stop the service, empty the folder with run, and omit --replace"
        with apps.advising_of_older_node(advice), open_connection(session, gwid, key) as connection:
            run_tool(connection, request, stdin=archive)
    session.say(None, f"Imported it into {folder} of {connection.label}.")


def _path_of(folder: str) -> bytes:
    if not folder.startswith("/"):
        raise InputError(f'"{printable(folder)}" is not a whole path in the container; example: /data', path="FOLDER")
    return os.fsencode(folder)


@command("workload usage", "7-2", "choir/db --json")
def usage(session: Session, gwid: Gwid, *, key: OwnKey = "") -> None:
    """Show what a container uses of its cores, its memory, and the space and files of its volumes."""
    import msgspec  # slow to load

    with open_connection(session, gwid, key) as connection:
        report = apps.ask_node(connection, client.ssh_protocol.Usage(), client.ssh_protocol.UsageReport)
    sizes = {"memory": report.memory} | {f"disk {mountpoint}": amount for mountpoint, amount in report.disks.items()}
    rows = [("cores", f"{report.cores.used:.2f}", f"{report.cores.limit:g}", report.cores)]
    rows += [
        (name, describe_bytes(amount.used), describe_bytes(amount.limit), amount) for name, amount in sizes.items()
    ]
    for mountpoint, files in report.files.items():
        rows.append((f"files {mountpoint}", f"{files.used:,}", f"{files.limit:,}", files))
    columns: list[Column[tuple[str, str, str, client.ssh_protocol.Amount]]] = [
        Column("", lambda row: row[0]),
        Column("used", lambda row: row[1], right=True),
        Column("of", lambda row: f"{row[2]} for all apps" if row[3].shared else row[2], right=True),
        Column("share", lambda row: f"{row[3].used / (row[3].limit or 1):.0%}", right=True),
    ]
    session.result({"workload_id": connection.gwid, **msgspec.to_builtins(report)}, table(columns, rows))
    if not report.running:
        session.note(f"{connection.label} does not run.")


def describe_bytes(amount: float) -> str:
    """Return a number of bytes for people, to the nearest MiB."""
    return size(round(amount / 2**20), "MiB")


@command("workload forward", "choir/web 8080:80", "7-3 5432 6379", shared=NO_JSON)
def forward(
    session: Session,
    gwid: Gwid,
    ports: Annotated[list[str], Argument(metavar="HERE:THERE", help=PORTS)],
    *,
    key: OwnKey = "",
) -> None:
    """Reach ports of a container at 127.0.0.1 of this computer, until Ctrl-C.

    That includes ports at which it listens only on its own localhost.
    """
    pairs = list(map(_ports_in, ports))
    with open_connection(session, gwid, key) as connection:
        bound = [(connection.forward(here, there, complain), there) for here, there in pairs]
        for here, there in bound:
            session.show(f"127.0.0.1:{here} leads to port {there} of {connection.label}, until Ctrl-C.")
        connection.wait()


def _ports_in(text: str) -> tuple[int, int]:
    found = re.fullmatch(
        r"(?:(?:(?:127\.0\.0\.1|localhost):)?([0-9]{1,5}):)?([0-9]{1,5})(?:/tcp)?", text.strip().lower()
    )
    if not found or not 0 < int(found[2]) <= MAX_PORT or int(found[1] or 0) > MAX_PORT:
        raise InputError(f'"{printable(text)}" is no pair of TCP ports; example: 8080:80', path="HERE:THERE")
    return int(found[1] or found[2]), int(found[2])


def run_tool(
    connection: client.SshConnection,
    request: client.ssh_protocol.Request,
    write: Write | None = None,
    stdin: Iterable[bytes] = (),
) -> None:
    """Run a built-in tool of the node. Its diagnostics go to stderr."""
    remarks = escaping_writer_of(sys.stderr)
    if status := connection.run(request, write or remarks, remarks, stdin=stdin):
        raise Unavailable(f"the node of {connection.label} has answered with status {status}")
