"""Carries out the option ``filled`` of one container, for its folders and its uploaded files.

`_single_files` does so for a sealed database file.
"""

import os
import posixpath
from collections.abc import Iterable, Mapping
from contextlib import ExitStack
from pathlib import Path

from ....rules import DataMove, WorkloadOptions, find_mountpoint
from ....rules.hosting._data_layout import RECORD_FOLDER, is_within
from ...containers._arguments import list_single_files, locate_volumes, normal_path
from ...containers._data_locations import DataLocations, explaining_failure
from ...containers._volume_populate import open_folder
from ...system._workload import LocalWorkload
from .._copies import CopiedFile, CopiedFiles, identify_version
from ._joining import join_folder
from ._merge import VolumeMerge
from ._sent_files import SentFiles


class FilledMounts:
    """Prepares those volume mounts of a container that are filled with files from the customer's project.

    The volumes of one version that get the project's files. ``options`` are unsealed; ``volumes`` are by id.

    Its methods need the locks of the volumes, which a `FileDelivery` takes itself.
    """

    def __init__(self, workload: LocalWorkload, options: WorkloadOptions, volumes: Mapping[str, Path]) -> None:
        self._workload = workload
        self._options = options
        self._volumes = volumes
        self._mounted = locate_volumes(workload, volumes)
        self.folders = {target: self._mounted[target] for target in options.filled.keys() - list_single_files(options)}

    def make_covers(self) -> dict[str, Path]:
        """Return the mounts that hide each record behind an empty folder, so that no program serves or reads it."""
        if self.folders:
            self.cover.mkdir(exist_ok=True)
            self.cover.chmod(0o755)
            os.chown(self.cover, self._workload.uid_base, self._workload.uid_base)
        return {f"{target}/{RECORD_FOLDER}": self.cover for target in sorted(self.folders)}

    def make_record_folders(self) -> None:
        """Make the mount points of `make_covers`, which the runtime cannot do in a read-only volume."""
        for volume in self.folders.values():
            self.open(volume).make_record_folder()

    def list_shared(self) -> set[Path]:
        """Return the volumes on which another service may be running."""
        return {volume for volume in self.folders.values() if self.open(volume).has_others}

    def is_target(self, move: DataMove) -> bool:
        """Return whether a move ends in one of these volumes."""
        return self._volumes.get(move.target.home) in self.folders.values()

    def join(self, move: DataMove, home: Path, before: CopiedFiles) -> None:
        """Add the source of a move, which lies in ``home``, to the files of its target."""
        digests = relate(before.digests, move.path)
        filling = self.open(self._volumes[move.target.home])
        with explaining_failure(move), ExitStack() as stack:
            try:
                source = stack.enter_context(open_folder(home, move.source.folder))
            except FileNotFoundError, NotADirectoryError:
                return
            join_folder(filling, source, move.target.folder.lstrip("/"), move.others, digests)

    def adopt(
        self, moves: Iterable[DataMove], leaving: Iterable[CopiedFile], before: CopiedFiles, homes: DataLocations
    ) -> None:
        """Record which of the files that have just moved are the project's, so that the program's changes stay."""
        moved = [move.path for move in moves]
        copies = {copy.path: copy for copy in leaving if copy.locate(self._workload).exists()}
        mountpoints = [*self._mounted, *map(normal_path, self._options.copies)]
        for target, volume in self.folders.items():
            own = [path for path in before.digests if find_mountpoint(mountpoints, path) == target]
            arrived = [path for path in own if path in copies or find_mountpoint(moved, path)]
            if not (arrived or any(is_within(path, target) for path in moved)):
                continue
            filling = self.open(volume)
            for copy in (copies[path] for path in arrived if path in copies and homes.is_on_volume(path)):
                path = posixpath.relpath(copy.path, target)
                filling.take_copy(path, copy.locate(self._workload), is_written=copy.is_written(self._workload))
            filling.adopt(relate({path: before.digests[path] for path in arrived}, target), before.version)

    def undo_edits(self, moves: Iterable[DataMove]) -> None:
        """Bring the earlier files back in each volume whose folder becomes a copy again, as after a failed update."""
        copies = {normal_path(path): file for path, file in self._options.copies.items()}
        for move in moves:
            files = {path: file for path, file in relate(copies, move.path).items() if not _is_other(path, move)}
            if files and not move.source.is_kept and move.source.folder == "/":
                filling = self.open(self._volumes[move.source.home])
                if filling.is_joined:
                    filling.merge(SentFiles.of(files))
                    filling.leave()

    @property
    def cover(self) -> Path:
        """The empty folder that hides the records."""
        return self._workload.folder / "disk" / "cover"

    def open(self, volume: Path) -> VolumeMerge:
        """Return one of its volumes, as this version sees it."""
        workload = self._workload
        return VolumeMerge(
            volume, workload.options.name or workload.gwid, identify_version(workload), workload.uid_base
        )


def relate[Value](by_path: Mapping[str, Value], folder: str) -> dict[str, Value]:
    """Return the entries below a folder, by their paths in it."""
    start = f"{folder}/"
    return {path.removeprefix(start): value for path, value in by_path.items() if path.startswith(start)}


def _is_other(path: str, move: DataMove) -> bool:
    return bool(find_mountpoint(move.others, path))
