"""A farmer's program that turns the events of a payment service into deposits.

The id of each event is its source, so an event that the service delivers twice counts once. A real program takes the
events from the service's webhook, verifies that they are genuine, and uses `workloadmanager.connect`.
"""

from typing import NamedTuple

from example_grid import CUSTOMER, FARMERS, fill

import workloadmanager
from workloadmanager import apps

FARM = "farm-north"


class CardEvent(NamedTuple):
    """What the payment service reports."""

    id: str
    reference: str  # the customer has entered it at the checkout
    amount: str
    is_chargeback: bool = False


def book(farmer: apps.Client, event: CardEvent) -> None:
    """Sign the deposit for an event."""
    reply = farmer.sign_deposit(FARM, event.reference, event.amount, source=event.id, back=event.is_chargeback)
    outcome = "counted" if reply.counted else "known already"
    print(f"{event.id} is {outcome}, the balance is {reply.balance}")


def main() -> None:
    """Offer balances, and book a payment, its repetition, and a chargeback."""
    with workloadmanager.start(path=":memory:") as manager:
        fill(manager)
        farm_id = manager.directory.find_farm(FARM).id
        manager.farms_edit(farm_id=farm_id, resource_prices=[{"currency": "EUR", "cru": 4, "mru": 2}])
        manager.farms_accept(farm_id=farm_id, prepaid=True)
        reference = apps.Client(manager, CUSTOMER.key).draft_transfer(FARM).reference

        farmer = apps.Client(manager, FARMERS[0].key)
        payment = CardEvent("charge-1", reference, "50 EUR")
        for event in (payment, payment, CardEvent("dispute-1", reference, "20 EUR", is_chargeback=True)):
            book(farmer, event)


if __name__ == "__main__":
    main()
