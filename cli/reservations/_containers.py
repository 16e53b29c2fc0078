"""Shows the options of a reservation's containers to those who sign it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING

from ...errors import InputError, PermissionDenied, printable
from .._lazy import rules
from .._session import Session
from .._text import INDENT, NOT_SET, Style, paint

if TYPE_CHECKING:
    from ...models.documents import Container, Reservation
    from ...models.replies import ReservationWithStatus


def say_options(session: Session, reservation: Reservation, remarks: Iterable[str] = ()) -> None:
    """Print each container of a reservation with options, and then some remarks."""
    say_containers(session, reservation.data_reservation.containers, reservation.json)
    for remark in remarks:
        session.note(remark, Style.WARNING)


def say_containers(session: Session, containers: Iterable[Container], text: str) -> None:
    """Print containers with the options that a signed text gives them."""
    if not session.as_json:
        with suppress(InputError):  # older servers did not validate the field options
            for line in _lines(containers, text):
                session.show(line)


def current_text(session: Session, reply: ReservationWithStatus) -> str:
    """Return the signed text of the current revision, given a reply with the status; empty if it is hidden."""
    if not 1 < reply.status.revision < NOT_SET:
        return reply.reservation.json
    with suppress(PermissionDenied):
        return (
            session.manager.reservation_revisions(reservation_id=reply.reservation.id, current=True).revisions[0].json
        )
    return ""


def _lines(containers: Iterable[Container], text: str) -> Iterator[str]:
    options = {entry.workload_id: entry for entry in rules.options_of(text)}
    volumes = {f"-{number}": entry.name for number, entry in options.items() if entry.name}
    for container in containers:
        has_terminal = container.interactive and rules.image_form(container.flist) == "docker"
        if not (options or has_terminal):
            continue
        own = options.get(container.workload_id)
        rows = [("image", container.flist.removeprefix("docker://"))]
        rows += rules.describe_options(own, container.entrypoint)
        if has_terminal:
            rows.append(("interactive", "its customer may open a terminal in it alone, with exec"))
        for mount in container.volumes:
            rows.append(("volume", f"{volumes.get(mount.volume_id, mount.volume_id)} at {mount.mountpoint}"))
        name = f" ({own.name})" if own and own.name else ""
        yield paint(Style.HEADING, printable(f"container {container.workload_id}{name}"))
        width = max(len(label) for label, _ in rows)
        yield from (f"{INDENT}{paint(Style.NAME, f'{label:{width}}')}  {printable(text)}" for label, text in rows)
