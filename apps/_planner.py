"""Plans the revisions of one app, and guards them. It needs no key, so the dashboard uses it, too."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Literal

from .. import drafts, rules
from ..drafts.backups._ways_back import iter_way_back_remarks
from ..drafts.revisions._code_folders import allow_deleting_logs, check_code_folders, inspect_code_folders
from ..drafts.revisions._data import add_data_plan
from ..errors import Conflict, InputError, as_warning
from ..models.manager import Manager
from ..rules.hosting._signed_text import read_deleted_logs
from ._app import find_absent_nodes, is_live, select_own_workloads
from ._context import OperationContext, list_own_tasks
from ._guards import find_suspension, refuse_expired, refuse_restore_on_dead_node, require_uploads, warn_of_takeovers
from ._plans import ChangePlan
from ._reach import review_change
from ._tools import list_written

Action = Literal["update", "restart", "stop", "start"]
RestoreObstacle = Literal["ended", "lost", "offline", "expired", "suspended", "no password"]

_ACTIONS = {
    "update": drafts.update_containers,
    "restart": drafts.restart_containers,
    "stop": drafts.stop_containers,
}


@dataclass(frozen=True)
class DataLossConsent:
    """A customer's consent that a revision hides or deletes some data: ``--hide-data`` and ``--delete-data``."""

    hide_data: Sequence[str] = ()
    delete_data: Sequence[str] = ()


