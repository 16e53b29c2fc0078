"""The calls with which a farmer or the operator stops a reservation, and lets it run again."""

from concurrent.futures import Future
from functools import partial

from ... import rules
from ...bcdb import Record, Transaction
from ...errors import InputError, PermissionDenied
from ...rules.lifecycle._events import Resumed, Suspended
from ...rules.reservation._suspensions import count_suspensions
from ..allocation._acceptances import rules_for
from ..runtime._access import Role
from ..runtime._declaration import Access
from ..transactions._changes import accept_by_rule, change_one
from ..transactions._reporting import StateCall, stored_line


class _SuspendingCall(StateCall):
    """The base of the actors that suspend or resume a reservation; a farmer signs, and the operator need not."""

    _access = Access.anybody

    def _verify(self, record: Record, purpose: rules.Purpose, tid: int | None, signature: str) -> int:
        """Return the number of the suspension that a signature names; 0 for the operator."""
        if tid is None and not signature and self._caller.role is Role.operator:
            return 0
        if not tid or not signature:
            message = "give tid and signature of one of its farmers; only the operator, logged in, can leave out both"
            raise PermissionDenied(message, path="signature" if tid else "tid")
        case = self._context.documents.case(record)
        latest = count_suspensions(case, tid)
        verify = partial(rules.verify, self._context.key_of(tid), signature, json=case.reservation.json, tid=tid)
        for number in (latest, latest + 1):
            verification = verify(purpose=purpose, reservation_id=record.id, forms=("bound",), number=number)
            if verification:
                return number
        raise PermissionDenied(f"the signature is refused: {verification.reason}", path="signature")


class SignSuspend(_SuspendingCall):
    """Stop a running reservation at the nodes of one farmer, or everywhere as the operator.

    Its data stays for seven days. Unless it is resumed, it is then deleted there, and the farmer owes the price of the
    time since the suspension. The farmer signs the number of her entries in ``status.suspensions``, plus one.

    Errors: ``input`` without a reason; ``not_found`` if there is no such reservation or signer; ``permission`` if the
    signature does not verify, or the signer is not one of the farmers; ``conflict`` if the reservation does not run,
    a node cannot stop it, or the signature was used before.

    ```in
    reservation_id = (I)   # the reservation
    reason = (S)           # why, for the customer
    tid = (I)              # the threebot id of the farmer; the operator leaves it out
    signature = (S)        # made with the farmer's private key, 128 hex digits; the operator leaves it out
    ```
    """

    def sign_suspend(
        self, *, reservation_id: int, reason: str, tid: int | None = None, signature: str = ""
    ) -> Future[object]:
        record = self._record(reservation_id)
        number = self._verify(record, rules.Purpose.suspend, tid, signature)
        reason = stored_line(reason)
        if not reason:
            raise InputError("is empty; tell the customer why her app is stopped", path="reason")
        cause = self._by(tid or self._caller)
        event = Suspended(tid or 0, number, reason, cause.now, self._context.nodes.availability_of(record.node_ids))
        return self._change(reservation_id, event, cause, self._state)


class SignResume(_SuspendingCall):
    """Let a suspended reservation run again. Its end moves by the time for which it was stopped.

    A farmer signs the number of her entries in ``status.suspensions``. The operator resumes all parts.

    Errors: ``not_found`` if there is no such reservation or signer; ``permission`` if the signature does not verify,
    the signer is not one of the farmers, or the operator has suspended it; ``conflict`` if it was never suspended, has
    ended, or its node has retired.

    ```in
    reservation_id = (I)   # the reservation
    tid = (I)              # the threebot id of the farmer; the operator leaves it out
    signature = (S)        # made with the farmer's private key, 128 hex digits; the operator leaves it out
    ```
    """

    def sign_resume(self, *, reservation_id: int, tid: int | None = None, signature: str = "") -> Future[object]:
        context = self._context
        record = self._record(reservation_id)
        event = Resumed(tid or 0, self._verify(record, rules.Purpose.resume, tid, signature))
        cause = self._by(tid or self._caller)
        known = rules_for(context, record.node_ids)

        def change(transaction: Transaction) -> rules.ReservationState:
            case = change_one(context, reservation_id, event, cause, transaction)
            return accept_by_rule(context, transaction, case, known, cause)

        return self._submit(change, self._state, cause, reservation_id)
