"""Copies one store into another, and refuses to erase what only the target has (``docs/internals/store.md``)."""

# ruff: noqa: SLF001 - a copy works on the tables of both stores

import heapq
import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from hashlib import blake2b
from itertools import groupby, islice
from operator import itemgetter
from pathlib import Path
from typing import NamedTuple

import msgspec

from ..common.words import count
from ..errors import Conflict
from ._restored import read_restored_id
from ._store import Store
from .tables import _keys as keys
from .tables._archive import (
    ArchiveEntry,
    CounterEntry,
    DocumentEntry,
    PendingEntry,
    ReservationEntry,
    count_entries,
    entries_of,
    store_entry,
)
from .tables._reader import TablesReader
from .tables._records import DERIVED_COLLECTIONS, Progress, counted, encode
from .tables._store_id import empty_tables
from .tables._transaction import Transaction, fixed_fields
from .tables._view import COUNTERS, View, WritableView

_BATCH_SIZE = 200  # how many differences are written in one change
_encode_sorted = msgspec.msgpack.Encoder(order="deterministic").encode


class CopyResult(NamedTuple):
    """The result of copying a store: entries of the source, and entries written to or removed from the target."""

    entries: int
    changed: int


class _CopyMark(msgspec.Struct, array_like=True, frozen=True):
    """A stored marker in the target of a database copy: its source, and a checksum that shows later changes.

    What the last copy has left in its target. It is an internal counter, so it is neither exported nor copied.
    """

    source: bytes = b""  # identifies the store that was copied
    source_changes: int = 0  # `_count_changes` of that store
    checksum: int = 0  # of the target's entries; it no longer matches once something else has changed one


class _Pair(NamedTuple):
    """The entries that two databases have under the same key, compared before one is copied into the other."""

    key: tuple[int, bytes]
    wanted: ArchiveEntry | None  # in the source
    found: ArchiveEntry | None  # in the target


@dataclass
class _Comparison:
    """The differences between two databases, which show whether copying one into the other would lose data."""

    checksum: int = 0  # of the target
    differs: bool = False
    overwritten: int = 0  # how many entries of the target would be changed or removed
    foreign_id: int = 0  # the first reservation that only the target has
    is_ahead: bool = False  # whether the target has something that no earlier state of the source can have had


def copy_store(source: Store, target: Store, progress: Progress | None = None, *, replace: bool = False) -> CopyResult:
    """Copy a store to another one, as it was when the copy began.

    Only differences are written: copy once while the source is in use, and again after its last change, which is fast.
    Others cannot use the target meanwhile.

    Raises:
        Conflict: entries of the target would be lost, and ``replace`` is not set. None are lost if only copies from
            this source have written the target, or if the source is a copy of what the target still holds.
    """
    with source._view() as ours:
        origin = _CopyMark(_identify(source, ours), _count_changes(ours))
        total = count_entries(ours)
        with target._view() as theirs:
            comparison = _compare(ours, theirs, progress)
            refusal = _find_loss(comparison, origin, ours, theirs)
            if refusal and not replace:
                raise Conflict(refusal)
            pairs = _pair_entries(ours, theirs, progress) if comparison.differs else iter(())
            try:
                return CopyResult(
                    total, _write_differences(target, pairs, origin, comparison.checksum, is_own=not refusal)
                )
            except Conflict:
                pass  # the differences cannot be written one after another
        _rewrite(target, ours, origin, progress, replace=replace)
        return CopyResult(total, total)


def _read_copy_mark(view: View) -> _CopyMark:
    stored = view.get(COUNTERS, keys.COPY_MARK)
    return _CopyMark() if stored is None else msgspec.msgpack.decode(stored, type=_CopyMark)


def _write_copy_mark(view: WritableView, mark: _CopyMark) -> None:
    view.put(COUNTERS, keys.COPY_MARK, encode(mark))


