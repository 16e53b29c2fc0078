"""The refusals that all rows of the table of states have in common."""

from ...errors import Conflict, PermissionDenied
from ..reservation._enums import Purpose
from ..reservation._quorum import quorum, signers_of
from ..reservation._state import ReservationState
from ..reservation._suspensions import list_open_suspensions
from . import _events as events


def check_signer(
    case: ReservationState,
    event: events.SignatureEvent | events.ExtensionSigned | events.RevisionAnswered,
    allowed: tuple[int, ...] = (),
) -> None:
    """Refuse a signer who is not ``allowed`` (by default, not listed), or who extends after signing the deletion."""
    tid = event.answer.tid
    allowed = allowed or signers_of(case, event.purpose)
    if tid not in allowed:
        raise PermissionDenied(
            f"threebot {tid} may not sign reservation {case.reservation.id} for {event.purpose}; "
            f"those who may: {', '.join(map(str, allowed)) or 'nobody'}",
            path="tid",
        )
    if event.purpose is Purpose.extend and tid in quorum(case, Purpose.delete).signed:
        raise make_conflict(case, f"is to be deleted, as threebot {tid} signed, who cannot ask for a later end as well")


def make_conflict(case: ReservationState, reason: str) -> Conflict:
    """Return the error for an event that comes at the wrong time."""
    reservation_id = case.reservation.id
    return Conflict(f"reservation {reservation_id} {reason}", next_step=f"reservation get {reservation_id}")


def refuse_suspended(case: ReservationState) -> Conflict:
    """Return the error for a change of something that is in its grace period, or was suspended."""
    number = case.reservation.id
    if list_open_suspensions(case) and any(options.backup for options in case.options):
        advice = "export that, or move it. To change its backups, first turn them off with up --backup none"
        return make_conflict(case, f"is suspended, and only keeps its data: {advice}")
    if list_open_suspensions(case):
        return make_conflict(case, "is suspended, and only keeps its data: export that, or turn backups on and move it")
    message = f"reservation {number} has expired, and only keeps its data: extend it first, or delete it"
    return Conflict(message, next_step=f"reservation extend {number} --for 30d")
