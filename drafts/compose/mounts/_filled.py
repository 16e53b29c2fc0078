"""Gives a writable folder or database file of the project a volume, into which its node writes the files.

Whether a volume gets the files is decided when it is made. One that has begun without them never does: what appears in
its folder later is the data of a run on this computer, and must not replace that of the app. Nor does the
volume of a folder inside it, as that takes its part of the app's data along.
"""

from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from ....errors import InputError
from ....rules import MAX_FILES_BYTES
from ....rules.hosting._data_layout import DATABASE_HEAD, LOG_SUFFIXES, is_database, names_folder
from ....schema import brief
from .._folder import joined
from .._image_keys import advise_on_code, copies_built_code, is_built_in
from .._project import FILE_VOLUME_SIZE, Service
from .._reader import Reader
from .._tree import Part
from ._copies import CannotCopy, Copies
from ._volumes import Volumes

_LOG_HEAD = 8  # bytes; they are zeros in a journal that SQLite only keeps for later


class Bind(NamedTuple):
    """The mount of a file or a folder of this computer."""

    service: Service
    target: str
    name: str | None  # of its source in the project's folder; None if that is outside
    written: str  # the usual spelling of its source
    sent: Sequence[str]  # the paths of the files that it has brought to the running service


class FilledVolumes:
    """Adds these volumes, with their files. `look_at` comes first, for each mount that is not shared."""

    def __init__(self, reader: Reader, volumes: Volumes, copies: Copies) -> None:
        self._reader = reader
        self._volumes = volumes
        self._copies = copies
        self._sources: set[str] = set()  # as they are written
        self._present: dict[str, bool] = {}  # whether the volume that the app has for a source gets files
        self._copied: set[str] = set()  # the writable sources without one that have brought files as copies

    def look_at(self, bind: Bind, *, is_read_only: bool) -> None:
        """Record whether a mount gives its source such a volume. All other mounts of that source then get it, too."""
        if present := self._volumes.find_present(bind.service, bind.target, bind.written):
            self._present[bind.written] = present in self._reader.deployed.filled_volumes
            if self._present[bind.written]:
                self._sources.add(bind.written)
        elif not (is_read_only or self._reader.project.from_docker) and self._brings_files(bind):
            self._sources.add(bind.written)
            if bind.sent:
                self._copied.add(bind.written)

    def has(self, bind: Bind) -> bool:
        """Return whether a mount gets such a volume. A copy of a folder inside one would miss what is written there."""
        if present := self._volumes.find_present(bind.service, bind.target, bind.written):
            return present in self._reader.deployed.filled_volumes
        if self._lies_in_data(bind):
            return False
        is_inside = any(bind.written.startswith(f"{folder}/") for folder in self._sources - {"."})
        return bind.written in self._sources or (is_inside and self._brings_files(bind))

    def is_withheld(self, bind: Bind) -> bool:
        """Return whether a writable folder with files gets a volume without them, as the one around it gets none."""
        is_new = not self._volumes.find_present(bind.service, bind.target, bind.written)
        return is_new and bind.written in self._sources and self._lies_in_data(bind)

    def _lies_in_data(self, bind: Bind) -> bool:
        """Return whether a folder that has brought no files so far lies in one whose volume gets none."""
        around = [folder for folder in self._present if bind.written.startswith(f"{folder}/")]
        if not around or self._present[max(around, key=len)]:
            return False
        return bind.written not in self._copied and self._find_kind(bind) == "folder"

    def add(self, bind: Bind, part: Part, *, is_file: bool) -> None:
        """Mount the volume, and add the project's files for it."""
        service = bind.service
        is_new = not self._volumes.find_present(service, bind.target, bind.written)
        if is_file:
            self._add_database(bind, part, is_new=is_new)
        else:
            self._add_files(bind, part, is_new=is_new)
        self._volumes.add_folder(service, part, bind.written, bind.target, is_file=is_file)
        volume = self._reader.project.volumes[service.volumes[bind.target]]
        volume.size = FILE_VOLUME_SIZE
        volume.gets_files = True
        volume.has_been_copy = volume.has_been_copy or (is_new and bool(bind.sent))

    def advise_on_database(self, bind: Bind) -> str:
        """Return how a database that is too large to be sent gets into its volume; empty if the mount has none."""
        if not self._brings_files(bind):
            return ""
        path = self._find_large_database(bind)
        if path is None:
            return ""
        place = f"place of {brief(f'{bind.written}/{path}', 200)}" if path else "its place"
        target = f"{bind.service.name}:{brief(joined(bind.target, path), 200)}"
        steps = f"put an empty file in {place}, run up --no-start, cp the database to {target}, and start"
        return f"; or move the database away, {steps}"

    def _find_large_database(self, bind: Bind) -> str | None:
        """Return the path of such a database in a source, or None. An empty path stands for a source that is a file."""
        if self._find_kind(bind) == "file":
            return ""
        with suppress(InputError):
            for path in self._reader.folder.files_below(bind.name or ""):
                content = self._read(joined(bind.name or "", path), MAX_FILES_BYTES)
                if len(content) > MAX_FILES_BYTES and is_database(path, content[:DATABASE_HEAD]):
                    return path
        return None

    def _brings_files(self, bind: Bind) -> bool:
        """Return whether a source is a folder with files, or a database. A file that runs as a copy stays one."""
        reader = self._reader
        kind = self._find_kind(bind)
        if kind == "file":
            return not bind.sent and is_database(bind.written, self._read(bind.name or "", DATABASE_HEAD))
        has_files = self._has_files(bind) if kind == "folder" else False
        if not has_files and (not bind.sent or bind.target in bind.sent):
            return False
        arguments = (reader, bind.service, bind.written, bind.target)
        return not (is_built_in(*arguments) or copies_built_code(*arguments))

    def _add_files(self, bind: Bind, part: Part, *, is_new: bool) -> None:
        """Add the files of a folder. A computer that lacks the folder leaves them as they are."""
        service = bind.service
        if bind.name and self._reader.folder.kind(bind.name) != "missing":
            try:
                self._copies.add_mounted(service, part, bind.name, bind.target)
            except CannotCopy as error:
                if is_new and not bind.sent:
                    raise
                advice = "the app keeps its data, so leave only the files that it should get from you in that folder"
                raise InputError(f"{error.cause}; {advice}{advise_on_code(service, bind.written)}") from error
        elif bind.sent or self._has_sent_elsewhere(bind):
            self._copies.add_missing(service, part, bind.written, bind.target)
            del service.copies[bind.target]
            service.kept_files.update(bind.sent)
            sent = self._reader.deployed.filled.get(service.name, {}).get(bind.target, ())
            service.empty_folders.update(filter(names_folder, sent))

    def _add_database(self, bind: Bind, part: Part, *, is_new: bool) -> None:
        """Add a database file. It only fills a new volume, so later it may be missing here, or be too large."""
        name = bind.name or ""
        if is_new:
            self._copies.add_mounted(bind.service, part, name, bind.target)
            if any(any(self._read(name + suffix, _LOG_HEAD)[:_LOG_HEAD]) for suffix in LOG_SUFFIXES):
                advice = "end its program, or empty that log: sqlite3 FILE 'pragma wal_checkpoint(truncate)'"
                raise InputError(f"{brief(bind.written)} would lack the rows in its log; {advice}")
            return
        volume = self._volumes.find_present(bind.service, bind.target, bind.written)
        self._reader.note(part, f"{brief(bind.written)} stays the volume {volume}; only cp replaces its database")
        if bind.sent and 0 < len(self._read(name, MAX_FILES_BYTES)) <= MAX_FILES_BYTES:  # or the service would change
            with suppress(CannotCopy):
                self._copies.add_mounted(bind.service, part, name, bind.target)

    def _has_sent_elsewhere(self, bind: Bind) -> bool:
        """Return whether the running service brings files to the volume of a mount at another mount point."""
        deployed = self._reader.deployed
        volume = self._volumes.find_present(bind.service, bind.target, bind.written)
        mounts = deployed.mounts.get(bind.service.name, {})
        return any(paths and mounts[at] == volume for at, paths in deployed.filled.get(bind.service.name, {}).items())

    def _find_kind(self, bind: Bind) -> str:
        with suppress(InputError):  # which is reported when the mount is added
            return self._reader.folder.kind(bind.name) if bind.name else "missing"
        return "missing"

    def _has_files(self, bind: Bind) -> bool:
        with suppress(InputError):
            return bool(self._reader.folder.files_below(bind.name or ""))
        return True

    def _read(self, name: str, max_bytes: int) -> bytes:
        with suppress(InputError):
            if name and self._reader.folder.kind(name) == "file":
                return self._reader.folder.read(name, max_bytes).content
        return b""
