"""What nodes run although a restored store has forgotten it, and the checks that protect it.

See ``docs/restoring.md``.
"""

from collections.abc import Iterator, Sequence

import msgspec

from ... import rules
from ...bcdb import Reader, Transaction
from ...bcdb._restored import read_restored_id, read_unconfirmed_id
from ...errors import Conflict
from ...rules import NOTHING, KnownEntries, PendingRevision, ReservationState, Resources, Verification, WorkloadVersion
from ...rules.lifecycle._recovering import INVENTORY_FEATURE
from ...rules.reservation._signatures import verify_text
from ..runtime._context import Context

# The collections with the two parts of an `InventoryOutcome`, by node id. The second is empty outside of a recovery.
_REPORTED = "node_reported"
_FORGOTTEN = "node_forgotten"

_ASK_THE_OPERATOR = "ask its operator to run `workloadmanager recovery adopt`, and then try again"


class ForgottenReservation(msgspec.Struct, frozen=True, omit_defaults=True):
    """A reservation that a node runs, but whose deployment or latest revision a database restore has lost."""

    reservation_id: int
    customer_tid: int
    created: int
    revision: int
    since: int  # when that revision took effect
    # The node sends the rest when it is asked for it.
    json: str = ""
    signature: str = ""
    first_json: str = ""
    first_signature: str = ""
    customer_key: str = ""
    stamps: dict[int, WorkloadVersion] = {}  # by workload id
    name: str = ""  # in its text
    resources: Resources = NOTHING  # what it takes on the node beyond what the store knows
    containers: int = 0  # the same for the number of containers
    is_discarded: bool = False  # whether the operator has decided against it

    @property
    def origin(self) -> tuple[int, int, int]:
        """Identifies the reservation. The id alone does not if the store has assigned it again."""
        return self.reservation_id, self.customer_tid, self.created


class InventoryOutcome(msgspec.Struct, frozen=True):
    """The reservations that one node last reported, and that the server's database lacks since it was restored."""

    restored_id: int = 0  # identifies the restore after which it was made
    forgotten: tuple[ForgottenReservation, ...] = ()


_decode = msgspec.msgpack.Decoder(tuple[ForgottenReservation, ...]).decode


def read_reported_id(reader: Reader, node_id: str) -> int:
    """Return the `InventoryOutcome.restored_id` of a node's last report."""
    return int(reader.document(_REPORTED, node_id) or 0)


def read_inventory(reader: Reader, node_id: str) -> InventoryOutcome:
    stored = reader.document(_FORGOTTEN, node_id)
    return InventoryOutcome(read_reported_id(reader, node_id), _decode(stored) if stored else ())


def write_inventory(transaction: Transaction, node_id: str, inventory: InventoryOutcome) -> None:
    transaction.put_document(_REPORTED, node_id, str(inventory.restored_id).encode())
    if inventory.forgotten:
        transaction.put_document(_FORGOTTEN, node_id, msgspec.msgpack.encode(inventory.forgotten))
    else:
        transaction.delete_document(_FORGOTTEN, node_id)


def iter_forgotten(reader: Reader) -> Iterator[tuple[str, ForgottenReservation]]:
    """Yield all that nodes have reported, each with the id of its node."""
    for node_id, stored in reader.documents(_FORGOTTEN):
        for entry in _decode(stored):
            yield str(node_id), entry


def group_undecided(reader: Reader) -> dict[int, dict[str, ForgottenReservation]]:
    """Return what the operator has neither adopted nor discarded, by reservation id and node id."""
    groups: dict[int, dict[str, ForgottenReservation]] = {}
    for node_id, entry in iter_forgotten(reader):
        if not entry.is_discarded:
            groups.setdefault(entry.reservation_id, {})[node_id] = entry
    return dict(sorted(groups.items()))


def verify_reported_text(
    context: Context, entry: ForgottenReservation, number: int, text: str, signature: str
) -> Verification | None:
    """Verify the text of a revision with the present and earlier keys of its customer; None if none has signed it."""
    tid = entry.customer_tid
    if not text or tid not in context.users.keys_of([tid]):
        return None
    changes = context.users.key_changes(tid)
    for key in (context.key_of(tid), *(bytes.fromhex(change.old_key) for change in changes)):
        if verification := verify_text(key, signature, text, entry.reservation_id, tid, number):
            return verification
    return None


def is_verified(context: Context, entry: ForgottenReservation) -> bool:
    """Return whether its customer has signed the text that a node reports."""
    return verify_reported_text(context, entry, entry.revision, entry.json, entry.signature) is not None


def refuse_forgotten_name(context: Context, reader: Reader, customer_tid: int, name: str) -> None:
    """Refuse a new reservation with the name of a forgotten one. It would be a second copy, without the data."""
    if not read_unconfirmed_id(reader):
        return
    for _, entry in iter_forgotten(reader):
        is_namesake = (entry.customer_tid, entry.name) == (customer_tid, name)
        if is_namesake and not entry.is_discarded and is_verified(context, entry):
            raise _make_refusal(entry)


def refuse_outdated_base(
    context: Context, reader: Reader, case: ReservationState, proposal: PendingRevision, known: KnownEntries
) -> None:
    """Refuse a revision that may be built on an outdated one. It could drop a volume, or start a replaced app."""
    restored_id = read_restored_id(reader)
    if case.reservation.id > restored_id:
        return
    origin = (case.reservation.id, case.reservation.customer_tid, case.reservation.epoch)
    for _, entry in iter_forgotten(reader):
        if entry.origin == origin and not entry.is_discarded:
            raise _make_refusal(entry)
    if not read_unconfirmed_id(reader):
        return
    if case.terms.name:
        refuse_forgotten_name(context, reader, case.reservation.customer_tid, case.terms.name)
    for node_id in _list_changed_nodes(case, proposal):
        offer = known.availability.get(node_id, rules.AVAILABLE)
        if INVENTORY_FEATURE in offer.features and read_reported_id(reader, node_id) != restored_id:
            reason = f"the server was restored from a backup, and node {node_id} has not yet reported what it runs"
            raise Conflict(f"{reason}; try again in a few minutes", next_step=f"node show {node_id}")


def _list_changed_nodes(case: ReservationState, proposal: PendingRevision) -> Sequence[str]:
    """Return the nodes on which a revision does more than stop containers. A stop has to work on a dead node, too."""
    stopped = {options.workload_id for options in proposal.options if options.stopped}
    node_ids: set[str] = set()
    for difference in rules.plan_of(case, proposal):
        if difference.fields != ("stopped",) or difference.workload_id not in stopped:
            node_ids.update(difference.node_ids)
    return sorted(node_ids)


def _make_refusal(entry: ForgottenReservation) -> Conflict:
    what = f"revision {entry.revision} of reservation {entry.reservation_id}"
    return Conflict(f"the server was restored from a backup that lacks {what}, which a node has; {_ASK_THE_OPERATOR}")
