"""Merges a customer's files into one volume (``docs/reference/compose-keys.md``, "Your files in a volume").

Changes are first written to the volume's record as steps, which only rename and delete. So they can be finished after
a crash.
"""

import posixpath
import stat
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import count
from pathlib import Path, PurePosixPath
from typing import Literal

import msgspec

from ....rules import EmbeddedFile
from ....rules.hosting._data_layout import DATABASE_HEAD, RECORD_FOLDER, SIDE_SUFFIXES, is_database, is_within
from ....rules.reservation._files import FileVersion, describe_file, get_default_mode, is_private
from ....rules.reservation._options import ConflictCause
from ...containers._volume_populate import make_folder
from ._contents import has_data, has_digest, list_logs, read_digests
from ._record import ABSENT, MergeStep, RecordedConflict, VolumeRecord
from ._sent_files import SentFiles
from ._staging import STAGED, Stager, stage
from ._tree import CHUNK, Owner, Tree

RECORD = f"{RECORD_FOLDER}/record.json"
_MAX_RECORD_BYTES = 128 * 2**20
_MAX_REMEMBERED = 256  # versions, earlier conflicts and deletions
_SSH_KEYS = "authorized_keys"  # sshd ignores this file if others can write to a folder above it

_Present = Literal["missing", "placed", "same", "folder", "written"]
"""What is at a path: nothing; nothing to lose; the new content; only the project's files; or a program's data."""


