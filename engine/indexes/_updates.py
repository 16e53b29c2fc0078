"""Updates the derived documents with each change, and backfills them after an upgrade, an import or a rebuild."""

from itertools import islice

from ...bcdb import Filter, Reader, Transaction
from ...rules import ReservationState
from ..runtime._context import Context
from ._borrowers import note_borrower
from ._ledger import update_ledger

_ALL = 2**63 - 1  # in place of the last id, once the backfill is complete
_BATCH = 250  # reservations in one transaction


def update_derived(transaction: Transaction, before: ReservationState | None, after: ReservationState) -> None:
    """Update the derived documents after a change of a reservation. Doing so again changes nothing."""
    update_ledger(transaction, after)
    if before is None or before.reservation.data_reservation is not after.reservation.data_reservation:
        note_borrower(transaction, after)


def needs_backfill(reader: Reader) -> bool:
    """Return whether the derived documents may lack some reservations."""
    return reader.last_derived() != _ALL and reader.number("reservation") > 0


def backfill_batch(context: Context, transaction: Transaction) -> None:
    """Derive the documents of the next reservations that may lack them."""
    records = list(islice(transaction.find(Filter(from_id=transaction.last_derived() + 1)), _BATCH))
    for record in records:
        if case := context.documents.readable(record):
            update_derived(transaction, None, case)
    if len(records) == _BATCH:
        transaction.note_derived(records[-1].id)
    else:
        end_backfill(transaction)


def end_backfill(transaction: Transaction) -> None:
    """Store that the derived documents have all reservations."""
    transaction.note_derived(_ALL)
