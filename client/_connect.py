"""Connects to a server."""

from __future__ import annotations

import re
import threading
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from ..common.address import parse_address
from ..common.extras import require_library
from ..common.words import brief, shown
from ..errors import InputError
from ..signing import Key

if TYPE_CHECKING:
    from ._client import Client

_ROLE = re.compile(r"operator|node:\S(.*\S)?|user:([1-9][0-9]*|(?=.*\D)\S(.*\S)?)")


def connect(
    address: str,
    *,
    secret: str | None = None,
    role: str | None = None,
    key: Key | None = None,
    timeout: float = 60.0,
    attempts: int = 5,
    certificate_authority: str | Path | None = None,
    connect_timeout: float | None = None,
) -> Client:
    """Return a client of a workload manager in another process or on another machine.

    It connects at the first call, so a program can start before its server.

    Arguments:
        address: ``tcp://host:8901``, ``tls://host:8901`` or ``unix:///run/workloadmanager.sock``; it can include the
            secret, as ``tcp://SECRET@host:8901``.
        secret: logs in with a secret.
        role: the role to log in as: ``operator``, ``node:<node id>`` or ``user:<threebot id>``; needed with a key.
        key: logs in by signing a challenge, so that no secret is shared.
        timeout: the maximum seconds for a call, with all attempts.
        attempts: the maximum number of attempts.
        certificate_authority: the file of the certificates that the server's is verified with over ``tls://``;
            the system's by default.
        connect_timeout: a call fails at once if the client's first connection takes more seconds than this.
    """
    _check_seconds(timeout, "timeout")
    if connect_timeout is not None:
        _check_seconds(connect_timeout, "connect_timeout")
    if type(attempts) is not int or attempts < 1:
        raise InputError(f"must be a whole number from 1, not {shown(attempts)}", path="attempts")
    where = parse_address(address, path="address")
    if where.scheme != "unix" and not where.port:
        raise InputError("port 0 is not a port that a server listens on; give the actual port", path="address")
    if secret and where.secret:
        raise InputError("the address already has a secret; give only one of them", path="secret")
    where = replace(where, secret=secret or where.secret, role=role or where.role)
    _check_login(where.secret, where.role, key)
    authority = None if certificate_authority is None else Path(certificate_authority)
    if authority is not None and where.scheme != "tls":
        raise InputError("only tls:// addresses use certificates", path="certificate_authority")
    if authority is not None and not authority.is_file():
        raise InputError(f"there is no file {brief(str(authority))}", path="certificate_authority")
    require_library("a client", "redis")
    from ._client import Client
    from ._connections import ConnectionOptions

    return Client(ConnectionOptions(where, key, authority, connect_timeout), timeout=timeout, attempts=attempts)


def _check_seconds(seconds: float, name: str) -> None:
    if type(seconds) not in (int, float) or not 0 < seconds <= threading.TIMEOUT_MAX:
        raise InputError(f"must be a number of seconds above 0, not {shown(seconds)}", path=name)


def _check_login(secret: str, role: str, key: Key | None) -> None:
    if isinstance(key, str | bytes):  # an object that signs elsewhere, as in a TPM, is fine
        raise InputError("give a signing.Key, as signing.Key.from_hex(text) returns it", path="key")
    if key is not None and secret:
        raise InputError("log in with the secret or with the key, not with both", path="key")
    if key is not None and not role:
        raise InputError("say whose key it is: role='node:<node id>', 'user:<threebot id>' or 'operator'", path="role")
    if role and key is None and not secret:
        raise InputError(f"to log in as {role}, give its secret or its key", path="role")
    if role and not _ROLE.fullmatch(role):
        raise InputError(f"must be operator, node:<node id> or user:<threebot id>, not {shown(role)}", path="role")
