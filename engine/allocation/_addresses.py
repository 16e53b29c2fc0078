"""An index of a customer's networks and addresses on a node, for orders that use the network of another one.

Each network and each address has a document with the reservations that may have it; callers read those to be sure. Only
such orders add new reservations to the index, so others do not pay for it.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator

import msgspec

from ...bcdb import Filter, Key, Reader, Transaction
from ...rules import LIVE, Reservation, ReservationState, iter_network_members
from ...rules.hosting._networks import NetworkMember
from ...rules.reservation._formats import read_address
from ...rules.validation._known import list_foreign_members
from ..runtime._context import Context
from ..transactions._revisions import count_foreign_writes
from ._networks import HELD, make_digest

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list[int]).decode


def find_neighbour_ids(reader: Reader, reservation: Reservation, node_id: str) -> list[int]:
    """Return the reservations that may have a network which one borrows on a node, or one of its addresses there."""
    customer = reservation.customer_tid
    keys = set[str]()
    for member in list_foreign_members(reservation.data_reservation):
        if member.node_id == node_id:
            keys |= {_make_key(customer, node_id, member.network_id), _make_address_key(customer, member)}
    indexed = {number for stored in reader.get_documents(HELD, keys).values() for number in _decode(stored)}
    return sorted({*indexed, *reader.find_ids(_select_unindexed(reader, customer, node_id))})


def index_new_reservations(context: Context, transaction: Transaction, customer: int, node_id: str) -> None:
    """Add the reservations of a customer on a node that the index does not have yet."""
    records = transaction.find(_select_unindexed(transaction, customer, node_id))
    _add_cases(transaction, filter(None, map(context.documents.readable, records)), node_id)
    mark = [transaction.number("reservation"), count_foreign_writes(transaction)]
    transaction.put_document(HELD, _make_key(customer, node_id), _encode(mark))


def index_revision(transaction: Transaction, case: ReservationState) -> None:
    """Add the addresses of a revision that takes effect, on the nodes where its customer has an index."""
    for node_id in {placement.node_id for placement in case.placements}:
        if transaction.document(HELD, _make_key(case.reservation.customer_tid, node_id)):
            _add_cases(transaction, [case], node_id)


def _select_unindexed(reader: Reader, customer: int, node_id: str) -> Filter:
    """Return a filter for what the index may lack: new reservations, or all if an earlier version has revised any."""
    mark = reader.document(HELD, _make_key(customer, node_id))
    last_added, foreign_writes = _decode(mark) if mark else [0, 0]
    if foreign_writes != count_foreign_writes(reader):
        last_added = 0
    return Filter(node_id=node_id, states=LIVE, customer_tid=customer, from_id=last_added + 1)


def _add_cases(transaction: Transaction, cases: Iterable[ReservationState], node_id: str) -> None:
    """Add reservations to the documents of their networks and addresses, and remove those that have ended."""
    added = defaultdict[Key, set[int]](set)
    for case in cases:
        for own_key in _iter_keys(case.reservation, node_id):
            added[own_key].add(case.reservation.id)
    stored = transaction.get_documents(HELD, added)
    for key, ids in added.items():
        earlier = _decode(stored[key]) if key in stored else []
        if not ids.issubset(earlier):
            live = {record.id for record in transaction.get_each(earlier) if record.state in LIVE}
            transaction.put_document(HELD, key, _encode(sorted(live | ids)))


def _iter_keys(reservation: Reservation, node_id: str) -> Iterator[str]:
    """Yield the keys of the networks and addresses that a reservation has on a node."""
    for network in reservation.data_reservation.networks:
        if any(resource.node_id == node_id for resource in network.network_resources):
            yield _make_key(reservation.customer_tid, node_id, network.name)
    for member in iter_network_members(reservation.data_reservation):
        if member.node_id == node_id:
            yield _make_address_key(reservation.customer_tid, member)


def _make_address_key(customer: int, member: NetworkMember) -> str:
    address = str(read_address(member.ipaddress))  # an IPv6 address has several spellings
    return _make_key(customer, member.node_id, member.network_id, address)


def _make_key(customer: int, node_id: str, *names: str) -> str:
    """Return the key of a network, or of an address in it. Without names, it is that of the index's mark."""
    return f"{customer}:{make_digest(node_id)}:{make_digest(*names) if names else ''}"
