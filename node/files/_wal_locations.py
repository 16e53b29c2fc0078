"""Where the logs of a container's single files and shared files are while it has them. ``loans.json`` records that.

SQLite keeps its log beside the mount point of its database. So the log is on whatever has the folder of that.
"""

import os
import posixpath
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Literal

import msgspec

from ...common.private_files import replace_private_file
from ...rules import find_mountpoint
from ...rules.hosting._data_layout import LOG_SUFFIXES
from ..containers._arguments import list_single_files, normal_path
from ..containers._volume_anonymous import path_of, unmounted_volumes
from ..containers._volume_populate import open_folder, path_to
from ..system._mounts import RESOLVE_IN_ROOT, RESOLVE_NO_MAGICLINKS, open_path
from ..system._proc import find_proc_folder
from ..system._workload import LocalWorkload, VersionRecord
from ._copies import load_copies

_FILE = "loans.json"
_MAX_NAME = 230  # bytes; a longer name leaves no room for a suffix
_LOCK = threading.RLock()

Kind = Literal["root", "kept", "volume", "share", "tmpfs"]


class WalLocation(msgspec.Struct, frozen=True):
    """Where a container writes the write-ahead log of a mounted file: a path on its disk or in a volume."""

    kind: Kind
    home: str  # the `since` of a root file system, the id of a volume, the source of a share, or else the mount point
    path: str

    @property
    def folder(self) -> str:
        return posixpath.dirname(self.path)

    @property
    def name(self) -> str:
        return posixpath.basename(self.path)

    @property
    def is_common(self) -> bool:
        """Whether other containers can have the same place."""
        return self.kind in ("volume", "share")


class WalLease(msgspec.Struct, frozen=True):
    """Records that a container holds a mounted SQLite file's write-ahead log, so that the node saves it afterwards."""

    volume: str  # of the file; for a shared file, its path on the node
    place: WalLocation
    owner: tuple[str, str]  # the service and the path whose logs they are; a job only borrows those of a service
    has_lost_logs: bool = False  # whether others were set aside in the days before

    @property
    def is_shared_file(self) -> bool:
        return self.volume.startswith("/")


def list_databases(workload: LocalWorkload) -> dict[str, str]:
    """Return the volumes of the single files that a container can write to, by mount point.

    A file whose log is mounted, too, is left out: that log has its home, and replacing it would detach its mount.
    """
    files = list_single_files(workload.options)
    return {
        path: gwid for path, gwid in list_volumes(workload).items() if path in files and _takes_logs(workload, path)
    }


def list_shared_files(workload: LocalWorkload) -> dict[str, str]:
    """Return the files of the node that a container can write to, by mount point, unless it has their folders, too."""
    shares = {normal_path(path): source for path, source in workload.options.folders.items()}
    lent = {lease.volume for lease in load_leases(workload).values()} if shares else ()  # their disk can be missing
    files = {}
    for path, source in shares.items():
        outer = find_mountpoint(shares, posixpath.dirname(path))
        is_in_its_folder = outer and Path(shares[outer], posixpath.relpath(path, outer)) == Path(source)
        is_file = source in lent or os.path.isfile(source)  # noqa: PTH113 - it raises no error
        if is_file and not is_in_its_folder and _takes_logs(workload, path):
            files[path] = source
    return files


def list_files_with_logs(workload: LocalWorkload) -> dict[str, str]:
    """Return all files whose logs a container is lent, by mount point, each with its `WalLease.volume`."""
    return list_databases(workload) | list_shared_files(workload)


def list_volumes(workload: LocalWorkload) -> dict[str, str]:
    """Return the ids of a container's volumes, by mount point."""
    return {normal_path(mount["mountpoint"]): mount["volume_id"] for mount in workload.spec.get("volumes", ())}


def _takes_logs(workload: LocalWorkload, path: str) -> bool:
    """Return whether a mounted file is writable, and the node can put logs beside it."""
    options = workload.options
    if path in map(normal_path, options.read_only) or len(os.fsencode(posixpath.basename(path))) > _MAX_NAME:
        return False
    mountpoints = {*list_volumes(workload), *map(normal_path, options.folders)}
    return mountpoints.isdisjoint(path + suffix for suffix in LOG_SUFFIXES)


