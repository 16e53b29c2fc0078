"""Packs a single file with its logs, as its volume has them (``docs/data.md``, "Database files")."""

from collections.abc import Iterator
from functools import partial
from tarfile import TarInfo

import msgspec

from ...rules.hosting._data_layout import LOG_NOTE, SINGLE_FILE, WalOwner
from ._docker import open_archive
from ._old_project import OldWal
from ._tar_streams import TAR_END, copy_only_file, pack_bytes


def pack_database(chunks: Iterator[bytes], logs: OldWal | None) -> Iterator[bytes]:
    """Yield the archive for the volume of a single file. ``chunks`` are an archive of that file alone."""
    database = TarInfo()

    def take_database(member: TarInfo) -> None:
        nonlocal database
        database = member
        member.name = SINGLE_FILE

    def take_log(suffix: str, member: TarInfo) -> None:
        member.name = SINGLE_FILE + suffix
        if logs and not logs.has_owners:
            member.uid = database.uid
            member.gid = database.gid

    yield from copy_only_file(chunks, take_database)
    if logs:
        for suffix, command in logs.commands.items():
            with open_archive(command) as log:
                yield from copy_only_file(log, partial(take_log, suffix))
        note = WalOwner(logs.service, logs.path, int(database.mtime))
        yield from pack_bytes(LOG_NOTE, msgspec.json.encode(note))
    yield TAR_END
