"""Finds who signs, for all commands, and the reservations of a customer."""

from __future__ import annotations

import os
from contextlib import suppress
from shlex import quote
from typing import Annotated

from typer import Option

from ...errors import InputError, NotFound, PermissionDenied, WorkloadManagerError, printable
from .._connecting import KEY_VARIABLE
from .._lazy import apps, drafts, rules
from .._session import Session

OWN_KEY = "Your key to sign with; by default WORKLOADMANAGER_KEY, that of your login, or your only key of a user."
OwnKey = Annotated[str, Option("--key", metavar="KEY", help=OWN_KEY)]


def find_signer(session: Session, key: str, user: str | int = "") -> drafts.Customer:
    """Return the signer, with the opened key: that of ``--key``, of the login, or the only local key of a user.

    ``user`` is the id or the name of the signer, if the command knows it. Then it chooses among the local keys.
    """
    if not key and os.environ.get(KEY_VARIABLE) == "":
        raise InputError(f"{KEY_VARIABLE} is empty; check that this job gets the secret, or unset the variable")
    if named := _name_user(session, key, user):
        tid = drafts.user_of(session.manager, named)
        return drafts.Customer(tid, session.key(key or _find_key(session, tid)))
    name = key or _find_only_key(session)
    return drafts.Customer(_find_holder(session, name), session.key(name))


def find_customer(session: Session, key: str, tid: int = 0) -> drafts.Customer:
    """Return the signer, who has to be the customer ``tid`` that a file or a reservation names; 0 if there is none."""
    if key and tid:
        customer = session.manager.phonebook.get(tid)
        if session.key_file(key).public_key != customer.pubkey:
            message = f"this is not the key of the customer, threebot {tid} ({customer.name})"
            raise PermissionDenied(message, path="--key")
    return find_signer(session, key, tid)


def find_reservation_id(session: Session, key: str, name: str, user: str = "") -> int:
    """Return the id of a reservation, given as that or by the signer's name for it. A live one wins over others."""
    name = name.strip()
    if name.removeprefix("+").isdecimal():
        return find_numeric_name(session, key, name, user) or int(name)
    tid = find_signer(session, key, user).tid
    ids = _list_ids(session, tid, name.lower()) or _list_ids(session, tid)  # an old name can have capitals
    if name.lower() not in ids:
        listed = f"; there is {', '.join(sorted(ids))}" if ids else ""
        message = f'{session.name_of(tid)} has no reservation "{printable(name)}"{listed}'
        raise refuse_missing_app(session, tid, name, message)
    return ids[name.lower()]


def refuse_missing_app(session: Session, tid: int, name: str, message: str) -> NotFound:
    """Return the error for a name that none of a customer's apps has. It says if a deleted one has left backups."""
    error = NotFound(message, next_step="reservation list")
    with suppress(WorkloadManagerError):  # the customer has never had one, or the server does not tell
        app = drafts.find_app(session.manager, tid, apps.AppName(name.lower()))
        if drafts.list_points(session.manager, app):
            command = session.command_line(f"restore {quote(app.status.name)}")
            error.add_note(f"That app is over, but has left backups. To bring it back: {command}")
    return error


def find_numeric_name(session: Session, key: str, text: str, user: str = "") -> int | None:
    """Return the id of the customer's app with a name such as ``7``, if any. This opens no key, as an id needs none."""
    for tid in _list_possible_signers(session, key, user):
        from ...drafts.backups import _app_names  # slow to load

        if named_id := _app_names.find_numeric_name(session.manager, tid, text):
            return named_id
    return None


def _list_possible_signers(session: Session, key: str, user: str) -> list[int]:
    """Return the users among whom `find_signer` chooses. What is wrong with their keys, it tells when one is needed."""
    with suppress(InputError, NotFound, PermissionDenied):
        if named := _name_user(session, key, user):
            return [drafts.user_of(session.manager, named)]
        if key or session.has_key_variable:
            public_keys = {session.key_file(key or KEY_VARIABLE).public_key}
        else:
            public_keys = set(_list_local_keys(session))
        if public_keys:
            return [holder.id for holder in session.manager.users_list(pubkeys=sorted(public_keys)).users]
    return []


