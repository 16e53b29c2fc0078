"""Backups. A backup is a folder with a verified copy of a store's data file, and its metadata in ``backup.json``."""

import hashlib
import os
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import NamedTuple

import msgspec
from lmdb.verify import VerifyError, verify

from ..common.private_files import new_private_file
from ..errors import Conflict, InputError, Message, Unavailable
from ._files import DATA_FILE, LOCK_FILE, METADATA_FILE, made_beside
from ._lmdb import LmdbTables, LmdbView, translated
from ._lmdb_open import LAYOUT, opened, read_layout
from .tables import _keys as keys
from .tables._check import check_tables
from .tables._reader import TablesReader
from .tables._records import Progress
from .tables._view import DOCUMENTS, RESERVATIONS, TABLES

_FILES = (DATA_FILE, LOCK_FILE, METADATA_FILE)  # in the order in which they are deleted
_FORMAT = "workloadmanager.backup"
_VERSION = 1
_CHUNK_SIZE = 1024 * 1024


class BackupMetadata(msgspec.Struct, frozen=True, kw_only=True):
    """The metadata of a backup of the server's database, as saved in ``backup.json``."""

    layout: int  # the layout of the store
    made: int  # when it was made, in Unix time
    size: int  # of its data file, in bytes
    sha256: str  # the SHA-256 of its file, in hex
    reservations: int  # how many reservations it has
    last_id: int  # the highest reservation id; 0 if there is none
    documents: int  # how many documents of collections it has
    verified: bool  # whether the copy was checked
    store_id: str = ""  # the same for all backups of one store in one folder; earlier versions left it out
    format: str = _FORMAT  # identifies the file
    version: int = _VERSION  # the version of the metadata format


@dataclass(frozen=True, slots=True)
class StoreContents:
    """The contents of a store: the numbers of reservations and documents, and the highest reservation id or 0."""

    reservations: int
    documents: int
    last_id: int


class PruneResult(NamedTuple):
    """The result of pruning database backups: the deleted ones, and old ones kept as they name no source database."""

    deleted: list[Path]
    unnamed: list[Path]  # backups of earlier versions. They have no store id, so they are kept.


@contextmanager
def backed_up(
    tables: LmdbTables,
    target: Path,
    *,
    compact: bool = False,
    verify: bool = True,
    progress: Progress | None = None,
    number: int = 0,
) -> Iterator[BackupMetadata]:
    """Implement `Store.backup`. The folder is renamed into place when the block ends.

    The store id is a hash of the store's random ``number`` and its path, because a restored copy has the same number.
    """
    store_path = os.fsencode(Path(tables.environment.path()).resolve())
    with made_beside(target) as folder:
        data = folder / DATA_FILE
        with new_private_file(data) as output:
            tables.copy(output.fileno(), compact=compact)
        layout, contents = read_copy(folder, progress, checks=verify)
        backup = BackupMetadata(
            layout=layout,
            made=int(time.time()),
            size=data.stat().st_size,
            sha256=_copy_file(data, lambda _: None, progress),
            verified=verify,
            store_id=hashlib.sha256(keys.ID.pack(number) + store_path).hexdigest()[:32] if number else "",
            **asdict(contents),
        )
        with new_private_file(folder / METADATA_FILE) as output:
            output.write(msgspec.json.format(msgspec.json.encode(backup)) + b"\n")
        yield backup


def _copy_file(source: Path, write: Callable[[bytes], object], progress: Progress | None = None) -> str:
    """Read a file, pass each chunk to ``write``, and return the SHA-256 in hex."""
    digest = hashlib.sha256()
    done = 0
    with source.open("rb") as stream:
        size = os.fstat(stream.fileno()).st_size
        while chunk := stream.read(_CHUNK_SIZE):
            digest.update(chunk)
            write(chunk)
            done += len(chunk)
            if progress is not None:
                progress(done, max(size, done))
    return digest.hexdigest()


def verify_pages(directory: Path) -> None:
    """Verify every page of a store's file without opening it: LMDB can crash the process on a damaged page."""
    with translated(str(directory)):
        try:
            found = verify(str(directory / DATA_FILE), subdir=False)  # type: ignore[no-untyped-call]  # no types for it
        except VerifyError as error:
            found = [str(error)]
    if found:
        reason = f"{found[0]}{_more(found)}"
        raise Unavailable(
            Message(f"the store {directory} is damaged on disk: {reason}", "load the last archive or backup")
        )


