"""``workloadmanager stop`` and ``start``, which sign a revision, and ``restart``, which needs none."""

from __future__ import annotations

from contextlib import suppress
from typing import Annotated

from typer import Option

from ....errors import WorkloadManagerError
from ..._command import Timeout, command
from ..._lazy import apps, client
from ..._session import Session
from ..._text import Style
from ...reservations._changing import CommandRun, DryRun, Yes
from ...reservations._customer import OwnKey, find_customer_of
from ._connection import open_connection, run_tool
from ._services import Services, ServiceSelection, select_services
from ._up_files import CustomerLookup, Name, open_file

SHARE = "Give a moved or restored app the folders that it lacks in this one; can be repeated."
Share = Annotated[list[str] | None, Option(metavar="DIR|none", help=SHARE)]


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
    selection = select_services(CustomerLookup(session, key), services or (), name)
    run = CommandRun(session, find_customer_of(session, key, selection.reservation_id), yes, dry_run, timeout)
    with run.open_client() as customer:
        run.carry_out(customer.plan_stop(selection.reservation_id, selection.services))


@command("start", "", "db --yes", "choir", "choir --share /srv/media")
def start(
    session: Session,
    services: Services = None,
    *,
    share: Share = None,
    yes: Yes = False,
    dry_run: DryRun = False,
    key: OwnKey = "",
    name: Name = "",
    timeout: Timeout = 0,
) -> None:
    """What a service depends on starts, too. A job that is done runs again only if you name it, and it has no restart.

    This signs a revision, with the exit statuses of up.
    """
    selection = select_services(CustomerLookup(session, key), services or (), name)
    run = CommandRun(session, find_customer_of(session, key, selection.reservation_id), yes, dry_run, timeout)
    with run.open_client() as customer:
        run.carry_out(customer.plan_start(selection.reservation_id, selection.services, share=share or ()))


@command("restart", "", "web", "choir/web choir/db")
def restart(session: Session, services: Services = None, *, key: OwnKey = "", name: Name = "") -> None:
    """It waits until each runs again, after those that it depends on. Their files stay.

    Unless you name them, services that are stopped and jobs that are done are left out.
    """
    owner = CustomerLookup(session, key)
    selection = select_services(owner, services or (), name)
    _mention_edits(owner, selection, name)
    if len(selection.workloads) == 1:
        with open_connection(session, selection.find_gwid(session), key) as connection:
            run_tool(connection, client.ssh_protocol.Restart())
        session.say({"workload_id": connection.gwid}, f"{connection.label} runs again.")
        return
    with CommandRun(session, find_customer_of(session, key, selection.reservation_id)).open_client() as customer:
        restarted = customer.restart(selection.reservation_id, selection.services)
    if session.as_json:
        session.result({"workload_ids": restarted})


def _mention_edits(owner: CustomerLookup, selection: ServiceSelection, name: str) -> None:
    """Say if a service restarts with older files than this folder has. Under Docker, it would get the new ones."""
    session = owner.session
    edited = list[str]()
    with suppress(WorkloadManagerError):  # this folder has no file that can be read
        file = open_file(session, "")
        edited = apps.list_edited(session.manager, owner.find_customer(), file, name, selection.reservation_id)
    named = {service.lower() for service in selection.services}
    if edited := [service for service in edited if not named or service.lower() in named]:
        session.note(
            f"You have changed mounted files of {', '.join(edited)}. A restart does not send them; up does.",
            Style.WARNING,
        )
