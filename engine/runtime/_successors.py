"""Finds the reservation that has taken the place of an app, after a move or a restore."""

from ...bcdb import Filter, Reader
from ...rules import NextAction, ReservationState
from ...rules.reservation._relatives import has_its_data, may_be_replaced
from ._documents import ReservationCodec


def find_successor_id(documents: ReservationCodec, reader: Reader, case: ReservationState) -> int:
    """Return the id of the latest deployed reservation that has replaced a stopped app and has its data; else 0."""
    if not may_be_replaced(case):
        return 0
    own = case.reservation
    name = case.terms.name
    later = Filter(states=(int(NextAction.deploy),), customer_tid=own.customer_tid, from_id=own.id + 1)
    successor_id = 0
    for record in reader.find(later):
        terms = documents.read_terms(record)
        if terms.replaces == own.id:
            name = terms.name  # an app without a name gets one when it is replaced
        elif not name or terms.name != name:
            continue
        successor = documents.readable(record)
        if successor and has_its_data(successor):
            successor_id = record.id
    return successor_id
