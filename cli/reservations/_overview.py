"""The state of a reservation in a sentence, and the tables of reservations and of their workloads."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from ...common.words import as_sentence, is_in
from ...errors import printable
from .._lazy import apps, rules
from .._session import Session
from .._text import RESERVATION_COLUMNS, Column, minute, status_of, table
from ._money import end_of, list_shown_payments, summary_of

if TYPE_CHECKING:
    from ...models.documents import Reservation
    from ...models.replies import ReservationWithStatus, Status, StatusWorkload

WORKLOADS: Sequence[Column[StatusWorkload]] = (
    Column("workload", lambda workload: workload.workload_id),
    Column("name", lambda workload: workload.name),
    Column("node", lambda workload: workload.node_id),
    Column("status", status_of),
    Column("revision", lambda workload: str(workload.revision), right=True),
    Column("address", lambda workload: workload.address),
    Column("message", lambda workload: " | ".join(workload.message.splitlines()), folds=True),
)
_VERBS = {
    "running": "runs",
    "failed": "has failed",
    "expired": "has expired",
    "lost": "has lost a node",
    "partly ended": "has partly ended",
    "ended": "has ended",
}
"""For the states that do not follow "is"."""


def workloads_table(status: Status) -> str:
    """Return a table of a reservation's workloads, with names and revisions only if it has any."""
    is_shown = {"name": any(workload.name for workload in status.workloads), "revision": status.revision > 1}
    return table([column for column in WORKLOADS if is_shown.get(column.title, True)], status.workloads)


def list_columns(session: Session, replies: Mapping[int, ReservationWithStatus]) -> list[Column[Reservation]]:
    """Return the columns of a list, given each reservation with its status by id. CSV always has the payments."""
    end: Column[Reservation] = Column("expires (UTC)", lambda row: minute(end_of(replies[row.id])))
    status: Column[Reservation] = Column("status", lambda row: replies[row.id].status.summary, folds=True)
    money: Column[Reservation] = Column("payments", lambda row: summary_of(replies[row.id].status.payments))
    name: Column[Reservation] = Column("name", lambda row: replies[row.id].status.name)
    columns = [end if column.title == end.title else column._replace(folds=False) for column in RESERVATION_COLUMNS]
    if "as_csv" in session.obj:
        return [*columns, status, money, name]
    first_column, *columns = columns
    names = [first_column, name] if any(reply.status.name for reply in replies.values()) else [first_column]
    if session.info_name == "ls":
        columns = _list_app_columns(replies, end)
        if all(apps.AppLabel.of(reply).is_app for reply in replies.values()):
            names = [name]
            status = status._replace(text=lambda row: replies[row.id].status.remarks)
    if any(summary_of(list_shown_payments(reply)) for reply in replies.values()):
        columns.append(money)
    return [*names, *columns, status]


def _list_app_columns(
    replies: Mapping[int, ReservationWithStatus], end: Column[Reservation]
) -> list[Column[Reservation]]:
    """Return the columns that a customer gets in place of those about the protocol."""
    from ...rules.status._endpoints import read_entrances  # slow to load
    from ...rules.status._states import read_app_state

    def name_state(row: Reservation) -> str:
        return read_app_state(replies[row.id])

    def list_names(row: Reservation) -> str:
        return ", ".join(dict.fromkeys(site.name for site in replies[row.id].status.sites))

    def list_ports(row: Reservation) -> str:
        ports = read_entrances(replies[row.id]).ports if row.next_action in rules.LIVE else ()
        return ", ".join(port.number + (" (lost)" if port.is_lost else "") for port in ports)

    def tell_end(row: Reservation) -> str:
        return end.text(row) if row.next_action in rules.LIVE else ""

    columns = [Column("state", name_state), Column("public names", list_names, folds=True, keeps_words=True)]
    if any(list_ports(reply.reservation) for reply in replies.values()):
        columns.append(Column("open ports", list_ports, folds=True, keeps_words=True))
    if any(tell_end(reply.reservation) and not reply.status.open_ended for reply in replies.values()):
        columns.append(end._replace(text=tell_end))
    return columns


def describe_app(reply: ReservationWithStatus) -> str:
    """Return a sentence with the state of an app, and what is unusual about it."""
    label = apps.AppLabel.of(reply)
    if int(reply.reservation.next_action) in rules.SIGNING:
        return as_sentence(printable(f"{label.with_name} {reply.status.summary}"))
    if not label.is_app:
        return describe_state(reply.reservation, reply)
    remarks = reply.status.remarks
    return f"{label.title} {_describe_revision(reply.reservation, reply, '')}{remarks and f': {remarks}'}."


def describe_state(reservation: Reservation, reply: ReservationWithStatus | None) -> str:
    """Return a sentence with the state of a reservation, and what it waits for if that is known."""
    waits = f": {printable(reply.status.summary)}" if reply else ""
    name = f" ({printable(reply.status.name)})" if reply and reply.status.name else ""
    return f"Reservation {reservation.id}{name} {_describe_revision(reservation, reply, ',')}{waits}."


def _describe_revision(reservation: Reservation, reply: ReservationWithStatus | None, comma: str) -> str:
    """Return the verb for a reservation, with its revision unless that is the first."""
    verb = choose_verb(reservation, reply)
    if not (reply and reply.status.revision > 1):
        return verb
    if verb == "runs" and any(workload.reverted for workload in reply.status.workloads):
        return f"does not run as revision {reply.status.revision}"
    if verb == "is changing":
        return f"{verb} to revision {reply.status.revision}"
    return f"{verb}{comma} as revision {reply.status.revision}"


def choose_verb(reservation: Reservation, reply: ReservationWithStatus | None) -> str:
    """Return a verb for how a reservation is doing. Unless it is deployed, its state in the protocol says more."""
    from ...rules.status._states import read_app_state  # slow to load

    if not reply or str(reservation.next_action) != "deploy":
        return is_in(reservation.next_action)
    state = read_app_state(reply)
    return _VERBS.get(state, f"is {state}")


def is_stopped(reply: ReservationWithStatus) -> bool:
    """Return whether its customer has stopped a whole reservation."""
    return rules.is_stopped(reply.reservation.data_reservation, reply.status.workloads, reply.status.backup.workload_id)
