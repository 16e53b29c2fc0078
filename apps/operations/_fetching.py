"""Fetches a single file from a container."""

import io
import os
import posixpath
import tarfile
from contextlib import suppress

from ... import client, rules
from ...client import ssh_protocol


class _FileTooLarge(Exception):
    """Raised when a file that is fetched from a container is too large to hold in memory, to end the transfer."""


def fetch_file(connection: client.SshConnection, path: str) -> tuple[tarfile.TarInfo, bytes | None]:
    """Return a file of a container with its content; without that if it is large, or is no plain file."""
    received = io.BytesIO()

    def receive(chunk: bytes) -> None:
        received.write(chunk)
        if received.tell() > 2 * rules.MAX_FILES_BYTES:
            raise _FileTooLarge

    folder, name = posixpath.split(os.fsencode(path))
    with suppress(_FileTooLarge):
        connection.run(ssh_protocol.Export(folder, only=(name,)), receive, lambda _: None)
    received.seek(0)
    with tarfile.open(fileobj=received, mode="r|") as archive:
        member = archive.next()
        if member is None:
            raise tarfile.ReadError("the archive is empty")
        content = archive.extractfile(member) if member.isfile() and member.size <= rules.MAX_FILES_BYTES else None
        return member, content.read() if content else None
