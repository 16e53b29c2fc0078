"""Pages to sign, decide and remind. They never update themselves, so people sign what they have read."""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from datetime import UTC, datetime

from .. import rules
from ..errors import Conflict, InputError, PermissionDenied
from ..rules import PURPOSE_OF, Case, NextAction, PaymentReturned, Purpose, Retried, WorkloadKind
from ..words import DAY, as_sentence, date, span
from ._reservation import Payment, items_of, payments_to, signatures_wanted
from ._site import EVERYBODY, LATER, PAYMENTS, Facts, Redirect, Visit, sign_path
from ._words import contents_of, image_of, line_of, noun_of, title_of, variables_of

_QUESTIONS = {
    Purpose.customer: ("Order this?", "Sign the order"),
    Purpose.provision: ("Do you agree to this order?", "Agree"),
    Purpose.farmer: ("Were you paid for this?", "Confirm the payment"),
    Purpose.delete: ("Delete this for everybody who uses it?", "Sign the deletion"),
    Purpose.extend: ("Let this run longer?", "Sign the later end"),
    Purpose.extend_paid: ("Were you paid for the added time?", "Confirm the payment"),
    Purpose.decline: ("Decline this?", "Decline"),
}
"""The question and the button for each purpose."""


def sign_page(visit: Visit) -> Facts:
    """Return the data of the page on which one person signs for one purpose. Reminders link to it."""
    case, reservation_id = visit.case, visit.case.reservation.id
    purpose, tid, after = _asked(visit, case)
    requests, (question, button) = after.terms.requests, _QUESTIONS[purpose]
    number, until = len(requests), requests[-1].until if requests else 0
    reply = visit.call("reservation_get", reservation_id=reservation_id, status=True)
    json = reply.reservation.json  # only participants get it
    text = json and rules.signed_bytes(
        "bound", json=json, purpose=purpose, reservation_id=reservation_id, tid=tid, number=number, until=until
    )
    command = f"sign {purpose} {reservation_id}"
    if requests != case.terms.requests:
        command = f'extend {reservation_id} --until "{datetime.fromtimestamp(until, UTC):%Y-%m-%d %H:%M:%S}"'
        question, button = (question, button) if until > case.ends else ("Withdraw your request?", "Withdraw it")
    asked = rules.can_sign(case, purpose, visit.deadline_time) if requests == case.terms.requests else ()
    words = words_of(visit, after if purpose is Purpose.extend else case, purpose, tid, is_whole=bool(json))
    closing = [*keep_in_mind(reply.status.warnings), ("Afterwards", afterwards(visit, after, purpose, tid))]
    return {
        **_heading(visit, question, [*words, *closing]),
        **signing(visit, purpose, tid, text or b""),
        "button": button,
        "others": [(visit.person(other), sign_path(reservation_id, purpose, other)) for other in asked if other != tid],
        "until": until if purpose in LATER else 0,
        "can_decline": purpose in PAYMENTS and tid in rules.can_sign(case, Purpose.decline, visit.deadline_time),
        **visit.command(f"reservation {command} --key KEY", tid),
    }


def signing(visit: Visit, purpose: Purpose, tid: int, text: bytes) -> Facts:
    """Return what the browser needs to sign a text. It gets the bytes, too, as it changes the ends of lines."""
    signer = {"tid": tid, "name": visit.person(tid), "key": visit.key(tid)}
    return {"purpose": purpose, "signer": signer, "text": text.decode(), "bytes": text.hex()}


def _heading(visit: Visit, question: str, words: Iterable[tuple[str, Iterable[str]]]) -> Facts:
    """Return what each page says about its reservation."""
    return {"id": visit.case.reservation.id, "title": title_of(visit.case), "question": question, "words": list(words)}


