"""The review of a version: its customer signs it, co-signers agree, and farmers confirm or decline its added room."""

from collections.abc import Iterator, Sequence

from .. import drafts, rules
from ..actors import sees_secrets
from ..errors import Conflict
from ..rules import Answer, Case, Growth, NextAction, Proposal, Purpose, Resources, RevisionAnswered
from ._calls import calls_of
from ._revision_terms import price_of, signers_of
from ._revision_words import Change, Row, changes_in, losses_of, name_of, room_in_words, what_stays
from ._sign_words import signing
from ._site import PageData, PageRequest, Redirect, sign_path
from ._words import line_of, title_of

_QUESTIONS = {
    Purpose.change: ("Do you agree to this change?", "Agree"),
    Purpose.change_paid: ("Were you paid for the added room?", "Confirm the payment"),
    Purpose.decline: ("Decline the added room?", "Decline"),
}
_FREE_QUESTION = ("Give this more room, for free?", "Accept")


def own_review(
    visit: PageRequest,
    change: drafts.Change,
    verb: str,
    typed: Sequence[tuple[str, str]],
    *,
    after: str = "",
    back_to: int = 0,
) -> PageData:
    """Return the data of the page on which a customer signs a version that is not stored yet.

    ``typed`` has the fields of the form that it comes from, and ``after`` is the path to go on to.
    """
    case, text, number, now = visit.case, change.text, change.present.next, visit.deadline_time
    tid, data = case.reservation.customer_tid, drafts.data_in(calls_of(visit), text)
    proposal = Proposal(number, rules.digest_of(text), now, data, rules.options_of(text), sites=rules.sites_of(text))
    known = visit.site.context.parties((), {each.node_id for each in case.placements})
    ahead = rules.apply(case, rules.Proposed(proposal, change.present.base, known.tariffs, known.free_nodes), now).case
    unpaid = " Do not pay for that one." * bool(case.growth)
    remarks = [f"It replaces version {case.proposal.number}, which waits.{unpaid}"] if case.proposal else []
    like = f", with the services of version {back_to}" * bool(back_to)
    return {
        **_review(visit, ahead, number, (Purpose.change, tid), text, proposal),
        "question": f"{verb} {line_of(case)}?",
        "lead": f"From version {case.revision} to version {number}{like}. Nothing changes before everybody has signed.",
        "remarks": remarks,
        "afterwards": list(_afterwards(case, proposal, is_rollback=bool(back_to))),
        "button": "Sign the change",
        "typed": typed,
        "after": (after or f"/reservations/{case.reservation.id}").removeprefix("/"),
    }


def revision_page(visit: PageRequest, purpose: Purpose) -> PageData:
    """Return the data of the page on which one person signs one revision. The text of a revision never changes.

    Raises:
        Redirect: the reservation, if this signature is not needed; or this page with signer and revision in its
            address, as a reload must not ask for another signature.
    """
    case, reservation_id = visit.case, visit.case.reservation.id
    tid, number, after = _asked(visit, case, purpose)
    proposal = case.proposal if case.proposal and case.proposal.number == number else None
    waits = proposal is not None and case.state is NextAction.deploy and not _is_accepted(case, purpose, tid)
    growth, text = _growth(case, number), text_of(visit, case, number)
    is_free = purpose is Purpose.change_paid and growth is not None and tid in growth.free
    question, button = _FREE_QUESTION if is_free else _QUESTIONS[purpose]
    shown = proposal if text and purpose is Purpose.change else None
    facts = _review(visit, case, number, (purpose, tid), text, shown)
    if not waits:
        closing = list(_too_late(visit, growth, tid))
    elif purpose is Purpose.decline:
        closing = [f"Nothing changes: version {after.revision} stays."]
    else:
        closing = (
            list(_afterwards(case, shown)) if shown else ["Once all have signed, its machines change what differs."]
        )
    others = [each for each in rules.can_sign(case, purpose, visit.deadline_time) if each != tid and waits]
    verb, customer = "decline" if purpose is Purpose.decline else f"sign {purpose}", case.reservation.customer_tid
    return {
        **facts,
        "question": question,
        "lead": f"{visit.person(customer)} changes {line_of(case)} to version {number}."
        + " Nothing changes before everybody has signed." * waits,
        "remarks": _remarks(visit, purpose, number),
        "afterwards": closing,
        "button": "Agree, and delete the data" if facts["losses"] else button,
        "others": [(visit.person(other), sign_path(reservation_id, purpose, other, number)) for other in others],
        "waits": waits,
        "can_decline": waits and purpose is Purpose.change_paid,
        **({} if waits else {"signers": []}),
        **visit.command(f"reservation {verb} {reservation_id} --revision {number} --key KEY", tid),
    }


def _review(
    visit: PageRequest, ahead: Case, number: int, who: tuple[Purpose, int], text: str, shown: Proposal | None
) -> PageData:
    """Return what all reviews have. ``ahead`` is the app with the version. Unless that is ``shown``, its room is."""
    case, (purpose, tid), growth = visit.case, who, _growth(ahead, number)
    about = {"json": text, "purpose": purpose, "reservation_id": case.reservation.id, "tid": tid, "number": number}
    farmer = 0 if purpose is Purpose.change else tid
    if shown:
        before = drafts.devices_in(case.reservation.data_reservation, text_of(visit, case, case.revision))
        changes = changes_in(case, shown, (before, drafts.devices_in(shown.data, text)))
    else:
        changes = list(_added_room(visit, growth, farmer)) if growth else []
    return {
        **signing(visit, purpose, tid, rules.signed_bytes("bound", **about) if text else b""),  # type: ignore[arg-type]
        "template": "sign_revision",
        "id": case.reservation.id,
        "title": title_of(case),
        "revision": number,
        "changes": changes,
        "stays": what_stays(case, shown, changes) if shown else "",
        "losses": losses_of(case, shown) if shown else [],
        "price": price_of(visit, ahead, growth, tid, farmer),
        "signers": list(signers_of(visit, ahead, growth, tid, farmer)),
        "can_decline": False,
    }


