"""The logs in the volume of a single file: ``file-wal`` and ``file-journal``, with a `WalOwner`.

They rest there while no container has them. The marker ``logs-are-copies`` beside the volume says that they count for
nothing: a container has the real ones, and these are for a snapshot, or are not complete yet.

A shared file has no volume. Its logs rest in a folder of the node, which exists only while it has some.
"""

import errno
import os
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import msgspec

from ...common.private_files import sync
from ...common.words import DAY
from ...rules.hosting._data_layout import LOG_NOTE, SINGLE_FILE, WalOwner
from ..containers._volume_populate import lock_volume, open_folder, path_to
from ..system._disks import bypass_mount
from ..system._process import short_hash
from ._wal_files import (
    OpenLogs,
    create_file,
    open_file,
    open_logs,
    read_last_write,
    remove_file,
    remove_logs,
    rename_logs,
    write_logs,
)

_MARKER = "logs-are-copies"
_OUTDATED = "outdated"  # stands for the name of the file in those of logs that no longer fit it
_MAX_NOTE = 16_384  # bytes
_WARNING_TIME = 7 * DAY  # for which a log that was set aside is reported
_SHARED_LOCK = threading.Lock()


@dataclass(frozen=True, slots=True)
class StoredWal:
    """The folder that keeps the write-ahead logs of a mounted SQLite file while no container uses them.

    A volume that is locked, or the folder for the logs of a shared file.
    """

    folder: int
    _marker: Path
    _shared_file: Path | None = None

    @property
    def is_database_empty(self) -> bool:
        with open_file(self.folder, str(self._shared_file or SINGLE_FILE)) as database:
            return database is None

    @property
    def has_lost_logs(self) -> bool:
        """Whether some were set aside in the last days."""
        with open_logs(self.folder, _OUTDATED) as logs:
            return any(time.time() - os.fstat(log).st_ctime < _WARNING_TIME for log in logs.values())

    def read_note(self) -> WalOwner | None:
        with open_file(self.folder, LOG_NOTE) as file, suppress(ValueError, RecursionError):
            if file is not None:
                with path_to(file).open("rb") as note:
                    return msgspec.json.decode(note.read(_MAX_NOTE), type=WalOwner)
        return None

    def drop_copies(self) -> None:
        """Remove the logs unless they are the real ones."""
        if self._marker.exists():
            remove_logs(self.folder, SINGLE_FILE)
            remove_file(self.folder, LOG_NOTE)
            self.make_real()

    def drop(self) -> None:
        """Remove the logs, also the real ones."""
        self.make_copies()
        self.drop_copies()

    def set_outdated_aside(self) -> None:
        """Take logs out of use whose database was written to without them. They would damage it."""
        note = self.read_note()
        if note is None or (self._shared_file and not note.modified):  # its disk was missing
            return
        modified = self._read_time_of_database()
        is_replaced = self._shared_file and modified < note.modified  # by an older file, on the server itself
        if modified > note.modified or is_replaced:
            rename_logs(self.folder, SINGLE_FILE, _OUTDATED)
            remove_file(self.folder, LOG_NOTE)

    def set_older_aside(self, logs: OpenLogs, uid_base: int) -> None:
        """Keep the logs that `store_copies` would drop, as a file can have only one: these, or another container's."""
        with open_logs(self.folder, SINGLE_FILE) as present:
            if logs and present and read_last_write(logs) != read_last_write(present):
                write_logs(min(logs, present, key=read_last_write), self.folder, _OUTDATED, uid_base)

    def store_copies(self, logs: OpenLogs, owner: tuple[str, str], uid_base: int) -> bool:
        """Copy some logs into the volume, and return True; unless there are none, or it has some that are as new."""
        with open_logs(self.folder, SINGLE_FILE) as present:
            if read_last_write(logs) <= read_last_write(present):
                return False
        self.make_copies()
        remove_file(self.folder, LOG_NOTE)
        write_logs(logs, self.folder, SINGLE_FILE, uid_base)
        try:
            with create_file(self.folder, LOG_NOTE, uid_base) as file:
                file.write(msgspec.json.encode(WalOwner(*owner, self._read_time_of_database())))
                file.flush()
                os.fsync(file.fileno())
        except OSError as error:
            if error.errno != errno.ENOSPC:  # in a full pool, the logs themselves need no space
                raise
        return True

    def make_copies(self) -> None:
        """Record that the logs here are not the real ones."""
        self._marker.touch()
        sync(self._marker.parent)

    def make_real(self) -> None:
        """Record that the logs here are the real ones, if there are any."""
        os.fsync(self.folder)
        self._marker.unlink(missing_ok=True)
        sync(self._marker.parent)

    def _read_time_of_database(self) -> int:
        with suppress(FileNotFoundError):
            return int(os.stat(self._shared_file or SINGLE_FILE, dir_fd=self.folder, follow_symlinks=False).st_mtime)
        return 0


@contextmanager
def open_resting_logs(volume: Path) -> Iterator[StoredWal]:
    """Lock the mounted volume of a single file."""
    with lock_volume(volume), open_folder(bypass_mount(volume), "/") as folder:
        yield StoredWal(folder, volume.with_name(_MARKER))


@contextmanager
def open_shared_logs(parent: Path, source: str) -> Iterator[StoredWal]:
    """Lock the folder in ``parent`` for the logs of the shared file ``source``."""
    home = parent / short_hash(source)
    with _SHARED_LOCK:
        for path in (parent, home):
            path.mkdir(mode=0o700, exist_ok=True)
            sync(path.parent)
        try:
            with open_folder(home, "/") as folder:
                yield StoredWal(folder, home / _MARKER, Path(source).resolve())
        finally:
            if not any(home.iterdir()):
                home.rmdir()
