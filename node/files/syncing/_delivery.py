"""Brings a customer's files to a container that is about to start, unless they would replace those of its program."""

import os
import posixpath
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path

import msgspec

from ....common.private_files import replace_private_file
from ....common.words import brief
from ....rules import WorkloadOptions, find_mountpoint
from ....rules.hosting._data_layout import SINGLE_FILE, names_folder
from ....rules.reservation._options import FileConflict
from ...containers._arguments import list_single_files, locate_volumes, name_copy, normal_path
from ...containers._volume_populate import lock_volume
from ...system._workload import LocalWorkload
from .._copies import identify_version
from ._merge import RECORD, VolumeMerge
from ._mounts import FilledMounts, relate
from ._sent_files import SentFiles
from ._tree import Owner, Tree

ReadFolder = Callable[[str], SentFiles]
"""Returns the uploaded folder with some digest."""

_CONFLICTS = "conflicts.json"
_DELIVERED = "delivered.json"  # beside the volumes, so that a restore does not make a version new again
_MAX_DELIVERED = 256


class FileClash(RuntimeError):
    """Raised when both the customer and the container's program have changed the same file in a volume."""


class FileDelivery:
    """Puts the files of the customer's project into the volumes of a container that is about to start.

    ``options`` are unsealed; ``volumes`` are by id.

    Call `refuse_clashes` and `fill_single_files` before podman mounts the volumes, and then `fill`.
    """

    def __init__(
        self, workload: LocalWorkload, options: WorkloadOptions, volumes: Mapping[str, Path], read_folder: ReadFolder
    ) -> None:
        self._workload = workload
        self._options = options
        self._read_folder = read_folder
        self._mounts = FilledMounts(workload, options, volumes)
        self._mounted = locate_volumes(workload, volumes)
        self._single_files = sorted(options.uploads.keys() & list_single_files(options))
        self._conflicts = list[FileConflict]()

    def refuse_clashes(self) -> None:
        """Raise `FileClash` at the first start with new files, if the program has written where these would go."""
        options = self._options
        if not options.files_revision or identify_version(self._workload) in self._list_delivered():
            return
        paths = []
        for target in (*sorted(self._mounts.folders), *self._single_files):
            with lock_volume(self._mounted[target]):
                filling = self._mounts.open(self._mounted[target])
                if not (filling.has_been_here or self._is_delivered(filling, target)):
                    paths += [self._locate(target, path) for path in filling.list_clashes(self._read(target).digests)]
        if paths := [path for path in paths if not find_mountpoint(options.overwrites, path)]:
            listed = brief(", ".join(paths), 200)
            raise FileClash(f"you and the app have both changed {listed}; run up again, which names the ways on")

    def fill_single_files(self) -> None:
        """Merge the uploaded files that are mounts of their own. A mount keeps the file that it has once got."""
        for target in self._single_files:
            self._fill(target, None)

    def fill(self, user: Owner | None, new_owner: Owner | None) -> None:
        """Merge the folders. New files get ``new_owner``; those of root go to the ``user`` of the container."""
        for target in sorted(self._mounts.folders):
            self._fill(target, None if target in self._options.read_only else new_owner)
        self._undo_late_joins()
        if self._conflicts != load_conflicts(self._workload):
            replace_private_file(self._workload.folder / _CONFLICTS, msgspec.json.encode(self._conflicts))
        delivered = self._list_delivered()
        if self._options.files_revision and (version := identify_version(self._workload)) not in delivered:
            text = msgspec.json.encode([*delivered, version][-_MAX_DELIVERED:])
            replace_private_file(self._workload.folder / _DELIVERED, text)
        if new_owner:
            self._give_private_files(new_owner)
        if user:
            self._give_all_files(user)

    def _fill(self, target: str, owner: Owner | None) -> None:
        options = self._options
        tmpfs = [entry.partition(":")[0] for entry in options.tmpfs]
        mountpoints = dict.fromkeys(map(normal_path, (*self._mounted, *options.copies, *options.folders, *tmpfs)))
        with lock_volume(self._mounted[target]):
            filling = self._mounts.open(self._mounted[target])
            filling.take_over(self._workload.service_names)
            if options.files_revision:
                filling.join_late()
            if self._is_delivered(filling, target):
                filling.remember_version()
            else:
                files = self._read(target)
                filling.merge(files, relate(mountpoints, target), owner, upload=options.uploads.get(target, ""))
                filling.add_folders(files.folders)
        for conflict in filling.list_conflicts():
            aside = "" if target in self._single_files else conflict.aside and f"{target}/{conflict.aside}"
            self._conflicts.append(FileConflict(self._locate(target, conflict.path), conflict.reported_cause, aside))

    def _undo_late_joins(self) -> None:
        filled = {self._mounted[target] for target in self._options.filled}
        for volume in set(self._mounted.values()) - filled:
            if Tree(volume).stat(RECORD):
                with lock_volume(volume):
                    self._mounts.open(volume).undo_late_join()

    def _give_private_files(self, owner: Owner) -> None:
        """Give a user the files that only their owner can read."""
        options = self._options
        root_user = self._workload.uid_base
        private = set(options.user_files)
        for path in private & options.copies.keys():
            os.chown(self._workload.folder / "disk" / name_copy(normal_path(path), options.files[path].content), *owner)
        for target in private.intersection(options.single_files):
            Tree(self._mounted[target]).change_owner(SINGLE_FILE, root_user, *owner)
        for target in (*self._mounts.folders, *self._single_files):
            with lock_volume(self._mounted[target]):
                self._mounts.open(self._mounted[target]).give_private_files(owner)

    def _give_all_files(self, user: Owner) -> None:
        if self._mounts.folders:
            os.chown(self._mounts.cover, *user)  # or a program could not change the modes of all that it sees
        for target in (*self._mounts.folders, *self._single_files):
            if target not in self._options.read_only:
                with lock_volume(self._mounted[target]):
                    self._mounts.open(self._mounted[target]).give_to(user)

    def _is_delivered(self, filling: VolumeMerge, target: str) -> bool:
        """Return whether a volume has its uploaded folder, which then need not be read."""
        return target in self._options.uploads and filling.has_upload(self._options.uploads[target])

    def _read(self, target: str) -> SentFiles:
        options = self._options
        if target in options.uploads:
            return self._read_folder(options.uploads[target])
        files = {path: options.files[path] for path in options.filled[target] if path in options.files}
        folders = [posixpath.relpath(path, target) for path in options.filled[target] if names_folder(path)]
        return SentFiles.of(relate(files, target), folders)

    def _locate(self, target: str, path: str) -> str:
        """Return the path in the container for one in a volume."""
        return target if target in self._single_files else f"{target}/{path}"

    def _list_delivered(self) -> list[str]:
        with suppress(FileNotFoundError):
            return msgspec.json.decode((self._workload.folder / _DELIVERED).read_bytes(), type=list[str])
        return []


def load_conflicts(workload: LocalWorkload) -> list[FileConflict]:
    """Return the files of which the version that has started last has met two versions."""
    with suppress(FileNotFoundError):
        return msgspec.json.decode((workload.folder / _CONFLICTS).read_bytes(), type=list[FileConflict])
    return []
