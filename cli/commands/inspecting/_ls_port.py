"""``workloadmanager ls`` and ``port``: a customer's apps, and the public addresses of a service."""

from __future__ import annotations

from typing import Annotated

from typer import Argument, Option

from ....errors import NotFound, printable
from ..._command import command
from ..._lazy import apps, rules
from ..._session import Session
from ...reservations._customer import OwnKey, find_signer
from ...reservations._waiting import State
from ..customer._reservation import ReservationFilters, show_reservations
from ..customer._services import OneService, read_services, select_services
from ..customer._streams import complain
from ..customer._up_files import CustomerLookup, Name


@command("ls", "", "--all")
def list_apps(
    session: Session,
    *,
    with_ended: Annotated[bool, Option("--all", "-a", help="Also list those that are over.")] = False,
    key: OwnKey = "",
) -> None:
    """With --json or --csv, this is reservation list for your own reservations."""
    states = [] if with_ended else [state for number, state in enumerate(State) if number in rules.OPEN]
    empty = "You have no apps." if with_ended else "You have no apps; --all also lists those that are over."
    filters = ReservationFilters(customer_tid=find_signer(session, key).tid)
    if not (session.as_json or "as_csv" in session.obj):
        filters["overview"] = True
    show_reservations(session, states, filters, empty=empty, next_step="up")


@command("port", "web 80")
def print_port(
    session: Session,
    service: OneService,
    port: Annotated[int, Argument(metavar="PORT", min=1, max=65_535, help="The port in the container.")],
    *,
    key: OwnKey = "",
    name: Name = "",
) -> None:
    """It prints a URL for each public name that leads to the port, and each open port of the server that does."""
    reply, (found,) = read_services(
        session, select_services(CustomerLookup(session, key), [service], name, needs_service=True)
    )
    gwid = found.status.workload_id
    urls = [site.url for site in reply.status.sites if (site.workload_id, site.port) == (gwid, port)]
    opened = [public for public, target in found.status.open_ports.items() if target == port]
    if not (urls or opened):
        message = f"port {port} of {found.name} has no public name; give it one with up --publish {found.name}:{port}"
        next_step = f"workload forward {apps.AppLabel.of(reply).name_workload(gwid)} 0:{port}"
        error = NotFound(f"{message}, or reach it from this computer", next_step=next_step)
        error.add_note(f"If it is no website, open it on your own server with up --open {found.name}:{port}.")
        raise error
    document = {"urls": urls, "open_ports": opened} if opened else {"urls": urls}
    addresses = [f"0.0.0.0:{public.removesuffix('/tcp')}" for public in opened]
    session.result(document, "\n".join(map(printable, [*urls, *addresses])))
    if opened and not session.as_json:
        complain("an open port answers at each IPv4 address of the server, but not at localhost")
