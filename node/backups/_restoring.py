"""Restores a snapshot into the volumes, or brings back what they had. Both can begin again after a crash."""

import re
from collections.abc import Collection
from dataclasses import dataclass

import msgspec

from ...rules import GOOD_TAG, SOURCE_PREFIX, VOLUMES_FOLDER, Restore
from ..system._disks import find_pool, is_pooled, measure_disk
from ..system._loop_disks import measure_fill
from ..system._pool import MAKE_ROOM
from ..uploads._store import name_manifest
from ._app import App
from ._failures import Interrupted, ResticError, describe_error
from ._pausing import stop_users
from ._repository import ensure_repository
from ._restic import Restic, read_message, read_messages
from ._snapshots import Snapshots
from ._state import Overwrite, read_access
from ._writing import empty_volumes, write_volumes

_BLOCK = 4096  # bytes that a file can take beyond its size


class _Listed(msgspec.Struct):
    """A line of ``restic ls``: the snapshot, or one of its entries."""

    tags: tuple[str, ...] = ()
    path: str = ""
    type: str = ""


class _Stats(msgspec.Struct):
    total_size: int
    total_file_count: int = 0


@dataclass(frozen=True, slots=True)
class Restoring:
    """Runs in the task of the backup container. ``_own`` is for the app's own repository."""

    _app: App
    _own: Restic

    def carry_out(self, restore: Restore) -> None:
        """Restore a snapshot, and record that. After an error, the volumes may need `undo`."""
        app = self._app
        container = self._own.container
        task = container.task
        source = self._own
        if restore.source:
            source = Restic(container, read_access(task.workload, restore.source, SOURCE_PREFIX))
        progress = f"restoring snapshot {restore.snapshot[:8]}"
        task.set("pending", progress)
        folders = _list_folders(source, restore.snapshot)
        folders = {name for name in folders if self._is_needed(source, restore.snapshot, name)}
        if app.state.overwrite is None:
            _check_room(source, restore.snapshot, folders)
        task.set("pending", f"{progress}: stopping the app")
        stop_users(app, task, container.lifecycle)
        earlier = app.state.overwrite
        if earlier is None:
            way_back = ""
            if not (app.state.is_new or restore.discard_present):
                task.set("pending", f"{progress}: saving the present data")
                way_back = self._save_present()
            earlier = Overwrite({}, way_back, self._own.access)
        written = {name: container.volume_ids[name] for name in folders}
        app.record(overwrite=msgspec.structs.replace(earlier, volumes={**written, **earlier.volumes}))
        task.set("pending", f"{progress}: writing the volumes")
        self._discard_logs(folders)
        write_volumes(source, restore.snapshot, folders)
        self._write_back(earlier, [name for name, gwid in earlier.volumes.items() if gwid not in written.values()])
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
            self._write_back(overwrite, overwrite.volumes)
        except (RuntimeError, OSError) as error:
            what = f"a restore has failed, and the earlier data in snapshot {overwrite.way_back[:8]} is not back yet"
            self._app.record(undo_failure=f"{what}: {describe_error(error)}; the node keeps trying")
        else:
            self._app.record(overwrite=None, undo_failure="", before=None)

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
        lacking = [digest for digest in app.revision.uploads if is_half_written or not code.store.has_intact(digest)]
        if not lacking:
            return False
        saved = {entry.path for entry in _list_entries(source, snapshot, path)}
        unsaved = {digest for digest in lacking if f"{path}/{name_manifest(digest)}" not in saved}
        if unsaved.intersection(app.awaited_uploads.copy().values()) and not (app.state.is_new or app.state.overwrite):
            advice = "roll back or deploy with up, and then restore with --data-only"
            raise RuntimeError(f"snapshot {snapshot[:8]} lacks an uploaded image that the app needs; {advice}")
        return len(unsaved) < len(lacking)

    def _save_present(self) -> str:
        """Return the id of a new snapshot of the stopped app."""
        app = self._app
        manifest = app.state.before or app.build_manifest()
        while True:
            try:
                ensure_repository(app, self._own)
                return Snapshots(app, self._own).take_stopped(manifest, lambda: None).id
            except Interrupted:
                continue
            except ResticError as error:
                advice = "to restore without a way back, give --discard-present"
                raise RuntimeError(f"the present data cannot be saved first: {error}; {advice}") from error

    def _discard_logs(self, folders: Collection[str]) -> None:
        """Remove the logs that containers have of the databases in some folders: they are of another time."""
        container = self._own.container
        volumes = {container.volume_ids[name]: container.disks[name] for name in folders}
        container.lifecycle.database_logs.discard([task.workload for task in self._app.list_users()], volumes)

    def _write_back(self, overwrite: Overwrite, folders: Collection[str]) -> None:
        container = self._own.container
        mounted = [name for name in folders if overwrite.volumes[name] in container.volume_ids.values()]
        for name in mounted:
            if container.volume_ids.get(name) != overwrite.volumes[name]:
                raise RuntimeError(f"volume {overwrite.volumes[name]} has to be mounted at {VOLUMES_FOLDER}/{name}")
        self._discard_logs(mounted)
        if overwrite.way_back:
            is_own = overwrite.access.url == self._own.access.url  # whose login can be newer
            write_volumes(self._own if is_own else Restic(container, overwrite.access), overwrite.way_back, mounted)
        else:
            empty_volumes(container.disks[name] for name in mounted)
        if code := self._app.code:  # each restore and each undo ends here
            code.refresh()


def _check_room(restic: Restic, snapshot: str, folders: Collection[str]) -> None:
    """Refuse a snapshot that a full pool cannot take. After a failed attempt, the present data might not fit either."""
    disks = restic.container.disks
    pool = find_pool(restic.container.task.workload.folder)
    if not any(is_pooled(disks[name]) for name in folders) or not pool.is_full():
        return
    needed = read_message(restic.run("stats", "--json", "--no-lock", snapshot), _Stats)
    present = [measure_disk(disk) for disk in disks.values()]
    fill = measure_fill(pool.mountpoint)
    room = fill.max_bytes - fill.used_bytes + sum(volume.used_bytes for volume in present)
    inodes = fill.max_files - fill.used_files + sum(volume.used_files for volume in present)
    if needed.total_size + needed.total_file_count * _BLOCK > room or needed.total_file_count > inodes:
        raise RuntimeError(f"snapshot {snapshot[:8]} does not fit; {MAKE_ROOM}, or restore with --node NODE")


def _list_entries(restic: Restic, snapshot: str, folder: str) -> list[_Listed]:
    argv = ("ls", "--json", "--no-lock", snapshot, folder)
    try:
        return read_messages(restic.ask(*argv), _Listed)
    except ResticError as error:
        if re.search("failed to load snapshot.*not exist", error.errors):
            raise RuntimeError(f"the repository has no snapshot {snapshot[:8]}") from error
        raise


def _list_folders(restic: Restic, snapshot: str) -> set[str]:
    """Return the mounted folders that a snapshot has. Raise unless it is good."""
    listed = _list_entries(restic, snapshot, VOLUMES_FOLDER)
    if not any(GOOD_TAG in each.tags for each in listed):
        raise RuntimeError(f"snapshot {snapshot[:8]} lacks the tag {GOOD_TAG}, so it may not be from one moment")
    paths = {each.path for each in listed if each.type == "dir"} - {VOLUMES_FOLDER}
    folders = {name for name in restic.container.disks if f"{VOLUMES_FOLDER}/{name}" in paths}
    if paths and not folders:
        raise RuntimeError(f"snapshot {snapshot[:8]} has none of the volumes of this app")
    return folders
