"""What commands say about the end of a reservation, and its grace period (``docs/paying.md``)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ...common.words import date, span
from .._lazy import apps
from .._session import Session
from .._text import Style

if TYPE_CHECKING:
    from ...models.replies import ReservationWithStatus


def say_grace(session: Session, reply: ReservationWithStatus | None) -> None:
    """Say in the plan of a new reservation what happens at its end."""
    if reply and reply.status.open_ended:
        return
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
    elif reply.status.ends not in (0, ordered) and not reply.status.open_ended:
        session.note(f"It runs until {date(reply.status.ends)}; it was originally ordered until {date(ordered)}.")
    say_renewal(session, reply)


def say_expired(session: Session, reply: ReservationWithStatus) -> None:
    """Say how long an expired or suspended reservation keeps its data, and how to save it."""
    if reply.status.kept_until:
        session.note(f"It {apps.describe_expiry(reply)}.", Style.WARNING)
    if apps.find_suspension(reply):
        _say_how_to_leave(session, reply)
    elif reply.status.kept_until and not reply.status.replaced_by:
        command = session.command_line(f"reservation extend {apps.AppLabel.of(reply).argument} --for 30d")
        session.note(f"To extend it: {command}", "")


def _say_how_to_leave(session: Session, reply: ReservationWithStatus) -> None:
    reservation = reply.reservation
    if reply.status.replaced_by or not reply.status.expired or not reservation.data_reservation.containers:
        return
    app = apps.AppLabel.of(reply).argument
    steps = [f"move {app} --node NODE"]
    if not reply.status.backup.workload_id:
        steps.insert(0, "up --backup STORE")
    session.note(f"To move it: {', and then '.join(map(session.command_line, steps))}", "")
    export = session.command_line(f"workload export {app}/SERVICE FOLDER data.tar")
    session.note(f"To copy a folder: {export}", "")


def say_consent(session: Session, until: int) -> None:
    """Say in a plan what its signature for renewals agrees to."""
    from ...client.status._renewals import describe_consent  # slow to load

    session.note(describe_consent(until), "")


def say_renewal(session: Session, reply: ReservationWithStatus) -> None:
    """Say when a reservation renews itself. If something is in the way, its warnings say that."""
    renewal = reply.status.renewal
    if not renewal.until or renewal.obstacle:
        return
    from ...client.status._renewals import describe_renewals  # slow to load

    is_default = any(consent.number == 0 for consent in renewal.consents)
    sentence = describe_renewals(renewal.until, renewal.needs, is_default=is_default)
    if renewal.next and not renewal.waits:
        sentence += f"; {'it' if renewal.needs else 'the next renewal'} is at {date(renewal.next)}"
    session.note(f"{sentence}.")
    if renewal.waits:
        tids = [int(task.who) for task in reply.status.tasks if task.does.startswith("sign_extend")]
        session.note(f"Its renewal waits for {', '.join(map(session.name_of, tids))}.", Style.WARNING)
    if renewal.missing:
        names = ", ".join(map(session.name_of, renewal.missing))
        command = f"workloadmanager reservation renew {reply.reservation.id}"
        session.note(f"Each renewal asks its co-signers ({names}), unless they run: {command}")
