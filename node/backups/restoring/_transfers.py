"""Finds out which folders of a snapshot go to kept folders, or to the volumes that have taken their places."""

import posixpath
import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

import msgspec

from ....rules import MANIFEST_PATH, VOLUMES_FOLDER, DataLocation, SnapshotManifest
from ....rules.hosting._data_layout import Layout, is_within
from ....rules.reservation._saved_folders import (
    FolderTransfer,
    add_kept,
    list_transfers,
    match_services,
    name_kept_folder,
    read_layouts,
)
from ...containers._volume_anonymous import is_usable
from .._anonymous_volumes import list_services, read_homes
from .._app import NodeApp
from .._failures import ResticError
from .._restic import Restic, read_messages
from .._state import AnonymousVolume


class SnapshotEntry(msgspec.Struct):
    """A parsed line of ``restic ls``, which describes the snapshot or one of its files or folders."""

    tags: tuple[str, ...] = ()
    path: str = ""
    type: str = ""
    uid: int = 0
    gid: int = 0
    mode: int = 0  # as Go has it


class RestorePath(NamedTuple):
    """Maps a folder of a backup snapshot to the volume or container folder into which it is restored.

    A folder of a snapshot, and where it goes. The homes are names in `VOLUMES_FOLDER`.
    """

    source: DataLocation
    target: DataLocation
    others: tuple[str, ...]  # the folders in it that have routes of their own, from its top
    service: str
    kept: AnonymousVolume | None  # the home of the target, unless that is a volume

    @property
    def is_direct(self) -> bool:
        """Whether it goes back as a volume does."""
        return self.source == self.target and self.source.folder == "/" and not self.others


def locate_in_container(place: DataLocation) -> str:
    return f"{VOLUMES_FOLDER}/{place.home}{place.folder}".rstrip("/")


def list_entries(restic: Restic, snapshot: str, folder: str) -> list[SnapshotEntry]:
    argv = ("ls", "--json", "--no-lock", snapshot, folder)
    try:
        return read_messages(restic.ask(*argv), SnapshotEntry)
    except ResticError as error:
        if re.search("failed to load snapshot.*not exist", error.errors):
            raise RuntimeError(f"the repository has no snapshot {snapshot[:8]}") from error
        raise


def plan_routes(app: NodeApp, restic: Restic, snapshot: str, saved_folders: set[str]) -> list[RestorePath]:
    """Return the routes of a snapshot that has some folders, with outer ones first. Nothing changes."""
    container = restic.container
    services = list_services(app)
    names = {gwid: name for name, gwid in container.volume_ids.items()}
    homes = {service: read_homes(app, gwid, container.lifecycle.root_size) for service, gwid in services.items()}
    has_kept = any(path == home for layout in homes.values() for path, home in layout.items())
    if not (has_kept or any("@" in name for name in saved_folders)):
        return []
    saved, is_same_app = _read_saved(app, restic, snapshot)
    # A new app has no homes yet. A move fills it from an earlier snapshot, whose kept folders may have volumes by now.
    planned = read_layouts(app.revision.text.json) if app.state.is_new else {}
    routes = list[RestorePath]()
    for then, now in match_services(saved, services, is_same_app=is_same_app).items():
        present = planned.get(now, {}) | {path: names.get(home, home) for path, home in homes[now].items()}
        transfers = list(list_transfers(saved[then], present))
        found = [
            _make_route(transfer, transfers, then, AnonymousVolume(services[now], now, "")) for transfer in transfers
        ]
        routes += [route for route in found if route.source.home in saved_folders]
    for route in routes:
        _check_target(app, route, container.disks)
    used = {home for layout in saved.values() for home in layout.values()} & saved_folders
    return [route for route in routes if not _gives_way(route, _list_rivals(route, routes, used), restic, snapshot)]


def _read_saved(app: NodeApp, restic: Restic, snapshot: str) -> tuple[dict[str, Layout], bool]:
    """Return the layouts that the services had, and whether they were those of this very reservation."""
    try:
        manifest = msgspec.json.decode(restic.ask("dump", "--no-lock", snapshot, MANIFEST_PATH), type=SnapshotManifest)
        layouts = read_layouts(manifest.json)
        for text in manifest.earlier:
            layouts |= read_layouts(text.json, text.workload_ids)
    except (ValueError, RecursionError) as error:
        raise RuntimeError(f"snapshot {snapshot[:8]} has no valid {MANIFEST_PATH}") from error
    mounts = {
        service: {path: home for path, home in layout.items() if is_usable(path) and "/" not in home}
        for service, layout in layouts.items()
        if not (service.isdecimal() and int(service) in manifest.unstarted)
    }
    kept = {service: list(filter(is_usable, paths)) for service, paths in manifest.kept.items()}
    return add_kept(mounts, kept), manifest.reservation_id == app.origin.reservation_id


def _make_route(
    transfer: FolderTransfer, transfers: list[FolderTransfer], earlier_name: str, owner: AnonymousVolume
) -> RestorePath:
    path, source, target = transfer
    others = tuple(other.path.removeprefix(path) for other in transfers if other.path.startswith(f"{path}/"))
    kept = None
    if source.is_kept:
        source = source._replace(home=name_kept_folder(earlier_name, source.home))
    if target.is_kept:
        kept = msgspec.structs.replace(owner, path=target.home)
        target = target._replace(home=name_kept_folder(owner.service, target.home))
    return RestorePath(source, target, others, owner.service, kept)


def _check_target(app: NodeApp, route: RestorePath, volumes: Mapping[str, object]) -> None:
    if route.kept:
        records = app.locate(route.kept.gwid).records().values()
        if any(record.is_prepared and not record.keeps_folders for record in records):  # it would undo the restore
            raise RuntimeError(f"{route.service} runs as version 0.3 has started it; stop the app, and restore again")
    elif route.target.home not in volumes:
        where = f"the data of {route.service} is on volume {route.target.home} now, which is in no backup"
        raise RuntimeError(f"{where}; restore the snapshot as a new app, with --name")


def _list_rivals(route: RestorePath, routes: list[RestorePath], used_volumes: set[str]) -> Iterator[str]:
    """Yield the other folders of the snapshot that belong in the same place, as services share a volume by now."""
    target = route.target
    if target.home in used_volumes:
        yield locate_in_container(target)
    for other in routes:
        outer = other.target
        if other.service != route.service and outer.home == target.home and is_within(target.folder, outer.folder):
            inner = posixpath.relpath(target.folder, outer.folder)
            yield posixpath.normpath(f"{locate_in_container(other.source)}/{inner}")


def _gives_way(route: RestorePath, rivals: Iterator[str], restic: Restic, snapshot: str) -> bool:
    """Return whether a route is left out, as only a rival has files. Raise if both have some."""

    def has_files(folder: str) -> bool:
        return any(entry.path.startswith(f"{folder}/") for entry in list_entries(restic, snapshot, folder))

    if not any(map(has_files, rivals)):
        return False
    if has_files(locate_in_container(route.source)):
        shared = f"{route.service} shares the volume {route.target.home} now, but had files of its own then"
        raise RuntimeError(f"{shared}; restore the snapshot as a new app, with --name")
    return True
