"""Lists of reservations, and the search."""

import re
from contextlib import suppress
from itertools import islice
from typing import NamedTuple
from urllib.parse import quote

from .. import rules
from ..bcdb import Filter
from ..errors import InputError, NotFound
from ..rules import SIGNING, Case, NextAction, Purpose
from ..words import count, span
from ._money import state_word
from ._site import PageData, PageRequest, Redirect
from ._words import STATES, kinds_of, title_of

_PAGE = 50
_MAX_READ = 1000
_LOOK = "look"
_RESERVATION = re.compile(r"#?\s*([0-9]{1,18})(-[0-9]{1,9})?")


class Standing(NamedTuple):
    """The progress of a reservation."""

    part: str = ""  # progress in this state, such as ``1 of 2``
    waits_for: str = ""  # whom or what it waits for; empty for nothing
    is_stuck: bool = False  # whether there is a problem with its workloads
    problem: str = ""  # what went wrong, if waiting does not help
    all_run: bool = False


def standing_of(visit: PageRequest, case: Case) -> Standing:
    """Return the progress of a reservation."""
    tasks = rules.tasks_of(case)
    if case.state in SIGNING:
        return Standing(f"{tasks[0].done} of {tasks[0].needed}", rules.who_signs(case, visit.person))
    if case.state is NextAction.invalid:
        return Standing(problem=f"it {rules.why_invalid(case, visit.person) or 'was not signed in time'}")
    if case.state is NextAction.deleted:
        return Standing()
    statuses, is_running = [each.status for each in rules.statuses_of(case)], case.state is NextAction.deploy
    done, failed = statuses.count("ok" if is_running else "deleted"), statuses.count("error") * is_running
    open_nodes, lost = [task.who for task in tasks if not task.is_of_person], case.terms.lost
    used = [each.node_id for each in case.placements if each.node_id not in lost and not case.is_ending(*each.row)]
    silent = next(filter(visit.silence, [*open_nodes, *used]), "")  # what it reported before may no longer be true
    all_run = is_running and done == len(statuses) and not silent
    went_back = len(rules.reverted(case)) * is_running
    part = "all run" if all_run and not went_back else f"{done} of {len(statuses)}"
    if failed:
        return Standing(part, is_stuck=True, problem=f"{count(failed, 'part')} failed")
    if lost and is_running:
        return Standing(part, is_stuck=True, problem=f"node {visit.node(next(iter(lost)))} was marked as lost")
    if went_back and not silent:
        return Standing(part, is_stuck=True, problem=f"{count(went_back, 'part')} went back")
    if silent:
        return Standing(part, f"node {visit.node(silent)}, silent for {span(visit.silence(silent))}", is_stuck=True)
    if not open_nodes:
        return Standing(part, rules.who_signs(case, visit.person), all_run=all_run)
    first = visit.node(open_nodes[0])
    others = f" and {count(len(open_nodes) - 1, 'other node')}" if len(open_nodes) > 1 else ""
    return Standing(part, f"node {first}{others} to report", is_stuck=case.reservation.id in visit.urgent)


def can_extend(case: Case) -> bool:
    """Return whether a reservation runs, and somebody could confirm a later end."""
    farmers = case.running_farmers() if case.state is NextAction.deploy else ()
    return any(rules.can_extend(case, farmer, case.end_of(farmer) + 1) for farmer in farmers)


def row_of(visit: PageRequest, case: Case) -> PageData:
    """Return the data of a reservation for a list."""
    reservation, state = case.reservation, case.state.name
    return {
        "id": reservation.id,
        "title": title_of(case),
        "customer": visit.person(reservation.customer_tid),
        "kinds": kinds_of(case),
        "state": state,
        "state_word": state_word(case, state),
        "step": STATES.index(state) if state in STATES else -1,  # the index of its state; -1 if it has ended
        "standing": standing_of(visit, case),
        "is_urgent": reservation.id in visit.urgent,
        "due": f"in {visit.left(rules.next_deadline(case))}" if case.state in SIGNING else "",
        "ends": case.ends if case.state is NextAction.deploy else 0,
    }


