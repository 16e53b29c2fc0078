"""Where the folders of a container are stored, and which data has to move when that changes.

Nodes move data by this, and `_data_plan` words it for the customer.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

import msgspec

Layout = Mapping[str, str]
"""The home of each mount point: the id of a volume, or for a kept ``VOLUME`` folder the mount point itself."""
SINGLE_FILE = "file"
"""The name of the file in a volume that is mounted with ``single_files``."""
LOG_SUFFIXES = ("-wal", "-journal", ".wal")
"""The ends of the names of the logs of SQLite and DuckDB. Beside a `SINGLE_FILE`, they belong to it."""
LOG_NOTE = "file-log.json"
"""The name of the `WalOwner` in the volume of a `SINGLE_FILE`."""
LOGS_FEATURE = "database_logs"
"""The feature of a node that gives those logs to the container of their file."""
SIDE_SUFFIXES = (*LOG_SUFFIXES, "-shm")
"""The ends of the names of all files that belong to a database of SQLite or DuckDB."""
DATABASE_HEAD = 64
"""The bytes of a file that `is_database` looks at."""
RECORD_FOLDER = ".workloadmanager-files"
"""The folder of a volume in which its node records the files of the option ``filled``, and keeps replaced ones."""
MAX_EMPTY_FOLDERS = 128
"""How many folders the option ``filled`` can name for one volume."""


class WalOwner(msgspec.Struct, frozen=True):
    """The service and database file that own a volume's write-ahead log. Stored as JSON: do not rename its fields."""

    service: str
    path: str  # of the database in that service
    modified: int  # the time of the database that the logs belong to, in Unix time


class DataLocation(NamedTuple):
    """Where the data at a container's path is stored on its node: a folder in a volume, or on its own disk."""

    home: str
    folder: str  # "/" for all of it

    @property
    def is_kept(self) -> bool:
        """Whether it is on the container's own disk."""
        return self.home.startswith("/")

    def describe(self) -> str:
        """Return its home in words."""
        return "the container's own disk" if self.is_kept else f"volume {self.home}"


class DataMove(NamedTuple):
    """A planned move of the data at one container path, from one volume, folder or disk to another."""

    path: str
    source: DataLocation
    target: DataLocation
    others: tuple[str, ...]  # the folders in it, by relative path, that have or get a home of their own


def merge_layouts(old: Layout, wanted: Layout) -> dict[str, str]:
    """Return the layout after a change. A kept folder that nothing covers stays in it, out of sight."""
    uncovered = {path: home for path, home in old.items() if home == path and not find_mountpoint(wanted, path)}
    return {**uncovered, **wanted}


def list_moves(old: Layout, wanted: Layout) -> Iterator[DataMove]:
    """Yield the moves from one layout to another, with outer folders first."""
    paths = sorted({*old, *wanted})
    for path in paths:
        source = locate(old, path)
        target = locate(wanted, path)
        if source is None or target is None:
            continue
        before = find_mountpoint(old, path)
        after = find_mountpoint(wanted, path)
        # A volume that takes another one's place shows its own data, unless one of the two stays around the other.
        is_nested = wanted.get(before) == source.home or old.get(after) == target.home
        if source.home != target.home and (source.is_kept or target.is_kept or is_nested):
            others = tuple(each.removeprefix(f"{path}/") for each in paths if each.startswith(f"{path}/"))
            yield DataMove(path, source, target, others)


def locate(layout: Layout, path: str) -> DataLocation | None:
    """Return where a folder is stored; None if it has no home."""
    mountpoint = find_mountpoint(layout, path)
    return DataLocation(layout[mountpoint], path.removeprefix(mountpoint) or "/") if mountpoint else None


def is_database(name: str, head: bytes) -> bool:
    """Return whether a file that begins with ``head`` is one of SQLite or DuckDB, or is binary and named as one."""
    has_header = head.startswith(b"SQLite format 3\0") or head[8:12] == b"DUCK"
    return has_header or (has_database_name(name) and b"\0" in head)


def may_have_logs(name: str, head: bytes) -> bool:
    """Return whether the files with `LOG_SUFFIXES` beside a file belong to it. It can be encrypted, or empty."""
    is_text = bool(head) and head.isascii()
    return is_database(name, head) or (has_database_name(name) and not is_text)


def has_database_name(name: str) -> bool:
    return name.lower().endswith((".db", ".sqlite", ".sqlite3"))


def names_folder(entry: str) -> bool:
    """Return whether an entry of the option ``filled`` is an empty folder, and no file."""
    return entry.endswith("/")


def find_mountpoint(mountpoints: Iterable[str], path: str) -> str:
    """Return the innermost mount point that has a path; empty if none has."""
    return max((mountpoint for mountpoint in mountpoints if is_within(path, mountpoint)), key=len, default="")


def is_within(path: str, folder: str) -> bool:
    """Return whether a path is a folder, or lies below it."""
    return f"{path}/".startswith(f"{folder.rstrip('/')}/")
