"""Takes an app to another node, with every write that it has acknowledged.

    order a stopped copy  →  preload it  →  stop the app  →  take its last snapshot  →  restore that, and start the copy

It keeps no state. Each run reads from the two reservations which step comes next.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from time import monotonic

from ... import drafts, rules
from ...client.status._labels import AppLabel
from ...drafts.backups._folders import ADD_VOLUME, estimate_kept, require_kept_feature, require_root_size
from ...drafts.backups._moving import start_replaced
from ...drafts.backups._sizes import Sizes, fit_sizes
from ...drafts.revisions._endings import list_done
from ...drafts.revisions._entries import list_uploads
from ...errors import Conflict, InputError, PermissionDenied, Unavailable, as_warning
from ...models.manager import Manager
from ...models.replies import ReservationWithStatus, StatusSnapshot
from ...rules.status._phases import read_damage
from .._app import App, as_app, describe_dead_node, has_cosigners, is_live, select_own_workloads
from .._context import OperationContext
from .._events import Progress, Question, Step
from .._guards import require_backups, require_uploads
from .._planner import make_planner
from .._plans import FurtherPlan, Plan, attach_steps
from .._tools import take_snapshot
from .._waiting import poll_while_live
from ._copying import CopyDestination, CopyOrder, await_data, await_names, name_copy
from ._ordering import is_placed
from ._renewing import inherit_renewal, withdraw_renewal

_MAX_PRELOADS = 3
_QUICK_PRELOAD = 60  # seconds; after a longer one, much has changed again


def plan_move(context: OperationContext, app: App, home: CopyDestination, hide_data: Sequence[str]) -> Plan[App]:
    """Plan a move, or the rest of one that has begun."""
    if not home.is_named:
        raise InputError("name where it moves to, with --node or --farm", next_step="node list")
    copy = _find_copy(context.manager, app, home)
    old_id = copy.status.replaces if copy else app.id
    move = _Move(context, old_id, hide_data, home.requirements.gateway)

    def carry_out(context: OperationContext, copy: App) -> App:
        return replace(move, context=context).carry_out(copy.id)

    if copy is None:
        return move.draft_copy().plan(context, home, carry_out)
    summary = f"The move from reservation {old_id} to {copy.id} has begun already"
    plan = Plan[App](summary=summary, reservation_id=copy.id)
    return attach_steps(plan, context, lambda context: carry_out(context, copy))


def _find_copy(manager: Manager, app: App, home: CopyDestination) -> App | None:
    """Return the reservation that an earlier run of the same move has ordered."""
    if successor := drafts.find_successor(manager, app.reservation):
        if not is_placed(manager, successor.reservation, home.requirements):
            message = f"reservation {successor.reservation.id} replaces it on another node; move that, or delete it"
            raise Conflict(message, next_step=f"reservation get {successor.reservation.id}")
        return as_app(successor)
    if not is_live(app) or not is_placed(manager, app.reservation, home.requirements):
        return None
    if not app.status.replaces:
        raise Conflict(f"{AppLabel.of(app)} is there already", next_step="node list")
    return app


@dataclass(frozen=True)
class _Move:
    """The steps that move an app to another node."""

    context: OperationContext
    old_id: int
    hide_data: Sequence[str]
    gateway: str

    def draft_copy(self) -> CopyOrder:
        """Return the order of a stopped copy that restores the latest snapshot."""
        old = self._read_movable()
        if not old.reply.status.backup.snapshots:
            self.context.on_event(Progress(f"Waiting for the first backup of {old.label}."))
        snapshot_id = self._await_code_snapshot(old)
        copy, warnings = self._make_copy(old)
        if has_cosigners(old.reply):
            warnings.append(as_warning("the app is down while its co-signers sign the start of the new reservation."))
        source = self._find_source()
        return CopyOrder(
            name=name_copy(old.reply),
            copy=copy,
            restore=rules.RestoreRequest(snapshot_id, 1, source.url, preload=True),
            source=source,
            kept=estimate_kept(self._read(old.id)),  # its first snapshot can be newer than ``old``
            replaced=as_app(old.reply),
            original_id=old.id,
            warnings=warnings,
        )

    def carry_out(self, new_id: int) -> App:
        """Do what is left of the move to a reservation."""
        context = self.context
        copy = context.sign_in_other_roles(new_id)
        inherit_renewal(context, copy)
        if not self._read(new_id).runs:
            await_data(context, copy)
        new = self._read(new_id)
        restore = new.newest.restore
        if restore and restore.preload:
            self._preload(new_id)
            old, snapshot_id = self._stop_and_back_up(self._align(new_id))
            source = self._find_source()
            new = self._read(new_id)
            change = drafts.cut_over(context.manager, old, new, context.customer, source, snapshot_id, context.now)
        else:  # the last revision is signed already
            change = drafts.Change(new)
        started = self._await_start(context.sign_change(change))
        withdraw_renewal(context, self.old_id)
        return await_names(context, started)

    def _preload(self, new_id: int) -> None:
        """Preload the copy with recent snapshots while the app is still running."""
        new = self._read(new_id)
        if new.waiting or not new.unsuccessful():
            self._apply(drafts.Change(new))
        for _ in range(_MAX_PRELOADS):
            began = monotonic()
            old = self._read_movable()
            new = self._read(new_id)
            if not new.unsuccessful() and (has_cosigners(new.reply) or _is_down(old)):
                break
            self.context.on_event(Progress("The new node fetches what has changed."))
            fresh = self._take_snapshot(old)
            snapshot_id = fresh.id if fresh else old.reply.status.backup.snapshots[-1].snapshot_id
            sizes = fresh.sizes if fresh else _get_sizes(old.reply)
            change = self._draft_preload(new, snapshot_id, sizes)
            if fit_sizes(new.current, sizes) != fit_sizes(new.current, {}):
                self._ask(change, f", as the data of reservation {old.id} has grown")
            self._apply(change)
            if monotonic() - began < _QUICK_PRELOAD:
                break

    def _align(self, new_id: int) -> drafts.RevisionBase:
        """Give the copy the changes that the app has got since the move began, and return the app as it is now."""
        context = self.context
        while True:
            old = self._read_movable()
            copy, _ = self._make_copy(old)
            new = self._read(new_id)
            kept = estimate_kept(old)
            require_kept_feature(context.manager, new.current, kept, ADD_VOLUME)
            require_root_size(context.manager, new.current, kept, "mount a volume there with up, and move again")
            change = drafts.align_copy(
                context.manager, new, context.customer, copy, context.now, self._fetch_code(old, new)
            )
            if not change.text:
                return old
            self._ask(change, f", as reservation {old.id} has changed")
            self._apply(change)

    def _ask(self, change: drafts.Change, reason: str) -> None:
        """Show a revision of the copy that can cost more than the customer has agreed to."""
        plan = make_planner(self.context, change.present).plan(change, reason)
        self.context.on_event(FurtherPlan(plan.summary, plan))
        self.context.on_event(Question("Sign it?"))

    def _fetch_code(self, old: drafts.RevisionBase, new: drafts.RevisionBase) -> rules.RestoreRequest | None:
        """Return the preload that brings the copy what was uploaded since the move began, if any."""
        if old.current.uploads <= new.current.uploads:
            return None
        return rules.RestoreRequest(self._await_code_snapshot(old), new.next, self._find_source().url, preload=True)

    def _await_code_snapshot(self, old: drafts.RevisionBase) -> str:
        """Return the latest snapshot, once there is one with its uploads. Each revision is followed by one."""
        services = [service for service in old.current.services.values() if list_uploads(service)]
        gwids = {rules.format_gwid(old.id, service.id) for service in services}
        revisions = [workload.revision for workload in old.reply.status.workloads if workload.workload_id in gwids]
        awaited = "a snapshot with its code" if revisions else "its first snapshot"
        return self._await_snapshot(lambda snapshot: snapshot.revision >= max(revisions, default=0), awaited)

    def _stop_and_back_up(self, old: drafts.RevisionBase) -> tuple[drafts.RevisionBase, str]:
        """Stop the app, and return it with the snapshot that has its last write. If that fails, it runs again."""
        context = self.context
        context.on_event(Step(f"Reservation {old.id} stops. If this is interrupted, run it again."))
        stopping = context.sign_change(drafts.stop_replaced(context.manager, old, context.now))
        if stopping.status.waiting:
            context.wait(stopping)
        stopped = self._read(old.id)
        at_rest = old if old.reply.status.expired else stopped
        try:
            snapshot_id = self._await_last_snapshot(at_rest, was_down=_is_down(old))
        except (Conflict, Unavailable) as error:
            self._start_again(error)
            raise
        if self._read(old.id).next != stopped.next:
            raise Conflict(f"reservation {old.id} was changed meanwhile; run the move again")
        return stopped, snapshot_id

    def _await_last_snapshot(self, old: drafts.RevisionBase, *, was_down: bool) -> str:
        """Return a snapshot of the stopped app. Its node takes one at the stop, but tools can write later."""
        status = old.reply.status
        if was_down:
            fresh = self._take_snapshot(old)
            if fresh and fresh.stopped:
                return fresh.id
        stop_revision = max(workload.revision for workload in select_own_workloads(old.reply))

        def is_last(snapshot: StatusSnapshot) -> bool:
            is_after_expiry = snapshot.time >= status.ends or not status.expired
            return snapshot.stopped and snapshot.revision >= stop_revision and is_after_expiry

        return self._await_snapshot(is_last, "its last snapshot")

    def _await_snapshot(self, fits: Callable[[StatusSnapshot], bool], awaited: str) -> str:
        """Return the id of the app's latest snapshot, as soon as that fits."""
        manager = self.context.manager
        polls = poll_while_live(manager, self.old_id, self.context.timeout, awaited, self.context.cancel)
        while True:
            app = next(polls)
            snapshots = app.status.backup.snapshots
            if snapshots and fits(snapshots[-1]):
                return snapshots[-1].snapshot_id
            _refuse_failing(manager, app)

    def _await_start(self, copy: App) -> App:
        """Wait for the last restore of the copy, and then for its services."""
        try:
            return await_data(self.context, copy)
        except Conflict as error:
            self._stop_failed_copy(copy, error)
            raise

    def _stop_failed_copy(self, copy: App, error: Conflict) -> None:
        """Stop a copy whose start has failed. The old app starts only if the copy cannot have written."""
        context = self.context
        new = self._read(copy.id)
        backup = new.reply.status.backup
        restore = new.current.restore
        reverted = {workload.workload_id for workload in new.reply.status.workloads if workload.reverted}
        if not (new.runs and restore and restore.source and new.list_retried()):
            return
        if copy.status.backup.workload_id in reverted and backup.restored < restore.number and not backup.last:
            context.sign_change(self._draft_preload(new, restore.snapshot, {}))
            self._start_again(error)
        elif backup.restored == new.current.number:
            context.sign_change(drafts.stop_replaced(context.manager, new, context.now))
            error.add_note(f"Both reservations are stopped. {new.id} has the data, and may have taken new writes.")
            error.add_note(f"To go back without those: workloadmanager start {self.old_id}")
            error.add_note(f"To delete {new.id} with its data: workloadmanager down -v {new.id}")

    def _start_again(self, error: Exception) -> None:
        """Start what the move has stopped, and say so in the error that ends it."""
        context = self.context
        old = self._read(self.old_id)
        if old.runs and not old.reply.status.expired and drafts.list_active(old):
            context.sign_change(start_replaced(context.manager, old, context.now))
            error.add_note(f"Nothing has moved, and the start of reservation {old.id} is signed.")

    def _read_movable(self) -> drafts.RevisionBase:
        """Return the app, or refuse one that would not arrive whole."""
        manager = self.context.manager
        old = self._read(self.old_id)
        if not old.runs:
            message = f"reservation {old.id} is not deployed, so it cannot move"
            raise Conflict(message, next_step=f"restore {old.id} --node NODE")
        require_backups(old.reply)
        if not _is_down(old) or describe_dead_node(manager, old.reply):
            _refuse_failing(manager, old.reply)
        drafts.check_movable(old, self.hide_data)
        require_uploads(old, old.current.services.values())
        return old

    def _make_copy(self, old: drafts.RevisionBase) -> tuple[drafts.AppCopy, list[str]]:
        context = self.context
        original = drafts.read_original(context.manager, context.customer.tid, context.keys, old.id, old.current.number)
        sites, warnings = drafts.move_sites(context.manager, old.current.sites, self.gateway)
        sizes = _get_sizes(context.find_app(old.id))  # its first snapshot can be newer than ``old``
        stopped = old.current.services.keys()
        return drafts.AppCopy(original, stopped, sites, sizes, keeps_networks=True, done=list_done(old.reply)), warnings

    def _draft_preload(self, new: drafts.RevisionBase, snapshot_id: str, sizes: Sizes) -> drafts.Change:
        context = self.context
        return drafts.preload(
            context.manager, new, context.customer, self._find_source(), snapshot_id, context.now, sizes
        )

    def _take_snapshot(self, old: drafts.RevisionBase) -> rules.Snapshot | None:
        """Return a new snapshot of the app, or None if this computer cannot reach the tools of its node."""
        try:
            connection = self.context.connect(old.reply.status.backup.workload_id)
        except Unavailable:
            return None
        with connection:
            return take_snapshot(connection)

    def _apply(self, change: drafts.Change) -> None:
        await_data(self.context, self.context.sign_change(change))

    def _find_source(self) -> drafts.Repository:
        return drafts.find_repository(self.context.manager, self.context.keys, self.old_id)

    def _read(self, reservation_id: int) -> drafts.RevisionBase:
        """Return a reservation that the customer has signed. She sees none of the revisions that are built on it."""
        context = self.context
        for key in context.keys:
            base = drafts.read_present(context.manager, reservation_id, drafts.Customer(context.customer.tid, key))
            if base.is_own:
                return base
        advice = "if you have replaced your key since, add --old-key KEY"
        raise PermissionDenied(f"reservation {reservation_id} lacks your signature; {advice}")


def _get_sizes(app: ReservationWithStatus) -> Sizes:
    snapshots = app.status.backup.snapshots
    return snapshots[-1].sizes if snapshots else {}


def _is_down(base: drafts.RevisionBase) -> bool:
    return base.reply.status.expired or base.current.stopped == base.current.services.keys()


def _refuse_failing(manager: Manager, app: ReservationWithStatus) -> None:
    """Refuse an app whose node cannot take its last snapshot."""
    label = AppLabel.of(app)
    if reasons := describe_dead_node(manager, app):
        message = f"{reasons}, so only the last backup of {label} can go elsewhere"
        raise Conflict(message, next_step=f"restore {label.argument} --node NODE")
    failure = app.status.backup.failure
    if failure and read_damage(app.status.backup.damage, failure) != "repaired":
        message = f"the backup of {label} has failed: {failure}"
        error = Conflict(message, next_step=f"backup now {label.argument}")
        error.add_note("If its repository is full or gone, name another one with up --backup, and move it then.")
        raise error
