"""The revisions on the page of a reservation: the one that waits, its signatures, and what became of the others."""

from collections.abc import Iterator
from typing import Any

from .. import rules
from ..actors import sees_secrets
from ..rules import Case, NextAction, PaymentState, Proposal, Purpose
from ._money import payments_in, sum_of
from ._revision_words import in_short, losses_of
from ._site import Facts, Visit, sign_path

_OUTCOMES = {
    "waiting": ("wait", "waits"),
    "replaced": ("open", "replaced"),
    "withdrawn": ("open", "withdrawn"),
    "declined": ("bad", "declined"),
    "starting": ("wait", "starting"),
    "unfinished": ("open", "not finished"),
    "ok": ("ok", "ran"),
    "reverted": ("bad", "went back"),
    "failed": ("bad", "failed"),
    "ended": ("open", "ended"),
}
"""The mark and the words for each outcome."""


def revision_facts(visit: Visit, case: Case, ahead: Case) -> Facts:
    """Return the revision that waits, and all revisions, newest first. Only parties see what they do.

    ``ahead`` is the reservation with what the rules of its farmers will accept.
    """
    is_party, revisions = sees_secrets(visit.caller, case), []
    if is_party and case.terms.changes:
        revisions = visit.call("reservation_revisions", reservation_id=case.reservation.id).revisions
    proposal = case.proposal if case.state is NextAction.deploy else None
    networks = [each for each in case.placements if each.kind == rules.WorkloadKind.network]
    return {
        "waiting": proposal and _waiting(visit, case, ahead, proposal, is_party=is_party),
        "revisions": [_listed(case, each) for each in reversed(revisions)],
        "peers_changed": max([case.stamp_of(*each.row).number for each in networks], default=1),
    }


def _waiting(visit: Visit, case: Case, ahead: Case, proposal: Proposal, *, is_party: bool) -> Facts:
    """Return what a revision waits for, what it does, and what it costs."""
    payments, tid = payments_in(visit, ahead, 0, revision=proposal.number), visit.caller.tid
    if price := sum_of(payments):
        cost = f"The added room costs {price}."
    elif any(each.state is not PaymentState.free for each in payments):
        cost = "The added room costs what is agreed with its farmer."
    else:
        cost = "The added room is free." if payments else "It costs nothing more."
    may_decline = case.growth and tid in rules.quorum(case, Purpose.change_paid).missing
    return {
        "number": proposal.number,
        "waits_for": rules.who_signs(case.agreed_on(requests=()), visit.person),
        "cost": cost,
        "plan": [in_short(each.kind, str(each)) for each in rules.plan_of(case, proposal)] if is_party else [],
        "losses": losses_of(case, proposal) if is_party else [],
        "decline": sign_path(case.reservation.id, Purpose.decline, tid, proposal.number) if may_decline else "",
    }


def _listed(case: Case, revision: Any) -> Facts:  # noqa: ANN401 - an object of a model
    """Return a revision for the list."""
    mark, word = _OUTCOMES[revision.outcome]
    counts = revision.number == case.revision and case.state <= NextAction.deploy
    if revision.outcome == "waiting" and case.state > NextAction.deploy:
        mark, word = "open", "never counted"
    lines = [in_short(each.kind, each.text) for each in revision.plan]
    lines = lines or ["the order" if revision.number == 1 else "no part changes"]
    return {
        "number": revision.number,
        "at": revision.epoch,
        "mark": mark,
        "word": "runs" if counts and revision.outcome == "ok" else word,
        "lines": lines + [f"The farmer's reason: {revision.reason}"] * bool(revision.reason),
    }


def revision_signings(visit: Visit, case: Case, ahead: Case) -> Iterator[Facts]:
    """Yield the signers of the revision that waits, and who of them has signed."""
    if case.proposal is None or case.state is not NextAction.deploy:
        return
    proposal, counted, customer = case.proposal, rules.quorum(case, Purpose.change), case.reservation.customer_tid
    when = {customer: proposal.epoch} | {each.tid: each.epoch for each in proposal.agreed}
    tids = dict.fromkeys((customer, *rules.signers_of(case, Purpose.change)))
    signers = [_signer(visit, tid, when.get(tid), is_asked=tid in counted.missing) for tid in tids]
    yield {"title": f"Revision {proposal.number}", "counted": _counted(counted), "signers": signers}
    if growth := ahead.growth:
        when, asked = {each.tid: each.epoch for each in growth.paid}, dict(rules.awaited_farmers(case))
        by_rule = {each.tid for each in growth.accepted} - when.keys()
        signers = [
            _signer(visit, tid, when.get(tid), is_asked=tid in asked) | {"by_rule": tid in by_rule}
            for tid in growth.ends
        ]
        title = "Acceptance" if growth.ends.keys() <= {*growth.free, *by_rule} else "Payment"
        paid = rules.quorum(ahead, Purpose.change_paid)
        yield {"title": f"{title} of the added room", "counted": _counted(paid), "signers": signers}


def _counted(quorum: rules.Quorum) -> str:
    return f"{len(quorum.signed)} of {quorum.needed}" if quorum.needed else ""


def _signer(visit: Visit, tid: int, at: int | None, *, is_asked: bool) -> Facts:
    mark = "ok" if at is not None else "wait" if is_asked else "open"
    return {"name": visit.person(tid), "mark": mark, "by_rule": False, "at": at or 0}
