"""The reserved capacity of each node.

Each node has a document with the sum. New reservations are added to the sums when these are next needed. Later changes
of a reservation update the sums in the same transaction.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import NamedTuple

import msgspec

from ...bcdb import Filter, Key, Reader, Transaction
from ...bcdb.tables._records import DERIVED_COLLECTIONS
from ...errors import Problem
from ...rules import (
    NOTHING,
    OPEN,
    KnownEntries,
    ReservationState,
    Resources,
    WorkloadKind,
    check_capacity,
    compute_spare_resources,
    reserving,
    total_of,
)
from ...rules.reservation._resources import compute_resources
from ...rules.reservation._state import WorkloadRef
from ..indexes._borrowers import BORROWERS
from ..indexes._ledger import MONTHS, POSTINGS
from ..runtime._context import Context
from ._forgotten import ForgottenReservation, iter_forgotten
from ._free_sums import FREE_SUMS
from ._networks import HELD
from ._reservation_names import RESERVATION_NAMES

RESERVED = "node_reserved"
"""The collection with the sums, by node id."""
_EARLIER_RESERVED = "reserved_room"  # the sums of earlier versions, which rebuild them if they are missing

_ADDED: Key = 0
"""The key of the document that says which reservations are in the sums."""

_SUMS_VERSION = 3
"""The version of `reserved_by`. Raise it with each change there: sums of other versions are rebuilt."""

BATCH = 250
"""How many new reservations are added to the sums in one transaction."""

_MAX_NEW = 10_000
"""Above this number of new reservations, registrations add some to the sums, so that the next use is not too slow."""

_UNLIMITED = 2**60


class ReservedCapacity(NamedTuple):
    """The resources reserved on a node, and its number of containers, whose root disk size the node can change."""

    resources: Resources = NOTHING
    containers: int = 0

    def plus(self, other: ReservedCapacity, times: int = 1) -> ReservedCapacity:
        """Return the sum."""
        return ReservedCapacity(self.resources.plus(other.resources, times), self.containers + other.containers * times)

    def with_roots(self, root: Resources) -> Resources:
        """Return the resources, with a root for each container."""
        return self.resources.plus(root, self.containers)


_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(ReservedCapacity).decode


def _count(sums: defaultdict[str, ReservedCapacity], case: ReservationState, times: int = 1) -> None:
    """Add ``times`` times what a reservation reserves to the sums."""
    _count_workloads(sums, reserving(case), times)
    for node_id, resources in compute_spare_resources(case).items():
        sums[node_id] = sums[node_id].plus(ReservedCapacity(resources), times)


def _count_workloads(
    sums: defaultdict[str, ReservedCapacity], workloads: Iterable[WorkloadRef], times: int = 1
) -> None:
    for ref in workloads:
        resources = compute_resources(ref)
        if any(resources):
            node_id = ref.workload.node_id
            sums[node_id] = sums[node_id].plus(
                ReservedCapacity(resources, int(ref.kind is WorkloadKind.container)), times
            )


def _own_resources(case: ReservationState, roots: Mapping[str, Resources]) -> dict[str, Resources]:
    """Return what a reservation reserves on its nodes, with the roots of its containers."""
    sums = defaultdict[str, ReservedCapacity](ReservedCapacity)
    _count(sums, case)
    return {node_id: reserved.with_roots(roots.get(node_id, NOTHING)) for node_id, reserved in sums.items()}


def update_reserved(
    context: Context, transaction: Transaction, before: ReservationState | None, after: ReservationState
) -> None:
    """Update the sums after a change of a reservation. Most changes neither reserve nor release capacity."""
    if before is None:
        number = after.reservation.id
        if number % BATCH == 0 and number - _last_added(transaction) > _MAX_NEW:
            _add_some(context, transaction)
        return
    is_same = before.reservation.results == after.reservation.results and before.holds == after.holds
    if is_same and after.terms.changes is None:
        return
    if after.reservation.id <= _last_added(transaction):
        more = defaultdict[str, ReservedCapacity](ReservedCapacity)
        _count(more, before, -1)
        _count(more, after)
        _add(transaction, more)


def reserved_in(reader: Reader, node_id: str = "") -> Mapping[str, ReservedCapacity]:
    """Return the sums by node id: of all nodes, or only of the given one."""
    if node_id:
        return {str(key): _decode(stored) for key, stored in reader.get_documents(RESERVED, [node_id]).items()}
    return {str(key): _decode(stored) for key, stored in reader.documents(RESERVED) if key != _ADDED}


def drop_derived_documents(transaction: Transaction, collections: Iterable[str] = DERIVED_COLLECTIONS) -> None:
    """Delete the derived documents: capacity, earnings, and who holds names and ports. The next use rebuilds them."""
    for collection in collections:
        for key, _ in transaction.documents(collection):
            transaction.delete_document(collection, key)
        if collection in (POSTINGS, MONTHS, BORROWERS):
            transaction.note_derived(0)


def forget_claims(transaction: Transaction) -> None:
    """Delete the documents that only look for new reservations, after an earlier one was added."""
    drop_derived_documents(transaction, [RESERVED, HELD, FREE_SUMS, RESERVATION_NAMES])


def reserve_forgotten(
    transaction: Transaction, node_id: str, entries: Iterable[ForgottenReservation], times: int = 1
) -> None:
    """Add ``times`` times what forgotten reservations take to the sum of their node."""
    total = ReservedCapacity()
    for entry in entries:
        total = total.plus(ReservedCapacity(entry.resources, entry.containers), times)
    if total != ReservedCapacity():
        _add(transaction, {node_id: total})


def add_new(context: Context, leave: int = 0) -> None:
    """Add new reservations to the sums, if there are more than ``leave``."""
    with context.store.read() as reader:
        is_behind = _last_added(reader) + leave < reader.number("reservation")
    while is_behind:
        is_behind = context.store.write(lambda transaction: _add_some(context, transaction))


def needs_sums(context: Context, known: KnownEntries) -> bool:
    """Return whether `check_free` needs the sums for a new reservation."""
    if context.settings.overbooking == "refuse":
        return bool(known.hardware)
    return any(offer.root_size and node_id in known.hardware for node_id, offer in known.availability.items())


def check_free(
    context: Context, reader: Reader, known: KnownEntries, replaced: ReservationState | None = None
) -> list[Problem]:
    """Find the workloads that do not fit into the free capacity. For a revision, ``replaced`` is its reservation.

    Where overbooking is allowed, only the disks of nodes with a ``root_size`` are checked: they allocate them at once.
    """
    if not needs_sums(context, known):
        return []
    roots = known.roots()
    free = {}
    own = _own_resources(replaced, roots) if replaced else {}
    for node_id, left in free_capacity(context, reader, known).items():
        if node_id in own:  # what it has stays its own, also on a node that is overbooked
            left = left.above(NOTHING).plus(own[node_id])
        if context.settings.overbooking == "refuse":
            free[node_id] = left
        elif node_id in roots:
            free[node_id] = Resources(_UNLIMITED, _UNLIMITED, left.hdd, left.ssd)
    return list(check_capacity(known.needs.workloads, free, _find_another, roots))


def free_capacity(context: Context, reader: Reader, known: KnownEntries) -> dict[str, Resources]:
    """Return the unreserved capacity of the nodes that reported theirs. It can be negative."""
    add_all(context, reader)
    stored = reader.get_documents(RESERVED, known.hardware)
    roots = known.roots()
    free = {}
    for node_id, hardware in known.hardware.items():
        reserved = _decode(stored[node_id]) if node_id in stored else ReservedCapacity()
        free[node_id] = total_of(hardware).minus(reserved.with_roots(roots.get(node_id, NOTHING)))
    return free


def add_registered(transaction: Transaction, case: ReservationState, workloads: Iterable[WorkloadRef]) -> None:
    """Add a new reservation to the sums, which `check_free` has brought up to date. That saves reading it again."""
    sums = defaultdict[str, ReservedCapacity](ReservedCapacity)
    if case.holds:
        _count_workloads(sums, workloads)
    _add(transaction, sums)
    transaction.put_document(RESERVED, _ADDED, _encode((case.reservation.id, _SUMS_VERSION)))


def add_all(context: Context, reader: Reader) -> None:
    """Add all new reservations to the sums, if the reader is a transaction."""
    while isinstance(reader, Transaction) and _add_some(context, reader):
        pass


def _find_another(there: str, needed: Resources) -> str:
    units = {"cpu": "", "memory": "MiB", "hdd": "GiB", "ssd": "GiB"}
    options = [f"--{name} {amount}{units[name]}" for name, amount in needed._asdict().items() if amount]
    return f"but its node has {there} free; find another one: workloadmanager node find {' '.join(options)}"


def _add_some(context: Context, transaction: Transaction) -> bool:
    """Add some new reservations to the sums, and return whether there are more."""
    newest = transaction.number("reservation")
    added = _last_added(transaction)
    if added == newest:
        return False
    if not added:
        drop_derived_documents(transaction, [RESERVED, _EARLIER_RESERVED])  # those of an earlier version
        for node_id, entry in list(iter_forgotten(transaction)):
            reserve_forgotten(transaction, node_id, [entry])
    next_id = next(transaction.find_ids(Filter(from_id=added + 1)), newest)  # a restore skips many ids
    last = min(next_id + BATCH - 1, newest)
    sums = defaultdict[str, ReservedCapacity](ReservedCapacity)
    for record in transaction.find(Filter(states=OPEN, from_id=added + 1, to_id=last)):
        if case := context.documents.readable(record):
            _count(sums, case)
    _add(transaction, sums)
    transaction.put_document(RESERVED, _ADDED, _encode((last, _SUMS_VERSION)))
    return last < newest


def _add(transaction: Transaction, sums: Mapping[str, ReservedCapacity]) -> None:
    """Add to the stored sums of some nodes."""
    stored = transaction.get_documents(RESERVED, sums)
    for node_id, resources in sums.items():
        known = _decode(stored[node_id]) if node_id in stored else ReservedCapacity()
        transaction.put_document(RESERVED, node_id, _encode(known.plus(resources)))


def _last_added(reader: Reader) -> int:
    """Return the highest id in the sums; 0 if there are none, or another version of the rules made them."""
    stored = reader.document(RESERVED, _ADDED)
    last, rules = (0, 0) if stored is None else msgspec.msgpack.decode(stored, type=tuple[int, int])
    return last if rules == _SUMS_VERSION else 0
