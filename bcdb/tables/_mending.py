"""Converts rows with values of a wrong type, which versions before 0.20.0 have stored and could not read again."""

from collections.abc import Callable
from contextlib import suppress
from typing import Any

import msgspec

from ...errors import InputError, Internal
from ._records import Document, Key, Record, SignatureUse, decode, encode, encode_readable


def mend[T](kind: type[T], stored: bytes) -> T | None:
    """Return what a row was meant to hold; None if it is sound, or has other damage than a wrong type."""
    with suppress(Internal):
        decode(kind, stored, "the row")
        return None
    try:
        fields = msgspec.msgpack.decode(stored, type=list)
        mended: T = _CONVERTERS[kind](*fields)
        encode_readable(kind, mended, "the row")
    except InputError, msgspec.MsgspecError, OverflowError, RecursionError, TypeError, ValueError:
        return None
    return mended


def _convert_record(*fields: Any) -> Record:  # noqa: ANN401 - whatever was stored
    *numbers, node_ids, body = fields
    number, state, epoch, customer_tid, deadline = map(int, numbers)
    if node_ids and isinstance(node_ids, str):
        node_ids = [node_ids]
    return Record(number, state, epoch, customer_tid, deadline, tuple(node_ids), _convert_body(body))


def _convert_document(body: object, unique: dict[str, Key], indexed: dict[str, Key]) -> Document:
    return Document(_convert_body(body), _convert_values(unique), _convert_values(indexed))


def _convert_use(reservation_id: float, purpose: object) -> SignatureUse:
    text = purpose.decode(errors="replace") if isinstance(purpose, bytes) else str(purpose)
    return SignatureUse(int(reservation_id), text)


def _convert_body(body: object) -> bytes:
    """Return a text as UTF-8, and a list or a dictionary as MessagePack."""
    if isinstance(body, bytes):
        return body
    return body.encode() if isinstance(body, str) else encode(body)


def _convert_values(values: dict[str, Key]) -> dict[str, Key]:
    return {index: int(value) if isinstance(value, bool) else value for index, value in dict(values).items()}


_CONVERTERS: dict[type, Callable[..., Any]] = {
    Record: _convert_record,
    Document: _convert_document,
    SignatureUse: _convert_use,
}
