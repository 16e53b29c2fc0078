"""``workloadmanager restart``: restarts the containers of an app, without a revision."""

from __future__ import annotations

from ..._command import command
from ..._lazy import client
from ..._session import Session
from ...reservations._changing import Run
from ...reservations._customer import OwnKey, find_customer_of
from ._services import Services, select_services
from ._up_files import Name, Owner
from ._workload_tools import open_connection, run_tool


@command("restart", "", "web", "choir/web choir/db")
def restart(session: Session, services: Services = None, *, key: OwnKey = "", name: Name = "") -> None:
    """It waits until each runs again, after those that it depends on. Their files stay.

    Unless you name them, services that are stopped and jobs that are done are left out.
    """
    selection = select_services(Owner(session, key), services or (), name)
    if len(selection.workloads) == 1:
        with open_connection(session, selection.find_gwid(session), key) as connection:
            run_tool(connection, client.ssh_protocol.Restart())
        session.say({"workload_id": connection.gwid}, f"{connection.label} runs again.")
        return
    with Run(session, find_customer_of(session, key, selection.reservation_id)).open_client() as customer:
        restarted = customer.restart(selection.reservation_id, selection.services)
    if session.as_json:
        session.result({"workload_ids": restarted})
