"""The keys of the store: bytes that sort like their values, and the index rows of a document.

Numbers are big-endian. A string is length-prefixed, unless it comes last. Index rows depend only on their document, so
writing, checking and rebuilding use the same functions. ``docs/internals/store.md`` lists the tables.
"""

import struct
from collections.abc import Callable
from functools import lru_cache
from hashlib import blake2b
from struct import Struct

from ...errors import InputError, Internal
from ._records import MAXIMUM_NUMBER, Document, Key, Record, as_bytes, check_range, is_integer, refuse_type

ID = Struct(">Q")
PAIR = Struct(">QQ")

HIGHEST = b"\xff" * 8  # after a prefix, it sorts above all numbers, and below the next prefix
OWN = b"\xff"  # the prefix of the store's internal counters; this byte never occurs in UTF-8
BACKED_UP = OWN + OWN  # counter: the time of the last backup
BACKUP_FAILED = OWN * 3  # counter: the time of the last backup that failed
LAST_COMMIT = OWN + b"\xfe"  # counter: the number of the last commit that changed reservations
BACKUP_NAME = OWN + b"\xfd"  # counter: a random number that identifies the store in its backups
LAST_DERIVED = OWN + b"\xfc"  # counter: the last reservation from which the host has derived its documents
STORE_ID = OWN + b"\xfb"  # counter: a random number that a store gets when it is created
COPY_MARK = OWN + b"\xfa"  # what the last copy into the store has left
VERSIONS = OWN + b"\x01", OWN + b"\x41"  # the range of the keys that `version` returns
RING = OWN * 4  # the prefix of the rows with the ids that recent commits changed; it sorts after all counters
MAILBOX = OWN * 5  # the prefix of the rows of the mailbox; it sorts after the ring

BY_STATE, BY_NODE, BY_CUSTOMER, BY_EPOCH, BY_DEADLINE, BY_VALUE = (letter.encode() for letter in "sncedv")
"""The first byte of the rows of each index."""

UNIQUE = b"\x01"  # the value of an index row if the indexed value is unique
_TID_SHIFT = 2**63
_DIGEST_SIZE = 32
_CACHE_SIZE = 4096  # keys of documents; most calls read the same users, farms and nodes


class DamagedKeyError(Internal):
    """Raised when a database key cannot be decoded, because the bytes of its table are damaged."""


def _reads_key[T](read: Callable[[bytes], T]) -> Callable[[bytes], T]:
    """Decorate a function that reads a key, to raise `DamagedKeyError` for invalid bytes."""

    def checked_read(key: bytes) -> T:
        try:
            return read(key)
        except (struct.error, IndexError, UnicodeDecodeError) as error:
            message = f"the key {key.hex()} is damaged; check the store, and load the last archive into a new directory"
            raise DamagedKeyError(message) from error

    return checked_read


def text(value: str, what: str, max_length: int = 255) -> bytes:
    """Encode a string for a key. If it is empty, too long or invalid Unicode, the error names it as ``what``."""
    try:
        encoded = str.encode(value)
    except TypeError:
        raise refuse_type(value, "a string", what) from None
    except UnicodeEncodeError as error:
        raise InputError(f"{what} is not valid Unicode text") from error
    if not 0 < len(encoded) <= max_length:
        raise InputError(f"{what} has {len(encoded)} bytes; it must have 1 to {max_length}")
    return encoded


def prefixed(value: str, what: str, max_length: int = 64) -> bytes:
    """Encode a string with a length prefix, so that no encoded string is a prefix of another."""
    encoded = text(value, what, max_length)
    return len(encoded).to_bytes() + encoded


def pack_number(value: int, what: str) -> bytes:
    """Encode a number for a key or a counter. If it is none, or out of range, the error names it as ``what``."""
    check_range(value, 0, MAXIMUM_NUMBER, what)
    return ID.pack(value)


def number(key: bytes) -> int:
    """Return the number that a key or a counter ends in."""
    return int.from_bytes(key[-8:], "big")


@_reads_key
def pair(key: bytes) -> tuple[int, int]:
    """Return the two numbers of a history key, or of an index row by epoch or deadline without its first byte."""
    return PAIR.unpack(key)


def counter(name: str) -> bytes:
    return text(name, "the counter's name", 64)


def version(collection: str) -> bytes:
    """Return the key of the counter that is a collection's version."""
    return OWN + prefixed(collection, "the collection's name")


def total(state: int) -> bytes:
    """Return the key of the counter of the reservations in a state; ``total(0)`` is the first of them."""
    return OWN + b"\0" + bytes((state,))


