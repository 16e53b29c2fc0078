"""Merges a customer's files into one volume (``docs/reference/compose-keys.md``, "Your files in a volume").

The record of what was placed lies in the volume, so it is true after each restore and each move. Changes are first
written to the record as steps, which only rename and delete. So they can be finished after a crash.
"""

import io
import posixpath
import stat
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from itertools import count
from pathlib import Path, PurePosixPath
from typing import BinaryIO

import msgspec

from ...rules import MAX_FILES_BYTES, File
from ...rules.hosting._data_layout import DATABASE_HEAD, RECORD_FOLDER, SIDE_SUFFIXES, is_database, is_within
from ...rules.reservation._options import ConflictCause
from ..containers._volume_populate import make_folder
from ..files._copies import digest_file
from ..system._process import short_hash
from ._tree import Tree

_RECORD = f"{RECORD_FOLDER}/record.json"
_MAX_RECORD_BYTES = 16 * 2**20
_MAX_REMEMBERED = 256  # versions, conflicts and deletions
_ABSENT = ""  # the digest of a file that the project does not have
_SSH_KEYS = "authorized_keys"  # sshd ignores this file if others can write to a folder above it


class Conflict(msgspec.Struct, frozen=True):
    """A file of which there were two versions."""

    path: str
    cause: ConflictCause
    service: str
    version: str  # of that service, when it met the file
    aside: str = ""  # where the other version is now
    base: str = _ABSENT  # the digest of the project's file, from which the program had made that
    is_undone: bool = False  # whether an earlier file of the program has come back, and not the project's
    is_superseded: bool = False  # whether the project has had that file again since, so that no rollback takes this one

    @property
    def reported_cause(self) -> str:
        return "rollback" if self.is_undone else self.cause

    def is_made_of(self, path: str, digest: str) -> bool:
        """Return whether the version that was set aside is the program's edit of this file of the project."""
        return (self.path, self.cause, self.base) == (path, "edit", digest)


class _Step(msgspec.Struct, frozen=True):
    path: str
    source: str  # takes its place; empty to remove it
    aside: str  # where the present file goes; empty if it has no data of its own
    base: str  # the digest of the project's earlier file


class _Record(msgspec.Struct, omit_defaults=True):
    """The content of ``record.json``. Snapshots have it: do not rename its fields."""

    placed: dict[str, str] = {}  # the digest of the project's version of each file
    brought: dict[str, dict[str, str]] = {}  # the same by service, so that the restart of one undoes nothing
    removed: set[str] = set()  # the files that the project has lost, and that stay, as the program has changed them
    deleted: list[tuple[str, str]] = []  # the project's earlier files that the program had deleted, with their digests
    versions: list[str] = []  # those of all services that have been here; one that comes again is a rollback
    conflicts: list[Conflict] = []
    steps: list[_Step] = []  # what is decided, and may not be done
    folders: dict[str, list[str]] = {}  # the project's empty ones by service, so that each is made only once


