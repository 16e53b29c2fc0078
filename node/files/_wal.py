"""Keeps the logs of a database together with it, if it is a mounted file (``docs/data.md``).

    resting in the file's volume  →  `lend`, just before a program starts  →  beside the mount point
                                  ←  `collect`, before that place goes     ←

The logs are complete in their new place before a record says so, and leave the old one only after that. So each step
can be repeated after a crash. A snapshot gets copies of the logs that are lent, and a restore discards those.
The logs of a shared file rest in a folder of the node, and are in no snapshot.
"""

import errno
import logging
import os
import posixpath
import shlex
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Protocol

from ...client.agent._types import NodeMessage
from ...rules.hosting._data_layout import SINGLE_FILE, find_mountpoint
from ..containers._arguments import normal_path
from ..containers._dependencies import Dependencies, missing_volume
from ..containers._volume_populate import open_folder, path_to
from ..system._disks import bypass_mount, is_pooled, mount_disk
from ..system._podman import ContainerState
from ..system._pool import MAKE_ROOM
from ..system._proc import find_proc_folder
from ..system._workload import LocalWorkload, VersionRecord
from ..tasks._task import Task
from ._copies import load_copies
from ._files_beside import find_logs_of_copies
from ._shares import Shares
from ._stored_wal import StoredWal, open_resting_logs, open_shared_logs
from ._wal_files import OpenLogs, open_logs, remove_logs, rename_logs, write_logs
from ._wal_locations import (
    WalLease,
    WalLocation,
    adopt_leases,
    adopt_shared_files,
    change_leases,
    find_own_home,
    list_databases,
    list_files_with_logs,
    load_leases,
    locate_logs,
    name_service,
    resolve_path,
)

logger = logging.getLogger(__name__)

_COVERED = ".covered"  # follows the name of a database in those of its logs, while a single file covers it
_MAX_IN_MEMORY = 256  # MiB of logs that the node copies into a container's tmpfs; its limit does not count them


class AppRevisions(Protocol):
    """Tells what an app's signed revision says of a container: data or jobs to wait for, and SQLite WALs to delete."""

    def awaits_data(self, workload: LocalWorkload) -> bool: ...

    def list_awaited_jobs(self, workload: LocalWorkload) -> set[str]: ...

    def get_deleted_logs(self, workload: LocalWorkload) -> Collection[str]: ...