def _asked(visit: Visit, case: Case) -> tuple[Purpose, int, Case]:
    """Return the purpose, who signs on this page, and the reservation as it is with this signature.

    Raises:
        Redirect: the reservation, if this signature is not needed; or this page with purpose and signer in its address,
            as a reload must not ask for another signature.
    """
    reservation_id, given = case.reservation.id, visit.request.query_params
    done, now = Redirect(f"/reservations/{reservation_id}"), visit.deadline_time
    word = given.get("purpose") or next((purpose for _, purpose in signatures_wanted(case)), "")
    if not word:  # the link of a reminder that came too late; what could be signed now is the deletion
        raise done
    if word not in list(Purpose):
        raise InputError(f"must be one of {', '.join(Purpose)}", path="purpose")
    purpose = Purpose(word)
    asked = rules.can_sign(case, purpose, now)
    tid = visit.number("as") or (visit.caller.tid if visit.caller.tid in asked else next(iter(asked), 0))
    try:
        after = rules.with_signature(case, purpose, tid, now, until=visit.number("until")) if tid else case
    except Conflict as error:
        raise done from error
    if after is case:
        raise done
    if not {"purpose", "as"} <= given.keys():
        raise Redirect(sign_path(reservation_id, purpose, tid))
    return purpose, tid, after


def words_of(
    visit: Visit, case: Case, purpose: Purpose, tid: int = 0, *, is_whole: bool = False
) -> Iterator[tuple[str, Iterable[str]]]:
    """Yield what is signed in words, as names with lines. Farmers see the part for which they are paid.

    ``is_whole`` is whether it says what containers run, which only participants see.
    """
    items, end = items_of(visit, case), case.ends
    of_order = rules.signers_of(case, Purpose.farmer), case.terms.prices
    farmers, prices = rules.unpaid(case) if purpose in LATER else of_order
    if purpose in (*PAYMENTS, Purpose.decline):
        farmers, end = (tid,), case.end_of(tid)
        items = [each for each in items if visit.place(each.node_id).farmer_tid == tid] or items
    yield "Ordered by", [visit.person(case.reservation.customer_tid)]
    parts = sorted((each for each in items if each.kind != "network"), key=lambda each: each.kind) or items
    numbers = Counter(", ".join(filter(None, (each.title, each.what))) for each in parts)
    yield "What", [f"{what}, {number} times" if number > 1 else what for what, number in numbers.items()]
    places = {each.node_id: visit.place(each.node_id) for each in items}
    yield from _contents(case, places) if is_whole else ()
    yield "Where", [f"{' in '.join(filter(None, place[:2]))}, node {visit.node(id_)}" for id_, place in places.items()]
    if purpose in LATER and (until := case.terms.requests[-1].until) > end:
        yield "How long", [f"{span(until - end)} more, until {date(until)}"]
    elif purpose is Purpose.delete:
        yield "Otherwise", [f"it ends {date(end)}, in {visit.left(end)}"]
    elif purpose not in (Purpose.decline, *LATER):
        yield "How long", [f"{visit.left(end)}, until {date(end)}"]
    if farmers and purpose not in (Purpose.delete, Purpose.decline):
        yield "Price", map(_price_in_words, payments_to(visit, case, farmers, prices))
    if (
        purpose in (Purpose.customer, Purpose.provision)
        and case.reservation.data_reservation.signing_request_delete.signers
    ):
        yield "Deleted by", [rules.quorum(case, Purpose.delete).who(visit.person) or "those who signed that already"]


def keep_in_mind(warnings: Sequence[str], remarks: Sequence[str] = ()) -> list[tuple[str, Iterable[str]]]:
    """Return the warnings of a status and some sentences as a name with lines, if there are any."""
    return [("Keep in mind", [*map(as_sentence, warnings), *remarks])] if warnings or remarks else []


def _price_in_words(payment: Payment) -> str:
    words = f"{payment.amount} to {payment.farmer}" if payment.amount else f"as agreed with {payment.farmer}"
    return f"{words}, account {payment.account}" if payment.account else words


