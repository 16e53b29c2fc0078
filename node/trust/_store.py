"""The file ``trust`` in the node's folder: pinned keys of customers, and their verified texts.

It is a SQLite database, so that ``node trust`` can change it while the node runs.
"""

import os
import sqlite3
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from ...errors import Unavailable

TRUST_FILE = "trust"

_TABLES = """
CREATE TABLE IF NOT EXISTS customer (
    tid INTEGER PRIMARY KEY, key TEXT DEFAULT '', counter INTEGER DEFAULT 0,
    name TEXT DEFAULT '', offered TEXT DEFAULT ''
);
CREATE TABLE IF NOT EXISTS reservation (
    id INTEGER, tid INTEGER, created INTEGER, number INTEGER, signature TEXT, digest TEXT,
    issued INTEGER, since INTEGER, json TEXT, PRIMARY KEY (id, tid, created)
);
CREATE INDEX IF NOT EXISTS unverified ON reservation (tid) WHERE digest = '';
CREATE INDEX IF NOT EXISTS with_text ON reservation (id) WHERE json <> '';
CREATE TABLE IF NOT EXISTS first_text (
    id INTEGER, tid INTEGER, created INTEGER, json TEXT, PRIMARY KEY (id, tid, created)
);
CREATE TABLE IF NOT EXISTS signature (signature TEXT PRIMARY KEY, id INTEGER, tid INTEGER, created INTEGER);
CREATE TABLE IF NOT EXISTS workload (gwid TEXT PRIMARY KEY, id INTEGER, tid INTEGER, created INTEGER);
CREATE TABLE IF NOT EXISTS sealed (digest TEXT PRIMARY KEY, tid INTEGER);
CREATE TABLE IF NOT EXISTS version (gwid TEXT, since INTEGER, signature TEXT, PRIMARY KEY (gwid, since));
CREATE TABLE IF NOT EXISTS version_text (signature TEXT PRIMARY KEY, number INTEGER, json TEXT);
"""
_TEXT = "SELECT number, signature, digest, issued, since, json FROM reservation"


class ReservationIdentity(NamedTuple):
    """Identifies a reservation on a node by id, customer and creation time, as a restored server can reuse ids."""

    reservation_id: int
    tid: int
    created: int


class SignedText(NamedTuple):
    """A node's stored copy of the JSON that a customer has signed for a reservation, with the signature."""

    number: int
    signature: str
    digest: str = ""  # empty if the node has only seen the signature, at an older server or before its upgrade
    issued: int = 0
    since: int = 0  # when it took effect, as the server says
    json: str = ""  # empty once the node has no workload of it


class PinnedKey(NamedTuple):
    """The public key that a node has pinned for a customer, to verify orders without trusting the server."""

    tid: int
    key: str = ""  # hex; empty before the first verified workload
    counter: int = 0  # of the signed rotation to this key
    name: str = ""  # as the server says
    offered: str = ""  # the key in the phonebook, if the node has refused it


