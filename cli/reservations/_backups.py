"""What the commands share about backups: their options, the login at a store, and the lines about them."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from time import time
from typing import TYPE_CHECKING, Annotated

from typer import Option

from ...errors import InputError, WorkloadManagerError, printable
from .._lazy import drafts, rules, signing
from .._session import Session
from .._text import Style

if TYPE_CHECKING:
    from ...models.replies import ReservationWithStatus

OLD_KEY = "The key that you had when the backup was taken, if you have replaced it since."
OldKey = Annotated[str, Option("--old-key", metavar="KEY", help=OLD_KEY)]

_FLAGS = {
    "to": "--backup",
    "every": "--backup-every",
    "max_pause": "--max-pause",
    "keep": "--backup-keep",
    "memory": "--backup-memory",
    "image": "--backup-image",
}
_CERTIFICATE = "RESTIC_CACERT"
_MAX_CERTIFICATE = 32 * 1024


def read_choice(typed: Mapping[str, str], in_file: drafts.BackupSettings | None = None) -> drafts.BackupChoice:
    """Return what the flags ask for, which are ``typed`` by the names of the settings. They win over the file."""
    settings = in_file or drafts.BackupSettings()
    for name, text in typed.items():
        try:
            settings = settings.with_setting(name, text)
        except InputError as error:
            raise InputError(error.message, path=_FLAGS[name]) from error
    return drafts.BackupChoice(settings, os.environ, read_certificate() if settings.to else b"")


def read_certificate() -> bytes:
    """Return the certificate that restic's variable names; empty if it is not set."""
    name = os.environ.get(_CERTIFICATE, "")
    if not name:
        return b""
    try:
        with Path(name).open("rb") as file:
            content = file.read(_MAX_CERTIFICATE + 1)
    except OSError as error:
        raise InputError(f"{printable(name)} cannot be read: {error.strerror}", path=_CERTIFICATE) from error
    if len(content) > _MAX_CERTIFICATE or b"BEGIN CERTIFICATE" not in content:
        raise InputError(f"{printable(name)} is no PEM file of up to 32 KiB with a certificate", path=_CERTIFICATE)
    return content


def open_url(url: str, key: signing.Key) -> drafts.Repository:
    """Return the repository with a URL. Its password is derived from the key, unless restic's variable has one."""
    return drafts.read_repository_url(url, key, os.environ, read_certificate())


def list_keys(session: Session, customer: drafts.Customer, old_key: str) -> list[signing.Key]:
    """Return the keys that may open a customer's backups."""
    return [customer.key, session.key(old_key)] if old_key else [customer.key]


def say_last_backup(session: Session, reply: ReservationWithStatus) -> None:
    """Say how old the last backup of an app with backups is."""
    if reply.status.backup.repository:
        session.note(f"{rules.describe_last_backup(reply.status.backup, int(time()))}.", "")


def say_repositories(session: Session, reply: ReservationWithStatus) -> None:
    """Say what the deletion of a reservation means for backups."""
    reservation = reply.reservation
    if reply.status.backup.repository:
        session.note(f"Its backups stay, until: {session.command_line(f'backup delete {reservation.id}')}", "")
    if drafts.is_store(reservation, reply.status):
        for url in drafts.BackupStore(reservation, reply.status).repositories:
            session.note(f"The backups in {url} are deleted with this store.", Style.WARNING)


def hand_over_secrets(session: Session, tid: int, old_key: str, new_key: str) -> None:
    """Let a customer's new key read the secrets of her running apps. ``old_key`` is empty if this computer lacks it."""
    manager = session.manager
    for reservation, status in drafts.list_reservations(manager, tid).entries:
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
