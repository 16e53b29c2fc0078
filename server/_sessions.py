"""Keeps the sessions of people in the store, so that a restart logs nobody out.

Each role has one list, with only digests of its tokens. Nodes have none, as they log in again by themselves.
"""

from collections.abc import Callable
from secrets import token_bytes
from typing import NamedTuple

import msgspec

from ..bcdb import Store, Transaction
from ..bcdb.tables._records import SERVER_KEYS, SESSIONS

_MAX_OF_ROLE = 16  # older ones last only until the next restart


class StoredSession(NamedTuple):
    """A login session as it is kept in the database, so that it survives a restart of the server."""

    digest: bytes  # of its token
    role: str
    until: int  # in Unix time
    key: bytes  # the public key that logged in; empty for a secret
    proof: bytes  # a digest of that secret, which only the token can check


_decode = msgspec.msgpack.Decoder(list[StoredSession]).decode


def read_sessions(store: Store, now: int) -> list[StoredSession]:
    """Return the sessions that have not expired."""
    with store.read() as reader:
        return [session for _, body in reader.documents(SESSIONS) for session in _decode(body) if session.until > now]


def add_session(store: Store, session: StoredSession, now: int) -> None:
    """Store a session, and drop the expired ones of its role."""
    _change(store, session.role, lambda stored: [*(old for old in stored if old.until > now), session][-_MAX_OF_ROLE:])


def remove_session(store: Store, role: str, digest: bytes) -> None:
    """Remove a session, if it is stored."""
    _change(store, role, lambda stored: [session for session in stored if session.digest != digest])


def _change(store: Store, role: str, edit: Callable[[list[StoredSession]], list[StoredSession]]) -> None:
    def write(transaction: Transaction) -> None:
        body = transaction.document(SESSIONS, role)
        if sessions := edit(_decode(body) if body else []):
            transaction.put_document(SESSIONS, role, msgspec.msgpack.encode(sessions))
        elif body:
            transaction.delete_document(SESSIONS, role)

    store.write(write)


def provide_form_key(store: Store) -> bytes:
    """Return the key that encrypts what was typed into a form, between two pages. The first call makes it."""

    def provide(transaction: Transaction) -> bytes:
        if (key := transaction.document(SERVER_KEYS, "forms")) is None:
            transaction.put_document(SERVER_KEYS, "forms", key := token_bytes(32))
        return key

    with store.read() as reader:
        stored = reader.document(SERVER_KEYS, "forms")
    return stored or store.write(provide)
