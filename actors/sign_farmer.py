"""The call `sign_farmer`."""

from concurrent.futures import Future

from .. import rules
from ..engine.transactions._signing import SigningCall


class SignFarmer(SigningCall):
    """Add the signature of a farmer, who confirms that the reservation is paid.

    Each farmer whose nodes the reservation uses signs once, for all their nodes. After the last signature, the
    reservation moves to ``deploy``. A farmer whose rule has accepted it need not sign, and can confirm a payment later.

    Errors: ``not_found`` if there is no such reservation or signer; ``permission`` if the signature does not
    verify or the signer is not one of the farmers; ``conflict`` if the reservation does not wait for this, the
    signature was used for something else, or it was unpaid for so long that others have taken its capacity or ports.
    """

    _positional = ("reservation_id", "tid", "signature")

    def sign_farmer(self, *, reservation_id: int, tid: int, signature: str) -> Future[object]:
        record = self._record(reservation_id)
        cause = self._verify_signature(record, rules.Purpose.farmer, tid, signature)
        event = rules.FarmerSigned(tid, self._make_entry(tid, signature, cause))
        return self._sign(record, event, rules.Purpose.farmer, cause)
