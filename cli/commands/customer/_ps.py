"""``workloadmanager ps``: the services of an app, with their state, image and addresses."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, TypedDict

from ..._command import command
from ..._lazy import rules
from ..._session import Session
from ..._text import Column, Style, status_of
from ...reservations._backups import say_last_backup
from ...reservations._customer import OwnKey
from ...reservations._expiry import say_expired
from ...reservations._overview import describe_state
from ...reservations._waiting import say_warnings
from ._services import Service, Services, read_services, select_services
from ._up_files import Name, Owner

if TYPE_CHECKING:
    from ....models.replies import ReservationWithStatus


class Row(TypedDict):
    """What ``ps`` tells of a service."""

    name: str
    workload_id: str
    node_id: str
    state: str
    message: str
    image: str
    addresses: list[str]  # where it answers now: its public names first


COLUMNS: Sequence[Column[Row]] = (
    Column("service", lambda row: row["name"]),
    Column("state", lambda row: row["state"]),
    Column("image", lambda row: row["image"]),
    Column("addresses", lambda row: ", ".join(row["addresses"]), folds=True),
)


@command("ps", "", "db", "choir --json")
def list_services(session: Session, services: Services = None, *, key: OwnKey = "", name: Name = "") -> None:
    """It also lists those that are stopped or have failed."""
    reply, found = read_services(session, select_services(Owner(session, key), services or (), name))
    rows = [_describe_service(reply, service) for service in found]
    document = {"reservation_id": reply.reservation.id, "name": reply.status.name, "services": rows}
    session.rows(document, rows, columns=COLUMNS, empty="")
    for row in rows:
        if row["message"] and row["state"] not in ("running", "stopped", "expired", "done"):
            session.note(f"{row['name']}: {' | '.join(row['message'].splitlines())}", Style.WARNING)
    session.note(describe_state(reply.reservation, reply))
    say_last_backup(session, reply)
    say_expired(session, reply)
    say_warnings(session, reply)


def _describe_service(reply: ReservationWithStatus, service: Service) -> Row:
    status = service.status
    answering = [] if status.workload_id == reply.status.backup.workload_id else [status]
    inside, outside = rules.answers_at(reply.reservation.data_reservation, answering)
    sites = [site for site in reply.status.sites if site.workload_id == status.workload_id]
    urls = [site.url for site in sites if site.status == "ok" and (inside or outside)]
    state = status_of(status)
    return Row(
        name=service.name,
        workload_id=status.workload_id,
        node_id=status.node_id,
        state="running" if state == "ok" else state,
        message=status.message,
        image=service.container.flist.removeprefix("docker://"),
        addresses=list(dict.fromkeys((*urls, *outside, *inside))),
    )