def read_copy(directory: Path, progress: Progress | None = None, *, checks: bool) -> tuple[int, StoreContents]:
    """Return the layout and contents of a closed store. ``checks`` verifies its pages and indexes.

    Indexes of earlier layouts are not checked.
    """
    if checks:
        verify_pages(directory)
    with opened(directory, reading=True, shared=False) as tables:
        layout = int(read_layout(tables))
        tables.open_tables(names=TABLES if layout == LAYOUT else (RESERVATIONS, DOCUMENTS))
        with LmdbView(tables) as view:
            if checks and layout == LAYOUT:
                refuse_problems(check_tables(view, TablesReader(view), progress))
            last_id = keys.number(view.last(RESERVATIONS) or b"")
            return layout, StoreContents(view.count(RESERVATIONS), view.count(DOCUMENTS), last_id)


def refuse_problems(problems: list[str]) -> None:
    """Raise `Conflict` if a check found problems."""
    if problems:
        found = f"the store is inconsistent: {problems[0]}{_more(problems)}"
        raise Conflict(f"{found}; `bcdb check` lists all problems, and `bcdb rebuild` makes the indexes again")


def _more(problems: list[str]) -> str:
    return f", and {len(problems) - 1} more" if len(problems) > 1 else ""


def is_backup(folder: Path) -> bool:
    """Return whether a folder with a data file is a backup, rather than a store."""
    return (folder / METADATA_FILE).exists()


def read_backup(source: Path) -> BackupMetadata:
    """Return the metadata of a backup. Raise `InputError` if it is missing, or has an unknown format."""
    try:
        backup = msgspec.json.decode((source / METADATA_FILE).read_bytes(), type=BackupMetadata)
    except (OSError, msgspec.MsgspecError, UnicodeDecodeError) as error:
        message = f"{source} is not a backup: it has no {METADATA_FILE} that can be read"
        raise InputError(f"{message}; make a backup of a store with `bcdb backup`") from error
    if backup.format != _FORMAT or backup.version != _VERSION:
        raise InputError(f"{source} is a backup of another version; restore it with the version that made it")
    return backup


def prune_backups(newest: Path, others: Iterable[Path], keep: int) -> PruneResult:
    """Delete old backups of the same store as ``newest``, until ``keep`` are left, including ``newest``.

    ``others`` are the candidates, newest first. A folder that also contains other files is kept.
    """
    store = read_backup(newest).store_id
    own = []
    unnamed = []
    for folder in others:
        with suppress(InputError, OSError):
            named = read_backup(folder).store_id
            if not named:
                unnamed.append(folder)
            elif named == store and not folder.is_symlink() and {each.name for each in folder.iterdir()} <= {*_FILES}:
                own.append(folder)
    for folder in own[keep - 1 :]:
        try:
            for name in _FILES:
                (folder / name).unlink(missing_ok=True)
            folder.rmdir()
        except OSError as error:
            raise Unavailable(f"{newest} is made, but {folder} cannot be deleted: {error.strerror}") from error
    return PruneResult(own[keep - 1 :], unnamed)


def newest_backup(folders: Sequence[Path]) -> Path:
    """Return the most recent backup. Raise `InputError` unless all folders are backups of the same store."""
    backups = {folder: read_backup(folder) for folder in folders}
    stores = {each.store_id: folder for folder, each in backups.items() if each.store_id}
    if len(stores) > 1:
        one, other, *_ = stores.values()
        raise InputError(f"{one} and {other} are backups of different stores; name the one to restore")
    return max(backups, key=lambda folder: (backups[folder].made, folder.name))


def copy_backup(source: Path, folder: Path, progress: Progress | None) -> None:
    """Copy the file of a backup, and verify its SHA-256 and its pages."""
    backup = read_backup(source)
    if backup.layout > LAYOUT:
        message = f"the backup {source} has layout {backup.layout}, and this version reads layouts up to {LAYOUT}"
        raise InputError(f"{message}; install the version that made it")
    try:
        with new_private_file(folder / DATA_FILE) as output:
            digest = _copy_file(source / DATA_FILE, output.write, progress)
    except OSError as error:
        raise Unavailable(f"the backup {source} cannot be copied: {error.strerror}") from error
    if digest != backup.sha256:
        raise InputError(f"the backup {source} was changed after it was made; restore another one")
    verify_pages(folder)
