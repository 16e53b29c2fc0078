"""How an app and its services are doing, in one word with the reason. Every page takes these words from here."""

from typing import NamedTuple

from .. import rules
from ..errors import Conflict
from ..rules import SIGNING, Case, NextAction, Retried, WorkloadStatus
from ..words import span
from ._site import PageRequest
from ._words import in_a_line, number_of_part, part_name

WAITING, STARTING, RUNNING, CHANGING = "Waiting", "Starting", "Running", "Changing"
FAILED, SILENT, ENDED = "Failed", "Silent", "Ended"
DONE = "Done"
"""Only for a service: it is a job that ended well."""

_MARKS = {RUNNING: "ok", DONE: "ok", FAILED: "bad", SILENT: "bad", ENDED: "open"}
_WORST_FIRST = (FAILED, SILENT, CHANGING, STARTING)
_MAX_REASON = 200


class State(NamedTuple):
    """How an app or one of its parts is doing. The macro ``state`` of ``state.html`` shows it."""

    word: str
    reason: str = ""  # a clause in one line, without a full stop; empty if all is well

    @property
    def mark(self) -> str:
        """The symbol beside its word: ``ok``, ``bad``, ``wait`` or ``open``."""
        return _MARKS.get(self.word, "wait")


def app_state(visit: PageRequest, case: Case) -> State:
    """Return how an app is doing: as its worst part. One whose change failed is running, as the old version is."""
    if case.state in SIGNING:
        return State(WAITING, f"it waits for {rules.who_signs(case, visit.person)}")
    if case.state is not NextAction.deploy:
        return State(ENDED, _why_ended(visit, case))
    parts = [(each, service_state(visit, case, each)) for each in rules.statuses_of(case)]
    for word in _WORST_FIRST:
        for status, state in parts:
            if state.word == word:
                is_about_part = word != SILENT and state.reason
                return State(word, f"{part_name(case, status)}: {state.reason}") if is_about_part else state
    went_back = next((status for status, _ in parts if status.reverted), None)
    return State(RUNNING, f"{part_name(case, went_back)} went back to its earlier version" if went_back else "")


def service_state(visit: PageRequest, case: Case, status: WorkloadStatus) -> State:
    """Return how a service, or another part of an app, is doing on its machine."""
    node_id, number = status.node_id, number_of_part(status)
    said = in_a_line(status.message.strip().partition("\n")[0], _MAX_REASON).removesuffix(".")
    is_tried_again = (node_id, number) in case.terms.retries and case.state is NextAction.deploy
    if case.state in SIGNING:
        return State(WAITING)
    if case.is_ending(node_id, number) and not is_tried_again:
        return State(ENDED, "its machine has not removed it yet" * (status.status == "pending"))
    if status.status == "lost":
        return State(SILENT, f"the machine {visit.node(node_id)} was marked as lost")
    if status.status == "error" and not (case.terms.sites and not can_retry(visit, case, number)):  # or only a name
        return State(FAILED, said or "its machine gave no reason")
    if status.status == "deleted":
        return State(FAILED, "its machine has removed it")
    if silence := visit.silence(node_id):
        return State(SILENT, f"the machine {visit.node(node_id)} has not answered for {span(silence)}")
    if status.status == "pending":
        return State(CHANGING if status.revision > 1 and not is_tried_again else STARTING, said)
    return State(DONE if status.done else RUNNING, "it went back to its earlier version" * status.reverted)


def can_retry(visit: PageRequest, case: Case, workload_id: int) -> bool:
    """Return whether the customer can let a part be tried again. A gateway tries its names again by itself."""
    try:
        return rules.apply(case, Retried(workload_id, delete_data=True), visit.deadline_time).changed
    except Conflict:
        return False


def _why_ended(visit: PageRequest, case: Case) -> str:
    if case.state is NextAction.invalid and case.terms.lost and not case.terms.declined:
        return f"the machine {visit.node(next(iter(case.terms.lost)))} was marked as lost"
    if case.state is NextAction.invalid:
        return f"it {rules.why_invalid(case, visit.person) or 'was not signed or paid in time'}"
    return "its machines are removing it" if case.state is NextAction.delete else "it was deleted, or its time was over"
