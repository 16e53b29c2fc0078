"""Maintenance of whole stores: backing up, restoring, compacting and upgrading."""

import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from ..common.paths import path_exists
from ..common.private_files import new_private_file
from ..common.words import count
from ..errors import Conflict, InputError, NotFound, Unavailable, WorkloadManagerError
from ._backup import BackupMetadata, StoreContents, backed_up, copy_backup, is_backup, read_copy, refuse_problems
from ._files import (
    DATA_FILE,
    METADATA_FILE,
    is_database,
    locked,
    made_beside,
    made_inside,
    remove_unfinished_beside,
    require_folder,
)
from ._lmdb import LmdbView, translated
from ._lmdb_open import LAYOUT, closed_store, find_earlier_layout, lock_shared, open_exclusively, opened, upgrade_tables
from ._open import import_postgres, open_store
from ._restored import mark_restored
from .tables._archive import count_entries
from .tables._check import check_tables
from .tables._reader import TablesReader
from .tables._records import Progress, UpgradeResult
from .tables._view import INDEX, TABLES


@dataclass(frozen=True, slots=True)
class CompactionResult:
    """The result of compacting a store: the size of its file before and after, in bytes."""

    before: int
    after: int


def back_up_store(
    path: str | Path, folder: Path, *, compact: bool = False, verify: bool = True, progress: Progress | None = None
) -> BackupMetadata:
    """Back up a store, as `Store.backup` does. A store of an earlier layout is copied without an upgrade."""
    if not find_earlier_layout(path):
        with open_store(path, allow_read_only=True) as store:
            return store.backup(folder, compact=compact, verify=verify, progress=progress)
    with (
        locked(Path(path), timeout=0),
        opened(Path(path), reading=True) as tables,
        backed_up(tables, folder, compact=compact, verify=verify, progress=progress) as made,
    ):
        return made


class ReadableStore(NamedTuple):
    """The path at which to read a database without upgrading it: its own, or that of an upgraded copy."""

    location: str | Path
    earlier_layout: int = 0  # that of the store, if the location is an upgraded copy of it


@contextmanager
def keeping_layout(path: str | Path) -> Iterator[ReadableStore]:
    """Yield where a program that only reads opens a store: its own path, or a temporary copy that is upgraded.

    Raises:
        NotFound: a database has no tables, which opening it would create.
    """
    if is_database(path):
        import_postgres().require_tables(str(path))
    layout = find_earlier_layout(path)
    if not layout:
        yield ReadableStore(path)
        return
    with TemporaryDirectory(prefix="bcdb-") as name:
        copy = Path(name, "store")
        back_up_store(path, copy, verify=False)
        (copy / METADATA_FILE).unlink()
        with open_exclusively(copy) as (tables, _):
            upgrade_tables(tables)
        yield ReadableStore(copy, layout)


def restore_store(
    source: str | Path, target: str | Path, progress: Progress | None = None, *, replace: bool = False
) -> StoreContents:
    """Make a new store from a backup or an archive, and check it.

    A store at ``target`` is a `Conflict`, unless ``replace`` is set. Then no process may have it open, and it stays
    until the new one is checked. The new store skips the ids that may have been assigned since the backup
    (``docs/restoring.md``).
    """
    require_folder(source)
    source = Path(source)
    try:
        if not path_exists(source):
            raise NotFound(f"there is no backup {source}")
    except OSError as error:
        raise Unavailable(f"the backup {source} cannot be read: {error.strerror}") from error
    with _staging_restore(Path(target), replace=replace) as folder:
        if source.is_dir():
            copy_backup(source, folder, progress)
        with open_store(folder) as store:
            if not source.is_dir():
                try:
                    stream = source.open("rb")
                except OSError as error:
                    raise Unavailable(f"the archive {source} cannot be read: {error.strerror}") from error
                with stream:
                    store.load(stream, progress)
            refuse_problems(store.check(progress))
            store.write(mark_restored)
        return read_copy(folder, checks=False)[1]


@contextmanager
def _staging_restore(target: Path, *, replace: bool) -> Iterator[Path]:
    """Yield a folder for a new store, which takes the place of ``target`` when the block ends."""
    if not os.path.isfile(target / DATA_FILE) or is_backup(target):  # noqa: PTH113 - it raises no error
        with made_beside(target) as folder:
            yield folder
        return
    remove_unfinished_beside(target)
    if not replace:
        taken = f"there is something at {target} already; name a new folder, or move that one away"
        raise Conflict(f"{taken}. It is a store, and --replace erases {_describe_entries(target)}")
    closed_store(target)
    with translated(str(target)), locked(target, exclusive=True, timeout=0), made_inside(target) as folder:
        yield folder


def _describe_entries(path: Path) -> str:
    """Say how much a store of any layout holds, without changing it. It may be damaged, or open in this process."""
    with suppress(WorkloadManagerError), lock_shared(path), opened(path, reading=True) as tables, translated(str(path)):
        tables.open_tables(names=[table for table in TABLES if table != INDEX])
        with LmdbView(tables) as view:
            return f"its {count(count_entries(view), 'entry', 'entries')}"
    return "all that it holds"


def compact_store(path: str | Path, progress: Progress | None = None) -> CompactionResult:
    """Shrink the file of a store to the size of its contents.

    No process may have it open; a process that opens it meanwhile waits. The disk needs space for both files. The new
    file is checked before it atomically replaces the old one.
    """
    directory = closed_store(path)
    with open_exclusively(directory) as (tables, layout), made_inside(directory) as folder:
        if layout != LAYOUT:
            raise Conflict(f"the store {directory} has layout {layout}; upgrade it to layout {LAYOUT} first")
        before = (directory / DATA_FILE).stat().st_size
        made = folder / DATA_FILE
        with new_private_file(made) as output:
            tables.copy(output.fileno(), compact=True)
        after = made.stat().st_size
        if after >= before:
            made.unlink()
            return CompactionResult(before, before)
        read_copy(folder, progress, checks=True)
        return CompactionResult(before, after)


def upgrade_store(
    path: str | Path, *, keep: str | Path | None = None, progress: Progress | None = None
) -> UpgradeResult:
    """Upgrade a store to the current layout in one transaction, and check it before the commit.

    No process may have it open. ``keep`` is a new folder for a backup of the old version. Opening a store on disk also
    upgrades it, without the check. A database is upgraded only by this function, which also creates missing tables.
    """
    if is_database(path):
        if keep is not None:
            raise InputError("back up a database with PostgreSQL's own tools: pg_dump, or a backup of its machine")
        database = import_postgres()
        return UpgradeResult(database.prepare(database.DatabaseConnections(str(path)), upgrade=True), database.LAYOUT)
    directory = closed_store(path)
    with open_exclusively(directory) as (tables, before), ExitStack() as backup:
        if before == LAYOUT:
            return UpgradeResult(before, LAYOUT)
        if keep is not None:
            backup.enter_context(backed_up(tables, Path(keep), progress=progress))

        def before_commit(view: LmdbView) -> None:
            refuse_problems(check_tables(view, TablesReader(view), progress))
            backup.close()  # renames the backup into place

        upgrade_tables(tables, progress, before_commit)
        return UpgradeResult(before, LAYOUT)
