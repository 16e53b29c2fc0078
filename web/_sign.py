"""Pages to sign and remind. They never update themselves, so people sign what they have read."""

from collections.abc import Iterable, Iterator
from datetime import UTC, datetime

from .. import rules
from ..errors import Conflict, InputError
from ..rules import PURPOSE_OF, Answer, Answered, Case, PaymentState, Purpose
from ..words import DAY, date
from ._money import money_after, payments_in, without_proposal
from ._payments import monthly_price
from ._reservations import can_extend
from ._sign_revision import revision_page
from ._sign_words import (
    afterwards,
    heading,
    keep_in_mind,
    otherwise,
    signing,
    terms_of_order,
    terms_of_payment,
    terms_of_request,
    words_of,
)
from ._signings import signatures_wanted
from ._site import CHANGING, EVERYBODY, LATER, PAYMENTS, PageData, PageRequest, Redirect, sign_path, task_path
from ._warnings import warnings_in
from ._words import line_of

QUESTIONS = {
    Purpose.customer: ("Order this?", "Sign the order"),
    Purpose.provision: ("Do you agree to this order?", "Agree"),
    Purpose.farmer: ("Were you paid for this?", "Confirm the payment"),
    Purpose.delete: ("Delete this app for everybody who uses it?", "Sign the deletion"),
    Purpose.extend: ("Let this app run longer?", "Sign the later end"),
    Purpose.extend_paid: ("Were you paid for the added time?", "Confirm the payment"),
    Purpose.decline: ("Decline this?", "Decline"),
}
"""The question and the button for each purpose."""
_FREE_QUESTIONS = {
    Purpose.farmer: ("Accept this free order?", "Accept"),
    Purpose.extend_paid: ("Let this run longer, for free?", "Accept"),
}
"""The same for farmers who are not paid."""


def sign_page(visit: PageRequest) -> PageData:
    """Return the data of the page on which one person signs for one purpose. Reminders link to it.

    Its words and the text to sign come from one reading of the reservation.
    """
    case, reservation_id = visit.case, visit.case.reservation.id
    purpose = _purpose(visit, case)
    if purpose in CHANGING or (purpose is Purpose.decline and (case.growth or visit.number("revision"))):
        return revision_page(visit, purpose)
    tid, after = _asked(visit, case, purpose)
    requests, is_new = after.terms.requests, after.terms.requests != case.terms.requests
    is_free = purpose in PAYMENTS and rules.is_free(without_proposal(case), tid)
    question, button = (_FREE_QUESTIONS if is_free else QUESTIONS)[purpose]
    number = after.terms.paid[-1].number if purpose is Purpose.extend_paid else len(requests)
    until = requests[number - 1].until if number else 0
    json = visit.call("reservation_get", reservation_id=reservation_id).json  # only participants get it
    text = json and rules.signed_bytes(
        "bound", json=json, purpose=purpose, reservation_id=reservation_id, tid=tid, number=number, until=until
    )
    if is_new and until <= case.ends:
        question, button = "Withdraw your request?", "Withdraw it"
    asked = () if is_new else rules.can_sign(case, purpose, visit.deadline_time)
    words = [*words_of(visit, case, tid if purpose in (*PAYMENTS, Purpose.decline) else 0, is_whole=bool(json))]
    words += _terms(visit, after, purpose, tid, number)
    remarks = _replaced(visit, tid) if purpose in LATER and not is_new else []
    if is_new and case.proposal and not after.proposal:
        remarks.append(f"This withdraws version {case.proposal.number}, which waits for more room.")
    words += keep_in_mind(warnings_in(visit, case), remarks)
    is_credit = purpose in PAYMENTS and _payments(visit, purpose, tid, number)[:1] == [PaymentState.credit]
    closing = (
        ["It no longer counts as credit. Nothing else changes."]
        if is_credit
        else afterwards(visit, after, purpose, tid)
    )
    return {
        **heading(visit, question, [*words, ("Afterwards", closing)]),
        **signing(visit, purpose, tid, text or b""),
        "button": button,
        "others": [(visit.person(other), sign_path(reservation_id, purpose, other)) for other in asked if other != tid],
        "current": case.revision,
        "until": until if purpose in LATER else 0,
        "requests": len(case.terms.requests) if purpose in (*LATER, Purpose.decline) and not is_credit else "",
        "can_decline": purpose in PAYMENTS
        and not is_credit
        and tid in rules.can_sign(without_proposal(case), Purpose.decline, visit.deadline_time),
        **visit.command(f"reservation {_command(visit, purpose, number, until)} --key KEY", tid),
    }


def _payments(visit: PageRequest, purpose: Purpose, tid: int, number: int) -> list[PaymentState]:
    return [each.state for each in payments_in(visit, visit.case, number if purpose in LATER else 0, tid)]


def _command(visit: PageRequest, purpose: Purpose, number: int, until: int) -> str:
    """Return the words of the command that signs the same. It names the request, which the customer could replace."""
    reservation_id, requests = visit.case.reservation.id, len(visit.case.terms.requests)
    end = f'--until "{datetime.fromtimestamp(until, UTC):%Y-%m-%d %H:%M:%S}"'
    if purpose not in LATER:
        return f"sign {purpose} {reservation_id}"
    if number > requests:
        return f"extend {reservation_id} {end}"
    return f"sign {purpose} {reservation_id} {end if number == requests else f'--extension {number}'}"


