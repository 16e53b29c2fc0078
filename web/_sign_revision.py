"""The pages on which co-signers agree to a revision, and farmers confirm or decline the room that it adds."""

from collections.abc import Iterable, Iterator

from .. import rules
from ..actors import sees_secrets
from ..errors import Conflict
from ..rules import Answer, Case, Growth, NextAction, Purpose, RevisionAnswered, Room
from ..words import date, span
from ._money import foreseen, payments_in, price_words
from ._revision_words import changes_in, losses_of, room_in_words
from ._sign_words import heading, signing, who_else
from ._site import Facts, Redirect, Visit, sign_path

_QUESTIONS = {
    Purpose.change: ("Do you agree to this change?", "Agree"),
    Purpose.change_paid: ("Were you paid for the added room?", "Confirm the payment"),
    Purpose.decline: ("Decline the added room?", "Decline"),
}
_FREE_QUESTION = ("Give this more room, for free?", "Accept")

_Words = Iterator[tuple[str, Iterable[str]]]


def revision_page(visit: Visit, purpose: Purpose) -> Facts:
    """Return the data of the page on which one person signs one revision. The text of a revision never changes.

    Raises:
        Redirect: the reservation, if this signature is not needed; or this page with signer and revision in its
            address, as a reload must not ask for another signature.
    """
    case, reservation_id = visit.case, visit.case.reservation.id
    tid, number, after = _asked(visit, case, purpose)
    proposal = case.proposal if case.proposal and case.proposal.number == number else None
    waits = proposal is not None and case.state is NextAction.deploy and not _is_accepted(case, purpose, tid)
    growth = next((each for each in rules.changes_of(case).growths if each.revision == number), None)
    is_free = purpose is Purpose.change_paid and growth is not None and tid in growth.free
    question, button = _FREE_QUESTION if is_free else _QUESTIONS[purpose]
    json = _text_of(visit, number)
    text = json and rules.signed_bytes(
        "bound", json=json, purpose=purpose, reservation_id=reservation_id, tid=tid, number=number
    )
    about = ("Changed by", [visit.person(case.reservation.customer_tid)]), ("Revision", [str(number)])
    words = [*about, *_terms(visit, purpose, tid, growth), *_remarks(visit, purpose, number)]
    shown = proposal if json and purpose is Purpose.change else None
    losses = losses_of(case, shown) if shown else []
    closing = _afterwards(visit, after, purpose) if waits else _too_late(visit, growth, tid)
    others = [each for each in rules.can_sign(case, purpose, visit.deadline_time) if each != tid and waits]
    verb = "decline" if purpose is Purpose.decline else f"sign {purpose}"
    return {
        **heading(visit, question, words),
        **signing(visit, purpose, tid, text or b""),
        "template": "sign_revision",
        "changes": changes_in(case, shown) if shown else [],
        "losses": losses,
        "afterwards": list(closing),
        "button": "Agree, and delete the data" if losses else button,
        "others": [(visit.person(other), sign_path(reservation_id, purpose, other, number)) for other in others],
        "revision": number,
        "waits": waits,
        "can_decline": waits and purpose is Purpose.change_paid,
        **visit.command(f"reservation {verb} {reservation_id} --revision {number} --key KEY", tid),
    }


def _asked(visit: Visit, case: Case, purpose: Purpose) -> tuple[int, int, Case]:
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


def _text_of(visit: Visit, number: int) -> str:
    """Return the text of a revision; empty for users who are not a party."""
    if not sees_secrets(visit.caller, visit.case):
        return ""
    reply = visit.call("reservation_revisions", reservation_id=visit.case.reservation.id, number=number)
    return str(reply.revisions[0].json)


def _terms(visit: Visit, purpose: Purpose, tid: int, growth: Growth | None) -> _Words:
    """Yield the added room with its time and price. A farmer gets her part."""
    case, farmer = visit.case, 0 if purpose is Purpose.change else tid
    if growth is None:
        yield "Price", ["nothing more, as it needs no more room"]
        return
    shares = {node_id: each for node_id, each in growth.shares.items() if farmer in (0, case.owner_of(node_id))}
    rooms = {node_id: room_in_words(Room.of(each.room), each.names) for node_id, each in shares.items()}
    yield "Added room", [f"{room}, at node {visit.node(node_id)}" for node_id, room in rooms.items()]
    if case.proposal and case.proposal.number == growth.revision and farmer:
        sites = [each for each in case.proposal.sites if each.node_id in shares and each not in case.terms.sites]
        yield from [("Public at", [f"https://{each.name}" for each in sites])] * bool(sites)
    ends = sorted({end for one, end in growth.ends.items() if farmer in (0, one)})
    yield "How long", [f"{span(end - growth.begins)}, until {date(end)}" for end in ends]
    payments = payments_in(visit, case if farmer else foreseen(visit, case), 0, farmer, growth.revision)
    if farmer and not payments:  # nobody asks for it any more, so only its confirmation makes it a payment
        event = RevisionAnswered(purpose, Answer(tid, growth.revision, "?", visit.deadline_time))
        payments = payments_in(visit, rules.apply(case, event, visit.deadline_time).case, 0, farmer, growth.revision)
    yield from price_words(visit, payments)


def _remarks(visit: Visit, purpose: Purpose, number: int) -> _Words:
    """Yield a remark if the link was for an earlier revision, which the signer may have read, or been paid for."""
    if 1 < (was := visit.number("was")) < number:
        remarks = [f"Revision {was} no longer waits. This page is about revision {number}."]
    elif purpose is Purpose.change_paid and visit.case.growth and visit.case.growth.revision == number:
        earlier = [each for each in rules.changes_of(visit.case).growths[-2:-1] if each.prices and not each.since]
        remarks = [f"Revision {each.revision} asked for room before. Check the reference." for each in earlier]
    else:
        remarks = []
    yield from [("Keep in mind", remarks)] * bool(remarks)


def _afterwards(visit: Visit, after: Case, purpose: Purpose) -> Iterator[str]:
    """Yield what happens after the signature of a revision that waits."""
    case = visit.case
    if purpose is Purpose.decline:
        yield f"Nothing changes: revision {after.revision} stays."
        return
    yield from who_else(visit, after, purpose)
    yield "Then its nodes change what differs, and nothing else."
    plan = rules.plan_of(case, case.proposal) if case.proposal and purpose is Purpose.change else ()
    if any((each.kind, each.action) == ("container", "change") for each in plan):
        yield "A changed container starts anew. If it fails, it goes back to its earlier version; its data does not."


def _too_late(visit: Visit, growth: Growth | None, tid: int) -> Iterator[str]:
    """Yield what it means to confirm the payment of a revision that does not wait for it."""
    if growth and (growth.since or growth is visit.case.growth) and any(each.tid == tid for each in growth.accepted):
        yield "It no longer counts as credit. Nothing else changes."
    else:
        customer = visit.person(visit.case.reservation.customer_tid)
        yield f"This revision no longer waits, so its payment comes too late to count. Return the money to {customer}."
