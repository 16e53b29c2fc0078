"""The call that agrees to renewals."""

from concurrent.futures import Future
from functools import partial

from ... import rules
from ...errors import InputError, PermissionDenied
from ...schema import NOT_SET
from ..transactions._signing import SigningCall


class SignRenew(SigningCall):
    """Agree to automatic renewals of a reservation, as the customer or a co-signer, or withdraw that consent.

    Seven days before each end, the server then requests an extension of 30 days in the signer's name. Her signature
    with the highest number counts; ``status.renewal`` of `reservation_get` has it. Signing again changes nothing.

    Errors: ``input`` for a number below 1; ``not_found`` if there is no such reservation or signer; ``permission`` if
    the signature does not verify, or the signer is not listed; ``conflict`` if the reservation has ended, the number
    is not higher than the signer's last one, or the signer has signed the deletion.

    ```in
    reservation_id = (I)   # the reservation
    number = (I)           # higher than that of the signer's last signature for renewals; at first 1
    tid = (I)              # the threebot id of the signer
    signature = (S)        # made with the signer's private key, 128 hex digits
    until = (T)            # the latest end, in Unix time; 4102444800 for no limit, 0 to withdraw
    ```
    """

    def sign_renew(
        self, *, reservation_id: int, number: int, tid: int, signature: str, until: int = 0
    ) -> Future[object]:
        if not 0 < number < NOT_SET:
            raise InputError(f"must be from 1 to {NOT_SET - 1}, not {number}", path="number")
        context = self._context
        record = self._record(reservation_id)
        purpose = rules.Purpose.renew
        verify = partial(rules.verify, context.key_of(tid), signature, json=context.documents.signed_text(record))
        verification = verify(
            purpose=purpose, reservation_id=record.id, tid=tid, forms=("bound",), number=number, until=until
        )
        if not verification:
            raise PermissionDenied(f"the signature is refused: {verification.reason}", path="signature")
        cause = self._by(tid)
        event = rules.ExtensionSigned(purpose, rules.Approval(tid, number, signature, cause.now), until)
        return self._sign(record, event, purpose, cause)
