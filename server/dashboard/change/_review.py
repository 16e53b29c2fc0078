"""The review of a revision: the customer signs, co-signers agree, and farmers confirm or decline added resources."""

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from markupsafe import Markup

from .... import apps, drafts, rules
from ....common.words import date, span
from ....drafts.backups._ways_back import iter_way_back_remarks
from ....drafts.revisions._data_plan import DataChange
from ....engine import sees_secrets
from ....errors import Conflict, WorkloadManagerError
from ....rules import (
    Approval,
    CapacityIncrease,
    NextAction,
    PaymentState,
    PendingRevision,
    Purpose,
    ReservationState,
    Resources,
    RevisionAnswered,
)
from ....rules.money._due import is_private
from ..page._draft_manager import calls_of
from ..page._hints import word_remark
from ..page._labels import line_of, title_of
from ..page._location import warn_of_relays
from ..page._money import (
    amount_of,
    describe_late_confirmation,
    describe_total,
    extension_price,
    once_accepted,
    payments_in,
)
from ..page._namesakes import describe_twin, find_namesakes
from ..page._pools import select_pools
from ..page._sign_summary import signing
from ..page._site import PageData, PageRequest, Redirect, sign_path
from ._backups import describe_effects, describe_replacement
from ._diff import DiffRow, PartDiff, changes_in, describe_data, describe_resources, losses_of, name_of, what_stays

_QUESTIONS = {
    Purpose.change: ("Do you agree to this change?", "Agree"),
    Purpose.change_paid: ("Were you paid for the added capacity?", "Confirm the payment"),
    Purpose.decline: ("Decline the added capacity?", "Decline"),
}
_FREE_QUESTION = ("Give this more capacity, for free?", "Accept")
_NO_WAY_BACK = Markup("<strong>Data is not rolled back</strong>")


def own_review(
    page: PageRequest,
    plan: apps.ChangePlan,
    verb: str,
    typed: Sequence[tuple[str, str]],
    *,
    after: str = "",
    back_to: int = 0,
    remarks: Sequence[str] = (),
    only: Collection[int] = (),
) -> PageData:
    """Return the data of the page on which a customer signs a revision that is not stored yet.

    ``typed`` has the fields of the form before it. ``after`` is the path to open after signing. ``back_to`` is the
    target of a rollback. ``only`` has the services that the question names.
    """
    case = page.case
    change = plan.change
    text = plan.text
    number = change.present.next
    now = page.deadline_time
    tid = case.reservation.customer_tid
    data = drafts.data_in(calls_of(page), text)
    proposal = PendingRevision(
        number, rules.digest_of(text), now, data, rules.options_of(text), sites=rules.sites_of(text)
    )
    known = page.site.context.parties((), {placement.node_id for placement in case.placements})
    ahead = rules.apply(case, rules.Proposed(proposal, change.present.base, known.tariffs, known.free_nodes), now).case
    unpaid = " Do not pay for that one." if case.growth else ""
    replaces = [f"It replaces revision {case.proposal.number}, which waits.{unpaid}"] if case.proposal else []
    privacy = warn_of_relays(page, case) if set(proposal.sites) - set(case.terms.sites) else ()
    advice = map(word_remark, [*remarks, *plan.reach, *iter_way_back_remarks(change, page.now)])
    like = f", with the services of revision {back_to}" if back_to else ""
    review = _review(page, ahead, number, (Purpose.change, tid), text, proposal, change.data)
    services = " and ".join(name_of(case, service) for service in sorted(only))
    subject = f"{services} of {line_of(case)}" if services else line_of(case)
    loses_data = plan.objection or review["hidden"] or review["losses"]
    button = "Sign, and go on without that data" if loses_data else "Sign the change"
    return {
        **review,
        "question": f"{verb} {subject}?",
        "lead": f"From revision {case.revision} to revision {number}{like}. Nothing changes before all have signed.",
        "remarks": [*_name_twin(page), *replaces, *advice, *privacy],
        "afterwards": list(_afterwards(case, proposal, is_rollback=bool(back_to))),
        "button": "Sign, and replace the data" if review["replacement"] else button,
        "typed": typed,
        "after": (after or f"/reservations/{case.reservation.id}").removeprefix("/"),
    }


