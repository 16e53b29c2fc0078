"""The events of a reservation. Signatures and reports are verified before they become events."""

from collections.abc import Collection, Mapping
from typing import ClassVar

import msgspec

from ...models.documents import Result, Signature
from ..hosting._offers import Availability
from ..money._prices import Tariff
from ..reservation._enums import Purpose
from ..reservation._state import PendingRevision, is_deletion
from ..reservation._terms import Approval, AutoAcceptance, NodePause


class ReservationEvent(msgspec.Struct, frozen=True):
    """The base of the events that `apply` feeds into the state machine of a reservation."""

    name: ClassVar[str]  # as in the table of states


class Registered(ReservationEvent, frozen=True):
    """The event that a reservation was registered, which is the first in its state machine.

    A checked reservation was registered, with or without its customer's signature. Only `open_case` creates it.
    """

    name = "register"
    customer_signed: bool


class CustomerSigned(ReservationEvent, frozen=True):
    """The event that the customer has signed a reservation; the signature is a hex string."""

    name = "sign_customer"
    signature: str


class SignatureEvent(ReservationEvent, frozen=True):
    """The base of the events in which a user signs a reservation; ``entry`` is the signature that is stored."""

    purpose: ClassVar[Purpose]
    tid: int
    entry: Signature

    @property
    def answer(self) -> Approval:
        """The same signature as an `Approval` with number 0, which stands for the reservation itself."""
        return Approval(self.tid, 0, self.entry.signature, self.entry.epoch)


class ProvisionSigned(SignatureEvent, frozen=True):
    """The event that a co-signer has signed for the provisioning of a reservation."""

    name = "sign_provision"
    purpose = Purpose.provision


class FarmerSigned(SignatureEvent, frozen=True):
    """The event that a farmer has signed a reservation, to confirm its payment."""

    name = "sign_farmer"
    purpose = Purpose.farmer


class DeleteSigned(SignatureEvent, frozen=True):
    """The event that a user has signed for the deletion of a reservation."""

    name = "sign_delete"
    purpose = Purpose.delete


class ExtensionSigned(ReservationEvent, frozen=True):
    """The event that a user has signed to request, approve, confirm or decline an extension, or to allow renewals.

    Number 0 declines the reservation itself.
    """

    purpose: Purpose  # ``extend``, ``extend-paid`` or ``decline``; ``renew`` for a standing signature
    answer: Approval
    until: int = 0  # the requested end, in Unix time

    @property
    def name(self) -> str:  # type: ignore[override]
        """The call that takes this signature."""
        return f"sign_{self.purpose.name}"


class RenewalRequested(ExtensionSigned, frozen=True):
    """The event that the server requests a reservation's extension, with the customer's standing signature."""

    name = "renewal"


class Proposed(ReservationEvent, frozen=True):
    """The event that the customer has signed a revision of a reservation, which passed `check_revision`."""

    name = "reservation_change"
    proposal: PendingRevision
    base: str  # the digest of the text that it changes
    tariffs: Mapping[str, Tariff] = {}  # the current prices, by node id; free nodes are absent
    free_nodes: Collection[str] = ()  # the nodes that are ``free_to_use``


class RevisionAnswered(ReservationEvent, frozen=True):
    """The event that a user approved a revision, confirmed the payment of its added capacity, or declined it."""

    purpose: Purpose  # ``change``, ``change-paid`` or ``decline``
    answer: Approval  # with the number of the revision

    @property
    def name(self) -> str:  # type: ignore[override]
        """The call that takes this signature."""
        return f"sign_{self.purpose.name}"


class Accepted(ReservationEvent, frozen=True):
    """The event that a farmer's rule automatically accepts a reservation, an extension, or added capacity."""

    name = "accept_rule"
    acceptance: AutoAcceptance


class CreditDrawn(Accepted, frozen=True):
    """The event that a prepaid balance pays for what a farmer let run on credit; it replaces that acceptance."""

    revision: int  # that added the capacity; 0 for the reservation itself, and for an extension


