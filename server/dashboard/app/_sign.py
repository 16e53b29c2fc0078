"""The pages that sign, extend and remind. They have no live updates, so people sign what they have read."""

from collections.abc import Iterable, Iterator
from datetime import UTC, datetime

from .... import rules
from ....apps._guards import warn_of_deleted_backups, warn_of_unsaved_data
from ....client.status._wal import warn_of_shared_logs
from ....common.words import DAY, date
from ....errors import Conflict, InputError
from ....rules import PURPOSE_OF, Approval, ExtensionSigned, Purpose, ReservationState
from ..change._review import revision_page
from ..page._labels import line_of
from ..page._money import (
    costs_nothing,
    describe_late_confirmation,
    money_after,
    monthly_price,
    payments_in,
    without_proposal,
)
from ..page._sign_summary import (
    afterwards,
    heading,
    keep_in_mind,
    otherwise,
    signing,
    summary_of,
    terms_of_order,
    terms_of_payment,
    terms_of_request,
)
from ..page._signatures import signatures_wanted
from ..page._site import EXTENDING, NO_LIMIT, PAYMENTS, REVISING, PageData, PageRequest, Redirect, sign_path, task_path
from ..page._state import can_extend, describe_end
from ..page._warnings import warnings_in

QUESTIONS = {
    Purpose.customer: ("Order this?", "Sign the order"),
    Purpose.provision: ("Do you agree to this order?", "Agree"),
    Purpose.farmer: ("Were you paid for this?", "Confirm the payment"),
    Purpose.delete: ("Delete this app for everybody who uses it?", "Sign the deletion"),
    Purpose.extend: ("Let this app run longer?", "Sign the extension"),
    Purpose.extend_paid: ("Were you paid for the added time?", "Confirm the payment"),
    Purpose.decline: ("Decline this?", "Decline"),
}
"""The question and the button for each purpose."""
_FREE_QUESTIONS = {
    Purpose.farmer: ("Accept this free order?", "Accept"),
    Purpose.extend_paid: ("Let this run longer, for free?", "Accept"),
}
"""The same for farmers who are not paid."""


def sign_page(page: PageRequest) -> PageData:
    """Return the data of the page on which one person signs for one purpose. Reminders link to it.

    The summary and the bytes to sign come from the same snapshot of the reservation.
    """
    case = page.case
    reservation_id = page.case.reservation.id
    purpose = _purpose(page, case)
    if purpose is Purpose.renew:
        raise Redirect(f"/reservations/{reservation_id}/renew")
    if purpose in REVISING or (purpose is Purpose.decline and (case.growth or page.number("revision"))):
        return revision_page(page, purpose)
    tid, after = _asked(page, case, purpose)
    requests = after.terms.requests
    is_new = after.terms.requests != case.terms.requests
    is_free = purpose in PAYMENTS and rules.is_free(without_proposal(case), tid)
    question, button = (_FREE_QUESTIONS if is_free else QUESTIONS)[purpose]
    number = after.terms.paid[-1].number if purpose is Purpose.extend_paid else len(requests)
    until = requests[number - 1].until if number else 0
    json = page.calls.reservation_get(reservation_id=reservation_id).json  # only participants get it
    text = json and rules.signed_bytes(
        "bound", json=json, purpose=purpose, reservation_id=reservation_id, tid=tid, number=number, until=until
    )
    if is_new and until <= case.ends:
        question = "Withdraw your request?"
        button = "Withdraw it"
    elif is_new and _has_open_request(case):
        button = "Replace the request"
    asked = () if is_new else rules.can_sign(case, purpose, page.deadline_time)
    summary = [*summary_of(page, case, tid if purpose in (*PAYMENTS, Purpose.decline) else 0, is_whole=bool(json))]
    summary += _terms(page, after, purpose, tid, number)
    remarks = _replaced(page, tid) if purpose in EXTENDING and not is_new else []
    if purpose is Purpose.delete:
        app = page.calls.reservation_get(reservation_id=reservation_id, status=True, current=True)
        remarks += warn_of_unsaved_data(app, page.now)
        remarks += warn_of_shared_logs(app.reservation.results)
        remarks += warn_of_deleted_backups(app)
    summary += keep_in_mind(warnings_in(page, case, until if is_new else 0), remarks)
    payments = payments_in(page, case, number if purpose in EXTENDING else 0, tid) if purpose in PAYMENTS else []
    settled = describe_late_confirmation(payments)
    closing = [settled] if settled else afterwards(page, after, purpose, tid)
    return {
        **heading(page, question, [*summary, ("Afterwards", closing)]),
        **signing(page, purpose, tid, text or b""),
        "button": button,
        "important": [*_warn_of_replacement(page, case), *_warn_of_dropped_revision(case, after)] if is_new else [],
        "others": [(page.person(other), sign_path(reservation_id, purpose, other)) for other in asked if other != tid],
        "current": case.revision,
        "until": until if purpose in EXTENDING else 0,
        "requests": len(case.terms.requests) if purpose in (*EXTENDING, Purpose.decline) and not settled else "",
        "can_decline": purpose in PAYMENTS
        and not settled
        and tid in rules.can_sign(without_proposal(case), Purpose.decline, page.deadline_time),
        **page.command(_write_command(case, purpose, tid, number, until), tid),
    }


