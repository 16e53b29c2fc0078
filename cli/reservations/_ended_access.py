"""Cleans up the ``wg-quick`` files of ended reservations.

Files that `up` or `register` wrote have a marker, and are removed. For others it only prints the command: the key of a
file from `reservation new` is also in an order file, which can be registered again.
"""

from __future__ import annotations

import re
import socket
from contextlib import suppress
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING

from ...errors import WorkloadManagerError
from .._lazy import rules
from .._session import Session
from ._access import access_files

if TYPE_CHECKING:
    from ...models.documents import Reservation

_MARK = re.compile(r"(?m)^# workloadmanager removes this file after reservation ([0-9]+) of Unix time ([0-9]+)\.$")


def marked(configuration: str, reservation: Reservation) -> str:
    """Return a configuration with a marker that names its reservation."""
    mark = f"# workloadmanager removes this file after reservation {reservation.id} of Unix time {reservation.epoch}."
    return f"{configuration}\n{mark}\n"


def remove_ended_access(session: Session, shown: Reservation | None = None) -> None:
    """Remove marked files that no reservation needs. For the ``shown`` reservation, also name its unmarked files."""
    for path, text, public_key in access_files(session):
        with suppress(WorkloadManagerError, OSError):  # as for a reservation of another grid: the file stays
            mark = _MARK.search(text)
            made_for = session.manager.reservation_get(reservation_id=int(mark[1])) if mark else None
            if mark and made_for and made_for.epoch == int(mark[2]) and _is_over_with(session, made_for, public_key):
                _remove(session, path)
            elif shown is not None and _is_over_with(session, shown, public_key):
                steps = f"{_disconnect(path)}rm {quote(str(path))}"
                session.note(f"Unless you register the same file again, its WireGuard file is of no more use: {steps}")


def _remove(session: Session, path: Path) -> None:
    if steps := _disconnect(path):  # which needs the file
        session.note(f"The network of {path} is gone. Disconnect from it: {steps.removesuffix('; ')}")
    else:
        path.unlink()
        session.note(f"Removed {path}, as its network is gone.")


def _disconnect(path: Path) -> str:
    """Return the command that takes a file's interface down, with a trailing semicolon; empty if it is not up."""
    is_up = any(name == path.stem for _, name in socket.if_nameindex())
    return f"sudo wg-quick down {quote(str(path))}; " if is_up else ""


def _is_over_with(session: Session, reservation: Reservation, public_key: str) -> bool:
    """Return whether a reservation with a peer is over, and no other one of its customer has that peer."""
    if reservation.next_action in rules.OPEN or not _has_peer(reservation, public_key):
        return False
    others = session.manager.reservation_list(customer_tid=reservation.customer_tid, state=list(rules.OPEN))
    return not any(_has_peer(reservation, public_key) for reservation in others.reservations)


def _has_peer(reservation: Reservation, public_key: str) -> bool:
    return any(guest.public_key == public_key for guest in rules.client_peers(reservation.data_reservation))
