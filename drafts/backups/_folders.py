"""Compares the folders of a snapshot with those of an app, and refuses a node that could not take them.

Kept folders are the ``VOLUME`` folders of images that have no volume.
"""

import posixpath
from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from ...errors import Conflict, as_warning, printable
from ...models.documents import Reservation
from ...models.manager import Manager
from ...models.node_lookup import look_up_node
from ...rules import (
    VOLUMES_FOLDER,
    ContainerReport,
    find_mountpoint,
    list_folders_without_volume,
    parse_gwid,
    report_of,
)
from ...rules.hosting._uploads import CODE_VOLUME
from ...rules.reservation._backups import KEPT_FEATURE
from ...rules.reservation._saved_folders import FolderTransfer, add_kept, list_transfers, match_services, read_layouts
from ..images._checks import ImageSettings
from ..inputs._sources import Sources
from ..revisions._base import RevisionBase, Version

KeptSizes = Mapping[str, Mapping[str, int]]
"""As `Snapshot.kept`: MiB, by service and path."""

ADD_VOLUME = "you mount a volume there"
_MIB_PER_GIB = 1024


class SnapshotContents(NamedTuple):
    """The description of which volumes and folders a backup snapshot has, to compare with an app's own."""

    version: Version | None  # None if the server no longer has it
    kept: KeptSizes
    is_same_app: bool = True  # whether it is of the reservation that gets it


def list_volume_names(version: Version) -> list[str]:
    """Return the folders that the volumes of an app have in its snapshots."""
    mounts = version.backup.fields["volumes"] if version.backup else ()
    return [mount["mountpoint"].removeprefix(f"{VOLUMES_FOLDER}/") for mount in mounts]


def read_reports(reservation: Reservation, version: Version) -> dict[str, ContainerReport]:
    """Return the reports of the services, by what a snapshot calls them."""
    reports = {parse_gwid(result.workload_id).workload_id: report_of(result) for result in reservation.results}
    return {
        service.name or str(number): reports[number]
        for number, service in version.services.items()
        if number in reports
    }


def list_used_folders(reservation: Reservation, version: Version) -> dict[str, list[str]]:
    """Return the kept folders in which the services of a version have data, as far as their node has told."""
    reports = read_reports(reservation, version)
    containers = {container.workload_id: container for container in reservation.data_reservation.containers}
    used = {}
    for number, service in version.services.items():
        name = service.name or str(number)
        if name in reports and number in containers:
            covered = [*(mount["mountpoint"] for mount in service.fields["volumes"]), *reports[name].unused_folders]
            folders = list_folders_without_volume(containers[number], reports[name])
            used[name] = [folder for folder in folders if not find_mountpoint(covered, folder)]
    return {name: folders for name, folders in used.items() if folders}


def list_declared_folders(manager: Manager, version: Version, sources: Sources) -> dict[str, list[str]]:
    """Return the kept folders of the services of a version, as far as registries tell them."""
    images = ImageSettings(manager, sources.logins, asks=sources.asks_registries, saved=sources.saved)
    declared = {}
    for number, service in version.services.items():
        tmpfs = (entry.partition(":")[0] for entry in service.options.get("tmpfs", ()))
        mounts = (mount["mountpoint"] for mount in service.fields["volumes"])
        covered = [*mounts, *tmpfs, *service.options.get("folders", ())]
        folders = sorted(map(posixpath.normpath, images.find_folders(service.fields) or ()))
        declared[service.name or str(number)] = [folder for folder in folders if not find_mountpoint(covered, folder)]
    return {name: folders for name, folders in declared.items() if folders}


def estimate_kept(app: RevisionBase) -> KeptSizes:
    """Return the kept folders that the next snapshot of an app will have, with their sizes in the last one."""
    snapshots = app.reply.status.backup.snapshots
    last: KeptSizes = snapshots[-1].kept if snapshots else {}
    return {
        name: {path: last.get(name, {}).get(path, 0) for path in report.image_volumes}
        for name, report in read_reports(app.reply.reservation, app.current).items()
        if report.saves_folders
    }


def require_kept_feature(manager: Manager, version: Version, folders: Mapping[str, Collection[str]], way: str) -> None:
    """Refuse the node of a version if it would leave some kept folders out. ``way`` works without an upgrade."""
    if folders and (node := _name_earlier_node(manager, version)):
        lacks = f"node {node} would leave out the data of {_name_folders(folders)}"
        raise Conflict(f"{lacks}; its farmer has to upgrade it, or {way}", next_step="node list")


def check_first_backups(manager: Manager, version: Version, sources: Sources) -> None:
    """Refuse a new app whose backups would lack the data of its images."""
    if _name_earlier_node(manager, version):
        require_kept_feature(manager, version, list_declared_folders(manager, version, sources), ADD_VOLUME)


