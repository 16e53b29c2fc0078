"""The kept ``VOLUME`` folders of an app, which its snapshots have beside its volumes.

The backup container gets each as a mount of its own. With their parent, it could put a link to the host in the place
of one, which root would then follow.
"""

import os
from collections.abc import Iterable, Mapping
from pathlib import Path

from ...rules.reservation._saved_folders import name_kept_folder
from ..containers import _volume_anonymous as anonymous
from ..containers._data_locations import read_layout, record_kept_folder
from ..system._disks import lock_disk, mount_disk
from ..system._pool import count_usage
from ._app import NodeApp
from ._state import AnonymousVolume

_MIB = 2**20


def list_services(app: NodeApp) -> dict[str, str]:
    """Return the global ids of the services of an app, by what its snapshots call them."""
    deleted = {task.workload.gwid for task in app.list_users() if task.deletes}
    services = app.revision.services
    return {services[gwid].name or gwid.partition("-")[2]: gwid for gwid in services if gwid not in deleted}


def read_homes(app: NodeApp, gwid: str, root_size: int) -> dict[str, str]:
    """Return where the data of a service is now. Its disk gets mounted, as a finished job never does that again."""
    workload = app.locate(gwid)
    with lock_disk(workload.folder):
        layout = read_layout(workload)
        disk = workload.root_disk
        kept = [path for path, home in layout.items() if path == home]
        if kept and not disk.is_mount():
            mount_disk(workload.folder, root_size, workload.uid_base)
        missing = [path for path in kept if not anonymous.is_populated(anonymous.path_of(disk, path))]
    return {path: home for path, home in layout.items() if path not in missing}


def list_kept(app: NodeApp, root_size: int) -> dict[str, AnonymousVolume]:
    """Return the kept folders that the services of an app have, by their names in a snapshot."""
    return {
        name_kept_folder(service, path): AnonymousVolume(gwid, service, path)
        for service, gwid in list_services(app).items()
        for path, home in read_homes(app, gwid, root_size).items()
        if path == home
    }


def locate_kept(app: NodeApp, kept: Mapping[str, AnonymousVolume]) -> dict[str, Path]:
    return {name: anonymous.path_of(app.locate(folder.gwid).root_disk, folder.path) for name, folder in kept.items()}


def find_kept(app: NodeApp, root_size: int) -> dict[str, Path]:
    """Return what the backup container has to mount for a snapshot."""
    return locate_kept(app, list_kept(app, root_size))


def measure_kept(app: NodeApp, kept: Mapping[str, AnonymousVolume]) -> dict[str, dict[str, int]]:
    """Return some folders as `Snapshot.kept` has them."""
    paths = locate_kept(app, kept)
    used = count_usage(paths.values(), "--block-size=1")
    sizes = dict[str, dict[str, int]]()
    for name, folder in kept.items():
        sizes.setdefault(folder.service, {})[folder.path] = used[paths[name]] // _MIB
    return sizes


def create_kept(app: NodeApp, folders: Iterable[AnonymousVolume], root_size: int) -> None:
    """Give services some folders unless they have them. Their images will not populate these."""
    for kept in folders:
        workload = app.locate(kept.gwid)
        disk = mount_disk(workload.folder, root_size, workload.uid_base)
        for folder in anonymous.make_folders(disk, [kept.path]).values():
            if not anonymous.is_populated(folder):
                os.chown(folder, workload.uid_base, workload.uid_base)
        record_kept_folder(workload, kept.path, exists=True)


def remove_kept(app: NodeApp, folders: Iterable[AnonymousVolume]) -> None:
    """Undo `create_kept`."""
    for kept in folders:
        workload = app.locate(kept.gwid)
        anonymous.remove_folder(workload.root_disk, kept.path)
        record_kept_folder(workload, kept.path, exists=False)
