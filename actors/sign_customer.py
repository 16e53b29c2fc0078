"""The call `sign_customer`."""

from concurrent.futures import Future

from .. import rules
from ..engine.transactions._signing import SigningCall
from ..errors import PermissionDenied


class SignCustomer(SigningCall):
    """Add the customer's signature to a reservation that was registered without one.

    Signing again succeeds and changes nothing.

    Errors: ``not_found`` if there is no such reservation; ``permission`` if the signature does not verify, or ``tid``
    is not the customer; ``conflict`` if the reservation does not wait for it, the signature was used for something
    else, or another reservation has taken the name or a port of its network.

    ```in
    reservation_id = (I)   # the reservation
    signature = (S)        # made with the customer's private key, 128 hex digits
    tid = (I)              # the threebot id of the customer; it may be left out
    ```
    """

    _positional = ("reservation_id", "signature")

    def sign_customer(self, *, reservation_id: int, signature: str, tid: int | None = None) -> Future[object]:
        record = self._record(reservation_id)
        cause = self._verify_signature(record, rules.Purpose.customer, record.customer_tid, signature)
        if tid not in (None, record.customer_tid):
            raise PermissionDenied(f"the customer has to sign, who is not {tid}", path="tid")
        return self._sign(record, rules.CustomerSigned(signature), rules.Purpose.customer, cause)