def revision_page(page: PageRequest, purpose: Purpose) -> PageData:
    """Return the data of the page on which one person signs one revision. The text of a revision never changes.

    Raises:
        Redirect: the reservation, if this signature is not needed; or this page with signer and revision in its
            URL, as a reload must not ask for another signature.
    """
    case = page.case
    reservation_id = page.case.reservation.id
    tid, number, after = _asked(page, case, purpose)
    proposal = case.proposal if case.proposal and case.proposal.number == number else None
    waits = proposal is not None and case.state is NextAction.deploy and not _is_accepted(case, purpose, tid)
    growth = _growth(case, number)
    text = text_of(page, case, number)
    is_free = purpose is Purpose.change_paid and growth is not None and tid in growth.free
    question, button = _FREE_QUESTION if is_free else _QUESTIONS[purpose]
    shown = proposal if text and purpose is Purpose.change else None
    data = _review(page, case, number, (purpose, tid), text, shown)
    if data["replacement"]:
        button = "Agree, and replace the data"
    if not waits:
        closing = list(_too_late(page, growth, tid))
    elif purpose is Purpose.decline:
        closing = [f"Nothing changes: revision {after.revision} stays."]
    else:
        closing = list(_afterwards(case, shown)) if shown else ["Once all have signed, its nodes change what differs."]
    others = [signer for signer in rules.can_sign(case, purpose, page.deadline_time) if signer != tid and waits]
    verb = "decline" if purpose is Purpose.decline else f"sign {purpose}"
    customer = case.reservation.customer_tid
    lead = f"{page.person(customer)} changes {line_of(case)} to revision {number}."
    if waits:
        lead += " Nothing changes before all have signed."
    return {
        **data,
        "question": question,
        "lead": lead,
        "remarks": _remarks(page, purpose, number),
        "afterwards": closing,
        "button": "Agree, and delete the data" if data["losses"] else button,
        "others": [(page.person(other), sign_path(reservation_id, purpose, other, number)) for other in others],
        "waits": waits,
        "can_decline": waits and purpose is Purpose.change_paid,
        **({} if waits else {"signers": []}),
        **page.command(f"reservation {verb} {reservation_id} --revision {number}", tid),
    }


def _review(
    page: PageRequest,
    ahead: ReservationState,
    number: int,
    who: tuple[Purpose, int],
    text: str,
    shown: PendingRevision | None,
    folders: Sequence[DataChange] = (),
) -> PageData:
    """Return the data that all reviews share.

    ``ahead`` is the reservation with the revision. The page has the diff of ``shown``, or only the added resources if
    that is None. ``folders`` is as for `describe_data`.
    """
    case = page.case
    purpose, tid = who
    growth = _growth(ahead, number)
    signed = b""
    if text:
        signed = rules.signed_bytes(
            "bound", json=text, purpose=purpose, reservation_id=case.reservation.id, tid=tid, number=number
        )
    farmer = 0 if purpose is Purpose.change else tid
    if shown:
        before = drafts.devices_in(case.reservation.data_reservation, text_of(page, case, case.revision))
        pools = select_pools(page, {placement.node_id for placement in case.placements})
        changes = changes_in(case, shown, (before, drafts.devices_in(shown.data, text)), pools)
    else:
        changes = list(_added_resources(page, growth, farmer)) if growth else []
    hidden, data_remarks = describe_data(case, shown, folders) if shown else ([], [])
    replacement = describe_replacement(case, shown) if shown else ""
    return {
        **signing(page, purpose, tid, signed),
        "template": "change_review",
        "id": case.reservation.id,
        "title": title_of(case),
        "revision": number,
        "changes": changes,
        "stays": what_stays(case, shown, changes, shows_end=page.shows_end(case)) if shown and not replacement else "",
        "replacement": replacement,
        "losses": losses_of(case, shown, text) if shown else [],
        "hidden": hidden,
        "data_remarks": data_remarks,
        "price": _price_of(page, ahead, growth, tid, farmer),
        "signers": list(_signers_of(page, ahead, growth, tid, farmer)),
        "can_decline": False,
    }


