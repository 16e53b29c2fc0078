"""What the commands share about backups: the line about the last one, and earlier keys."""

from __future__ import annotations

from time import time
from typing import TYPE_CHECKING, Annotated

from typer import Option

from ...errors import WorkloadManagerError
from .._lazy import drafts, rules
from .._session import Session
from .._text import Style

if TYPE_CHECKING:
    from ...models.replies import ReservationWithStatus

OLD_KEY = "The key that you had when the backup was taken, if you have replaced it since."
OldKey = Annotated[str, Option("--old-key", metavar="KEY", help=OLD_KEY)]


def say_last_backup(session: Session, reply: ReservationWithStatus) -> None:
    """Say how old the last backup of an app with backups is."""
    if reply.status.backup.repository:
        session.note(f"{rules.describe_last_backup(reply.status.backup, int(time()))}.", "")


def hand_over_secrets(session: Session, tid: int, old_key: str, new_key: str) -> None:
    """Let a customer's new key read the secrets of her running apps. ``old_key`` is empty if this computer lacks it."""
    manager = session.manager
    for reservation, status in drafts.CustomerReservations(manager, tid).entries:
        if not status.backup.workload_id or str(reservation.next_action) != "deploy":
            continue
        if not old_key:
            session.note(
                f"Only the old key opens the backups of {status.name}. up --backup begins new ones.", Style.WARNING
            )
            continue
        old = session.key(old_key)
        new = session.key(new_key)
        try:
            present = drafts.read_present(manager, reservation.id, drafts.Customer(tid, old))
            change = drafts.renew_copies(manager, present, old, new.public_key, int(time()))
            if change.text:
                change.sign(manager, drafts.Customer(tid, new))
                session.note(f"The new key opens the backups of {status.name}. Keep the old one for earlier versions.")
        except WorkloadManagerError as error:
            session.note(f"Only the old key opens the backups of {status.name}: {error.message}.", Style.WARNING)
