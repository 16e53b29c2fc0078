"""What commands say about the end of a reservation, and its grace period (``docs/expiry.md``)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ...errors import Conflict
from ...words import date, span
from .._session import Session
from .._text import Style

if TYPE_CHECKING:
    from ...models.replies import ReservationWithStatus


def say_grace(session: Session, reply: ReservationWithStatus | None) -> None:
    """Say in the plan of a new reservation what happens at its end."""
    if reply and reply.status.grace:
        session.note(f"At its end it stops, and keeps its data for {span(reply.status.grace)}.")
    else:
        session.note("At its end it is deleted with its data: it gets no grace period there.", Style.WARNING)


def say_end(session: Session, reply: ReservationWithStatus | None) -> None:
    """Print the effective end, if it has passed, or differs from the one in the signed text."""
    if reply is None:
        return
    if reply.status.kept_until:
        say_expired(session, reply)
    elif reply.status.ends not in (0, reply.reservation.data_reservation.expiration_reservation):
        session.note(f"It runs until {date(reply.status.ends)}; the signed text keeps its first end.")


def say_expired(session: Session, reply: ReservationWithStatus) -> None:
    """Say how long an expired reservation keeps its data, and how to save it. Say nothing of any other."""
    if reply.status.kept_until:
        session.note(f"It {describe_expiry(reply)}.", Style.WARNING)
    if reply.status.kept_until and not reply.status.replaced_by:
        session.note(f"To extend it: {session.command_line(_write_extension(reply))}", "")


def refuse_expired(reply: ReservationWithStatus) -> None:
    """Raise `Conflict` if a reservation, or any of its containers, is in its grace period."""
    if reply.status.expired or any(workload.suspended for workload in reply.status.workloads):
        message = f"reservation {reply.reservation.id} {describe_expiry(reply)}: extend it first, or delete it"
        raise Conflict(message, next_step=_write_extension(reply))


def describe_expiry(reply: ReservationWithStatus) -> str:
    """Return the two dates of a grace period, as the predicate of a sentence."""
    status = reply.status
    verb = "expired" if status.expired else "has a part that expired"
    return f"{verb} at {date(status.ends)}, and keeps its data until {date(status.kept_until)}"


def _write_extension(reply: ReservationWithStatus) -> str:
    return f"reservation extend {reply.reservation.id} --for 30d"