def _growth(case: ReservationState, number: int) -> CapacityIncrease | None:
    return next((each for each in rules.get_changes(case).growths if each.revision == number), None)


def _asked(page: PageRequest, case: ReservationState, purpose: Purpose) -> tuple[int, int, ReservationState]:
    """Return who signs on this page, which revision, and the reservation as it is with this signature."""
    reservation_id = case.reservation.id
    now = page.deadline_time
    named = page.number("revision")
    done = Redirect(f"/reservations/{reservation_id}")
    asked = rules.can_sign(case, purpose, now)
    tid = page.number("as") or (page.caller.tid if page.caller.tid in asked else next(iter(asked), 0))
    growths = case.terms.changes.growths if case.terms.changes and purpose is Purpose.change_paid else ()
    costs = any(growth.revision == named and tid in growth.ends and tid not in growth.free for growth in growths)
    number = named if costs else case.proposal.number if case.proposal else 0
    if not (tid and number):
        raise done
    try:
        after = rules.apply(case, RevisionAnswered(purpose, Approval(tid, number, "?", now)), now).case
    except Conflict as error:
        raise done from error
    if after is case:
        raise done
    if named != number or not {"purpose", "as"} <= page.request.query_params.keys():
        path = sign_path(reservation_id, purpose, tid, number)
        raise Redirect(f"{path}&was={named}" if 0 < named < number else path)
    return tid, number, after


def _is_accepted(case: ReservationState, purpose: Purpose, tid: int) -> bool:
    """Return whether a farmer's rule has accepted the pending revision."""
    accepted = case.growth.accepted if case.growth and purpose is Purpose.change_paid else ()
    return any(each.tid == tid for each in accepted)


def text_of(page: PageRequest, case: ReservationState, number: int) -> str:
    """Return the text of a revision; empty for users who are not a party."""
    if not sees_secrets(page.caller, case):
        return ""
    if number == 1:
        return case.reservation.json
    return page.calls.reservation_revisions(reservation_id=case.reservation.id, number=number).revisions[0].json


def _added_resources(page: PageRequest, growth: CapacityIncrease, farmer: int) -> Iterator[PartDiff]:
    """Yield the added resources of each node. A farmer gets only her nodes, with their new published names."""
    case = page.case
    sites = case.proposal.sites if farmer and case.proposal and case.proposal.number == growth.revision else ()
    for node_id, share in growth.shares.items():
        if farmer in (0, case.owner_of(node_id)):
            names = [each.name for each in sites if each.node_id == node_id and each not in case.terms.sites]
            rows = [
                DiffRow("capacity", after=describe_resources(Resources.of(share.resources), share.names), note="added")
            ]
            rows += [DiffRow("public at", after=f"https://{name}", note="added") for name in names]
            yield PartDiff("node", f"Node {page.node(node_id)}", "", rows)


def _name_twin(page: PageRequest) -> list[str]:
    """Return a remark if a move or a restore has left a second app with the same name."""
    case = page.case
    twin = describe_twin(case, find_namesakes(page, case)) if case.terms.backups else ""
    return [f"{twin}. This change is only for reservation {case.reservation.id}."] if twin else []


def _remarks(page: PageRequest, purpose: Purpose, number: int) -> list[str]:
    """Return a remark if the link was for an earlier revision, which the signer may have read, or been paid for."""
    if 1 < (was := page.number("was")) < number:
        return [f"Revision {was} no longer waits. This page is about revision {number}."]
    if purpose is Purpose.change_paid and page.case.growth and page.case.growth.revision == number:
        earlier = [each for each in rules.get_changes(page.case).growths[-2:-1] if each.prices and not each.since]
        return [f"Revision {each.revision} asked for capacity before. Check the reference." for each in earlier]
    return []


