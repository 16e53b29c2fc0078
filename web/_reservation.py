"""The page of an app: how it is doing, what it waits for, where it answers, and what its reader can do."""

from collections.abc import Iterator, Sequence
from typing import Any

from .. import rules
from ..actors import Role, sees_secrets
from ..rules import SIGNING, Case, NextAction, Purpose
from ..words import DAY, as_sentence, count, date
from ._devices import devices_of
from ._history import lines_of, together
from ._money import costs_nothing, foreseen, without_proposal
from ._output import log_facts
from ._parts import Item, items_of, part_facts
from ._payments import payment_facts
from ._reservations import can_extend
from ._revisions import revision_facts
from ._signings import deletion_in_words, signatures_wanted, signings_of
from ._site import CHANGING, PageData, PageRequest, sign_path, task_path
from ._state import CHANGING as IS_CHANGING
from ._state import SILENT, STARTING, app_state, can_retry
from ._warnings import warnings_in
from ._words import title_of

_OUTPUT = "; its last output: "
"""Stands before the lines that a node quotes in a message. It joins them with bars."""


def reservation_page(visit: PageRequest) -> PageData:
    """Return the data of the page."""
    case, reservation_id = visit.case, visit.case.reservation.id
    reply = visit.call("reservation_get", reservation_id=reservation_id, history=True, status=True)
    ended_from = {each.from_state for each in reply.history if each.to_state in ("invalid", "deleted")}
    data, ahead = case.reservation.data_reservation, case if rules.awaited_farmers(case) else foreseen(visit, case)
    items, title = items_of(visit, case), title_of(case)
    places = dict.fromkeys(_place(visit, each.node_id) for each in items if each.kind != "network")
    return {
        "id": reservation_id,
        "case": case,
        "title": title,
        "description": data.description.strip() if data.description.strip() != title else "",
        "customer": (case.reservation.customer_tid, visit.person(case.reservation.customer_tid)),
        "doing": app_state(visit, case),
        "is_signing": case.state in SIGNING,
        "is_running": case.state is NextAction.deploy,
        "never_ran": bool(ended_from & {state.name for state in SIGNING}),
        "places": list(places or dict.fromkeys(_place(visit, each.node_id) for each in items)),
        "place_of": lambda node_id: _place(visit, node_id),
        "left": _left(visit, case),
        "notices": list(_notices(visit, case, items)),
        "warnings": [as_sentence(each) for each in warnings_in(visit, case)] if reply.status.warnings else [],
        "quoted": _quoted,
        "can_retry": lambda item: can_retry(visit, case, item.number),
        "items": items,
        "devices": devices_of(visit, case),
        **_addresses(case, items, reply.status.sites),
        **_may(visit, case),
        **part_facts(visit, case, items),
        **payment_facts(visit, case, ahead),
        **revision_facts(visit, case, ahead, items),
        **log_facts(visit, case, items),
        "signings": signings_of(visit, case, ahead, reply.history),
        "deletion": deletion_in_words(visit, case),
        "lines": together(lines_of(visit, case, reply.history))[::-1],
    }


def _place(visit: PageRequest, node_id: str) -> str:
    """Return where a node is, as ``mill in Ghent``."""
    return " in ".join(filter(None, visit.place(node_id)[:2])) or f"the machine {visit.node(node_id)}"


def _left(visit: PageRequest, case: Case) -> str:
    """Return how long a running app has left; empty if its end has passed."""
    seconds = case.ends - visit.deadline_time
    if seconds >= 2 * DAY:
        return count(round(seconds / DAY), "more day")
    return f"{visit.left(case.ends)} left" if seconds > 0 else ""


def _quoted(message: str) -> tuple[str, list[str]]:
    """Return the reason in a node's message, and the lines that it quotes."""
    reason, found, output = message.strip().partition(_OUTPUT)
    first, *more = reason.splitlines() or ["its machine gave no reason"]
    return first, more + (output.split(" | ") if found else [])


def _addresses(case: Case, items: Sequence[Item], sites: Sequence[Any]) -> PageData:
    """Return the web addresses, those for everybody, and those inside the network with the name of their service."""
    data, is_over = case.reservation.data_reservation, case.state > NextAction.deploy
    answers = [(each.name, rules.answers_at(data, [each.status])) for each in items if each.status.address]
    return {
        "sites": [] if is_over else sites,
        "outside": [address for _, each in answers for address in each.outside],
        "inside": [(name, address) for name, each in answers for address in each.inside],
    }


