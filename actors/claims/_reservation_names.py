"""Finds a customer's reservation by its name.

Each of her names has a document with the id of the last reservation that took it. A name never changes, so a search
only adds the reservations that are new since the search before.
"""

import msgspec

from ...bcdb import Filter, Key, Reader, Transaction
from ...rules import LIVE, Case, next_deadline
from ..runtime._context import Context

RESERVATION_NAMES = "reservation_name"
"""The collection: ids by customer and name. Under the customer alone, it has the highest id that was added."""

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(int).decode


def find_named(context: Context, reader: Reader, customer_tid: int, name: str, now: int) -> Case | None:
    """Return the reservation of a customer that has a name, and is neither over nor being deleted."""
    key = _make_key(customer_tid, name)
    stored = _add_new_names(context, reader, customer_tid).get(key) or reader.document(RESERVATION_NAMES, key)
    record = reader.get(_decode(stored)) if stored else None
    case = context.documents.readable(record) if record and record.state in LIVE else None
    return case if case and next_deadline(case) > now else None


def _add_new_names(context: Context, reader: Reader, customer_tid: int) -> dict[Key, bytes]:
    """Return the documents of a customer that the collection lacks. If ``reader`` is a transaction, store them."""
    stored = reader.document(RESERVATION_NAMES, customer_tid)
    last_added = _decode(stored) if stored else 0
    documents = dict[Key, bytes]()
    for record in reader.find(Filter(states=LIVE, customer_tid=customer_tid, from_id=last_added + 1)):
        documents[customer_tid] = _encode(record.id)
        if name := context.documents.read_name(record):
            documents[_make_key(customer_tid, name)] = _encode(record.id)
    if isinstance(reader, Transaction):
        for key, body in documents.items():
            reader.put_document(RESERVATION_NAMES, key, body)
    return documents


def _make_key(customer_tid: int, name: str) -> str:
    return f"{customer_tid}-{name}"
