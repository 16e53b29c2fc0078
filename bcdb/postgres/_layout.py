"""Creates the tables of a store in a database.

Reservations have columns for searches, and their documents as bytes, since signatures are over exact bytes. Tables that
are read only by key use the keys of `_keys`. Strings are stored as UTF-8 bytes, so that no collation applies.
There are no triggers, sequences, foreign keys or JSON columns, which other engines lack.
"""

import psycopg
from psycopg import errors

from ...errors import InputError, NotFound
from ..tables._keys import STORE_ID
from ..tables._store_id import new_store_id
from ._connections import SCAN_TIMEOUT, DatabaseConnection, DatabaseConnections, translated

LAYOUT = 15  # the version of the tables
WRITER = f"writer_{LAYOUT}"
"""The table of servers. Its name changes with each layout, so that servers with an earlier one cannot write."""

LOCK_LAYOUT = "SELECT version FROM layout FOR UPDATE"

_TABLES = (
    "CREATE TABLE layout (version bigint PRIMARY KEY)",
    """CREATE TABLE reservation (
        id bigint PRIMARY KEY,
        state smallint NOT NULL,
        epoch bigint NOT NULL,
        customer_tid bigint NOT NULL,
        deadline bigint NOT NULL,
        record bytea NOT NULL)""",
    "CREATE INDEX reservation_state ON reservation (state ASC, id ASC)",
    "CREATE INDEX reservation_epoch ON reservation (epoch ASC, id ASC)",
    "CREATE INDEX reservation_customer ON reservation (customer_tid ASC, id ASC)",
    "CREATE INDEX reservation_deadline ON reservation (deadline ASC, id ASC) WHERE deadline > 0",
    """CREATE TABLE node_reservation (
        node_id bytea NOT NULL,
        reservation_id bigint NOT NULL,
        state smallint NOT NULL,
        PRIMARY KEY (node_id, reservation_id))""",
    # Of all reservations that a node ever had, few are in deploy or delete, where it has work.
    """CREATE INDEX node_work ON node_reservation (node_id ASC, reservation_id ASC, state ASC) WHERE state IN (3, 4)""",
    """CREATE INDEX node_rest ON node_reservation (node_id ASC, state ASC, reservation_id ASC)
        WHERE state NOT IN (3, 4)""",
    "CREATE TABLE pending (key bytea PRIMARY KEY, value bytea NOT NULL)",
    "CREATE TABLE history (key bytea PRIMARY KEY, value bytea NOT NULL)",
    "CREATE TABLE signature (key bytea PRIMARY KEY, value bytea NOT NULL)",
    "CREATE TABLE counter (key bytea PRIMARY KEY, value bytea NOT NULL)",
    "CREATE TABLE document (key bytea PRIMARY KEY, value bytea NOT NULL)",
    "CREATE TABLE document_value (key bytea PRIMARY KEY, value bytea NOT NULL)",
    f"CREATE TABLE {WRITER} (id bytea PRIMARY KEY, batch bigint NOT NULL)",
    f"INSERT INTO layout (version) VALUES ({LAYOUT})",
)

_FROM_2 = """
    DELETE FROM counter WHERE value = int8send(0);
    INSERT INTO counter (key, value)
        SELECT '\\xff00'::bytea || substr(int2send(state), 2), int8send(sum(number)::bigint) FROM tally GROUP BY state;
    DROP TABLE tally;
    CREATE TABLE queue (key bytea PRIMARY KEY, value bytea NOT NULL);
    INSERT INTO queue (key, value)
        SELECT substr(int2send(length(node_id)::smallint), 2) || node_id || int8send(reservation_id)
            || int8send(workload_id), ''::bytea FROM pending;
    DROP TABLE pending;
    ALTER TABLE queue RENAME TO pending;"""
"""Layout 2 had a table for the numbers of reservations in each state, columns for queues, and counters that are 0."""

_UPGRADES = {2: _FROM_2, 3: "", 4: "", 5: "", 6: "", 7: "", 8: "", 9: "", 10: "", 11: "", 12: "", 13: "", 14: ""}
"""The migration from each earlier layout. From 3 on, the tables are the same, but hold less."""

_HAS_LAYOUT = """
    SELECT count(*) FROM information_schema.tables
    WHERE table_schema = current_schema() AND table_name = 'layout'"""


def prepare(connections: DatabaseConnections, *, upgrade: bool = False) -> int:
    """Create missing tables, and return the layout before, 0 for none. Raises `InputError` for any other layout.

    With ``upgrade``, tables of an earlier layout are converted. It waits while another server rewrites the whole store.
    """
    try:
        with connections.open(SCAN_TIMEOUT) as connection:
            before = find_layout(connection, LOCK_LAYOUT) or _create(connection)
            if before in _UPGRADES and upgrade:
                connection.execute(
                    f"BEGIN ISOLATION LEVEL READ COMMITTED; ALTER TABLE writer_{before} RENAME TO {WRITER};"
                    f"{_UPGRADES[before]} UPDATE layout SET version = {LAYOUT}; COMMIT"
                )
                return before
    except psycopg.Error as error:
        raise translated(error) from error
    if before not in (0, LAYOUT):
        then = "install a newer one" if before > LAYOUT else "stop its servers, and upgrade it"
        message = f"the store has layout {before}; this version reads layout {LAYOUT}; {then}"
        raise InputError(message, next_step="bcdb upgrade" if before < LAYOUT else "")
    return before


def require_tables(url: str) -> None:
    """Raise `NotFound` if a database has no store."""
    try:
        with DatabaseConnections(url).open(SCAN_TIMEOUT) as connection:
            layout = find_layout(connection)
    except psycopg.Error as error:
        raise translated(error) from error
    if not layout:
        raise NotFound("the database has no store yet; check its address, or create one", next_step="bcdb upgrade")


def _create(connection: DatabaseConnection) -> int:
    """Create the tables, and return 0; or the layout, if another server has just created them."""
    values = ", ".join(f"decode('{value.hex()}', 'hex')" for value in (STORE_ID, new_store_id()))
    try:
        connection.execute("; ".join(("BEGIN", *_TABLES, f"INSERT INTO counter VALUES ({values})", "COMMIT")))
    except (errors.UniqueViolation, errors.DuplicateTable, errors.DuplicateObject) as error:
        connection.rollback()
        if layout := find_layout(connection, LOCK_LAYOUT):
            return layout
        reason = str(error).partition("\n")[0]
        raise InputError(f"the database has tables of another program: {reason}; name an empty one") from error
    return 0


def find_layout(connection: DatabaseConnection, statement: str = "SELECT version FROM layout") -> int:
    """Return the layout of the existing tables; 0 if there are none."""
    has_layout = connection.execute(_HAS_LAYOUT).fetchall()[0][0]
    return int(connection.execute(statement).fetchall()[0][0]) if has_layout else 0
