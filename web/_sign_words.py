"""What a signature is for, in words: the order, its time and price, and what happens afterwards."""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence

from .. import rules
from ..rules import SIGNING, Case, NextAction, Payment, Purpose, WorkloadKind
from ..words import as_sentence, date, span
from ._money import PAID_DAYS, foreseen, payments_in, price_words, without_proposal
from ._parts import items_of
from ._site import LATER, PAYMENTS, PageData, PageRequest
from ._words import contents_of, image_of, part_label, present, site_in_words, title_of, variables_of

_Words = Iterator[tuple[str, Iterable[str]]]


def signing(visit: PageRequest, purpose: Purpose, tid: int, text: bytes) -> PageData:
    """Return what the browser needs to sign a text. It gets the bytes, too, as it changes the ends of lines."""
    signer = {"tid": tid, "name": visit.person(tid), "key": visit.key(tid)}
    return {"purpose": purpose, "signer": signer, "text": text.decode(), "bytes": text.hex()}


def heading(visit: PageRequest, question: str, words: Iterable[tuple[str, Iterable[str]]]) -> PageData:
    """Return what each page says about its reservation."""
    return {"id": visit.case.reservation.id, "title": title_of(visit.case), "question": question, "words": list(words)}


def words_of(visit: PageRequest, case: Case, farmer: int = 0, *, is_whole: bool = False) -> _Words:
    """Yield what an order is, as names with lines. A farmer sees the part that runs on her nodes.

    ``is_whole`` is whether it says what containers run, which only participants see.
    """
    case = present(case)
    items = items_of(visit, case)
    items = [each for each in items if case.owner_of(each.node_id) == farmer] or items
    yield "Ordered by", [visit.person(case.reservation.customer_tid)]
    yield from [("Version", [str(case.revision)])] * (case.revision > 1)
    parts = sorted((each for each in items if each.kind != "network"), key=lambda each: each.kind) or items
    numbers = Counter(", ".join(filter(None, (each.title, each.what))) for each in parts)
    yield "What", [f"{what}, {number} times" if number > 1 else what for what, number in numbers.items()]
    places = {each.node_id: visit.place(each.node_id) for each in items}
    yield from _contents(case, places) if is_whole else ()
    if sites := [each for each in case.terms.sites if each.node_id in places]:
        yield "Public at", [site_in_words(case, each) for each in sites]
    yield (
        "Where",
        [f"{' in '.join(filter(None, place[:2]))}, machine {visit.node(id_)}" for id_, place in places.items()],
    )


def terms_of_order(visit: PageRequest, case: Case) -> _Words:
    """Yield for how long an order is, what it costs and who can delete it, for its customer and co-signers."""
    payments = payments_in(visit, foreseen(visit, case), 0)
    yield "How long", _time_of_order(visit, case, payments, case.first_end)
    yield from price_words(visit, payments)
    if case.reservation.data_reservation.signing_request_delete.signers:
        yield "Deleted by", [rules.quorum(case, Purpose.delete).who(visit.person)]


def terms_of_request(visit: PageRequest, case: Case) -> _Words:
    """Yield how much time the latest request adds and what it costs, for the customer and co-signers."""
    if (until := case.terms.requests[-1].until) > case.ends:
        yield "How long", [f"{span(until - case.ends)} more, until {date(until)}"]
    yield from price_words(visit, payments_in(visit, foreseen(visit, case), len(case.terms.requests)))


def terms_of_payment(visit: PageRequest, case: Case, after: Case, farmer: int, number: int) -> _Words:
    """Yield the time, amount and reference of what a farmer confirms. ``after`` has her signature."""
    confirmed = payments_in(visit, after, number, farmer)
    for each in confirmed[:1]:
        if not number:
            yield "How long", _time_of_order(visit, after, confirmed, each.ends)
        elif each.ends > each.begins:
            yield "How long", [f"{span(each.ends - each.begins)} more, until {date(each.ends)}"]
    yield from price_words(visit, payments_in(visit, case, number, farmer) or confirmed)