@dataclass(frozen=True, slots=True)
class WalManager:
    """Moves the write-ahead log of each mounted SQLite file into and out of containers, so that none is lost.

    Methods that take a task run in its thread, while it has no program.
    """

    _dependencies: Dependencies
    _shares: Shares
    _root_size: int  # bytes
    _shared_logs: Path  # the folder in which those of shared files rest
    _revisions: AppRevisions
    _held: dict[tuple[str, WalLocation], int] = field(default_factory=dict)  # an open tmpfs outlives its container

    def find(self, workload: LocalWorkload, state: ContainerState) -> None:
        """Bring the logs of a container within reach, as a new agent or a new boot has to."""
        pid = state.pid if state.status != "exited" and not state.has_stale_pids() else 0
        try:
            own_pid = pid if state.since == workload.since else 0
            adopt_leases(workload, own_pid)
            adopt_shared_files(workload, own_pid)
            for target, lease in load_leases(workload).items():
                mount_disk(workload.folder, self._root_size, workload.uid_base)
                if pid and lease.place.kind == "tmpfs" and (workload.name, lease.place) not in self._held:
                    with _open_beside(pid, target) as folder:
                        self._held[workload.name, lease.place] = os.dup(folder)
        except (RuntimeError, OSError) as error:  # it still has to stop, and to be deleted
            logger.warning("the database logs of workload %s are out of reach: %s", workload.gwid, error)

    def await_volumes(self, task: Task) -> None:
        """Wait for the volumes that the logs of a container return to, or are on."""
        leases = load_leases(task.workload).values()
        outer = [lease.place.home for lease in leases if lease.place.kind == "volume"]
        if volumes := [*(lease.volume for lease in leases if not lease.is_shared_file), *outer]:
            self._dependencies.wait_for_volumes(task, volumes)

    def check_left_behind(self, task: Task, record: VersionRecord) -> None:
        """Refuse a new version that would lose a log which the last program has left, unless its customer agrees.

        That log lies beside a copy, or belongs to a shared file that this version does not mount as a file.
        """
        workload = task.workload
        if record.is_prepared or any(since > workload.since for since in workload.records()):  # it is going back
            return
        mounted = list_files_with_logs(workload).values()
        leaving = {
            target: lease
            for target, lease in load_leases(workload).items()
            if lease.is_shared_file and lease.volume not in mounted
        }
        logs = _list_lost_logs_of_copies(workload, record)
        for target, lease in leaving.items():
            logs += [target + suffix for suffix in self._list_suffixes(task, lease)]
        service = name_service(workload)
        agreed = self._revisions.get_deleted_logs(workload)
        if missing := [log for log in dict.fromkeys(logs) if f"{service}:{log}".lower() not in agreed]:
            raise RuntimeError(describe_left_logs(service, missing))
        for target, lease in leaving.items():
            if self._list_suffixes(task, lease):
                self._collect(task, target, lease)
                with open_shared_logs(self._shared_logs, lease.volume) as stored_wal:
                    stored_wal.drop()

    def collect_displaced(self, task: Task) -> None:
        """Collect the logs that this version of a container would not find where they are."""
        workload = task.workload
        databases = list_files_with_logs(workload)
        is_stopped = workload.options.stopped and not workload.is_suspended
        may_give_way = is_stopped and self._revisions.list_awaited_jobs(workload)  # then such a job needs them
        if databases:
            with change_leases(workload):  # from now on, it is not taken for a container of release 0.20
                pass
        for target, lease in load_leases(workload).items():
            place = lease.place
            is_same_root = place.kind == "root" and place.home == str(workload.since)
            is_same_mount = place.kind != "tmpfs" and databases.get(target) == lease.volume
            if may_give_way or not (is_same_root or (is_same_mount and locate_logs(workload, target) == place)):
                self._collect(task, target, lease)

    def try_to_collect(self, task: Task, *, only_volatile: bool = False) -> None:
        """Collect the logs of a container that has ended: all, or those in a tmpfs. A failure is only logged."""
        self.await_volumes(task)
        for target, lease in load_leases(task.workload).items():
            try:
                if lease.place.kind == "tmpfs" or not only_volatile:
                    self._collect(task, target, lease)
            except RuntimeError as error:
                logger.warning("workload %s: %s", task.workload.gwid, error)
                if task.deletes:
                    self._release(task.workload, lease.place)

    def lend(self, task: Task, pid: int) -> None:
        """Give a container the logs of its single files. Its first process has its mounts, and waits for its start."""
        workload = task.workload
        if self._revisions.awaits_data(workload):  # its volumes can still be refilled
            return
        for target, gwid in list_files_with_logs(workload).items():
            place = locate_logs(workload, target, pid)
            lease = load_leases(workload).get(target)
            if lease and (lease.volume, lease.place) != (gwid, place):
                self._collect(task, target, lease)
            lease = WalLease(gwid, place, (name_service(workload), target))
            home = self._find_stored_wal(workload, lease)
            if home is None:
                raise RuntimeError(missing_volume(gwid))
            with (
                _explaining(workload, f"the log of {target} cannot be put beside it"),
                task.freeze.copying(),
                home as stored_wal,
                _open_beside(pid, target) as beside,
            ):
                self._lend(task, target, lease, stored_wal, beside)

    @contextmanager
    def open_copies(self, users: Sequence[LocalWorkload], volumes: Mapping[str, Path]) -> Iterator[Callable[[], None]]:
        """Yield what copies the logs of some containers into the ``volumes`` of a snapshot, for a ``with`` block.

        No program may write while that runs.
        """
        used = set[Path]()

        def copy_logs() -> None:
            for workload in users:
                adopt_leases(workload)
                for target, lease in load_leases(workload).items():
                    if volume := volumes.get(lease.volume):
                        is_first = volume not in used
                        used.add(volume)
                        self._copy(workload, target, lease, volumes, is_first=is_first)

        try:
            yield copy_logs
        finally:
            for volume in used:
                with suppress(OSError), open_resting_logs(volume) as stored_wal:
                    stored_wal.drop_copies()

    def discard(self, users: Sequence[LocalWorkload], volumes: Mapping[str, Path]) -> None:
        """Remove the logs that some stopped containers have of ``volumes``, before those get other data."""
        for workload in users:
            adopt_leases(workload)
            for target, lease in load_leases(workload).items():
                if lease.volume not in volumes:
                    continue
                with self._open_place(workload, lease.place) as folder:
                    if folder is not None:
                        remove_logs(folder, lease.place.name)
                self._end_lease(workload, target, lease)
        for volume in volumes.values():
            with open_resting_logs(volume) as stored_wal:
                stored_wal.drop_copies()

    def shelter(self, users: Sequence[Task], volumes: Collection[str]) -> None:
        """Collect the logs that a restore of kept folders and some ``volumes`` would part from their databases."""
        for task in users:
            for target, lease in load_leases(task.workload).items():
                if lease.volume not in volumes and (lease.place.kind == "kept" or lease.place.home in volumes):
                    self._collect(task, target, lease)

    def _find_stored_wal(self, workload: LocalWorkload, lease: WalLease) -> AbstractContextManager[StoredWal] | None:
        """Return what opens the place where some logs rest; None if that is a volume which is gone."""
        if lease.is_shared_file:
            return open_shared_logs(self._shared_logs, lease.volume)
        volume = self._dependencies.find_volume(workload.customer, lease.volume)
        return open_resting_logs(volume) if volume else None

    def _list_suffixes(self, task: Task, lease: WalLease) -> list[str]:
        """Return those of the logs of a shared file that no other container has, whether they are lent or at rest."""
        if self._is_shared(task, lease):
            return []
        with (
            open_shared_logs(self._shared_logs, lease.volume) as stored_wal,
            self._open_place(task.workload, lease.place) as folder,
            open_logs(folder, lease.place.name) as lent,
        ):
            stored_wal.drop_copies()
            note = stored_wal.read_note()
            is_own = note is not None and (note.service, note.path) == lease.owner
            with open_logs(stored_wal.folder if is_own else None, SINGLE_FILE) as at_rest:
                return sorted({*lent, *at_rest})

    def _lend(self, task: Task, target: str, lease: WalLease, stored_wal: StoredWal, beside: int) -> None:
        workload = task.workload
        place = lease.place
        stored_wal.drop_copies()
        stored_wal.set_outdated_aside()
        if target not in load_leases(workload):
            self._clear(task, lease, stored_wal, beside)
        owner = self._claim(task, lease, stored_wal)
        with open_logs(stored_wal.folder if owner else None, SINGLE_FILE) as logs:
            if logs and place.kind == "tmpfs":
                _check_memory(workload, target, logs)
            if logs:
                write_logs(logs, beside, place.name, workload.uid_base)
        if place.kind == "tmpfs" and (workload.name, place) not in self._held:
            self._held[workload.name, place] = os.dup(beside)
        with change_leases(workload) as leases:
            leases[target] = WalLease(lease.volume, place, owner or lease.owner, stored_wal.has_lost_logs)
        if logs:
            stored_wal.drop()

    def _clear(self, task: Task, lease: WalLease, stored_wal: StoredWal, beside: int) -> None:
        """Take the logs of another database out of a new place. Those on a volume come and go with this one."""
        place = lease.place
        if place.kind == "root":  # of the image, or of an earlier run
            remove_logs(beside, place.name)
        elif place.kind in ("kept", "volume") and stored_wal.is_database_empty and not self._is_shared(task, lease):
            with self._open_place(task.workload, place) as folder:
                if folder is not None:
                    rename_logs(folder, place.name, place.name + _COVERED)

    def _claim(self, task: Task, lease: WalLease, stored_wal: StoredWal) -> tuple[str, str] | None:
        """Return whose logs a container takes from a volume; None if they wait for another mount of the file.

        A service that never opens the database must not take them away. A job that their service waits for needs them.
        """
        note = stored_wal.read_note()
        if note is None or (note.service, note.path) == lease.owner:
            return lease.owner
        for other in (task, *self._dependencies.list_other_containers(task)):
            workload = other.workload
            if name_service(workload) != note.service or other.deletes or (other.result_data or {}).get("done"):
                continue
            targets = [target for target, gwid in list_files_with_logs(workload).items() if gwid == lease.volume]
            if not targets or (other is task and note.path not in targets):
                continue
            if lease.owner[0] in self._revisions.list_awaited_jobs(workload):
                return note.service, note.path
            if not (lease.place.is_common and any(locate_logs(workload, path) == lease.place for path in targets)):
                return None
        return lease.owner

    def _is_shared(self, task: Task, lease: WalLease) -> bool:
        """Return whether another container has the same logs in the same place."""
        others = self._dependencies.list_other_containers(task) if lease.place.is_common else ()
        leases = [each for other in others for each in load_leases(other.workload).values()]
        return any((each.volume, each.place) == (lease.volume, lease.place) for each in leases)

    def _collect(self, task: Task, target: str, lease: WalLease) -> None:
        """Move the logs of one file into its volume. Those of a volume that is deleted are only removed."""
        workload = task.workload
        name = lease.place.name
        home = self._find_stored_wal(workload, lease)
        if home is None and lease.volume in list_databases(workload).values() and not task.deletes:
            raise RuntimeError(missing_volume(lease.volume))
        with (
            _explaining(workload, f"the log of {target} cannot be saved in its volume"),
            task.freeze.copying(),
            home or nullcontext() as stored_wal,
            self._open_place(workload, lease.place) as folder,
        ):
            if folder is None or self._is_shared(task, lease):
                self._end_lease(workload, target, lease)
                return
            if stored_wal:
                stored_wal.drop_copies()
                with open_logs(folder, name) as logs:
                    stored_wal.set_older_aside(logs, workload.uid_base)
                    if stored_wal.store_copies(logs, lease.owner, workload.uid_base):
                        stored_wal.make_real()
            remove_logs(folder, name)
            self._end_lease(workload, target, lease)
            if lease.place.kind in ("kept", "volume"):
                rename_logs(folder, name + _COVERED, name)

    def _copy(
        self, workload: LocalWorkload, target: str, lease: WalLease, volumes: Mapping[str, Path], *, is_first: bool
    ) -> None:
        """Copy the logs of one file for a snapshot. Those on another of its ``volumes`` need not fit a second time."""
        with (
            _explaining(workload, f"the log of {target} cannot be copied into its volume"),
            open_resting_logs(volumes[lease.volume]) as stored_wal,
            self._open_place(workload, lease.place) as folder,
            open_logs(folder, lease.place.name) as logs,
        ):
            if is_first:
                stored_wal.drop_copies()
            try:
                stored_wal.store_copies(logs, lease.owner, workload.uid_base)
            except OSError as error:
                if error.errno != errno.ENOSPC or lease.place.kind != "volume" or lease.place.home not in volumes:
                    raise
                stored_wal.drop_copies()

    def _end_lease(self, workload: LocalWorkload, target: str, lease: WalLease) -> None:
        with change_leases(workload) as leases:
            leases.pop(target, None)
        self._release(workload, lease.place)

    def _release(self, workload: LocalWorkload, place: WalLocation) -> None:
        if (folder := self._held.pop((workload.name, place), None)) is not None:
            os.close(folder)

    @contextmanager
    def _open_place(self, workload: LocalWorkload, place: WalLocation) -> Iterator[int | None]:
        """Yield the folder of a place, without the help of its container; None if it is gone."""
        with ExitStack() as stack:
            folder = None
            with suppress(FileNotFoundError, NotADirectoryError):
                if home := self._open_home(workload, place, stack):
                    folder = stack.enter_context(open_folder(home, "/" if place.kind == "tmpfs" else place.folder))
            yield folder

    def _open_home(self, workload: LocalWorkload, place: WalLocation, stack: ExitStack) -> Path | None:
        if place.kind == "tmpfs":
            held = self._held.get((workload.name, place))
            return None if held is None else path_to(held)
        if place.kind == "volume":  # through its mount, as restic could not restore a hard link between two volumes
            return self._dependencies.find_volume(workload.customer, place.home)
        if place.kind == "share":
            sharing = replace(workload, spec={**workload.spec, "options": {"folders": {"/": place.home}}})
            with suppress(RuntimeError):  # it is no longer shared
                return path_to(stack.enter_context(self._shares.open_trees(sharing, sharing.options))["/"])
            return None
        disk = workload.folder / "disk"
        if not (is_pooled(disk) or disk.is_mount()):
            raise RuntimeError(f"the disk of {workload.gwid}, which has the log of {place.name}, is not mounted")
        return bypass_mount(disk) / find_own_home(workload, place).relative_to(disk)


