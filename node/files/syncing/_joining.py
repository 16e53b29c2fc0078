"""Adds the folder of one service to a volume that has files already, as when two services had a copy of it each.

No file is lost. Of two that differ, the one that was written last stays, and the other is set aside. A database counts
together with its logs. After a crash, the folder is just added again.
"""

import posixpath
import stat
from collections.abc import Iterable, Mapping

from ....rules.hosting._data_layout import SIDE_SUFFIXES
from ...containers._volume_copy import stage_copy
from ...containers._volume_populate import open_folder, path_to
from ._contents import has_data, has_digest, list_logs
from ._merge import VolumeMerge
from ._tree import CHUNK, Tree


def join_folder(
    filling: VolumeMerge, source: int, folder: str, excluded: Iterable[str], digests: Mapping[str, str]
) -> None:
    """Add the files of an open ``source`` to a ``folder`` of a volume. ``digests`` are those of the project's files."""
    volume = filling.tree
    volume.make_folders(folder)
    with open_folder(volume.root, f"/{folder}") as target, stage_copy(source, target, excluded) as staging:
        own = Tree(path_to(staging) / "files")
        waiting = [""]
        while waiting:
            parent = waiting.pop()
            for name in _without_logs(own.list_names(parent)):
                path = posixpath.join(parent, name)
                new_path = posixpath.join(folder, path)
                if own.is_folder(path) and volume.is_folder(new_path):
                    waiting.append(path)
                else:
                    _join_entry(filling, new_path, own, path, digests.get(path, ""))
    volume.sync()
    filling.save()


def _join_entry(filling: VolumeMerge, path: str, own: Tree, own_path: str, digest: str) -> None:
    """Decide between an entry of the service and that of the volume."""
    volume = filling.tree
    if volume.stat(path):
        if not has_data(own, own_path) or has_digest(own, own_path, digest) or _is_same(own, own_path, volume, path):
            return
        if filling.is_as_placed(path) or not has_data(volume, path):
            filling.forget(path)
            volume.remove(path)
        elif _read_last_write(own, own_path) < _read_last_write(volume, path):
            _move(own, own_path, volume, filling.choose_aside(path, "join"))
            return
    if volume.stat(path) or list_logs(volume, path):
        _move(volume, path, volume, filling.choose_aside(path, "join"))
    _move(own, own_path, volume, path)


def _without_logs(names: list[str]) -> list[str]:
    logs = {name + suffix for name in names for suffix in SIDE_SUFFIXES}
    return [name for name in names if name not in logs]


def _list_parts(tree: Tree, path: str) -> list[str]:
    """Return the suffixes of the logs of an entry, and an empty one for itself, as far as these exist."""
    return [suffix for suffix in (*SIDE_SUFFIXES, "") if tree.stat(path + suffix)]


def _move(source: Tree, path: str, target: Tree, new_path: str) -> None:
    for suffix in _list_parts(source, path):
        target.move(path + suffix, new_path + suffix, source)


def _read_last_write(tree: Tree, path: str) -> int:
    statuses = (tree.stat(path + suffix) for suffix in _list_parts(tree, path))
    return max((status.st_mtime_ns for status in statuses if status), default=0)


def _is_same(tree: Tree, path: str, other: Tree, other_path: str) -> bool:
    parts = _list_parts(tree, path)
    if parts != _list_parts(other, other_path):
        return False
    return all(_has_same_content(tree, path + suffix, other, other_path + suffix) for suffix in parts)


def _has_same_content(tree: Tree, path: str, other: Tree, other_path: str) -> bool:
    status = tree.stat(path)
    other_status = other.stat(other_path)
    if not (status and other_status) or stat.S_IFMT(status.st_mode) != stat.S_IFMT(other_status.st_mode):
        return False
    if stat.S_ISLNK(status.st_mode):
        return tree.read_link(path) == other.read_link(other_path)
    if not stat.S_ISREG(status.st_mode):
        return True
    with tree.open_file(path) as file, other.open_file(other_path) as other_file:
        while chunk := file.read(CHUNK):
            if chunk != other_file.read(CHUNK):
                return False
        return not other_file.read(1)
