"""The summary on a page that signs: the reservation, its duration and price, and what happens afterwards.

A summary is a list of rows, each ``(label, lines)``.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence

from .... import rules
from ....common.words import date, span
from ....rules import SIGNING, NextAction, Payment, Purpose, ReservationState, WorkloadKind
from ....rules.money._bills import ACCEPTED_AS_PREPAID
from ....rules.money._due import is_private
from ._hints import sentence_of, word_remark
from ._labels import contents_of, describe_site, image_of, part_label, present, title_of, variables_of
from ._location import list_places, warn_of_relays
from ._money import PAID_DAYS, once_accepted, payments_in, price_rows, without_proposal
from ._parts import items_of
from ._site import EXTENDING, PAYMENTS, PageData, PageRequest
from ._state import describe_end, describe_grace

_Summary = Iterator[tuple[str, Iterable[str]]]


def signing(page: PageRequest, purpose: Purpose, tid: int, text: bytes) -> PageData:
    """Return what the browser needs to sign. The bytes are also given in hex, as HTML changes line endings."""
    signer = {"tid": tid, "name": page.person(tid), "key": page.key(tid)}
    return {"purpose": purpose, "signer": signer, "text": text.decode(), "bytes": text.hex()}


def heading(page: PageRequest, question: str, summary: Iterable[tuple[str, Iterable[str]]]) -> PageData:
    """Return the title, the question and the summary of a page."""
    return {
        "id": page.case.reservation.id,
        "title": title_of(page.case),
        "question": question,
        "summary": list(summary),
    }


def summary_of(page: PageRequest, case: ReservationState, farmer: int = 0, *, is_whole: bool = False) -> _Summary:
    """Yield the summary of a reservation. A farmer gets the part that runs on her nodes.

    ``is_whole`` adds images, options and variables, which only parties may see.
    """
    case = present(case)
    items = items_of(page, case)
    items = [each for each in items if case.owner_of(each.node_id) == farmer] or items
    yield "App of" if is_private(case) else "Ordered by", [page.person(case.reservation.customer_tid)]
    if case.revision > 1:
        yield "Revision", [str(case.revision)]
    parts = sorted((each for each in items if each.kind != "network"), key=lambda each: each.kind) or items
    numbers = Counter(", ".join(filter(None, (each.title, each.what))) for each in parts)
    yield "What", [f"{what}, {number} times" if number > 1 else what for what, number in numbers.items()]
    node_ids = dict.fromkeys(item.node_id for item in items)
    yield from _contents(case, node_ids) if is_whole else ()
    if sites := [each for each in case.terms.sites if each.node_id in node_ids]:
        yield "Public at", [describe_site(case, each) for each in sites]
    yield "Where", list_places(page, case, node_ids, with_ids=bool(farmer) or not is_whole)


def terms_of_order(page: PageRequest, case: ReservationState) -> _Summary:
    """Yield who sees its traffic, the duration, the price and who deletes it, for the customer and co-signers."""
    if warnings := list(warn_of_relays(page, case)):
        yield "Privacy", warnings
    payments = payments_in(page, once_accepted(page, case), 0)
    if page.shows_end(case):
        yield "How long", _time_of_order(page, case, payments, case.first_end)
        yield "At its end", [describe_grace(case)]
    if not is_private(case):
        yield from price_rows(page, payments)
    if case.reservation.data_reservation.signing_request_delete.signers:
        yield "Deleted by", [rules.quorum(case, Purpose.delete).who(page.person)]


def terms_of_request(page: PageRequest, case: ReservationState) -> _Summary:
    """Yield how much time the latest request adds and what it costs, for the customer and co-signers."""
    if (until := case.terms.requests[-1].until) > case.ends:
        yield "How long", [f"{span(until - case.ends)} more, until {date(until)}"]
    if not is_private(case):
        yield from price_rows(page, payments_in(page, once_accepted(page, case), len(case.terms.requests)))


def terms_of_payment(
    page: PageRequest, case: ReservationState, after: ReservationState, farmer: int, number: int
) -> _Summary:
    """Yield the time, amount and reference of what a farmer confirms. ``after`` has her signature."""
    confirmed = payments_in(page, after, number, farmer)
    for each in confirmed[:1]:
        if not number:
            yield "How long", _time_of_order(page, after, confirmed, each.ends)
        elif each.ends > each.begins:
            yield "How long", [f"{span(each.ends - each.begins)} more, until {date(each.ends)}"]
    yield from price_rows(page, payments_in(page, case, number, farmer) or confirmed)


def _time_of_order(page: PageRequest, case: ReservationState, payments: Sequence[Payment], end: int) -> list[str]:
    """Describe the duration of an order. A paid duration does not shrink while the order waits."""
    if not (case.terms.prices and payments):
        return [f"{page.left(end)}, until {date(end)}"]
    text = f"{span(payments[0].ends - payments[0].begins)}, until {date(end)}"
    return [f"{text} or later", PAID_DAYS] if case.state in SIGNING else [text]


def otherwise(page: PageRequest, case: ReservationState) -> tuple[str, Iterable[str]]:
    """Return when a reservation ends if nobody deletes it."""
    if case.state in SIGNING:
        return "Otherwise", [f"it waits for its signatures until {date(rules.next_deadline(case))}"]
    return "Otherwise", [describe_end(page, case) if page.shows_end(case) or case.terms.suspended else "it stays"]


def keep_in_mind(warnings: Sequence[str], remarks: Sequence[str] = ()) -> list[tuple[str, Iterable[str]]]:
    """Return the row "Keep in mind", if there are warnings or remarks."""
    lines = [*map(sentence_of, warnings), *map(word_remark, remarks)]
    return [("Keep in mind", lines)] if lines else []


def _contents(case: ReservationState, node_ids: Collection[str]) -> Iterator[tuple[str, Iterable[str]]]:
    """Yield the images and options of the containers on some nodes. Those without options share two rows."""
    plain = []
    shells = []
    for ref in rules.workloads_of(case.reservation.data_reservation, case.options):
        if ref.kind is not WorkloadKind.container or ref.container.node_id not in node_ids:
            continue
        if ref.container.interactive and rules.image_form(ref.container.flist) == "docker":
            shells.append(part_label(case, ref.workload_id))
        if ref.options or ref.container.entrypoint:
            # The row "What" has its cores.
            lines = [f"{label}: {text}" for label, text in contents_of(ref) if label != "reserves"]
            yield f"Service {part_label(case, ref.workload_id)}", lines
        else:
            plain.append(ref)
    variables = [line for each in plain for line in variables_of(each)]
    for name, lines in {"Images": [image_of(each) for each in plain], "Variables": variables}.items():
        if lines:
            yield name, dict.fromkeys(lines)
    data = case.reservation.data_reservation
    if shells and (data.signing_request_provision.signers or data.signing_request_delete.signers):
        yield "Shell", [f"Its customer can run commands and change files in {', '.join(shells)} without other signers."]


def who_else(page: PageRequest, case: ReservationState, purpose: Purpose) -> Iterator[str]:
    """Yield who else has to sign, and who has to be paid."""
    for step, counted in rules.still_needed(case, purpose):
        if step not in (*PAYMENTS, Purpose.change_paid):
            yield f"{counted.who(page.person)} must sign, too."
            continue
        ahead = case if purpose in (*PAYMENTS, Purpose.change_paid) else once_accepted(page, case)
        missing = rules.quorum(ahead, step).missing
        free = [page.person(tid) for tid in missing if rules.is_free(ahead, tid)]
        if paid := [page.person(tid) for tid in missing if not rules.is_free(ahead, tid)]:
            if purpose is Purpose.customer:
                yield f"You pay within {page.left(rules.next_deadline(case))}."
            yield f"{' and '.join(paid)} must confirm the payment."
        if free:
            yield f"{' and '.join(free)} must accept it."
        if is_private(case):
            continue
        for each in [each for each in _acceptances(ahead) if each not in _acceptances(case)]:
            if each.rule == ACCEPTED_AS_PREPAID:
                yield f"The balance at {page.person(each.tid)} pays for it at once."
                continue
            credit = "" if rules.is_free(ahead, each.tid) else ", and is paid afterwards"
            yield f"{page.person(each.tid)} accepts it by a rule{credit}."


def _acceptances(case: ReservationState) -> list[rules.AutoAcceptance]:
    return [*case.growth.accepted] if case.growth else [*case.terms.accepted]


def afterwards(page: PageRequest, case: ReservationState, purpose: Purpose, tid: int = 0) -> Iterator[str]:
    """Yield who else has to sign, and what the nodes do then. ``case`` includes the new signature."""
    case = without_proposal(case)
    if purpose in PAYMENTS and case.terms.paid and case.terms.paid[-1].is_late:
        money = (
            "" if rules.is_free(case, tid) else f" Return the money to {page.person(case.reservation.customer_tid)}."
        )
        yield f"It comes too late to count.{money}"
        return
    yield from who_else(page, case, purpose) if tid else ()
    is_running = case.state in (NextAction.deploy, NextAction.delete)
    if purpose in EXTENDING:
        yield f"Then it runs until {date(case.terms.requests[-1].until)}."
    elif purpose is Purpose.decline and is_running:
        yield f"What runs on your nodes ends {date(case.end_of(tid))}, as before."
    elif purpose not in (Purpose.delete, Purpose.decline):
        yield "Then it starts."
    elif is_running:
        yield "Its nodes remove all of it, with its data. This cannot be undone."
    else:
        yield "It never runs. This cannot be undone."