def _afterwards(case: ReservationState, proposal: PendingRevision, *, is_rollback: bool = False) -> Iterator[str]:
    """Yield what happens once everybody has signed a revision."""
    plan = rules.plan_of(case, proposal)
    idle = {failure.workload_id for failure in case.failed()}
    idle |= {options.workload_id for options in case.options if options.stopped}
    stopped = {options.workload_id for options in proposal.options if options.stopped}
    services = {ref.workload_id for ref in rules.workloads_of(proposal.data, proposal.options) if ref.is_service}
    touched = [step for step in plan if step.action == "change" and step.workload_id in services]
    changed = [step for step in touched if step.workload_id not in stopped]
    is_restore = bool(describe_replacement(case, proposal))
    yield from describe_effects(case, proposal)
    if is_rollback:
        yield _NO_WAY_BACK + ": volumes keep their size and all that was written since. Public names stay, too."
    running = [step for step in changed if step.workload_id not in idle]
    if running and not is_restore:
        has_new_image = any({"flist", "pull"} & set(step.fields) for step in running)
        fetched = "The new image is fetched while the old one serves. " if has_new_image else ""
        names = [name_of(case, step.workload_id) for step in running]
        yield f"{fetched}Then {' and '.join(names)} {'are' if names[1:] else 'is'} away for a moment."
        yield "If the new revision fails to start, the old one starts again by itself. " + _NO_WAY_BACK + "."
    yield from (f"Then {name_of(case, step.workload_id)} starts anew." for step in changed if step not in running)
    for step in touched:
        if step not in changed:
            yield f"Then {name_of(case, step.workload_id)} is stopped, and keeps its data."
    keys = [
        {peer.public_key for peer in rules.client_peers(data)}
        for data in (case.reservation.data_reservation, proposal.data)
    ]
    if keys[1] - keys[0]:
        yield "A new device reaches all services in the private network, with its WireGuard file."
    if keys[0] - keys[1]:
        yield "The file of a removed device stops working."
    if not (touched or is_restore):
        yield "No service restarts." if plan else "Everything runs on as it is."


def _too_late(page: PageRequest, growth: CapacityIncrease | None, tid: int) -> Iterator[str]:
    """Yield the effect of confirming a payment that no revision waits for."""
    if growth and (growth.since or growth is page.case.growth) and any(each.tid == tid for each in growth.accepted):
        yield describe_late_confirmation(payments_in(page, page.case, 0, tid, growth.revision)) or "Nothing changes."
    else:
        customer = page.person(page.case.reservation.customer_tid)
        yield f"This revision no longer waits, so its payment comes too late to count. Return the money to {customer}."


# The price and the signers


class _Cost(NamedTuple):
    """The price of a revision, as amounts and lines of text for its review page in the dashboard."""

    amounts: list[tuple[str, str]]  # who pays whom, and how much
    lines: list[str]


class _Signer(NamedTuple):
    """A row on the dashboard's review page of a revision: a user who has signed it, or still has to."""

    mark: str
    name: str
    when: str