def _time_of_order(visit: PageRequest, case: Case, payments: Sequence[Payment], end: int) -> list[str]:
    """Return for how long an order runs. With a price, that does not shrink while it waits."""
    if not (case.terms.prices and payments):
        return [f"{visit.left(end)}, until {date(end)}"]
    words = f"{span(payments[0].ends - payments[0].begins)}, until {date(end)}"
    return [f"{words} or later", PAID_DAYS] if case.state in SIGNING else [words]


def otherwise(visit: PageRequest, case: Case) -> tuple[str, Iterable[str]]:
    """Return when a reservation ends if nobody deletes it."""
    if case.state in SIGNING:
        return "Otherwise", [f"it waits for its signatures until {date(rules.next_deadline(case))}"]
    return "Otherwise", [f"it ends {date(case.ends)}, in {visit.left(case.ends)}"]


def keep_in_mind(warnings: Sequence[str], remarks: Sequence[str] = ()) -> list[tuple[str, Iterable[str]]]:
    """Return warnings and some sentences as a name with lines, if there are any."""
    return [("Keep in mind", [*map(as_sentence, warnings), *remarks])] if warnings or remarks else []


def _contents(case: Case, node_ids: Collection[str]) -> Iterator[tuple[str, Iterable[str]]]:
    """Yield what runs in the containers on some nodes. Those that run their image as it is are named together."""
    plain = []
    for found in rules.workloads_of(case.reservation.data_reservation, case.options):
        if found.kind is not WorkloadKind.container or found.workload.node_id not in node_ids:
            continue
        if found.options or found.workload.entrypoint:
            lines = [f"{label}: {text}" for label, text in contents_of(found)]
            yield f"Service {part_label(case, found.workload.workload_id)}", lines
        else:
            plain.append(found)
    variables = [line for each in plain for line in variables_of(each)]
    for name, lines in {"Images": [image_of(each) for each in plain], "Settings": variables}.items():
        if lines:
            yield name, dict.fromkeys(lines)


def who_else(visit: PageRequest, case: Case, purpose: Purpose) -> Iterator[str]:
    """Yield who else has to sign, and who has to be paid."""
    for step, counted in rules.still_needed(case, purpose):
        if step not in (*PAYMENTS, Purpose.change_paid):
            yield f"{counted.who(visit.person)} must sign, too."
            continue
        ahead = case if purpose in (*PAYMENTS, Purpose.change_paid) else foreseen(visit, case)
        missing = rules.quorum(ahead, step).missing
        free = [visit.person(tid) for tid in missing if rules.is_free(ahead, tid)]
        if paid := [visit.person(tid) for tid in missing if not rules.is_free(ahead, tid)]:
            if purpose is Purpose.customer:
                yield f"You pay within {visit.left(rules.next_deadline(case))}."
            yield f"{' and '.join(paid)} must confirm the payment."
        if free:
            yield f"{' and '.join(free)} must accept it."
        for each in [each for each in _acceptances(ahead) if each not in _acceptances(case)]:
            credit = "" if rules.is_free(ahead, each.tid) else ", and is paid afterwards"
            yield f"{visit.person(each.tid)} accepts it by a rule{credit}."


def _acceptances(case: Case) -> list[rules.Acceptance]:
    return [*case.growth.accepted] if case.growth else [*case.terms.accepted]


def afterwards(visit: PageRequest, case: Case, purpose: Purpose, tid: int = 0) -> Iterator[str]:
    """Yield what happens after a signature, which the reservation has: who else has to sign, and what the nodes do."""
    case = without_proposal(case)
    if purpose in PAYMENTS and case.terms.paid and case.terms.paid[-1].is_late:
        money = (
            "" if rules.is_free(case, tid) else f" Return the money to {visit.person(case.reservation.customer_tid)}."
        )
        yield f"It comes too late to count.{money}"
        return
    yield from who_else(visit, case, purpose) if tid else ()
    is_running = case.state in (NextAction.deploy, NextAction.delete)
    if purpose in LATER:
        yield f"Then it runs until {date(case.terms.requests[-1].until)}."
    elif purpose is Purpose.decline and is_running:
        yield f"What runs on your machines ends {date(case.end_of(tid))}, as before."
    elif purpose not in (Purpose.delete, Purpose.decline):
        yield "Then it starts."
    elif is_running:
        yield "Its machines remove all of it, with its data. This cannot be undone."
    else:
        yield "It never runs. This cannot be undone."