def _count_changes(view: View) -> int:
    """Return a number that rises with each change of a document."""
    return sum(keys.number(version) for _, version in view.scan(COUNTERS, *keys.VERSIONS))


def _identify(store: Store, view: View) -> bytes:
    """Return a hash that differs for another store, also for one that was created or restored in the same place."""
    location = store._location
    if store._on_disk is not None:
        location = str(Path(store._on_disk.environment.path()).resolve())
    parts = (os.fsencode(location), view.get(COUNTERS, keys.STORE_ID), read_restored_id(TablesReader(view)))
    return blake2b(_encode_sorted(parts), digest_size=16).digest()


def _pair_entries(ours: View, theirs: View, progress: Progress | None) -> Iterator[_Pair]:
    wanted = ((key, "wanted", entry) for key, entry in counted(entries_of(ours), progress, count_entries(ours)))
    found = ((key, "found", entry) for key, entry in entries_of(theirs))
    for key, rows in groupby(heapq.merge(wanted, found), key=itemgetter(0)):
        sides = {side: entry for _, side, entry in rows}
        yield _Pair(key, sides.get("wanted"), sides.get("found"))


def _is_derived(entry: ArchiveEntry) -> bool:
    """Return whether a host makes an entry again from the reservations. Even reading can write such an entry."""
    return isinstance(entry, DocumentEntry) and entry.collection in DERIVED_COLLECTIONS


def _hash_entry(key: tuple[int, bytes], entry: ArchiveEntry | None) -> int:
    """Return an entry's part of a checksum, which is the XOR of all parts. Counters are compared by their values."""
    if entry is None or isinstance(entry, CounterEntry) or _is_derived(entry):
        return 0
    return int.from_bytes(blake2b(_encode_sorted((key, entry)), digest_size=8).digest())


def _compare(ours: View, theirs: View, progress: Progress | None) -> _Comparison:
    if not count_entries(theirs):
        return _Comparison(differs=True)
    comparison = _Comparison()
    for key, wanted, found in _pair_entries(ours, theirs, progress):
        comparison.checksum ^= _hash_entry(key, found)
        if wanted == found:
            continue
        comparison.differs = True
        if found is None or _is_derived(found):
            continue
        if isinstance(wanted, CounterEntry) and isinstance(found, CounterEntry) and found.value < wanted.value:
            continue
        comparison.overwritten += 1
        if not _can_become(found, wanted):
            comparison.is_ahead = True
            if isinstance(found, ReservationEntry) and not comparison.foreign_id:
                comparison.foreign_id = found.record.id
    return comparison


def _can_become(found: ArchiveEntry, wanted: ArchiveEntry | None) -> bool:
    """Return whether the use of a store can change an entry in this way. Histories and signatures only grow."""
    if isinstance(found, ReservationEntry):
        return isinstance(wanted, ReservationEntry) and fixed_fields(wanted.record) == fixed_fields(found.record)
    return isinstance(found, PendingEntry | DocumentEntry)


def _find_loss(comparison: _Comparison, origin: _CopyMark, ours: View, theirs: View) -> str:
    """Return the refusal of a copy that would erase data of the target, or "" if it would erase none."""
    if not comparison.overwritten:
        return ""
    entries = count(comparison.overwritten, "entry", "entries")
    if not count_entries(ours):
        swap = "the source is empty, and the target is not: swap the two, or empty the target with --replace"
        return f"{swap}, which erases {entries}"
    if not comparison.is_ahead and _is_earlier_state(comparison.checksum, origin, ours, theirs):
        return ""
    cause = "the target was changed after the last copy, or is no copy of this source"
    if comparison.foreign_id:
        cause = f"the target holds a reservation {comparison.foreign_id} that the source does not have"
    advice = "copy into a new store, or replace everything in this one with --replace"
    return f"{cause}; {advice}, which erases or overwrites {entries}"