def reservations_page(visit: PageRequest) -> PageData:
    """Return the data of the page."""
    counts, state = visit.attention.counts, visit.request.query_params.get("state", "")
    numbers = {each.name: getattr(counts, each.name) for each in NextAction}
    known = {"": ("all", sum(numbers.values())), _LOOK: ("need a look", visit.attention.urgent)}
    known |= {name: (name, number) for name, number in numbers.items()}
    if state not in known:
        raise InputError(f"must be one of {', '.join(filter(None, known))}", path="state")
    buttons = [
        {"title": title, "number": number, "is_on": name == state, "link": visit.link(state=name, cursor=None)}
        for name, (title, number) in known.items()
    ]
    customer, node = visit.number("customer") or None, visit.request.query_params.get("node", "")
    states = (int(NextAction[state]),) if state in numbers else ()
    signer, cursor = visit.number("signer") or None, visit.number("cursor")
    wanted = Filter(states=states, node_id=node, customer_tid=customer, to_id=cursor, newest=True)
    rows, older = list_rows(visit, wanted, only_urgent=state == _LOOK, signer=signer)
    people = {"customer": customer, "signer": signer}
    filters = [(name, visit.person(tid)) for name, tid in people.items() if tid is not None]
    return {
        "state": state,
        "buttons": buttons,
        "filters": [*filters, *([("node", visit.node(node))] if node else [])],
        "rows": rows,
        "older": older,
        "total": known[state][1] if not (filters or node) else None,
    }


def list_rows(
    visit: PageRequest, wanted: Filter, *, only_urgent: bool = False, signer: int | None = None
) -> tuple[list[PageData], int]:
    """Return a page of reservations, newest first, and the first id of the next page or 0.

    Those of a signer are looked for among a limited number for each page, as there is no index of them.
    """
    size = _PAGE if signer is None else _MAX_READ
    urgent = visit.urgent if only_urgent else frozenset[int]()
    with visit.site.context.store.read() as reader:
        if not only_urgent:
            ids = list(islice(reader.find_ids(wanted), size + 1))
        elif wanted.node_id or wanted.customer_tid is not None:
            ids = [each for each in reader.find_ids(wanted) if each in urgent]
        else:
            ids = sorted((each for each in urgent if each <= (wanted.to_id or each)), reverse=True)
    cases, older = visit.cases(ids[:size]), ids[size] if len(ids) > size else 0
    if signer is not None:
        cases = [case for case in cases if any(signer in rules.signers_of(case, purpose) for purpose in Purpose)]
        cases, older = cases[:_PAGE], cases[_PAGE].reservation.id if len(cases) > _PAGE else older
    return [row_of(visit, case) for case in cases], older


def find(visit: PageRequest) -> PageData:
    """Return the search text if nothing matches. A list of reservations keeps the chosen state.

    Raises:
        Redirect: the page of the match.
    """
    text, state = (visit.request.query_params.get(name, "").strip(" \u2068\u2069") for name in ("q", "state"))
    lists = f"/reservations?{f'state={quote(state)}&' if state else ''}"
    if not text:
        raise Redirect(lists.rstrip("?&"))
    if match := _RESERVATION.fullmatch(text.replace(",", "")):
        raise Redirect(f"/reservations/{int(match[1])}")
    for user in visit.call("users_list", name=text).users:
        raise Redirect(f"{lists}customer={user.id}" if state else f"/people/{user.id}")
    for farm in visit.call("farms_list").farms:
        if farm.name.casefold() == text.casefold():
            raise Redirect(f"/nodes?farm={farm.id}")
    with suppress(NotFound):
        node_id = quote(visit.call("nodes_resolve", name=text).node_id, safe="")
        raise Redirect(f"{lists}node={node_id}" if state else f"/nodes/{node_id}")
    return {"text": text}
