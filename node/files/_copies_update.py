"""Takes copied files along when their folder becomes a volume, and brings them back at a rollback.

A folder has only an empty mount point for each copy. So the copies are linked into it, and `DataLocations` moves it as
the program saw it. Each step can be repeated after a crash. No program runs meanwhile that could reach these folders.
"""

import os
import posixpath
import stat
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path, PurePosixPath

from ...rules import DataMove, find_mountpoint
from ...rules.hosting._data_layout import is_within
from ..containers._data_locations import DataLocations
from ..containers._volume_populate import make_folder, open_folder, path_to
from ..system._workload import LocalWorkload
from ._copies import CopiedFile, CopiedFiles, list_written_folders, load_copies, save_copies
from .syncing._mounts import FilledMounts

MountRoot = Callable[[LocalWorkload], AbstractContextManager[Path]]
"""Mounts the root file system of an earlier version."""


class CopiedFilesUpdate:
    """Replaces the files that a node copies into a container at an update, and keeps those the app has changed.

    From the copies of the last version to the ``wanted`` ones. Call `move_data`, if needed, and then `finish`.
    """

    def __init__(
        self, workload: LocalWorkload, homes: DataLocations, wanted: CopiedFiles, filled: FilledMounts, *, has_run: bool
    ) -> None:
        self._workload = workload
        self._homes = homes
        self._filled = filled
        self._wanted = wanted
        self._before = load_copies(workload)
        self._moved = set(self._before.moved)
        paths = {copy.path for copy in wanted.mounted}
        self._leaving = [copy for copy in self._before.mounted if copy.path not in paths]
        self._arriving = [copy for copy in wanted.mounted if copy not in self._before.mounted]
        self._returning = [copy for copy in self._arriving if copy.name in self._moved]
        self._from_root = [move for move in homes.moves_from_root if _select(self._leaving, move)]
        self._to_root = [move for move in homes.moves_to_root if has_run and _select(self._returning, move)]

    @property
    def is_needed(self) -> bool:
        """Whether any data has to move."""
        return bool(self._homes.moves or self._from_root or self._to_root)

    def move_data(self, root: Path, mount_root: MountRoot, *, runs_as_root: bool) -> None:
        """Move all data that gets another home. ``root`` is the root file system of this version."""
        homes = self._homes
        earlier = self._workload.at(self._before.since)
        filled = self._filled
        filled.undo_edits([*homes.moves, *self._to_root])
        joining = [move for move in (*self._from_root, *homes.moves) if self._is_joining(move, root)]
        for move in self._from_root:
            if filled.is_target(move) or self._has_own_data(move) or homes.is_vacant(move, root):
                self._link_copies(move, earlier.root_folders["UpperDir"], runs_as_root=runs_as_root)
                with mount_root(earlier) as earlier_root:
                    if move in joining:
                        filled.join(move, earlier_root, self._before)
                    else:
                        homes.move_from_root(move, earlier_root, root)
        for move in homes.moves:
            if not move.source.is_kept or move.target.is_kept or not _select(self._leaving, move):
                continue
            if move in joining or self._is_written(move) or homes.is_vacant(move, root) or homes.was_copied(move):
                self._link_copies(move, homes.root_of(move.source), runs_as_root=runs_as_root)
        for move in self._to_root:
            homes.move_to_root(move, root)
        homes.move_data([move for move in homes.moves if move not in joining], root)
        for move in homes.moves:
            if move in joining:
                filled.join(move, homes.root_of(move.source), self._before)
        filled.adopt([*self._from_root, *homes.moves], self._leaving, self._before, homes)

    def _is_joining(self, move: DataMove, root: Path) -> bool:
        """Return whether the target of a move is a volume with the project's files that must not be replaced."""
        homes = self._homes
        if not self._filled.is_target(move):
            return False
        is_replaceable = homes.is_vacant(move, root) or homes.was_copied(move)
        return not is_replaceable or homes.root_of(move.target) in self._filled.list_shared()

    def finish(self) -> None:
        """Record the wanted copies, and delete the others unless they were written to. The root is not mounted."""
        workload = self._workload
        before = self._before
        after = self._wanted
        returned = self._take_back_copies()
        names = {copy.name for copy in after.mounted}
        written = {copy.name for copy in before.mounted if copy.is_written(workload)}
        covering = {copy.path for copy in self._arriving if self._homes.is_on_volume(copy.path)}
        after.retained = (before.retained | written) - names
        after.moved = self._moved - names
        after.covering = (before.covering | covering) & {copy.path for copy in after.mounted if copy not in returned}
        if after != before:
            save_copies(workload, after)
        for file in list((workload.folder / "disk").glob("file-of-*")):
            if file.name not in names and file.name not in after.retained:
                file.unlink()
        for copy in after.mounted:  # a link would count as a file that the program has made
            with suppress(OSError), _open_entry(workload.root_folders["UpperDir"], copy.path) as entry:
                if _is_link_of(entry, copy.locate(workload)):
                    entry.unlink()

    def _is_written(self, move: DataMove) -> bool:
        return any(copy.is_written(self._workload) for copy in _select(self._leaving, move))

    def _has_own_data(self, move: DataMove) -> bool:
        """Return whether a volume must not hide a copied folder. One that the copies have covered just comes back."""
        if any(copy.path in self._before.covering for copy in _select(self._leaving, move)):
            return False
        folders = list_written_folders(self._workload)
        return self._is_written(move) or any(is_within(folder, move.path) for folder in folders)

    def _link_copies(self, move: DataMove, home: Path, *, runs_as_root: bool) -> None:
        """Put the copies that leave in the place of their mount points. ``home`` has the source of the move."""
        home.mkdir(exist_ok=True)
        for copy in _select(self._leaving, move):
            file = copy.locate(self._workload)
            inner = PurePosixPath(copy.path).relative_to(move.path)
            path = PurePosixPath("/", move.source.folder, inner)
            make_folder(home, str(path.parent), self._workload.uid_base)
            with _open_entry(home, str(path)) as entry:
                if not file.exists() or not self._clear(entry, copy):
                    continue
                entry.hardlink_to(file)
            self._moved.add(copy.name)
            if not (runs_as_root or self._filled.is_target(move)):
                self._share(home, [path, *path.parents[: len(inner.parts)]], self._homes.root_of(move.target))

    def _clear(self, entry: Path, copy: CopiedFile) -> bool:
        """Take away what lies under a copy. Return False for the data of a volume, which has to go back there."""
        file = copy.locate(self._workload)
        if not _measure_file(entry) or _is_link_of(entry, file):
            entry.unlink(missing_ok=True)
        elif copy.path in self._before.covering:
            return False
        else:
            entry.rename(file.with_name(f"hidden-{time.time_ns()}"))
        return True

    def _share(self, home: Path, paths: Iterable[PurePosixPath], volume: Path) -> None:
        """Let those who can write to a volume also write to what only root could change as a copy."""
        wanted = volume.stat()
        for path in paths:
            with _open_entry(home, str(path)) as entry:
                status = entry.stat() if path.name == "" else entry.lstat()
                if status.st_uid == self._workload.uid_base and not stat.S_ISLNK(status.st_mode):
                    os.chown(entry, wanted.st_uid, wanted.st_gid)
                    entry.chmod(stat.S_IMODE(status.st_mode) | (wanted.st_mode & (stat.S_IWGRP | stat.S_IWOTH)))

    def _take_back_copies(self) -> list[CopiedFile]:
        """Give the copies that return with their folder what they have become on its volume, and return them."""
        targets = dict.fromkeys(self._to_root, self._workload.root_folders["UpperDir"])
        for move in self._homes.moves:
            if move.target.is_kept and not move.source.is_kept:
                targets[move] = self._homes.root_of(move.target)
        returned = []
        for move, home in targets.items():
            for copy in _select(self._returning, move):
                path = posixpath.join(move.target.folder, posixpath.relpath(copy.path, move.path))
                _take_back(copy.locate(self._workload), home, path)
                returned.append(copy)
        return returned


