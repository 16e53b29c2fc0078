"""Writes a customer's files beside the record of their volume, each with the owner and the mode that it will have."""

import posixpath
import stat
from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from hashlib import sha256
from itertools import chain

from ....rules.hosting._data_layout import DATABASE_HEAD, RECORD_FOLDER, has_database_name, is_database
from ....rules.reservation._files import is_private
from ._sent_files import SentFiles
from ._tree import Owner, Tree

STAGED = f"{RECORD_FOLDER}/new-"
"""How the paths of these files begin."""


@dataclass(frozen=True, slots=True)
class Stager:
    """Writes the customer's new files to temporary paths in a volume, before a merge renames them into place.

    Stages the files of one merge. New ones get ``_owner``. The customer has changed the modes of ``_remoded``.
    """

    _tree: Tree
    _files: SentFiles
    _owner: Owner | None
    _remoded: Collection[str]
    _folder_owners: dict[str, Owner] = field(default_factory=dict)

    def stage(self, path: str, *, is_missing: bool, is_written: bool) -> str:
        """Write a file, and return where. It takes over the owner of the one that it replaces, and a program's mode."""
        version = self._files.versions[path]
        chunks = self._files.read(path, version)
        first = next(chunks, b"")
        present = None if is_missing else self._tree.stat(path)
        mode = _widen(path, version.mode, first)
        if present is None or not stat.S_ISREG(present.st_mode):
            return stage(self._tree, path, chain([first], chunks), mode, self._choose_owner(path))
        if path not in self._remoded and not (present.st_mode ^ mode) & stat.S_IXUSR:
            mode = present.st_mode & (0o777 if is_written else 0o755 | mode)
        return stage(self._tree, path, chain([first], chunks), mode, (present.st_uid, present.st_gid))

    def change_mode(self, path: str) -> None:
        """Give a file that is in the volume the customer's new mode."""
        mode = self._files.versions[path].mode
        with suppress(OSError):
            self._tree.change_mode(path, _widen(path, mode, self._tree.read(path, DATABASE_HEAD) or b""))

    def _choose_owner(self, path: str) -> Owner:
        if self._owner:
            return self._owner
        folder = posixpath.dirname(path)
        if folder not in self._folder_owners:
            status = self._tree.stat_nearest_folder(folder)
            self._folder_owners[folder] = (status.st_uid, status.st_gid)
        return self._folder_owners[folder]


def stage(tree: Tree, path: str, chunks: Iterable[bytes], mode: int, owner: Owner | None = None) -> str:
    """Write the next content of a path, and return where. The default owner is that of the path, or of its folder."""
    staged = STAGED + sha256(path.encode()).hexdigest()[:32]
    if owner is None:
        like = tree.stat(path) or tree.stat_nearest_folder(posixpath.dirname(path))
        owner = (like.st_uid, like.st_gid)
    try:
        tree.write(staged, chunks, mode, owner)
    except OSError, RuntimeError:
        tree.remove(staged)
        raise
    return staged


def _widen(path: str, mode: int, head: bytes) -> int:
    """Let all users write to a database that they can read, as many programs start as root and become another user."""
    is_shared = not is_private(mode) and (is_database(path, head[:DATABASE_HEAD]) if head else has_database_name(path))
    return mode | 0o666 if is_shared else mode
