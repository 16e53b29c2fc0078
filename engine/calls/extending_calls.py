"""The calls that extend a reservation, or decline."""

from collections.abc import Iterator
from concurrent.futures import Future
from functools import partial

from ... import rules
from ...errors import Conflict, PermissionDenied
from ..transactions._reporting import stored_line
from ..transactions._signing import SigningCall


class _AnsweringCall(SigningCall):
    """The base of the actors that take signatures to request, approve, confirm or decline an extension."""

    _blocks = {  # noqa: RUF012 - as the base has it
        **SigningCall._blocks,  # noqa: SLF001 - of its base
        "in": """\
reservation_id = (I)   # the reservation
until = (T)            # the new end that the customer requests, in Unix time
tid = (I)              # the threebot id of the signer
signature = (S)        # made with the signer's private key, 128 hex digits""",
    }

    def _answer_request(
        self,
        purpose: rules.Purpose,
        reservation_id: int,
        tid: int,
        signature: str,
        *,
        until: int = 0,
        reason: str = "",
    ) -> Future[object]:
        """Find the request that a signature names, and count the signature in one transaction."""
        context = self._context
        record = self._record(reservation_id)
        case = context.documents.case(record)
        cause = self._by(tid)
        key = context.key_of(tid)
        verify = partial(rules.verify, key, signature, json=case.reservation.json, purpose=purpose, tid=tid)
        for number in _requests(case, purpose, tid, until):
            verification = verify(reservation_id=reservation_id, forms=("bound",), number=number, until=until)
            if verification:
                signed = rules.ExtensionSigned(
                    purpose, rules.Approval(tid, number, signature, cause.now, reason), until
                )
                return self._sign(record, signed, purpose, cause)
        raise PermissionDenied(f"the signature is refused: {verification.reason}", path="signature")


def _requests(case: rules.ReservationState, purpose: rules.Purpose, tid: int, until: int) -> Iterator[int]:
    """Yield the numbers of the requests that a signature can be about, at least one."""
    requests = case.terms.requests
    if purpose is rules.Purpose.decline:
        yield len(requests) if case.state >= rules.NextAction.deploy else 0
        return
    if purpose is rules.Purpose.extend and tid == case.reservation.customer_tid:
        yield len(requests) + 1
    elif until not in [request.until for request in requests]:
        number = case.reservation.id
        message = f"the customer of reservation {number} has not asked for this end"
        raise Conflict(message, path="until", next_step=f"reservation get {number}")
    yield from (number for number, request in reversed(list(enumerate(requests, 1))) if request.until == until)


class SignExtend(_AnsweringCall):
    """Request an extension of a running reservation, or approve it as a co-signer.

    The customer signs first, with a new number: one more than ``status.requests`` of `reservation_get`. The co-signers
    then sign the same number and end, and each farmer confirms the payment with `sign_extend_paid`. A new request
    replaces the previous one; requesting the current end withdraws it. Signing again changes nothing.

    Errors: ``input`` if the end is too far away; ``not_found`` if there is no such reservation or signer;
    ``permission`` if the signature does not verify, or the signer is not listed; ``conflict`` if the reservation does
    not run, ends later already, has only lost nodes or a gateway left, or its customer asked for another end.
    """

    def sign_extend(self, *, reservation_id: int, until: int, tid: int, signature: str) -> Future[object]:
        return self._answer_request(rules.Purpose.extend, reservation_id, tid, signature, until=until)


class SignExtendPaid(_AnsweringCall):
    """Confirm, as a farmer, that an extension is paid.

    The new end applies at once to everything on this farmer's nodes. A payment that arrived too late can be confirmed
    too: it becomes a refund.

    Errors: ``not_found`` if there is no such reservation or signer; ``permission`` if the signature does not verify or
    the signer is not one of the farmers; ``conflict`` if the customer has not asked for this end, or co-signers have to
    agree first.
    """

    def sign_extend_paid(self, *, reservation_id: int, until: int, tid: int, signature: str) -> Future[object]:
        return self._answer_request(rules.Purpose.extend_paid, reservation_id, tid, signature, until=until)


class SignDecline(_AnsweringCall):
    """Decline a reservation, an extension, or the capacity that a revision adds, as one of its farmers.

    A reservation that is not deployed yet becomes ``invalid``. A running one keeps its end at this farmer's nodes,
    and its current revision. To decline a revision, give its number, and sign its text and that number.
    If the reservation renews itself, this also ends its renewals at this farmer's nodes, even if nothing waits.

    Errors: ``not_found`` if there is no such reservation or signer; ``permission`` if the signature does not verify or
    the signer is not one of the farmers; ``conflict`` if there is nothing that the farmer can decline.

    ```in
    reservation_id = (I)   # the reservation
    tid = (I)              # the threebot id of the farmer
    signature = (S)        # made with the farmer's private key, 128 hex digits
    reason = (S)           # why, for the customer; at most 200 characters
    revision = (I)         # the number of the revision to decline
    ```
    """

    def sign_decline(
        self, *, reservation_id: int, tid: int, signature: str, reason: str = "", revision: int = 0
    ) -> Future[object]:
        purpose = rules.Purpose.decline
        reason = stored_line(reason)
        if revision:
            return self._answer_revision(purpose, self._record(reservation_id), revision, tid, signature, reason)
        return self._answer_request(purpose, reservation_id, tid, signature, reason=reason)
