"""What commands say about the end of a reservation, and its grace period (``docs/reference/expiry.md``)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ...words import date, span
from .._lazy import apps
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
    ordered = reply.reservation.data_reservation.expiration_reservation
    if reply.status.kept_until:
        say_expired(session, reply)
    elif reply.status.ends not in (0, ordered):
        session.note(f"It runs until {date(reply.status.ends)}; it was originally ordered until {date(ordered)}.")


def say_expired(session: Session, reply: ReservationWithStatus) -> None:
    """Say how long an expired reservation keeps its data, and how to save it. Say nothing of any other."""
    if reply.status.kept_until:
        session.note(f"It {apps.describe_expiry(reply)}.", Style.WARNING)
    if reply.status.kept_until and not reply.status.replaced_by:
        command = session.command_line(f"reservation extend {reply.reservation.id} --for 30d")
        session.note(f"To extend it: {command}", "")
