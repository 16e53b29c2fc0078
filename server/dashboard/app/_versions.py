"""The card "Versions" of an app, its pending revision, and the workloads that were reverted."""

from collections.abc import Mapping, Sequence

from .... import rules
from ....apps import find_earlier_images
from ....drafts.building._names import read_fingerprint
from ....engine import sees_secrets
from ....models.replies import Revision
from ....rules import SIGNING, NextAction, PaymentState, PendingRevision, Purpose, ReservationState
from ....rules.money._due import is_private
from ....rules.status._states import RunState
from ..change._diff import in_short, losses_of
from ..change._review import text_of
from ..page._draft_manager import calls_of
from ..page._labels import as_typed
from ..page._money import payments_in, sum_of
from ..page._parts import WorkloadRow
from ..page._site import PageData, PageRequest, sign_path
from ..page._state import OF_NODE
from ._rollbacks import find_rollbacks

_OUTCOMES = {"waiting": "waits", "starting": "is starting", "unfinished": "did not finish", "reverted": "failed"}
"""The outcomes that pages word differently."""
_BAD = ("declined", "reverted", "failed")


def revision_data(
    page: PageRequest, case: ReservationState, ahead: ReservationState, items: Sequence[WorkloadRow]
) -> PageData:
    """Return the pending revision, and all revisions, newest first. Only parties see what they change.

    ``ahead`` is the result of `once_accepted`.
    """
    is_party = sees_secrets(page.caller, case)
    revisions = []
    if is_party and case.state not in SIGNING and case.state is not NextAction.invalid:
        revisions = page.calls.reservation_revisions(reservation_id=case.reservation.id).revisions
    is_running = case.state is NextAction.deploy
    proposal = case.proposal if is_running else None
    reverted = [item for item in items if item.status.reverted]
    counted = [
        revision
        for revision in revisions
        if revision.number < case.revision and (revision.since or revision.number == 1)
    ]
    good = max((revision.number for revision in counted if revision.outcome == "ok"), default=0)
    runs = good if any(item.status.revision == case.revision for item in reverted) else case.revision
    is_offline = any(item.state.kind in OF_NODE for item in items)
    is_stopped = rules.is_stopped(case.reservation.data_reservation, [item.status for item in items], case.backup_id)
    if is_offline or is_stopped or not is_running:
        runs = 0
    images = find_earlier_images(calls_of(page), revisions, [item.status for item in items])
    rollbacks = find_rollbacks(calls_of(page), case.reservation.id, revisions)
    return {
        "waiting": proposal and _waiting(page, case, ahead, proposal, is_party=is_party),
        "versions": [_listed(page, case, revision, runs, rollbacks) for revision in reversed(revisions)],
        "reverted": reverted if is_running else [],
        "earlier_images": {gwid: as_typed(image) for gwid, image in images.items()},
        "builds": {item.id: _find_deploy_time(revisions, item) for item in items if revisions and _is_built(item)},
        "has_earlier": bool(counted),
        "last_good": good,
    }


def _is_built(item: WorkloadRow) -> bool:
    return item.ref.is_service and bool(read_fingerprint(item.ref.container.flist))


def _find_deploy_time(revisions: Sequence[Revision], service: WorkloadRow) -> int:
    """Return when a service got its present image."""
    for revision in reversed(revisions):
        steps = [step for step in revision.plan if step.workload_id == service.number]
        if revision.since and any(step.action == "add" or "flist" in step.fields for step in steps):
            return revision.since
    return revisions[0].epoch


def _waiting(
    page: PageRequest, case: ReservationState, ahead: ReservationState, proposal: PendingRevision, *, is_party: bool
) -> PageData:
    """Return what a revision waits for, what it does, and what it costs."""
    payments = payments_in(page, ahead, 0, revision=proposal.number)
    tid = page.caller.tid
    if is_private(case):
        cost = ""
    elif price := sum_of(payments):
        cost = f"The added capacity costs {price}."
    elif any(each.state is not PaymentState.free for each in payments):
        cost = "The added capacity costs what is agreed with its farmer."
    else:
        cost = "The added capacity is free." if payments else "It costs nothing more."
    may_decline = case.growth and tid in rules.quorum(case, Purpose.change_paid).missing
    return {
        "number": proposal.number,
        "waits_for": rules.who_signs(case.with_terms(requests=()), page.person),
        "cost": cost,
        "plan": [in_short(each.kind, str(each), each.fields) for each in rules.plan_of(case, proposal) if is_party],
        "losses": losses_of(case, proposal, text_of(page, case, proposal.number)) if is_party else [],
        "decline": sign_path(case.reservation.id, Purpose.decline, tid, proposal.number) if may_decline else "",
    }


def _listed(
    page: PageRequest, case: ReservationState, revision: Revision, runs: int, rollbacks: Mapping[int, int]
) -> PageData:
    """Return a revision for the list. ``runs`` is the number of the one that runs."""
    outcome = revision.outcome
    if outcome == "failed" and revision.number == runs and page.states(case).app is RunState.RECOVERING:
        outcome = "is recovering"
    word = ("runs" if revision.number == runs else "") if outcome == "ok" else _OUTCOMES.get(outcome, outcome)
    if outcome == "waiting" and case.state > NextAction.deploy:
        word = "never counted"
    lines = [in_short(step.kind, step.text, step.fields) for step in revision.plan]
    first = "the first deploy" if is_private(case) else "the order"
    lines = lines or [first if revision.number == 1 else "no part changes"]
    if revision.number in rollbacks:
        lines.insert(0, f"rollback to revision {rollbacks[revision.number]}")
    if revision.reason:
        lines.append(f"The farmer's reason: {revision.reason}")
    return {
        "number": revision.number,
        "at": revision.epoch,
        "style": "bad" if outcome in _BAD else "moved" if revision.number == runs else "",
        "word": word,
        "lines": lines,
    }
