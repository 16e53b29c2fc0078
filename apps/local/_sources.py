"""What the customer's computer adds to an order: variables, local files, logins and the certificate of a repository."""

import os
from collections.abc import Mapping
from pathlib import Path

from ... import drafts, rules
from ...common.amounts import truth_in
from ...errors import InputError, printable
from ...signing import Key
from ._stored_logins import normalize_registry, stored_login

Logins = Mapping[str, tuple[str, str]]
"""The user name and the password by registry."""

_CHECK_IMAGES = "WORKLOADMANAGER_CHECK_IMAGES"
_CERTIFICATE = "RESTIC_CACERT"
_MAX_CERTIFICATE = 32 * 1024  # bytes
_BACKUP_FLAGS = {
    "to": "--backup",
    "every": "--backup-every",
    "max_pause": "--max-pause",
    "keep": "--backup-keep",
    "memory": "--backup-memory",
    "image": "--backup-image",
}


def asks_registries() -> bool:
    """Return whether this computer may ask registries about the images of a reservation."""
    return truth_in(os.environ.get(_CHECK_IMAGES, "")) is not False


def make_sources(
    folder: Path,
    variables: Mapping[str, str],
    requirements: drafts.Requirements | None = None,
    logins: Logins | None = None,
) -> drafts.Sources:
    """Return the local inputs for a file in a folder. ``logins`` are those that its node gets."""
    given = {normalize_registry(host): rules.RegistryLogin(*login) for host, login in (logins or {}).items()}
    return drafts.Sources(
        variables={name: value for name, value in variables.items() if not name.startswith("WORKLOADMANAGER_")},
        read_file=drafts.files_in(folder),
        logins=drafts.RegistryLogins(given, stored_login),
        asks_registries=asks_registries(),
        requirements=requirements or drafts.Requirements(),
    )


def read_backup_choice(
    typed: Mapping[str, str], variables: Mapping[str, str], in_file: drafts.BackupSettings | None = None
) -> drafts.BackupChoice:
    """Return the backups that a customer asks for. What is ``typed``, by the names of the settings, wins."""
    settings = in_file or drafts.BackupSettings()
    for name, text in typed.items():
        try:
            settings = settings.with_setting(name, text)
        except InputError as error:
            raise InputError(error.message, path=_BACKUP_FLAGS[name]) from error
    if not settings.to:
        return drafts.BackupChoice(settings, variables)
    return drafts.BackupChoice(settings, variables, _read_certificate(variables))


def open_repository(url: str, key: Key, variables: Mapping[str, str]) -> drafts.Repository:
    """Return the repository with a URL. Its password is derived from the key, unless restic's variable has one."""
    return drafts.read_repository_url(url, key, variables, _read_certificate(variables))


def _read_certificate(variables: Mapping[str, str]) -> bytes:
    """Return the certificate that restic's variable names; empty if it is not set."""
    name = variables.get(_CERTIFICATE, "")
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
