"""``workloadmanager stop`` and ``start``: revisions that stop an app or some of its services, and start them again."""

from __future__ import annotations

from collections.abc import Collection
from time import time
from typing import TYPE_CHECKING

from ....errors import Unavailable
from ..._command import Timeout, command
from ..._lazy import drafts, rules
from ..._session import Session
from ...reservations._changing import DryRun, Run, Yes, confirm
from ...reservations._customer import OwnKey, open_reservation
from ...reservations._waiting import describe_absent_nodes
from ._services import Services, select_services
from ._up_files import Name, Owner

if TYPE_CHECKING:
    from ....models.replies import ReservationWithStatus


@command("stop", "", "db --yes", "choir", "choir/web choir/db")
def stop(
    session: Session,
    services: Services = None,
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
    selection = select_services(Owner(session, key), services or (), name)
    customer, present = open_reservation(session, key, selection.reservation_id)
    numbers = drafts.find_containers(present, selection.services)
    change = drafts.stop_containers(session.manager, present, numbers, int(time()))
    _carry_out(Run(session, customer, yes, dry_run, timeout), change, numbers)


@command("start", "", "db --yes", "choir")
def start(
    session: Session,
    services: Services = None,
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
    selection = select_services(Owner(session, key), services or (), name)
    customer, present = open_reservation(session, key, selection.reservation_id)
    numbers = drafts.find_containers(present, selection.services, with_dependencies=True)
    change = drafts.start_containers(session.manager, present, numbers, int(time()))
    _carry_out(Run(session, customer, yes, dry_run, timeout), change, numbers)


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
