"""``workloadmanager restart``: restarts the containers of an app, without a revision."""

from __future__ import annotations

from contextlib import suppress
from graphlib import TopologicalSorter

from ....errors import Conflict, InputError, WorkloadManagerError
from ..._command import command
from ..._lazy import client, rules
from ..._session import Session
from ..._text import Style, status_of
from ...reservations._containers import current_text
from ...reservations._customer import OwnKey, find_customer
from ...reservations._expiry import refuse_expired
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
    ordered = _list_in_order(session, selection)
    reservation = session.manager.reservation_get(reservation_id=selection.reservation_id)
    find_customer(session, key, reservation.customer_tid)  # a wrong key is no failure of one service
    restarted = []
    failed = {}
    for service in ordered:
        gwid = service.status.workload_id
        try:
            with Target(session, gwid, key).connect() as connection:
                run_tool(connection, client.ssh_protocol.Restart())
        except WorkloadManagerError as error:  # it keeps no other service from its restart
            failed[service.name] = error
            continue
        restarted.append(gwid)
        session.note(f"{service.name} runs again.", "")
    if failed:
        raise _join_errors(failed, selection.reservation_id)
    if session.as_json:
        session.result({"workload_ids": restarted})


def _join_errors(failed: dict[str, WorkloadManagerError], reservation_id: int) -> Conflict:
    """Return one error with the reasons and the advice for all services that failed."""
    reasons = "; ".join(f"{service}: {error.message}" for service, error in failed.items())
    joined = Conflict(f"not all services run again: {reasons}", next_step=f"ps {reservation_id}")
    notes = [note for error in failed.values() for note in getattr(error, "__notes__", ())]
    for note in dict.fromkeys(notes):
        joined.add_note(note)
    return joined


def _list_in_order(session: Session, selection: Selection) -> list[Service]:
    """Return the services to restart, each after those that it depends on."""
    reply, services = read_services(session, selection)
    refuse_expired(reply)
    start = f"start {selection.reservation_id}"
    if not selection.services:
        services = [service for service in services if service.status.workload_id != reply.status.backup.workload_id]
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
