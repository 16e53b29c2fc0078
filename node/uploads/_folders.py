"""The uploaded folders in a code volume: the index of each version, and each content once, named after its digest.

An index gets its final name once all its files are on the disk. Until then, the files that have arrived stay, so an
upload that was cut off goes on. As in `_store`, no symbolic link is followed, and each file is verified.
"""

import os
import shutil
import stat
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import msgspec

from ...common.private_files import sync
from ...common.words import size
from ...errors import Conflict
from ...rules.hosting._data_layout import RECORD_FOLDER
from ...rules.hosting._uploads import CODE_VOLUME
from ...rules.reservation._files import (
    BLOCK_SIZE,
    LENGTH_BYTES,
    MAX_INDEX_BYTES,
    FileHash,
    FileVersion,
    FolderIndex,
    digest_index,
)
from ..containers._volume_copy import sync_file_system
from ..system._pool import MAKE_ROOM
from ._store import DamagedBlob, Read, read_chunks

_FILES = "files"
_COMPLETE = ".index"
_OFFERED = ".offered"
_NEW_FILE = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC
_SPARE = 2 * 2**20  # bytes
_MAX_VERSIONS = 512


def name_index(digest: str, suffix: str = _COMPLETE) -> str:
    """Return the name of the file with the index of a folder."""
    return digest.removeprefix("sha256:") + suffix


@dataclass(frozen=True, slots=True)
class FolderStore:
    """The content-addressed storage on a node for the folders that a customer has uploaded for an app.

    New files get the UID ``_owner``. One thread at a time may add files.
    """

    _volume: Path
    _owner: int
    _is_pooled: bool = False

    def list_indexes(self) -> dict[str, int]:
        """Return the bytes of the index of each complete folder by its digest, the last used first."""
        statuses = {}
        for path in self._volume.glob(f"{'[0-9a-f]' * 64}{_COMPLETE}"):
            with suppress(FileNotFoundError):
                statuses[f"sha256:{path.stem}"] = path.lstat()
        digests = sorted(statuses, key=lambda digest: statuses[digest].st_mtime_ns, reverse=True)
        return {digest: statuses[digest].st_size for digest in digests[:_MAX_VERSIONS]}

    def has_intact(self, digest: str) -> bool:
        """Return whether a folder is complete and undamaged. This reads all its files."""
        with suppress(DamagedBlob):
            index = self.read_index(digest)
            with self._open_files() as folder:
                return all(_is_intact(folder, version) for version in set(index.files.values()))
        return False

    def read_index(self, digest: str, suffix: str = _COMPLETE) -> FolderIndex:
        """Return an index, or raise `DamagedBlob`."""
        with _open_folder(self._volume) as top, _open_file(top, name_index(digest, suffix)) as (read, length):
            text = read(min(length, MAX_INDEX_BYTES))
        if digest_index(text) != digest:
            raise DamagedBlob(digest)
        return _decode_index(text)

    def read_file(self, version: FileVersion) -> Iterator[bytes]:
        """Yield the content of a file. After a wrong one, raise `DamagedBlob`, and let the next upload replace it."""
        with self._open_files() as folder:
            try:
                yield from _read_verified(folder, version)
            except DamagedBlob:
                self._withdraw(version)
                _remove(folder, version.digest)
                raise

    def offer(self, text: bytes, needed: int, in_use: Collection[str], max_versions: int) -> list[bool]:
        """Store an index, and return for each of its files whether it has to be uploaded.

        Its files take ``needed`` bytes in all. To make room, the versions that have been unused the longest go first.

        Raises:
            Conflict: they do not fit beside the versions that are ``in_use``.
        """
        digest = digest_index(text)
        files = _decode_index(text).files.values()
        in_use = {*in_use, digest}
        complete = self.list_indexes()
        staying = [other for other in complete if other in in_use]
        staying += [other for other in complete if other not in in_use][: max(max_versions - len(staying) - 1, 0)]
        wanted = {version.digest for version in files}
        synced = self._keep_only(staying, wanted)
        with self._open_files() as folder:
            stored = wanted.intersection(os.listdir(folder))  # noqa: PTH208 - a descriptor
            # A power cut can have damaged what an unfinished upload has left.
            unsure = {version for version in files if version.digest in stored and version.digest not in synced}
            for version in (version for version in unsure if not _is_intact(folder, version)):
                _remove(folder, version.digest)
                stored.discard(version.digest)
            if stored != wanted and self._count_lacking(needed + len(text)) > 0:
                self._make_room(needed + len(text) - _measure(folder, stored), staying, in_use, wanted)
        with _open_folder(self._volume) as top:
            self._write(top, name_index(digest, _OFFERED), [text])
        missing = []
        for version in files:
            missing.append(version.digest not in stored)
            stored.add(version.digest)
        return missing

    def receive(self, digest: str, read: Read) -> None:
        """Store the missing files of an offered folder, or raise `Conflict` if other bytes arrive."""
        try:
            index = self.read_index(digest, _OFFERED)
        except DamagedBlob as error:
            raise Conflict("another upload has come in between") from error
        with self._open_files() as folder:
            stored = set(os.listdir(folder))  # noqa: PTH208 - a descriptor
            for path, version in index.files.items():
                if version.digest not in stored:
                    self._write(folder, version.digest, _receive_verified(read, path, version))
                    stored.add(version.digest)
            sync_file_system(folder)
        (self._volume / name_index(digest, _OFFERED)).replace(self._volume / name_index(digest))
        sync(self._volume)

    def drop_unused(self, in_use: Collection[str]) -> None:
        """Delete all versions that are not ``in_use``."""
        if os.path.lexists(self._volume / _FILES):
            self._keep_only([digest for digest in self.list_indexes() if digest in in_use], ())

    def _make_room(self, needed: int, staying: list[str], in_use: Collection[str], wanted: Collection[str]) -> None:
        while (lacking := self._count_lacking(needed)) > 0:
            if not staying or staying[-1] in in_use:
                amount = size(lacking / 2**20, "MiB")
                if self._is_pooled:
                    raise Conflict(f"these files need {amount} more space; {MAKE_ROOM}")
                raise Conflict(f"the volume {CODE_VOLUME} is {amount} too small for these files")
            staying.pop()
            self._keep_only(staying, wanted)

    def _count_lacking(self, needed: int) -> int:
        return needed + _SPARE - shutil.disk_usage(self._volume).free

    def _keep_only(self, digests: Collection[str], wanted: Collection[str]) -> set[str]:
        """Delete all other indexes, and each file that is neither in these nor ``wanted``. Return the files in them."""
        listed = set[str]()
        names = set()
        for digest in digests:
            with suppress(DamagedBlob):
                listed.update(version.digest for version in self.read_index(digest).files.values())
                names.add(name_index(digest))
        for path in (*self._volume.glob(f"*{_COMPLETE}"), *self._volume.glob(f"*{_OFFERED}")):
            if path.name not in names:
                path.unlink()
        sync(self._volume)  # so that no index outlasts its files
        with self._open_files() as folder:
            for name in os.listdir(folder):  # noqa: PTH208 - a descriptor
                if name not in listed and name not in wanted:
                    _remove(folder, name)
            os.fsync(folder)  # ext4 reuses the blocks only after that
        return listed

    def _withdraw(self, version: FileVersion) -> None:
        """Delete each index that has some file, as it is no longer complete."""
        for digest in self.list_indexes():
            with suppress(DamagedBlob):
                if any(other.digest == version.digest for other in self.read_index(digest).files.values()):
                    (self._volume / name_index(digest)).unlink(missing_ok=True)

    @contextmanager
    def _open_files(self) -> Iterator[int]:
        folder = self._volume / _FILES
        if folder.is_symlink() or not folder.is_dir():
            folder.unlink(missing_ok=True)
            folder.mkdir()
            os.chown(folder, self._owner, self._owner, follow_symlinks=False)
        with _open_folder(folder) as opened:
            yield opened

    def _write(self, folder: int, name: str, chunks: Iterable[bytes]) -> None:
        try:
            with os.fdopen(os.open(name, _NEW_FILE, 0o644, dir_fd=folder), "wb") as file:
                os.fchown(file.fileno(), self._owner, self._owner)
                file.writelines(chunks)
        except BaseException:
            _remove(folder, name)
            raise