def _price_of(
    page: PageRequest, ahead: ReservationState, growth: CapacityIncrease | None, tid: int, farmer: int
) -> _Cost:
    """Return the amount due and the new price. A farmer gets only her share."""
    if is_private(ahead) and not (growth and growth.prices):
        return _Cost([], [])
    later = _new_price(page, ahead, farmer) if growth is ahead.growth else []
    if growth is None:
        return _Cost([("Nothing to pay", "")], ["It needs no more capacity, so no farmer has to sign.", *later])
    payments = payments_in(page, ahead if farmer else once_accepted(page, ahead), 0, farmer, growth.revision)
    if farmer and not payments:  # nobody asks for it any more, so only its confirmation makes it a payment
        payments = payments_in(
            page, _signed(page, ahead, Purpose.change_paid, tid, growth.revision), 0, farmer, growth.revision
        )
    customer = ahead.reservation.customer_tid
    amounts = []
    details = []
    payer = "You pay" if tid == customer else f"{page.person(customer)} pays"
    for payment in payments:
        payee = "you" if farmer else page.person(payment.farmer_tid)
        if payment.state is PaymentState.free:
            amounts.append((f"Added capacity from {payee}", "free"))
            continue
        amounts.append((f"{payer} {payee} once", amount_of(payment) or "as agreed"))
        if payment.state is PaymentState.prepaid:
            details.append("It is paid from the balance.")
            continue
        credit = "On credit: it is paid afterwards. " if payment.state is PaymentState.credit else ""
        account = f", account {payment.account}" if payment.account else ""
        details.append(f"{credit}Reference “{payment.reference}”{account}.")
    if total := describe_total(payments):
        amounts.append(("In all", total))
    shares = [share for node_id, share in growth.shares.items() if farmer in (0, ahead.owner_of(node_id))]
    added = ", ".join(describe_resources(Resources.of(share.resources), share.names) for share in shares)
    ends = sorted({end for one, end in growth.ends.items() if farmer in (0, one)})
    times = " and ".join(f"{span(end - growth.begins)}, until {date(end)}" for end in ends)
    return _Cost(amounts, [" ".join((f"For the added {added}, over the remaining {times}.", *later)), *details])


def _signed(page: PageRequest, case: ReservationState, purpose: Purpose, tid: int, number: int) -> ReservationState:
    now = page.deadline_time
    return rules.apply(case, RevisionAnswered(purpose, Approval(tid, number, "?", now)), now).case


def _new_price(page: PageRequest, ahead: ReservationState, farmer: int) -> list[str]:
    """Return what 30 more days cost once everybody has signed, if that differs."""
    with suppress(WorkloadManagerError):  # it can no longer take effect
        for purpose in (Purpose.change, Purpose.change_paid):
            for tid in rules.quorum(ahead, purpose).missing:
                if ahead.proposal and not rules.quorum(ahead, purpose).reached:
                    ahead = _signed(page, ahead, purpose, tid, ahead.proposal.number)
        before, after = (extension_price(each, [farmer] if farmer else each.farmers) for each in (page.case, ahead))
        if before != after:
            return [f"After that, 30 days cost {after or 'nothing'} instead of {before or 'nothing'}."]
    return []


def _signers_of(
    page: PageRequest, ahead: ReservationState, growth: CapacityIncrease | None, tid: int, farmer: int
) -> Iterator[_Signer]:
    """Yield the signers of a revision. ``tid`` signs now; ``farmer`` equals it for a farmer's signature."""
    customer = ahead.reservation.customer_tid
    consent = rules.quorum(ahead, Purpose.change)
    you = _Signer("wait", "You" if tid == page.caller.tid else page.person(tid), "now")
    short = consent.needed - len(consent.signed)
    role = "as co-signer"
    if short < len(consent.missing):
        role += f", {short} of {len(consent.missing)} needed"
    for signer in dict.fromkeys((customer, *consent.signed, *consent.missing)):
        mark, when = ("open", role) if signer in consent.missing else ("ok", "has signed")
        yield you if signer == tid and not farmer else _Signer(mark, page.person(signer), when)
    missing = rules.quorum(once_accepted(page, ahead), Purpose.change_paid).missing
    for payee in growth.ends if growth else ():
        if payee == farmer:
            yield you
        elif growth and payee in missing:
            when = "gives the capacity" if payee in growth.free else "when the payment arrives"
            yield _Signer("open", page.person(payee), when)
        else:
            has_signed = growth and any(paid.tid == payee for paid in growth.paid)
            yield _Signer("ok", page.person(payee), "has signed" if has_signed else "accepts it by a rule")
