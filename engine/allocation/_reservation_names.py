"""Who has the name of a reservation. Only one that ``replaces`` another shares it (``docs/reference/registration.md``).

Each name of a customer has a document with the ids of the reservations that may still have it. A name never changes,
so a search only adds the reservations that are new since the search before.
"""

import msgspec

from ...bcdb import Filter, Key, Reader, Transaction
from ...errors import Problem
from ...rules import LIVE, ExtraFields, ReservationState, next_deadline
from ..runtime._context import Context

RESERVATION_NAMES = "reservation_name"
"""The collection: ids by customer and name. Under the customer alone, it has the highest id that was added."""

_encode = msgspec.msgpack.Encoder().encode
_decode_id = msgspec.msgpack.Decoder(int).decode
_decode_ids = msgspec.msgpack.Decoder(int | list[int]).decode  # a list only if the name is shared


def find_replaced(context: Context, reader: Reader, customer_tid: int, extras: ExtraFields) -> ReservationState | None:
    """Return the reservation that a new one replaces: one of its customer, with the same name or without any.

    Any other number can be a field of a client's own, so it is no error.
    """
    case = _read_case(context, reader, extras.replaces)
    if case and case.reservation.customer_tid == customer_tid and case.terms.name in ("", extras.name):
        return case
    return None


def check_name_free(
    context: Context, reader: Reader, customer_tid: int, extras: ExtraFields, now: int
) -> list[Problem]:
    """Check that a new reservation replaces all that have its name, directly or along a chain."""
    holders = _find_holders(context, reader, customer_tid, extras.name, now)
    replaced = find_replaced(context, reader, customer_tid, extras)
    while holders and replaced:
        holders.pop(replaced.reservation.id, None)
        replaced = _read_case(context, reader, replaced.terms.replaces)
    if not holders:
        return []
    other = max(holders)
    if extras.replaces and holders[other].terms.replaces == extras.replaces:
        message = f"reservation {other} replaces reservation {extras.replaces} already: replace or delete that one"
        return [Problem(message, "data_reservation.replaces")]
    message = f"reservation {other} of this customer has this name: change that, or use another"
    return [Problem(message, "data_reservation.name")]


def _read_case(context: Context, reader: Reader, reservation_id: int) -> ReservationState | None:
    record = reader.get(reservation_id) if reservation_id else None
    return context.documents.readable(record) if record else None


def _find_holders(
    context: Context, reader: Reader, customer_tid: int, name: str, now: int
) -> dict[int, ReservationState]:
    """Return the reservations of a customer that have a name, and are neither over nor being deleted, by id."""
    key = _make_key(customer_tid, name)
    ids = _add_new_names(context, reader, customer_tid).get(key) or _read_live_ids(reader, key)
    cases = [_read_case(context, reader, reservation_id) for reservation_id in ids]
    return {case.reservation.id: case for case in cases if case and next_deadline(case) > now}


def _add_new_names(context: Context, reader: Reader, customer_tid: int) -> dict[Key, list[int]]:
    """Return the ids for each name that has a new reservation. If ``reader`` is a transaction, store them."""
    stored = reader.document(RESERVATION_NAMES, customer_tid)
    last_added = _decode_id(stored) if stored else 0
    highest = last_added
    holders = dict[Key, list[int]]()
    for record in reader.find(Filter(states=LIVE, customer_tid=customer_tid, from_id=last_added + 1)):
        highest = record.id
        if name := context.documents.read_name(record):
            key: Key = _make_key(customer_tid, name)
            holders[key] = [*(holders.get(key) or _read_live_ids(reader, key)), record.id]
    if isinstance(reader, Transaction) and highest > last_added:
        reader.put_document(RESERVATION_NAMES, customer_tid, _encode(highest))
        for key, ids in holders.items():
            reader.put_document(RESERVATION_NAMES, key, _encode(ids if len(ids) > 1 else ids[0]))
    return holders


def _read_live_ids(reader: Reader, key: Key) -> list[int]:
    stored = reader.document(RESERVATION_NAMES, key)
    if not stored:
        return []
    ids = _decode_ids(stored)
    records = reader.get_each([ids] if isinstance(ids, int) else ids)
    return [record.id for record in records if record.state in LIVE]


def _make_key(customer_tid: int, name: str) -> str:
    return f"{customer_tid}-{name}"