def _decode_index(text: bytes) -> FolderIndex:
    try:
        index = msgspec.json.decode(text, type=FolderIndex)
    except msgspec.DecodeError as error:
        raise Conflict(f"the index of the uploaded files cannot be read: {error}") from error
    paths = f"/{'/'.join((*index.files, *index.folders, 'end'))}"
    if "\0" in paths or any(f"/{name}/" in paths for name in ("", ".", "..", RECORD_FOLDER)):
        raise Conflict("the index of the uploaded files has a path that is not plain")
    return index


@contextmanager
def _open_folder(path: Path) -> Iterator[int]:
    opened = os.open(path, os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC)
    try:
        yield opened
    finally:
        os.close(opened)


@contextmanager
def _open_file(folder: int, name: str) -> Iterator[tuple[Read, int]]:
    """Yield how to read a regular file, and its length. Anything else raises `DamagedBlob`."""
    try:
        handle = os.open(name, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=folder)
    except FileNotFoundError as error:
        raise DamagedBlob(name) from error
    try:
        status = os.fstat(handle)
        is_possible = status.st_size <= (disk := os.fstatvfs(folder)).f_blocks * disk.f_frsize  # unlike a sparse one
        if not (stat.S_ISREG(status.st_mode) and is_possible):
            raise DamagedBlob(name)
        with open(f"/proc/self/fd/{handle}", "rb", buffering=0) as file:  # noqa: PTH123 - as this is quicker
            yield file.read, status.st_size
    finally:
        os.close(handle)


def _read_verified(folder: int, version: FileVersion) -> Iterator[bytes]:
    hashed = FileHash(version.mode)
    with _open_file(folder, version.digest) as (read, length):
        for chunk in read_chunks(read, length):
            hashed.update(chunk)
            yield chunk
    if hashed.digest != version.digest:
        raise DamagedBlob(version.digest)


def _receive_verified(read: Read, path: str, version: FileVersion) -> Iterator[bytes]:
    head = b"".join(read_chunks(read, LENGTH_BYTES))
    length = int.from_bytes(head)
    hashed = FileHash(version.mode)
    for chunk in read_chunks(read, length):
        hashed.update(chunk)
        length -= len(chunk)
        yield chunk
    if length or len(head) < LENGTH_BYTES:
        raise Conflict("the upload has ended too early")
    if hashed.digest != version.digest:
        raise Conflict(f"{path} is not what you have signed; has it changed meanwhile?")


def _is_intact(folder: int, version: FileVersion) -> bool:
    with suppress(DamagedBlob):
        return all(_read_verified(folder, version))
    return False


def _measure(folder: int, names: Iterable[str]) -> int:
    """Return the bytes that some files count with in the size of an offer."""
    return sum(os.lstat(name, dir_fd=folder).st_size + BLOCK_SIZE for name in names)


def _remove(folder: int, name: str) -> None:
    with suppress(FileNotFoundError):
        os.unlink(name, dir_fd=folder)
