"""One reservation as backups see it: its signed text, its record, and the tasks that use its volumes.

The text is on the disk before the agent takes any workload of it. So it tells of a restore, whichever comes first.
"""

import threading
import time
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

import msgspec
from msgspec.structs import replace

from ...common.private_files import replace_private_file, sync
from ...errors import Unavailable
from ...rules import (
    BackupReport,
    ReservationState,
    RestoreRequest,
    Snapshot,
    SnapshotManifest,
    WorkloadOptions,
    format_gwid,
    parse_gwid,
    workloads_of,
)
from ...rules.hosting._signed_text import read_awaits_data, read_deleted_logs, read_name, read_needs_snapshot
from ...rules.hosting._uploads import find_code_volume, list_uploaded_digests
from ..network._gateway_access import GatewayAccess, plan_gateway_access
from ..system._workload import LocalWorkload
from ..tasks._task import Task, Tasks
from ..trust._store import ReservationIdentity, SignedText
from ..uploads._volume import CodeVolume
from ._manifest import GoodVersion, add_versions
from ._state import BackupState, RepositoryHistory, thin_out


@dataclass(frozen=True, slots=True)
class AppRevision:
    """The services and settings of an app's current signed revision, as a node's backups need them."""

    text: SignedText
    services: Mapping[str, WorkloadOptions]  # all containers but the backup container, by global id
    backup_id: str  # the global id of that one, if there is one
    restore: RestoreRequest | None
    code_id: str  # the global id of its code volume, if there is one
    uploads: frozenset[str]  # the digests of its uploaded images and folders
    published: frozenset[tuple[str, int]]  # each published port, after the global id of its container
    name: str  # of the app
    awaits_data: bool
    needs_snapshot: int  # the revision that must not go on without one
    deleted_logs: frozenset[str]  # those of databases that it may delete, as SERVICE:PATH in lower case
    gateway_access: Mapping[str, GatewayAccess]  # by the names of its networks
    arrived: float = field(default_factory=time.monotonic)


@dataclass(slots=True, eq=False)
class PendingUpdate:
    """An update of an app to new images, held back until a backup snapshot has been taken."""

    revision: int
    revisions: Mapping[str, int]  # the one that brings the new version of each service, by global id
    refusal: str = ""  # why it has got no snapshot, if it must not go on without one


def read_revision(text: SignedText, case: ReservationState) -> AppRevision:
    """Return what a verified text, which orders ``case``, says of its containers."""
    options = {entry.workload_id: entry for entry in case.options}
    numbers = [container.workload_id for container in case.reservation.data_reservation.containers]
    services = {format_gwid(case.reservation.id, number): options.get(number, WorkloadOptions()) for number in numbers}
    backup_id = next((gwid for gwid, each in services.items() if each.backup), "")
    backup = services.pop(backup_id, WorkloadOptions())
    data = case.reservation.data_reservation
    code = find_code_volume(workloads_of(data, case.options))
    code_id = format_gwid(case.reservation.id, code.workload_id) if code else ""
    published = frozenset((format_gwid(case.reservation.id, site.workload_id), site.port) for site in case.terms.sites)
    uploads = list_uploaded_digests(data, case.options)
    return AppRevision(
        text,
        services,
        backup_id,
        backup.restore,
        code_id,
        uploads,
        published,
        name=read_name(text.json),
        awaits_data=bool(read_awaits_data(text.json)),
        needs_snapshot=read_needs_snapshot(text.json),
        deleted_logs=frozenset(label.lower() for label in read_deleted_logs(text.json)),
        gateway_access=dict(plan_gateway_access(case)),
    )


def origin_of(workload: LocalWorkload) -> ReservationIdentity:
    return ReservationIdentity(
        workload.reservation_id, int(workload.customer), int(workload.folder.name.rpartition(".")[2])
    )


