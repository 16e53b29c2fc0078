"""The line of an app: its reservations, each of which replaces an earlier one after a move or a restore."""

from ...errors import Conflict, NotFound
from ...models.documents import Reservation
from ...models.manager import Manager
from ...models.replies import ReservationWithStatus
from ...rules import LIVE
from ..revisions._base import RevisionBase, read_present


def list_line(manager: Manager, app: ReservationWithStatus) -> list[ReservationWithStatus]:
    """Return all reservations of an app that its customer has signed, also those that are over, the oldest first."""
    line = {member.reservation.id: member for member in list_ancestors(manager, app)}
    listed = manager.reservation_list(
        customer_tid=app.reservation.customer_tid, name=app.status.name, cursor=min(line), status=True
    )
    for other, status in zip(listed.reservations, listed.statuses, strict=True):
        if status.replaces in line and other.id not in line and other.customer_signature:
            line[other.id] = _read(manager, other.id)
    return [line[reservation_id] for reservation_id in sorted(line)]


def list_ancestors(manager: Manager, app: ReservationWithStatus) -> list[ReservationWithStatus]:
    """Return the reservations that one has replaced, the oldest first, and then itself."""
    if not 0 < app.status.replaces < app.reservation.id:
        return [app]
    try:
        replaced = _read(manager, app.status.replaces)
    except NotFound:  # the operator has archived it
        return [app]
    return [*list_ancestors(manager, replaced), app]


def list_ended_namesakes(manager: Manager, tid: int, name: str, before: int = 0) -> list[ReservationWithStatus]:
    """Return a customer's ended apps with a name that took backups, the oldest first. ``before`` limits their ids."""
    if not name:
        return []
    listed = manager.reservation_list(customer_tid=tid, name=name, state=["delete", "deleted"], status=True)
    return [
        _read(manager, reservation.id)
        for reservation, status in zip(listed.reservations, listed.statuses, strict=True)
        if status.backup.repository and reservation.customer_signature and not 0 < before <= reservation.id
    ]


def find_successor(manager: Manager, reservation: Reservation) -> ReservationWithStatus | None:
    """Return the first live and signed reservation that replaces one, also through others that are over."""
    for member in list_line(manager, _read(manager, reservation.id)):
        if member.reservation.id > reservation.id and member.reservation.next_action in LIVE:
            return member
    return None


def check_sole_writer(manager: Manager, present: RevisionBase) -> None:
    """Refuse to start an app while another of its reservations runs, or may start: the writes of one would be lost."""
    status = present.reply.status
    if status.backup.preloading:
        message = f"reservation {present.id} lacks the last writes of {status.replaces}; finish the move"
        raise Conflict(message, next_step=f"move {status.replaces} --node NODE")
    if not (status.backup.repository or status.replaces):
        return
    for member in list_line(manager, present.reply):
        if member.reservation.id != present.id and member.reservation.next_action in LIVE:
            _refuse_unless_stopped(present, read_present(manager, member.reservation.id, None))


def _refuse_unless_stopped(present: RevisionBase, other: RevisionBase) -> None:
    if all(version.stopped == version.services.keys() for version in (other.current, other.waiting) if version):
        return
    reason = f"reservation {other.id} replaces {present.id}"
    if other.id < present.id:
        reason = f"reservation {other.id} is an earlier copy of {present.id}, and is not stopped"
    if other.runs and not other.reply.status.expired:
        raise Conflict(f"{reason}; stop that first", next_step=f"stop {other.id}")
    advice = "it would start once it is paid, so delete that first, with its data"
    raise Conflict(f"{reason}; {advice}", next_step=f"down -v {other.id}")


def _read(manager: Manager, reservation_id: int) -> ReservationWithStatus:
    return manager.reservation_get(reservation_id=reservation_id, status=True, current=True)
