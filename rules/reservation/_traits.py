"""The traits by which a list finds the few reservations that a command has to know of, among a customer's many."""

from ._relatives import STORE_LOGINS
from ._reports import reverted
from ._state import ReservationState

TRAITS = ("no_name", "ports_or_networks", "backup_store")


def has_trait(case: ReservationState, trait: str, *, is_party: bool) -> bool:
    """Return whether a reservation has one of the `TRAITS`. Options and variables count only for its parties."""
    if trait == "no_name":
        return not case.terms.name
    if not is_party:
        return False
    if trait == "backup_store":
        return any(STORE_LOGINS in container.environment for container in case.reservation.data_reservation.containers)
    has_now = any(options.ports or options.shared_networks for options in case.options)
    return has_now or bool(reverted(case))  # a reverted service runs with those of an earlier revision
