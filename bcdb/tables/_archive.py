"""Archives: the contents of a store of any kind, as a stream of entries (``docs/internals/store.md``)."""

import hashlib
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from typing import BinaryIO

import msgpack  # type: ignore[import-untyped]  # the library carries no types
import msgspec

from ...errors import Conflict, InputError, Unavailable
from . import _keys as keys
from ._check import orphan_problems
from ._records import Document, Key, Progress, Record, SignatureUse, counted, decode, encode
from ._transaction import Transaction
from ._view import COUNTERS, DOCUMENTS, HISTORY, PENDING, RESERVATIONS, SIGNATURES, TABLES, View

ARCHIVE = 1  # the version of the archive's format
LATEST_LAYOUT = 17  # in the header. A version refuses a layout that is higher than its own.
_NAME = "workloadmanager.bcdb"
_CHUNK_SIZE = 64 * 1024


class ArchiveEntry(msgspec.Struct, array_like=True, frozen=True):
    """One item in an exported archive of the store. Its tag, the first element, is its kind."""


class ReservationEntry(ArchiveEntry, frozen=True, tag="reservation"):
    """A reservation, as an item of an exported database archive."""

    record: Record


class HistoryEntry(ArchiveEntry, frozen=True, tag="history"):
    """One event of a reservation's history, as an item of an exported database archive."""

    reservation_id: int
    entry: bytes


class PendingEntry(ArchiveEntry, frozen=True, tag="pending"):
    """A workload that is queued for a node, as an item of an exported database archive."""

    node_id: str
    reservation_id: int
    workload_id: int


class SignatureEntry(ArchiveEntry, frozen=True, tag="signature"):
    """The record that a single-use signature has been used, as an item of an exported database archive."""

    tid: int
    digest: bytes
    use: SignatureUse


class CounterEntry(ArchiveEntry, frozen=True, tag="counter"):
    """The name and the value of a persistent counter, as an item of an exported database archive."""

    name: str
    value: int


class DocumentEntry(ArchiveEntry, frozen=True, tag="document"):
    """A document of a named collection, as an item of an exported database archive."""

    collection: str
    key: Key
    body: bytes
    unique: dict[str, Key]
    indexed: dict[str, Key]


KeyedEntry = tuple[tuple[int, bytes], ArchiveEntry]
"""A pair of sort key and entry. The sort key is the number of the entry's kind, and its key in the table."""


def count_entries(view: View) -> int:
    """Return how many entries `entries_of` yields."""
    own = sum(1 for _ in view.scan(COUNTERS, keys.OWN))
    return sum(map(view.count, TABLES[:-1])) - own


def entries_of(view: View) -> Iterator[KeyedEntry]:
    """Yield all entries of a store, in the order of an archive."""
    for key, stored in view.scan(RESERVATIONS):
        yield (1, key), ReservationEntry(decode(Record, stored, f"reservation {keys.number(key)}"))
    for key, entry in view.scan(HISTORY):
        yield (2, key), HistoryEntry(keys.pair(key)[0], entry)
    for key, _ in view.scan(PENDING):
        yield (3, key), PendingEntry(*keys.read_pending(key))
    for key, stored in view.scan(SIGNATURES):
        yield (4, key), SignatureEntry(*keys.read_signature(key), decode(SignatureUse, stored, "a used signature"))
    for key, stored in view.scan(COUNTERS, stop=keys.OWN):
        yield (5, key), CounterEntry(key.decode(), keys.number(stored))
    for key, stored in view.scan(DOCUMENTS):
        collection, own = keys.read_document(key)
        document = decode(Document, stored, f"document {own!r} of {collection!r}")
        yield (6, key), DocumentEntry(collection, own, document.body, document.unique, document.indexed)


class _ArchiveTrailer(msgspec.Struct, array_like=True, frozen=True, tag="end"):
    """The end of a database archive: the number of entries of each kind, and the SHA-256 of all earlier bytes."""

    counts: dict[str, int]
    digest: bytes


_Any = ReservationEntry | HistoryEntry | PendingEntry | SignatureEntry | CounterEntry | DocumentEntry | _ArchiveTrailer


def write_archive(
    stream: BinaryIO, layout: int, entries: Iterable[KeyedEntry], total: int, progress: Progress | None = None
) -> int:
    """Write an archive, and return the number of entries. ``total`` is the expected number, for the progress."""
    digest = hashlib.sha256()
    counts = Counter[str]()

    def write(item: object) -> None:
        packed = encode(item)
        digest.update(packed)
        stream.write(packed)

    try:
        write((_NAME, ARCHIVE, layout))
        for _, entry in counted(entries, progress, total):
            write(entry)
            counts[str(entry.__struct_config__.tag)] += 1
        write(_ArchiveTrailer(dict(counts), digest.digest()))
        stream.flush()
    except OSError as error:
        raise Unavailable(f"the archive cannot be written: {error.strerror or error}") from error
    return counts.total()