class TrustStore:
    """A node's SQLite database of customers' pinned public keys and the reservations that they have signed.

    The node's database of pinned keys and signed texts. Use it inside `transaction`, from one thread at a time.
    """

    def __init__(self, folder: Path) -> None:
        self._path = folder / TRUST_FILE
        with self._errors():
            os.close(os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600))
            self._database = sqlite3.connect(self._path, check_same_thread=False)
            try:
                self._database.executescript(f"PRAGMA secure_delete = ON; BEGIN; {_TABLES} COMMIT;")
            except sqlite3.Error:
                self.close()
                raise

    def close(self) -> None:
        self._database.close()

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Commit the changes of a ``with`` block atomically and durably. Raise `Unavailable` if the file fails."""
        with self._errors(), self._database:
            yield

    def is_new(self) -> bool:
        return self._row("SELECT 1 FROM reservation") is None

    def customer(self, tid: int) -> PinnedKey:
        return PinnedKey(*self._row("SELECT * FROM customer WHERE tid = ?", tid) or (tid,))

    def customers(self) -> list[PinnedKey]:
        return [PinnedKey(*row) for row in self._database.execute("SELECT * FROM customer ORDER BY tid")]

    def pin(self, tid: int, key: str, counter: int = 0) -> None:
        statement = "INSERT INTO customer (tid, key, counter) VALUES (?1, ?2, ?3) ON CONFLICT (tid) DO UPDATE"
        self._database.execute(f"{statement} SET key = ?2, counter = ?3, offered = ''", (tid, key, counter))

    def note_offer(self, tid: int, name: str, key: str) -> None:
        """Record a customer's name, and the refused key if there is one, for ``node trust``."""
        statement = "INSERT INTO customer (tid, name, offered) VALUES (?1, ?2, ?3) ON CONFLICT (tid) DO UPDATE"
        self._database.execute(f"{statement} SET name = ?2, offered = ?3", (tid, name, key))

    def text(self, origin: ReservationIdentity) -> SignedText | None:
        row = self._row(f"{_TEXT} WHERE id = ? AND tid = ? AND created = ?", *origin)
        return None if row is None else SignedText(*row)

    def last_text_with_id(self, origin: ReservationIdentity) -> SignedText | None:
        """Return the latest text of the same customer under the same id, whenever that reservation was registered."""
        row = self._row(f"{_TEXT} WHERE id = ? AND tid = ? ORDER BY issued DESC, number DESC", *origin[:2])
        return None if row is None else SignedText(*row)

    def unverified(self, tid: int) -> list[tuple[int, str]]:
        """Return the id and the signature of each reservation of a customer that ran without being verified."""
        statement = "SELECT id, signature FROM reservation WHERE tid = ? AND digest = '' AND signature <> ''"
        return self._database.execute(f"{statement} ORDER BY rowid", (tid,)).fetchall()

    def keep_text(self, origin: ReservationIdentity, text: SignedText) -> None:
        self._database.execute("REPLACE INTO reservation VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)", (*origin, *text))
        self._database.execute("INSERT OR IGNORE INTO signature VALUES (?, ?, ?, ?)", (text.signature, *origin))

    def first_json(self, origin: ReservationIdentity) -> str:
        """Return the text with which a changed reservation was registered; empty if it was not kept."""
        row = self._row("SELECT json FROM first_text WHERE id = ? AND tid = ? AND created = ?", *origin)
        return "" if row is None else str(row[0])

    def keep_first_json(self, origin: ReservationIdentity, json: str) -> None:
        self._database.execute("REPLACE INTO first_text VALUES (?, ?, ?, ?)", (*origin, json))

    def origin_of_signature(self, signature: str) -> ReservationIdentity | None:
        row = self._row("SELECT id, tid, created FROM signature WHERE signature = ?", signature)
        return None if row is None else ReservationIdentity(*row)

    def origin_of_workload(self, gwid: str) -> ReservationIdentity | None:
        row = self._row("SELECT id, tid, created FROM workload WHERE gwid = ?", gwid)
        return None if row is None else ReservationIdentity(*row)

    def keep_workload(self, gwid: str, origin: ReservationIdentity) -> None:
        if self.origin_of_workload(gwid) != origin:
            self._database.execute("REPLACE INTO workload VALUES (?, ?, ?, ?)", (gwid, *origin))

    def text_of_version(self, gwid: str, since: int) -> SignedText | None:
        """Return the latest text that has a version of a container."""
        statement = "SELECT number, signature, json FROM version JOIN version_text USING (signature)"
        row = self._row(f"{statement} WHERE gwid = ? AND since = ?", gwid, since)
        return None if row is None else SignedText(row[0], row[1], json=row[2])

    def keep_version(self, gwid: str, since: int, text: SignedText) -> None:
        row = (gwid, since, text.signature)
        if self._row("SELECT 1 FROM version WHERE gwid = ? AND since = ? AND signature = ?", *row):
            return
        self._database.execute("REPLACE INTO version VALUES (?, ?, ?)", row)
        statement = "INSERT OR IGNORE INTO version_text VALUES (?, ?, ?)"
        self._database.execute(statement, (text.signature, text.number, text.json))

    def forget_versions(self, gwid: str, but: Collection[int] = ()) -> None:
        """Forget the versions of a container, and erase the texts that no version needs."""
        rows = self._database.execute("SELECT since FROM version WHERE gwid = ?", (gwid,))
        unused = [(gwid, since) for (since,) in rows if since not in but]
        self._database.executemany("DELETE FROM version WHERE gwid = ? AND since = ?", unused)
        self._database.execute("DELETE FROM version_text WHERE signature NOT IN (SELECT signature FROM version)")

    def forget_workload(self, gwid: str) -> None:
        """Forget a workload, and erase the texts that no workload needs, as they contain environment variables."""
        self._database.execute("DELETE FROM workload WHERE gwid = ?", (gwid,))
        self.forget_versions(gwid)
        needed = "SELECT id, tid, created FROM workload"
        self._database.execute(f"DELETE FROM first_text WHERE (id, tid, created) NOT IN ({needed})")  # noqa: S608 - no input
        self._database.execute(
            f"UPDATE reservation SET json = '' WHERE json <> '' AND (id, tid, created) NOT IN ({needed})"  # noqa: S608 - no input
        )

    def claim_sealed(self, digests: Iterable[str], tid: int) -> None:
        """Record a customer as the owner of sealed values, unless they already have one."""
        self._database.executemany("INSERT OR IGNORE INTO sealed VALUES (?, ?)", [(each, tid) for each in digests])

    def owner_of_sealed(self, digest: str) -> int | None:
        row = self._row("SELECT tid FROM sealed WHERE digest = ?", digest)
        return None if row is None else int(row[0])

    def _row(self, statement: str, *parameters: object) -> Any:  # noqa: ANN401 - the columns of the statement
        return self._database.execute(f"{statement} LIMIT 1", parameters).fetchone()

    @contextmanager
    def _errors(self) -> Iterator[None]:
        try:
            yield
        except (sqlite3.Error, OSError) as error:
            reason = getattr(error, "strerror", "") or error
            raise Unavailable(f"the keys of customers in {self._path} cannot be used: {reason}") from error
