"""Restores a snapshot into the volumes and kept folders, or brings back what they had. Both resume after a crash."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

import msgspec
from msgspec.structs import replace

from ....rules import GOOD_TAG, SOURCE_PREFIX, VOLUMES_FOLDER, RestoreRequest
from ...system._disks import find_pool, is_pooled, measure_disk
from ...system._loop_disks import measure_fill
from ...system._pool import MAKE_ROOM, count_usage
from ...uploads._folders import name_index
from ...uploads._store import name_manifest
from .._anonymous_volumes import create_kept, find_kept, list_kept, locate_kept, remove_kept
from .._app import NodeApp
from .._failures import Interrupted, ResticError, describe_error
from .._pausing import stop_users
from .._repository import ensure_repository
from .._restic import Restic, read_message
from .._snapshots import SnapshotTaker
from .._state import PartialRestore, read_access
from ._transfers import RestorePath, list_entries, plan_routes
from ._writing import empty_volumes, write_route, write_volumes

_BLOCK = 4096  # bytes that a file can take beyond its size


class _Stats(msgspec.Struct):
    """The size of a snapshot, as ``restic stats`` prints it."""

    total_size: int
    total_file_count: int = 0


@dataclass(frozen=True, slots=True)
class Restorer:
    """Restores an app's volumes from a snapshot.

    Runs in the task of the backup container. ``_own`` is for the app's own repository.
    """

    _app: NodeApp
    _own: Restic

    def carry_out(self, restore: RestoreRequest) -> None:
        """Restore a snapshot, and record that. After an error, the volumes may need `undo`."""
        app = self._app
        container = self._own.container
        task = container.task
        source = self._own
        if restore.source:
            source = Restic(container, read_access(task.workload, restore.source, SOURCE_PREFIX))
        progress = f"restoring snapshot {restore.snapshot[:8]}"
        task.set("pending", progress)
        saved = _list_folders(source, restore.snapshot)
        routes = plan_routes(app, source, restore.snapshot, saved)
        if saved and not (routes or saved & container.disks.keys()):
            raise RuntimeError(f"snapshot {restore.snapshot[:8]} has none of the volumes of this app")
        folders = {name for name in saved & container.disks.keys() if self._is_needed(source, restore.snapshot, name)}
        if app.state.overwrite is None:
            _check_room(app, source, restore.snapshot, [*folders, *(route.target.home for route in routes)])
        task.set("pending", f"{progress}: stopping the app")
        stop_users(app, task, container.lifecycle)
        if routes:  # a service can have moved its data until it stopped
            routes = plan_routes(app, source, restore.snapshot, saved)
        earlier = app.state.overwrite
        if earlier is None:
            way_back = ""
            if not (app.state.is_new or restore.discard_present):
                task.set("pending", f"{progress}: saving the present data")
                way_back = self._save_present()
            earlier = PartialRestore({}, way_back, self._own.access)
        task.set("pending", f"{progress}: writing the volumes")
        try:
            self._overwrite(source, restore.snapshot, folders, routes, earlier)
        except ResticError as error:
            has_own_disk = any(route.kept for route in routes) and not task.workload.is_on_pool_node
            if has_own_disk and "no space left" in error.errors:
                advice = "a folder without a volume has to fit the disk of its container; mount a volume there"
                raise RuntimeError(f"{error}; {advice}") from error
            raise
        is_new = app.state.is_new and restore.preload
        app.record(ways_back={}, updates={})
        app.record(restored=restore.number, is_new=is_new, overwrite=None, undo_failure="", before=None, rest=None)

    @property
    def needs_undo(self) -> bool:
        """Whether a restore has written to the volumes of an app that has run, and will not go on."""
        overwrite = self._app.state.overwrite
        return bool(overwrite and overwrite.way_back) and not self._app.pending

    def undo(self) -> None:
        """Give the volumes back what they had, or record why that has failed."""
        if not (overwrite := self._app.state.overwrite):
            return
        try:
            self._write_back(overwrite, {*overwrite.volumes, *overwrite.kept})
        except (RuntimeError, OSError) as error:
            what = f"a restore has failed, and the earlier data in snapshot {overwrite.way_back[:8]} is not back yet"
            self._app.record(undo_failure=f"{what}: {describe_error(error)}; the node keeps trying")
        else:
            self._app.record(overwrite=None, undo_failure="", before=None)

    def _overwrite(
        self,
        source: Restic,
        snapshot: str,
        folders: Collection[str],
        routes: Sequence[RestorePath],
        earlier: PartialRestore,
    ) -> None:
        """Write the volumes with some names, and then the routes. ``earlier`` has what other attempts have touched."""
        app = self._app
        container = self._own.container
        root_size = container.lifecycle.root_size
        kept = {route.target.home: route.kept for route in routes if route.kept}
        names = {*folders, *(route.target.home for route in routes if not route.kept)}
        volumes = {name: container.volume_ids[name] for name in names}
        container.lifecycle.wal_manager.shelter(app.list_users(), volumes.values())
        added = earlier.added | (kept.keys() - list_kept(app, root_size).keys())
        touched = replace(earlier, volumes=volumes | dict(earlier.volumes), kept=kept | dict(earlier.kept), added=added)
        app.record(overwrite=touched)
        if kept:
            create_kept(app, kept.values(), root_size)
            container.mount_kept(locate_kept(app, kept))
        self._discard_logs(volumes)
        write_volumes(source, snapshot, [*folders, *(route.target.home for route in routes if route.is_direct)])
        for route in routes:
            if not route.is_direct:
                write_route(source, snapshot, route)
        others = [name for name, gwid in earlier.volumes.items() if gwid not in volumes.values()]
        self._write_back(earlier, [*others, *(earlier.kept.keys() - kept.keys())])

    def _is_needed(self, source: Restic, snapshot: str, folder: str) -> bool:
        """Return whether to restore a folder. The code stays as it is, unless the snapshot has an image that it lacks.

        So a restore of only the data keeps the running code, and a rollback still finds the later versions.
        Raise if a service waits for an image that neither has: its present version would get the restored data.
        """
        app = self._app
        code = app.code
        if code is None or self._own.container.volume_ids[folder] != app.revision.code_id:
            return True
        path = f"{VOLUMES_FOLDER}/{folder}"
        is_half_written = app.state.overwrite and folder in app.state.overwrite.volumes
        lacking = [digest for digest in app.revision.uploads if is_half_written or not code.has_intact(digest)]
        if not lacking:
            return False
        saved = {entry.path for entry in list_entries(source, snapshot, path)}
        names = {entry.removeprefix(f"{path}/") for entry in saved}
        unsaved = {digest for digest in lacking if names.isdisjoint((name_manifest(digest), name_index(digest)))}
        if unsaved.intersection(app.awaited_uploads.copy().values()) and not (app.state.is_new or app.state.overwrite):
            advice = "roll back or deploy with up, and then restore with --data-only"
            raise RuntimeError(f"snapshot {snapshot[:8]} lacks an upload that the app needs; {advice}")
        return len(unsaved) < len(lacking)

    def _save_present(self) -> str:
        """Return the id of a new snapshot of the stopped app."""
        app = self._app
        container = self._own.container
        manifest = app.state.before or app.build_manifest()
        while True:
            try:
                container.mount_kept(find_kept(app, container.lifecycle.root_size))
                ensure_repository(app, self._own)
                return SnapshotTaker(app, self._own).take_stopped(manifest, lambda: None).id
            except Interrupted:
                continue
            except ResticError as error:
                advice = "to restore without a way back, give --discard-present"
                raise RuntimeError(f"the present data cannot be saved first: {error}; {advice}") from error

    def _discard_logs(self, folders: Collection[str]) -> None:
        """Remove the logs that containers have of the databases in some folders: they are of another time."""
        container = self._own.container
        volumes = {container.volume_ids[name]: container.disks[name] for name in folders}
        container.lifecycle.wal_manager.discard([task.workload for task in self._app.list_users()], volumes)

    def _write_back(self, overwrite: PartialRestore, folders: Collection[str]) -> None:
        """Give some of the volumes and kept folders of a failed restore what they had before it."""
        app = self._app
        container = self._own.container
        volumes = [name for name in folders if overwrite.volumes.get(name) in container.volume_ids.values()]
        for name in volumes:
            if container.volume_ids.get(name) != overwrite.volumes[name]:
                raise RuntimeError(f"volume {overwrite.volumes[name]} has to be mounted at {VOLUMES_FOLDER}/{name}")
        present = {(kept.gwid, kept.path) for kept in list_kept(app, container.lifecycle.root_size).values()}
        touched = {name: kept for name, kept in overwrite.kept.items() if name in folders}
        touched = {name: kept for name, kept in touched.items() if (kept.gwid, kept.path) in present}
        remove_kept(app, [kept for name, kept in touched.items() if name in overwrite.added])
        touched = {name: kept for name, kept in touched.items() if name not in overwrite.added}
        if touched:
            container.mount_kept(locate_kept(app, touched))
        self._discard_logs(volumes)
        if overwrite.way_back:
            is_own = overwrite.access.url == self._own.access.url  # whose login can be newer
            restic = self._own if is_own else Restic(container, overwrite.access)
            write_volumes(restic, overwrite.way_back, [*volumes, *touched])
        else:
            empty_volumes(container.folders[name] for name in (*volumes, *touched))
        if code := app.code:  # each restore and each undo ends here
            code.refresh()


def _check_room(app: NodeApp, restic: Restic, snapshot: str, folders: Collection[str]) -> None:
    """Refuse a snapshot that a full pool cannot take. After a failed attempt, the present data might not fit either."""
    disks = restic.container.disks
    pool = find_pool(restic.container.task.workload.folder)
    if not any(is_pooled(disks[name]) if name in disks else pool.exists for name in folders) or not pool.is_full():
        return
    kept = find_kept(app, restic.container.lifecycle.root_size).values()
    needed = read_message(restic.run("stats", "--json", "--no-lock", snapshot), _Stats)
    present = [measure_disk(disk) for disk in disks.values()]
    fill = measure_fill(pool.mountpoint)
    room = fill.max_bytes - fill.used_bytes + sum(volume.used_bytes for volume in present)
    inodes = fill.max_files - fill.used_files + sum(volume.used_files for volume in present)
    room += sum(count_usage(kept, "--block-size=1").values())
    inodes += sum(count_usage(kept, "--inodes").values())
    if needed.total_size + needed.total_file_count * _BLOCK > room or needed.total_file_count > inodes:
        raise RuntimeError(f"snapshot {snapshot[:8]} does not fit; {MAKE_ROOM}, or restore with --node NODE")


def _list_folders(restic: Restic, snapshot: str) -> set[str]:
    """Return the names of the volumes and the kept folders that a snapshot has. Raise unless it is good."""
    listed = list_entries(restic, snapshot, VOLUMES_FOLDER)
    if not any(GOOD_TAG in each.tags for each in listed):
        raise RuntimeError(f"snapshot {snapshot[:8]} lacks the tag {GOOD_TAG}, so it may not be from one moment")
    paths = {entry.path for entry in listed if entry.type == "dir"} - {VOLUMES_FOLDER}
    return {path.removeprefix(f"{VOLUMES_FOLDER}/") for path in paths}
