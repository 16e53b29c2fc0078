"""Shows the options of a reservation's containers to those who sign it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING

from ...errors import InputError, PermissionDenied, printable
from .._lazy import rules
from .._session import Session
from .._text import INDENT, Style, paint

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
        with suppress(InputError):  # texts that early versions stored have unchecked options
            for line in _lines(session, containers, text):
                session.show(line)


def current_text(session: Session, reply: ReservationWithStatus) -> str:
    """Return the signed text of the current revision, given a reply with the status; empty if it is hidden."""
    if reply.status.revision <= 1:
        return reply.reservation.json
    with suppress(PermissionDenied):
        return (
            session.manager.reservation_revisions(reservation_id=reply.reservation.id, current=True).revisions[0].json
        )
    return ""


def _lines(session: Session, containers: Iterable[Container], text: str) -> Iterator[str]:
    options = {entry.workload_id: entry for entry in rules.options_of(text)}
    volumes = {f"-{number}": entry.name for number, entry in options.items() if entry.name}
    for container in containers:
        has_terminal = container.interactive and rules.image_form(container.flist) == "docker"
        if not (options or has_terminal):
            continue
        own = options.get(container.workload_id)
        rows = [("image", container.flist.removeprefix("docker://"))]
        rows += _describe_options(session, container, own)
        if has_terminal:
            rows.append(("interactive", "its customer may open a terminal in it alone, with exec"))
        for mount in container.volumes:
            rows.append(("volume", f"{volumes.get(mount.volume_id, mount.volume_id)} at {mount.mountpoint}"))
        name = f" ({own.name})" if own and own.name else ""
        yield paint(Style.HEADING, printable(f"container {container.workload_id}{name}"))
        width = max(len(label) for label, _ in rows)
        yield from (f"{INDENT}{paint(Style.NAME, f'{label:{width}}')}  {printable(text)}" for label, text in rows)


def _describe_options(
    session: Session, container: Container, options: rules.WorkloadOptions | None
) -> Iterator[tuple[str, str]]:
    """Yield the options of a container. In a pool it reserves nothing: its cores are its weight while all are busy."""
    for label, text in rules.describe_options(options, container.entrypoint):
        if label != "reserves" or not _is_pooled(session, container):
            yield label, text
        elif container.capacity.cpu:  # otherwise the order states no cores
            yield "weight", text


def _is_pooled(session: Session, container: Container) -> bool:
    from ...drafts.placement._nodes import list_pools  # slow to load

    with suppress(PermissionDenied):  # a caller who is not logged in
        return bool(list_pools(session.manager, [container.node_id]))
    return False