def _name_earlier_node(manager: Manager, version: Version) -> str:
    """Return the name of the node of a version if its snapshots have only volumes."""
    node = look_up_node(manager, version.data["containers"][0]["node_id"])
    return (node.name or node.node_id) if node and KEPT_FEATURE not in node.features else ""


def require_root_size(manager: Manager, version: Version, kept: KeptSizes, way: str) -> None:
    """Refuse the node of a version if the kept folders of a service exceed the disk that it gives each container."""
    node = look_up_node(manager, version.data["containers"][0]["node_id"]) if kept else None
    if node is None or node.pool.disk or not node.root_size:
        return
    for service, sizes in kept.items():
        if (needed := sum(sizes.values()) / _MIB_PER_GIB) > node.root_size:
            data = f"the data of {_name_folders({service: sizes})} needs {needed:.1f} GiB"
            room = f"node {node.name or node.node_id} has {node.root_size} GiB for what is on no volume"
            raise Conflict(f"{data}, and {room}; {way}")


def _name_folders(folders: Mapping[str, Collection[str]]) -> str:
    return printable(", ".join(f"{service} in {' and '.join(paths)}" for service, paths in folders.items()))


def review_restore(
    manager: Manager, present: RevisionBase, saved: SnapshotContents, *, rolls_back: bool = False
) -> list[str]:
    """Return warnings about what only the app or only the snapshot has. Raise `Conflict` if a restore cannot work.

    If it ``rolls_back``, the services become as they were.
    """
    version = present.current
    reports = read_reports(present.reply.reservation, version)
    layouts = add_kept(read_layouts(version.text), {name: report.image_volumes for name, report in reports.items()})
    mounts = read_layouts(saved.version.text) if saved.version else {}
    earlier = add_kept({name: {} for name in saved.kept} | mounts, saved.kept)
    names = match_services(earlier, layouts, is_same_app=saved.is_same_app)
    transfers = {now: list(list_transfers(earlier[then], layouts[now])) for then, now in names.items()}
    paths = {name: [transfer.path for transfer in own] for name, own in transfers.items() if own}
    require_kept_feature(manager, version, paths or saved.kept, "you restore it as a new app, with --name")
    staying = {
        then: {
            path: size for path, size in sizes.items() if rolls_back or not _is_on_volume(layouts, names, then, path)
        }
        for then, sizes in saved.kept.items()
    }
    require_root_size(manager, version, staying, "mount a volume there with up, and then restore with --data-only")

    used = list_used_folders(present.reply.reservation, version)
    if rolls_back:  # otherwise the warning about its volume tells
        for name, report in reports.items():
            mounted = [path for path in report.mounted_image_volumes if find_mountpoint(layouts[name], path)]
            used[name] = [*used.get(name, ()), *mounted]
    then_by_now = {now: earlier[then] for then, now in names.items()}
    warnings: list[str] = [
        as_warning(f"the snapshot lacks the data of {_name_folders({name: lacking})}, so that stays as it is.")
        for name, folders in used.items()
        if (lacking := [path for path in folders if not find_mountpoint(then_by_now.get(name, ()), path)])
    ]
    if rolls_back:
        return warnings
    for name in sorted(saved.kept.keys() - names.keys()):
        left_out = _name_folders({name: saved.kept[name]})
        warnings.append(as_warning(f"the data of {left_out} is left out, as this app has no such service."))
    every = [transfer for own in transfers.values() for transfer in own]
    return [*warnings, *(_compare_volumes(version, saved.version, every) if saved.version else ())]


def _is_on_volume(layouts: Mapping[str, Mapping[str, str]], names: Mapping[str, str], service: str, path: str) -> bool:
    layout = layouts.get(names.get(service, ""), {})
    return layout.get(find_mountpoint(layout, path), path) != path


def _compare_volumes(target: Version, source: Version, transfers: Collection[FolderTransfer]) -> Iterator[str]:
    mounted = [name for name in list_volume_names(target) if name != CODE_VOLUME]
    saved = [name for name in list_volume_names(source) if name != CODE_VOLUME]
    if target.backup and saved and set(mounted).isdisjoint(saved) and not transfers:
        error = Conflict(f"the snapshot has the volumes {', '.join(saved)}, and this app has none with such a name")
        error.add_note("Add such a volume with up, or restore the snapshot as a new app, with --name.")
        raise error
    filled = {transfer.target.home: transfer.path for transfer in transfers}
    for name in mounted:
        if name in filled:
            yield f"The volume {name} gets what the snapshot has in {printable(filled[name])}."
        elif name not in saved:
            yield as_warning(f"the snapshot has no volume {name}, so that stays as it is.")
    for name in saved:
        if name not in mounted and all(transfer.source.home != name for transfer in transfers):
            yield as_warning(f"this app has no volume {name}, so that is left out.")
