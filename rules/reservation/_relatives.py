"""How backups tie a customer's reservations together: an app has a store, and can have a successor."""

from typing import NamedTuple

from ._enums import NextAction
from ._state import ReservationState

STORE_LOGINS = "BACKUP_REPOSITORIES"
"""The variable with the logins of a store's repositories. It tells a store from other apps."""

_STORE_SCHEME = "rest:https://"


class RelatedReservations(NamedTuple):
    """The deployed reservations that backups tie to a given one: its backup store, the apps in it, its successor."""

    store: ReservationState | None = None  # where an app sends its backups
    apps: tuple[ReservationState, ...] = ()  # whose backups a store keeps
    successor_id: int = 0  # the reservation that has replaced an app


def is_store(case: ReservationState) -> bool:
    """Return whether a reservation keeps the backups of others, at its public name."""
    containers = case.reservation.data_reservation.containers
    return bool(case.terms.sites and containers and STORE_LOGINS in containers[0].environment)


def get_store_host(case: ReservationState) -> str:
    """Return the host name to which an app sends its backups; empty if they cannot be at a store."""
    options = case.backup_options
    if options is None or options.backup is None or not options.backup.to.startswith(_STORE_SCHEME):
        return ""
    return options.backup.to.removeprefix(_STORE_SCHEME).partition("/")[0]


def may_be_replaced(case: ReservationState) -> bool:
    """Return whether an app is as a move or a restore leaves it behind: it has had backups, and is stopped."""
    if case.terms.backups is None or case.state is not NextAction.deploy:
        return False
    idle_ids = {options.workload_id for options in case.options if options.stopped or options.backup}
    return all(container.workload_id in idle_ids for container in case.reservation.data_reservation.containers)


def has_its_data(case: ReservationState) -> bool:
    """Return whether an app waits neither for a restore nor for the end of a move."""
    options = case.backup_options
    if options is None or options.restore is None:
        return True
    if case.is_preloading or case.terms.backups is None:
        return False
    return case.terms.backups.restored >= options.restore.number