def _has_open_request(case: ReservationState) -> bool:
    return any(request.until > case.ends for request in case.terms.requests[-1:])


def _warn_of_replacement(page: PageRequest, case: ReservationState) -> Iterator[str]:
    """Yield what a customer has to know before she signs a request, while her last one is not answered."""
    if not _has_open_request(case):
        return
    requests = case.terms.requests
    yield f"This replaces your request to run it until {date(requests[-1].until)}, which still waits."
    if not costs_nothing(case):
        references = " and ".join(f"“{payment.reference}”" for payment in payments_in(page, case, len(requests)))
        paid = f"If you have paid for that ({references})" if references else "If you have paid for that"
        yield f"{paid}, do not sign: your payment would not count. Wait until the farmer has confirmed it."


def _warn_of_dropped_revision(case: ReservationState, after: ReservationState) -> Iterator[str]:
    if case.proposal and not after.proposal:
        yield f"It drops revision {case.proposal.number}, which still waits. If you have paid for that, do not sign."


def _write_command(case: ReservationState, purpose: Purpose, tid: int, number: int, until: int) -> str:
    """Return the arguments of the equivalent command. They name the request, as the customer could replace it."""
    reservation_id = case.reservation.id
    if purpose is Purpose.delete:
        return f"down -v {reservation_id}"
    if purpose is Purpose.decline:
        return f"reservation decline {reservation_id}"
    if purpose not in EXTENDING:
        return f"reservation sign {purpose} {reservation_id}"
    command = f"reservation extend {reservation_id}"
    if purpose is Purpose.extend_paid:
        command += f" --extension {number}"
        if tid == case.reservation.customer_tid:  # the customer's --until would ask for that end
            return command
    elif tid in case.farmers and tid != case.reservation.customer_tid:
        # Once the co-signers have agreed, the usual command would confirm the payment for the farmer.
        command = f"reservation sign {purpose} {reservation_id}"
    return f'{command} --until "{datetime.fromtimestamp(until, UTC):%Y-%m-%d %H:%M:%S}"'


def _terms(
    page: PageRequest, after: ReservationState, purpose: Purpose, tid: int, number: int
) -> Iterator[tuple[str, Iterable[str]]]:
    """Yield the summary rows about time and money. ``after`` is the reservation with this signature."""
    case = page.case
    if purpose in PAYMENTS:
        yield from terms_of_payment(page, case, after, tid, number if purpose in EXTENDING else 0)
    elif purpose is Purpose.extend:
        yield from terms_of_request(page, after)
    elif purpose is Purpose.delete:
        yield otherwise(page, case)
        if page.shows_money:
            yield "Money", money_after(page, case, rules.as_deleted(after, page.deadline_time, by_operator=False))
    elif purpose is not Purpose.decline:
        yield from terms_of_order(page, case)
    elif after.is_over:
        yield "Money", money_after(page, case, after)


def _replaced(page: PageRequest, tid: int) -> list[str]:
    """Return a remark if the latest request replaced one that the signer may have read, or been paid for."""
    case = page.case
    end = case.end_of(tid) if tid in case.farmers else case.ends
    customer = page.person(case.reservation.customer_tid)
    return [
        f"{customer} asked for {date(each.until)} before, and replaced that request. This page is about the new one."
        for each in case.terms.requests[-2:-1]
        if each.until > end and page.number("request") in (0, len(case.terms.requests))
    ]


def _purpose(page: PageRequest, case: ReservationState) -> Purpose:
    """Return what is signed on this page.

    Raises:
        Redirect: the reservation, if the URL names no purpose, and no signature is needed.
    """
    wanted = sorted(signatures_wanted(case), key=lambda each: each[0] != page.caller.tid)
    word = page.request.query_params.get("purpose") or next((purpose for _, purpose in wanted), "")
    if not word:  # a stale reminder; do not offer the deletion instead
        raise Redirect(f"/reservations/{case.reservation.id}")
    purposes = [*QUESTIONS, *REVISING]
    if word not in purposes:
        raise InputError(f"must be one of {', '.join(purposes)}", path="purpose")
    return Purpose(word)


