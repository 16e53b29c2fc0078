"""Reads an order file with its local inputs: environment variables, files, registry logins and the customer's key."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from time import time

from ...errors import InputError, NotFound, PermissionDenied, WorkloadManagerError
from .._files import STANDARD, read_text
from .._lazy import apps, drafts, signing
from .._session import Session
from ._access import access_folder_problem
from ._registries import given_logins


def read_order(
    session: Session,
    file: str,
    key: signing.Key | None,
    node: str,
    logins: Sequence[str],
    *,
    access: str | None,
    gateway: str = "",
) -> drafts.FileOrder:
    """Read an order file, which ``key`` will sign. ``access`` is the value of ``--access``; None for --no-access."""
    text = read_text(file)
    is_stdin = file == STANDARD
    if access and not os.access(Path(access).parent, os.W_OK):
        raise InputError(f"{Path(access).parent} is no folder that you can write to", path="--access")
    requirements = drafts.Requirements(
        nodes=[node] if node else [],
        gateway=gateway,
        network="network" if is_stdin else Path(file).stem,
        with_access=access is not None,
    )
    sources = replace(
        apps.make_sources(Path() if is_stdin else Path(file).parent, os.environ, requirements, given_logins(logins)),
        customer=lambda: _own_tid(session, key),
    )
    order = drafts.FileOrder(session.manager, text, "stdin" if is_stdin else file, int(time()), sources)
    if node and not order.gets_node:
        raise InputError("is for workloads without a node_id, and the file has none", path="--node")
    if access and not order.gets_network:
        raise InputError("is for a network that is made now, and the file needs none or has its own", path="--access")
    if (logins or gateway) and order.is_signed:
        option = "--gateway" if gateway else "--registry-login"
        raise InputError("cannot be added to a file with json, the text that is signed", path=option)
    if order.gets_network and access == "" and (problem := access_folder_problem(session)):
        message = f"the key of your computer in the network cannot be kept: {problem}"
        raise InputError(f"{message}; name a file with --access, or give --no-access")
    if key is not None:
        _refuse_other_key(session, order.customer_tid, key.public_key)
        order.unsign()
    return order


def _own_tid(session: Session, key: signing.Key | None) -> int:
    """Return the only user with the key, or else the one who is logged in; 0 for nobody."""
    role, _, name = (session.option("role") or "").partition(":")
    with suppress(WorkloadManagerError):  # the registration asks for the customer
        holders = [user.id for user in session.manager.users_list(pubkeys=[key.public_key]).users] if key else []
        if len(holders) == 1:
            return holders[0]
        if role == "user":
            return drafts.user_of(session.manager, name)
    return 0


def _refuse_other_key(session: Session, tid: object, public_key: str) -> None:
    """Refuse a key that is not the customer's, before anything is registered."""
    with suppress(NotFound):  # which the registration reports
        if isinstance(tid, int) and (customer := session.manager.phonebook.get(tid)).pubkey != public_key:
            message = f"this is not the key of the customer, threebot {tid} ({customer.name}); nothing is registered"
            raise PermissionDenied(message, path="--sign-with")
