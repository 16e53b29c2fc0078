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
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Protocol

from ...client.status._wal import describe_left_logs
from ...rules.hosting._data_layout import SINGLE_FILE, find_mountpoint
from ..containers._arguments import normal_path
from ..containers._dependencies import Dependencies, missing_volume
from ..containers._volume_populate import open_folder, path_to
from ..system._disks import bypass_mount, is_pooled, mount_disk
from ..system._podman import ContainerState
from ..system._pool import MAKE_ROOM
from ..system._proc import find_proc_folder
from ..system._workload import LocalWorkload, Record
from ..tasks._task import Task
from ._copies import load_copies
from ._files_beside import find_logs_of_copies
from ._shares import Shares
from ._stored_wal import RestingLogs, open_resting_logs, open_shared_logs
from ._wal_files import OpenLogs, open_logs, remove_logs, rename_logs, write_logs
from ._wal_locations import (
    Loan,
    LogPlace,
    adopt_loans,
    adopt_shared_files,
    change_loans,
    find_own_home,
    list_databases,
    list_files_with_logs,
    load_loans,
    locate_logs,
    name_service,
    resolve_path,
)

logger = logging.getLogger(__name__)

_COVERED = ".covered"  # follows the name of a database in those of its logs, while a single file covers it
_MAX_IN_MEMORY = 256  # MiB of logs that the node copies into a container's tmpfs; its limit does not count them


class Revisions(Protocol):
    """What the signed text of a container's app says."""

    def awaits_data(self, workload: LocalWorkload) -> bool: ...

    def list_awaited_jobs(self, workload: LocalWorkload) -> set[str]: ...

    def get_deleted_logs(self, workload: LocalWorkload) -> Collection[str]: ...


