"""The call `sign_delete`."""

from concurrent.futures import Future

from .. import rules
from ..engine.runtime._access import Role
from ..engine.transactions._signing import SigningCall
from ..errors import PermissionDenied


class SignDelete(SigningCall):
    """Add a signature for deletion, by a user listed in ``signing_request_delete``.

    If nobody is listed, the customer signs. When enough have signed, a reservation in ``deploy`` moves to ``delete``,
    so that its nodes delete it; an earlier one is ``deleted`` at once.

    A logged-in operator can send only ``reservation_id``, which deletes without further signatures.

    Errors: ``not_found`` if there is no such reservation or signer; ``permission`` if the signature is missing or
    does not verify, or the signer is not listed; ``conflict`` if the reservation can no longer be deleted, or the
    signature was used for something else.

    ```in
    reservation_id = (I)   # the reservation
    tid = (I)              # the threebot id of the signer; the operator leaves it out
    signature = (S)        # made with the signer's private key, 128 hex digits; the operator leaves it out
    ```
    """

    _positional = ("reservation_id", "tid", "signature")

    def sign_delete(self, *, reservation_id: int, tid: int | None = None, signature: str = "") -> Future[object]:
        if tid is None and not signature and self._caller.role is Role.operator:
            answer = self._progress(rules.Purpose.delete, decided=True)
            return self._change(reservation_id, rules.OperatorDeleted(), self._by(self._caller), answer)
        if tid is None or not signature:
            message = (
                "give tid and signature of one who may sign the deletion; only the operator, logged in or named in a "
                "Request, can leave out both"
            )
            raise PermissionDenied(
                message,
                path="tid" if tid is None else "signature",
                next_step="use --key KEY, with the key of a signer, or log in as the operator",
                advice=message,
            )
        record = self._record(reservation_id)
        cause = self._verify_signature(record, rules.Purpose.delete, tid, signature)
        event = rules.DeleteSigned(tid, self._make_entry(tid, signature, cause))
        return self._sign(record, event, rules.Purpose.delete, cause)
