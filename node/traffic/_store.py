"""The file ``traffic`` in the node's folder: the bytes and the destinations of each app, by day.

It is a SQLite database, so that ``node traffic`` can read it while the node runs.
"""

import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from ...common.words import DAY
from ...errors import Unavailable
from ...rules.hosting._traffic import TRAFFIC_DAYS
from ..network._destinations import Flow
from ..network._namespace import TrafficCounters
from ..trust._store import ReservationIdentity

TRAFFIC_FILE = "traffic"
RETENTION = TRAFFIC_DAYS * DAY

_MAX_DESTINATIONS = 20_000  # of one app on one day
_TABLES = """
CREATE TABLE IF NOT EXISTS app_day (
    id INTEGER PRIMARY KEY, reservation_id INTEGER, tid INTEGER, created INTEGER, day INTEGER, name TEXT, last INTEGER,
    sent INTEGER DEFAULT 0, received INTEGER DEFAULT 0, tunnel_sent INTEGER DEFAULT 0,
    tunnel_received INTEGER DEFAULT 0, destinations INTEGER DEFAULT 0, is_complete INTEGER DEFAULT 1,
    UNIQUE (reservation_id, tid, created, day)
);
CREATE TABLE IF NOT EXISTS destination (
    app_day INTEGER, service TEXT, address TEXT, protocol INTEGER, port INTEGER,
    packets INTEGER, sent INTEGER, first INTEGER, last INTEGER, PRIMARY KEY (app_day, service, address, protocol, port)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS by_age ON destination (last);
CREATE TABLE IF NOT EXISTS counters (
    network TEXT PRIMARY KEY, boot_id TEXT, sent INTEGER, received INTEGER, tunnel_sent INTEGER, tunnel_received INTEGER
);
"""


@contextmanager
def open_traffic(folder: Path) -> Iterator[sqlite3.Connection]:
    """Open the database for one transaction. Raise `Unavailable` if the file fails."""
    path = folder / TRAFFIC_FILE
    try:
        if not path.exists():  # closing a descriptor would release the locks of this process
            os.close(os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600))
        with closing(sqlite3.connect(path)) as database, database:
            database.executescript(f"PRAGMA secure_delete = ON; BEGIN; {_TABLES}")
            yield database
    except (sqlite3.Error, OSError) as error:
        raise Unavailable(f"the traffic in {path} cannot be used: {error}") from error


def ensure_day(database: sqlite3.Connection, origin: ReservationIdentity, name: str, now: int) -> int:
    """Return the id of an app's row for today."""
    statement = """INSERT INTO app_day (reservation_id, tid, created, day, name, last) VALUES (?, ?, ?, ?, ?, ?)
        ON CONFLICT DO UPDATE SET last = max(last, excluded.last) RETURNING id"""
    return int(database.execute(statement, (*origin, now // DAY, name, now)).fetchone()[0])


def add_bytes(database: sqlite3.Connection, day_id: int, added: TrafficCounters) -> None:
    statement = """UPDATE app_day SET sent = sent + ?, received = received + ?, tunnel_sent = tunnel_sent + ?,
        tunnel_received = tunnel_received + ? WHERE id = ?"""
    database.execute(statement, (*added, day_id))


def add_flow(database: sqlite3.Connection, day_id: int, service: str, flow: Flow, now: int) -> None:
    """Add to a destination. If it is new and the day has too many, mark the day as incomplete instead."""
    values = (day_id, service, flow.address, flow.protocol, flow.port, flow.packets, flow.sent, now - flow.age)
    update = """UPDATE destination SET packets = packets + ?6, sent = sent + ?7, last = max(last, ?8)
        WHERE (app_day, service, address, protocol, port) = (?1, ?2, ?3, ?4, ?5)"""
    if database.execute(update, values).rowcount:
        return
    count = "UPDATE app_day SET destinations = destinations + 1 WHERE id = ? AND destinations < ?"
    if database.execute(count, (day_id, _MAX_DESTINATIONS)).rowcount:
        database.execute("INSERT INTO destination VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?8)", values)
    else:
        mark_incomplete(database, day_id)


def mark_incomplete(database: sqlite3.Connection, day_id: int) -> None:
    database.execute("UPDATE app_day SET is_complete = 0 WHERE id = ?", (day_id,))


def advance_counters(
    database: sqlite3.Connection, network: str, boot_id: str, counters: TrafficCounters
) -> TrafficCounters:
    """Store the counters of a network, and return by how much they have grown."""
    statement = "SELECT sent, received, tunnel_sent, tunnel_received FROM counters WHERE network = ? AND boot_id = ?"
    earlier = database.execute(statement, (network, boot_id)).fetchone() or TrafficCounters()
    database.execute("REPLACE INTO counters VALUES (?, ?, ?, ?, ?, ?)", (network, boot_id, *counters))
    # A counter that has fallen is that of a new interface.
    return TrafficCounters(*(new - old if new >= old else new for old, new in zip(earlier, counters, strict=True)))


def forget_counters(database: sqlite3.Connection, network: str) -> None:
    database.execute("DELETE FROM counters WHERE network = ?", (network,))


def erase_old(database: sqlite3.Connection, now: int) -> None:
    database.execute("DELETE FROM destination WHERE last < ?", (now - RETENTION,))
    database.execute("DELETE FROM app_day WHERE last < ?", (now - RETENTION,))