def _list_lost_logs_of_copies(workload: LocalWorkload, record: VersionRecord) -> list[str]:
    """Return the logs that the last version has beside its copied files, and that go with its root file system.

    Those in a copied folder are left out, as the plan names that. So are those whose folder moves to a volume.
    """
    copies = load_copies(workload)
    earlier = workload.at(copies.since).load_record()
    if earlier is None or earlier.fingerprint == record.fingerprint:  # then this version takes that root over
        return []
    copied_folders = [folder for folder in copies.folders if folder not in copies.unmounted]
    homes = [*copied_folders, *(normal_path(mount["mountpoint"]) for mount in workload.spec["volumes"])]
    logs = [log for beside in find_logs_of_copies(workload).values() for log in beside]
    return [log for log in logs if not find_mountpoint(homes, posixpath.dirname(log))]


def _check_memory(workload: LocalWorkload, target: str, logs: OpenLogs) -> None:
    """Refuse the logs of a file that would take more than their share of the memory for all logs of a container."""
    allowed = min(workload.limits.memory // 2 or _MAX_IN_MEMORY, _MAX_IN_MEMORY) * 2**20
    if sum(os.fstat(log).st_size for log in logs.values()) > allowed // len(list_files_with_logs(workload)):
        raise RuntimeError(f"the log of {target} is too large for a tmpfs; mount the file in another folder")


def _open_beside(pid: int, target: str) -> AbstractContextManager[int]:
    """Open the folder of a mount point as its container sees it."""
    return open_folder(find_proc_folder(pid) / "root", posixpath.dirname(resolve_path(pid, target)))


@contextmanager
def _explaining(workload: LocalWorkload, failure: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        advice = ""
        if error.errno == errno.ENOSPC:
            advice = f"; {MAKE_ROOM}" if workload.is_on_pool_node else "; --volume-size enlarges a volume"
        raise RuntimeError(f"{failure}: {error.strerror}{advice}") from error


def describe_left_logs(service: str, logs: Sequence[str]) -> NodeMessage:
    """Return the message with which a node refuses a change that would lose some logs."""
    labels = [f"{service}:{log}" for log in logs]
    flags = " ".join(f"--delete-data {shlex.quote(label)}" for label in labels)
    return NodeMessage(
        f"its program has left {' and '.join(logs)} with the latest rows of a database, and this change "
        "would lose them; to keep them, empty that log while the app is idle, as with SQLite's "
        f"pragma wal_checkpoint(truncate), and try again; to go on without them, give {flags}",
        left_logs=labels,
    )