@dataclass(frozen=True)
class Planner:
    """Turns a proposed revision of an app into a plan for the customer to review, after checking it for risks.

    Without ``customer``, it trusts the server's texts and asks no node. A plan that needs consent has an
    ``objection``, which whoever shows the plan has to put to the customer.
    """

    manager: Manager
    base: drafts.RevisionBase
    now: int
    customer: drafts.Customer | None = None
    consent: DataLossConsent = field(default_factory=DataLossConsent)
    uploading: Collection[str] = ()  # the services whose uploads the operation brings to the node itself

    def plan(self, change: drafts.Change, reason: str = "") -> ChangePlan:
        """Return the plan of a revision, after the guards that all revisions share. ``reason`` ends its summary."""
        base = change.present
        if not (change.dry_run and find_suspension(base.reply)):  # the server has allowed it, as it does for backups
            refuse_expired(base.reply)
        self._require_uploads(change)
        reach = review_change(self.manager, change)
        if self.customer:
            change = inspect_code_folders(change, partial(list_written, self.manager, self.customer))
        change = allow_deleting_logs(change, self.consent.delete_data)
        objection = self._find_objection(change)
        if objection is None:
            change = replace(change, unasked=[])
        own_tasks = list_own_tasks(base.reply, base.reply.reservation.customer_tid)
        return ChangePlan(
            summary=_summarize(change, reason),
            reservation_id=base.id,
            warnings=[*_iter_losses(change), *iter_way_back_remarks(change, self.now), *reach, *_iter_remarks(change)],
            prices=change.dry_run.prices if change.dry_run else (),
            text=change.text,
            needs_confirmation=bool(change.text or change.postponed or own_tasks),
            objection=objection,
            change=change,
            reach=reach,
        )

    def _require_uploads(self, change: drafts.Change) -> None:
        """Refuse a revision that would leave a service waiting for an image which nobody sends."""
        if change.dry_run is None:
            return
        version = drafts.Version.read(self.manager, change.text)
        checked_ids = {step.workload_id for step in change.dry_run.plan}
        statuses = change.present.reply.status.workloads
        workloads = {rules.parse_gwid(status.workload_id).workload_id: status for status in statuses}
        waiting_ids = {number for number, workload in workloads.items() if workload.phase == "awaits_upload"}
        pending_ids = {number for number, workload in workloads.items() if workload.status == "pending"}
        services = version.services.keys() | change.present.current.services.keys()
        steps = [step for step in change.dry_run.plan if step.workload_id in services]
        if version.restore and version.restore.number == change.present.next:  # what it rolls back is in its snapshot
            checked_ids = waiting_ids - checked_ids
        elif any(step.fields != ["stopped"] or step.workload_id in pending_ids for step in steps):
            checked_ids |= waiting_ids  # its node changes no service before it has all images
        checked = [service for service in version.services.values() if service.id in checked_ids]
        require_uploads(change.present, [service for service in checked if service.name not in self.uploading])

    def _find_objection(self, change: drafts.Change) -> Conflict | None:
        try:
            drafts.check_hidden_data(change, self.consent.hide_data)
            check_code_folders(change, self.consent.delete_data)
        except Conflict as objection:
            return objection
        return None

    def find_services(self, action: Action, names: Collection[str]) -> set[int]:
        """Return the ids of the services that an action concerns; of all if none is named."""
        return drafts.find_containers(self.base, names, with_dependencies=action == "start")

    def plan_action(
        self, action: Action, workload_ids: Collection[int], names: Collection[str] = (), share: Sequence[str] = ()
    ) -> ChangePlan:
        """Plan to update, restart, stop or start some services. Only a start uses the typed ``names`` and ``share``."""
        if action == "start":
            named = drafts.find_containers(self.base, names) if names else ()
            return self.plan(drafts.start_containers(self.manager, self.base, workload_ids, self.now, share, named))
        change = _ACTIONS[action](self.manager, self.base, workload_ids, self.now)
        if action in ("update", "restart"):
            change = self._add_data_plan(change)
        return self.plan(change)

    def plan_edits(self, edits: drafts.Edits) -> ChangePlan:
        """Plan to change single fields, as a form does."""
        change = self._add_data_plan(drafts.edit(self.manager, self.base, edits, self.now))
        remarks = list[str]()
        if change.text:
            names = {site.name for site in rules.sites_of(change.text)}
            names -= {site.name for site in self.base.latest_sites()}
            remarks = warn_of_takeovers(self.manager, self.base.reply.reservation.customer_tid, names)
        return self.plan(replace(change, remarks=remarks))

    def plan_without_logs(self) -> ChangePlan:
        """Plan to try the failed services again, without the logs of databases for which their nodes refused them."""
        left = [label for workload in self.base.reply.status.workloads for label in workload.left_logs]
        if not left:
            return self.plan(drafts.Change(self.base))
        agreed = [*read_deleted_logs(self.base.current.text), *left]  # a message has room for only some logs
        retried = self.base.list_retried() & self.base.current.services.keys()
        edits = drafts.Edits({number: drafts.Edit(is_new_attempt=True) for number in retried})
        return replace(self, consent=replace(self.consent, delete_data=agreed)).plan_edits(edits)

    def _add_data_plan(self, change: drafts.Change) -> drafts.Change:
        """Return a change with what it does to data, as far as its node has reported the folders of its images."""
        return add_data_plan(self.manager, change, lambda _container: None, is_from_file=False)

    def doubt_project(self, project: drafts.Project) -> str:
        """Return why a pasted Compose file seems to be that of another app; empty if it does not."""
        if project.name:
            return "" if project.name == self.base.current.name else f"it has the name {project.name}"
        try:
            self._draft_project(project).refuse_other_project(self.base.reply.reservation, self.base.reply.status)
        except Conflict:
            return "it has other services, images or disks"
        return ""

    def plan_project(self, project: drafts.Project, digest_key: bytes = b"") -> ChangePlan:
        """Plan to make the app match a pasted Compose file. ``digest_key`` is as in `drafts.Sources`."""
        draft = self._draft_project(project, digest_key)
        draft.find(self.base.reply.reservation.customer_tid)  # for the public names of the customer's other apps
        draft.refuse_unprotected()
        if self.base.down:
            drafts.check_sole_writer(self.manager, self.base)
        change = draft.revise(self.customer, self.base.id)
        if self.base.current.backup:
            change = drafts.add_review(self.manager, change)
        return self.plan(change)

    def _draft_project(self, project: drafts.Project, digest_key: bytes = b"") -> drafts.AppDefinition:
        sources = drafts.Sources(digest_key=digest_key)
        return drafts.AppDefinition(self.manager, project, "", self.now, sources, self.base.current.name or "app", "")

    def plan_rollback(self, to: int, sources: drafts.Sources | None = None) -> ChangePlan:
        """Plan to run the containers of an earlier revision again; for 0, of the last one that ran completely."""
        number, change = drafts.rollback(
            self.manager,
            self.base,
            self.customer,
            self.now,
            to=to,
            delete_data=self.consent.delete_data,
            sources=sources,
        )
        plan = self.plan(change, f", with the containers of revision {number}")
        if plan.text:
            plan.warnings.append("Data is not rolled back: the earlier programs get what later versions wrote.")
        else:
            plan.warnings.append(f"Revision {number} has the same containers; name another one with --to.")
        return plan

    def plan_new_device(self, name: str, public_key: str) -> ChangePlan:
        """Plan to let a device into the network of the app."""
        return self.plan(drafts.add_device(self.manager, self.base, name, public_key, self.now))

    def plan_device_removal(self, public_key: str) -> ChangePlan:
        """Plan to take a device out of the network of the app."""
        return self.plan(drafts.remove_device(self.manager, self.base, public_key, self.now))

    def plan_backups(self, backups: drafts.BackupConfig | None, store: drafts.BackupStore | None = None) -> ChangePlan:
        """Plan to change the backups of the app, or for None to turn them off.

        If their ``store`` lacks the login of the repository, this returns the store's plan, which has to come first.
        """
        plan = self.plan(drafts.set_backups(self.manager, self.base, backups, self.now))
        if not (plan.text and store and backups and backups.repository):
            return plan
        store.check_running()
        if backups.repository.url not in store.repositories:
            store_base = drafts.read_present(self.manager, store.reservation.id, self.customer)
            return self.plan(drafts.admit(self.manager, store_base, backups.repository, self.now))
        if any(workload.status != "ok" or workload.reverted for workload in store.status.workloads):
            raise Conflict(f"the store {store.name} has not started with the new login yet; try again in a moment")
        return plan

    def find_restore_obstacle(self) -> RestoreObstacle | None:
        """Return why the snapshots that the app lists cannot be restored in place without the customer's key."""
        app = self.base.reply
        if not is_live(app):
            return "ended"
        absences = find_absent_nodes(select_own_workloads(app)).values()
        if "lost" in absences:
            return "lost"
        if absences:
            return "offline"
        if app.status.expired:
            return "suspended" if find_suspension(app) else "expired"
        settings = self.base.current.backup_options.backup
        if settings is None or settings.to != app.status.backup.repository:
            return "no password"
        return None

    def plan_restore(self, snapshot_id: str, *, data_only: bool, discard_present: bool) -> ChangePlan:
        """Plan to restore one of the snapshots that the app lists, in place."""
        refuse_restore_on_dead_node(self.manager, self.base.reply)
        if self.find_restore_obstacle() == "no password":
            raise Conflict("its node no longer has the password of these backups")
        snapshots = {snapshot.snapshot_id: snapshot for snapshot in self.base.reply.status.backup.snapshots}
        if snapshot_id not in snapshots:
            raise InputError("choose one of these backups")
        change = drafts.restore_in_place(
            self.manager,
            self.base,
            self.customer,
            snapshots[snapshot_id],
            self.now,
            data_only=data_only,
            discard_present=discard_present,
        )
        return self.plan(change)


