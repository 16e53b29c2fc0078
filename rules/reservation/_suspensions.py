"""What suspensions, refusals and retiring nodes mean for a reservation (``docs/complaints.md``)."""

from collections.abc import Callable

from ...common.words import DAY, date
from ._enums import WorkloadKind
from ._state import ReservationState
from ._terms import Suspension

KEPT_WHILE_SUSPENDED = 7 * DAY
"""The seconds after which a suspended reservation is deleted."""


def list_hosts(case: ReservationState) -> set[str]:
    """Return the nodes that have more of a reservation than its networks."""
    return {placement.node_id for placement in case.placements if placement.kind != WorkloadKind.network}


def list_open_suspensions(case: ReservationState) -> list[Suspension]:
    """Return the suspensions that were not resumed, and have not led to a deletion yet."""
    terms = case.terms
    return [entry for entry in terms.suspensions if not entry.resumed and entry.farmer not in terms.stop_times]


def count_suspensions(case: ReservationState, farmer: int) -> int:
    """Return how often a farmer's part was suspended. Her signatures name this number, so that each counts once."""
    return len([suspension for suspension in case.terms.suspensions if suspension.farmer == farmer])


def is_wholly_suspended(case: ReservationState) -> bool:
    """Return whether a suspension, and no expiry, has stopped all containers and volumes that are left."""
    if not case.terms.suspensions:
        return False
    farmers = {case.owner_of(node_id) for node_id in list_hosts(case)} - case.terms.stop_times.keys()
    return bool(farmers) and all(case.terms.find_suspension(farmer) for farmer in farmers)


def list_expired_farmers(case: ReservationState) -> list[int]:
    """Return the farmers whose part is in its grace period, so that an extension starts it again."""
    return [farmer for farmer in case.terms.suspended if not case.terms.find_suspension(farmer)]


def find_running_end(case: ReservationState) -> int:
    """Return until when a reservation runs, or ran before it was suspended."""
    if not is_wholly_suspended(case):
        return case.ends
    return min(case.ends, *[suspension.since for suspension in list_open_suspensions(case)])


def sum_added_time(case: ReservationState, farmer: int, number: int) -> int:
    """Return the seconds that resumptions have added just before the time which an extension buys."""
    own = [suspension for suspension in case.terms.suspensions if suspension.farmer == farmer]
    return sum(suspension.added for suspension in own if suspension.next_extension == number)


def find_retirement(case: ReservationState, farmer: int) -> int:
    """Return when a farmer's part is suspended, as a node retires; 0 for never.

    A gateway that retires does not stop the containers at its farmer's other nodes.
    """
    if not case.terms.pauses:
        return 0
    nodes = case.nodes_of(farmer) - case.lost_nodes()
    needed = (nodes & list_hosts(case)) or nodes
    times = [pause.retires for node_id, pause in case.terms.pauses.items() if node_id in needed and pause.retires]
    return min(times, default=0)


def explain_barred_extension(case: ReservationState, farmer: int, until: int) -> str:
    """Return why a farmer's part must not be extended to ``until``; empty if it can be."""
    if case.terms.find_suspension(farmer):
        return "it is suspended"
    if farmer in map(case.owner_of, case.terms.refusing_nodes):
        return "its farmer refuses this customer"
    retirement = find_retirement(case, farmer)
    if 0 < retirement < until:
        return f"its node retires at {date(retirement)}"
    return ""


def name_suspender(suspension: Suspension, name_of: Callable[[int], str]) -> str:
    """Return who has suspended a part, and can resume it."""
    return "the operator" if suspension.by_operator else name_of(suspension.farmer)
