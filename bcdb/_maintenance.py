"""Maintenance of whole stores: backing up, restoring, compacting, upgrading and copying."""

import heapq
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from itertools import groupby, islice
from operator import itemgetter
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from ..errors import Conflict, InputError, NotFound, Unavailable
from ..private_files import new_private_file
from ._backup import Backup, Contents, backed_up, copy_backup, read_copy, refuse_problems
from ._files import DATA_FILE, is_database, locked, made_beside, made_inside, path_exists, require_folder
from ._lmdb import LmdbView
from ._lmdb_open import LAYOUT, closed_store, find_earlier_layout, open_exclusively, opened, upgrade_tables
from ._open import import_postgres, open_store
from ._restored import mark_restored
from ._store import Store
from .tables._archive import CounterEntry, DocumentEntry, Entry, KeyedEntry, PendingEntry, ReservationEntry, store_entry
from .tables._check import check_tables
from .tables._reader import TablesReader
from .tables._records import Progress, Upgraded, counted
from .tables._transaction import Transaction, fixed_fields

Difference = tuple[Entry | None, Entry | None]  # an entry in the source of a copy, and in the target
_COPY_BATCH_SIZE = 200  # how many differences are written to a copy in one change


@dataclass(frozen=True, slots=True)
class Compacted:
    """The result of compacting a store: the size of its file before and after, in bytes."""

    before: int
    after: int


def back_up_store(
    path: str | Path, folder: Path, *, compact: bool = False, verify: bool = True, progress: Progress | None = None
) -> Backup:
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


class Readable(NamedTuple):
    """Where a store can be opened without a change of its layout."""

    location: str | Path
    earlier_layout: int = 0  # that of the store, if the location is an upgraded copy of it


@contextmanager
def keeping_layout(path: str | Path) -> Iterator[Readable]:
    """Yield where a program that only reads opens a store: its own path, or a temporary copy that is upgraded.

    Raises:
        NotFound: a database has no tables, which opening it would create.
    """
    if is_database(path):
        import_postgres().require_tables(str(path))
    layout = find_earlier_layout(path)
    if not layout:
        yield Readable(path)
        return
    with TemporaryDirectory(prefix="bcdb-") as name:
        copy = Path(name, "store")
        back_up_store(path, copy, verify=False)
        with open_exclusively(copy) as (tables, _):
            upgrade_tables(tables)
        yield Readable(copy, layout)


def restore_store(source: str | Path, target: str | Path, progress: Progress | None = None) -> Contents:
    """Make a new store from a backup or an archive, and check it.

    It never overwrites a store. Restore into a new folder, stop the server, and swap the folders. The new store
    skips the ids that may have been assigned since the backup (``docs/reference/recovery.md``).
    """
    require_folder(source)
    source = Path(source)
    try:
        if not path_exists(source):
            raise NotFound(f"there is no backup {source}")
    except OSError as error:
        raise Unavailable(f"the backup {source} cannot be read: {error.strerror}") from error
    with made_beside(Path(target)) as folder:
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


def compact_store(path: str | Path, progress: Progress | None = None) -> Compacted:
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
            return Compacted(before, before)
        read_copy(folder, progress, checks=True)
        return Compacted(before, after)


def upgrade_store(path: str | Path, *, keep: str | Path | None = None, progress: Progress | None = None) -> Upgraded:
    """Upgrade a store to the current layout in one transaction, and check it before the commit.

    No process may have it open. ``keep`` is a new folder for a backup of the old version. Opening a store on disk also
    upgrades it, without the check. A database is upgraded only by this function, which also creates missing tables.
    """
    if is_database(path):
        if keep is not None:
            raise InputError("back up a database with PostgreSQL's own tools: pg_dump, or a backup of its machine")
        database = import_postgres()
        return Upgraded(database.prepare(database.Connections(str(path)), upgrade=True), database.LAYOUT)
    directory = closed_store(path)
    with open_exclusively(directory) as (tables, before), ExitStack() as backup:
        if before == LAYOUT:
            return Upgraded(before, LAYOUT)
        if keep is not None:
            backup.enter_context(backed_up(tables, Path(keep), progress=progress))

        def before_commit(view: LmdbView) -> None:
            refuse_problems(check_tables(view, TablesReader(view), progress))
            backup.close()  # renames the backup into place

        upgrade_tables(tables, progress, before_commit)
        return Upgraded(before, LAYOUT)


