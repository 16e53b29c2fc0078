"""Connects a command to its server, with a key or with a secret."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from typing import NamedTuple

from ..errors import InputError, PermissionDenied
from ._lazy import address, client, signing

KEY_VARIABLE = "WORKLOADMANAGER_KEY"
"""The variable with the content of a key file, as in CI. It is also the name of that key."""
CONNECT_TIMEOUT = 10  # seconds


class LoginOptions(NamedTuple):
    """The command-line options that say which server a command connects to, and with which role and key."""

    server: str
    role: str | None
    key_name: str | None
    open_key: Callable[[str], signing.Key]

    def connect(self, *, key_flag: str) -> client.Client:
        """Return a client, which logs in at its first call. ``key_flag`` is the command's option for a key."""
        named = address.parse_address(self.server, path="--connect")
        if self.key_name and not (self.role or named.role):
            if self.key_name == KEY_VARIABLE:
                raise InputError(f"{KEY_VARIABLE} does not name its owner; set WORKLOADMANAGER_ROLE to user:NAME")
            raise InputError("name the owner of the key: operator, node:NODE_ID or user:TID", path="--role")
        key = self.open_key(self.key_name) if self.key_name else None
        secret = None
        if key is None and not named.secret:
            secret = os.environ.get("WORKLOADMANAGER_SECRET") or None
            if self.role and not secret:
                secret = _ask_for_secret(self.role, key_flag)
        return client.connect(self.server, secret=secret, role=self.role, key=key, connect_timeout=CONNECT_TIMEOUT)


def try_guessed_role(connected: client.Client) -> None:
    """Log in with a role that only the name of a key suggests, and say what to do if it is wrong."""
    try:
        _ = connected.role
    except PermissionDenied as error:
        error.add_note("If the key has another name than its user, set WORKLOADMANAGER_ROLE to user:NAME.")
        raise


def _ask_for_secret(role: str, key_flag: str) -> str:
    """Ask the operator at a terminal for her secret. Tell others how to give theirs, or a key."""
    from ._key_files import ask_secret  # slow to load

    asks = role == "operator" and sys.stdin.isatty() and sys.stderr.isatty()
    if asks and (secret := ask_secret("The operator's secret: ", "WORKLOADMANAGER_SECRET").strip(' "')):
        return secret
    raise InputError(f"to log in as {role}, set WORKLOADMANAGER_SECRET to its secret, or name its key with {key_flag}")
