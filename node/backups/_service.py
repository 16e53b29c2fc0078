"""The life of a backup container: it opens its repository, does its restore, and then takes snapshots."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial

from ...errors import InputError
from ...rules import BackupOptions, Snapshot
from ...rules.reservation._backups import DAMAGED
from ..containers._lifecycle import ContainerLifecycle
from ..system._podman import PodmanHangs
from ..system._proc import is_alive
from ..tasks._phases import TaskPhase
from ..tasks._task import Task
from ._anonymous_volumes import find_kept
from ._app import NodeApp, PendingUpdate
from ._apps import NodeApps
from ._container import BackupContainer
from ._failures import Interrupted, describe_error, is_damage
from ._pausing import await_users
from ._repair import CHECK_FAILED, reindex, survey
from ._repository import ensure_repository, maintain, open_repository, update_list
from ._restic import Restic
from ._schedule import MAX_UNPAID, Backoff, BackupSchedule
from ._snapshots import SnapshotTaker, check_unchanged
from ._state import RepositoryHistory, read_access
from ._updates import begin_update, skip_snapshot
from .restoring._restoring import Restorer

_CLOCK_INTERVAL = 2.0  # seconds between two looks at the clock
_UPDATE_PATIENCE = 60.0  # seconds for which a repository that falls silent can hold up an update
_MAX_ACCEPTED = 8  # versions
_FAILURES = (RuntimeError, OSError, InputError)


def run_backups(apps: NodeApps, lifecycle: ContainerLifecycle, task: Task) -> None:
    """Do the work of a backup container, until its task is cancelled or it fails."""
    app = apps.find(task.workload)
    backup = task.workload.options.backup
    if app is None or backup is None:
        raise RuntimeError("the node has no signed text of it, which each snapshot needs")
    _BackupLoop(app, BackupContainer(lifecycle, task), backup).run()


class _BackupLoop:
    """The loop that runs one version of an app's backup container: it restores, and takes snapshots when due."""

    def __init__(self, app: NodeApp, container: BackupContainer, backup: BackupOptions) -> None:
        self._app = app
        self._container = container
        self._backup = backup
        self._task = container.task
        self._workload = container.task.workload
        self._restic = Restic(container, read_access(self._workload, backup.to))
        self._restoring = Restorer(app, self._restic)
        self._schedule = BackupSchedule(app, self._workload, backup)
        self._undo_backoff = Backoff()
        self._unpaid_since: float | None = None
        self._is_list_stale = False

    def run(self) -> None:
        if self._workload.is_suspended:
            self._begin_suspended()
        else:
            self._begin()
        while True:
            self._task.set("ok")
            while not self._task.wait_until(self._find_work, _CLOCK_INTERVAL):
                self._check_container()
            self._check_container()
            if work := self._find_work():
                with suppress(Interrupted):
                    work()

    @property
    def _history(self) -> RepositoryHistory:
        return self._app.get_history(self._backup.to)

    def _begin(self) -> None:
        """Start the container. A version that has never been ok has to prove itself."""
        app = self._app
        app.record(unpaid=0)
        version = self._workload.gwid, self._workload.since
        if version in app.state.accepted:
            self._container.start()
            return
        try:
            self._prove()
        except PodmanHangs:
            raise
        except _FAILURES as error:
            self._task.raise_if_cancelled()
            app.refuse(self._workload.options.restore, describe_error(error))
            self._suspect_damage(error)
            if self._restoring.needs_undo and self._task.pid:
                self._task.set("pending", "restoring the earlier data, as the restore has failed")
                self._restoring.undo()
            self._container.stop()
            raise
        app.record(accepted=(*app.state.accepted, version)[-_MAX_ACCEPTED:], rest=None)

    def _begin_suspended(self) -> None:
        """Keep the container stopped. One that is added during a suspension first has to open its repository."""
        app = self._app
        self._container.stop()
        version = self._workload.gwid, self._workload.since
        if version in app.state.accepted or self._schedule.obstacle:
            return
        with self._running():
            self._task.set("pending", "opening its repository")
            open_repository(app, self._restic)
        app.record(accepted=(*app.state.accepted, version)[-_MAX_ACCEPTED:], rest=None)

    def _prove(self) -> None:
        app = self._app
        restore = self._workload.options.restore
        if restore and restore == app.revision.restore and app.state.is_new:
            app.record(refused=0, refusal="")  # it has no data that another attempt could overwrite
        if restore and restore.number == app.state.refused == self._workload.revision:
            if self._restoring.needs_undo:
                self._container.start()
            raise RuntimeError(app.state.refusal)
        self._container.start()
        if restore and restore.number == app.state.restored == self._workload.revision:
            return  # the agent has ended just after the restore
        if not self._can_open_later():
            self._task.set("pending", "opening its repository")
            open_repository(app, self._restic)
        if restore and restore == app.pending:
            self._restoring.carry_out(restore)
            await_users(app, self._task)

    def _can_open_later(self) -> bool:
        """Return whether a restore comes first. One from another repository must not wait for the app's own."""
        restore = self._workload.options.restore
        if not (restore and restore.source and restore == self._app.pending):
            return False
        if restore.preload:  # the original still serves, so this is the time to find a wrong login
            return bool(self._history.config_id)
        return True

    def _check_container(self) -> None:
        if not (self._workload.is_suspended or is_alive(self._task.pid)):
            raise RuntimeError("its container has ended")

    def _find_work(self) -> Callable[[], None] | None:
        if self._app.requests and self._schedule.obstacle:
            return self._refuse_request
        if update := self._app.waiting_update:
            if self._schedule.obstacle or self._workload.is_suspended:
                return partial(skip_snapshot, self._app, update, self._schedule.obstacle or "it is suspended")
            return partial(self._back_up_before, update) if self._schedule.is_snapshot_due() else None
        if self._restoring.needs_undo and self._undo_backoff.is_over:
            return self._undo
        if self._history.repair == "reindex" and self._schedule.is_maintenance_due():
            return self._maintain
        if self._schedule.is_snapshot_due():
            return self._back_up
        if self._is_list_stale:
            return self._update_list
        return self._maintain if self._schedule.is_maintenance_due() else None

    def _refuse_request(self) -> None:
        self._app.requests.pop(0).set_exception(RuntimeError(self._schedule.obstacle))

    def _undo(self) -> None:
        if not self._workload.is_suspended:
            self._restoring.undo()
        self._undo_backoff.extend()

    def _back_up(self) -> None:
        """Take a snapshot, and answer the requests that came before it."""
        app = self._app
        requests = list(app.requests)
        tasks = app.list_tasks()
        rest = self._schedule.find_rest()
        settled = rest[0] if rest else app.settled
        try:
            with self._running():
                self._mount_kept()
                ensure_repository(app, self._restic)
                snapshot = self._take_at_rest(tasks) if rest else self._take_running()
        except _FAILURES as error:
            self._task.raise_if_cancelled()
            self._schedule.note_failure(rest, error)
            app.record_history(self._backup.to, failure=describe_error(error))
            self._suspect_damage(error)
            for request in requests:
                request.set_exception(RuntimeError(describe_error(error)))
        else:
            self._schedule.note_success()
            self._is_list_stale = not (rest or self._workload.is_suspended)
            app.record_history(self._backup.to, settled=settled)
            app.record(rest=rest if tasks == app.list_tasks() else None)
            if self._history.repair == "snapshot":
                app.record_history(self._backup.to, repair="survey")
            for request in requests:
                if self._history.repair == "reindex":  # it has the new data, but may lack some of the old
                    request.set_exception(RuntimeError(self._history.damage))
                else:
                    request.set_result(snapshot)
        del app.requests[: len(requests)]

    def _back_up_before(self, update: PendingUpdate) -> None:
        """Take the snapshot that an update waits for. If that fails, its customer is told."""
        app = self._app
        try:
            self._mount_kept()
            open_repository(app, self._restic)  # unlike a backup, this fails within seconds
            snapshot = self._take_before(update)
        except PodmanHangs:
            raise
        except _FAILURES as error:
            self._task.raise_if_cancelled()
            self._schedule.note_failure(None, error)
            failure = describe_error(error)
            if app.revision.needs_snapshot != update.revision:
                failure += f"; revision {update.revision} has gone on without a snapshot"
            app.record_history(self._backup.to, failure=failure)
            skip_snapshot(app, update, describe_error(error))
        else:
            begin_update(app, update, snapshot)

    def _mount_kept(self) -> None:
        self._container.mount_kept(find_kept(self._app, self._container.lifecycle.root_size))

    def _take_before(self, update: PendingUpdate) -> Snapshot:
        app = self._app
        tasks = app.list_tasks()
        users = app.list_users()
        is_stopped = bool(users) and all(task.is_finished and task.state == "ok" for task in users)
        watch_answers = self._restic.watch_answers(_UPDATE_PATIENCE)

        def watch() -> None:
            if (
                app.obstacle
                or app.waiting_update != update
                or any(task.phase is TaskPhase.STOPPING for task in app.list_users())
            ):
                raise Interrupted
            if is_stopped:
                check_unchanged(app, tasks)
            watch_answers()

        snapshots = SnapshotTaker(app, self._restic, update.revision)
        if is_stopped:
            return snapshots.take_stopped(app.build_manifest(update.revision), watch)
        return snapshots.take_running(self._backup.max_pause, watch)

    def _take_at_rest(self, tasks: list[Task]) -> Snapshot:
        def watch() -> None:
            self._watch()
            check_unchanged(self._app, tasks)
            if not self._app.is_at_rest():
                raise Interrupted

        return SnapshotTaker(self._app, self._restic).take_stopped(self._app.build_manifest(), watch)

    def _take_running(self) -> Snapshot:
        def watch() -> None:
            self._watch()
            if self._app.is_at_rest() or any(task.phase is TaskPhase.STOPPING for task in self._app.list_users()):
                raise Interrupted

        return SnapshotTaker(self._app, self._restic).take_running(self._backup.max_pause, watch)

    def _maintain(self) -> None:
        """Do the daily work, or the next step of a repair."""
        try:
            match self._history.repair:
                case "reindex":
                    reindex(self._app, self._restic, self._watch)
                case "survey":
                    survey(self._app, self._restic, self._give_way)
                case _:
                    maintain(self._app, self._restic, self._backup.keep_days, self._give_way)
        except _FAILURES as error:
            self._task.raise_if_cancelled()
            self._note_failed_maintenance(error)

    def _note_failed_maintenance(self, error: Exception) -> None:
        url = self._backup.to
        step = self._history.repair
        reason = describe_error(error)
        self._app.record_history(url, finding="yes" if step or is_damage(error) else "no")
        if not step and is_damage(error):
            self._app.record_history(url, damage=f"{CHECK_FAILED}: {reason}", repair="reindex")
            return
        if step:
            reason = f"{DAMAGED}; name another one, or mend it with restic repair, as the node cannot: {reason}"
        self._schedule.maintenance_backoff.extend()
        self._app.record_history(url, damage=f"{CHECK_FAILED}: {reason}")
        if step == "survey":  # the next daily check begins anew
            self._app.record_history(url, repair="", maintained=time.time())

    def _suspect_damage(self, error: Exception) -> None:
        """Bring the daily check forward if a backup or a restore has met with damage."""
        if is_damage(error):
            self._app.record_history(self._backup.to, maintained=0)

    def _update_list(self) -> None:
        """Notice the snapshots that others have deleted. The next backup reports a repository that is away."""
        self._is_list_stale = False
        with suppress(*_FAILURES):
            update_list(self._app, self._restic, self._give_way)

    def _give_way(self) -> None:
        """Interrupt the upkeep for a snapshot that somebody waits for."""
        self._watch()
        if self._app.requests or self._schedule.is_urgent():
            raise Interrupted

    def _watch(self) -> None:
        self._task.raise_if_cancelled()
        if self._app.obstacle or self._app.waiting_update:
            raise Interrupted
        if self._unpaid_since is not None and time.monotonic() - self._unpaid_since > MAX_UNPAID:
            advice = "export its files, or extend it if it has expired"
            raise RuntimeError(f"it has expired or is suspended, and has used up its time for backups; {advice}")

    @contextmanager
    def _running(self) -> Iterator[None]:
        """Let the container of a suspended app run during a ``with`` block, and count that time."""
        if not self._workload.is_suspended:
            yield
            return
        self._unpaid_since = time.monotonic() - self._app.state.unpaid
        self._watch()
        try:
            self._container.start()
            yield
        finally:
            self._container.stop()
            self._app.record(unpaid=time.monotonic() - self._unpaid_since)
