"""``workloadmanager backup``: stores, and the snapshots and the repository of an app."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from time import time
from typing import TYPE_CHECKING, Annotated, TypedDict

import msgspec
from typer import Argument, Option

from ....amounts import size_in
from ....errors import Conflict, InputError, Unavailable
from ....words import moment, size
from ..._command import Timeout, command
from ..._lazy import client, drafts, rules
from ..._session import Session
from ..._text import Column
from ...reservations._backups import OldKey, list_keys, open_url, say_last_backup
from ...reservations._changing import DryRun, Run, Yes, confirm
from ...reservations._customer import OwnKey
from ...reservations._ordering import Duration, Farm, check_placement, read_duration, read_requirements, show_order
from ...reservations._sites import Gateway, naming_node_options
from ...reservations._waiting import poll_until, say_warnings
from ..customer._up_files import Owner, open_app
from ..customer._workload_target import Target
from ..customer._workload_tools import run_tool

if TYPE_CHECKING:
    from ....models.replies import ReservationWithStatus

APP = "An app, by its name or id; by default that of the Compose file in this folder."
AppName = Annotated[str, Argument(metavar="[APP]", help=APP)]
AppOrUrl = Annotated[str, Argument(metavar="[APP|URL]", help=f"{APP} Or the URL of a repository.")]
STORE_SIZE = 50  # GiB
REPORT_TIMEOUT = 60  # seconds


class Row(TypedDict):
    """What ``backup list`` tells of a snapshot."""

    snapshot_id: str
    time: int
    size: int
    pause: float | None  # a repository does not tell this, nor the reservation
    reservation_id: int | None
    repository: str


COLUMNS: Sequence[Column[Row]] = (
    Column("snapshot", lambda row: row["snapshot_id"][:8]),
    Column("time", lambda row: moment(row["time"])),
    Column("size", lambda row: size(row["size"] / 2**20, "MiB"), right=True),
    Column("pause", lambda row: "" if row["pause"] is None else f"{row['pause']:.1f} s", right=True),
    Column("reservation", lambda row: str(row["reservation_id"] or ""), right=True),
)


def name_app(owner: Owner, typed: str) -> str:
    """Return the name or id of the app that an argument means."""
    if typed:
        return typed.strip().lower()
    app = open_app(owner.session, owner, "", "")
    app.find(owner.find_customer().tid)  # it refuses the app of another project with this folder's name
    return app.name


def find_app(owner: Owner, typed: str) -> ReservationWithStatus:
    """Return the app that an argument means, also if it is over."""
    return drafts.find_app(owner.session.manager, owner.find_customer().tid, name_app(owner, typed))


def require_backups(app: ReservationWithStatus) -> None:
    """Refuse an app that takes no backups."""
    if not app.status.backup.workload_id:
        raise Conflict(f"reservation {app.reservation.id} takes no backups", next_step="up --backup STORE")


def take_snapshot(connection: client.SshConnection) -> rules.Snapshot:
    """Let the backup container of a connection take a snapshot, and return that."""
    printed = bytearray()
    run_tool(connection, client.ssh_protocol.Backup(), printed.extend)
    try:
        return msgspec.json.decode(printed, type=rules.Snapshot)
    except ValueError as error:
        raise Unavailable(f"the node of {connection.gwid} has answered with no snapshot") from error


@command("backup list", "", "choir", "vault")
def list_snapshots(session: Session, app: AppOrUrl = "", *, key: OwnKey = "", old_key: OldKey = "") -> None:
    """List the snapshots of an app, also of one that is gone; or the repositories of a store."""
    owner = Owner(session, key)
    if drafts.is_url(app):
        _say_points(session, drafts.fetch_points(session.manager, _find_repository(owner, app, old_key)))
        return
    reply = find_app(owner, app)
    if drafts.is_store(reply.reservation, reply.status):
        urls = drafts.BackupStore(reply.reservation, reply.status).repositories
        session.rows({"repositories": urls}, urls, columns=[Column("repository", str)], empty="The store is empty.")
        return
    next_step = f"backup now {reply.reservation.id}" if reply.status.backup.workload_id else "up --backup STORE"
    points = drafts.list_points(session.manager, reply)
    _say_points(session, points, next_step)
    if points:
        say_last_backup(session, reply)
    say_warnings(session, reply)


def _say_points(session: Session, points: Sequence[drafts.Point], next_step: str = "") -> None:
    rows = [
        Row(
            snapshot_id=snapshot.snapshot_id,
            time=snapshot.time,
            size=int(snapshot.size),
            pause=snapshot.pause if reservation_id else None,
            reservation_id=reservation_id or None,
            repository=url,
        )
        for snapshot, url, reservation_id in points
    ]
    session.rows({"snapshots": rows}, rows, columns=COLUMNS, empty="There is no snapshot.", next_step=next_step)


@command("backup now", "", "choir")
def back_up_now(session: Session, app: AppName = "", *, key: OwnKey = "") -> None:
    """Take one more snapshot, and wait for it."""
    reply = find_app(Owner(session, key), app)
    require_backups(reply)
    with Target(session, reply.status.backup.workload_id, key).connect() as connection:
        snapshot = take_snapshot(connection)
    _await_listing(session, reply.reservation.id, snapshot.id)
    document = {"snapshot_id": snapshot.id, "time": snapshot.time, "size": snapshot.size, "pause": snapshot.pause}
    amount = size(snapshot.size / 2**20, "MiB")
    session.say(document, f"Snapshot {snapshot.id[:8]} has {amount}. Writes paused for {snapshot.pause:.1f} s.")


def _await_listing(session: Session, reservation_id: int, snapshot_id: str) -> None:
    """Wait until the server lists a snapshot. Before that, a restore would take the one before."""
    waiting_for = f"the report of snapshot {snapshot_id[:8]}, which is taken"
    for reply in poll_until(session, reservation_id, REPORT_TIMEOUT, waiting_for):
        if any(snapshot.snapshot_id == snapshot_id for snapshot in reply.status.backup.snapshots):
            return


@command("backup store", "vault --node south --size 50GiB")
def order_store(
    session: Session,
    name: Annotated[str, Argument(metavar="NAME", help="Its name, for up --backup.")],
    *,
    disk: Annotated[str, Option("--size", metavar="SIZE", help="Its disk, which can grow; at first 50GiB.")] = "",
    duration: Duration = "",
    farm: Farm = "",
    node: Annotated[str, Option(metavar="NODE", help="Its node; best one of another farmer than your apps.")] = "",
    gateway: Gateway = "",
    image: Annotated[str, Option(metavar="IMAGE", help="Another image than restic/rest-server:0.13.0.")] = "",
    yes: Yes = False,
    dry_run: DryRun = False,
    key: OwnKey = "",
    timeout: Timeout = 0,
) -> None:
    """Order a place for backups, or enlarge it. It is an ordinary app, with the price and the exit statuses of up."""
    manager = session.manager
    name = name.strip().lower()
    InputError.raise_if_any(rules.check_name(name, "NAME"))
    if drafts.BackupSettings(name).is_off:
        raise InputError(f"--backup {name} turns backups off; choose another name", path="NAME")
    gib = size_in(disk, "GiB", path="--size") if disk else 0
    run = Run(session, Owner(session, key).find_customer(), yes, dry_run, timeout)
    requirements = read_requirements(session, {"farm": farm, "node": node, "gateway": gateway}, no_access=True)
    spec = drafts.make_store_spec(name, gib or STORE_SIZE, image)
    app = drafts.App(manager, spec, "", int(time()), drafts.Sources(requirements=requirements), name, "")
    found = app.find(run.customer.tid)
    if found and found.next_action in rules.LIVE:
        store = drafts.read_present(manager, found.id, run.customer)
        if not drafts.is_store(store.reply.reservation, store.reply.status):
            raise Conflict(f"reservation {found.id} has the name {name}, and is no store; choose another name")
        check_placement(run, found, requirements, is_for=bool(duration))
        change = drafts.resize_store(manager, store, gib, image, int(time()))
        run.show(change)
        if run.ends_here(found.id):
            return
        if change.text or run.own_tasks(store.reply):
            confirm(session, "Sign it?", yes=yes)
        reply = run.send(change)
    else:
        with naming_node_options():
            order = app.plan_order(run.customer, read_duration(duration))
        show_order(run, name, order)
        if run.ends_here():
            return
        confirm(session, "Order it?", yes=yes)
        reply = run.sign_the_rest(order.sign(manager, run.customer))
    run.finish(run.wait(reply))
    session.next_step(f"up --backup {name}")


@command("backup password", "choir", 'eval "$(workloadmanager backup password choir)" && restic snapshots')
def print_password(session: Session, app: AppOrUrl = "", *, key: OwnKey = "", old_key: OldKey = "") -> None:
    """Print the URL, the login and the password of an app's repository, as variables for plain restic.

    Keep them apart from your key. If that is lost, nothing else opens the backups.
    """
    repository = _find_repository(Owner(session, key), app, old_key)
    variables = {"RESTIC_REPOSITORY": repository.url, **repository.variables}
    session.result(variables, "\n".join(f"export {name}={shlex.quote(text)}" for name, text in variables.items()))


@command("backup delete", "choir", "7 --yes")
def delete_repository(
    session: Session,
    app: Annotated[str, Argument(metavar="APP|URL", help="An app, by its name or id; or the URL of a repository.")],
    *,
    yes: Yes = False,
    dry_run: DryRun = False,
    key: OwnKey = "",
    old_key: OldKey = "",
    timeout: Timeout = 0,
) -> None:
    """Delete all snapshots of an app that is gone, or whose backups are off. Outside a store, this needs restic."""
    manager = session.manager
    owner = Owner(session, key)
    if not app.strip():
        raise InputError("name the app whose backups are deleted")
    run = Run(session, owner.find_customer(), yes, dry_run, timeout)
    repository = _find_repository(owner, app, old_key)
    _refuse_if_used(run, repository.url)
    store = drafts.find_store_of(manager, run.customer.tid, repository.url)
    eviction = None
    if store:
        present = drafts.read_present(manager, store.reservation.id, run.customer)
        eviction = drafts.evict(manager, present, repository.name, int(time()))
    run.remark([f"All snapshots in {repository.url} are deleted for good."])
    if not drafts.is_url(app):
        others = {point.url for point in drafts.list_points(manager, find_app(owner, app))} - {repository.url}
        run.remark(f"Its other snapshots stay, until: backup delete {url}" for url in sorted(others))
    if run.ends_here():
        return
    confirm(session, "Delete them?", yes=yes)
    if eviction:
        run.wait(run.send_beside(eviction))
    else:
        drafts.delete_snapshots(repository)
    session.say({"outcome": "deleted", "repository": repository.url}, "They are deleted.")


def _refuse_if_used(run: Run, url: str) -> None:
    """Refuse a repository that an app writes to, or that has the only backups of a restored app."""
    manager = run.session.manager
    for reservation, status in drafts.list_reservations(manager, run.customer.tid).entries:
        if reservation.next_action not in rules.LIVE or not status.backup.workload_id:
            continue
        label = f"reservation {reservation.id} ({status.name})"
        if status.backup.repository == url:
            raise Conflict(f"{label} still takes its backups there; turn them off first", next_step="up --backup none")
        restore = None if status.backup.last else drafts.read_present(manager, reservation.id, None).current.restore
        if restore and restore.source == url:
            raise Conflict(f"{label} is restored from there, and has no backup of its own yet")


def _find_repository(owner: Owner, typed: str, old_key: str) -> drafts.Repository:
    session = owner.session
    if drafts.is_url(typed) and (old_key or owner.key):  # so it needs no server
        return open_url(typed, session.key(old_key or owner.key))
    keys = list_keys(session, owner.find_customer(), old_key)
    if drafts.is_url(typed):
        return open_url(typed, keys[-1])
    return drafts.find_repository(session.manager, keys, find_app(owner, typed).reservation.id)