class Copy(NamedTuple):
    """The result of copying a store: entries of the source, and entries written to or removed from the target."""

    entries: int
    changed: int


def copy_store(source: Store, target: Store, progress: Progress | None = None, *, replace: bool = False) -> Copy:
    """Copy a store to another one, as it was when the copy began.

    Only differences are written: copy once while the source is in use, and again after its last change, which is fast.
    If the target is not an earlier state of the source, it is replaced in one transaction. A target with reservations
    of another grid is a `Conflict`, unless ``replace`` is set. Others cannot use the target meanwhile.
    """
    if not replace:
        _refuse_foreign_target(source, target)
    try:
        with source.entries() as (total, wanted), target.entries() as (_, found):
            changed = 0
            differences = _differences(counted(wanted, progress, total), found)
            while batch := list(islice(differences, _COPY_BATCH_SIZE)):
                target.write(partial(_write, batch))
                changed += len(batch)
            return Copy(total, changed)
    except Conflict:
        with source.entries() as (total, wanted), target.rewriting(replace=True) as transaction:
            for _, entry in counted(wanted, progress, total):
                store_entry(transaction, entry)
            return Copy(total, total)


def _refuse_foreign_target(source: Store, target: Store) -> None:
    """Raise `Conflict` if the target has data that the source does not have: the two may have been swapped."""
    with source.entries() as (ours_total, _), target.entries() as (theirs_total, _):
        if theirs_total and not ours_total:  # otherwise, extra documents may have been deleted from the source
            message = "the source is empty, and the target is not: swap the two, or empty the target with --replace"
            raise Conflict(message)
    with source.read() as ours, target.read() as theirs:
        for record in theirs.find():
            known = ours.get(record.id)
            if known is None or fixed_fields(known) != fixed_fields(record):
                message = f"the target holds a reservation {record.id} that the source does not have"
                raise Conflict(f"{message}; copy into a new store, or replace everything in this one with --replace")


def _write(differences: Sequence[Difference], transaction: Transaction) -> None:
    """Write differences. Raises `Conflict` if the target has other data, or a unique value moved between batches."""
    transaction.note_derived(0)  # the source may lack derived documents
    for _, found in differences:  # delete first, which can free unique values
        if isinstance(found, PendingEntry):
            transaction.dequeue(found.node_id, found.reservation_id, found.workload_id)
        elif isinstance(found, DocumentEntry):
            transaction.delete_document(found.collection, found.key)
    for difference in differences:
        match difference:
            case None, PendingEntry() | DocumentEntry():
                pass
            case ReservationEntry() as wanted, ReservationEntry():
                transaction.replace(wanted.record)
            case CounterEntry() as wanted, _ if transaction.raise_number(wanted.name, wanted.value) == wanted.value:
                pass
            case Entry() as wanted, None | DocumentEntry() if not isinstance(wanted, CounterEntry):
                store_entry(transaction, wanted)
            case _:
                raise Conflict("the target has data that the source never had")


def _differences(wanted: Iterable[KeyedEntry], found: Iterable[KeyedEntry]) -> Iterator[Difference]:
    """Yield what differs between two stores, whose entries come in the same order."""
    ours = ((key, "wanted", entry) for key, entry in wanted)
    theirs = ((key, "found", entry) for key, entry in found)
    for _, rows in groupby(heapq.merge(ours, theirs), key=itemgetter(0)):
        sides = {side: entry for _, side, entry in rows}
        if sides.get("wanted") != sides.get("found"):
            yield sides.get("wanted"), sides.get("found")
