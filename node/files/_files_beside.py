"""Finds the other files that a program keeps beside its single files and its copies. They are in no backup."""

import os
import posixpath
import threading
from contextlib import suppress
from itertools import islice
from pathlib import Path

from ...errors import printable
from ...rules.hosting._data_layout import SIDE_SUFFIXES, find_mountpoint, is_within
from ..containers._arguments import normal_path
from ..containers._volume_anonymous import path_of, unmounted_volumes
from ..containers._volume_populate import open_folder, path_to
from ..system._workload import LocalWorkload, VersionRecord
from ._copies import load_copies
from ._wal_files import open_logs
from ._wal_locations import find_own_home, list_databases, list_volumes, load_leases
from ._written import has_data

_MAX_NAMED = 8  # other files beside one database
_MAX_SEARCHED = 1000  # entries of its folder
_LOCKS = (".pid", ".lock")
_NO_DATA = (*SIDE_SUFFIXES, *_LOCKS)
_HOLD_TIME = 3600.0  # seconds

_held: dict[tuple[Path, int], tuple[float, list[str]]] = {}  # each list after its end, by container and version
_lock = threading.Lock()


def list_files_beside(workload: LocalWorkload, now: float) -> list[str]:
    """Return such files of a container. ``now`` is by `time.monotonic`.

    Once there are some, the list stays for an hour: each other one is a new result, and an entry in the history.
    """
    key = workload.folder, workload.since
    with _lock:
        for ended in [each for each, (end, _) in _held.items() if end <= now]:
            del _held[ended]
        if key in _held:
            return _held[key][1]
    files = _search(workload)
    if files:
        with _lock:
            _held[key] = now + _HOLD_TIME, files
    return files


def forget_files_beside(workload: LocalWorkload) -> None:
    """Let the next list be up to date."""
    with _lock:
        _held.pop((workload.folder, workload.since), None)


def find_logs_of_copies(workload: LocalWorkload) -> dict[str, list[str]]:
    """Return the logs of databases in the root of the version that was created last, by the copies they belong to."""
    copies = load_copies(workload)
    root = workload.at(copies.since).root_folders["UpperDir"]
    found = {}
    for copy in copies.mounted:
        parent, name = posixpath.split(copy.path)
        with suppress(OSError), open_folder(root, parent) as folder, open_logs(folder, name) as logs:
            if logs:
                found[copy.path] = [copy.path + suffix for suffix in logs]
    return found


def list_watched_folders(workload: LocalWorkload) -> list[str]:
    """Return the ``VOLUME`` folders without a volume that have mounted files, and none of them in a subfolder."""
    image = (workload.load_record() or VersionRecord()).image
    files = _list_mounted_files(workload)
    return [
        folder
        for folder in (unmounted_volumes(workload, image) if image and files else ())
        if {posixpath.dirname(path) for path in files if is_within(path, folder)} == {folder}
    ]


def _list_mounted_files(workload: LocalWorkload) -> list[str]:
    return [*list_databases(workload), *(copy.path for copy in load_copies(workload).mounted)]


def _search_watched(workload: LocalWorkload, folder: str) -> list[str]:
    """Return the entries of a watched folder that do not belong to its mounted files."""
    logs = [path + suffix for path in list_databases(workload) for suffix in SIDE_SUFFIXES]
    known = {*_list_mounted_files(workload), *logs, *list_volumes(workload)}
    with suppress(OSError), os.scandir(path_of(workload.folder / "disk", folder)) as entries:
        paths = {posixpath.join(folder, entry.name) for entry in islice(entries, _MAX_SEARCHED)}
        return sorted(path for path in paths - known if not path.endswith(_LOCKS))[:_MAX_NAMED]
    return []


def _search(workload: LocalWorkload) -> list[str]:
    """Return those that a container has in its watched folders, or has written to its root file system."""
    found = {path for folder in list_watched_folders(workload) for path in _search_watched(workload, folder)}
    databases = list_databases(workload)
    mountpoints = [*list_volumes(workload), *map(normal_path, workload.options.folders)]
    for target, lease in load_leases(workload).items():  # until a version starts, these are of the one before it
        place = lease.place
        if place.kind != "root" or target not in databases:
            continue
        with suppress(OSError), open_folder(find_own_home(workload, place), place.folder) as folder:
            with os.scandir(folder) as entries:
                names = [entry.name for entry in islice(entries, _MAX_SEARCHED) if not entry.name.endswith(_NO_DATA)]
            written = [posixpath.join(place.folder, name) for name in names if has_data(path_to(folder) / name)]
            found.update(sorted(path for path in written if not find_mountpoint(mountpoints, path))[:_MAX_NAMED])
    return sorted(printable(path) for path in found)