class NodeApp:
    """An app on this node, with the state of its backups and restores.

    Thread-safe. ``notify`` wakes up the agent and all tasks.
    """

    def __init__(
        self,
        origin: ReservationIdentity,
        revision: AppRevision,
        workloads: Path,
        tasks: Tasks,
        notify: Callable[[], None],
    ) -> None:
        file = workloads.with_name("backups") / f"{origin.reservation_id}.{origin.tid}.{origin.created}.json"
        self.origin = origin
        self.revision = revision
        self.file = file
        self.state = BackupState()
        self.settled = 0  # the latest revision of which each container has an outcome
        self.changing: Mapping[str, int] = {}  # the revision to which each container is changing
        self.versions: Mapping[str, GoodVersion] = {}  # of its containers and volumes that have run
        self.awaited_uploads: dict[Task, str] = {}  # the digest of the upload that each task waits for
        self.requests: list[Future[Snapshot]] = []  # from SSH
        self.update: PendingUpdate | None = None  # the latest
        self.restorer: Task | None = None  # the task that waits for the other containers to stop
        self.paused: set[Task] | None = None  # the tasks that stop them, once the agent has started those
        self.notify = notify
        self._workloads = workloads
        self._tasks = tasks
        self.lock = threading.RLock()  # for a change of its state that depends on that state
        self._listed: tuple[RepositoryHistory, tuple[Snapshot, ...]] = (
            RepositoryHistory(),
            (),
        )  # a history, and what its report lists
        try:
            with suppress(FileNotFoundError):
                self.state = msgspec.json.decode(file.read_bytes(), type=BackupState)
        except ValueError as error:
            raise Unavailable(f"{file} is damaged, or from a newer version: {error}") from error

    def record(self, **changes: object) -> None:
        """Change fields of its `BackupState`, durably."""
        with self.lock:
            state = replace(self.state, **changes)
            if state == self.state:
                return
            if not self.file.parent.exists():
                self.file.parent.mkdir(mode=0o700, exist_ok=True)
                sync(self.file.parent.parent)
            replace_private_file(self.file, msgspec.json.encode(state))
            self.state = state
        self.notify()

    def get_history(self, url: str) -> RepositoryHistory:
        return self.state.histories.get(url, RepositoryHistory())

    def record_history(self, url: str, **changes: object) -> None:
        """Change fields of the `RepositoryHistory` of a repository. Only the backup container's task does."""
        self.record(histories={**self.state.histories, url: replace(self.get_history(url), **changes)})

    def refuse(self, restore: RestoreRequest | None, reason: str) -> None:
        """Record that a restore has failed, unless it has an outcome."""
        if restore and restore.number > max(self.state.restored, self.state.refused):
            self.record(refused=restore.number, refusal=reason)

    @property
    def pending(self) -> RestoreRequest | None:
        """The restore that is signed, and has no outcome yet."""
        restore = self.revision.restore
        state = self.state
        return restore if restore and restore.number > max(state.restored, state.refused) else None

    @property
    def waiting_update(self) -> PendingUpdate | None:
        """The update that still waits for its snapshot."""
        update = self.update
        return update if update and update.revision > self.state.saved_for and not update.refusal else None

    @property
    def obstacle(self) -> str:
        """Why nothing may use its volumes; empty if they are free."""
        if self.pending:
            return "waiting for its data to be restored"
        state = self.state
        if state.is_new and (state.overwrite or state.refused >= state.restored):
            return f"waiting for its data, whose restore has failed: {state.refusal}"
        if state.overwrite and not state.overwrite.way_back:
            return f"its volumes are partly restored, so it needs another restore: {state.refusal}"
        if state.overwrite and not self.revision.backup_id:
            return "a restore was cut short; turn backups on again, to get the earlier data back"
        if state.overwrite:
            return state.undo_failure or "waiting for its earlier data, as the restore has failed"
        return ""

    @property
    def is_stuck(self) -> bool:
        """Whether there is an `obstacle` whose end is not in sight."""
        state = self.state
        has_way_back = state.overwrite and state.overwrite.way_back
        is_undoing = self.revision.backup_id and has_way_back and not state.undo_failure
        return bool(self.obstacle) and not self.pending and not is_undoing

    @property
    def code(self) -> CodeVolume | None:
        """The volume with its uploaded images, unless that is being mounted, grown or deleted."""
        for task in self._tasks:
            if task.workload.gwid == self.revision.code_id and origin_of(task.workload) == self.origin:
                return task.code
        return None

    def has_backup_task(self) -> bool:
        """Return whether its backup container runs, or is starting."""
        own = (task for task in self._tasks if origin_of(task.workload) == self.origin and not task.deletes)
        return any(task.workload.gwid == self.revision.backup_id and task.state != "failed" for task in own)

    def is_used_by(self, workload: LocalWorkload) -> bool:
        """Return whether a workload is one of its services, or another container that mounts one of its volumes."""
        if workload.kind != "container" or workload.customer != str(self.origin.tid) or workload.options.backup:
            return False
        volumes = (mount["volume_id"] for mount in workload.spec["volumes"])
        prefix = f"{self.origin.reservation_id}-"
        return origin_of(workload) == self.origin or any(gwid.startswith(prefix) for gwid in volumes)

    def locate(self, gwid: str) -> LocalWorkload:
        """Return a service without its settings, to read the records in its folder. It need not have a task yet."""
        origin = self.origin
        folder = self._workloads / f"{gwid}.{origin.tid}.{origin.created}"
        return LocalWorkload(gwid, "container", str(origin.tid), {}, "", folder)

    def list_users(self) -> list[Task]:
        return [task for task in self._tasks if self.is_used_by(task.workload)]

    def list_tasks(self) -> list[Task]:
        """Return the tasks of its users and volumes. Each start, stop, hold, growth and deletion replaces one."""
        prefix = f"{self.origin.reservation_id}-"
        volumes = [task for task in self._tasks if task.workload.kind == "volume"]
        volumes = [task for task in volumes if task.workload.gwid.startswith(prefix)]
        return [*self.list_users(), *volumes]

    def is_at_rest(self) -> bool:
        """Return whether all its users are stopped or done, and are meant to stay so."""
        services = self.revision.services
        users = self.list_users()
        for task in users:
            if not (task.is_finished and is_quiet(task)):
                return False
            workload = task.workload
            if workload.gwid in self.changing and not workload.is_suspended:
                return False
            is_stopped = workload.options.stopped and services.get(workload.gwid, workload.options).stopped
            if not (is_stopped or workload.is_suspended or task.deletes or (task.result_data or {}).get("done")):
                return False
        return services.keys() <= {task.workload.gwid for task in users}

    def build_manifest(self, before: int = 0) -> SnapshotManifest:
        """Describe it as it runs. A new version counts once it has passed its trial.

        With ``before``, the number of an update that waits, a restore in place goes back to an earlier revision.
        """
        versions = self.versions
        images = {}
        done = []
        for task in self._tasks:
            workload = task.workload
            if task.deletes or origin_of(workload) != self.origin:
                continue
            if version := versions.get(workload.gwid):
                workload = workload.at(version.since)
            record = workload.load_record()
            if record and record.is_done and not record.is_server:
                done.append(parse_gwid(workload.gwid).workload_id)
            if record and record.image and record.image.digest:
                images[parse_gwid(workload.gwid).workload_id] = record.image.digest
        revision = self.revision
        text = revision.text
        manifest = SnapshotManifest(
            self.origin.reservation_id, self.origin.tid, text.number, text.json, text.signature, images
        )
        manifest = add_versions(replace(manifest, done=tuple(sorted(done))), revision.services, versions)
        if 0 < before <= manifest.listed_revision:  # its volumes or its backup container have changed already
            earlier = [version.revision for version in versions.values() if version.revision < before]
            return replace(manifest, running_revision=max(earlier, default=0))
        return manifest

    def build_report(self, url: str) -> BackupReport:
        """Return the report about a repository. Only the agent's thread calls this, in each round."""
        history = self.get_history(url)
        if self._listed[0] is not history:
            self._listed = history, thin_out(history.list_restorable(), self.state.ways_back.values())
        state = self.state
        failure = state.undo_failure or history.failure or history.damage
        damage = history.finding if history.damage else ""
        if failure != history.damage and damage != "yes":  # a later failure hides that of the check
            damage = "no"
        snapshots = self._listed[1]
        return BackupReport(self.origin.reservation_id, url, snapshots, failure, state.restored, state.unsaved, damage)


def is_quiet(task: Task) -> bool:
    """Return whether a container's task has no program, and would have to be admitted to touch a volume."""
    return not task.uses_volumes or (task.is_finished and task.state == "ok")