def _contents(case: Case, node_ids: Collection[str]) -> Iterator[tuple[str, Iterable[str]]]:
    """Yield what runs in the containers on some nodes. Those that run their image as it is are named together."""
    plain = []
    for found in rules.workloads_of(case.reservation.data_reservation, case.options):
        if found.kind is not WorkloadKind.container or found.workload.node_id not in node_ids:
            continue
        if found.options or found.workload.entrypoint:
            lines = [f"{label}: {text}" for label, text in contents_of(found)]
            yield f"Container {rules.label_of(case, found.workload.workload_id)}", lines
        else:
            plain.append(found)
    variables = [line for each in plain for line in variables_of(each)]
    for name, lines in {"Images": [image_of(each) for each in plain], "Settings": variables}.items():
        if lines:
            yield name, dict.fromkeys(lines)


def afterwards(visit: Visit, case: Case, purpose: Purpose, tid: int = 0) -> Iterator[str]:
    """Yield what happens after a signature, which the reservation has: who else has to sign, and what the nodes do."""
    if purpose in PAYMENTS and case.terms.paid and case.terms.paid[-1].is_late:
        yield f"It comes too late to count. Return the money to {visit.person(case.reservation.customer_tid)}."
        return
    for each, counted in rules.still_needed(case, purpose) if tid else ():
        if each in PAYMENTS and purpose is Purpose.customer:
            yield f"You pay within {visit.left(rules.next_deadline(case))}."
        yield f"{counted.who(visit.person)} must {'confirm the payment' if each in PAYMENTS else 'sign, too'}."
    is_running = case.state in (NextAction.deploy, NextAction.delete)
    if purpose in LATER:
        yield f"Then it runs until {date(case.terms.requests[-1].until)}."
    elif purpose is Purpose.decline and is_running:
        yield f"What runs at your nodes ends {date(case.end_of(tid))}, as before."
    elif purpose not in (Purpose.delete, Purpose.decline):
        yield "Then its nodes run it."
    elif is_running:
        yield "Its nodes remove all of it, with its data. This cannot be undone."
    else:
        yield "It never runs. This cannot be undone."


def extend_page(visit: Visit) -> Facts:
    """Return the data of the page on which a customer chooses a later end.

    Raises:
        Redirect: the page to sign this end; or the reservation, if it does not run, or has this request already.
    """
    case, given, problem = visit.case, visit.request.query_params, ""
    path, customer = f"/reservations/{case.reservation.id}", case.reservation.customer_tid
    days, day = given.get("days", ""), given.get("date", "")
    if case.state is not NextAction.deploy:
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
    return {**_heading(visit, "How long should this run?", words), "days": days, "day": day, "problem": problem}


def delete_page(visit: Visit) -> Facts:
    """Return the data of the page on which the operator deletes a reservation, or delete it if its id was typed.

    Raises:
        Redirect: the reservation was deleted, now or before.
        PermissionDenied: the user is not the operator.
    """
    if not visit.may_delete:
        raise PermissionDenied("only the operator can delete reservations here; customers sign the deletion")
    case, (question, _) = visit.case, _QUESTIONS[Purpose.delete]
    if not rules.can_sign(case, Purpose.delete, visit.deadline_time):
        raise Redirect(f"/reservations/{case.reservation.id}")
    status = visit.call("reservation_get", reservation_id=case.reservation.id, status=True).status
    words = [*words_of(visit, case, Purpose.delete), *keep_in_mind(status.warnings)]
    words.append(("Afterwards", afterwards(visit, case, Purpose.delete)))
    sent = _send(visit, "sign_delete", loses=True, reservation_id=case.reservation.id)
    return {**_heading(visit, question, words), **sent, "button": "Delete"}


