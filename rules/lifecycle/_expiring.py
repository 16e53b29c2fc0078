"""Conditions and effects of the table of states, for the expiry and its grace period (``docs/paying.md``).

The first lines of their docstrings are printed on the page ``docs/reference/states.md``.
"""

from collections.abc import Collection

from ..reservation._enums import Purpose, WorkloadKind
from ..reservation._quorum import quorum
from ..reservation._state import ANSWER_TIME, ReservationState, Transition, with_fields
from ..reservation._suspensions import list_expired_farmers, list_hosts
from . import _events as events
from ._ending import stop_farmers

# Times, each for the nodes of one farmer, in Unix time


def compute_stop_time(case: ReservationState, farmer: int) -> int:
    """Return until when the workloads run."""
    end = case.end_of(farmer)
    if not case.terms.requests:
        return end
    if farmer in quorum(case, Purpose.extend_paid).missing and quorum(case, Purpose.extend).reached:
        return end + ANSWER_TIME
    return end


def compute_deletion_time(case: ReservationState, farmer: int) -> int:
    """Return when the workloads are deleted."""
    if case.terms.find_suspension(farmer):
        return case.terms.kept_until[farmer]
    grace_begins = compute_stop_time(case, farmer) + case.terms.grace_delays.get(farmer, 0)
    return max(grace_begins + case.grace_of(farmer), case.terms.kept_until.get(farmer, 0))


def compute_data_deadline(case: ReservationState) -> int:
    """Return when the first containers or volumes are deleted. A gateway can end before them."""
    return min([compute_deletion_time(case, farmer) for farmer in _list_data_farmers(case)], default=0)


def ends_gateway_first(case: ReservationState) -> bool:
    """Return whether the part that has expired, or ends next, is only a gateway, so that no data is at stake."""
    hosts = _list_data_farmers(case)
    return bool(hosts) and all(tid not in case.terms.suspended and case.end_of(tid) > case.ends for tid in hosts)


def _list_data_farmers(case: ReservationState) -> list[int]:
    hosts = set(map(case.owner_of, list_hosts(case)))
    return [farmer for farmer in case.running_farmers() if farmer in hosts] or case.running_farmers()


# Conditions


def has_time_expired(case: ReservationState, _event: object, now: int) -> bool:
    """`expiration_reservation` or a farmer's extended end has come; 3 days later if an extension awaits the farmer."""
    return bool(_list_due_deletions(case, now) or _list_due_suspensions(case, now))


def is_extended(case: ReservationState, _event: object, now: int) -> bool:
    """An extension or a resumption has moved the end of suspended containers into the future."""
    return bool(_list_due_resumptions(case, now))


def is_kept_longer(case: ReservationState, _event: object, _now: int) -> bool:
    """An extension awaits a farmer, which postpones the end of a grace period."""
    return bool(case.terms.grace and _find_postponed_deletions(case))


def is_in_grace(case: ReservationState, _event: object, _now: int) -> bool:
    """A part of the reservation is in its grace period."""
    return bool(case.terms.suspended)


# Effects


def expire_workloads(case: ReservationState, _event: object, now: int) -> Transition:
    """Queue the deletion of the workloads at that farmer; until a grace period is over, only suspend the containers."""
    case = _count_grace_from_now(case, now)
    deleted = stop_farmers(case, _list_due_deletions(case, now), now)
    expired = _list_due_suspensions(deleted.case, now)
    if not expired:
        return deleted
    suspended = queue_containers(deleted.case.with_terms(suspended=(*deleted.case.terms.suspended, *expired)), expired)
    return with_fields(suspended, enqueue=deleted.enqueue + suspended.enqueue)


def resume_containers(case: ReservationState, _event: object, now: int) -> Transition:
    """Queue those containers to run again."""
    extended = _list_due_resumptions(case, now)
    others = tuple([farmer for farmer in case.terms.suspended if farmer not in extended])
    delays = {farmer: seconds for farmer, seconds in case.terms.grace_delays.items() if farmer not in extended}
    return queue_containers(case.with_terms(suspended=others, grace_delays=delays), extended)


def record_deletion_time(case: ReservationState, _event: object, _now: int) -> Transition:
    """Record that time, so that a decline cannot delete the data sooner."""
    return Transition(case.with_terms(kept_until={**case.terms.kept_until, **_find_postponed_deletions(case)}))


def postpone_deletion(case: ReservationState, event: events.ClockConfirmed, _now: int) -> Transition:
    """Postpone the end of the grace period by the time that deadlines skip."""
    delays = dict(case.terms.grace_delays)
    kept = dict(case.terms.kept_until)
    for farmer in case.terms.suspended:
        delays[farmer] = delays.get(farmer, 0) + event.gap
        kept[farmer] = compute_deletion_time(case, farmer) + event.gap
    return Transition(case.with_terms(grace_delays=delays, kept_until=kept))


def _count_grace_from_now(case: ReservationState, now: int) -> ReservationState:
    """Return a case in which the parts that are due to be suspended have their whole grace period ahead."""
    if not case.terms.grace:
        return case
    delays = {farmer: now - compute_stop_time(case, farmer) for farmer in _list_due_suspensions(case, now)}
    return case.with_terms(grace_delays={**case.terms.grace_delays, **delays})


def _find_postponed_deletions(case: ReservationState) -> dict[int, int]:
    """Return the times of deletion that depend on an unanswered request, by farmer."""
    awaited = [farmer for farmer in case.running_farmers() if compute_stop_time(case, farmer) > case.end_of(farmer)]
    times = {farmer: compute_deletion_time(case, farmer) for farmer in awaited}
    return {farmer: time for farmer, time in times.items() if time > case.terms.kept_until.get(farmer, 0)}


def _list_due_deletions(case: ReservationState, now: int) -> list[int]:
    return [farmer for farmer in case.running_farmers() if compute_deletion_time(case, farmer) <= now]


def _list_due_suspensions(case: ReservationState, now: int) -> list[int]:
    if not case.terms.grace:
        return []
    running = [farmer for farmer in case.running_farmers() if farmer not in case.terms.suspended]
    return [farmer for farmer in running if compute_stop_time(case, farmer) <= now]


def _list_due_resumptions(case: ReservationState, now: int) -> list[int]:
    return [farmer for farmer in list_expired_farmers(case) if case.end_of(farmer) > now]


def queue_containers(case: ReservationState, farmers: Collection[int]) -> Transition:
    """Return the step that queues the containers at some farmers, but for those whose last report fits already."""
    pending = []
    settled = []
    for placement, result in case.reports():
        if placement.kind != WorkloadKind.container or case.owner_of(placement.node_id) not in farmers:
            continue
        if case.is_pending(placement, result):
            pending.append(placement.row)
        else:
            settled.append(placement.row)
    progress = tuple([entry for entry in case.progress if (entry.node_id, entry.workload_id) not in settled])
    return Transition(with_fields(case, progress=progress), enqueue=tuple(pending), dequeue=tuple(settled))
