"""`open_store`, which chooses the backend by the path, and the LMDB backend."""

from contextlib import AbstractContextManager
from importlib import import_module
from pathlib import Path
from types import ModuleType

from ..errors import InputError
from ._files import MEMORY, is_database, require_folder
from ._lmdb import LmdbTables, LmdbView
from ._lmdb_open import LAYOUT, MAP_SIZE, open_directory, open_memory
from ._store import Store
from .tables._records import StoreSize
from .tables._view import View
from .tables._writer import WAITING


class LmdbStore(Store):
    """The server's database of reservations on LMDB, either on disk or in memory."""

    layout = LAYOUT

    def __init__(self, tables: LmdbTables, waiting: int) -> None:
        self._tables = tables
        self._on_disk = None if tables.location == MEMORY else tables
        self._start_writer(tables, waiting)

    def changes_elsewhere(self) -> int:
        self._refuse_unusable()
        return self._tables.changes_elsewhere()

    def _view(self) -> LmdbView:
        self._refuse_unusable()
        return LmdbView(self._tables)

    def _writable_view(self) -> AbstractContextManager[LmdbView]:
        return self._tables.writing()

    def _size(self, view: View) -> StoreSize:  # noqa: ARG002 - the file has its size
        return self._tables.size()


def open_store(
    path: str | Path, *, map_size: int = MAP_SIZE, waiting: int = WAITING, allow_read_only: bool = False
) -> Store:
    """Open a store, or make a new one.

    Arguments:
        path: a directory, which is created if missing; ``postgresql://…`` for a database, whose tables are created if
            missing; ``:memory:`` for a temporary store.
        map_size: the maximum size of a store on disk in bytes; it uses only address space.
        waiting: the maximum number of waiting changes; more are refused with `Overloaded`.
        allow_read_only: if this user cannot write to a store on disk, open it anyway, and refuse changes. No other
            process can have it open meanwhile.
    """
    named = str(path)
    if named == MEMORY:
        return LmdbStore(open_memory(map_size), waiting)
    if is_database(path):
        store: Store = import_postgres().open_postgres(named, waiting)
        return store
    require_folder(path)
    if not named:
        raise InputError(f"a store needs a path: a directory, or {MEMORY}")
    return LmdbStore(open_directory(Path(path), map_size, allow_read_only=allow_read_only), waiting)


def import_postgres() -> ModuleType:
    """Import the store on PostgreSQL on first use, as its libraries are optional."""
    try:
        return import_module(".postgres", __package__)
    except ImportError as error:
        from ..common.extras import describe_missing

        raise InputError(describe_missing("a store on PostgreSQL", error.name, "postgres")) from error
