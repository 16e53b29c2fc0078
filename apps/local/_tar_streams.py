"""Writes, checks and filters tar archives on their way to a node. None has to fit into memory."""

import io
import stat
import tarfile
from collections.abc import Buffer, Callable, Collection, Iterable, Iterator, Mapping
from contextlib import nullcontext
from pathlib import Path, PurePosixPath
from typing import IO

from ...errors import Conflict, Unavailable, WorkloadManagerError, printable
from ._wal import list_logs, read_status, refuse_lone_logs

TAR_END = bytes(2 * tarfile.BLOCKSIZE)
_EARLIER_OWNER = "(earlier owner)"  # as in the unpacker of nodes, which takes owners by number and can import nothing
_CHUNK = 2**18  # bytes


def require_end(chunks: Iterable[bytes], error: WorkloadManagerError) -> Iterator[bytes]:
    """Yield an archive, and raise an error if it ends early: tar notices that only inside of a file."""
    tail = b""
    for chunk in chunks:
        tail = (tail + chunk[-len(TAR_END) :])[-len(TAR_END) :]
        yield chunk
    if tail != TAR_END:
        raise error


def pack_files(entries: Mapping[str, Path], *, keeps_owners: bool, with_content: bool = True) -> Iterator[bytes]:
    """Yield an archive with some files and folders, by their names in it.

    Unless it ``keeps_owners``, each belongs to root, and asks a node for the owner of the entry that it replaces.
    A database follows its logs, as a node puts those in place once it has the whole database.
    """
    refuse_lone_logs(entries)
    logs = {name + suffix: log for name, path in entries.items() for suffix, log in list_logs(path).items()}
    statuses = {name: read_status(path) for name, path in entries.items() if with_content}
    waiting = sorted({**entries, **logs}.items(), key=lambda entry: (entry[0] not in logs, entry[0]), reverse=True)
    with tarfile.open(fileobj=io.BytesIO(), mode="w") as links:  # it only recognises hard links
        while waiting:
            name, path = waiting.pop()
            try:
                if stat.S_ISSOCK(path.lstat().st_mode):
                    continue
                member = links.gettarinfo(path, name)
                if not keeps_owners:
                    member.uid = 0
                    member.gid = 0
                    member.uname = _EARLIER_OWNER
                if not with_content:
                    member.size = 0
                with path.open("rb") if member.isfile() else nullcontext() as content:
                    chunks = _write_member(member, content)
                    yield from _require_unchanged(chunks, path, statuses[name]) if statuses.get(name) else chunks
                if member.isdir():
                    waiting += [(f"{name}/{entry.name}", entry) for entry in sorted(path.iterdir(), reverse=True)]
            except OSError as error:
                raise Unavailable(f"{printable(str(path))} cannot be read: {error.strerror}") from error
    yield TAR_END


def _require_unchanged(chunks: Iterator[bytes], database: Path, status: object) -> Iterator[bytes]:
    """Yield the member of a database. Its end is held back if it or its logs have changed, so it replaces nothing."""
    last = b""
    for chunk in chunks:
        if len(chunk) < tarfile.BLOCKSIZE:  # the padding, or a short end
            last += chunk
        else:
            yield from filter(None, [last])
            last = chunk
    if read_status(database) != status:
        raise Conflict(f"{printable(str(database))} has changed while it was read; end the program that uses it")
    yield last


def _write_member(member: tarfile.TarInfo, content: IO[bytes] | None) -> Iterator[bytes]:
    """Yield the bytes of one member of an archive."""
    yield member.tobuf()
    if content is None:
        return
    left = member.size
    while left:
        chunk = content.read(min(left, _CHUNK))
        if not chunk:
            raise Unavailable(f"{printable(member.name)} has shrunk while it was read")
        left -= len(chunk)
        yield chunk
    yield bytes(-member.size % tarfile.BLOCKSIZE)


def leave_out(chunks: Iterator[bytes], paths: Collection[PurePosixPath]) -> Iterator[bytes]:
    """Yield an archive without what is at and below some relative paths."""
    return _rewrite(chunks, _copy_other_members(chunks, paths)) if paths else chunks


