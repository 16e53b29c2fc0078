"""Finds the customer's signing key: from ``--key``, from the login, or the only local key that belongs to a user."""

from __future__ import annotations

from contextlib import suppress
from typing import Annotated

from typer import Option

from ...errors import InputError, NotFound, PermissionDenied, WorkloadManagerError, printable
from .._entries import signer_of
from .._lazy import drafts, rules
from .._session import Session
from ._revision_signing import revisions_of

OWN_KEY = "Your key to sign with; by default that of your login, or your only key that belongs to a user."
OwnKey = Annotated[str, Option("--key", metavar="KEY", help=OWN_KEY)]


def customer_of(session: Session, key: str, tid: int = 0) -> drafts.Customer:
    """Return who signs. ``tid`` is the customer that a file or a reservation names; 0 if there is none."""
    manager = session.manager
    role, _, user = (session.option("role") or "").partition(":")
    login = session.option("login") if session.server and role == "user" else None
    if not (key or tid) and role == "user":
        tid = drafts.user_of(manager, user)
    if not tid:
        return drafts.Customer(*signer_of(session, key or _only_key(session), ""))
    customer = manager.phonebook.get(tid)
    is_login = login and session.key_file(login).public_key == customer.pubkey
    name = key or (login if is_login else session.keyring().name_of(customer.pubkey))
    if not name:
        raise NotFound(f"none of your keys is that of the customer, {customer.name}", next_step="key import NAME FILE")
    if session.key_file(name).public_key != customer.pubkey:
        raise PermissionDenied(f"this is not the key of the customer, threebot {tid} ({customer.name})", path="--key")
    return drafts.Customer(tid, session.key(name))


def find_reservation_id(session: Session, tid: int, name: str) -> int:
    """Return the id of a customer's reservation with some name. A live one wins over one that is being deleted."""
    ids = list_reservation_ids(session, tid)
    if name.lower() not in ids:
        listed = f"; there is {', '.join(sorted(ids))}" if ids else ""
        message = f'{session.name_of(tid)} has no reservation "{printable(name)}"{listed}'
        raise NotFound(message, next_step="reservation list")
    return ids[name.lower()]


def list_reservation_ids(session: Session, tid: int) -> dict[str, int]:
    """Return the ids of a customer's reservations that are not over, by their names."""
    reply = session.manager.reservation_list(customer_tid=tid, state=list(rules.OPEN), status=True)
    pairs = zip(reply.reservations, reply.statuses, strict=True)
    live_last = sorted(pairs, key=lambda pair: pair[0].next_action in rules.LIVE)
    return {status.name.lower(): reservation.id for reservation, status in live_last if status.name}


def open_reservation(session: Session, key: str, typed: str) -> tuple[drafts.Customer, drafts.Present]:
    """Return the customer of a reservation, given by its id or its name, and the base of its next revision."""
    typed = typed.strip()
    if typed.isdecimal():
        reservation_id = int(typed)
        customer = customer_of(session, key, revisions_of(session, reservation_id, current=True).customer_tid)
    else:
        customer = customer_of(session, key)
        reservation_id = find_reservation_id(session, customer.tid, typed)
    return customer, drafts.read_present(session.manager, reservation_id, customer)


def _only_key(session: Session) -> str:
    """Return the name of the only local key that belongs to a user. Keys of nodes do not count."""
    keyring = session.keyring()
    users = {user.pubkey for user in session.manager.phonebook.list()}
    names = dict[str, str]()
    for name in keyring.names():
        with suppress(WorkloadManagerError):  # one bad file hides no other
            if (public_key := keyring.get(name).public_key) in users:
                names.setdefault(public_key, name)
    if not names:
        raise NotFound("you have no key of a user yet", next_step="user add NAME")
    if len(names) > 1:
        raise InputError(f"is needed, as you have the keys of several users: {', '.join(names.values())}", path="--key")
    return next(iter(names.values()))
