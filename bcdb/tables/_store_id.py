"""The random id of a store. It is an internal counter, so it is neither exported nor copied."""

import secrets

from . import _keys as keys
from ._view import COUNTERS, TABLES, WritableView


def new_store_id() -> bytes:
    """Return the value of `keys.STORE_ID` for a new store. Stores of earlier versions have none."""
    return secrets.token_bytes(keys.ID.size)


def empty_tables(view: WritableView) -> None:
    """Turn a store into a new, empty one."""
    for table in TABLES:
        view.clear(table)
    view.put(COUNTERS, keys.STORE_ID, new_store_id())