def _take_back(file: Path, home: Path, path: str) -> None:
    """Make a copy a link of the file at a path. Empty it if that was deleted, as a database does with its log."""
    with suppress(FileNotFoundError, NotADirectoryError), _open_entry(home, path) as entry:
        if _measure_file(entry):
            file.unlink()
            file.hardlink_to(entry)
            return
    os.truncate(file, 0)


def _select(copies: Iterable[CopiedFile], move: DataMove) -> list[CopiedFile]:
    """Return the copies in the folder of a move."""
    mountpoints = [move.path, *(f"{move.path}/{other}" for other in move.others)]
    return [copy for copy in copies if find_mountpoint(mountpoints, posixpath.dirname(copy.path)) == move.path]


@contextmanager
def _open_entry(home: Path, path: str) -> Iterator[Path]:
    """Yield a path whose folder is within a home. The entry itself can be a symlink."""
    with open_folder(home, posixpath.dirname(path)) as folder:
        yield path_to(folder) / posixpath.basename(path)


def _measure_file(entry: Path) -> int:
    """Return the size of a regular file; 0 for anything else."""
    return entry.stat().st_size if not entry.is_symlink() and entry.is_file() else 0


def _is_link_of(entry: Path, file: Path) -> bool:
    return os.path.samestat(entry.lstat(), file.stat())