def make_planner(
    context: OperationContext, base: drafts.RevisionBase, consent: DataLossConsent | None = None
) -> Planner:
    """Return the planner of an operation that has the customer's key."""
    return Planner(context.manager, base, context.now, context.customer, consent or DataLossConsent())


def _summarize(change: drafts.Change, reason: str) -> str:
    base = change.present
    subject = base.label.with_name
    if change.dry_run:
        return f"Revision {base.next} of {subject}{reason}"
    if change.postponed:
        return f"Volumes of {subject} wait for their deletion"
    if base.waiting:
        return f"Nothing differs from revision {base.waiting.number} of {subject}"
    return f"Nothing differs from {subject}"


def _iter_losses(change: drafts.Change) -> Iterator[str]:
    """Yield what a revision does to data. Its plan begins with that."""
    yield from map(str, change.data)
    for volume in change.postponed:
        yield f"Volume {volume} is deleted with its data, by a further revision, once nothing mounts it."
    if change.dry_run is None:
        return
    late = [workload for workload in change.present.reply.status.workloads if workload.phase == "late"]
    late_ids = {rules.parse_gwid(workload.workload_id).workload_id for workload in late}
    for step in change.dry_run.plan:
        if step.action == "remove" and step.kind == "volume":
            yield f"The data of volume {step.name or step.workload_id} is deleted for good."
        if step.workload_id in late_ids:
            interruption = f"{step.name or step.workload_id} may be migrating its data, and this interrupts it"
            yield as_warning(f"{interruption}. Read its logs first.")


def _iter_remarks(change: drafts.Change) -> Iterator[str]:
    yield from change.remarks
    if change.dry_run is None:
        return
    if change.dry_run.prices and change.present.reply.status.renewal.waits:
        yield "Its unpaid renewal is asked for again at the new price. If you have paid it, have that confirmed first."
    if waiting := change.present.waiting:
        yield f"This takes back revision {waiting.number}, which waits, with its signatures."
