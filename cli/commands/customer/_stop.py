"""``workloadmanager stop`` and ``start``: revisions that stop an app or some of its services, and start them again."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from time import time
from typing import TYPE_CHECKING, Annotated, NamedTuple

from typer import Argument

from ....errors import InputError, Unavailable, printable
from ..._command import Timeout, command
from ..._lazy import drafts, rules
from ..._session import Session
from ...reservations._changing import DryRun, Run, Yes, confirm
from ...reservations._customer import OwnKey, open_reservation
from ...reservations._waiting import describe_absent_nodes
from ._up_files import Name, Owner, find_reservation, list_services_here, open_app

if TYPE_CHECKING:
    from ....models.replies import ReservationWithStatus

TARGETS = "Services of the Compose file in this folder, or an app, or its services as choir/web. By default this app."
Targets = Annotated[list[str] | None, Argument(metavar="SERVICE|APP...", help=TARGETS)]


class _Target(NamedTuple):
    customer: drafts.Customer
    present: drafts.Present
    services: Sequence[str]  # empty for all


@command("stop", "", "db --yes", "choir", "choir/web choir/db")
def stop(
    session: Session,
    targets: Targets = None,
    *,
    yes: Yes = False,
    dry_run: DryRun = False,
    key: OwnKey = "",
    name: Name = "",
    timeout: Timeout = 0,
) -> None:
    """Files, addresses and price stay. Each service stops after those that depend on it, and stays so until start.

    This signs a revision, with the exit statuses of up.
    """
    customer, present, services = _open_target(session, targets or (), key, name)
    numbers = drafts.find_containers(present, services)
    change = drafts.stop_containers(session.manager, present, numbers, int(time()))
    _carry_out(Run(session, customer, yes, dry_run, timeout), change, numbers)


@command("start", "", "db --yes", "choir")
def start(
    session: Session,
    targets: Targets = None,
    *,
    yes: Yes = False,
    dry_run: DryRun = False,
    key: OwnKey = "",
    name: Name = "",
    timeout: Timeout = 0,
) -> None:
    """What a service depends on starts, too. One that fails to start stays stopped.

    This signs a revision, with the exit statuses of up.
    """
    customer, present, services = _open_target(session, targets or (), key, name)
    numbers = drafts.find_containers(present, services, with_dependencies=True)
    change = drafts.start_containers(session.manager, present, numbers, int(time()))
    _carry_out(Run(session, customer, yes, dry_run, timeout), change, numbers)


def _open_target(session: Session, typed: Sequence[str], key: str, name: str) -> _Target:
    """Return what the arguments mean. As in Compose, a service of the file in this folder wins over an app."""
    words = [re.sub(r"^([0-9]+)-([0-9]+)$", r"\1/\2", word.strip()) for word in typed]
    for word in words:
        if not all(word.split("/")):  # as from a variable that is not set
            raise InputError(f'"{printable(word)}" lacks a name; examples: db, choir, choir/db')
    owner = Owner(session, key)
    names_app = any("/" in word for word in words)
    if len(words) == 1 and not names_app and not name:
        names_app = words[0].lower() not in list_services_here(owner)
    if not names_app:
        customer, reservation = find_reservation(session, owner, open_app(session, owner, "", name))
        return _Target(customer, drafts.read_present(session.manager, reservation.id, customer), words)
    apps = {word.partition("/")[0].lower() for word in words}
    if name or len(apps) > 1:
        raise InputError("name one app, and in one way: choir/web choir/db, or --name choir web db")
    customer, present = open_reservation(session, key, apps.pop())
    services = [word.partition("/")[2] for word in words]
    return _Target(customer, present, services if all(services) else ())


def _carry_out(run: Run, change: drafts.Change, numbers: Collection[int]) -> None:
    """Sign a revision, and wait for some containers. How the others are doing does not count."""
    present = change.present
    run.show(change)
    if run.ends_here(present.id):
        return
    if change.text or run.own_tasks(present.reply):
        confirm(run.session, "Sign it?", yes=run.yes)
    reply = run.send(change)
    gwids = {rules.format_gwid(present.id, number) for number in numbers}
    if not reply.status.waiting:
        _refuse_absent_nodes(run.session, reply, gwids)
    run.finish(run.wait(reply, only=gwids))


def _refuse_absent_nodes(session: Session, reply: ReservationWithStatus, gwids: Collection[str]) -> None:
    """Raise if a node of some containers is lost or offline: nobody knows whether they run."""
    node_ids = {workload.node_id for workload in reply.status.workloads if workload.workload_id in gwids}
    workloads = [workload for workload in reply.status.workloads if workload.node_id in node_ids]
    if reasons := describe_absent_nodes(session, workloads):
        message = f"revision {reply.status.revision} is signed, but {reasons}; it takes effect when the node is back"
        raise Unavailable(message, next_step=f"reservation get {reply.reservation.id}")
