"""Orders the new reservation of a restore or a move, and finds one that an interrupted command has left."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from time import time
from typing import TYPE_CHECKING, Annotated

from typer import Option

from ..._entries import sign_reservation
from ..._lazy import drafts, rules
from ..._session import Session
from ...reservations._changing import Run, confirm
from ...reservations._money import after_deletion
from ...reservations._order_file import sources_for
from ...reservations._ordering import add_backup_remarks, admit, keep_access, list_hosts, show_order
from ...reservations._sites import naming_node_options
from ...reservations._waiting import describe_absent_nodes

if TYPE_CHECKING:
    from ....models.replies import ReservationWithStatus

DURATION = "How long the new reservation runs; by default as long as the old one, and at least 30d."
NewDuration = Annotated[str, Option("--for", metavar="TIME", help=DURATION)]
NewNode = Annotated[str, Option("--node", metavar="NODE", help="The new node.")]
NewFarm = Annotated[str, Option("--farm", metavar="ID|NAME", help="The new farm, with any of its nodes.")]
GATEWAY = "Another gateway for its public names. By default they stay at theirs, if that works."
NewGateway = Annotated[str, Option("--gateway", metavar="NODE", help=GATEWAY)]
BACKUP = "The store or the URL for the backups of the new reservation; by default the same."
NewBackup = Annotated[str, Option("--backup", metavar="STORE|URL", help=BACKUP)]


@dataclass(frozen=True)
class NewHome:
    """Where, and for how long, the flags want the new reservation."""

    requirements: drafts.Requirements
    seconds: int  # 0 for the default
    backups: drafts.BackupChoice

    @property
    def is_named(self) -> bool:
        """Whether they name a node or a farm."""
        return bool(self.requirements.nodes or self.requirements.farm_id)


@dataclass(frozen=True, kw_only=True)
class CopyOrder:
    """What the new reservation is made from."""

    name: str
    copy: drafts.Copy
    restore: rules.Restore
    source: drafts.Repository
    replaced: ReservationWithStatus | None = None
    original_id: int  # the reservation that the snapshot was taken of; 0 if the server does not know it
    remarks: Sequence[str] = ()

    def place(self, run: Run, home: NewHome, question: str) -> ReservationWithStatus | None:
        """Show the plan, and sign it if the customer agrees. Return the new reservation; None for a dry run."""
        session = run.session
        backups, admission = home.backups.resolve_for_copy(session.manager, run.customer, self.name, self.source)
        if not run.dry_run:
            _withdraw_unsigned(run, self.name)
        with naming_node_options():
            order = self._draft(run, home, backups)
        show_order(run, self.name, order)
        run.remark(self.remarks)
        old = self.replaced
        if old and old.reservation.next_action in rules.LIVE:
            run.remark(drafts.describe_replaced(old))
            run.remark(f"If you delete it today: {line}" for line in after_deletion(session, old, "signers"))
        if run.ends_here():
            return None
        confirm(session, question, yes=run.yes)
        admit(run, admission)
        signed = run.sign_the_rest(order.sign(session.manager, run.customer))
        keep_access(run, "", signed.reservation)
        return signed

    def _draft(self, run: Run, home: NewHome, backups: drafts.Backups) -> drafts.NewOrder:
        manager = run.session.manager
        now = int(time())
        old = self.replaced
        spec = self.copy.make_spec()
        seconds = home.seconds
        store = drafts.find_store_of(manager, run.customer.tid, self.source.url)
        avoided = store.node_ids if store else frozenset[str]()
        if old:
            spec = replace(spec, replaces=old.reservation.id)
            seconds = seconds or max(old.status.ends - now, drafts.DURATION)
            avoided |= frozenset(list_hosts(old.reservation.data_reservation))
        sources = sources_for(Path(), (), replace(home.requirements, avoided=avoided))
        app = drafts.App(manager, spec, "", now, sources, self.name, "")
        app.find(run.customer.tid)
        container = self.copy.make_backup(backups, self.restore, self.source)
        order = app.plan_order(run.customer, seconds, take_over=self._list_own_names(), backup=container)
        if store:
            drafts.check_apart(store, list_hosts(order.dry_run.reservation.data_reservation)[0])
        version = drafts.Version.read(manager, order.dry_run.reservation.json)
        warnings = drafts.warn_of_empty_folders(manager, version, self.original_id, sources)
        if self.restore.preload:
            warnings += drafts.warn_of_old_node(manager, version)
        return add_backup_remarks(run, replace(order, remarks=[*order.remarks, *warnings]))

    def _list_own_names(self) -> list[str]:
        """Return the public names that it may take. Those of an app that is over may belong to another one now."""
        old = self.replaced
        is_live = old and old.reservation.next_action in rules.LIVE
        return [site.name for site in old.status.sites] if old and is_live else []


def name_copy(old: ReservationWithStatus) -> str:
    """Return the name of the reservation that replaces one, which may have none."""
    return old.status.name or f"app-{old.reservation.id}"


def _withdraw_unsigned(run: Run, name: str) -> None:
    """Take back a copy that was registered, and never signed. It would keep its name for a day."""
    manager = run.session.manager
    for reservation, status in drafts.list_reservations(manager, run.customer.tid).find_named(name):
        if status.replaces and str(reservation.next_action) == "create":
            sign_reservation(manager, reservation, "delete", *run.customer)


def list_own_workloads(reply: ReservationWithStatus) -> set[str]:
    """Return the global ids of an app's containers and volumes. Its network may still wait for a public name."""
    data = reply.reservation.data_reservation
    numbers = [container.workload_id for container in data.containers] + [volume.workload_id for volume in data.volumes]
    return {rules.format_gwid(reply.reservation.id, number) for number in numbers}


def describe_dead_node(session: Session, app: ReservationWithStatus) -> str:
    """Return that the node with an app's data is lost or offline; empty if it is not."""
    own = list_own_workloads(app)
    return describe_absent_nodes(session, [each for each in app.status.workloads if each.workload_id in own])


def finish(run: Run, reply: ReservationWithStatus) -> None:
    """Wait for the public names of a copy that has its data. Say that it runs, and what is left of the old app."""
    session = run.session
    stopped = {workload.workload_id for workload in reply.status.workloads if workload.stopped}
    if stopped.isdisjoint(site.workload_id for site in reply.status.sites):
        reply = run.wait(reply)
    run.finish(reply)
    old = reply.status.replaces
    if old and session.manager.reservation_get(reservation_id=old).next_action in rules.LIVE:
        session.note(f"Once you have checked it, delete the old one: {session.command_line(f'down {old}')}", "")