def retry_page(visit: Visit) -> Facts:
    """Return the data of the page on which the customer lets a failed workload be tried again, or do so.

    Raises:
        Redirect: the reservation, if it was done, or cannot be done.
    """
    case, number = visit.case, visit.number("workload")
    gwid, deleted = rules.format_gwid(case.reservation.id, number), _deleted(visit, Retried(number, delete_data=True))
    if deleted is None:
        raise Redirect(f"/reservations/{case.reservation.id}")
    parts = [each for each in items_of(visit, case) if each.id in deleted]
    items = [", ".join(filter(None, (f"{noun_of(each.kind)} {each.label}", each.what))) for each in parts]
    after = ["Its node deletes what is left of it, and starts it again."]
    if loses := _deleted(visit, Retried(number)) is None:
        after.append("All data on it is lost. If you need it, wait: the node may still mend it.")
    command = f"workload retry {gwid}{' --delete-data' if loses else ''}"
    return {
        **_heading(visit, "Try this again?", [("What", items), ("Afterwards", after)]),
        **_send(visit, "workload_retry", command, loses=loses, gwid=gwid, delete_data=loses),
        "button": "Delete the data, and try again" if loses else "Try again",
    }


def returned_page(visit: Visit) -> Facts:
    """Return the data of the page on which the customer says that a farmer has returned money, or do so.

    Raises:
        Redirect: the reservation, if it was done, or the farmer has nothing to return.
    """
    case, tid = visit.case, visit.number("from")
    number, deleted = case.reservation.id, _deleted(visit, PaymentReturned(tid))
    if deleted is None:
        raise Redirect(f"/reservations/{number}")
    owed = [f"{each.amount or 'money'}: {each.reason}" for each in rules.refunds_of(case) if each.farmer_tid == tid]
    words = [("Who", [visit.person(tid)]), ("What", owed)]
    if deleted:
        words.append(("Afterwards", [f"These parts are deleted, with their data: {', '.join(sorted(deleted))}."]))
    command, sent = f"reservation returned {number} --from {tid}", {"reservation_id": number, "tid": tid}
    return {
        **_heading(visit, "Do you have the money back?", words),
        **_send(visit, "payment_returned", command, loses=bool(deleted), **sent),
        "button": "The money is back",
    }


def _deleted(visit: Visit, event: Retried | PaymentReturned) -> set[str] | None:
    """Return the workloads that a decision of the customer deletes; None if it is impossible, or was made before."""
    try:
        step = rules.apply(visit.case, event, visit.deadline_time)
    except Conflict:
        return None
    return (
        {rules.format_gwid(visit.case.reservation.id, number) for _, number in step.enqueue} if step.changed else None
    )


def _send(visit: Visit, call: str, command: str = "", *, loses: bool, **arguments: object) -> Facts:
    """Make a call if its form was sent, and return what the form needs. Others get the command for the customer.

    ``loses`` is whether data is lost, which has to be confirmed with the id of the reservation.

    Raises:
        Redirect: the reservation, after the call.
    """
    reservation, form, problem = visit.case.reservation, visit.form, ""
    if form is not None and loses and form.get("id", "").strip() != str(reservation.id):
        problem = f"Type {reservation.id} to delete it."
    elif form is not None:
        try:
            visit.call(call, **arguments)
        except Conflict as error:
            problem = f"{error.message}."
        else:
            raise Redirect(f"/reservations/{reservation.id}")
    customer = visit.person(reservation.customer_tid)
    may = visit.may_delete or visit.caller.tid == reservation.customer_tid
    facts = {"loses": loses, "problem": problem, "customer": customer, "may": may}
    return facts | ({} if may else visit.command(command, reservation.customer_tid, needs_login=True))


def remind_page(visit: Visit) -> Facts:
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
                path, until = sign_path(case.reservation.id, purpose, tid), date(rules.next_deadline(case))
                lines.append((visit.person(tid), f"{line_of(case)}, before {until}: {base}{path}"))
    if not lines:
        raise Redirect(back)
    text = [f"- {name}: {line}" if len(names) > 1 else f"- {line}" for name, line in lines]
    text += [f"- and {more} more: {base}/"] if more else []
    message = "\n".join((f"Hello {', '.join(names)}, please sign:", *text))
    return {"names": list(names), "message": message, "back": back}
