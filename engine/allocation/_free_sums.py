"""What accept rules have given each customer for free, for their limits (``docs/prices.md``, "Accept rules").

A customer's sum at a farmer is made from her reservations when a limit first needs it. From then on, each change of a
reservation updates it in the same transaction.
"""

import msgspec

from ...bcdb import Filter, Reader, Record, Transaction
from ...rules import ACCEPTED_AS_FREE, NOTHING, NextAction, ReservationState, Resources, sum_free_resources
from ...rules.money._bills import ACCEPTED_AS_PREPAID
from ..runtime._context import Context

FREE_SUMS = "customer_free"
"""The collection with the sums, by customer and farmer."""

_COUNTED = (int(NextAction.pay), int(NextAction.deploy))
_MARKS = ACCEPTED_AS_FREE.encode(), ACCEPTED_AS_PREPAID.encode()  # a search is much faster than decoding a record

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(Resources).decode


def sum_other_free_resources(context: Context, reader: Reader, case: ReservationState, farmer: int) -> Resources:
    """Return what a customer has for free at a farmer's nodes, beside one reservation, which need not be stored."""
    key = _make_key(case, farmer)
    if stored := reader.document(FREE_SUMS, key):
        total = _decode(stored)
    else:
        total = NOTHING
        for record in reader.find(Filter(states=_COUNTED, customer_tid=case.reservation.customer_tid)):
            total = total.plus(_count_record(context, record, farmer))
        if isinstance(reader, Transaction):
            reader.put_document(FREE_SUMS, key, _encode(total))
    own = reader.get(case.reservation.id) if case.reservation.id else None
    return total.minus(_count_record(context, own, farmer)) if own else total


def update_free_sums(transaction: Transaction, before: ReservationState, after: ReservationState) -> None:
    """Update the sums after a change of a reservation."""
    for farmer in after.farmers:
        old = _count_case(before, farmer)
        new = _count_case(after, farmer)
        key = _make_key(after, farmer)
        if old != new and (stored := transaction.document(FREE_SUMS, key)):
            transaction.put_document(FREE_SUMS, key, _encode(_decode(stored).plus(new).minus(old)))


def _count_record(context: Context, record: Record, farmer: int) -> Resources:
    case = context.documents.readable(record) if any(mark in record.body for mark in _MARKS) else None
    return _count_case(case, farmer) if case else NOTHING


def _count_case(case: ReservationState, farmer: int) -> Resources:
    return sum_free_resources(case, farmer) if case.state in _COUNTED else NOTHING


def _make_key(case: ReservationState, farmer: int) -> str:
    return f"{case.reservation.customer_tid}-{farmer}"
