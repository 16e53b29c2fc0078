"""Shows the options of a reservation's containers to those who sign it."""

from collections.abc import Iterable, Iterator
from contextlib import suppress

from ..errors import InputError, printable
from ._lazy import rules
from ._session import Session
from ._text import INDENT, Look, Record, paint


def say_options(session: Session, reservation: Record, remarks: Iterable[str] = ()) -> None:
    """Print each container of a reservation with options, and then some remarks."""
    if not session.as_json:
        with suppress(InputError):  # earlier servers stored any text under the name options
            for line in _lines(reservation):
                session.show(line)
    for remark in remarks:
        session.note(remark, Look.WARNING)


def _lines(reservation: Record) -> Iterator[str]:
    options = {each.workload_id: each for each in rules.options_of(reservation.json)}
    volumes = {f"-{number}": each.name for number, each in options.items() if each.name}
    for container in reservation.data_reservation.containers if options else ():
        own = options.get(container.workload_id)
        rows = [("image", container.flist.removeprefix("docker://"))]
        rows += rules.describe_options(own, container.entrypoint)
        for mount in container.volumes:
            rows.append(("volume", f"{volumes.get(mount.volume_id, mount.volume_id)} at {mount.mountpoint}"))
        name = f" ({own.name})" if own and own.name else ""
        yield paint(Look.HEADING, printable(f"container {container.workload_id}{name}"))
        width = max(len(label) for label, _ in rows)
        yield from (f"{INDENT}{paint(Look.NAME, f'{label:{width}}')}  {printable(text)}" for label, text in rows)