def _terms(
    visit: PageRequest, after: Case, purpose: Purpose, tid: int, number: int
) -> Iterator[tuple[str, Iterable[str]]]:
    """Yield what a signature means for time and money. ``after`` has it."""
    case = visit.case
    if purpose in PAYMENTS:
        yield from terms_of_payment(visit, case, after, tid, number if purpose in LATER else 0)
    elif purpose is Purpose.extend:
        yield from terms_of_request(visit, after)
    elif purpose is Purpose.delete:
        yield otherwise(visit, case)
        yield "Money", money_after(visit, case, rules.as_deleted(after, visit.deadline_time, by_operator=False))
    elif purpose is not Purpose.decline:
        yield from terms_of_order(visit, case)
    elif after.is_over:
        yield "Money", money_after(visit, case, after)


def _replaced(visit: PageRequest, tid: int) -> list[str]:
    """Return a sentence if the latest request replaced one that a signer may have read, and may have been paid for."""
    case = visit.case
    end = case.end_of(tid) if tid in case.farmers else case.ends
    customer = visit.person(case.reservation.customer_tid)
    return [
        f"{customer} asked for {date(each.until)} before, and replaced that request. This page is about the new one."
        for each in case.terms.requests[-2:-1]
        if each.until > end and visit.number("request") in (0, len(case.terms.requests))
    ]


def _purpose(visit: PageRequest, case: Case) -> Purpose:
    """Return what is signed on this page.

    Raises:
        Redirect: the reservation, if the address names no purpose, and no signature is needed.
    """
    wanted = sorted(signatures_wanted(case), key=lambda each: each[0] != visit.caller.tid)
    word = visit.request.query_params.get("purpose") or next((purpose for _, purpose in wanted), "")
    if not word:  # the link of a reminder that came too late; what could be signed now is the deletion
        raise Redirect(f"/reservations/{case.reservation.id}")
    if word not in list(Purpose):
        raise InputError(f"must be one of {', '.join(Purpose)}", path="purpose")
    return Purpose(word)


def _asked(visit: PageRequest, case: Case, purpose: Purpose) -> tuple[int, Case]:
    """Return who signs on this page, and the reservation as it is with this signature.

    Raises:
        Redirect: the reservation, if this signature is not needed; or this page with purpose and signer in its address,
            as a reload must not ask for another signature.
    """
    reservation_id, given = case.reservation.id, visit.request.query_params
    done, now = Redirect(f"/reservations/{reservation_id}"), visit.deadline_time
    asked = rules.can_sign(case, purpose, now)
    tid = visit.number("as") or (visit.caller.tid if visit.caller.tid in asked else next(iter(asked), 0))
    try:
        if purpose is Purpose.extend_paid and 0 < (number := visit.number("request")) < len(case.terms.requests):
            answered = Answered(purpose, Answer(tid, number, "?", now), case.terms.requests[number - 1].until)
            after = rules.apply(case, answered, now).case
        else:
            after = rules.with_signature(case, purpose, tid, now, until=visit.number("until")) if tid else case
    except Conflict as error:
        raise done from error
    if after is case:
        raise done
    if not {"purpose", "as"} <= given.keys():
        raise Redirect(sign_path(reservation_id, purpose, tid))
    return tid, after


def extend_page(visit: PageRequest) -> PageData:
    """Return the data of the page on which a customer chooses a later end.

    Raises:
        Redirect: the page to sign this end; or the reservation, if it cannot run longer, or has this request already.
    """
    case, given, problem = visit.case, visit.request.query_params, ""
    path, customer = f"/reservations/{case.reservation.id}", case.reservation.customer_tid
    days, day = given.get("days", ""), given.get("date", "")
    if not can_extend(case):
        raise Redirect(path)
    try:
        until = int(datetime.fromisoformat(day).replace(tzinfo=UTC).timestamp()) if day else case.ends + int(days) * DAY
        if rules.with_signature(case, Purpose.extend, customer, visit.deadline_time, until=until) is case:
            raise Redirect(path)
        raise Redirect(f"{sign_path(case.reservation.id, Purpose.extend, customer)}&until={until}")
    except (ValueError, OverflowError):
        problem = "Give a number of days, or a date such as 2027-03-01." if days or day else ""
    except (Conflict, InputError) as error:
        problem = f"{error.message}."
    words = [("Now", [f"it ends {date(case.ends)}, in {visit.left(case.ends)}"])]
    words += [("Price", [f"{price} for 30 days"])] if (price := monthly_price(case)) else []
    return {**heading(visit, "How long should this app run?", words), "days": days, "day": day, "problem": problem}


def remind_page(visit: PageRequest) -> PageData:
    """Return a message for one person, or for all others who have to sign a reservation.

    Raises:
        Redirect: nobody has to sign.
    """
    person, reservation_id, more = visit.number("person"), visit.number("reservation"), 0
    ids, back = ([reservation_id], f"/reservations/{reservation_id}") if reservation_id else ([], "/")
    for actor in visit.call("reservations_attention", limit=EVERYBODY).actors if person else ():
        if actor.who == str(person) and actor.does in PURPOSE_OF:
            ids += actor.reservations
            more += actor.number - len(actor.reservations)
    base, names, lines = str(visit.request.base_url).rstrip("/"), dict[str, None](), []
    for case in visit.cases(ids):
        for tid, purpose in signatures_wanted(case):
            if tid == person or (not person and tid != visit.caller.tid):
                names[visit.person(tid)] = None
                path, until = task_path(case, purpose, tid), date(rules.next_deadline(case))
                lines.append((visit.person(tid), f"{line_of(case)}, before {until}: {base}{path}"))
    if not lines:
        raise Redirect(back)
    text = [f"- {name}: {line}" if len(names) > 1 else f"- {line}" for name, line in lines]
    text += [f"- and {more} more: {base}/"] if more else []
    message = "\n".join((f"Hello {', '.join(names)}, please sign:", *text))
    return {"names": list(names), "message": message, "back": back}