def copy_only_file(chunks: Iterator[bytes], edit: Callable[[tarfile.TarInfo], None]) -> Iterator[bytes]:
    """Yield the one file in an archive as a part of another one, which needs its `TAR_END`. ``edit`` renames it."""
    return _rewrite(chunks, _copy_only_file(chunks, edit), end=b"")


def pack_bytes(name: str, content: bytes) -> Iterator[bytes]:
    """Yield a file of root as a part of an archive."""
    member = tarfile.TarInfo(name)
    member.size = len(content)
    return _write_member(member, io.BytesIO(content))


def _rewrite(chunks: Iterator[bytes], pieces: Iterator[bytes], end: bytes = TAR_END) -> Iterator[bytes]:
    """Yield an archive of the members that ``pieces`` takes from another one, if that is whole."""
    pending = bytearray()  # each chunk costs a message to the node
    try:
        for piece in pieces:
            pending += piece
            if len(pending) >= _CHUNK:
                yield bytes(pending)
                pending.clear()
    except tarfile.TarError as error:
        raise Unavailable(f"the archive cannot be read: {error}") from error
    for chunk in chunks:  # the source fails at its end, if it does
        if any(chunk):
            raise Unavailable("the archive is damaged")
    yield bytes(pending) + end


def iter_members(chunks: Iterator[bytes]) -> Iterator[tarfile.TarInfo]:
    """Yield the members of an archive, without their content."""
    try:
        with tarfile.open(fileobj=_ChunkReader(chunks), mode="r|") as archive:
            yield from _read_members(archive)
    except tarfile.TarError as error:
        raise Unavailable(f"the archive cannot be read: {error}") from error


def _read_members(archive: tarfile.TarFile) -> Iterator[tarfile.TarInfo]:
    while member := archive.next():
        archive.members.clear()  # type: ignore[attr-defined]  # or they all stay in memory
        yield member


def _copy_other_members(chunks: Iterator[bytes], paths: Collection[PurePosixPath]) -> Iterator[bytes]:
    def is_left_out(name: str) -> bool:
        return any(PurePosixPath(name.lstrip("/")).is_relative_to(path) for path in paths)

    with tarfile.open(fileobj=_ChunkReader(chunks), mode="r|") as archive:
        for member in _read_members(archive):
            if is_left_out(member.name):
                continue
            if member.islnk() and is_left_out(member.linkname):
                raise Conflict(f"{printable(member.name)} is a hard link into another mount; replace it with a copy")
            yield from _copy_member(archive, member)


def _copy_only_file(chunks: Iterator[bytes], edit: Callable[[tarfile.TarInfo], None]) -> Iterator[bytes]:
    with tarfile.open(fileobj=_ChunkReader(chunks), mode="r|") as archive:
        for number, member in enumerate(_read_members(archive)):
            if number or not member.isfile():
                raise Conflict(f"{printable(member.name)} is no plain file any more")
            edit(member)
            member.pax_headers = {}  # they can have its earlier name
            yield from _copy_member(archive, member)


def _copy_member(archive: tarfile.TarFile, member: tarfile.TarInfo) -> Iterator[bytes]:
    content = archive.extractfile(member) if member.isfile() else None
    if member.issparse():  # its holes are read as zeros
        member.type = tarfile.REGTYPE
    return _write_member(member, content)


class _ChunkReader(io.RawIOBase):
    """A read-only file object over an iterator of byte chunks, so that tarfile can read a streamed archive."""

    def __init__(self, chunks: Iterator[bytes]) -> None:
        self._chunks = chunks
        self._rest = memoryview(b"")

    def readinto(self, buffer: Buffer) -> int:
        self._rest = self._rest or memoryview(next(self._chunks, b""))
        target = memoryview(buffer)
        piece = self._rest[: len(target)]
        target[: len(piece)] = piece
        self._rest = self._rest[len(piece) :]
        return len(piece)
