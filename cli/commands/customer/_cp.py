"""``workloadmanager cp``: ``workload export`` and ``import`` with the arguments of Compose."""

from __future__ import annotations

import os
import posixpath
from collections.abc import Iterable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Annotated

from typer import Argument, Option

from ....errors import Conflict, InputError, NotFound, printable
from ..._command import NO_JSON, command
from ..._files import STANDARD, open_input
from ..._lazy import apps, client
from ..._session import Session
from ...reservations._customer import OwnKey
from ._connection import Live, open_connection, run_tool
from ._services import select_service
from ._streams import Archive, Write, new_archive
from ._up_files import CustomerLookup, Name

_PLACE = "SERVICE:PATH, a path on this computer, or - for tar on"


@command("cp", "web:/app/settings.ini .", "pictures/. choir/web:/data/pictures", shared=NO_JSON)
def copy_files(
    session: Session,
    source: Annotated[str, Argument(metavar="FROM", help=f"{_PLACE} stdin.")],
    target: Annotated[str, Argument(metavar="TO", help=f"{_PLACE} stdout.")],
    *,
    archive: Annotated[bool, Option("--archive", "-a", help="Keep the owners of the files.")] = False,
    follow_link: Annotated[bool, Option("--follow-link", "-L", help="If FROM is a link, copy its target.")] = False,
    live: Live = False,
    key: OwnKey = "",
    name: Name = "",
) -> None:
    """FOLDER/. means the content of a folder. While files go into a service, its program is stopped.

    A file of SQLite or DuckDB goes with its log. While one comes out of a service, that is paused.
    """
    from_service, source = _split(source)
    to_service, target = _split(target)
    if bool(from_service) == bool(to_service) or not (source and target):
        session.fail("Name one path in a service and one on this computer, as in: web:/data/notes.txt .")
    exists = os.path.exists if follow_link else os.path.lexists
    if to_service and source != STANDARD and not exists(source):
        raise NotFound(f"there is no file {printable(source)}")
    gwid = select_service(CustomerLookup(session, key), from_service or to_service, name)
    with open_connection(session, gwid, key) as connection:
        if to_service:
            _copy_in(connection, source, target, keeps_owners=archive, follows=follow_link, live=live)
        else:
            _copy_out(connection, source, target, keeps_owners=archive, follows=follow_link)


def _split(argument: str) -> tuple[str, str]:
    """Return the service and the path in an argument. As in Docker, ``./a:b`` is on this computer."""
    service, colon, path = argument.partition(":")
    if not colon or argument.startswith(("/", ".")):
        return "", argument
    return service, path and f"/{path.lstrip('/')}"


def _means_content(path: str) -> bool:
    return posixpath.basename(path.rstrip("/")) in ("", ".", "..")


def _is_folder(connection: client.SshConnection, path: str) -> bool:
    try:
        run_tool(connection, client.ssh_protocol.Export(os.fsencode(path), only=()), lambda _: None)
    except NotFound, InputError:
        return False
    return True


def _compare_kinds(connection: client.SshConnection, folder: str, listing: Iterable[bytes]) -> None:
    """Let the node refuse an archive that would replace a file of another kind."""
    run_tool(connection, client.ssh_protocol.Compare(os.fsencode(folder)), stdin=listing)


def _copy_in(
    connection: client.SshConnection, source: str, target: str, *, keeps_owners: bool, follows: bool, live: bool
) -> None:
    if source == STANDARD:
        with open_input(source) as stream:
            archive = Archive(stream, "the input")
            _compare_kinds(connection, target, apps.pack_files({}, keeps_owners=False))
            request = client.ssh_protocol.Import(os.fsencode(target), stop=not live, quiet=True)
            run_tool(connection, request, stdin=archive)
        return
    path = Path(source).resolve() if follows else Path(source)
    folder = target
    if _means_content(source):
        entries = {entry.name: entry for entry in path.iterdir()}
    elif _is_folder(connection, target) or (target.endswith("/") and not path.is_dir()):
        entries = {Path(source).name: path}
    else:
        folder, name = posixpath.split(target.rstrip("/"))
        entries = {name: path}
    _compare_kinds(connection, folder, apps.pack_files(entries, keeps_owners=False, with_content=False))
    request = client.ssh_protocol.Import(os.fsencode(folder), stop=not live, quiet=True)
    run_tool(connection, request, stdin=apps.pack_files(entries, keeps_owners=keeps_owners))


def _resolve(connection: client.SshConnection, path: str) -> str:
    resolved = bytearray()
    run_tool(connection, client.ssh_protocol.Resolve(os.fsencode(path)), resolved.extend)
    return os.fsdecode(bytes(resolved))


def _split_entry(path: str) -> tuple[str, str]:
    """Return the folder to export, and the name in it."""
    return (path, ".") if _means_content(path) else posixpath.split(path.rstrip("/"))


def _copy_out(connection: client.SshConnection, source: str, target: str, *, keeps_owners: bool, follows: bool) -> None:
    folder, name = _split_entry(source)
    member = name
    if follows and name != ".":
        folder, member = _split_entry(_resolve(connection, source))
    export = partial(_export, connection, folder, member)
    if target == STANDARD:
        with new_archive(target) as write:
            export(write)
        return
    path = Path(target)
    if path.is_dir():
        path = path.resolve() / name
    elif target.endswith("/") or not path.parent.is_dir():
        raise NotFound(f"there is no folder {printable(posixpath.dirname(target))} on this computer")
    apps.receive_files(export, member, path, keeps_owners=keeps_owners)


def _export(connection: client.SshConnection, folder: str, name: str, write: Write) -> None:
    """Write an archive with one entry of a folder, and with its logs if it is a database."""
    can_send_logs = connection.revision > 1
    if not can_send_logs and name != ".":
        _refuse_logs(connection, posixpath.join(folder, name))
    only = (os.fsencode(name),)
    run_tool(
        connection,
        client.ssh_protocol.Export(os.fsencode(folder), only=only, with_logs=can_send_logs and name != "."),
        write,
    )


def _refuse_logs(connection: client.SshConnection, path: str) -> None:
    """Refuse a file with a log, on a node that would leave that behind."""
    from ....rules.hosting._data_layout import LOG_SUFFIXES  # slow to load

    for suffix in LOG_SUFFIXES:
        with suppress(NotFound):
            if apps.fetch_file(connection, path + suffix)[0].size:
                advice = "its farmer has to upgrade it, or you take the whole folder with workload export --pause"
                raise Conflict(f"its node cannot copy {printable(path)} together with its log; {advice}")
