"""Where the kept ``VOLUME`` folders of a snapshot go at a restore (``docs/backups.md``).

A folder can have got or lost a volume since. Its data goes to the home that it has now. Nodes restore by this, and
plans word it. In these layouts, the home of a volume is the name of its folder in a snapshot.
"""

import posixpath
import re
from collections.abc import Collection, Iterator, Mapping
from hashlib import sha256
from typing import NamedTuple

import msgspec

from ..hosting._data_layout import DataLocation, Layout, locate

_MAX_SLUG = 100  # characters of a path in the name of its folder


class FolderTransfer(NamedTuple):
    """The source in a snapshot, and the target at a restore, of one folder of a service.

    A path of a service whose data is, or was, on the container's own disk.
    """

    path: str
    source: DataLocation  # in the snapshot
    target: DataLocation


class _Mount(msgspec.Struct):
    """A volume's mount in a reservation's signed JSON, with only the fields that backups need."""

    volume_id: str
    mountpoint: str


class _Container(msgspec.Struct):
    """A container in a reservation's signed JSON, with only the fields that backups need."""

    workload_id: int
    volumes: list[_Mount] | None = None


class _Options(msgspec.Struct):
    """The options of a workload in a reservation's signed JSON, with only the fields that backups need."""

    workload_id: int = 0
    name: str = ""
    backup: msgspec.Raw = msgspec.Raw()
    single_files: tuple[str, ...] = ()


class _Text(msgspec.Struct):
    """A reservation's signed JSON of any version, parsed only for the mounts and options that backups need."""

    containers: list[_Container] | None = None
    options: list[_Options] | None = None


def name_kept_folder(service: str, path: str) -> str:
    """Return the name that a kept folder has beside the volumes of a snapshot, as ``db@var-lib-mysql-6d1f0a3c``."""
    slug = "-".join(re.findall(r"\w+", path, re.ASCII))[-_MAX_SLUG:]
    return f"{service}@{slug}-{sha256(path.encode()).hexdigest()[:8]}"


def read_layouts(text: str, only: Collection[int] | None = None) -> dict[str, dict[str, str]]:
    """Return the mounted volumes of the services in a signed text, by the name of each, or else by its number."""
    read = msgspec.json.decode(text, type=_Text)
    listed = {entry.workload_id: entry for entry in read.options or ()}
    containers = [(entry, listed.get(entry.workload_id, _Options())) for entry in read.containers or ()]
    saved = [mount for container, options in containers if options.backup for mount in container.volumes or ()]
    names = {mount.volume_id: posixpath.basename(mount.mountpoint) for mount in saved}
    return {
        options.name or str(container.workload_id): {
            posixpath.normpath(mount.mountpoint): names.get(mount.volume_id, mount.volume_id)
            for mount in container.volumes or ()
            if mount.mountpoint not in options.single_files
        }
        for container, options in containers
        if not options.backup and (only is None or container.workload_id in only)
    }


def match_services(saved: Collection[str], present: Collection[str], *, is_same_app: bool) -> dict[str, str]:
    """Return what each service of a snapshot is called now. A copy gives new numbers to those without names."""
    matched = {name: name for name in saved if name in present and (is_same_app or not name.isdecimal())}
    before, after = (sorted(filter(str.isdecimal, names), key=int) for names in (saved, present))
    if not is_same_app and len(before) == len(after):
        matched.update(zip(before, after, strict=True))
    return matched


def list_transfers(saved: Layout, present: Layout) -> Iterator[FolderTransfer]:
    """Yield the transfers of one service, with outer folders first. A kept folder without a home gets one again."""
    for path in sorted({*saved, *present}):
        source = locate(saved, path)
        target = locate(present, path)
        if source and source.is_kept:
            yield FolderTransfer(path, source, target or DataLocation(path, "/"))
        elif source and target and target.is_kept:
            yield FolderTransfer(path, source, target)


def add_kept(layouts: Mapping[str, Layout], kept: Mapping[str, Collection[str]]) -> dict[str, Layout]:
    """Return the layouts of some services with their kept folders."""
    return {name: {**layout, **{path: path for path in kept.get(name, ())}} for name, layout in layouts.items()}
