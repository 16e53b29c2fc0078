"""How an app and each of its workloads are doing, in one word. Commands, pages and notifications only word it.

The server decides both, and its replies carry them.
"""

from collections.abc import Collection, Sequence
from enum import StrEnum
from typing import NamedTuple

from ...models.documents import Data, Result
from ...models.replies import ReservationWithStatus, StatusWorkload
from ..reservation._enums import SIGNING, NextAction
from ..reservation._partial_ends import has_only_gateways_left
from ..reservation._reports import read_served_urls
from ..reservation._state import Placement, ReservationState
from ..reservation._suspensions import is_wholly_suspended
from ._backups import build_backup_status, is_failed_backup
from ._workloads import WorkloadStatus, is_stopped, refine_status, statuses_of


class RunState(StrEnum):
    """How an app or a workload is doing, in one word, such as running or failed. ``docs/logs.md`` explains each."""

    WAITING = "waiting"
    STARTING = "starting"
    CHANGING = "changing"
    RECOVERING = "recovering"
    LATE = "late"
    RUNNING = "running"  # also after a change that went back, and while only a public name fails
    DONE = "done"  # only of a job
    STOPPED = "stopped"
    EXPIRED = "expired"
    SUSPENDED = "suspended"
    FAILED = "failed"
    OFFLINE = "offline"
    LOST = "lost"
    PARTLY_ENDED = "partly ended"  # only of an app
    ENDED = "ended"


_WORST_FIRST = (
    RunState.FAILED,
    RunState.OFFLINE,
    RunState.LOST,
    RunState.LATE,
    RunState.RECOVERING,
    RunState.CHANGING,
    RunState.STARTING,
)
_OF_STATUS = {
    "waiting": RunState.WAITING,
    "pending": RunState.STARTING,
    "late": RunState.LATE,
    "error": RunState.FAILED,
    "deleted": RunState.ENDED,
    "lost": RunState.LOST,
}


class AppStates(NamedTuple):
    """The run state of an app, such as running or stopped, and the state and status of each of its workloads."""

    app: RunState
    statuses: Sequence[WorkloadStatus]  # as `statuses_of` returns them
    workloads: Sequence[RunState]  # the state for each of these


def decide_states(case: ReservationState, offline: Collection[str] = ()) -> AppStates:
    """Return how a reservation is doing, given its nodes that are offline."""
    statuses = statuses_of(case, offline)
    states = [
        _decide_state(case, placement, result, status, is_offline=status.node_id in offline)
        for (placement, result), status in zip(case.reports(), statuses, strict=True)
    ]
    return AppStates(_decide_app_state(case, statuses, states), statuses, states)


def _decide_state(
    case: ReservationState, placement: Placement, result: Result | None, status: WorkloadStatus, *, is_offline: bool
) -> RunState:
    if case.state in SIGNING:
        return RunState.WAITING
    is_retried = placement.row in case.terms.retries and case.state is NextAction.deploy
    if case.is_ending(*placement.row) and not is_retried:
        return RunState.ENDED
    state = _judge_report(status)
    if state is RunState.LOST:
        return state
    if case.is_suspended(status.node_id) and not is_offline:
        return RunState.SUSPENDED if case.terms.find_suspension(case.owner_of(status.node_id)) else RunState.EXPIRED
    if state is RunState.FAILED and case.terms.sites and read_served_urls(result) is not None:
        state = RunState.RUNNING  # only a name fails, which its gateway retries
    if state in (RunState.FAILED, RunState.ENDED):  # nobody has asked its node to remove it
        return RunState.FAILED
    if is_offline:
        return RunState.OFFLINE
    if state is RunState.STARTING and case.stamp_of(*placement.row).is_pending and not is_retried:
        return RunState.CHANGING
    return state


def _judge_report(workload: WorkloadStatus | StatusWorkload) -> RunState:
    """Return the state of a workload as far as the last report of its node tells it."""
    if workload.offline:
        return RunState.OFFLINE
    if workload.phase == "recovering":
        return RunState.RECOVERING
    if state := _OF_STATUS.get(refine_status(workload)):
        return state
    if workload.done:
        return RunState.DONE
    if workload.stopped:
        return RunState.EXPIRED if workload.suspended else RunState.STOPPED
    return RunState.RUNNING


def _decide_app_state(
    case: ReservationState, statuses: Sequence[WorkloadStatus], states: Sequence[RunState]
) -> RunState:
    if case.state in SIGNING:
        return RunState.WAITING
    if case.state is not NextAction.deploy or has_only_gateways_left(case):
        return RunState.ENDED
    if case.has_expired:
        return RunState.SUSPENDED if is_wholly_suspended(case) else RunState.EXPIRED
    if RunState.FAILED in states and case.backup_id:
        backup = build_backup_status(case, now=0)  # whether it is overdue does not matter here
        states = [state for status, state in zip(statuses, states, strict=True) if not is_failed_backup(status, backup)]
    return _rank(case.reservation.data_reservation, statuses, states, case.backup_id)


def _rank(
    data: Data, workloads: Sequence[WorkloadStatus | StatusWorkload], states: Collection[RunState], backup_id: str
) -> RunState:
    """Return the state of an app whose time is not over: the worst one of its workloads."""
    for state in _WORST_FIRST:
        if state in states:
            return state
    if any(workload.ended for workload in workloads):
        return RunState.PARTLY_ENDED
    return RunState.STOPPED if is_stopped(data, workloads, backup_id) else RunState.RUNNING


def read_state(workload: StatusWorkload) -> RunState:
    """Return the state of a workload."""
    return RunState(workload.state)


def read_app_state(reply: ReservationWithStatus) -> RunState:
    """Return the state of an app."""
    return RunState(reply.status.state)