def node(node_id: str) -> bytes:
    """Return the prefix of a node's queue. In the index, a letter comes before it."""
    return prefixed(node_id, "the node id", 255)


def pending(node_id: str, reservation_id: int, workload_id: int) -> bytes:
    """Return a row of a node's queue."""
    check_range(reservation_id, 1, MAXIMUM_NUMBER, "the reservation id")
    check_range(workload_id, 0, MAXIMUM_NUMBER, "the workload id")
    return node(node_id) + PAIR.pack(reservation_id, workload_id)


@_reads_key
def read_pending(key: bytes) -> tuple[str, int, int]:
    """Return node id, reservation id and workload id of a row that `pending` made."""
    end = 1 + key[0]
    reservation_id, workload_id = PAIR.unpack(key[end:])
    return key[1:end].decode(), reservation_id, workload_id


def customer(tid: int) -> bytes:
    """Return a threebot id as key bytes; negative ones sort below."""
    check_range(tid, -_TID_SHIFT, MAXIMUM_NUMBER, "the threebot id")
    return ID.pack(tid + _TID_SHIFT)


def signature(tid: int, digest: bytes) -> bytes:
    digest = as_bytes(digest, "the digest of a signature")
    if len(digest) != _DIGEST_SIZE:
        raise InputError(f"the digest of a signature has {len(digest)} bytes; it must have {_DIGEST_SIZE}")
    return customer(tid) + digest


@_reads_key
def read_signature(key: bytes) -> tuple[int, bytes]:
    """Return threebot id and digest of a key that `signature` made."""
    shifted, digest = struct.unpack(f">Q{_DIGEST_SIZE}s", key)
    return shifted - _TID_SHIFT, digest


def document_key(key: Key) -> bytes:
    """Encode the key of a document within its collection. Numbers sort before strings."""
    if isinstance(key, str):
        return b"\x02" + text(key, "a document's key")
    if not is_integer(key):
        raise refuse_type(key, "an integer or a string", "a document's key or indexed value")
    if not 0 <= key <= MAXIMUM_NUMBER:
        raise InputError(f"{key} is not a document key; a number must be 0 to 2^63-1")
    return b"\x01" + ID.pack(key)


def read_document_key(encoded: bytes) -> Key:
    """Return the key that `document_key` made."""
    return number(encoded) if encoded[0] == 1 else encoded[1:].decode()


def document(collection: str, key: Key) -> bytes:
    return prefixed(collection, "the collection's name") + document_key(key)


@lru_cache(_CACHE_SIZE, typed=True)
def document_if_valid(collection: str, key: Key) -> bytes:
    """Return the stored key of a document, or empty bytes if no document can have this key."""
    try:
        return document(collection, key)
    except InputError:
        return b""


@_reads_key
def read_document(encoded: bytes) -> tuple[str, Key]:
    """Return the collection and the key from the result of `document`."""
    end = 1 + encoded[0]
    return encoded[1:end].decode(), read_document_key(encoded[end:])


def values(collection: str) -> bytes:
    """Return the prefix of all index rows of a collection."""
    return BY_VALUE + prefixed(collection, "the collection's name")


def value(collection: str, index: str, held: Key) -> bytes:
    """Return the prefix of the index rows of a value. The value is hashed, so that its size is fixed."""
    digest = blake2b(document_key(held), digest_size=_DIGEST_SIZE).digest()
    return values(collection) + prefixed(index, "the index's name") + digest


def value_of(row: bytes) -> bytes:
    """Return the prefix of an index row that `value` returned, without the key of the document."""
    index = 2 + row[1]
    return row[: index + 1 + row[index] + _DIGEST_SIZE]


def reservation_rows(record: Record) -> dict[bytes, bytes]:
    end = bytes((record.state,)) + ID.pack(record.id)
    rows = [BY_STATE + end, BY_CUSTOMER + customer(record.customer_tid) + end]
    rows += [BY_NODE + node(node_id) + end for node_id in record.node_ids]
    rows.append(BY_EPOCH + PAIR.pack(record.epoch, record.id))
    if record.deadline:
        rows.append(BY_DEADLINE + PAIR.pack(record.deadline, record.id))
    return dict.fromkeys(rows, b"")


def document_rows(collection: str, key: Key, stored: Document) -> dict[bytes, bytes]:
    if not stored.unique and not stored.indexed:
        return {}
    end = document_key(key)
    rows = {value(collection, index, held) + end: b"" for index, held in stored.indexed.items()}
    return rows | {value(collection, index, held) + end: UNIQUE for index, held in stored.unique.items()}