def _name_user(session: Session, key: str, user: str | int) -> str:
    """Return the signer that a command names, or without ``--key``, the user of the login; else an empty text."""
    role, _, logged_in = (session.option("role") or "").partition(":")
    if not (key or user) and role == "user":
        return logged_in
    return str(user or "")


def _list_ids(session: Session, tid: int, name: str = "") -> dict[str, int]:
    """Return the ids of a customer's reservations that are not over, by their names; with a name, only its own."""
    reply = session.manager.reservation_list(customer_tid=tid, state=list(rules.OPEN), name=name, status=True)
    pairs = zip(reply.reservations, reply.statuses, strict=True)
    best_last = sorted(pairs, key=lambda pair: drafts.rank_namesake(*pair))
    return {status.name.lower(): reservation.id for reservation, status in best_last if status.name}


def find_customer_of(session: Session, key: str, reservation_id: int) -> drafts.Customer:
    """Return the customer of a reservation that is about to get a revision."""
    return find_customer(
        session, key, session.manager.reservation_revisions(reservation_id=reservation_id, current=True).customer_tid
    )


def _find_key(session: Session, tid: int) -> str:
    """Return the name of a user's key: that of the login, or else a local one."""
    user = session.manager.phonebook.get(tid)
    login = session.option("login") if session.server else None
    if login and session.key_file(login).public_key == user.pubkey:
        return login
    if session.has_key_variable and session.key_file(KEY_VARIABLE).public_key == user.pubkey:
        return KEY_VARIABLE
    if name := session.keyring().name_of(user.pubkey):
        return name
    raise NotFound(f"none of your keys is that of {user.name}", next_step="key import NAME FILE")


def _find_holder(session: Session, key: str) -> int:
    """Return the threebot id of the only user with a key."""
    public_key = session.key_file(key).public_key
    holders = [user.id for user in session.manager.users_list(pubkeys=[public_key]).users]
    if not holders and any(user.name == key for user in session.manager.phonebook.list()):
        message = f"this is not the key that the phonebook has of {key}; if that one is lost"
        if not session.may_act_as("operator"):
            raise NotFound(f"{message}, ask the operator to replace it")
        raise NotFound(f"{message}, replace it", next_step=f"user edit {quote(key)} --key {quote(key)}")
    if not holders:
        message = "no user in the phonebook has this key; name the signer with --tid, or add the user first"
        raise NotFound(message, next_step="user add NAME --key KEY")
    if len(holders) > 1:
        raise InputError(f"the users {', '.join(map(str, holders))} share this key; name the signer with --tid")
    return holders[0]


def _find_only_key(session: Session) -> str:
    """Return the name of the only local key that belongs to a user. Keys of nodes do not count."""
    if session.has_key_variable:
        return KEY_VARIABLE
    local = _list_local_keys(session)
    users = session.manager.users_list(pubkeys=list(local), limit=0 if local else 1).users  # a missing grid comes first
    held = {user.pubkey for user in users}
    names = {public_key: name for public_key, name in local.items() if public_key in held}
    if not names:
        raise NotFound("you have no key of a user yet", next_step="user add NAME")
    if len(names) > 1:
        raise InputError(f"is needed, as you have the keys of several users: {', '.join(names.values())}", path="--key")
    return next(iter(names.values()))


def _list_local_keys(session: Session) -> dict[str, str]:
    """Return the first name of each key on this computer, by its public key."""
    keyring = session.keyring()
    names = dict[str, str]()
    for name in keyring.names():
        with suppress(WorkloadManagerError):  # one bad file hides no other
            names.setdefault(keyring.get(name).public_key, name)
    return names
