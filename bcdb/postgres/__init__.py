"""The store on PostgreSQL, which many servers can share (``docs/postgres.md``).

Start with `_store`. `_layout` has the tables, and `_transaction` commits each change exactly once.
"""

from ._connections import DatabaseConnections
from ._layout import LAYOUT, prepare, require_tables
from ._reader import PostgresReader
from ._store import PostgresStore, examining, open_postgres

__all__ = [
    "LAYOUT",
    "DatabaseConnections",
    "PostgresReader",
    "PostgresStore",
    "examining",
    "open_postgres",
    "prepare",
    "require_tables",
]
