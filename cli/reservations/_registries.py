"""The option ``--registry-login``, which gives a node the login at an image registry."""

from __future__ import annotations

import os
from collections.abc import Iterable
from typing import Annotated

from typer import Option

from ...errors import InputError, printable
from .._lazy import apps, rules

PASSWORD = "WORKLOADMANAGER_REGISTRY_PASSWORD"  # noqa: S105 - the name of a variable
LOGIN = """Send a login for the images at this registry to their node: that of podman or docker, or with USER@ one whose
password is read from WORKLOADMANAGER_REGISTRY_PASSWORD or the terminal; can be repeated."""
RegistryLogins = Annotated[list[str] | None, Option(metavar="[USER@]REGISTRY", help=LOGIN)]


def given_logins(texts: Iterable[str]) -> dict[str, tuple[str, str]]:
    """Return the logins of ``--registry-login [USER@]REGISTRY`` by registry."""
    logins = {}
    option = "--registry-login"
    for text in texts:
        user, _, typed = text.rpartition("@")
        registry = apps.normalize_registry(typed)
        if ":" in user:
            raise InputError(f"takes no password, as others could see it; type it, or set {PASSWORD}", path=option)
        if not (rules.is_registry(registry) and rules.registry_of(f"{registry}/image") == registry):
            raise InputError("must end in a registry; examples: ghcr.io, alice@docker.io", path=option)
        login = rules.RegistryLogin(user, _password(user, registry)) if user else apps.stored_login(f"{registry}/image")
        if login is None:
            raise InputError(f"podman and docker have no login at {registry}; give USER@{registry}", path=option)
        logins[registry] = (login.username, login.password)
    return logins


def _password(user: str, registry: str) -> str:
    from .._key_files import ask_secret  # slow to load

    password = os.environ.get(PASSWORD) or ask_secret(f"The password of {printable(user)} at {registry}: ", PASSWORD)
    if not password or not f"{user}{password}".isprintable():
        raise InputError("its password is empty, or has a character that cannot be typed", path="--registry-login")
    return password
