"""The logs in the volume of a single file: ``file-wal`` and ``file-journal``, with a `LogNote`.

They rest there while no container has them. The marker ``logs-are-copies`` beside the volume says that they count for
nothing: a container has the real ones, and these are for a snapshot, or are not complete yet.
"""

import errno
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import msgspec

from ...common.private_files import sync
from ...rules.hosting._data_layout import LOG_NOTE, SINGLE_FILE, LogNote
from ..containers._volume_populate import lock_volume, open_folder, path_to
from ..system._disks import bypass_mount
from ._log_files import (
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


@dataclass(frozen=True, slots=True)
class RestingLogs:
    """A volume that is locked."""

    folder: int
    _marker: Path

    @property
    def is_database_empty(self) -> bool:
        with open_file(self.folder, SINGLE_FILE) as database:
            return database is None

    def read_note(self) -> LogNote | None:
        with open_file(self.folder, LOG_NOTE) as file, suppress(ValueError, RecursionError):
            if file is not None:
                with path_to(file).open("rb") as note:
                    return msgspec.json.decode(note.read(_MAX_NOTE), type=LogNote)
        return None

    def drop_copies(self) -> None:
        """Remove the logs unless they are the real ones."""
        if self._marker.exists():
            remove_logs(self.folder, SINGLE_FILE)
            remove_file(self.folder, LOG_NOTE)
            self.make_real()

    def set_outdated_aside(self) -> None:
        """Take logs out of use whose database was written to without them. They would damage it."""
        note = self.read_note()
        if note and self._read_time_of_database() > note.modified:
            rename_logs(self.folder, SINGLE_FILE, _OUTDATED)
            remove_file(self.folder, LOG_NOTE)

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
                file.write(msgspec.json.encode(LogNote(*owner, self._read_time_of_database())))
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
            return int(os.stat(SINGLE_FILE, dir_fd=self.folder, follow_symlinks=False).st_mtime)
        return 0


@contextmanager
def open_resting_logs(volume: Path) -> Iterator[RestingLogs]:
    """Lock the mounted volume of a single file."""
    with lock_volume(volume), open_folder(bypass_mount(volume), "/") as folder:
        yield RestingLogs(folder, volume.with_name(_MARKER))
