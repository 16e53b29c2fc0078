"""Signs a reservation or a revision for one purpose, and sends the signature."""

from .. import signing
from ..models.documents import Reservation
from ..models.manager import Manager
from ..models.replies import SigningProgress


def sign_reservation(
    manager: Manager,
    reservation: Reservation,
    purpose: str,
    tid: int,
    key: signing.Key,
    *,
    number: int = 0,
    until: int = 0,
    reason: str | None = None,
) -> SigningProgress:
    """Sign a reservation for a purpose, send the signature, and return the reply.

    ``number`` and ``until`` are those of an extension request; by default the latest. ``reason`` is for declining.
    """
    if purpose in ("extend", "extend-paid", "decline"):
        status = manager.reservation_get(reservation_id=reservation.id, status=True).status
        number = number or status.requests
        until = until or status.asked
    signature = signing.sign(
        key, purpose, json=reservation.json, reservation_id=reservation.id, tid=tid, number=number, until=until
    )
    if purpose == "customer":
        return manager.sign_customer(reservation_id=reservation.id, signature=signature)
    if purpose in ("extend", "extend-paid"):
        sign_request = manager.sign_extend if purpose == "extend" else manager.sign_extend_paid
        return sign_request(reservation_id=reservation.id, signature=signature, until=until, tid=tid)
    if purpose == "provision":
        return manager.sign_provision(reservation_id=reservation.id, signature=signature, tid=tid)
    if purpose == "farmer":
        return manager.sign_farmer(reservation_id=reservation.id, signature=signature, tid=tid)
    if purpose == "delete":
        return manager.sign_delete(reservation_id=reservation.id, signature=signature, tid=tid)
    if purpose != "decline":
        raise ValueError(f"a signature for {purpose} needs a revision")
    if reason is None:
        return manager.sign_decline(reservation_id=reservation.id, signature=signature, tid=tid)
    return manager.sign_decline(reservation_id=reservation.id, signature=signature, reason=reason, tid=tid)


def sign_revision(
    manager: Manager,
    reservation_id: int,
    revision: tuple[int, str],
    purpose: str,
    signer: tuple[int, signing.Key],
    *,
    reason: str = "",
) -> SigningProgress:
    """Sign a revision, given by its number and its text, and send the signature. ``reason`` is for declining."""
    number, text = revision
    tid, key = signer
    signature = signing.sign(key, purpose, json=text, reservation_id=reservation_id, tid=tid, number=number)
    if purpose == "decline":
        return manager.sign_decline(
            reservation_id=reservation_id, tid=tid, signature=signature, revision=number, reason=reason
        )
    if purpose == "change-paid":
        return manager.sign_change_paid(reservation_id=reservation_id, tid=tid, signature=signature, number=number)
    return manager.sign_change(reservation_id=reservation_id, tid=tid, signature=signature, number=number)
