"""A farmer's actor that signs when an order arrives.

    python examples/farmer_actor.py

This farmer gives small volumes away. At a farm with prices, the signature confirms a payment, so look for the money
first.
"""

import pykka
from example_grid import CUSTOMER, FARMERS, NODES, Person, fill

import workloadmanager
from workloadmanager import signing
from workloadmanager.errors import Conflict
from workloadmanager.models.documents import Reservation
from workloadmanager.threebot import Event, EventsMissed, WorkloadManager

FREE_GIB = 50


class Farmer(pykka.ThreadingActor):
    """Signs the small orders for one node."""

    def __init__(self, manager: WorkloadManager, farmer: Person, node_id: str) -> None:
        super().__init__()
        self._manager = manager
        self._farmer = farmer
        self._node_id = node_id

    def on_start(self) -> None:
        """Subscribe first, and then look at the orders that wait already, so that none falls between the two."""
        self._manager.subscribe(self.actor_ref)
        self._review_waiting_orders()

    def on_receive(self, message: Event | EventsMissed) -> None:
        """Review an order when it begins to wait for its farmers."""
        if isinstance(message, EventsMissed):
            self._review_waiting_orders()
        elif message.to_state == "pay" and message.from_state != "pay":
            self._review(self._manager.reservation_get(reservation_id=message.reservation_id))

    def _review_waiting_orders(self) -> None:
        for reservation in self._manager.reservation_list(node_id=self._node_id, state="pay").reservations:
            self._review(reservation)

    def _review(self, reservation: Reservation) -> None:
        if reservation.next_action != "pay":  # it has moved on since the event
            return
        if not self._is_free(reservation):
            print(f"order {reservation.id} is left for a person to decide")
            return
        tid = self._farmer.tid
        key = self._farmer.key
        signature = signing.sign(key, "farmer", json=reservation.json, reservation_id=reservation.id, tid=tid)
        try:
            reply = self._manager.sign_farmer(reservation_id=reservation.id, tid=tid, signature=signature)
        except Conflict as error:
            print(f"order {reservation.id} has changed meanwhile: {error}")
        else:
            print(f"order {reservation.id} is signed, next action {reply.next_action}")

    def _is_free(self, reservation: Reservation) -> bool:
        """Return whether an order has nothing but small volumes on this node."""
        data = reservation.data_reservation
        if data.containers or data.kubernetes or data.networks or data.zdbs:
            return False
        is_here = all(volume.node_id == self._node_id for volume in data.volumes)
        return is_here and sum(volume.size for volume in data.volumes) <= FREE_GIB


def order_volume(manager: WorkloadManager, node_id: str, size: int) -> None:
    """Order a volume as the customer. Another process on the same store could do this, too."""
    data = {
        "volumes": [{"workload_id": 1, "node_id": node_id, "size": size}],
        "expiration_provisioning": "+1h",
        "expiration_reservation": "+30d",
    }
    order = manager.reservation_register(reservation={"customer_tid": CUSTOMER.tid, "data_reservation": data})
    signature = signing.sign(CUSTOMER.key, "customer", json=order.json, reservation_id=order.id, tid=CUSTOMER.tid)
    manager.sign_customer(reservation_id=order.id, signature=signature)


def main() -> None:
    """Order one volume before the farmer's actor starts, and two afterwards."""
    node_id = NODES[0].key.node_id
    try:
        with workloadmanager.start(path=":memory:") as manager:  # its end waits for the remaining events
            fill(manager)
            order_volume(manager, node_id, 10)
            farmer = Farmer.start(manager, FARMERS[0], node_id)
            farmer.proxy().actor_urn.get()  # an actor answers only after its `on_start`
            order_volume(manager, node_id, 20)
            order_volume(manager, node_id, 500)
    finally:
        pykka.ActorRegistry.stop_all()


if __name__ == "__main__":
    main()
