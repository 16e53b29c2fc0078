"""``workloadmanager cp``: ``workload export`` and ``import`` with the arguments of Compose."""

from __future__ import annotations

import os
import posixpath
import subprocess
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Annotated

from typer import Argument, Option

from ....errors import InputError, NotFound, Unavailable, WorkloadManagerError, printable
from ..._command import NO_JSON, command
from ..._files import STANDARD, open_input
from ..._lazy import apps, client
from ..._session import Session
from ...reservations._customer import OwnKey
from ._services import select_service
from ._up_files import Name, Owner
from ._workload_streams import Archive, new_archive
from ._workload_tools import Live, open_connection, run_tool

_PLACE = "SERVICE:PATH, a path on this computer, or - for tar on"
_OLD_NODE = "use workload export and workload import"


@command("cp", "web:/app/settings.ini .", "pictures/. choir/web:/data/pictures", shared=NO_JSON)
def copy_files(
    session: Session,
    source: Annotated[str, Argument(metavar="FROM", help=f"{_PLACE} stdin.")],
    target: Annotated[str, Argument(metavar="TO", help=f"{_PLACE} stdout.")],
    *,
    archive: Annotated[bool, Option("--archive", "-a", help="Keep the owners of the files.")] = False,
    live: Live = False,
    key: OwnKey = "",
    name: Name = "",
) -> None:
    """FOLDER/. means the content of a folder. While files go into a service, its program is stopped."""
    from_service, source = _split(source)
    to_service, target = _split(target)
    if bool(from_service) == bool(to_service) or not (source and target):
        session.fail("Name one path in a service and one on this computer, as in: web:/data/notes.txt .")
    if to_service and source != STANDARD and not os.path.lexists(source):
        raise NotFound(f"there is no file {printable(source)}")
    gwid = select_service(Owner(session, key), from_service or to_service, name)
    with apps.advising_of_older_node(_OLD_NODE), open_connection(session, gwid, key) as connection:
        if to_service:
            _copy_in(connection, source, target, keeps_owners=archive, live=live)
        else:
            _copy_out(connection, source, target, keeps_owners=archive)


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
    except client.ssh_protocol.NotUnderstood:
        raise
    except (NotFound, InputError):
        return False
    return True


def _copy_in(connection: client.SshConnection, source: str, target: str, *, keeps_owners: bool, live: bool) -> None:
    if source == STANDARD:
        with open_input(source) as stream:
            request = client.ssh_protocol.Import(os.fsencode(target), stop=not live)
            run_tool(connection, request, stdin=Archive(stream, "the input"))
        return
    path = Path(source)
    folder = target
    if _means_content(source):
        entries = {entry.name: entry for entry in path.iterdir()}
    elif _is_folder(connection, target) or (target.endswith("/") and not path.is_dir()):
        entries = {path.name: path}
    else:
        folder, name = posixpath.split(target.rstrip("/"))
        entries = {name: path}
    request = client.ssh_protocol.Import(os.fsencode(folder), stop=not live, quiet=True)
    run_tool(connection, request, stdin=apps.pack_files(entries, keeps_owners=keeps_owners))


def _copy_out(connection: client.SshConnection, source: str, target: str, *, keeps_owners: bool) -> None:
    folder, name = (source, ".") if _means_content(source) else posixpath.split(source.rstrip("/"))
    request = client.ssh_protocol.Export(os.fsencode(folder), only=(os.fsencode(name),))
    if target == STANDARD:
        with new_archive(target) as write:
            run_tool(connection, request, write)
        return
    path = Path(target)
    if path.is_dir():
        home = path.resolve()
        path = home / name
    elif target.endswith("/") or not path.parent.is_dir():
        raise NotFound(f"there is no folder {printable(posixpath.dirname(target))} on this computer")
    else:
        home = path.parent
    with TemporaryDirectory(prefix=".workloadmanager-", dir=home) as staging:
        unpacked = Path(staging, "files")
        unpacked.mkdir()
        _unpack(connection, request, unpacked, keeps_owners=keeps_owners)
        _merge(unpacked / name, path)


def _unpack(
    connection: client.SshConnection, request: client.ssh_protocol.Export, folder: Path, *, keeps_owners: bool
) -> None:
    """Let tar unpack an export into an empty folder. It lets no member out of that."""
    owners = ["--numeric-owner"] if keeps_owners else ["--no-same-owner", "--no-same-permissions"]
    argv = ["tar", "-x", *owners, "-f", "-", "-C", str(folder)]
    with suppress(BrokenPipeError), subprocess.Popen(argv, stdin=subprocess.PIPE) as tar:  # noqa: S603 - no shell
        assert tar.stdin  # noqa: S101 - for the type checker
        try:
            run_tool(connection, request, tar.stdin.write)
        except WorkloadManagerError:
            tar.kill()
            raise
    if tar.returncode:
        raise Unavailable("the files could not be unpacked, so nothing is copied")


def _merge(new: Path, target: Path) -> None:
    """Move a file or a folder into place. This follows no symlink, as an earlier copy can have brought any."""
    if all(path.is_dir() and not path.is_symlink() for path in (new, target)):
        for entry in list(new.iterdir()):
            _merge(entry, target / entry.name)
    else:
        new.replace(target)
