"""The customers who have ever used a volume or a network of one reservation in another."""

from ...bcdb import Reader, Transaction
from ...rules import ReservationState, borrows

BORROWERS = "customer_borrower"
"""The collection with an empty document for each of them, by threebot id."""


def note_borrower(transaction: Transaction, case: ReservationState) -> None:
    """Store the customer of a reservation, if it borrows anything."""
    if borrows(case.reservation.data_reservation):
        transaction.put_document(BORROWERS, str(case.reservation.customer_tid), b"")


def is_borrower(reader: Reader, customer_tid: int) -> bool:
    """Return whether a customer is stored."""
    return reader.document(BORROWERS, str(customer_tid)) is not None
