"""The customer's calls for retries and refunds."""

from concurrent.futures import Future

from ... import rules
from ...errors import PermissionDenied
from ..runtime._access import Role
from ..transactions._changes import case_of
from ..transactions._reporting import StateCall


class _CustomerCall(StateCall):
    """The base of the calls that only the customer and the operator can make."""

    def _decide(self, case: rules.ReservationState, event: rules.Retried | rules.PaymentReturned) -> Future[object]:
        """Refuse other callers, then apply the event in one transaction."""
        caller = self._caller
        customer = case.reservation.customer_tid
        number = case.reservation.id
        if caller.role not in (Role.host, Role.operator) and (caller.role is not Role.user or caller.tid != customer):
            raise PermissionDenied(
                f"only the customer of reservation {number} and the operator can do this, and this session is {caller}",
                next_step=f"login ADDRESS --user {customer} --key KEY",
            )
        return self._change(number, event, self._by(caller.tid or caller), self._state)


class WorkloadRetry(_CustomerCall):
    """Retry a failed workload. Its node deletes what is left of it first.

    A volume or a zdb loses its data, so ``delete_data`` has to confirm it. So does a container whose image declares a
    ``VOLUME`` where it has no volume. Containers that use a failed volume or network restart with it.

    Errors: ``input`` if the id does not look like ``12-3``; ``not_found`` if there is no such workload; ``permission``
    for everybody but the customer and the operator; ``conflict`` if it has not failed, or would lose data.

    ```in
    gwid = (S)          # the global workload id, <reservation id>-<workload id>
    delete_data = (B)   # whether the data of a volume, zdb or container may be deleted
    ```
    """

    def workload_retry(self, *, gwid: str, delete_data: bool = False) -> Future[object]:
        parsed = rules.parse_gwid(gwid)
        with self._context.store.read() as reader:
            case = case_of(self._context, reader, parsed, path="gwid")
        return self._decide(case, rules.Retried(parsed.workload_id, delete_data))


class PaymentReturned(_CustomerCall):
    """Confirm, as the customer, that a farmer has refunded the paid time in which a reservation did not run.

    The workloads on this farmer's lost nodes are deleted then.

    Errors: ``not_found`` if there is no such reservation; ``permission`` for everybody but the customer and the
    operator; ``conflict`` if the farmer owes no refund, or another ``amount``.

    ```in
    reservation_id = (I)   # the reservation
    tid = (I)              # the threebot id of the farmer
    amount = (S)           # confirm only if this is the sum that the farmer owes, as 12.50 EUR
    ```
    """

    def payment_returned(self, *, reservation_id: int, tid: int, amount: str = "") -> Future[object]:
        event = rules.PaymentReturned(tid, self._context.clock(), amount)
        return self._decide(self._context.documents.case(self._record(reservation_id)), event)
