"""``workloadmanager restore``: brings a snapshot back in place, as a new app, or on another node."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property, partial
from time import time
from typing import TYPE_CHECKING, Annotated

from typer import Option

from ....errors import Conflict, InputError, NotFound
from ..._command import Timeout, command
from ..._lazy import drafts, rules, signing
from ..._session import Session
from ...reservations._backups import OldKey, list_keys, open_url, read_choice
from ...reservations._changing import DryRun, HideData, Run, Yes, confirm
from ...reservations._customer import OwnKey
from ...reservations._ordering import is_placed, list_hosts, read_duration, read_requirements
from ..customer._up_files import Owner
from ..customer._workload_tools import list_written
from ._backup import AppName, find_app, name_app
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
    from ....models.replies import ReservationWithStatus

AT = 'A snapshot, or the last one up to a time in UTC, as "2026-12-24 18:00" or "3h ago"; by default the latest.'
FROM = "Take the snapshot from another app, or from the URL of a repository; a URL needs restic on this computer."
NAME = "Restore into a new app with this name. It has no public names, and is stopped."
DATA_ONLY = "In place: keep the present images and settings."
DELETE_DATA = "In place: delete what a service has written beside its code, as web:/app; can be repeated."
DISCARD_PRESENT = "In place: take no snapshot of the present data first, for example because the repository is full."


@command("restore", "", 'choir --at "3h ago"', "choir --name copy", "choir --node south")
def restore(
    session: Session,
    app: AppName = "",
    *,
    at: Annotated[str, Option(metavar="TIME|ID", help=AT)] = "",
    name: Annotated[str, Option(metavar="NAME", help=NAME)] = "",
    node: NewNode = "",
    farm: NewFarm = "",
    source: Annotated[str, Option("--from", metavar="APP|URL", help=FROM)] = "",
    data_only: Annotated[bool, Option("--data-only", help=DATA_ONLY)] = False,
    discard_present: Annotated[bool, Option("--discard-present", help=DISCARD_PRESENT)] = False,
    hide_data: HideData = None,
    delete_data: Annotated[list[str] | None, Option(metavar="SERVICE:FOLDER", help=DELETE_DATA)] = None,
    duration: NewDuration = "",
    gateway: NewGateway = "",
    backup: NewBackup = "",
    yes: Yes = False,
    dry_run: DryRun = False,
    key: OwnKey = "",
    old_key: OldKey = "",
    timeout: Timeout = 0,
) -> None:
    """In place, its node first takes a snapshot of the present. Images and secrets come back with the data.

    With --node or --farm, a new reservation replaces an app whose node is dead. So it does for an app that is gone.
    The exit statuses are those of up.
    """
    owner = Owner(session, key)
    run = Run(session, owner.find_customer(), yes, dry_run, timeout)
    requirements = read_requirements(session, {"farm": farm, "node": node, "gateway": gateway}, no_access=False)
    home = NewHome(requirements, read_duration(duration), read_choice({"to": backup}))
    app = name_app(owner, app)
    chosen = _Choice(run, source or app, at, list_keys(session, run.customer, old_key))
    target = None
    with suppress(NotFound):  # then `chosen` says so, unless --from names another one
        target = find_app(owner, app)
    live = target if target and target.reservation.next_action in rules.LIVE else None
    if live and not name and not home.is_named:
        if duration or gateway or backup:
            raise InputError("--for, --gateway and --backup are for a new reservation; add --name, --node or --farm")
        flags = _InPlace(key, hide_data or (), delete_data or (), data_only, discard_present)
        _restore_in_place(run, live, chosen, flags)
    elif data_only or hide_data:
        raise InputError("--data-only and --hide-data are for a restore in place")
    elif discard_present:
        raise InputError("--discard-present is for a restore in place")
    elif delete_data:
        raise InputError("--delete-data is for a restore in place")
    elif name:
        _restore_as_copy(run, name.strip().lower(), chosen.source, home)
    elif target and (ordered := _find_ordered(session, target, home)):
        _resume(run, ordered, chosen)
    else:
        _replace(run, name_copy(target) if target else app, target, chosen.source, home)


@dataclass
class _Choice:
    """The flags that choose a snapshot. A restore that only resumes does not look it up."""

    run: Run
    typed: str  # an app, or a URL
    at: str
    keys: Sequence[signing.Key]

    @cached_property
    def source(self) -> drafts.RestoreSource:
        manager = self.run.session.manager
        tid = self.run.customer.tid
        if drafts.is_url(self.typed):
            repository = open_url(self.typed, self.keys[-1])
            return drafts.RestoreSource.from_repository(manager, tid, self.keys, repository, self.at, int(time()))
        return drafts.RestoreSource.from_app(manager, tid, self.keys, self.typed, self.at, int(time()))


@dataclass
class _InPlace:
    """The flags of a restore in place."""

    key: str
    hide_data: Sequence[str]
    delete_data: Sequence[str]
    data_only: bool
    discard_present: bool


def _restore_in_place(run: Run, app: ReservationWithStatus, chosen: _Choice, flags: _InPlace) -> None:
    session = run.session
    reservation_id = app.reservation.id
    if reasons := describe_dead_node(session, app):
        raise Conflict(f"{reasons}; restore it on another one", next_step=f"restore {reservation_id} --node NODE")
    present = drafts.read_present(session.manager, reservation_id, run.customer)
    pending = present.current.restore
    if pending and not chosen.at and _is_restoring(app, pending):  # the latest snapshot is now that of the present
        session.note(f"Snapshot {pending.snapshot[:8]} is being restored already.", "")
        if not run.ends_here(reservation_id):
            finish(run, run.wait(app, only=list_own_workloads(app)))
        return
    change = drafts.restore_from(
        present,
        run.customer,
        chosen.source,
        int(time()),
        data_only=flags.data_only,
        discard_present=flags.discard_present,
    )
    change = drafts.inspect_code_folders(change, partial(list_written, session, flags.key))
    run.show(change)
    if flags.discard_present:
        run.remark(["The app stops meanwhile. Its present data is deleted for good."])
    else:
        run.remark(["The app stops meanwhile. Its node first takes a snapshot of the present."])
    if run.ends_here(reservation_id):
        return
    drafts.check_hidden_data(change, flags.hide_data)
    drafts.check_code_folders(change, flags.delete_data)
    confirm(session, "Restore it?", yes=run.yes)
    reply = run.send(change)
    finish(run, run.wait(reply, only=list_own_workloads(reply)))


def _is_restoring(app: ReservationWithStatus, restore: rules.Restore) -> bool:
    backup = app.status.backup
    busy = {workload.workload_id for workload in app.status.workloads if workload.status in ("waiting", "pending")}
    return backup.restored < restore.number and backup.workload_id in busy


def _restore_as_copy(run: Run, name: str, source: drafts.RestoreSource, home: NewHome) -> None:
    copy = drafts.Copy(source.original, stopped=source.original.version.services.keys())
    remarks = [
        *source.describe(int(time())),
        "It has the secrets of the original, so it stays stopped until you start it.",
    ]
    order = CopyOrder(
        name=name,
        copy=copy,
        restore=source.first_restore,
        source=source.repository,
        original_id=source.point.reservation_id,
        remarks=remarks,
    )
    if reply := order.place(run, home, "Order it?"):
        finish(run, run.wait(reply, only=list_own_workloads(reply)))


def _replace(
    run: Run, name: str, old: ReservationWithStatus | None, source: drafts.RestoreSource, home: NewHome
) -> None:
    manager = run.session.manager
    version = source.original.version
    remarks = source.describe(int(time()))
    dead = list[str]()
    if old and old.reservation.next_action in rules.LIVE:
        dead = list_hosts(old.reservation.data_reservation)
        remarks += _warn_if_alive(run, old)
    sites, warnings = drafts.move_sites(manager, version.sites, home.requirements.gateway, dead)
    stopped = () if version.stopped == version.services.keys() else version.stopped
    order = CopyOrder(
        name=name,
        copy=drafts.Copy(source.original, stopped, sites),
        restore=source.first_restore,
        source=source.repository,
        original_id=source.point.reservation_id,
        replaced=old,
        remarks=[*warnings, *remarks],
    )
    if reply := order.place(run, home, "Restore it?"):
        _take_over(run, reply)


def _find_ordered(session: Session, app: ReservationWithStatus, home: NewHome) -> ReservationWithStatus | None:
    """Return the reservation that the app has at its new home already, on a node that works."""
    latest = drafts.find_successor(session.manager, app.reservation) or app
    if latest.reservation.next_action not in rules.LIVE or describe_dead_node(session, latest):
        return None
    return latest if is_placed(session, latest.reservation, home.requirements) else None


def _end_move(run: Run, copy: ReservationWithStatus, source: drafts.RestoreSource) -> None:
    """Start the copy of a move with a snapshot, as the old app can no longer give its last one."""
    manager = run.session.manager
    old = drafts.read_present(manager, copy.status.replaces, run.customer)
    new = drafts.read_present(manager, copy.reservation.id, run.customer)
    if not new.runs:
        run.wait(copy)
    snapshot = source.point.snapshot.snapshot_id
    change = drafts.cut_over(manager, old, new, run.customer, source.repository, snapshot, int(time()))
    run.show(change)
    run.remark(
        [
            *drafts.compare_folders(new.current, source.original.version),
            *source.describe(int(time())),
            *_warn_if_alive(run, old.reply),
        ]
    )
    if not run.ends_here(new.id):
        confirm(run.session, "Restore it?", yes=run.yes)
        _take_over(run, run.send(change))


def _warn_if_alive(run: Run, old: ReservationWithStatus) -> list[str]:
    if old.reservation.next_action not in rules.LIVE or describe_dead_node(run.session, old):
        return []
    return ["Warning: its node does not count as offline yet. If it still works, move loses nothing."]


def _resume(run: Run, app: ReservationWithStatus, chosen: _Choice) -> None:
    """Go on with a restore or a move that has ordered its reservation already."""
    if app.status.backup.preloading:
        _end_move(run, app, chosen.source)
        return
    reservation_id = app.reservation.id
    ordered = drafts.read_present(run.session.manager, reservation_id, run.customer).current.restore
    is_same = ordered and (not chosen.at or ordered.snapshot == chosen.source.point.snapshot.snapshot_id)
    if not (is_same and app.status.revision == 1):
        message = f"reservation {reservation_id} is there already; to restore it in place, name no node and no farm"
        raise Conflict(message, next_step=f"restore {reservation_id}")
    run.session.note(f"Reservation {reservation_id} is its restore there, so nothing more is ordered.", "")
    if not run.ends_here(reservation_id):
        _take_over(run, run.sign_the_rest(reservation_id))


def _take_over(run: Run, new: ReservationWithStatus) -> None:
    """Stop the replaced app, which its node finds if it ever returns, and wait for the new one."""
    manager = run.session.manager
    for replaced in drafts.list_ancestors(manager, new)[:-1]:
        old = drafts.read_present(manager, replaced.reservation.id, run.customer)
        if old.runs and run.send_beside(drafts.stop_replaced(manager, old, int(time()))).status.waiting:
            run.remark([f"The stop of reservation {old.id} waits for its co-signers."])
    finish(run, run.wait(new, only=list_own_workloads(new)))