def _asked(page: PageRequest, case: ReservationState, purpose: Purpose) -> tuple[int, ReservationState]:
    """Return who signs on this page, and the reservation as it is with this signature.

    Raises:
        Redirect: the reservation, if this signature is not needed; or this page with purpose and signer in its URL,
            as a reload must not ask for another signature.
    """
    reservation_id = case.reservation.id
    given = page.request.query_params
    done = Redirect(f"/reservations/{reservation_id}")
    now = page.deadline_time
    asked = rules.can_sign(case, purpose, now)
    tid = page.number("as") or (page.caller.tid if page.caller.tid in asked else next(iter(asked), 0))
    try:
        if purpose is Purpose.extend_paid and 0 < (number := page.number("request")) < len(case.terms.requests):
            answered = ExtensionSigned(purpose, Approval(tid, number, "?", now), case.terms.requests[number - 1].until)
            after = rules.apply(case, answered, now).case
        else:
            after = rules.with_signature(case, purpose, tid, now, until=page.number("until")) if tid else case
    except Conflict as error:
        raise done from error
    if after is case:
        raise done
    if not {"purpose", "as"} <= given.keys():
        raise Redirect(sign_path(reservation_id, purpose, tid))
    return tid, after


def extend_page(page: PageRequest) -> PageData:
    """Return the data of the page on which a customer chooses the new end.

    Raises:
        Redirect: the page to sign this end; or the reservation, if it cannot run longer, or has this request already.
    """
    case = page.case
    given = page.request.query_params
    problem = ""
    path = f"/reservations/{case.reservation.id}"
    customer = case.reservation.customer_tid
    days = given.get("days", "")
    day = given.get("date", "")
    if not can_extend(case):
        raise Redirect(path)
    try:
        until = int(datetime.fromisoformat(day).replace(tzinfo=UTC).timestamp()) if day else case.ends + int(days) * DAY
        if rules.with_signature(case, Purpose.extend, customer, page.deadline_time, until=until) is case:
            raise Redirect(path)
        raise Redirect(f"{sign_path(case.reservation.id, Purpose.extend, customer)}&until={until}")
    except ValueError, OverflowError:
        if "days" in given or day:
            problem = "Give a number of days, or a date such as 2027-03-01."
        else:
            days = "30"  # the period of prices
    except (Conflict, InputError) as error:
        problem = f"{error.message}."
    summary: list[tuple[str, Iterable[str]]] = [("Now", [describe_end(page, case)])]
    summary += [("Price", [f"{price} for 30 days"])] if (price := monthly_price(case)) else []
    summary += keep_in_mind(warnings_in(page, case))
    typed = {"days": days, "day": day, "problem": problem, "important": list(_warn_of_replacement(page, case))}
    return {**heading(page, "How long should this app run?", summary), **typed}


def remind_page(page: PageRequest) -> PageData:
    """Return a message for one person, or for all others who have to sign a reservation.

    Raises:
        Redirect: nobody has to sign.
    """
    person = page.number("person")
    reservation_id = page.number("reservation")
    more = 0
    ids, back = ([reservation_id], f"/reservations/{reservation_id}") if reservation_id else ([], "/")
    for actor in page.calls.reservations_attention(limit=NO_LIMIT).actors if person else ():
        if actor.who == str(person) and actor.does in PURPOSE_OF:
            ids += actor.reservations
            more += actor.number - len(actor.reservations)
    base = str(page.request.base_url).rstrip("/")
    names = dict[str, None]()
    lines = []
    for case in page.cases(ids):
        for tid, purpose in signatures_wanted(case):
            if tid == person or (not person and tid != page.caller.tid):
                names[page.person(tid)] = None
                path = task_path(case, purpose, tid)
                until = date(rules.next_stop(case))
                lines.append((page.person(tid), f"{line_of(case)}, before {until}: {base}{path}"))
    if not lines:
        raise Redirect(back)
    text = [f"- {name}: {line}" if len(names) > 1 else f"- {line}" for name, line in lines]
    text += [f"- and {more} more: {base}/"] if more else []
    message = "\n".join((f"Hello {', '.join(names)}, please sign:", *text))
    return {"names": list(names), "message": message, "back": back}
