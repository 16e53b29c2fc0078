"""Chooses the mounts whose files do not fit into a signed text, and lists these files for their upload."""

import posixpath
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice
from math import ceil
from typing import NamedTuple

from ....common.words import brief
from ....errors import InputError
from ....rules import MAX_FILES_BYTES, EmbeddedFile, find_mountpoint
from ....rules.hosting._data_layout import SINGLE_FILE
from ....rules.reservation._files import BLOCK_SIZE, MAX_PROJECT_BYTES, MAX_PROJECT_FILES, FileVersion
from .._folder import LocalFile, joined
from .._project import FolderUpload
from .._reader import ComposeReader
from ._bind import BindMount
from ._copies import MAX_FILES, FileCopier, can_be_mounted
from ._ignored_files import IgnoredFiles
from ._volumes import VolumeCollector

_ROOM = 2.2  # for the running files and wholly different ones, and for the file system itself
_BYTES_PER_INODE = 16 * 1024  # as ext4 has them
_WAYS_ON = "share a folder of your own server, or fill a named volume with cp"


class MountSize(NamedTuple):
    """The paths and bytes of one mount's files, counted against the limit for files embedded in a reservation."""

    service: str
    paths: Sequence[str]
    size: int
    source: str = ""  # as it is written; empty if it cannot be uploaded


def _find_excess(demands: Sequence[MountSize]) -> str:
    """Return the source whose upload helps most; empty if all fits, or if none helps."""
    movable = [demand for demand in demands if demand.source and demand.paths]
    if sum(demand.size for demand in demands) > MAX_FILES_BYTES:
        return max(movable, key=lambda demand: demand.size).source if movable else ""
    paths = defaultdict[str, set[str]](set)
    for demand in demands:
        paths[demand.service].update(demand.paths)
    movable = [demand for demand in movable if len(paths[demand.service]) > MAX_FILES]
    return max(movable, key=lambda demand: len(demand.paths)).source if movable else ""


