"""Finds users, farms, nodes and workloads by what people type: a name or an id."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from shlex import quote

from ...client.status._labels import AppLabel
from ...errors import InputError, NotFound, WorkloadManagerError, printable
from ...models.documents import FarmEntry, UserEntry
from ...models.manager import Manager
from ...rules import format_gwid, parse_gwid
from ...schema import near_miss

_MAX_DIGITS = 10


def user_of(manager: Manager, text: str) -> int:
    """Return the threebot id of a user."""
    users = manager.phonebook
    return _find_id(text, "user", users.get, users.find, users.list, is_local=_is_local(manager))


def farm_of(manager: Manager, text: str) -> int:
    """Return the id of a farm."""
    farms = manager.directory
    return _find_id(text, "farm", farms.get_farm, farms.find_farm, farms.list_farms, is_local=_is_local(manager))


def node_of(manager: Manager, text: str) -> str:
    """Return the id of a node, given its name, its id, or a unique prefix of the id."""
    return manager.nodes_resolve(name=text).node_id


def gwid_of(manager: Manager, text: str) -> str:
    """Return the global workload id, as ``7-2``, for ``7/db`` or ``7/2``. Other strings are returned unchanged."""
    reservation, slash, name = text.strip().partition("/")
    if not slash:
        return text
    if not (_is_number(reservation) and name):
        raise InputError(f'"{printable(text)}" is not a workload; examples: 7-2, 7/db')
    if _is_number(name):
        return format_gwid(int(reservation), int(name))
    label, named = _read_names(manager, int(reservation))
    if name.lower() not in named:
        advice = near_miss(name, named) or (f"; it has {', '.join(named)}" if named else "")
        raise NotFound(f'{label} has no workload "{printable(name)}"{advice}', next_step=label.status_command)
    return format_gwid(int(reservation), named[name.lower()])


def _read_names(manager: Manager, reservation_id: int) -> tuple[AppLabel, dict[str, int]]:
    """Return the label of a reservation, and the ids of its current workloads by their lowercase names."""
    reply = manager.reservation_get(reservation_id=reservation_id, status=True)
    workloads = reply.status.workloads
    ids = [(parse_gwid(each.workload_id).workload_id, each.name.lower()) for each in workloads if each.name]
    named = {name: number for number, name in sorted(ids)}  # the newest wins over a namesake that is being deleted
    return AppLabel.of(reply), named


def _is_number(text: str) -> bool:
    return text.isascii() and text.isdecimal() and len(text) <= _MAX_DIGITS


def _is_local(manager: Manager) -> bool:
    """Return whether a manager has a local store. Check the class: a client treats any attribute as a call."""
    return hasattr(type(manager), "store")


def _find_id(
    text: str,
    kind: str,
    get: Callable[[int], UserEntry | FarmEntry],
    find: Callable[[str], UserEntry | FarmEntry],
    every: Callable[[], Iterable[UserEntry | FarmEntry]],
    *,
    is_local: bool,
) -> int:
    """Return the id of an entry. A number is tried as an id first, since old names can be numbers, too.

    Only with a local store does the error suggest adding the entry. On a server, people add themselves and their farms.
    """
    is_number = _is_number(text)
    if is_number:
        with suppress(NotFound):
            return get(int(text)).id
    try:
        return find(text).id
    except NotFound as error:
        names = list[str]()
        with suppress(WorkloadManagerError):  # a server may hide the names from strangers
            names += [] if is_number else [entry.name for entry in every()]
        similar = near_miss(text, names)
        farmer = " --farmer NAME" if kind == "farm" else ""
        is_new = is_local and text[:1].isalpha() and not similar
        next_step = f"{kind} add {quote(text)}{farmer}" if is_new else f"{kind} list"
        raise NotFound(f'there is no {kind} "{printable(text)}"{similar}', next_step=next_step) from error
