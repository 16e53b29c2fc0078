"""Finds an app, also one that is over. It can be called ``7``, or ``7-2`` like a workload; ``+7`` is always an id."""

import re
from dataclasses import dataclass

from ...errors import Conflict, InputError, NotFound, PermissionDenied, printable
from ...models.manager import Manager
from ...models.replies import ReservationWithStatus
from .._identity import rank_namesake


@dataclass(frozen=True)
class AppName:
    """Marks a string, such as a folder's name, as the name of an app, so that it is never read as an id."""

    name: str


AppKey = int | AppName
"""The id of an app, or its name."""


def identify_app(manager: Manager, tid: int, app: str | AppKey) -> AppKey:
    """Return what a customer means by a typed text. Raise `Conflict` if it fits two apps."""
    if not isinstance(app, str):
        return app
    text = app.strip().lower()
    if text.removeprefix("+").isdecimal() and not find_numeric_name(manager, tid, text):
        return int(text)
    return AppName(text)


def find_numeric_name(manager: Manager, tid: int, text: str) -> int | None:
    """Return the id of a customer's app with a name such as ``7`` or ``7-2``, if she has one.

    One that is over counts, too. Otherwise a second ``down -v 7`` would delete another app.

    Raises:
        Conflict: as an id, the text means another reservation.
    """
    number = re.fullmatch("([0-9]+)(?:-[0-9]+)?", text)
    if number is None:
        return None
    try:
        named_id = _find_id(manager, tid, text)
    except InputError, PermissionDenied:  # the server knows no names, or shows none without a login
        return None
    if named_id and str(named_id) != text and _can_read(manager, int(number[1])):
        ways = f"write +{text} for the one with that id, or +{named_id} for the one with that name"
        raise Conflict(f"{text} is an id, and also the name of reservation {named_id}; {ways}")
    return named_id


def find_app(manager: Manager, tid: int, name: str | AppKey) -> ReservationWithStatus:
    """Return a customer's reservation by its id or its name, also if it is over."""
    app = identify_app(manager, tid, name)
    if isinstance(app, AppName):
        named_id = _find_id(manager, tid, app.name)
        if named_id is None:
            raise NotFound(f'you have no app "{printable(app.name)}"', next_step="reservation list")
        app = named_id
    reply = manager.reservation_get(reservation_id=app, status=True, current=True)
    if reply.reservation.customer_tid != tid:
        raise PermissionDenied(f"reservation {app} belongs to another customer")
    return reply


def _find_id(manager: Manager, tid: int, name: str) -> int | None:
    listed = manager.reservation_list(customer_tid=tid, name=name, status=True)
    named = [entry for entry in zip(listed.reservations, listed.statuses, strict=True) if entry[0].customer_signature]
    if not (name and named):
        return None
    reservation, _ = max(named, key=lambda entry: rank_namesake(*entry))
    return reservation.id


def _can_read(manager: Manager, reservation_id: int) -> bool:
    try:
        manager.reservation_get(reservation_id=reservation_id)
    except InputError, NotFound, PermissionDenied:
        return False
    return True
