"""Who has signed what, for the technical details of an app."""

from collections.abc import Iterator, Sequence

from .... import rules
from ....models.replies import HistoryEntry
from ....rules import PURPOSE_OF, Approval, NextAction, Purpose, ReservationState
from ._money import costs_nothing, is_order_free, without_proposal
from ._site import EXTENDING, PAYMENTS, PageData, PageRequest

_TITLES = {
    Purpose.customer: "Order",
    Purpose.provision: "Others who agree",
    Purpose.farmer: "Payment",
    Purpose.extend: "Extension",
    Purpose.extend_paid: "Payment of the extension",
}
_UNPAID_TITLES = {Purpose.farmer: "Acceptance", Purpose.extend_paid: "Acceptance of the extension"}


def signatures_wanted(case: ReservationState) -> list[tuple[int, Purpose]]:
    """Return who is asked to sign now, and for what."""
    return [(int(task.who), PURPOSE_OF[task.does]) for task in rules.tasks_of(case) if task.does in PURPOSE_OF]


def signings_of(
    page: PageRequest, case: ReservationState, ahead: ReservationState, history: Sequence[HistoryEntry]
) -> list[PageData]:
    """Return each purpose with its signers. ``ahead`` is the result of `once_accepted`."""
    has_others = case.reservation.data_reservation.signing_request_provision.signers
    hidden = [] if has_others else [Purpose.provision, Purpose.extend]
    hidden += [] if rules.quorum(case, Purpose.extend_paid).needed else EXTENDING  # nobody asked for an extension
    found = [_signing(page, case, ahead, purpose, history) for purpose in _TITLES if purpose not in hidden]
    return [*found, *_of_revision(page, case, ahead)]


def _signing(
    page: PageRequest,
    case: ReservationState,
    ahead: ReservationState,
    purpose: Purpose,
    history: Sequence[HistoryEntry],
) -> PageData:
    counted = rules.quorum(ahead if purpose in PAYMENTS else case, purpose)
    reservation = case.reservation
    terms = case.terms
    if purpose in EXTENDING:
        answers: Sequence[Approval] = terms.approvals if purpose is Purpose.extend else terms.paid
        when = {answer.tid: answer.epoch for answer in answers}
    elif purpose is Purpose.customer:
        when = {reservation.customer_tid: next((entry.epoch for entry in history if entry.call == "sign_customer"), 0)}
    else:
        signatures = reservation.signatures_farmer if purpose is Purpose.farmer else reservation.signatures_provision
        when = {signature.tid: signature.epoch for signature in signatures}
    number = len(terms.requests) if purpose is Purpose.extend_paid else 0
    by_rule = {
        acceptance.tid for acceptance in ahead.terms.accepted if purpose in PAYMENTS and acceptance.number == number
    }
    signers = [
        _signer(page, tid, when.get(tid, 0) if tid in counted.signed else None, by_rule=tid in by_rule)
        for tid in rules.signers_of(case, purpose)
    ]
    is_unpaid = is_order_free(ahead) if purpose is Purpose.farmer else costs_nothing(without_proposal(ahead))
    is_unpaid = is_unpaid or (bool(by_rule) and not counted.needed)
    return {"title": (_UNPAID_TITLES if is_unpaid else {}).get(purpose, _TITLES[purpose]), "signers": signers}


def _of_revision(page: PageRequest, case: ReservationState, ahead: ReservationState) -> Iterator[PageData]:
    """Yield the signers of the revision that waits."""
    if case.proposal is None or case.state is not NextAction.deploy:
        return
    proposal = case.proposal
    customer = case.reservation.customer_tid
    when = {customer: proposal.epoch} | {each.tid: each.epoch for each in proposal.agreed}
    tids = dict.fromkeys((customer, *rules.signers_of(case, Purpose.change)))
    yield {"title": f"Revision {proposal.number}", "signers": [_signer(page, tid, when.get(tid)) for tid in tids]}
    if growth := ahead.growth:
        when = {each.tid: each.epoch for each in growth.paid}
        by_rule = {each.tid for each in growth.accepted}
        signers = [_signer(page, tid, when.get(tid), by_rule=tid in by_rule) for tid in growth.ends]
        title = "Acceptance" if growth.ends.keys() <= {*growth.free, *(by_rule - when.keys())} else "Payment"
        yield {"title": f"{title} of the added capacity", "signers": signers}


def _signer(page: PageRequest, tid: int, at: int | None, *, by_rule: bool = False) -> PageData:
    """Return a signer. ``at`` is None if she has not signed, and 0 if it is unknown when she did."""
    word = "signed" if at is not None else "by a rule" if by_rule else "not signed"
    return {"name": page.person(tid), "word": word, "at": at or 0}


def describe_deletion(page: PageRequest, case: ReservationState) -> str:
    """Describe who has signed the deletion, and who still has to."""
    counted = rules.quorum(case, Purpose.delete)
    signed = f"Deletion: signed by {', '.join(map(page.person, counted.signed))}" if counted.signed else ""
    if case.state > NextAction.deploy or counted.reached:
        return signed
    who = counted.who(page.person)
    return f"{signed}; it still needs {who}" if signed else f"Deletion needs {who}"
