"""Where the contents of a store come from: its random id, and what the last copy into it has left.

Both are internal counters, so they are neither exported nor copied.
"""

import secrets

import msgspec

from . import _keys as keys
from ._records import encode
from ._view import COUNTERS, TABLES, View, WritableView


class CopyMark(msgspec.Struct, array_like=True, frozen=True):
    """What the last copy has left in its target."""

    source: bytes = b""  # identifies the store that was copied
    source_changes: int = 0  # `count_changes` of that store
    checksum: int = 0  # of the target's entries; it no longer matches once something else has changed one


def read_copy_mark(view: View) -> CopyMark:
    stored = view.get(COUNTERS, keys.COPY_MARK)
    return CopyMark() if stored is None else msgspec.msgpack.decode(stored, type=CopyMark)


def write_copy_mark(view: WritableView, mark: CopyMark) -> None:
    view.put(COUNTERS, keys.COPY_MARK, encode(mark))


def new_store_id() -> bytes:
    """Return the value of `keys.STORE_ID` for a new store. Stores of earlier versions have none."""
    return secrets.token_bytes(keys.ID.size)


def count_changes(view: View) -> int:
    """Return a number that rises with each change of a document."""
    return sum(keys.number(version) for _, version in view.scan(COUNTERS, *keys.VERSIONS))


def empty_tables(view: WritableView) -> None:
    """Turn a store into a new, empty one."""
    for table in TABLES:
        view.clear(table)
    view.put(COUNTERS, keys.STORE_ID, new_store_id())