class Retried(ReservationEvent, frozen=True):
    """The event that the customer retries a failed workload."""

    name = "workload_retry"
    workload_id: int
    delete_data: bool = False


class PaymentReturned(ReservationEvent, frozen=True):
    """The event that the customer has confirmed a farmer's refund."""

    name = "payment_returned"
    farmer_tid: int
    epoch: int = 0  # Unix time by the clock; the time of deadlines can be behind it
    amount: str = ""  # what the customer has back, as `describe_debt` writes it; empty for whatever is owed


class NodeLost(ReservationEvent, frozen=True):
    """The event that a node of a reservation was marked as lost."""

    name = "node_lost"
    node_id: str
    seen: int = 0  # its last poll or report, if it is offline


class NodeFound(ReservationEvent, frozen=True):
    """The event that a lost node is back: it polled with its login, or sent a signed result."""

    name = "node_found"
    node_id: str


class NodePaused(ReservationEvent, frozen=True):
    """The event that a farmer has told a node's customers why the node is paused, or has resumed the node."""

    name = "nodes_pause"
    node_id: str
    pause: NodePause | None  # None if it was resumed


class CustomerRefused(ReservationEvent, frozen=True):
    """The event that a farm now refuses the customer of a reservation, or no longer does."""

    name = "farms_accept"
    node_ids: frozenset[str]  # all of that farm
    is_refused: bool


class Suspended(ReservationEvent, frozen=True):
    """The event that a farmer suspends a reservation on that farmer's nodes, or the operator on all nodes."""

    name = "sign_suspend"
    tid: int  # 0 for the operator
    number: int  # that the farmer has signed
    reason: str
    epoch: int  # Unix time by the clock; the time of deadlines can be behind it
    offers: Mapping[str, Availability]  # by node id


class Resumed(ReservationEvent, frozen=True):
    """The event that a farmer resumes a reservation on that farmer's nodes, or the operator on all nodes."""

    name = "sign_resume"
    tid: int  # 0 for the operator
    number: int  # that the farmer has signed


class OperatorDeleted(ReservationEvent, frozen=True):
    """The event that the operator has decided to delete a reservation."""

    name = "operator_delete"


class Reported(ReservationEvent, frozen=True):
    """The base of the events in which a node reports on a workload; ``result`` is stored in the reservation."""

    workload_id: int
    node_id: str
    result: Result

    @property
    def is_deletion(self) -> bool:
        """Whether it says that the workload is deleted."""
        return isinstance(self, WorkloadDeleted) or is_deletion(self.result)


class ResultReported(Reported, frozen=True):
    """The event that a node has sent a workload's result, which can say that the workload is deleted."""

    name = "set_workload_result"
    epoch: int = 0  # Unix time by the clock; the time of deadlines can be behind it


class WorkloadDeleted(Reported, frozen=True):
    """The event that a node has reported the deletion of a workload."""

    name = "workload_deleted"


class DeadlinePassed(ReservationEvent, frozen=True):
    """The event that time has passed for a reservation. It has no effect if no deadline is due."""

    name = "deadline"


class ClockConfirmed(ReservationEvent, frozen=True):
    """The event that the operator confirmed the server's clock after an outage; deadlines catch up ``gap`` seconds."""

    name = "clock_confirm"
    gap: int


def compute_price_time(event: ReservationEvent, now: int, lag: int) -> int:
    """Return the time of a signature on the clock that prices use.

    ``now`` is the time of deadlines. When the price was set, that was ``lag`` seconds behind the clock. It still is,
    unless the operator has confirmed the clock since.
    """
    match event:
        case Accepted():
            clock = event.acceptance.epoch
        case SignatureEvent() | RevisionAnswered():
            clock = event.answer.epoch
        case _:
            clock = now + lag
    return max(now, min(now + lag, clock))