class UploadPlanner:
    """Chooses the bind mounts whose files are too large for the signed reservation, and are uploaded instead.

    Call `choose`, then `add` for each chosen mount, and `finish` once the services have all their volumes.
    """

    def __init__(self, reader: ComposeReader, copies: FileCopier, ignored: IgnoredFiles) -> None:
        self._reader = reader
        self._copies = copies
        self._ignored = ignored
        self._sources = set[str]()  # as they are written
        self._added = list[BindMount]()

    def choose(self, binds: Sequence[BindMount], volumes: VolumeCollector, sealed: Sequence[MountSize]) -> None:
        """Take the largest of some ``binds`` until the rest fits beside what is ``sealed``. Uploaded ones stay so."""
        demands = list(sealed)
        for bind in binds:
            volume = volumes.find_present(bind.service, bind.target, bind.written)
            if self._reader.deployed.find_upload(bind.service.name, bind.target, volume):
                self._sources.add(bind.written)
            with suppress(InputError):  # which is reported when the mount is added
                files = self._reader.folder.list_below(bind.name).files if bind.name else {}
                paths = [joined(bind.target, path) for path in islice(files, MAX_FILES + 1)]
                if not all(map(can_be_mounted, islice(files, MAX_FILES))):
                    self._sources.add(bind.written)
                demands.append(
                    MountSize(bind.service.name, paths, sum(file.size for file in files.values()), bind.written)
                )
        while source := _find_excess([demand for demand in demands if demand.source not in self._sources]):
            self._sources.add(source)

    def has(self, bind: BindMount) -> bool:
        """Return whether the files of a mount are uploaded."""
        return bind.written in self._sources

    def add(self, bind: BindMount) -> None:
        self._added.append(bind)

    def finish(self) -> None:
        """Give the services their uploads, also for the volumes that lie in these mounts."""
        names = dict[str, int]()
        for bind in self._added:
            with self._reader.at(bind.part):
                for mount in self._list_mounts(bind):
                    names |= {file.name: file.size for file in self._add_upload(mount)}
                if len(names) > MAX_PROJECT_FILES or sum(names.values()) > MAX_PROJECT_BYTES:
                    limit = f"{MAX_PROJECT_BYTES // 2**30} GiB and {MAX_PROJECT_FILES:,} files"
                    raise InputError(f"with {brief(bind.written)}, the project has more than {limit}; {_WAYS_ON}")

    def _list_mounts(self, bind: BindMount) -> Iterator[BindMount]:
        service = bind.service
        yield bind
        for target in sorted(service.inner_volumes & service.filled):
            if find_mountpoint(service.volumes.keys() - service.inner_volumes, target) == bind.target:
                written = joined(bind.written, posixpath.relpath(target, bind.target))
                yield bind._replace(target=target, name=bind.name and bind.find_name(target), written=written)

    def _add_upload(self, bind: BindMount) -> list[LocalFile]:
        """Add the upload for one volume, and return the files of this computer in it."""
        service = bind.service
        volume = self._reader.project.volumes[service.volumes[bind.target]]
        deployed = self._reader.deployed
        digest = deployed.find_upload(service.name, bind.target, volume.name)
        kind = bind.find_kind(self._reader.folder)
        if digest and (kind == "missing" or (kind == "file" and self._copies.is_database(bind))):
            service.settings.setdefault("uploads", {})[bind.target] = digest
            if kind == "missing":
                self._reader.note(bind.part, f"this computer lacks {brief(bind.written)}, so the app keeps its files")
            return []
        listing = self._reader.folder.list_below(bind.name or "")
        mounts = (*service.volumes, *service.copies, *service.folders, *service.tmpfs)
        hidden = tuple(
            f"{path.removeprefix(f'{bind.target}/')}/" for path in mounts if path.startswith(f"{bind.target}/")
        )
        local = {path: file for path, file in listing.files.items() if not f"{path}/".startswith(hidden)}
        _require_text(local)
        self._copies.choose_modes(bind, local)
        surveyed = deployed.survey(volume.name) if digest else None
        sent = surveyed.sent if surveyed else {}
        files: dict[str, LocalFile | EmbeddedFile | FileVersion] = {
            path or SINGLE_FILE: file for path, file in local.items()
        }
        if kind == "folder":
            files |= self._list_kept(bind, sent, local)
        folders = [path for path in listing.empty_folders if not f"{path}/".startswith(hidden)]
        service.uploads[bind.target] = FolderUpload(bind.written, files, folders, sent)
        on_disk = max(sum(file.size + BLOCK_SIZE for file in local.values()), _BYTES_PER_INODE * len(local))
        volume.size = max(volume.size, ceil(_ROOM * on_disk / 2**30))
        volume.is_uploaded = True
        volume.has_been_copy = False  # it cannot stay one
        return list(local.values())

    def _list_kept(
        self, bind: BindMount, sent: Mapping[str, FileVersion], local: Mapping[str, LocalFile]
    ) -> dict[str, EmbeddedFile | FileVersion]:
        """Return the files that stay in an upload although this computer lacks them."""
        start = f"{bind.target}/"
        contents = self._reader.deployed.contents.get(bind.service.name, {})
        earlier: dict[str, EmbeddedFile | FileVersion] = dict(sent)
        earlier |= {path.removeprefix(start): contents[path] for path in contents.keys() & bind.sent}
        gone = {joined(bind.name or "", path): path for path in earlier.keys() - local.keys()}
        return {gone[name]: earlier[gone[name]] for name in self._ignored.select_kept(bind, gone)}


def _require_text(files: Mapping[str, LocalFile]) -> None:
    for path, file in files.items():
        if not path.isascii():
            try:
                path.encode()
            except UnicodeEncodeError:
                raise InputError(f"{brief(file.name)!a} has a name that is not UTF-8; rename it") from None