class VolumeMerge:
    """Merges the customer's files into one volume, and keeps what the app has written.

    One volume, as one version of a service sees it. All paths are relative to it. Hold the volume's lock.
    """

    def __init__(self, volume: Path, service: str, version: str, root_user: int) -> None:
        self.tree = Tree(volume)
        self._service = service
        self._version = version
        self._root_user = root_user
        self._record = VolumeRecord()
        with suppress(ValueError, RecursionError):
            self._record = msgspec.json.decode(self.tree.read(RECORD, _MAX_RECORD_BYTES) or b"{}", type=VolumeRecord)
        self._saved = hash(msgspec.json.encode(self._record))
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
    def has_been_here(self) -> bool:
        """Whether this version has brought its files before."""
        return self._version in self._record.versions

    @property
    def _brought(self) -> dict[str, str]:
        return self._record.brought.get(self._service, {})

    def make_record_folder(self) -> None:
        make_folder(self.tree.root, f"/{RECORD_FOLDER}", self._root_user, mode=0o700)

    def take_over(self, services: Collection[str]) -> None:
        """Let a new one of an app's ``services`` answer for the files of those that are gone, as after a renaming."""
        if self.is_joined or self._service not in services:
            return
        for name in self._record.brought.keys() - set(services):
            paths = self._record.brought.pop(name)
            self._record.brought.setdefault(self._service, {}).update(dict.fromkeys(paths, ABSENT))
            self._record.modes.setdefault(self._service, {}).update(self._record.modes.pop(name, {}))
            self._record.uploads.pop(name, None)
            self._record.folders.setdefault(self._service, []).extend(self._record.folders.pop(name, ()))

    def has_upload(self, digest: str) -> bool:
        """Return whether the files that this service has brought are those of an uploaded folder."""
        return self._record.uploads.get(self._service) == digest

    def list_sent(self) -> dict[str, FileVersion]:
        """Return the files that this service has brought."""
        modes = self._record.modes.get(self._service, {})
        return {path: FileVersion(digest, modes.get(path, 0o644)) for path, digest in self._brought.items() if digest}

    def has_own_files(self, folder: str) -> bool:
        """Return whether a folder has a file with content that the project has not brought."""
        paths = self.tree.iter_files(folder, excluded=RECORD_FOLDER)
        return any(path not in self._record.placed and has_data(self.tree, path) for path in paths)

    def list_clashes(self, digests: Mapping[str, str]) -> list[str]:
        """Return the paths at which new files would replace what a program has written."""
        known = (self._brought, self._record.placed)
        changed = [path for path, digest in digests.items() if all(digest != each.get(path) for each in known)]
        written = [path for path in changed if self._examine(path, digests[path]) == "written"]
        return [path for path in written if not (self._is_database(path) or self._list_databases_of(path))]

    def merge(
        self, files: SentFiles, hidden: Collection[str] = (), owner: Owner | None = None, *, upload: str = ""
    ) -> None:
        """Apply the project's edits since this service last came. It has other mounts at the ``hidden`` paths.

        New files belong to ``owner``, or else to that of their folder. ``upload`` is the digest of their index.
        """
        brought = self._brought
        versions = files.versions
        removed = [path for path in brought if path not in versions and not any(is_within(path, at) for at in hidden)]
        added = [path for path, version in versions.items() if brought.get(path) != version.digest]
        remoded = self._take_modes(versions)
        paths = (*sorted(removed), *sorted(added))  # a removal can free a path, and a database precedes its log
        changes = {path: wanted for path in paths if (wanted := _get_digest(files, path)) != self._get_base(path)}
        presents = {path: self._examine(path, wanted) for path, wanted in changes.items()}
        self._record.removed.difference_update(path for path in paths if path not in changes)
        self._record.brought[self._service] = files.digests
        self._record.uploads[self._service] = upload
        self._discard_staged()  # of a crash
        stager = Stager(self.tree, files, owner, remoded)
        for path, present in presents.items():
            try:
                self._decide(path, changes[path], present, stager)
            except (OSError, RuntimeError) as error:
                self._discard_staged()
                raise _explain(path, error) from error
        for path in remoded:
            stager.change_mode(path)
        self.remember_version()
        if failures := self._carry_out():
            raise RuntimeError(failures[0])

    def remember_version(self) -> None:
        """Record that this version has been here, so that one that comes again is known as a rollback."""
        self._remember(self._version)
        if self._record.steps:
            self.save()
        else:
            with suppress(OSError):  # a full volume must not keep its app from starting
                self.save()

    def join_late(self) -> None:
        """Note that this service may have run here without files, if it has brought none so far."""
        if not self.is_joined:
            self._record.late.add(self._service)

    def undo_late_join(self) -> None:
        """Take the files of a service out again, as its version without any is back."""
        if self._service in self._record.late:
            self._remember(self._version)
            self.merge(SentFiles.of({}))
            self.leave()
            if not (self._record.brought or self._record.conflicts):  # that version would see the record
                self.tree.remove(RECORD)
                self.tree.remove_empty_folders(RECORD_FOLDER)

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
        brought = self._record.brought.setdefault(self._service, {})
        self._record.uploads.pop(self._service, None)
        for path, digest in digests.items():
            if path not in self._record.placed and self.tree.stat(path):
                self._record.placed[path] = digest
                brought[path] = digest
        self._remember(version)
        self.save()

    def take_copy(self, path: str, copy: Path, *, is_written: bool) -> None:
        """Take the content of a copy that was mounted over a volume, where it has had only its mount point."""
        is_first = path not in self._record.placed
        if not (is_first or is_written):
            return
        with copy.open("rb") as content:
            self.make_record_folder()
            staged = stage(self.tree, path, iter(partial(content.read, CHUNK), b""), stat.S_IMODE(copy.stat().st_mode))
        if is_first or self.is_as_placed(path):
            self.forget(path)
            self._make_way(path, describe_file(EmbeddedFile(copy.read_bytes())).digest if not is_written else ABSENT)
            self.tree.move(staged, path)
        else:
            self.tree.move(staged, self.choose_aside(path, "join"))

    def leave(self) -> None:
        """Forget this service, whose files become copies again, or have gone."""
        record = self._record
        for by_service in (record.brought, record.folders, record.modes, record.uploads, record.owners):
            by_service.pop(self._service, None)
        record.late.discard(self._service)
        if not record.brought:
            record.placed = {}
        with suppress(OSError):  # a full volume must not keep the earlier version from starting
            self.save()

    def give_to(self, owner: Owner) -> None:
        """Give the project's files and their folders to a user, unless they belong to another one than root."""
        record = self._record
        is_uploaded = bool(record.uploads.get(self._service))
        if is_uploaded and record.owners.get(self._service) == owner[0]:
            return  # later files have had that owner from the start
        paths = [*self._brought, *record.folders.get(self._service, ())]
        folders = map(PurePosixPath, {posixpath.dirname(path) for path in paths})
        for path in (*paths, *{str(each) for folder in folders for each in (folder, *folder.parents)}):
            self.tree.change_owner(path, self._root_user, *owner)
        if is_uploaded:
            record.owners[self._service] = owner[0]
            with suppress(OSError):
                self.save()

    def give_private_files(self, owner: Owner) -> None:
        """Do so for the files that only their owner can read."""
        for path, mode in self._record.modes.get(self._service, {}).items():
            if is_private(mode):
                self.tree.change_owner(path, self._root_user, *owner)

    def list_conflicts(self) -> list[RecordedConflict]:
        """Return those that this version of the service has met."""
        return [conflict for conflict in self._record.conflicts if self._is_own(conflict) and not conflict.is_silent]

    def is_as_placed(self, path: str) -> bool:
        """Return whether a file is the project's, and no program has changed it."""
        return has_digest(self.tree, path, self._get_base(path))

    def forget(self, path: str) -> None:
        """Note that the project's version of a file is no longer in the volume."""
        self._record.placed.pop(path, None)

    def choose_aside(self, path: str, cause: ConflictCause) -> str:
        """Return a free place for another version of a file, and record the conflict."""
        return self._set_aside(RecordedConflict(path, cause, self._service, self._version))

    def save(self) -> None:
        """Write the record, after all that was written to the volume before."""
        conflicts = self._record.conflicts
        earlier, latest = conflicts[:-_MAX_REMEMBERED], conflicts[-_MAX_REMEMBERED:]
        self._record.conflicts = [*filter(self._is_own, earlier), *latest]
        text = msgspec.json.encode(self._record)  # unsorted, as msgspec sorts nearly sorted keys in quadratic time
        if hash(text) == self._saved:
            return
        self.make_record_folder()
        folder = self.tree.stat_nearest_folder(RECORD_FOLDER)
        self.tree.write(f"{RECORD}.new", [text], 0o600, (folder.st_uid, folder.st_gid))
        self.tree.sync()
        self.tree.move(f"{RECORD}.new", RECORD)
        self.tree.sync()
        self._saved = hash(text)

    def _is_own(self, conflict: RecordedConflict) -> bool:
        return (conflict.service, conflict.version) == (self._service, self._version)

    def _get_base(self, path: str) -> str:
        return self._record.placed.get(path, ABSENT)

    def _set_aside(self, conflict: RecordedConflict) -> str:
        places = (f"{RECORD_FOLDER}/{number}/{conflict.path}" for number in count(1))
        aside = next(place for place in places if not self.tree.stat(place))
        self._record.conflicts.append(msgspec.structs.replace(conflict, aside=aside))
        return aside

    def _take_modes(self, versions: Mapping[str, FileVersion]) -> set[str]:
        """Record the modes of the project's files, and return the paths of those that the customer has changed."""
        before = self._record.modes.get(self._service, {})
        modes = {path: version.mode for path, version in versions.items() if version.mode != 0o644}
        self._record.modes[self._service] = modes
        wanted = {path: versions[path].mode for path in (*before, *modes) if path in versions}
        return {path for path, mode in wanted.items() if before.get(path, get_default_mode(mode)) != mode}

    def _examine(self, path: str, wanted: str) -> _Present:
        if not self.tree.stat(path):
            return "missing"
        if self.tree.is_folder(path):
            inside = [each for each in self._record.placed if is_within(each, path) and self.tree.stat(each)]
            return "folder" if all(map(self.is_as_placed, inside)) and not self.has_own_files(path) else "written"
        digests = read_digests(self.tree, path)
        if self._get_base(path) in digests or not has_data(self.tree, path):
            return "placed"
        return "same" if wanted in digests else "written"

    def _decide(self, path: str, wanted: str, present: _Present, stager: Stager) -> None:
        """Add the step for a file that the customer has added, changed or removed, if it needs one."""
        base = self._get_base(path)
        left = ABSENT if path in self._record.removed else base
        self._record.removed.discard(path)
        if self._stays(path, wanted, present):
            return
        is_written = present not in ("missing", "placed")
        self._supersede(path, left)
        stays_deleted = self._recall_deletion(path, wanted, present) and not is_written
        source = "" if stays_deleted else self._take_back(path, wanted)
        if is_written and not (wanted or source):
            self._record.removed.add(path)
            return
        conflict = RecordedConflict(path, "edit", self._service, self._version, "", left, is_undone=bool(source))
        if wanted and not (source or stays_deleted):
            if not self._record.steps:
                self.make_record_folder()
            source = stager.stage(path, is_missing=present == "missing", is_written=is_written)
        aside = self._set_aside(msgspec.structs.replace(conflict, is_silent=present != "written")) if is_written else ""
        self._record.steps.append(MergeStep(path, source, aside, base))
        self._set_placed(path, wanted)

    def _stays(self, path: str, wanted: str, present: _Present) -> bool:
        """Return whether a change of the project leaves a file as it is. Record what follows from that."""
        record = self._record
        databases = self._list_databases_of(path)
        if databases and not (wanted and any(step.source and step.path in databases for step in record.steps)):
            return True  # a log that does not arrive with its database would damage another
        if present in ("same", "written") and self._is_database(path):
            if wanted and present == "written":
                record.conflicts.append(RecordedConflict(path, "database", self._service, self._version))
            return True
        if present == "same" and path not in record.placed:
            record.found.add(path)
        elif not wanted and path in record.found:
            record.found.discard(path)
            if not self.has_been_here:
                return False
        else:
            return False
        self._set_placed(path, wanted)
        return True

    def _list_databases_of(self, path: str) -> list[str]:
        """Return the files of which a path names the log."""
        if not path.endswith(SIDE_SUFFIXES):
            return []
        paths = (path.removesuffix(suffix) for suffix in SIDE_SUFFIXES if path.endswith(suffix))
        known = (self._record.placed, self._brought)
        return [each for each in paths if any(each in files for files in known) or self._has_database_header(each)]

    def _is_database(self, path: str) -> bool:
        return self._has_database_header(path) or bool(list_logs(self.tree, path))

    def _has_database_header(self, path: str) -> bool:
        return is_database(path, self.tree.read(path, DATABASE_HEAD) or b"")

    def _recall_deletion(self, path: str, wanted: str, present: _Present) -> bool:
        """Record it if the project's present file is deleted. Return whether this is a rollback to one that was."""
        was_deleted = (path, wanted) in self._record.deleted
        deleted = [entry for entry in self._record.deleted if entry != (path, wanted)]
        if present == "missing" and path in self._record.placed:
            deleted.append((path, self._record.placed[path]))
        self._record.deleted = deleted[-_MAX_REMEMBERED:]
        return was_deleted and self.has_been_here

    def _supersede(self, path: str, digest: str) -> None:
        """Note that a project's file is left now. A way back to it finds it as it is now, not as it once was."""
        self._record.conflicts = [
            msgspec.structs.replace(conflict, is_superseded=True) if conflict.is_made_of(path, digest) else conflict
            for conflict in self._record.conflicts
        ]

    def _take_back(self, path: str, digest: str) -> str:
        """At a rollback, return where the file is that the program had made of the project's earlier one."""
        if not self.has_been_here:
            return ""
        for conflict in reversed(self._record.conflicts):
            if conflict.is_made_of(path, digest) and not conflict.is_superseded and self.tree.stat(conflict.aside):
                self._record.conflicts.remove(conflict)
                return conflict.aside
        return ""

    def _discard_staged(self) -> None:
        with suppress(FileNotFoundError, NotADirectoryError):
            for name in self.tree.list_names(RECORD_FOLDER):
                if (path := f"{RECORD_FOLDER}/{name}").startswith(STAGED) and not self.tree.is_folder(path):
                    self.tree.remove(path)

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
                failures.append(str(_explain(step.path, error)))
                self._record.uploads.clear()
                self._set_placed(step.path, step.base)
                for brought in self._record.brought.values():
                    brought.pop(step.path, None)
        if self._record.steps:
            self._record.steps = []
            self.save()
        return failures

    def _do(self, step: MergeStep) -> None:
        """Do a step, unless that has happened before a crash."""
        tree = self.tree
        if step.source and not tree.stat(step.source):
            return
        if step.aside and tree.stat(step.path) and not tree.stat(step.aside):
            tree.move(step.path, step.aside)
        if not step.source:
            tree.remove(step.path)
            return
        if not step.source.startswith(STAGED) and tree.is_folder(step.source):
            tree.remove(step.path)  # a folder cannot be renamed over a file
        tree.move(step.source, step.path)
        if posixpath.basename(step.path) == _SSH_KEYS:
            for folder in PurePosixPath(step.path).parents:
                tree.protect_folder(str(folder))

    def _set_placed(self, path: str, digest: str) -> None:
        self.forget(path)
        if digest != ABSENT:
            self._record.placed[path] = digest

    def _remember(self, version: str) -> None:
        if version not in self._record.versions:
            self._record.versions = [*self._record.versions, version][-_MAX_REMEMBERED:]


def _get_digest(files: SentFiles, path: str) -> str:
    return files.versions[path].digest if path in files.versions else ABSENT


def _explain(path: str, error: OSError | RuntimeError) -> RuntimeError:
    reason = error.strerror if isinstance(error, OSError) else error
    return RuntimeError(f"your file {path} cannot be written to its volume: {reason}")
