"""Sums up the status of a reservation in one line."""

from collections import Counter
from collections.abc import Callable, Sequence

from ...common.words import count, time_left
from ..lifecycle._backing_up import is_backup_overdue
from ..lifecycle._expiring import ends_gateway_first
from ..lifecycle._renewing import is_renewal_planned
from ..lifecycle._states import next_deadline, next_loss, next_stop
from ..lifecycle._tasks import describe_signers, ends_soon, who_signs, why_invalid
from ..reservation._enums import SIGNING, NextAction, Purpose
from ..reservation._reports import full_volumes
from ..reservation._state import ReservationState
from ..reservation._suspensions import is_wholly_suspended, list_expired_farmers
from ._workloads import WorkloadStatus, is_stopped, refine_status

_CHANGING = (Purpose.change, Purpose.change_paid)


def summary_of(
    case: ReservationState,
    statuses: Sequence[WorkloadStatus],
    now: int,
    name_of: Callable[[int], str],
    *,
    offline: int = 0,
) -> tuple[str, str]:
    """Summarise the status of a reservation in a few words, and again without what the state of an app tells.

    ``name_of`` returns the name of a threebot. ``offline`` is the number of its nodes that are offline.
    """
    state = case.state
    if state in SIGNING:
        text = f"waits for {who_signs(case, name_of)}, {time_left(next_deadline(case) - now)} left"
        return text, text
    if state is NextAction.invalid:
        text = why_invalid(case, name_of) or "was not deployed in time"
        return text, text
    counted = Counter(refine_status(workload) for workload in statuses if not workload.offline)
    goal = "ok" if state is NextAction.deploy else "deleted"
    counts = [f"{number} {status}" for status, number in sorted(counted.items()) if status != goal]
    reverted = [workload for workload in statuses if workload.reverted]
    if reverted:
        counts.append(f"{len(reverted)} reverted")
    stopped = [workload for workload in statuses if workload.stopped and not workload.done]
    stopped = [workload for workload in stopped if workload.workload_id != case.backup_id]
    stops = [f"{len(stopped)} stopped"] if stopped else []
    others = []
    if case.proposal:
        others.append(f"revision {case.proposal.number} waits for {describe_signers(case, name_of, _CHANGING)}")
    if offline:
        noun = "nodes" if offline > 1 else "node"
        others.append(f"{offline} {noun} offline")
    if full := full_volumes(case):
        others.append(f"{count(len(full), 'volume')} nearly full")
    others += _summarise_backups(case, now)
    end = _summarise_end(case, now)
    summary = [f"{counted[goal]} of {len(statuses)} {goal}", *counts, *stops, *others, *end]
    if stops and is_stopped(case.reservation.data_reservation, statuses, case.backup_id):
        stops = []
    if case.terms.suspended and is_wholly_suspended(case):
        end = [f"is deleted in {time_left(next_deadline(case) - now)}"]
    return ", ".join(summary), ", ".join([*counts, *stops, *others, *end])


def _summarise_end(case: ReservationState, now: int) -> list[str]:
    """Return when a reservation ends or is deleted, if that is soon."""
    if list_expired_farmers(case) and not is_wholly_suspended(case):
        verb = "is deleted" if case.has_expired else "a part is deleted"
        return [f"{verb} in {time_left(next_loss(case) - now)} unless extended"]
    if case.terms.suspended:
        verb = "is suspended" if is_wholly_suspended(case) else "a part is suspended"
        return [f"{verb}, and deleted in {time_left(next_deadline(case) - now)}"]
    ending = ends_soon(case.reservation.customer_tid, case.reservation.epoch, next_stop(case))
    if case.state is NextAction.deploy and ending.begins <= now and not is_renewal_planned(case):
        end = min(case.ends, ending.until) if case.ends > now else ending.until  # it runs on while a payment is awaited
        return [f"{'its gateway ends' if ends_gateway_first(case) else 'ends'} in {time_left(end - now)}"]
    return []


def _summarise_backups(case: ReservationState, now: int) -> list[str]:
    """Return what is wrong with the backups of a reservation."""
    if case.terms.backups is None or case.state is not NextAction.deploy:
        return []
    if is_backup_overdue(case, now):
        return ["backup overdue"]
    return ["backup failed"] if case.terms.backups.failure else []