class Filling:
    """One volume, as one version of a service sees it. All paths are relative to it. Hold the volume's lock."""

    def __init__(self, volume: Path, service: str, version: str, root_user: int) -> None:
        self.tree = Tree(volume)
        self._service = service
        self._version = version
        self._root_user = root_user
        self._record = _Record()
        self._saved = self.tree.read(_RECORD, _MAX_RECORD_BYTES) or b"{}"
        with suppress(ValueError, RecursionError):
            self._record = msgspec.json.decode(self._saved, type=_Record)
        self._carry_out()

    @property
    def is_joined(self) -> bool:
        """Whether this service has brought its files."""
        return self._service in self._record.brought

    @property
    def has_others(self) -> bool:
        """Whether another service has brought its files, and so may be running on the volume."""
        return bool(self._record.brought.keys() - {self._service})

    @property
    def _brought(self) -> dict[str, str]:
        return self._record.brought.setdefault(self._service, {})

    def make_record_folder(self) -> None:
        make_folder(self.tree.root, f"/{RECORD_FOLDER}", self._root_user, mode=0o700)

    def take_over(self, services: Collection[str]) -> None:
        """Let a new one of an app's ``services`` answer for the files of those that are gone, as after a renaming."""
        if self.is_joined or self._service not in services:
            return
        for name in self._record.brought.keys() - set(services):
            self._brought.update(dict.fromkeys(self._record.brought.pop(name), _ABSENT))
            self._record.folders.setdefault(self._service, []).extend(self._record.folders.pop(name, ()))

    def merge(self, files: Mapping[str, File], hidden: Collection[str] = ()) -> None:
        """Apply the project's edits since this service last came. It has other mounts at the ``hidden`` paths."""
        brought = self._brought
        removed = [path for path in brought if path not in files and not any(is_within(path, at) for at in hidden)]
        wanted = {path: digest_file(file) for path, file in files.items()}
        added = [path for path in files if brought.get(path) != wanted[path]]
        self._record.brought[self._service] = wanted
        for path in (*sorted(removed), *sorted(added)):  # a removal can free a path, and a database precedes its log
            try:
                self._decide(path, files.get(path))
            except OSError as error:
                self._discard_staged()
                raise RuntimeError(f"your file {path} cannot be written to its volume: {error.strerror}") from error
        self._remember_version(self._version)
        if self._record.steps:
            self.save()
        else:
            with suppress(OSError):  # a full volume must not keep its app from starting
                self.save()
        if failures := self._carry_out():
            raise RuntimeError(failures[0])

    def add_folders(self, paths: Sequence[str]) -> None:
        """Make the project's empty folders that are new since this service last came. None is ever removed."""
        known = self._record.folders.get(self._service, [])
        if list(paths) == known:
            return
        for path in (path for path in paths if path not in known):
            try:
                self.tree.make_folders(path)
            except NotADirectoryError:  # the program has put a file there
                continue
            except OSError as error:
                raise RuntimeError(f"your folder {path} cannot be made in its volume: {error.strerror}") from error
        self._record.folders[self._service] = list(paths)
        with suppress(OSError):  # a full volume must not keep its app from starting
            self.save()

    def adopt(self, digests: Mapping[str, str], version: str) -> None:
        """Record the files of an earlier ``version``, which have moved here as its program has left them."""
        brought = self._brought
        for path, digest in digests.items():
            if path not in self._record.placed and self.tree.stat(path):
                self._record.placed[path] = digest
                brought[path] = digest
        self._remember_version(version)
        self.save()

    def take_copy(self, path: str, copy: Path, *, is_written: bool) -> None:
        """Take the content of a copy that was mounted over a volume, where it has had only its mount point."""
        is_first = path not in self._record.placed
        if not (is_first or is_written):
            return
        with copy.open("rb") as content:
            staged = self._stage(path, content, stat.S_IMODE(copy.stat().st_mode))
        if is_first or self.is_as_placed(path):
            self.forget(path)
            self._make_way(path, digest_file(File(copy.read_bytes())) if not is_written else _ABSENT)
            self.tree.move(staged, path)
        else:
            self.tree.move(staged, self.choose_aside(path, "join"))

    def leave(self) -> None:
        """Forget this service, whose files become copies again."""
        self._record.brought.pop(self._service, None)
        self._record.folders.pop(self._service, None)
        if not self._record.brought:
            self._record.placed = {}
        with suppress(OSError):  # a full volume must not keep the earlier version from starting
            self.save()

    def give_to(self, user: int, group: int) -> None:
        """Give the project's files and their folders to a user, unless they belong to another one than root."""
        paths = [*self._brought, *self._record.folders.get(self._service, ())]
        folders = {str(folder) for path in paths for folder in PurePosixPath(path).parents}
        for path in (*paths, *folders):
            self.tree.change_owner(path, self._root_user, user, group)

    def list_conflicts(self) -> list[Conflict]:
        """Return those that this version of the service has met."""
        own = (self._service, self._version)
        return [conflict for conflict in self._record.conflicts if (conflict.service, conflict.version) == own]

    def is_as_placed(self, path: str) -> bool:
        """Return whether a file is the project's, and no program has changed it."""
        return has_digest(self.tree, path, self._record.placed.get(path, _ABSENT))

    def forget(self, path: str) -> None:
        """Note that the project's version of a file is no longer in the volume."""
        self._record.placed.pop(path, None)

    def choose_aside(self, path: str, cause: ConflictCause, base: str = _ABSENT, *, is_undone: bool = False) -> str:
        """Return a free place for another version of a file, and record the conflict."""
        places = (f"{RECORD_FOLDER}/{number}/{path}" for number in count(1))
        aside = next(place for place in places if not self.tree.stat(place))
        self._note(Conflict(path, cause, self._service, self._version, aside, base, is_undone))
        return aside

    def save(self) -> None:
        """Write the record, after all that was written to the volume before."""
        text = msgspec.json.encode(self._record, order="deterministic")
        if text == self._saved:
            return
        self.make_record_folder()
        self.tree.write(f"{_RECORD}.new", io.BytesIO(text), 0o600, self.tree.stat_nearest_folder(RECORD_FOLDER))
        self.tree.sync()
        self.tree.move(f"{_RECORD}.new", _RECORD)
        self.tree.sync()
        self._saved = text

    def _decide(self, path: str, file: File | None) -> None:
        """Add the step for a file that the customer has added, changed or removed, if it needs one."""
        base = self._record.placed.get(path, _ABSENT)
        wanted = digest_file(file) if file else _ABSENT
        was_removed = path in self._record.removed
        self._record.removed.discard(path)
        if wanted == base or self._is_stray_log(path, file):
            return
        is_written = has_data(self.tree, path) and not any(has_digest(self.tree, path, each) for each in (base, wanted))
        if is_written and self._is_database(path):
            if file:
                self._note(Conflict(path, "database", self._service, self._version))
            return
        left = _ABSENT if was_removed else base
        self._supersede(path, left)
        stays_deleted = self._recall_deletion(path, base, wanted) and not is_written
        source = "" if stays_deleted else self._take_back(path, wanted)
        if is_written and not (file or source):
            self._record.removed.add(path)
            return
        is_undone = bool(source)
        if file and not (source or stays_deleted):
            source = self._stage(path, io.BytesIO(file.content), self._choose_mode(path, file))
        aside = ""
        if is_written:
            aside = self.choose_aside(path, "edit", left, is_undone=is_undone)
        self._record.steps.append(_Step(path, source, aside, base))
        self._set_placed(path, wanted)

    def _is_stray_log(self, path: str, file: File | None) -> bool:
        """Return whether a path is that of a log which does not arrive with its database. It would damage another."""
        known = {*self._record.placed, *self._brought}
        databases = {path.removesuffix(suffix) for suffix in SIDE_SUFFIXES if path.endswith(suffix)} & known
        arriving = {step.path for step in self._record.steps if step.source}
        return bool(databases) and not (file and databases & arriving)

    def _is_database(self, path: str) -> bool:
        return is_database(path, self.tree.read(path, DATABASE_HEAD) or b"") or bool(list_logs(self.tree, path))

    def _recall_deletion(self, path: str, base: str, wanted: str) -> bool:
        """Record it if the project's present file is deleted. Return whether this is a rollback to one that was."""
        was_deleted = (path, wanted) in self._record.deleted
        deleted = [entry for entry in self._record.deleted if entry != (path, wanted)]
        if base != _ABSENT and not self.tree.stat(path):
            deleted.append((path, base))
        self._record.deleted = deleted[-_MAX_REMEMBERED:]
        return was_deleted and self._version in self._record.versions

    def _supersede(self, path: str, digest: str) -> None:
        """Note that a project's file is left now. A way back to it finds it as it is now, not as it once was."""
        self._record.conflicts = [
            msgspec.structs.replace(conflict, is_superseded=True) if conflict.is_made_of(path, digest) else conflict
            for conflict in self._record.conflicts
        ]

    def _take_back(self, path: str, digest: str) -> str:
        """At a rollback, return where the file is that the program had made of the project's earlier one."""
        if self._version not in self._record.versions:
            return ""
        for conflict in reversed(self._record.conflicts):
            if conflict.is_made_of(path, digest) and not conflict.is_superseded and self.tree.stat(conflict.aside):
                self._record.conflicts.remove(conflict)
                return conflict.aside
        return ""

    def _choose_mode(self, path: str, file: File) -> int:
        """Return the mode of the project's file. One that a program has set stays, unless its executable bit is new."""
        present = self.tree.stat(path)
        if present and stat.S_ISREG(present.st_mode) and not (present.st_mode ^ file.mode) & stat.S_IXUSR:
            return present.st_mode & 0o777
        if not file.content or is_database(path, file.content[:DATABASE_HEAD]):
            return file.mode & 0o777 | 0o666  # for a program that starts as root, and then becomes another user
        return file.mode & 0o777

    def _stage(self, path: str, content: BinaryIO, mode: int) -> str:
        """Write a file beside the record. It gets the owner of the one that it will replace, or else of its folder."""
        staged = f"{RECORD_FOLDER}/new-{short_hash(path)}"
        self.make_record_folder()
        like = self.tree.stat(path) or self.tree.stat_nearest_folder(posixpath.dirname(path))
        try:
            self.tree.write(staged, content, mode, like)
        except OSError:
            self.tree.remove(staged)
            raise
        return staged

    def _discard_staged(self) -> None:
        for step in self._record.steps:
            if step.source.startswith(f"{RECORD_FOLDER}/new-"):
                self.tree.remove(step.source)

    def _make_way(self, path: str, digest: str) -> None:
        """Set a file aside, unless it has no data or the content with some digest."""
        if has_data(self.tree, path) and not has_digest(self.tree, path, digest):
            self.tree.move(path, self.choose_aside(path, "join"))

    def _carry_out(self) -> list[str]:
        """Do the recorded steps, and return why some have failed. The next `merge` decides about their files again."""
        failures = []
        for step in self._record.steps:
            try:
                self._do(step)
            except OSError as error:
                failures.append(f"your file {step.path} cannot be written to its volume: {error.strerror}")
                self._set_placed(step.path, step.base)
                for brought in self._record.brought.values():
                    brought.pop(step.path, None)
        if self._record.steps:
            self._record.steps = []
            self.save()
        return failures

    def _do(self, step: _Step) -> None:
        """Do a step, unless that has happened before a crash."""
        tree = self.tree
        if step.source and not tree.stat(step.source):
            return
        if step.aside and tree.stat(step.path) and not tree.stat(step.aside):
            tree.move(step.path, step.aside)
        if not step.source:
            tree.remove(step.path)
            return
        tree.move(step.source, step.path)
        if posixpath.basename(step.path) == _SSH_KEYS:
            for folder in PurePosixPath(step.path).parents:
                tree.protect_folder(str(folder))

    def _set_placed(self, path: str, digest: str) -> None:
        self.forget(path)
        if digest != _ABSENT:
            self._record.placed[path] = digest

    def _note(self, conflict: Conflict) -> None:
        self._record.conflicts = [*self._record.conflicts, conflict][-_MAX_REMEMBERED:]

    def _remember_version(self, version: str) -> None:
        if version not in self._record.versions:
            self._record.versions = [*self._record.versions, version][-_MAX_REMEMBERED:]


def list_logs(tree: Tree, path: str) -> list[str]:
    """Return the suffixes of the files that a database has beside it."""
    return [suffix for suffix in SIDE_SUFFIXES if tree.stat(path + suffix)]


def has_digest(tree: Tree, path: str, digest: str) -> bool:
    """Return whether a file has the project's content with some digest, and no log. Its mode does not count."""
    content = tree.read(path, MAX_FILES_BYTES + 1)
    if content is None or list_logs(tree, path):
        return False
    return digest in (digest_file(File(content, mode)) for mode in (0o644, 0o755))


def has_data(tree: Tree, path: str) -> bool:
    """Return whether there is more at a path than an empty file, such as a mount point."""
    status = tree.stat(path)
    return bool(status and (status.st_size or not stat.S_ISREG(status.st_mode) or list_logs(tree, path)))