def _notices(visit: PageRequest, case: Case, items: Sequence[Item]) -> Iterator[PageData]:
    """Yield what an app waits for, why it has ended, or what is wrong with its machines or its time."""
    if case.state in SIGNING:
        left = visit.left(rules.next_deadline(case))
        note = f"Unless that happens within {left}, it never starts."
        yield _notice(f"Waits for {rules.who_signs(case, visit.person)}", note)
    elif case.state is NextAction.invalid:
        yield _notice("It never started", as_sentence(app_state(visit, case).reason))
    elif case.state is NextAction.deleted:
        yield _notice("It is deleted", _what_is_left(visit, items))
    elif case.state is NextAction.delete:
        nodes = dict.fromkeys(visit.node(each.node_id) for each in items if each.status.status == "pending")
        yield _notice("It is being deleted", f"Waits for {_machines(list(nodes))} to remove it.")
    else:
        yield from _while_running(visit, case, items)


def _while_running(visit: PageRequest, case: Case, items: Sequence[Item]) -> Iterator[PageData]:
    for node_id, state in {each.node_id: each.state for each in items if each.state.word == SILENT}.items():
        lost = "Nobody waits for it any more. If it comes back, it goes on."
        note = lost if node_id in case.terms.lost else "What runs on it may have stopped."
        yield _notice(as_sentence(state.reason).removesuffix("."), note, node_id, is_bad=True)
    if starting := [each for each in items if each.state.word in (STARTING, IS_CHANGING)]:
        is_change = any(each.state.word == IS_CHANGING for each in starting)
        nodes = list(dict.fromkeys(visit.node(each.node_id) for each in starting))
        notes = [f"{each.name}: {each.state.reason}." for each in starting if each.state.reason]
        headline = f"Version {case.revision} is starting" if is_change else "It is starting"
        yield _notice(headline, "\n".join(notes) or f"Waits for {_machines(nodes)} to report.")
    for tid, at in case.terms.stopped.items():
        yield _notice(f"The part at {visit.person(tid)} has ended", f"It ran until {date(at)}.")
    if case.ends <= visit.deadline_time:
        awaited, left = "an answer" if costs_nothing(case) else "the payment", visit.left(rules.next_deadline(case))
        yield _notice("Its end has passed", f"Without {awaited}, it is deleted in {left}.", is_bad=True)


def _notice(headline: str, note: str, node_id: str = "", *, is_bad: bool = False) -> PageData:
    return {"headline": headline, "note": note, "node_id": node_id, "is_bad": is_bad}


def _machines(names: Sequence[str]) -> str:
    return f"the machine {names[0]}" if len(names) == 1 else count(len(names), "machine")


def _what_is_left(visit: PageRequest, items: Sequence[Item]) -> str:
    """Return what nodes may still have of a deleted reservation."""
    if lost := dict.fromkeys(visit.node(each.node_id) for each in items if each.status.status == "lost"):
        return f"Its data may still be on machines that were marked as lost: {', '.join(lost)}."
    return "Nothing of it is left on any machine."


def _may(visit: PageRequest, case: Case) -> PageData:
    """Return what the reader can do. A guest may be anybody, and gets what a key in her browser can sign."""
    tid, number, asked = visit.caller.tid, case.reservation.id, signatures_wanted(case)
    is_customer, is_guest = 0 < tid == case.reservation.customer_tid, visit.caller.role is Role.guest
    signers, delete = rules.can_sign(case, Purpose.delete, visit.deadline_time), ""
    if signers and visit.may_delete:
        delete = f"/reservations/{number}/delete"
    elif signers and (is_guest or tid in signers):
        delete = sign_path(number, Purpose.delete, tid or signers[0])
    may_change = is_customer and case.state is NextAction.deploy and _takes_changes(visit, case)
    return {
        "is_customer": is_customer,
        "is_own": is_customer or is_guest,
        "decides": is_customer or is_guest or visit.may_delete,
        "may_change": may_change,
        "may_extend": (is_customer or is_guest) and can_extend(case),
        "of_order": _buttons(visit, case, [each for each in asked if each[1] not in CHANGING]),
        "of_revision": _buttons(visit, case, [each for each in asked if each[1] in CHANGING]),
        "answers": rules.who_signs(without_proposal(case), visit.person) if case.state is NextAction.deploy else "",
        "delete": delete,
    }


def _takes_changes(visit: PageRequest, case: Case) -> bool:
    offers = visit.site.context.parties((), {each.node_id for each in case.placements}).availability
    return any("change" in each.features for each in offers.values())


def _buttons(visit: PageRequest, case: Case, asked: Sequence[tuple[int, Purpose]]) -> PageData:
    """Return which of some signatures the reader can make, and whether she can remind others of theirs."""
    caller = visit.caller
    own = [each for each in asked if caller.role is Role.guest or caller.tid == each[0]]
    return {
        "own": [(visit.person(tid), visit.key(tid), task_path(case, purpose, tid)) for tid, purpose in own],
        "remind": any(tid != caller.tid for tid, _ in asked) and sees_secrets(caller, case),
    }