def _is_earlier_state(checksum: int, origin: _CopyMark, ours: View, theirs: View) -> bool:
    """Return whether the source once held what the target holds now, so that only the source has changed since."""
    if _read_copy_mark(ours).checksum == checksum:  # the way back: the source began as a copy of the target
        return True
    mark = _read_copy_mark(theirs)
    return mark.checksum == checksum and mark.source == origin.source and mark.source_changes <= origin.source_changes


def _write_differences(target: Store, pairs: Iterator[_Pair], origin: _CopyMark, checksum: int, *, is_own: bool) -> int:
    """Write what differs in batches, and return how much that was.

    ``is_own`` says that all entries of the target come from the source. Then each batch leaves a mark, so that an
    interrupted copy can continue.
    """
    changed = 0
    differences = (pair for pair in pairs if pair.wanted != pair.found)
    while batch := list(islice(differences, _BATCH_SIZE)):
        for key, wanted, found in batch:
            checksum ^= _hash_entry(key, found) ^ _hash_entry(key, wanted)
        mark = msgspec.structs.replace(origin, checksum=checksum) if is_own else _CopyMark()
        target.write(partial(_write_batch, batch, mark))
        changed += len(batch)
    last_mark = msgspec.structs.replace(origin, checksum=checksum)
    target.write(lambda transaction: _write_copy_mark(transaction._view, last_mark))
    return changed


def _write_batch(batch: Sequence[_Pair], mark: _CopyMark, transaction: Transaction) -> None:
    """Write differences. Raises `Conflict` if the target has other data, or a unique value moved between batches."""
    transaction.note_derived(0)  # the source may lack derived documents
    for _, wanted, found in batch:  # delete first, which can free unique values
        _refuse_changed(transaction, wanted, found)
        if isinstance(found, PendingEntry):
            transaction.dequeue(found.node_id, found.reservation_id, found.workload_id)
        elif isinstance(found, DocumentEntry):
            transaction.delete_document(found.collection, found.key)
    for pair in batch:
        match pair.wanted, pair.found:
            case None, PendingEntry() | DocumentEntry():
                pass
            case ReservationEntry() as wanted, ReservationEntry():
                transaction.replace(wanted.record)
            case CounterEntry() as wanted, _ if transaction.raise_number(wanted.name, wanted.value) == wanted.value:
                pass
            case ArchiveEntry() as wanted, None | DocumentEntry() if not isinstance(wanted, CounterEntry):
                store_entry(transaction, wanted)
            case _:
                raise Conflict("the target has data that the source never had")
    _write_copy_mark(transaction._view, mark)


def _refuse_changed(transaction: Transaction, wanted: ArchiveEntry | None, found: ArchiveEntry | None) -> None:
    """Raise `Conflict` if somebody has written an entry of the target since it was compared."""
    entry = found or wanted
    if isinstance(entry, DocumentEntry):
        expected = found.body if isinstance(found, DocumentEntry) else None
        is_same = transaction.document(entry.collection, entry.key) == expected
    else:
        is_same = not isinstance(found, ReservationEntry) or transaction.get(found.record.id) == found.record
    if not is_same:
        raise Conflict("the target was changed during the copy")


def _rewrite(target: Store, ours: View, origin: _CopyMark, progress: Progress | None, *, replace: bool) -> None:
    """Replace everything in the target in one transaction. It is compared again first, while nobody can write it."""
    with target._writing() as theirs:
        if not replace and (refusal := _find_loss(_compare(ours, theirs, progress), origin, ours, theirs)):
            raise Conflict(refusal)
        empty_tables(theirs)
        transaction = target._transaction(theirs)
        checksum = 0
        for key, entry in counted(entries_of(ours), progress, count_entries(ours)):
            store_entry(transaction, entry)
            checksum ^= _hash_entry(key, entry)
        _write_copy_mark(theirs, msgspec.structs.replace(origin, checksum=checksum))