@dataclass(frozen=True, slots=True)
class DatabaseLogs:
    """The logs of all mounted files on a node. Methods that take a task run in its thread, while it has no program."""

    _dependencies: Dependencies
    _shares: Shares
    _root_size: int  # bytes
    _shared_logs: Path  # the folder in which those of shared files rest
    _revisions: Revisions
    _held: dict[tuple[str, LogPlace], int] = field(default_factory=dict)  # an open tmpfs outlives its container

    def find(self, workload: LocalWorkload, state: ContainerState) -> None:
        """Bring the logs of a container within reach, as a new agent or a new boot has to."""
        pid = state.pid if state.status != "exited" and not state.has_stale_pids() else 0
        try:
            own_pid = pid if state.since == workload.since else 0
            adopt_loans(workload, own_pid)
            adopt_shared_files(workload, own_pid)
            for target, loan in load_loans(workload).items():
                mount_disk(workload.folder, self._root_size, workload.uid_base)
                if pid and loan.place.kind == "tmpfs" and (workload.name, loan.place) not in self._held:
                    with _open_beside(pid, target) as folder:
                        self._held[workload.name, loan.place] = os.dup(folder)
        except (RuntimeError, OSError) as error:  # it still has to stop, and to be deleted
            logger.warning("the database logs of workload %s are out of reach: %s", workload.gwid, error)

    def await_volumes(self, task: Task) -> None:
        """Wait for the volumes that the logs of a container return to, or are on."""
        loans = load_loans(task.workload).values()
        outer = [loan.place.home for loan in loans if loan.place.kind == "volume"]
        if volumes := [*(loan.volume for loan in loans if not loan.is_shared_file), *outer]:
            self._dependencies.wait_for_volumes(task, volumes)

    def check_left_behind(self, task: Task, record: Record) -> None:
        """Refuse a new version that would lose a log which the last program has left, unless its customer agrees.

        That log lies beside a copy, or belongs to a shared file that this version does not mount as a file.
        """
        workload = task.workload
        if record.is_prepared or any(since > workload.since for since in workload.records()):  # it is going back
            return
        mounted = list_files_with_logs(workload).values()
        leaving = {
            target: loan
            for target, loan in load_loans(workload).items()
            if loan.is_shared_file and loan.volume not in mounted
        }
        logs = _list_lost_logs_of_copies(workload, record)
        for target, loan in leaving.items():
            logs += [target + suffix for suffix in self._list_suffixes(task, loan)]
        service = name_service(workload)
        agreed = self._revisions.get_deleted_logs(workload)
        if missing := [log for log in dict.fromkeys(logs) if f"{service}:{log}".lower() not in agreed]:
            raise RuntimeError(describe_left_logs(service, missing))
        for target, loan in leaving.items():
            if self._list_suffixes(task, loan):
                self._collect(task, target, loan)
                with open_shared_logs(self._shared_logs, loan.volume) as resting:
                    resting.drop()

    def collect_displaced(self, task: Task) -> None:
        """Collect the logs that this version of a container would not find where they are."""
        workload = task.workload
        databases = list_files_with_logs(workload)
        is_stopped = workload.options.stopped and not workload.is_suspended
        may_give_way = is_stopped and self._revisions.list_awaited_jobs(workload)  # then such a job needs them
        if databases:
            with change_loans(workload):  # from now on, it is not taken for a container of release 0.20
                pass
        for target, loan in load_loans(workload).items():
            place = loan.place
            is_same_root = place.kind == "root" and place.home == str(workload.since)
            is_same_mount = place.kind != "tmpfs" and databases.get(target) == loan.volume
            if may_give_way or not (is_same_root or (is_same_mount and locate_logs(workload, target) == place)):
                self._collect(task, target, loan)

    def try_to_collect(self, task: Task, *, only_volatile: bool = False) -> None:
        """Collect the logs of a container that has ended: all, or those in a tmpfs. A failure is only logged."""
        self.await_volumes(task)
        for target, loan in load_loans(task.workload).items():
            try:
                if loan.place.kind == "tmpfs" or not only_volatile:
                    self._collect(task, target, loan)
            except RuntimeError as error:
                logger.warning("workload %s: %s", task.workload.gwid, error)
                if task.deletes:
                    self._release(task.workload, loan.place)

    def lend(self, task: Task, pid: int) -> None:
        """Give a container the logs of its single files. Its first process has its mounts, and waits for its start."""
        workload = task.workload
        if self._revisions.awaits_data(workload):  # its volumes can still be refilled
            return
        for target, gwid in list_files_with_logs(workload).items():
            place = locate_logs(workload, target, pid)
            loan = load_loans(workload).get(target)
            if loan and (loan.volume, loan.place) != (gwid, place):
                self._collect(task, target, loan)
            loan = Loan(gwid, place, (name_service(workload), target))
            home = self._find_resting_logs(workload, loan)
            if home is None:
                raise RuntimeError(missing_volume(gwid))
            with (
                _explaining(workload, f"the log of {target} cannot be put beside it"),
                task.freeze.copying(),
                home as resting,
                _open_beside(pid, target) as beside,
            ):
                self._lend(task, target, loan, resting, beside)

    @contextmanager
    def open_copies(self, users: Sequence[LocalWorkload], volumes: Mapping[str, Path]) -> Iterator[Callable[[], None]]:
        """Yield what copies the logs of some containers into the ``volumes`` of a snapshot, for a ``with`` block.

        No program may write while that runs.
        """
        used = set[Path]()

        def copy_logs() -> None:
            for workload in users:
                adopt_loans(workload)
                for target, loan in load_loans(workload).items():
                    if volume := volumes.get(loan.volume):
                        is_first = volume not in used
                        used.add(volume)
                        self._copy(workload, target, loan, volumes, is_first=is_first)

        try:
            yield copy_logs
        finally:
            for volume in used:
                with suppress(OSError), open_resting_logs(volume) as resting:
                    resting.drop_copies()

    def discard(self, users: Sequence[LocalWorkload], volumes: Mapping[str, Path]) -> None:
        """Remove the logs that some stopped containers have of ``volumes``, before those get other data."""
        for workload in users:
            adopt_loans(workload)
            for target, loan in load_loans(workload).items():
                if loan.volume not in volumes:
                    continue
                with self._open_place(workload, loan.place) as folder:
                    if folder is not None:
                        remove_logs(folder, loan.place.name)
                self._end_loan(workload, target, loan)
        for volume in volumes.values():
            with open_resting_logs(volume) as resting:
                resting.drop_copies()

    def shelter(self, users: Sequence[Task], volumes: Collection[str]) -> None:
        """Collect the logs that a restore of kept folders and some ``volumes`` would part from their databases."""
        for task in users:
            for target, loan in load_loans(task.workload).items():
                if loan.volume not in volumes and (loan.place.kind == "kept" or loan.place.home in volumes):
                    self._collect(task, target, loan)

    def _find_resting_logs(self, workload: LocalWorkload, loan: Loan) -> AbstractContextManager[RestingLogs] | None:
        """Return what opens the place where some logs rest; None if that is a volume which is gone."""
        if loan.is_shared_file:
            return open_shared_logs(self._shared_logs, loan.volume)
        volume = self._dependencies.find_volume(workload.customer, loan.volume)
        return open_resting_logs(volume) if volume else None

    def _list_suffixes(self, task: Task, loan: Loan) -> list[str]:
        """Return those of the logs of a shared file that no other container has, whether they are lent or at rest."""
        if self._is_shared(task, loan):
            return []
        with (
            open_shared_logs(self._shared_logs, loan.volume) as resting,
            self._open_place(task.workload, loan.place) as folder,
            open_logs(folder, loan.place.name) as lent,
        ):
            resting.drop_copies()
            note = resting.read_note()
            is_own = note is not None and (note.service, note.path) == loan.owner
            with open_logs(resting.folder if is_own else None, SINGLE_FILE) as at_rest:
                return sorted({*lent, *at_rest})

    def _lend(self, task: Task, target: str, loan: Loan, resting: RestingLogs, beside: int) -> None:
        workload = task.workload
        place = loan.place
        resting.drop_copies()
        resting.set_outdated_aside()
        if target not in load_loans(workload):
            self._clear(task, loan, resting, beside)
        owner = self._claim(task, loan, resting)
        with open_logs(resting.folder if owner else None, SINGLE_FILE) as logs:
            if logs and place.kind == "tmpfs":
                _check_memory(workload, target, logs)
            if logs:
                write_logs(logs, beside, place.name, workload.uid_base)
        if place.kind == "tmpfs" and (workload.name, place) not in self._held:
            self._held[workload.name, place] = os.dup(beside)
        with change_loans(workload) as loans:
            loans[target] = Loan(loan.volume, place, owner or loan.owner, resting.has_lost_logs)
        if logs:
            resting.drop()

    def _clear(self, task: Task, loan: Loan, resting: RestingLogs, beside: int) -> None:
        """Take the logs of another database out of a new place. Those on a volume come and go with this one."""
        place = loan.place
        if place.kind == "root":  # of the image, or of an earlier run
            remove_logs(beside, place.name)
        elif place.kind in ("kept", "volume") and resting.is_database_empty and not self._is_shared(task, loan):
            with self._open_place(task.workload, place) as folder:
                if folder is not None:
                    rename_logs(folder, place.name, place.name + _COVERED)

    def _claim(self, task: Task, loan: Loan, resting: RestingLogs) -> tuple[str, str] | None:
        """Return whose logs a container takes from a volume; None if they wait for another mount of the file.

        A service that never opens the database must not take them away. A job that their service waits for needs them.
        """
        note = resting.read_note()
        if note is None or (note.service, note.path) == loan.owner:
            return loan.owner
        for other in (task, *self._dependencies.list_other_containers(task)):
            workload = other.workload
            if name_service(workload) != note.service or other.deletes or (other.result_data or {}).get("done"):
                continue
            targets = [target for target, gwid in list_files_with_logs(workload).items() if gwid == loan.volume]
            if not targets or (other is task and note.path not in targets):
                continue
            if loan.owner[0] in self._revisions.list_awaited_jobs(workload):
                return note.service, note.path
            if not (loan.place.is_common and any(locate_logs(workload, path) == loan.place for path in targets)):
                return None
        return loan.owner

    def _is_shared(self, task: Task, loan: Loan) -> bool:
        """Return whether another container has the same logs in the same place."""
        others = self._dependencies.list_other_containers(task) if loan.place.is_common else ()
        loans = [each for other in others for each in load_loans(other.workload).values()]
        return any((each.volume, each.place) == (loan.volume, loan.place) for each in loans)

    def _collect(self, task: Task, target: str, loan: Loan) -> None:
        """Move the logs of one file into its volume. Those of a volume that is deleted are only removed."""
        workload = task.workload
        name = loan.place.name
        home = self._find_resting_logs(workload, loan)
        if home is None and loan.volume in list_databases(workload).values() and not task.deletes:
            raise RuntimeError(missing_volume(loan.volume))
        with (
            _explaining(workload, f"the log of {target} cannot be saved in its volume"),
            task.freeze.copying(),
            home or nullcontext() as resting,
            self._open_place(workload, loan.place) as folder,
        ):
            if folder is None or self._is_shared(task, loan):
                self._end_loan(workload, target, loan)
                return
            if resting:
                resting.drop_copies()
                with open_logs(folder, name) as logs:
                    resting.set_older_aside(logs, workload.uid_base)
                    if resting.store_copies(logs, loan.owner, workload.uid_base):
                        resting.make_real()
            remove_logs(folder, name)
            self._end_loan(workload, target, loan)
            if loan.place.kind in ("kept", "volume"):
                rename_logs(folder, name + _COVERED, name)

    def _copy(
        self, workload: LocalWorkload, target: str, loan: Loan, volumes: Mapping[str, Path], *, is_first: bool
    ) -> None:
        """Copy the logs of one file for a snapshot. Those on another of its ``volumes`` need not fit a second time."""
        with (
            _explaining(workload, f"the log of {target} cannot be copied into its volume"),
            open_resting_logs(volumes[loan.volume]) as resting,
            self._open_place(workload, loan.place) as folder,
            open_logs(folder, loan.place.name) as logs,
        ):
            if is_first:
                resting.drop_copies()
            try:
                resting.store_copies(logs, loan.owner, workload.uid_base)
            except OSError as error:
                if error.errno != errno.ENOSPC or loan.place.kind != "volume" or loan.place.home not in volumes:
                    raise
                resting.drop_copies()

    def _end_loan(self, workload: LocalWorkload, target: str, loan: Loan) -> None:
        with change_loans(workload) as loans:
            loans.pop(target, None)
        self._release(workload, loan.place)

    def _release(self, workload: LocalWorkload, place: LogPlace) -> None:
        if (folder := self._held.pop((workload.name, place), None)) is not None:
            os.close(folder)

    @contextmanager
    def _open_place(self, workload: LocalWorkload, place: LogPlace) -> Iterator[int | None]:
        """Yield the folder of a place, without the help of its container; None if it is gone."""
        with ExitStack() as stack:
            folder = None
            with suppress(FileNotFoundError, NotADirectoryError):
                if home := self._open_home(workload, place, stack):
                    folder = stack.enter_context(open_folder(home, "/" if place.kind == "tmpfs" else place.folder))
            yield folder

    def _open_home(self, workload: LocalWorkload, place: LogPlace, stack: ExitStack) -> Path | None:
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


def _list_lost_logs_of_copies(workload: LocalWorkload, record: Record) -> list[str]:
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
