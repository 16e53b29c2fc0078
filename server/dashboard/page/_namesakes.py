"""Tells an app from the one that shares its name, during and after a move or a restore."""

from collections.abc import Iterable

from ....rules import LIVE, NextAction, ReservationState
from ._site import PageRequest


def find_namesakes(page: PageRequest, case: ReservationState) -> list[ReservationState]:
    """Return the customer's other apps with the same name that are live, or were ordered later."""
    own = case.reservation
    if not case.terms.name:
        return []
    named = page.calls.reservation_list(customer_tid=own.customer_tid, name=case.terms.name).reservations
    others = [other for other in named if other.id != own.id]
    return page.cases(other.id for other in others if other.next_action in LIVE or other.id > own.id)


def describe_twin(case: ReservationState, others: Iterable[ReservationState]) -> str:
    """Return which of the live apps with its name an app is; empty if ``others`` has no second one."""
    number = case.reservation.id
    if case.state not in LIVE:
        return ""
    if case.is_preloading:
        return f"Reservation {number} is the target of a move that has not ended"
    named = {other.reservation.id: other for other in others if other.terms.name == case.terms.name}
    live = [other_id for other_id, other in named.items() if other.state in LIVE and other_id != number]
    if not (case.terms.name and live):
        return ""
    latest = max(live)
    if latest < number:
        return f"Reservation {number} replaces reservation {latest}"
    if named[latest].is_preloading or named[latest].state < NextAction.deploy:
        return f"Reservation {number} is moving to reservation {latest}"
    return f"Reservation {number} was replaced by reservation {latest}"
