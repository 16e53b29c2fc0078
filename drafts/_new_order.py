"""A new reservation between its dry run and its customer's signature."""

from dataclasses import dataclass

from ..client.status._renewals import DEFAULT_RENEWAL
from ..models.manager import Manager
from ..models.replies import ReservationWithStatus
from ..rules.hosting._signed_text import RENEWS_FROM_BALANCE, append_field
from ..signing import sign
from .revisions._base import Customer


@dataclass(frozen=True)
class NewOrder:
    """A new reservation that has passed the server's dry run, and is ready to be registered and signed."""

    dry_run: ReservationWithStatus
    remarks: list[str]  # notes and warnings for the customer
    metadata: str = ""

    def sign(self, manager: Manager, customer: Customer) -> int:
        """Register exactly the JSON of the dry run, sign it as the customer, and return the id."""
        text = self.dry_run.reservation.json
        fields = {"customer_tid": customer.tid, "json": text} | ({"metadata": self.metadata} if self.metadata else {})
        number = manager.reservation_register(reservation=fields).id
        signature = sign(customer.key, "customer", json=text, reservation_id=number, tid=customer.tid)
        manager.sign_customer(reservation_id=number, signature=signature)
        return number


def add_default_renewal(manager: Manager, dry_run: ReservationWithStatus) -> list[str]:
    """Let the text of an order without an end ask for renewals, if a balance can pay for it. Return what to say."""
    if not any(manager.farms_terms(farm_id=price.farm_id).prepaid for price in dry_run.status.prices):
        return []
    dry_run.reservation.json = append_field(dry_run.reservation.json, RENEWS_FROM_BALANCE, value=True)
    return [DEFAULT_RENEWAL]
