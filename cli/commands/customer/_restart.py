"""``workloadmanager restart``: restarts the containers of an app, without a revision."""

from __future__ import annotations

from contextlib import suppress
from graphlib import TopologicalSorter

from ....errors import Conflict, InputError
from ..._command import command
from ..._lazy import client, rules
from ..._session import Session
from ..._text import Style, status_of
from ...reservations._containers import current_text
from ...reservations._customer import OwnKey
from ._services import Selection, Service, Services, read_services, select_services
from ._up_files import Name, Owner
from ._workload_target import Target
from ._workload_tools import open_connection, run_tool


@command("restart", "", "web", "choir/web choir/db")
def restart(session: Session, services: Services = None, *, key: OwnKey = "", name: Name = "") -> None:
    """It waits until each runs again, after those that it depends on. Their files stay.

    Unless you name them, services that are stopped and jobs that are done are left out.
    """
    selection = select_services(Owner(session, key), services or (), name)
    if len(selection.workloads) == 1:
        with open_connection(session, selection.workloads[0], key) as connection:
            run_tool(connection, client.ssh_protocol.Restart())
        session.say({"workload_id": connection.gwid}, f"{connection.gwid} runs again.")
        return
    restarted = []
    failed = {}
    for service in _list_in_order(session, selection):
        gwid = service.status.workload_id
        with Target(session, gwid, key).connect() as connection:
            try:
                run_tool(connection, client.ssh_protocol.Restart())
            except Conflict as error:  # it keeps no other service from its restart
                failed[service.name] = error.message
                continue
        restarted.append(gwid)
        session.note(f"{service.name} runs again.", "")
    if failed:
        reasons = "; ".join(f"{service}: {message}" for service, message in failed.items())
        raise Conflict(f"not all services run again: {reasons}", next_step=f"ps {selection.reservation_id}")
    if session.as_json:
        session.result({"workload_ids": restarted})


def _list_in_order(session: Session, selection: Selection) -> list[Service]:
    """Return the services to restart, each after those that it depends on."""
    reply, services = read_services(session, selection)
    start = f"start {selection.reservation_id}"
    if not selection.services:
        stopped = [service.name for service in services if status_of(service.status) == "stopped"]
        services = [service for service in services if not (service.status.stopped or service.status.done)]
        if not services:
            message = f"no service of reservation {selection.reservation_id} runs"
            raise Conflict(message, next_step=start if stopped else f"ps {selection.reservation_id}")
        if stopped:
            session.note(f"Stopped: {', '.join(stopped)}. To run again: {session.command_line(start)}", Style.WARNING)
    by_name = {service.name: service for service in services}
    sorter = TopologicalSorter[str](dict.fromkeys(by_name, ()))
    with suppress(InputError):  # older servers did not validate the field options
        for options in rules.options_of(current_text(session, reply)):
            sorter.add(options.name, *options.depends_on)
    return [by_name[name] for name in sorter.static_order() if name in by_name]