def read_archive(stream: BinaryIO, store: Callable[[ArchiveEntry], object], progress: Progress | None = None) -> int:
    """Read an archive, call a function with each entry, and return how many there were."""
    counts = Counter[str]()
    for entry in counted(_entries(stream, counts), progress):
        try:
            store(entry)
        except (Conflict, InputError) as error:
            raise InputError(f"the archive contradicts itself: {error}") from error
    return counts.total()


def _entries(stream: BinaryIO, counts: Counter[str]) -> Iterator[ArchiveEntry]:
    """Yield the entries of an archive, and count them. Raise `InputError` for an invalid header or end marker."""
    objects = _objects(stream)
    try:
        name, version, layout = msgspec.convert(next(objects, (None, b""))[0], tuple[str, int, int])
    except msgspec.ValidationError:
        name = ""
        version = 0
        layout = 0
    if name != _NAME:
        raise InputError("this is not an archive of a store")
    if version != ARCHIVE or layout > LATEST_LAYOUT:
        theirs = f"format {version} and layout {layout}"
        ours = f"format {ARCHIVE} and layouts up to {LATEST_LAYOUT}"
        raise InputError(f"the archive has {theirs}; this version reads {ours}")
    for unpacked, digest in objects:
        try:
            entry: ArchiveEntry | _ArchiveTrailer = msgspec.convert(unpacked, _Any, builtin_types=(bytes,))
        except msgspec.ValidationError as error:
            raise InputError(f"the archive has an invalid entry: {error}") from error
        if not isinstance(entry, _ArchiveTrailer):
            counts[str(entry.__struct_config__.tag)] += 1
            yield entry
        elif entry != _ArchiveTrailer(dict(counts), digest):
            raise InputError("the archive was changed after it was written: its end does not match its entries")
        elif next(objects, None) is not None:
            raise InputError("the archive continues after its end")
        else:
            return
    raise InputError("the archive is cut short: its end is missing")


def _objects(stream: BinaryIO) -> Iterator[tuple[object, bytes]]:
    """Yield the objects of a stream, each with the SHA-256 of all bytes before it. Refuse a truncated stream."""
    unpacker = msgpack.Unpacker()
    digest = hashlib.sha256()
    unhashed = bytearray()
    hashed = 0
    try:
        while chunk := stream.read(_CHUNK_SIZE):
            unhashed += chunk
            unpacker.feed(chunk)  # raises an error if an object is larger than any entry
            for unpacked in unpacker:
                yield unpacked, digest.digest()
                length = unpacker.tell() - hashed
                digest.update(unhashed[:length])
                del unhashed[:length]
                hashed += length
    except OSError as error:
        raise Unavailable(f"the archive cannot be read: {error.strerror or error}") from error
    except (ValueError, msgpack.UnpackException) as error:
        raise InputError("this is not an archive of a store, or it is damaged") from error
    if unhashed:
        raise InputError("the archive is cut short: its end is missing")


def store_entry(transaction: Transaction, entry: ArchiveEntry) -> None:
    """Store an entry; raises `Conflict` or `InputError` if it contradicts what was stored before."""
    match entry:
        case ReservationEntry(record):
            transaction.insert(record)
        case HistoryEntry(reservation_id, body):
            _refuse_orphan(transaction, "a history", reservation_id)
            transaction.append_history(reservation_id, body)
        case PendingEntry(node_id, reservation_id, workload_id):
            what = f"workload {workload_id} in the queue of node {node_id!r}"
            _refuse_orphan(transaction, what, reservation_id, node_id)
            transaction.enqueue(node_id, reservation_id, workload_id)
        case SignatureEntry(tid, digest, use):
            _refuse_orphan(transaction, "the use of a signature", use.reservation_id)
            transaction.use_signature(tid, digest, use)
        case CounterEntry(name, value):
            transaction.raise_number(name, value)
        case DocumentEntry(collection, key, body, unique, indexed):
            transaction.put_document(collection, key, body, unique=unique, indexed=indexed)


def _refuse_orphan(transaction: Transaction, what: str, reservation_id: int, node_id: str = "") -> None:
    """Refuse an entry without its reservation. Reservations come first in an archive."""
    for problem in orphan_problems(transaction, what, reservation_id, node_id):
        raise InputError(problem)
