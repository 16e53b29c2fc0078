"""Gives a mount of the project a volume, into which its node writes the files.

That is a writable folder with files, a database file, or anything that is too large to be sealed as a copy.
"""

from contextlib import suppress

from ....common.words import brief
from ....errors import InputError, Message
from ....rules import MAX_FILES_BYTES
from ....rules.hosting._data_layout import LOG_SUFFIXES, names_folder
from ....rules.reservation._files import is_private
from .._image_keys import copies_built_code, is_built_in
from .._project import FILE_VOLUME_SIZE
from .._reader import ComposeReader
from ._bind import BindMount
from ._copies import CannotCopy, FileCopier
from ._names import is_only_read
from ._uploads import UploadPlanner
from ._volumes import VolumeCollector

_LOG_HEAD = 8  # bytes; they are zeros in a journal that SQLite only keeps for later


class FilledVolumes:
    """Turns a Compose project's bind mounts into volumes, which the node fills with the project's files.

    Adds these volumes, with their files. `look_at` comes first, for each mount that is not shared.
    """

    def __init__(
        self, reader: ComposeReader, volumes: VolumeCollector, copies: FileCopier, uploads: UploadPlanner
    ) -> None:
        self._reader = reader
        self._volumes = volumes
        self._copies = copies
        self._uploads = uploads
        self._sources: set[str] = set()  # as they are written

    def can_upload(self, bind: BindMount) -> bool:
        """Return whether a mount may get such a volume for its size. The volume of a data file never gets files."""
        present = self._find_volume(bind)
        if self._reader.deployed.find_upload(bind.service.name, bind.target, present):
            return True
        if self._reader.project.from_docker or (present and bind.find_kind(self._reader.folder) != "folder"):
            return False
        return bool(present) or not self._is_code(bind)

    def look_at(self, bind: BindMount) -> None:
        """Record whether a mount gives its source such a volume. All other mounts of that source then get it, too."""
        present = self._find_volume(bind)
        may_begin = bind.find_kind(self._reader.folder) == "folder" if present else not bind.is_read_only
        begins = may_begin and not self._reader.project.from_docker and self._brings_files(bind)
        if begins or present in self._reader.deployed.filled_volumes or self._uploads.has(bind):
            self._sources.add(bind.written)

    def has(self, bind: BindMount) -> bool:
        """Return whether a mount gets such a volume. A copy of a folder inside one would miss what is written there."""
        is_inside = any(bind.written.startswith(f"{folder}/") for folder in self._sources - {"."})
        return bind.written in self._sources or (is_inside and not self._find_volume(bind) and self._brings_files(bind))

    def add(self, bind: BindMount, *, is_file: bool) -> None:
        """Mount the volume, and add the project's files for it."""
        service = bind.service
        present = self._find_volume(bind)
        if is_file and self._copies.is_database(bind):
            self._check_database(bind, present)
        if self._uploads.has(bind):
            self._uploads.add(bind)
        elif is_file:
            self._add_single_file(bind, is_new=not present)
        else:
            self._add_files(bind)
        self._volumes.add_folder(service, bind.part, bind.written, bind.target, is_file=is_file)
        volume = self._reader.project.volumes[service.volumes[bind.target]]
        volume.size = FILE_VOLUME_SIZE
        volume.gets_files = True
        volume.has_been_copy = volume.has_been_copy or (not present and bool(bind.sent))

    def _brings_files(self, bind: BindMount) -> bool:
        """Return whether a source is a folder with files, or a file of data. A file that runs as a copy stays one."""
        kind = bind.find_kind(self._reader.folder)
        if kind == "file":
            return not bind.sent and (self._copies.is_database(bind) or is_private_and_empty(self._reader, bind))
        if kind == "folder" and is_built_in(self._reader, bind.service, bind.written, bind.target):
            return False
        has_files = kind == "folder" and self._has_files(bind)
        return (has_files or (bool(bind.sent) and bind.target not in bind.sent)) and not self._is_code(bind)

    def _is_code(self, bind: BindMount) -> bool:
        arguments = (self._reader, bind.service, bind.written, bind.target)
        return is_built_in(*arguments) or copies_built_code(*arguments)

    def _add_files(self, bind: BindMount) -> None:
        """Add the files of a folder. A computer that lacks the folder leaves them as they are."""
        service = bind.service
        if bind.name and self._reader.folder.kind(bind.name) != "missing":
            try:
                self._copies.add_mounted(bind)
            except CannotCopy as error:
                if not (self._find_volume(bind) or bind.sent):
                    raise
                raise InputError(Message(error.args[0]).cause) from error  # its suggestion would hide the app's data
        elif bind.sent or self._has_sent_elsewhere(bind):
            if self._copies.keep_missing(bind, bind.sent, bind.written, bind.target):
                self._reader.note(bind.part, f"this computer lacks {brief(bind.written)}, so the app keeps its files")
            sent = self._reader.deployed.filled.get(service.name, {}).get(bind.target, ())
            service.empty_folders.update(filter(names_folder, sent))

    def _check_database(self, bind: BindMount, volume: str) -> None:
        """Refuse a new database without its log. It only fills a new ``volume``."""
        if volume:
            self._reader.note(
                bind.part, f"{brief(bind.written)} stays the volume {volume}; only cp replaces its database"
            )
        elif any(any(self._copies.read_head(f"{bind.name}{suffix}", _LOG_HEAD)) for suffix in LOG_SUFFIXES):
            advice = "end its program, or empty that log: sqlite3 FILE 'pragma wal_checkpoint(truncate)'"
            raise InputError(f"{brief(bind.written)} would lack the rows in its log; {advice}")

    def _add_single_file(self, bind: BindMount, *, is_new: bool) -> None:
        """Add a sealed file. It only fills a new volume, so later it may be missing here, or be too large."""
        if is_new:
            self._copies.add_mounted(bind)
        elif bind.sent and bind.find_kind(self._reader.folder) == "file":  # or the service would change
            with suppress(CannotCopy):
                if self._reader.folder.describe(bind.name or "").size <= MAX_FILES_BYTES:
                    self._copies.add_mounted(bind)

    def _has_sent_elsewhere(self, bind: BindMount) -> bool:
        """Return whether the running service brings files to the volume of a mount at another mount point."""
        deployed = self._reader.deployed
        mounts = deployed.mounts.get(bind.service.name, {})
        filled = deployed.filled.get(bind.service.name, {})
        return any(paths and mounts[at] == self._find_volume(bind) for at, paths in filled.items())

    def _find_volume(self, bind: BindMount) -> str:
        return self._volumes.find_present(bind.service, bind.target, bind.written)

    def _has_files(self, bind: BindMount) -> bool:
        with suppress(InputError):
            return bool(self._reader.folder.list_below(bind.name or "").files)
        return True


def is_private_and_empty(reader: ComposeReader, bind: BindMount) -> bool:
    """Return whether a source is a file such as ``acme.json``, which is sent for its mode."""
    if bind.find_kind(reader.folder) != "file" or is_only_read(bind.written):
        return False
    file = reader.folder.describe(bind.name or "")
    return not file.size and is_private(file.mode)
