"""Shows the options of a reservation's containers to those who sign it."""

from collections.abc import Iterable, Iterator
from contextlib import suppress

from ...errors import InputError, PermissionDenied, printable
from .._lazy import rules
from .._session import Session
from .._text import INDENT, NOT_SET, Record, Style, paint


def say_options(session: Session, reservation: Record, remarks: Iterable[str] = ()) -> None:
    """Print each container of a reservation with options, and then some remarks."""
    say_containers(session, reservation.data_reservation.containers, reservation.json)
    for remark in remarks:
        session.note(remark, Style.WARNING)


def say_containers(session: Session, containers: Iterable[Record], text: str) -> None:
    """Print containers with the options that a signed text gives them."""
    if not session.as_json:
        with suppress(InputError):  # older servers did not validate the field options
            for line in _lines(containers, text):
                session.show(line)


def current_text(session: Session, reply: Record) -> str:
    """Return the signed text of the current revision, given a reply with the status; empty if it is hidden."""
    if not 1 < reply.status.revision < NOT_SET:
        return str(reply.reservation.json)
    with suppress(PermissionDenied):
        return str(
            session.manager.reservation_revisions(reservation_id=reply.reservation.id, current=True).revisions[0].json
        )
    return ""


def _lines(containers: Iterable[Record], text: str) -> Iterator[str]:
    options = {each.workload_id: each for each in rules.options_of(text)}
    volumes = {f"-{number}": each.name for number, each in options.items() if each.name}
    for container in containers:
        has_terminal = container.interactive and rules.image_form(container.flist) == "docker"
        if not (options or has_terminal):
            continue
        own = options.get(container.workload_id)
        rows = [("image", container.flist.removeprefix("docker://"))]
        rows += rules.describe_options(own, container.entrypoint)
        if has_terminal:
            rows.append(("interactive", "its customer may open a terminal in it alone, with workload exec"))
        for mount in container.volumes:
            rows.append(("volume", f"{volumes.get(mount.volume_id, mount.volume_id)} at {mount.mountpoint}"))
        name = f" ({own.name})" if own and own.name else ""
        yield paint(Style.HEADING, printable(f"container {container.workload_id}{name}"))
        width = max(len(label) for label, _ in rows)
        yield from (f"{INDENT}{paint(Style.NAME, f'{label:{width}}')}  {printable(text)}" for label, text in rows)
