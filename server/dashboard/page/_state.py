"""Words the state of an app and of its services for the pages: one word, and a reason."""

from typing import NamedTuple

from .... import rules
from ....client.status._ends import ExpiryStage, decide_end
from ....common.words import date, span
from ....errors import Conflict
from ....rules import NextAction, ReservationState, Retried, WorkloadStatus
from ....rules.reservation._partial_ends import has_only_gateways_left
from ....rules.reservation._suspensions import is_wholly_suspended
from ....rules.status._phases import describe_lateness
from ....rules.status._states import AppStates, RunState
from ._labels import one_line, part_name
from ._site import PageRequest

_MARKS = {
    RunState.RUNNING: "ok",
    RunState.DONE: "ok",
    RunState.FAILED: "bad",
    RunState.OFFLINE: "bad",
    RunState.LOST: "bad",
    RunState.EXPIRED: "bad",
    RunState.SUSPENDED: "bad",
    RunState.STOPPED: "open",
    RunState.PARTLY_ENDED: "open",
    RunState.ENDED: "open",
}
OF_NODE = (RunState.OFFLINE, RunState.LOST)
"""The states whose reason is about a node, and not about a workload."""
_MAX_REASON_LENGTH = 200


class StateBadge(NamedTuple):
    """The dashboard's badge for the state of an app or a workload, with a reason. ``state.html`` renders it."""

    kind: RunState
    reason: str = ""  # a clause in one line, without a full stop; empty if all is well

    @property
    def word(self) -> str:
        """Its name on a page, as ``Running``."""
        return self.kind.capitalize()

    @property
    def mark(self) -> str:
        """The symbol beside its word: ``ok``, ``bad``, ``wait`` or ``open``."""
        return _MARKS.get(self.kind, "wait")


def app_state(page: PageRequest, case: ReservationState) -> StateBadge:
    """Return the state of an app."""
    states = page.states(case)
    return StateBadge(states.app, _explain_app(page, case, states))


def _explain_app(page: PageRequest, case: ReservationState, states: AppStates) -> str:
    match states.app:
        case RunState.WAITING:
            return f"it waits for {rules.who_signs(case, page.person)}"
        case RunState.ENDED:
            return _why_ended(page, case)
        case RunState.EXPIRED | RunState.SUSPENDED:
            return f"its data is erased in {page.left(decide_end(case).deleted)}"
        case RunState.STOPPED | RunState.PARTLY_ENDED:
            return ""
        case RunState.RUNNING:
            went_back = next((status for status in states.statuses if status.reverted), None)
            return f"{part_name(case, went_back)} went back to its earlier revision" if went_back else ""
    causes = [status for status, state in zip(states.statuses, states.workloads, strict=True) if state is states.app]
    cause = min(causes, key=lambda status: status.workload_id == case.backup_id)
    reason = service_state(page, cause, states.app).reason
    return f"{part_name(case, cause)}: {reason}" if reason and states.app not in OF_NODE else reason


def service_state(page: PageRequest, status: WorkloadStatus, state: RunState) -> StateBadge:
    """Add its reason to the state of a workload."""
    message = one_line(status.message.strip().partition("\n")[0], _MAX_REASON_LENGTH).removesuffix(".")
    reason = ""
    match state:
        case RunState.ENDED if status.status == "pending":
            reason = "its node has not removed it yet"
        case RunState.LOST:
            reason = f"the node {page.node(status.node_id)} was marked as lost"
        case RunState.OFFLINE:
            silence = span(page.offline_for(status.node_id))
            reason = f"the node {page.node(status.node_id)} has not answered for {silence}"
        case RunState.FAILED if status.status == "deleted":
            reason = "its node has removed it"
        case RunState.FAILED:
            reason = message or "its node gave no reason"
        case RunState.LATE:
            reason = describe_lateness(message)
        case RunState.RECOVERING:
            reason = "it runs again, and has to stay up for a few minutes"
        case RunState.STARTING | RunState.CHANGING:
            reason = message
        case RunState.RUNNING | RunState.DONE | RunState.STOPPED if status.reverted:
            reason = "it went back to its earlier revision"
    return StateBadge(state, reason)


class EndLabel(NamedTuple):
    """The label for the end of an app in the dashboard's lists: a verb and a time."""

    verb: str
    time: int


def app_ending(page: PageRequest, case: ReservationState) -> EndLabel | None:
    """Return when a deployed app ends, or loses its data if it no longer runs; None if pages leave that out."""
    if case.state is not NextAction.deploy:
        return None
    end = decide_end(case)
    if end.kind in (ExpiryStage.SUSPENDED, ExpiryStage.EXPIRED):
        return EndLabel("to be erased", end.deleted)
    if end.kind is ExpiryStage.PART_EXPIRED:
        return EndLabel("a part to be erased", end.deleted)
    when = min(end.paid_until, end.stops)
    return EndLabel("ends", when) if when < end.paid_until or page.shows_end(case) else None


def describe_end(page: PageRequest, case: ReservationState) -> str:
    """Return when a deployed app ends, or when it loses its data if it has expired."""
    end = decide_end(case)
    if end.kind is ExpiryStage.SUSPENDED:
        return f"it is suspended, and its data is erased {date(end.deleted)}"
    if end.kind is ExpiryStage.GATEWAY:
        return f"its gateway is paid until {date(end.paid_until)}, and the rest for longer"
    if end.kind is ExpiryStage.AHEAD:
        when = min(end.paid_until, end.stops) if end.paid_until > page.deadline_time else end.stops
        return f"it ends {date(when)}, in {page.left(when)}"
    what = "it" if end.kind is ExpiryStage.EXPIRED else "a part"
    return f"{what} expired {date(end.paid_until)}, and its data is erased {date(end.deleted)}"


def describe_grace(case: ReservationState) -> str:
    """Return what happens at the end of an app, as a clause."""
    if grace := min(map(case.grace_of, case.running_farmers()), default=0):
        return f"it stops, and keeps its data for {span(grace)}"
    return "its data is erased"


def can_retry(page: PageRequest, case: ReservationState, workload_id: int) -> bool:
    """Return whether the customer can retry a workload. A gateway retries its names by itself."""
    try:
        return rules.apply(case, Retried(workload_id, delete_data=True), page.deadline_time).changed
    except Conflict:
        return False


def can_extend(case: ReservationState) -> bool:
    """Return whether a reservation is deployed, and at least one farmer could confirm an extension."""
    farmers = case.running_farmers() if case.state is NextAction.deploy and not is_wholly_suspended(case) else ()
    return any(rules.can_extend(case, farmer, case.end_of(farmer) + 1) for farmer in farmers)


def _why_ended(page: PageRequest, case: ReservationState) -> str:
    if has_only_gateways_left(case):
        return "only its gateway is left"
    if case.state is NextAction.invalid and case.terms.lost_nodes and not case.terms.declined:
        return f"the node {page.node(next(iter(case.terms.lost_nodes)))} was marked as lost"
    if case.state is NextAction.invalid:
        return f"it {rules.why_invalid(case, page.person) or 'was not signed or paid in time'}"
    return "its nodes are removing it" if case.state is NextAction.delete else "it was deleted, or its time was over"
