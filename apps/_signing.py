"""Signs a reservation or a revision for one purpose, and sends the signature."""

from .. import drafts, signing
from ..errors import PermissionDenied
from ..models.calls import CallMethods
from ..models.documents import Reservation
from ..models.manager import Manager
from ..models.replies import ReservationState, SigningProgress
from ..rules import Purpose


def sign_reservation(
    manager: Manager,
    reservation: Reservation,
    purpose: Purpose,
    tid: int,
    key: signing.Key,
    *,
    number: int = 0,
    until: int = 0,
    reason: str = "",
) -> SigningProgress:
    """Sign a reservation for a purpose, send the signature, and return the reply.

    ``number`` and ``until`` are those of an extension request; by default the latest. ``reason`` is for declining.
    """
    if purpose in (Purpose.extend, Purpose.extend_paid, Purpose.decline):
        status = manager.reservation_get(reservation_id=reservation.id, status=True).status
        number = number or status.requests
        until = until or status.asked
    signature = signing.sign(
        key, purpose, json=reservation.json, reservation_id=reservation.id, tid=tid, number=number, until=until
    )
    match purpose:
        case Purpose.customer:
            return manager.sign_customer(reservation_id=reservation.id, signature=signature)
        case Purpose.provision:
            return manager.sign_provision(reservation_id=reservation.id, signature=signature, tid=tid)
        case Purpose.farmer:
            return manager.sign_farmer(reservation_id=reservation.id, signature=signature, tid=tid)
        case Purpose.delete:
            return manager.sign_delete(reservation_id=reservation.id, signature=signature, tid=tid)
        case Purpose.extend:
            return manager.sign_extend(reservation_id=reservation.id, signature=signature, until=until, tid=tid)
        case Purpose.extend_paid:
            return manager.sign_extend_paid(reservation_id=reservation.id, signature=signature, until=until, tid=tid)
        case Purpose.decline:
            return manager.sign_decline(reservation_id=reservation.id, signature=signature, reason=reason, tid=tid)
    raise ValueError(f"a signature for {purpose} needs a revision")


def sign_renewals(manager: Manager, reservation_id: int, tid: int, key: signing.Key, *, until: int) -> SigningProgress:
    """Sign that a reservation is renewed ``until`` a time, or with 0 that it is not, and send the signature."""
    app = manager.reservation_get(reservation_id=reservation_id, status=True)
    number = 1 + max([consent.number for consent in app.status.renewal.consents if consent.tid == tid], default=0)
    signature = signing.sign(
        key,
        Purpose.renew,
        json=app.reservation.json,
        reservation_id=reservation_id,
        tid=tid,
        number=number,
        until=until,
    )
    return manager.sign_renew(reservation_id=reservation_id, number=number, until=until, tid=tid, signature=signature)


def sign_revision(
    manager: Manager,
    reservation_id: int,
    revision: tuple[int, str],
    purpose: Purpose,
    signer: tuple[int, signing.Key],
    *,
    reason: str = "",
) -> SigningProgress:
    """Sign a revision, given by its number and its text, and send the signature. ``reason`` is for declining."""
    number, text = revision
    tid, key = signer
    signature = signing.sign(key, purpose, json=text, reservation_id=reservation_id, tid=tid, number=number)
    if purpose == Purpose.decline:
        return manager.sign_decline(
            reservation_id=reservation_id, tid=tid, signature=signature, revision=number, reason=reason
        )
    if purpose == Purpose.change_paid:
        return manager.sign_change_paid(reservation_id=reservation_id, tid=tid, signature=signature, number=number)
    return manager.sign_change(reservation_id=reservation_id, tid=tid, signature=signature, number=number)


def suspend_reservation(
    manager: CallMethods, reservation_id: int, farmer: drafts.Customer | None, reason: str
) -> ReservationState:
    """Suspend a reservation with the signature of a farmer, or without one as the operator."""
    if farmer is None:
        return manager.sign_suspend(reservation_id=reservation_id, reason=reason)
    signature = _sign_suspension(manager, reservation_id, Purpose.suspend, farmer)
    return manager.sign_suspend(reservation_id=reservation_id, reason=reason, tid=farmer.tid, signature=signature)


def resume_reservation(manager: CallMethods, reservation_id: int, farmer: drafts.Customer | None) -> ReservationState:
    """Resume a reservation with the signature of a farmer, or without one as the operator."""
    if farmer is None:
        return manager.sign_resume(reservation_id=reservation_id)
    signature = _sign_suspension(manager, reservation_id, Purpose.resume, farmer)
    return manager.sign_resume(reservation_id=reservation_id, tid=farmer.tid, signature=signature)


def _sign_suspension(manager: CallMethods, reservation_id: int, purpose: Purpose, farmer: drafts.Customer) -> str:
    app = manager.reservation_get(reservation_id=reservation_id, status=True)
    text = app.reservation.json
    if not text:  # only its parties get it
        raise PermissionDenied(f"only its farmers and the operator can {purpose} reservation {reservation_id}")
    own = [suspension for suspension in app.status.suspensions if suspension.farmer_tid == farmer.tid]
    number = len(own)
    if purpose == Purpose.suspend and all(suspension.resumed for suspension in own):
        number += 1
    return signing.sign(farmer.key, purpose, json=text, reservation_id=reservation_id, tid=farmer.tid, number=number)
