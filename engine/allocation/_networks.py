"""The names and WireGuard ports that networks hold on nodes (``docs/reference/registration.md``, "Networks").

A node knows a network by its customer and name, and a second one would replace the first. So each name and each port on
a node has a document with the reservations that took it. Those that are over stay there until the next one takes it.
The documents of a node are made from its reservations when they are first needed.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping
from functools import lru_cache
from hashlib import blake2b

import msgspec

from ...bcdb import Filter, Key, Reader, Transaction
from ...errors import Problem
from ...rules import NextAction, Reservation, ReservationState, continued_networks
from ..runtime._context import Context

HELD = "node_held"
"""The collection: ids of reservations, by what they hold."""

_UNPAID = (NextAction.sign, NextAction.pay)
_HOLDING = tuple(int(state) for state in (*_UNPAID, NextAction.deploy, NextAction.delete))

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list[int]).decode


class NetworkClaim(msgspec.Struct, frozen=True, gc=False):
    """A network name or a WireGuard port that a reservation takes on a node, so that no other network gets it."""

    key: str  # of its document
    node_id: str
    workload_id: int
    name: str
    path: str
    port: int = 0  # 0 for a name


Holders = list[tuple[NetworkClaim, list[ReservationState]]]
"""What the networks of a reservation need on their nodes, each with the other reservations that hold it now."""


def find_holders(context: Context, reader: Reader, reservation: Reservation, now: int) -> Holders:
    """Return the holders of the names and ports of a reservation. ``now`` is the `Context.deadline_time`."""
    holds = _holds_of(reservation)
    if not holds:
        return []
    marks = {make_digest(hold.node_id): hold.node_id for hold in holds}
    stored = reader.get_documents(HELD, [*marks, *[hold.key for hold in holds]])
    for mark in marks.keys() - stored.keys():
        stored |= _first_documents(context, reader, marks[mark])
    holders = []
    for hold in holds:
        others = [each for each in _decode(stored[hold.key]) if each != reservation.id] if hold.key in stored else ()
        holders.append((hold, [case for each in others if (case := _holder(context, reader, each, hold, now))]))
    return holders


def check_held(reservation: Reservation, holders: Holders, used: Mapping[str, Collection[int]]) -> list[Problem]:
    """Find the names and ports of a reservation that are taken.

    A reservation can repeat a network to add nodes: see `continued_networks`.
    ``used`` has the ports that nodes report as taken.
    """
    problems = dict[str, Problem]()
    for hold, cases in holders:
        node_id = hold.node_id
        name = hold.name
        path = hold.path
        port = hold.port
        if not cases and not (port and port in used.get(node_id, ())):
            continue
        others = [each.reservation.id for each in cases if not _continues(reservation, each.reservation, name, node_id)]
        if others and not port:
            message = (
                f"reservation {others[0]} has a network of this customer with this name on node {node_id!r}: use "
                f"another name, or delete that one first: workloadmanager reservation delete {others[0]}"
            )
            problems.setdefault(path, Problem(message, path))
        elif others or not cases:
            owner = f"reservation {others[0]}" if others else "the node itself"
            problems[path] = Problem(f"port {port} of node {node_id!r} is used by {owner}: use another port", path)
    return list(problems.values())


def take_held(transaction: Transaction, reservation_id: int, holders: Holders) -> None:
    """Let a reservation hold its names and ports, now that its customer has signed."""
    for hold, cases in holders:
        transaction.put_document(HELD, hold.key, _encode([*[each.reservation.id for each in cases], reservation_id]))


@lru_cache(4096)
def make_digest(*what: object) -> str:
    """Return a digest for a key, as names and node ids are too long for one."""
    return blake2b(_encode(what), digest_size=8).hexdigest()


def _holds_of(reservation: Reservation) -> list[NetworkClaim]:
    """Return what the networks of a reservation need on their nodes."""
    holds = []
    for position, network in enumerate(reservation.data_reservation.networks):
        path = f"data_reservation.networks[{position}]"
        number = network.workload_id
        name = network.name
        own = make_digest(reservation.customer_tid, name)
        for index, resource in enumerate(network.network_resources):
            node_id = resource.node_id
            port = resource.wireguard_listen_port
            node = make_digest(node_id)  # last, so that the documents of a network are on few pages of the store
            holds.append(NetworkClaim(own + node, node_id, number, name, f"{path}.name"))
            port_path = f"{path}.network_resources[{index}].wireguard_listen_port"
            holds.append(NetworkClaim(f"{port}-{node}", node_id, number, name, port_path, port))
    return holds


def _holder(
    context: Context, reader: Reader, reservation_id: int, hold: NetworkClaim, now: int
) -> ReservationState | None:
    """Return a reservation that took something, or None if it holds nothing, or has no such network left."""
    record = reader.get(reservation_id)
    if not record or record.state not in _HOLDING or (record.state in _UNPAID and record.deadline <= now):
        return None  # the deadline may not be applied yet
    if (case := context.documents.readable(record)) is None or not case.holds:
        return None
    present = {each.workload_id for each in case.not_yet_deleted()}
    held = {each.key for each in _holds_of(case.reservation) if each.workload_id in present}
    return case if hold.key in held else None


def _continues(new: Reservation, other: Reservation, name: str, node_id: str) -> bool:
    """Return whether a new reservation repeats a network of another one of the same customer."""
    is_own = new.customer_tid == other.customer_tid
    return is_own and name in continued_networks(new.data_reservation, other.data_reservation, node_id)


def _first_documents(context: Context, reader: Reader, node_id: str) -> dict[Key, bytes]:
    """Build the documents of a node that has none yet. If ``reader`` is a transaction, store them.

    An empty document under the node's own key marks that this was done.
    """
    holders = defaultdict[Key, list[int]](list, {make_digest(node_id): []})
    for record in reader.find(Filter(node_id=node_id, states=_HOLDING)):
        case = context.documents.readable(record)
        for hold in _holds_of(case.reservation) if case else ():
            if hold.node_id == node_id:
                holders[hold.key].append(record.id)
    made = {key: _encode(ids) for key, ids in holders.items()}
    if isinstance(reader, Transaction):
        for key, body in made.items():
            reader.put_document(HELD, key, body)
    return made
