"""``workloadmanager move``: takes an app to another node, with every write that it has acknowledged.

    order a stopped copy  →  preload it  →  stop the app  →  take its last snapshot  →  restore that, and start the copy

It keeps no state. Each run reads from the two reservations which step comes next.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from time import monotonic, time
from typing import TYPE_CHECKING, Annotated

from typer import Option

from ....errors import Conflict, InputError, PermissionDenied, Unavailable
from ..._command import Timeout, command
from ..._lazy import drafts, rules, signing
from ..._session import Session
from ...reservations._backups import OldKey, list_keys, read_choice
from ...reservations._changing import DryRun, Run, Yes, confirm
from ...reservations._customer import OwnKey
from ...reservations._ordering import is_placed, read_duration, read_requirements
from ...reservations._waiting import poll_until
from ..customer._up_files import Owner
from ..customer._workload_target import Target
from ._backup import AppName, find_app, require_backups, take_snapshot
from ._copying import (
    CopyOrder,
    NewBackup,
    NewDuration,
    NewFarm,
    NewGateway,
    NewHome,
    NewNode,
    describe_dead_node,
    finish,
    list_own_workloads,
    name_copy,
)

if TYPE_CHECKING:
    from ....models.replies import ReservationWithStatus, StatusSnapshot

LEAVE = "Move although this service has data outside its volumes, which stays behind; can be repeated."
MAX_PRELOADS = 3
QUICK_PRELOAD = 60  # seconds; after a longer one, much has changed again


@command("move", "choir --node south", "--farm valley --yes")
def move(
    session: Session,
    app: AppName = "",
    *,
    node: NewNode = "",
    farm: NewFarm = "",
    duration: NewDuration = "",
    gateway: NewGateway = "",
    backup: NewBackup = "",
    hide_data: Annotated[list[str] | None, Option(metavar="SERVICE", help=LEAVE)] = None,
    yes: Yes = False,
    dry_run: DryRun = False,
    key: OwnKey = "",
    old_key: OldKey = "",
    timeout: Timeout = 0,
) -> None:
    """The app needs backups. It keeps its name and its public names, and is down only for the last changes.

    After an interruption, or once others have signed, run the same command again. The exit statuses are those of up.
    """
    owner = Owner(session, key)
    run = Run(session, owner.find_customer(), yes, dry_run, timeout)
    requirements = read_requirements(session, {"farm": farm, "node": node, "gateway": gateway}, no_access=False)
    home = NewHome(requirements, read_duration(duration), read_choice({"to": backup}))
    if not home.is_named:
        raise InputError("name where it moves to, with --node or --farm", next_step="node list")
    named = find_app(owner, app)
    new = _find_copy(run, named, home)
    old_id = new.status.replaces if new else named.reservation.id
    moving = _Move(run, key, list_keys(session, run.customer, old_key), old_id, hide_data or (), gateway)
    if new is None:
        new = moving.order_copy(home)
    else:
        session.note(f"The move from reservation {old_id} to {new.reservation.id} has begun already.", "")
        if run.ends_here(new.reservation.id):
            return
        confirm(session, "Go on with it?", yes=yes)
    if new:
        moving.carry_out(new.reservation.id)


def _find_copy(run: Run, app: ReservationWithStatus, home: NewHome) -> ReservationWithStatus | None:
    """Return the reservation that an earlier run of the same move has ordered."""
    session = run.session
    if successor := drafts.find_successor(session.manager, app.reservation):
        if not is_placed(session, successor.reservation, home.requirements):
            message = f"reservation {successor.reservation.id} replaces it on another node; move that, or delete it"
            raise Conflict(message, next_step=f"reservation get {successor.reservation.id}")
        return successor
    if app.reservation.next_action not in rules.LIVE or not is_placed(session, app.reservation, home.requirements):
        return None
    if not app.status.replaces:
        raise Conflict(f"reservation {app.reservation.id} is there already", next_step="node list")
    return app


@dataclass(frozen=True)
class _Move:
    """The steps of one move."""

    run: Run
    key: str  # as typed
    keys: Sequence[signing.Key]
    old_id: int
    hide_data: Sequence[str]
    gateway: str

    def order_copy(self, home: NewHome) -> ReservationWithStatus | None:
        """Order a stopped copy that restores the latest snapshot. Return None for a dry run."""
        old = self._read_movable()
        if not old.reply.status.backup.snapshots:
            self.run.session.note(f"Waiting for the first backup of reservation {old.id}.")
        snapshot = self._await_snapshot(lambda _: True, "its first snapshot")
        copy, remarks = self._make_copy(old)
        if any(old.current.data[request]["signers"] for request in drafts.SIGNERS):
            remarks.append("Warning: the app is down while its co-signers sign the start of the new reservation.")
        source = self._find_source()
        order = CopyOrder(
            name=name_copy(old.reply),
            copy=copy,
            restore=rules.Restore(snapshot, 1, source.url, preload=True),
            source=source,
            replaced=old.reply,
            original_id=old.id,
            remarks=remarks,
        )
        return order.place(self.run, home, "Move it?")

    def carry_out(self, new_id: int) -> None:
        """Do what is left of the move to a reservation."""
        run = self.run
        reply = run.sign_the_rest(new_id)
        if not self._read(new_id).runs:
            run.wait(reply, only=list_own_workloads(reply))
        new = self._read(new_id)
        restore = (new.waiting or new.current).restore
        if restore and restore.preload:
            self._prepare(new_id)
            old, snapshot = self._stop_and_back_up(self._align(new_id))
            source = self._find_source()
            new = self._read(new_id)
            change = drafts.cut_over(run.session.manager, old, new, run.customer, source, snapshot, int(time()))
        else:  # the last revision is signed already
            change = drafts.Change(new)
        finish(run, self._await_start(run.send(change)))

    def _prepare(self, new_id: int) -> None:
        """Bring the copy close to the app, which still serves."""
        run = self.run
        manager = run.session.manager
        new = self._read(new_id)
        if new.waiting or not new.unsuccessful():
            self._apply(drafts.Change(new))
        has_cosigners = any(new.current.data[request]["signers"] for request in drafts.SIGNERS)
        for _ in range(MAX_PRELOADS):
            began = monotonic()
            old = self._read_movable()
            new = self._read(new_id)
            if not new.unsuccessful() and (has_cosigners or _is_down(old)):
                break
            run.session.note("The new node fetches what has changed.")
            fresh = self._take_snapshot(old)
            snapshot = fresh.id if fresh else old.reply.status.backup.snapshots[-1].snapshot_id
            self._apply(drafts.preload(manager, new, run.customer, self._find_source(), snapshot, int(time())))
            if monotonic() - began < QUICK_PRELOAD:
                break

    def _align(self, new_id: int) -> drafts.RevisionBase:
        """Give the copy what the app has got since the move began, and return the app as it is now."""
        run = self.run
        while True:
            old = self._read_movable()
            copy, _ = self._make_copy(old)
            change = drafts.align_copy(run.session.manager, self._read(new_id), run.customer, copy, int(time()))
            if not change.text:
                return old
            run.show(change, f", as reservation {old.id} has changed")
            confirm(run.session, "Sign it?", yes=run.yes)
            self._apply(change)

    def _stop_and_back_up(self, old: drafts.RevisionBase) -> tuple[drafts.RevisionBase, str]:
        """Stop the app, and return it with the snapshot that has its last write. If that fails, it runs again."""
        run = self.run
        session = run.session
        session.note(f"Reservation {old.id} stops. If this is interrupted, run it again.", "")
        reply = run.send(drafts.stop_replaced(session.manager, old, int(time())))
        if reply.status.waiting:
            run.wait(reply)
        stopped = self._read(old.id)
        try:
            snapshot = self._await_last_snapshot(old if old.reply.status.expired else stopped, was_down=_is_down(old))
        except (Conflict, Unavailable) as error:
            self._start_again(error)
            raise
        if self._read(old.id).next != stopped.next:
            raise Conflict(f"reservation {old.id} was changed meanwhile; run the move again")
        return stopped, snapshot

    def _await_last_snapshot(self, old: drafts.RevisionBase, *, was_down: bool) -> str:
        """Return a snapshot of the stopped app. Its node takes one at the stop, but tools can write later."""
        status = old.reply.status
        if was_down and (fresh := self._take_snapshot(old)) and fresh.stopped:
            return fresh.id
        stop = max(each.revision for each in status.workloads if each.workload_id in list_own_workloads(old.reply))

        def is_last(snapshot: StatusSnapshot) -> bool:
            is_after_expiry = snapshot.time >= status.ends or not status.expired
            return snapshot.stopped and snapshot.revision >= stop and is_after_expiry

        return self._await_snapshot(is_last, "its last snapshot")

    def _await_snapshot(self, fits: Callable[[StatusSnapshot], bool], what: str) -> str:
        """Return the id of the app's latest snapshot, as soon as that fits."""
        polls = poll_until(self.run.session, self.old_id, self.run.timeout, what)
        while True:
            reply = next(polls)
            snapshots = reply.status.backup.snapshots
            if snapshots and fits(snapshots[-1]):
                return snapshots[-1].snapshot_id
            _refuse_failing(self.run.session, reply)

    def _await_start(self, reply: ReservationWithStatus) -> ReservationWithStatus:
        """Wait for the copy, and stop it if it fails. The old app starts only if the copy cannot have written."""
        run = self.run
        session = run.session
        backup_id = reply.status.backup.workload_id
        try:
            if backup_id:
                run.wait(reply, only=[backup_id])
            return run.wait(reply, only=list_own_workloads(reply))
        except Conflict as error:
            new = self._read(reply.reservation.id)
            status = new.reply.status
            restore = new.current.restore
            reverted = {workload.workload_id for workload in status.workloads if workload.reverted}
            if not (new.runs and restore and restore.source and reverted):
                raise
            if backup_id in reverted and status.backup.restored < restore.number and not status.backup.last:
                source = self._find_source()
                run.send(drafts.preload(session.manager, new, run.customer, source, restore.snapshot, int(time())))
                self._start_again(error)
            elif status.backup.restored == new.current.number:
                run.send(drafts.stop_replaced(session.manager, new, int(time())))
                back = [session.command_line(line) for line in (f"down {new.id}", f"start {self.old_id}")]
                error.add_note(f"Both reservations are stopped. {new.id} has the data, and may have taken new writes.")
                error.add_note(f"To go back: {', and then '.join(back)}")
            raise

    def _start_again(self, error: Exception) -> None:
        """Start what the move has stopped, and say so in the error that ends it."""
        old = self._read(self.old_id)
        if old.runs and not old.reply.status.expired and drafts.list_active(old):
            self.run.send(drafts.start_replaced(self.run.session.manager, old, int(time())))
            error.add_note(f"Nothing has moved, and the start of reservation {old.id} is signed.")

    def _read_movable(self) -> drafts.RevisionBase:
        """Return the app, or refuse one that would not arrive whole."""
        old = self._read(self.old_id)
        if not old.runs:
            message = f"reservation {old.id} is not deployed, so it cannot move"
            raise Conflict(message, next_step=f"restore {old.id} --node NODE")
        require_backups(old.reply)
        if not _is_down(old) or describe_dead_node(self.run.session, old.reply):
            _refuse_failing(self.run.session, old.reply)
        drafts.check_movable(old, self.hide_data)
        return old

    def _make_copy(self, old: drafts.RevisionBase) -> tuple[drafts.Copy, list[str]]:
        manager = self.run.session.manager
        original = drafts.read_original(manager, self.run.customer.tid, self.keys, old.id, old.current.number)
        sites, warnings = drafts.move_sites(manager, old.current.sites, self.gateway)
        return drafts.Copy(original, old.current.services.keys(), sites), warnings

    def _take_snapshot(self, old: drafts.RevisionBase) -> rules.Snapshot | None:
        """Return a new snapshot of the app, or None if this computer cannot reach the tools of its node."""
        try:
            connection = Target(self.run.session, old.reply.status.backup.workload_id, self.key).connect()
        except Unavailable:
            return None
        with connection:
            return take_snapshot(connection)

    def _apply(self, change: drafts.Change) -> None:
        reply = self.run.send(change)
        self.run.wait(reply, only=list_own_workloads(reply))

    def _find_source(self) -> drafts.Repository:
        return drafts.find_repository(self.run.session.manager, self.keys, self.old_id)

    def _read(self, reservation_id: int) -> drafts.RevisionBase:
        """Return a reservation that she has signed. She sees none of the revisions that are built on it."""
        for key in self.keys:
            present = drafts.read_present(self.run.session.manager, reservation_id, self.run.customer._replace(key=key))
            if present.is_own:
                return present
        advice = "if you have replaced your key since, add --old-key KEY"
        raise PermissionDenied(f"reservation {reservation_id} lacks your signature; {advice}")


def _is_down(app: drafts.RevisionBase) -> bool:
    return app.reply.status.expired or app.current.stopped == app.current.services.keys()


def _refuse_failing(session: Session, app: ReservationWithStatus) -> None:
    """Refuse an app whose node cannot take its last snapshot."""
    reservation_id = app.reservation.id
    if reasons := describe_dead_node(session, app):
        message = f"{reasons}, so only the last backup of reservation {reservation_id} can go elsewhere"
        raise Conflict(message, next_step=f"restore {reservation_id} --node NODE")
    if failure := app.status.backup.failure:
        message = f"the backup of reservation {reservation_id} has failed: {failure}"
        error = Conflict(message, next_step=f"backup now {reservation_id}")
        error.add_note("If its repository is full or gone, name another one with up --backup, and move it then.")
        raise error
