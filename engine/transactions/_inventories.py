"""Compares what a node runs with what the store knows (``docs/restoring.md``)."""

from collections.abc import Iterable, Sequence

import msgspec

from ... import rules
from ...bcdb import Reader, Transaction
from ...bcdb._restored import read_restored_id, read_unconfirmed_id
from ...models.replies import InventoryEntry
from ...rules import NOTHING, NextAction, ReservationState, WorkloadKind, WorkloadRef, WorkloadVersion, with_fields
from ..allocation._capacity import ReservedCapacity, reserve_forgotten
from ..allocation._forgotten import ForgottenReservation, InventoryOutcome, read_inventory, write_inventory
from ..runtime._context import Context
from ._submission import read_submission

_MAX_TEXT_BYTES = 8 * 1024**2  # that are kept for one node; the others stay wanted until these are decided


def compare_inventory(
    context: Context, reader: Reader, node_id: str, reported: Sequence[InventoryEntry]
) -> InventoryOutcome:
    """Return what the store lacks of a node's reservations. Texts are kept only while a restore is unconfirmed."""
    earlier = {(entry.origin, entry.revision): entry for entry in read_inventory(reader, node_id).forgotten}
    takes_texts = bool(read_unconfirmed_id(reader))
    has_room = sum(map(_measure_texts, earlier.values())) < _MAX_TEXT_BYTES
    forgotten = {}  # by origin, so that a node cannot multiply a text
    for sent in reported:
        entry = ForgottenReservation(sent.reservation_id, sent.customer_tid, sent.created, sent.revision, sent.since)
        case = find_stored_case(context, reader, entry)
        if case is not None and not _is_behind(case, node_id, entry):
            continue
        entry = earlier.get((entry.origin, entry.revision), entry)
        if sent.json and takes_texts and has_room:
            entry = _add_texts(context, node_id, entry, sent, case)
        forgotten[entry.origin] = entry
    return InventoryOutcome(read_restored_id(reader), tuple(forgotten.values()))


def _measure_texts(entry: ForgottenReservation) -> int:
    return len(msgspec.msgpack.encode(entry)) if entry.json else 0


def store_inventory(transaction: Transaction, node_id: str, inventory: InventoryOutcome) -> None:
    """Replace the inventory of a node, and the capacity that it reserves."""
    reserve_forgotten(transaction, node_id, read_inventory(transaction, node_id).forgotten, times=-1)
    reserve_forgotten(transaction, node_id, inventory.forgotten)
    write_inventory(transaction, node_id, inventory)


def forget_inventory(transaction: Transaction, node_id: str) -> None:
    """Drop what a node has reported as forgotten, when it is removed."""
    if read_inventory(transaction, node_id).forgotten:
        store_inventory(transaction, node_id, InventoryOutcome())


def replace_entry(
    transaction: Transaction, node_id: str, old: ForgottenReservation, new: ForgottenReservation | None
) -> None:
    """Replace one entry in the inventory of a node, or remove it."""
    inventory = read_inventory(transaction, node_id)
    entries = [entry for entry in inventory.forgotten if entry.origin != old.origin]
    if new is not None:
        entries.append(new)
    store_inventory(transaction, node_id, with_fields(inventory, forgotten=tuple(entries)))


def find_stored_case(context: Context, reader: Reader, entry: ForgottenReservation) -> ReservationState | None:
    """Return the stored state of a node's reservation; None if its id is unknown, or means another one."""
    record = reader.get(entry.reservation_id)
    if record is None or (record.id, record.customer_tid, record.epoch) != entry.origin:
        return None
    return context.documents.case(record)


def is_deployed(case: ReservationState | None) -> bool:
    """Return whether the store knows that nodes got a reservation."""
    return case is not None and case.state in (NextAction.deploy, NextAction.delete, NextAction.deleted)


def _is_behind(case: ReservationState, node_id: str, entry: ForgottenReservation) -> bool:
    """Return whether one of its nodes has a later state of a reservation than the store."""
    if all(placement.node_id != node_id for placement in case.placements):
        return False
    if case.state is NextAction.deploy:
        return entry.revision > case.revision and entry.since > rules.get_changes(case).since
    return not is_deployed(case)


def _add_texts(
    context: Context, node_id: str, entry: ForgottenReservation, sent: InventoryEntry, case: ReservationState | None
) -> ForgottenReservation:
    submission = read_submission(context, None, sent.json)
    used = _sum_on_node(rules.workloads_of(submission.data, submission.extras.options), node_id)
    counted = _sum_on_node(rules.reserving(case) if case else (), node_id)
    return with_fields(
        entry,
        json=sent.json,
        signature=sent.signature,
        first_json=sent.first.json,
        first_signature=sent.first.signature,
        customer_key=sent.customer_key,
        stamps={version.workload_id: WorkloadVersion(version.revision, version.since) for version in sent.versions},
        name=submission.extras.name,
        resources=used.resources.above(counted.resources),
        containers=max(used.containers - counted.containers, 0),
    )


def _sum_on_node(workloads: Iterable[WorkloadRef], node_id: str) -> ReservedCapacity:
    own = [workload for workload in workloads if node_id in workload.node_ids]
    resources = NOTHING
    for _, added in rules.node_resources(own):
        resources = resources.plus(added)
    return ReservedCapacity(resources, sum(workload.kind is WorkloadKind.container for workload in own))
