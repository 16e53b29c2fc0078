"""The apps of a node, and the gate that keeps their containers off volumes that are being restored."""

import threading
import time
from collections.abc import Collection, Iterator, Mapping
from functools import partial
from pathlib import Path

import msgspec

from ...client import InProgress
from ...rules import ReservationState
from ...rules.hosting._uploads import CODE_REPORT
from ...rules.validation._common_files import list_awaited_jobs
from ..network._gateway_access import GatewayAccess
from ..system._workload import LocalWorkload
from ..tasks._task import State, Task, Tasks, TaskStatus
from ..trust._store import ReservationIdentity, SignedText
from ._app import NodeApp, origin_of, read_revision
from ._updates import drop_old_ways_back, record_failed_updates, report_way_back


class NodeApps:
    """Tracks the backup state of a node's apps, and keeps their containers off volumes that are being restored.

    All apps on this node. Any thread can read and call `admit`. The other methods are for the agent's thread.
    """

    def __init__(self, workloads: Path, tasks: Tasks, news: threading.Event) -> None:
        self._workloads = workloads
        self._tasks = tasks
        self._news = news
        self._apps: dict[ReservationIdentity, NodeApp] = {}

    def __iter__(self) -> Iterator[NodeApp]:
        return iter(list(self._apps.values()))

    def find(self, workload: LocalWorkload) -> NodeApp | None:
        return self._apps.get(origin_of(workload))

    def list_used_by(self, workload: LocalWorkload) -> list[NodeApp]:
        return [app for app in self if app.is_used_by(workload)]

    def note_text(self, origin: ReservationIdentity, text: SignedText, case: ReservationState) -> NodeApp:
        """Take the verified text of a reservation, before any of its workloads."""
        app = self._apps.get(origin)
        if app and app.revision.text == text:
            return app
        revision = read_revision(text, case)
        if app is None:
            app = NodeApp(origin, revision, self._workloads, self._tasks, self._notify)
            if revision.restore and not self._has_folders(origin):
                app.record(is_new=True)
        elif revision.restore is None:
            app.refuse(app.pending, "a later revision has taken it back")
        elif revision.restore != app.revision.restore and not app.obstacle:
            app.record(before=app.build_manifest())
        app.revision = revision
        app.update = None  # if that still waits, it asks again
        self._apps[origin] = app
        self._tasks.notify()
        return app

    def note_progress(self, settled: Collection[str], changing: Mapping[str, int]) -> None:
        """Take the workloads whose latest version has an outcome, and the revisions to which others are changing."""
        for app in self:
            revision = app.revision
            before = app.settled, app.changing
            app.changing = {gwid: changing[gwid] for gwid in revision.services if gwid in changing}
            if revision.backup_id not in changing and all(gwid in settled for gwid in revision.services):
                app.settled = revision.text.number
            if before != (app.settled, app.changing):
                self._tasks.notify()
            record_failed_updates(app)
            drop_old_ways_back(app)

    def forget(self, workload: LocalWorkload) -> None:
        """Forget the app of a deleted workload, if that was its last one."""
        app = self.find(workload)
        if app is None or any(origin_of(task.workload) == app.origin for task in self._tasks):
            return
        if not self._has_folders(app.origin):
            app.file.unlink(missing_ok=True)
            del self._apps[app.origin]

    def describe(self, task: Task) -> Mapping[str, object] | None:
        """Return the result data of a task; for a backup container and a code volume, with its report."""
        backup = task.workload.options.backup if task.workload.kind == "container" else None
        app = self.find(task.workload)
        if task.code and app:
            awaited = () if app.obstacle else app.revision.uploads
            report = task.code.build_report(awaited, app.revision.arrived, time.monotonic())
            return {**(task.result_data or {}), CODE_REPORT: msgspec.to_builtins(report)}
        if app and (way_back := report_way_back(app, task)):
            return {**(task.result_data or {}), **way_back}
        if not (backup and app):
            return task.result_data
        return {**(task.result_data or {}), "backup": msgspec.to_builtins(app.build_report(backup.to))}

    def list_published_ports(self, workload: LocalWorkload) -> set[int]:
        """Return the ports of a container that the current revision publishes, at whichever gateway."""
        app = self.find(workload)
        published = app.revision.published if app else ()
        return {port for gwid, port in published if gwid == workload.gwid}

    def find_gateway_access(self, network: LocalWorkload) -> GatewayAccess | None:
        """Return what the current revision lets the gateways of a network reach; None if it has no gateway."""
        app = self.find(network)
        return app.revision.gateway_access.get(network.spec["name"]) if app else None

    def is_stopped(self, workload: LocalWorkload) -> bool:
        """Return whether all services of a workload's reservation are stopped, on whichever node."""
        app = self.find(workload)
        return app is not None and {each.stopped for each in app.revision.services.values()} == {True}

    def awaits_data(self, workload: LocalWorkload) -> bool:
        """Return whether the app of a workload is moving in."""
        app = self.find(workload)
        return app is not None and app.revision.awaits_data

    def list_awaited_jobs(self, workload: LocalWorkload) -> set[str]:
        """Return the names of the jobs that a container waits for, in its own version or in the current revision."""
        app = self.find(workload)
        needs = {options.name: options.depends_on for options in app.revision.services.values()} if app else {}
        name = workload.options.name
        return list_awaited_jobs(name, {**needs, name: {**workload.options.depends_on, **needs.get(name, {})}})

    def get_deleted_logs(self, workload: LocalWorkload) -> Collection[str]:
        """Return the logs of databases that the current revision of a workload's app may delete."""
        app = self.find(workload)
        return app.revision.deleted_logs if app else ()

    def hold_change(self, workload: LocalWorkload) -> None:
        """Raise `InProgress` while a new version waits for a restore, and `RuntimeError` if they fail together."""
        app = self.find(workload)
        if app is None or workload.options.backup:
            return
        obstacle = app.obstacle
        if app.state.refused == workload.revision:
            raise RuntimeError(f"the restore has failed: {app.state.refusal}")
        if obstacle and not (app.is_stuck and workload.options.stopped):
            raise InProgress(obstacle)

    def admit(self, task: Task, *, runs: bool) -> bool:
        """Wait until a container may touch its volumes. Return False if it ``runs`` nothing, and should not wait."""
        apps = self.list_used_by(task.workload)
        task.wait_until(partial(self._try_entry, task, apps, runs=runs))
        for app in apps:
            if runs and not task.workload.is_suspended:
                app.record(is_new=False, rest=None)
        return task.uses_volumes

    def _try_entry(self, task: Task, apps: list[NodeApp], *, runs: bool) -> bool:
        """Return whether the wait is over. The lock of the tasks is held, so no restore overlooks an entry."""
        for app in apps:
            if not (obstacle := app.obstacle or _describe_outdated(app, task.workload)):
                continue
            if not runs and (app.is_stuck or task.workload.is_suspended):
                return True
            state: State = "failed" if app.is_stuck and not app.state.is_new else "pending"
            if task.status != TaskStatus(state, obstacle):
                task.set(state, obstacle)
            return False
        task.claim_volumes()
        return True

    def _has_folders(self, origin: ReservationIdentity) -> bool:
        return any(self._workloads.glob(f"{origin.reservation_id}-*.{origin.tid}.{origin.created}"))

    def _notify(self) -> None:
        self._tasks.notify()
        self._news.set()


def _describe_outdated(app: NodeApp, workload: LocalWorkload) -> str:
    """Return an obstacle for a version that a restore replaces or removes: it could migrate the restored data."""
    is_removed = origin_of(workload) == app.origin and workload.gwid not in app.revision.services
    if is_removed and app.state.restored == app.revision.text.number:
        return "waiting for its removal"
    is_outdated = workload.revision < app.changing.get(workload.gwid, 0) <= app.state.restored
    return "waiting for its new version" if is_outdated else ""