def name_service(workload: LocalWorkload) -> str:
    """Return what a container is called in a copy of its app, too."""
    return workload.options.name or workload.gwid.partition("-")[2]


def locate_logs(workload: LocalWorkload, target: str, pid: int = 0) -> WalLocation:
    """Return the place of the logs of a single file. Only with the ``pid`` of its container, symlinks are followed."""
    resolve: Callable[[str], str] = partial(resolve_path, pid) if pid else normal_path
    options = workload.options
    image = (workload.load_record() or VersionRecord()).image
    homes: dict[str, tuple[Kind, str]] = {"/": ("root", str(workload.since)), "/dev": ("tmpfs", "/dev")}
    for path in unmounted_volumes(workload, image) if image else ():
        homes[resolve(path)] = "kept", path
    for text in options.tmpfs:
        path = resolve(text.partition(":")[0])
        homes[path] = "tmpfs", path
    for mount in workload.spec["volumes"]:
        homes[resolve(mount["mountpoint"])] = "volume", mount["volume_id"]
    for path, source in options.folders.items():
        homes[resolve(path)] = "share", source
    file = resolve(target)
    mountpoint = find_mountpoint(homes, posixpath.dirname(file))
    return WalLocation(*homes[mountpoint], normal_path(file.removeprefix(mountpoint)))


def resolve_path(pid: int, path: str) -> str:
    """Return where a path leads in the container of a process."""
    with suppress(OSError), open_folder(find_proc_folder(pid) / "root", "/") as root:
        opened = open_path(root, path, os.O_PATH, RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS)
        try:
            return normal_path(str(path_to(opened).readlink()))
        finally:
            os.close(opened)
    return normal_path(path)


def find_own_home(workload: LocalWorkload, place: WalLocation) -> Path:
    """Return the host path of a root file system, or of a kept folder."""
    if place.kind == "kept":
        return path_of(workload.folder / "disk", place.home)
    return workload.at(int(place.home)).root_folders["UpperDir"]


def load_leases(workload: LocalWorkload) -> dict[str, WalLease]:
    """Return the loans of a container, by the mount points of their files."""
    try:
        return msgspec.json.decode((workload.folder / _FILE).read_bytes(), type=dict[str, WalLease])
    except FileNotFoundError:
        return {}


@contextmanager
def change_leases(workload: LocalWorkload) -> Iterator[dict[str, WalLease]]:
    """Yield the loans of a container, and save what a ``with`` block has made of them."""
    file = workload.folder / _FILE
    with _LOCK:
        before = load_leases(workload)
        leases = dict(before)
        yield leases
        if leases != before or not file.exists():
            replace_private_file(file, msgspec.json.encode(leases))


def adopt_leases(workload: LocalWorkload, pid: int = 0) -> None:
    """Record the logs of a container that release 0.20 has created, from the version that it created last."""
    databases = list_databases(workload)
    if not databases:
        return
    with _LOCK:
        is_prepared = (workload.load_record() or VersionRecord()).is_prepared
        if (workload.folder / _FILE).exists() or not is_prepared or load_copies(workload).since != workload.since:
            return
        with change_leases(workload) as leases:
            for target, gwid in databases.items():
                leases[target] = WalLease(gwid, locate_logs(workload, target, pid), (name_service(workload), target))


def adopt_shared_files(workload: LocalWorkload, pid: int = 0) -> None:
    """Record the logs of the shared files of the version that was created last. Release 0.21 has not lent them."""
    files = list_shared_files(workload)
    is_prepared = (workload.load_record() or VersionRecord()).is_prepared
    if not (files and is_prepared and load_copies(workload).since == workload.since):
        return
    with change_leases(workload) as leases:
        for target in files.keys() - leases.keys():
            leases[target] = WalLease(
                files[target], locate_logs(workload, target, pid), (name_service(workload), target)
            )


def list_roots_with_logs(workload: LocalWorkload) -> set[int]:
    """Return the versions of a container whose root file systems may have logs."""
    return {int(lease.place.home) for lease in load_leases(workload).values() if lease.place.kind == "root"}