def _growth(case: Case, number: int) -> Growth | None:
    return next((each for each in rules.changes_of(case).growths if each.revision == number), None)


def _asked(visit: PageRequest, case: Case, purpose: Purpose) -> tuple[int, int, Case]:
    """Return who signs on this page, which revision, and the reservation as it is with this signature."""
    reservation_id, now, named = case.reservation.id, visit.deadline_time, visit.number("revision")
    done, asked = Redirect(f"/reservations/{reservation_id}"), rules.can_sign(case, purpose, now)
    tid = visit.number("as") or (visit.caller.tid if visit.caller.tid in asked else next(iter(asked), 0))
    growths = case.terms.changes.growths if case.terms.changes and purpose is Purpose.change_paid else ()
    costs = any(each.revision == named and tid in each.ends and tid not in each.free for each in growths)
    number = named if costs else case.proposal.number if case.proposal else 0
    if not (tid and number):
        raise done
    try:
        after = rules.apply(case, RevisionAnswered(purpose, Answer(tid, number, "?", now)), now).case
    except Conflict as error:
        raise done from error
    if after is case:
        raise done
    if named != number or not {"purpose", "as"} <= visit.request.query_params.keys():
        raise Redirect(sign_path(reservation_id, purpose, tid, number) + f"&was={named}" * (0 < named < number))
    return tid, number, after


def _is_accepted(case: Case, purpose: Purpose, tid: int) -> bool:
    """Return whether a farmer's rule has accepted the revision that waits, so that it does not wait for her."""
    accepted = case.growth.accepted if case.growth and purpose is Purpose.change_paid else ()
    return any(each.tid == tid for each in accepted)


def text_of(visit: PageRequest, case: Case, number: int) -> str:
    """Return the text of a revision; empty for users who are not a party."""
    if not sees_secrets(visit.caller, case):
        return ""
    if number == 1:
        return str(case.reservation.json)
    return str(visit.call("reservation_revisions", reservation_id=case.reservation.id, number=number).revisions[0].json)


def _added_room(visit: PageRequest, growth: Growth, farmer: int) -> Iterator[Change]:
    """Yield the added room on each machine. A farmer gets her own, with the web addresses that they publish."""
    case = visit.case
    sites = case.proposal.sites if farmer and case.proposal and case.proposal.number == growth.revision else ()
    for node_id, share in growth.shares.items():
        if farmer in (0, case.owner_of(node_id)):
            names = [each.name for each in sites if each.node_id == node_id and each not in case.terms.sites]
            rows = [Row("room", after=room_in_words(Resources.of(share.room), share.names), note="added")]
            rows += [Row("public at", after=f"https://{name}", note="added") for name in names]
            yield Change("node", f"Machine {visit.node(node_id)}", "", rows)


def _remarks(visit: PageRequest, purpose: Purpose, number: int) -> list[str]:
    """Return a remark if the link was for an earlier revision, which the signer may have read, or been paid for."""
    if 1 < (was := visit.number("was")) < number:
        return [f"Version {was} no longer waits. This page is about version {number}."]
    if purpose is Purpose.change_paid and visit.case.growth and visit.case.growth.revision == number:
        earlier = [each for each in rules.changes_of(visit.case).growths[-2:-1] if each.prices and not each.since]
        return [f"Version {each.revision} asked for room before. Check the reference." for each in earlier]
    return []


def _afterwards(case: Case, proposal: Proposal, *, is_rollback: bool = False) -> Iterator[str]:
    """Yield what happens once everybody has signed a revision."""
    plan, failed = rules.plan_of(case, proposal), {each.workload_id for each in case.failed()}
    changed = [each for each in plan if (each.kind, each.action) == ("container", "change")]
    if is_rollback:
        yield "Data does not go back: disks keep their size and all that was written since. Web addresses stay, too."
    if running := [each for each in changed if each.workload_id not in failed]:
        fetched = "The new image is fetched while the old one serves. " * any(
            "flist" in each.fields for each in running
        )
        names = [name_of(case, each.workload_id) for each in running]
        yield f"{fetched}Then {' and '.join(names)} {'are' if names[1:] else 'is'} away for a moment."
        yield "If the new version fails to start, the old one starts again by itself. Data does not go back."
    yield from (f"Then {name_of(case, each.workload_id)} starts anew." for each in changed if each not in running)
    keys = [
        {each.public_key for each in rules.client_peers(data)}
        for data in (case.reservation.data_reservation, proposal.data)
    ]
    if keys[1] - keys[0]:
        yield "A new device reaches all services in the private network, with its WireGuard file."
    if keys[0] - keys[1]:
        yield "The file of a removed device stops working."
    if not changed:
        yield "No service restarts." if plan else "Everything runs on as it is."


def _too_late(visit: PageRequest, growth: Growth | None, tid: int) -> Iterator[str]:
    """Yield what it means to confirm the payment of a revision that does not wait for it."""
    if growth and (growth.since or growth is visit.case.growth) and any(each.tid == tid for each in growth.accepted):
        yield "It no longer counts as credit. Nothing else changes."
    else:
        customer = visit.person(visit.case.reservation.customer_tid)
        yield f"This version no longer waits, so its payment comes too late to count. Return the money to {customer}."
