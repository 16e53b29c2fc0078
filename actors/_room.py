"""The room that reservations keep on each node.

Each node has a document with the sum. New reservations are added to the sums when these are next needed. Later changes
of a reservation update the sums in the same transaction.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping

import msgspec

from ..bcdb import Filter, Key, Reader, Transaction
from ..errors import Problem
from ..rules import NOTHING, OPEN, Case, Data, Hardware, Room, check_room, reserved_by, total_of, workloads_of
from ._context import Context
from ._held import HELD

ROOMS = "reserved_room"
"""The collection with the sums, by node id."""

_ADDED: Key = 0
"""The key of the document that says which reservations are in the sums. Earlier versions read it from archives, too."""

_RULES = 2
"""The version of `reserved_by`. Raise it with each change there: sums of other versions are made again."""

BATCH = 250
"""How many new reservations are added to the sums in one transaction."""

_MOST_NEW = 10_000
"""Above this number of new reservations, registrations add some to the sums, so that the next use is not too slow."""

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(Room).decode


def update_reserved_room(context: Context, transaction: Transaction, before: Case | None, after: Case) -> None:
    """Update the sums after a change of a reservation. Most changes neither reserve nor free room."""
    if before is None:
        number = after.reservation.id
        if number % BATCH == 0 and number - _last_added(transaction) > _MOST_NEW:
            _add_some(context, transaction)
        return
    if before.reservation.results == after.reservation.results and before.is_over == after.is_over:
        return
    if after.reservation.id <= _last_added(transaction):
        earlier, now = reserved_by(before), reserved_by(after)
        more = {each: now.get(each, NOTHING).minus(earlier.get(each, NOTHING)) for each in {**earlier, **now}}
        _add(transaction, more)


def rooms_in(reader: Reader) -> Mapping[str, Room]:
    """Return the sums by node id."""
    return {str(key): _decode(stored) for key, stored in reader.documents(ROOMS) if key != _ADDED}


def forget_rooms(transaction: Transaction, collections: Iterable[str] = (ROOMS, HELD)) -> None:
    """Delete what nodes are known to hold: the sums of room, names and ports. The next use finds it out again."""
    for collection in collections:
        for key, _ in transaction.documents(collection):
            transaction.delete_document(collection, key)


def add_new(context: Context, leave: int = 0) -> None:
    """Add new reservations to the sums, if there are more than ``leave``."""
    with context.store.read() as reader:
        is_behind = _last_added(reader) + leave < reader.number("reservation")
    while is_behind:
        is_behind = context.store.write(lambda transaction: _add_some(context, transaction))


def check_free(context: Context, reader: Reader, data: Data, hardware: Mapping[str, Hardware]) -> list[Problem]:
    """Find the workloads of a new reservation that do not fit into the free room, unless overbooking is allowed."""
    if context.settings.overbooking == "allow":
        return []
    add_all(context, reader)
    stored = reader.get_documents(ROOMS, hardware)
    free = {
        node_id: total_of(amount).minus(_decode(stored[node_id]) if node_id in stored else NOTHING)
        for node_id, amount in hardware.items()
    }
    return list(check_room(workloads_of(data), free, _find_another))


def add_all(context: Context, reader: Reader) -> None:
    """Add all new reservations to the sums, if the reader is a transaction."""
    while isinstance(reader, Transaction) and _add_some(context, reader):
        pass


def _find_another(there: str, needed: Room) -> str:
    units = {"cpu": "", "memory": "MiB", "hdd": "GiB", "ssd": "GiB"}
    options = [f"--{name} {amount}{units[name]}" for name, amount in needed._asdict().items() if amount]
    return f"but its node has {there} free; find another one: workloadmanager node find {' '.join(options)}"


def _add_some(context: Context, transaction: Transaction) -> bool:
    """Add some new reservations to the sums, and return whether there are more."""
    newest, added = transaction.number("reservation"), _last_added(transaction)
    if added == newest:
        return False
    if not added:
        forget_rooms(transaction, [ROOMS])  # those of an earlier version
    last = min(added + BATCH, newest)
    rooms = defaultdict[str, Room](Room)
    for record in transaction.find(Filter(states=OPEN, from_id=added + 1, to_id=last)):
        case = context.documents.readable(record)
        for node_id, room in reserved_by(case).items() if case else ():
            rooms[node_id] = rooms[node_id].plus(room)
    _add(transaction, rooms)
    transaction.put_document(ROOMS, _ADDED, _encode((last, 0, _RULES)))  # earlier versions need the second number
    return last < newest


def _add(transaction: Transaction, rooms: Mapping[str, Room]) -> None:
    """Add room to the sums of some nodes."""
    stored = transaction.get_documents(ROOMS, rooms)
    for node_id, room in rooms.items():
        known = _decode(stored[node_id]) if node_id in stored else NOTHING
        transaction.put_document(ROOMS, node_id, _encode(known.plus(room)))


def _last_added(reader: Reader) -> int:
    """Return the highest id in the sums; 0 if there are none, or another version of the rules made them."""
    stored = reader.document(ROOMS, _ADDED)
    last, _, *rules = [0, 0] if stored is None else msgspec.msgpack.decode(stored, type=list[int])
    return last if rules == [_RULES] else 0
