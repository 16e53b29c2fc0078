"""Runs the tools of a node over SSH, for what the server does not know: snapshots, restarts and written files."""

import os
from collections.abc import Iterable

import msgspec

from .. import client, drafts, rules
from ..client import ssh_protocol
from ..errors import Unavailable, printable
from ..models.manager import Manager
from ..rules.reservation._files import MAX_INDEX_BYTES
from ._routes import RemoteWorkload

_MAX_ANSWER = 2 * MAX_INDEX_BYTES  # a survey lists all files of a folder
_MAX_DIAGNOSTICS = 4096  # bytes


def run_tool(connection: client.SshConnection, request: ssh_protocol.Request, stdin: Iterable[bytes] = ()) -> bytes:
    """Run a tool, and return its output. If it fails, the notes of the error have its diagnostics."""
    output = bytearray()
    diagnostics = bytearray()

    def keep_output(data: bytes) -> None:
        output.extend(data[: _MAX_ANSWER - len(output)])

    def keep_diagnostics(data: bytes) -> None:
        diagnostics.extend(data[: _MAX_DIAGNOSTICS - len(diagnostics)])

    try:
        if status := connection.run(request, keep_output, keep_diagnostics, stdin=stdin):
            raise Unavailable(f"the node of {connection.label} has answered with status {status}")
    except Unavailable as error:
        for line in diagnostics.decode(errors="replace").splitlines():
            error.add_note(printable(line))
        raise
    return bytes(output)


def ask_node[Answer](
    connection: client.SshConnection, request: ssh_protocol.Request, kind: type[Answer], stdin: Iterable[bytes] = ()
) -> Answer:
    """Run a tool that answers with JSON."""
    try:
        return msgspec.json.decode(run_tool(connection, request, stdin), type=kind)
    except msgspec.DecodeError as error:
        raise Unavailable(f"the answer of the node cannot be read: {error}") from error


def take_snapshot(connection: client.SshConnection) -> rules.Snapshot:
    """Let the backup container of a connection take a snapshot, and return that."""
    return ask_node(connection, ssh_protocol.Backup(), rules.Snapshot)


def list_written(
    manager: Manager, customer: drafts.Customer, gwid: str, folder: str, ignored: tuple[str, ...]
) -> list[str]:
    """Return examples of the files that a container has written in a folder, and not to a volume."""
    request = ssh_protocol.Written(os.fsencode(folder), ignored)
    workload = RemoteWorkload(manager, gwid)
    with workload.connect(customer) as connection:
        return [name.decode(errors="replace") for name in ask_node(connection, request, list[bytes])]
