"""Who has to act next: the pages "Now" and "People"."""

import math
from collections import defaultdict
from collections.abc import Sequence
from itertools import islice
from typing import Any, NamedTuple

from ..actors import Happened
from ..bcdb import Filter
from ..rules import PURPOSE_OF, SIGNING, Case, NextAction, is_free
from ..words import DAY, HOUR, count, span
from ._history import Line, lines_of
from ._parts import first_failure, items_of
from ._site import EVERYBODY, PageData, PageRequest, node_path, task_path
from ._words import ACTS, in_a_line, isolated, line_of, noun_of

_FEW = 7
"""People and nodes that are shown without "Show all"."""
_MAX_TITLES = 3
"""The reservations that are named for each person."""
_MAX_DOTS = 40
"""More reservations are drawn as columns instead of dots."""
_COLUMNS = 20
_LONGEST = 30 * DAY
_MAX_MESSAGE = 200
"""The maximum length of a node's error message."""
_MAX_ROWS = 500
"""More people and nodes would make the page slow."""
_MAX_DEADLINES = 20_000
_MAX_NEWS = 7
_PAGE = 50
_MAX_COUNTED = 100


class Actor(NamedTuple):
    """A person or a node that has to act."""

    icon: str  # the name of the icon
    who: str
    does: str  # what has to be done, in words
    reservations: Sequence[tuple[int, str]]  # ids and titles of the first waiting reservations
    note: str  # more details; empty if there are reservations
    due: str  # the deadline, or for how long it has been waiting
    is_urgent: bool  # whether it needs a look
    link: str  # the page with details, to sign, or with a reminder
    button: str = "View"


def now_page(visit: PageRequest) -> PageData:
    """Return the data of the page."""
    attention, counts = visit.attention, visit.attention.counts
    is_all = "all" in visit.request.query_params
    listed = visit.call("reservations_attention", limit=EVERYBODY).actors if is_all else attention.actors
    actors = [each for each in listed if each.urgent or each.nodes or each.does in _DOES]
    shown = actors[: _MAX_ROWS if is_all else _FEW]
    first = next((each for each in actors if each.until), None)
    is_empty = not actors and not any(getattr(counts, state.name) for state in NextAction)
    return {
        "urgent": attention.urgent,
        "unsigned": counts.create + counts.sign + counts.pay,
        "first": first and _first(visit, first),
        "offline": sum(each.number for each in actors if each.nodes and each.urgent),
        "unapproved": sum(each.number for each in actors if each.nodes and not each.urgent),
        "is_empty": is_empty,
        "has_machines": not is_empty or bool(visit.call("nodes_list", limit=1).nodes),
        "states": [_state(visit, name) for name in ACTS],
        "counts": counts,
        "actors": [_actor(visit, each) for each in shown],
        "is_all": is_all,
        "more": len(actors) - len(shown),
        "hours": _hours(visit),
        "news": _news(visit),
    }


def _first(visit: PageRequest, actor: Any) -> tuple[str, int, str, str]:  # noqa: ANN401 - an object of a schema
    """Return who has to act first, on which reservation, and what happens when otherwise."""
    (case,) = visit.cases(actor.reservations[:1])
    return visit.person(int(actor.who)), case.reservation.id, line_of(case), _otherwise(visit, actor, "becomes invalid")


def _otherwise(visit: PageRequest, actor: Any, invalid: str) -> str:  # noqa: ANN401 - as above
    """Return what happens if nobody acts, and when. ``invalid`` has the words for a missing signature."""
    does = invalid if PURPOSE_OF.get(actor.does) in SIGNING.values() else "ends"
    return f"{does} in {visit.left(actor.until)}"


_DOES = {
    "look": ("has a {} that {}", ""),
    "sign_customer": ("has to sign a reservation", "has to sign {} reservations"),
    "sign_provision": ("is asked to agree to a reservation", "is asked to agree to {} reservations"),
    "sign_farmer": ("has to confirm a payment", "has to confirm {} payments"),
    "sign_extend": ("is asked to agree to a later end", "is asked to agree to {} later ends"),
    "sign_extend_paid": ("has to confirm the payment of a later end", "has to confirm the payment of {} later ends"),
    "sign_change": ("is asked to agree to a change", "is asked to agree to {} changes"),
    "sign_change_paid": ("has to confirm the payment of more room", "has to confirm {} payments for more room"),
    "refund": ("has to return a payment", "has to return the payments of {} reservations"),
    "payment_returned": ("gets a payment back", "gets the payments of {} reservations back"),
    "end": ("should extend what ends soon, or copy its data", "should extend {} that end soon, or copy their data"),
}
"""What people have to do, for one and for several reservations. All other tasks are those of nodes."""
_FREE = {
    "sign_farmer": ("has to accept a free order", "has to accept {} free orders", "has to answer {} orders"),
    "sign_extend_paid": (
        "has to accept a free later end",
        "has to accept {} free later ends",
        "has to answer {} later ends",
    ),
    "sign_change_paid": (
        "has to accept a free change",
        "has to accept {} free changes",
        "has to answer {} changes",
    ),
}
"""The same for farmers if nothing is paid, and for several of which only some may be free."""
_FOR_NODES = {
    "nodes_approve": ("has to approve a node", "has to approve {} nodes"),
    "node_offline": ("has an offline node with running orders", "has {} offline nodes with running orders"),
}


def _actor(visit: PageRequest, actor: Any) -> Actor:  # noqa: ANN401 - as above
    """Return a row of the list of people and nodes that have to act."""
    if actor.nodes:
        return _farmer(visit, actor)
    if actor.does not in _DOES:
        place, waits = visit.place(actor.who), "wait for" if actor.number > 1 else "waits for"
        farmer = f" Farmer: {visit.person(place.farmer_tid)}." if place.farmer_tid else ""
        note = f"{', '.join(filter(None, place[:2]))}.{farmer}"
        silence = f"silent for {span(seconds)}" if (seconds := visit.silence(actor.who)) else "late"
        does = f"has not reported; {count(actor.number, 'reservation')} {waits} it"
        name, link = f"node {visit.node(actor.who)}", node_path(actor.who)
        return Actor("node", name, does, (), note, silence, is_urgent=True, link=link)
    cases, name = visit.cases(actor.reservations[:_MAX_TITLES]), visit.person(int(actor.who))
    one, several = _DOES[actor.does]
    free = [is_free(case, int(actor.who)) for case in cases] if actor.does in _FREE else []
    if any(free):
        one, several, mixed = _FREE[actor.does]
        several = several if all(free) and actor.number == len(free) else mixed
    if actor.does == "look":
        return _failure(visit, name, cases[0])
    first, purpose = cases[0].reservation.id, PURPOSE_OF.get(actor.does)
    link, button = (f"/remind?person={actor.who}", "Remind…") if purpose else (f"/reservations/{first}", "View")
    if purpose and actor.who == str(visit.caller.tid):
        link, button = task_path(cases[0], purpose, visit.caller.tid), "Sign…"
    return Actor(
        icon="person"
        if actor.does in ("sign_customer", "sign_provision", "sign_extend", "sign_change", "end") or any(free)
        else "coin",
        who=name,
        does=one if actor.number == 1 else several.format(actor.number),
        reservations=[(case.reservation.id, line_of(case)) for case in cases],
        note="",
        due=_otherwise(visit, actor, "invalid") if actor.until else "",
        is_urgent=actor.urgent,
        link=link,
        button=button,
    )


def _failure(visit: PageRequest, name: str, case: Case) -> Actor:
    """Return the row of a customer whose workload failed, or went back to its earlier version."""
    first = first_failure(items_of(visit, case))
    kind, message, word = (
        (first.kind, first.message, first.word) if first else ("container", "it no longer exists", "failed")
    )
    message, link = (
        in_a_line(message, _MAX_MESSAGE) or "the node gave no reason",
        f"/reservations/{case.reservation.id}",
    )
    return Actor(kind, name, _DOES["look"][0].format(noun_of(kind), word), (), message, word, is_urgent=True, link=link)


def _farmer(visit: PageRequest, actor: Any) -> Actor:  # noqa: ANN401 - as above
    """Return the row of a farmer whose nodes wait for her."""
    one, several = _FOR_NODES[actor.does]
    names = [f"node {visit.node(each)}" for each in actor.nodes[:_MAX_TITLES]]
    return Actor(
        icon="node",
        who=visit.person(int(actor.who)),
        does=one if actor.number == 1 else several.format(actor.number),
        reservations=(),
        note=" · ".join(names),
        due=f"silent for {span(actor.silent)}" if actor.silent else "",
        is_urgent=actor.urgent,
        link=node_path(actor.nodes[0]) if actor.number == 1 else f"/people/{actor.who}",
    )


def _state(visit: PageRequest, name: str) -> PageData:
    """Return a state with its waiting reservations by age, as dots or, if there are many, as columns."""
    waiting = [each for each in visit.attention.waiting if each.state == name]
    ages = [(max(visit.now - each.since, 60), each) for each in waiting]
    dots = [(_place(age), each.urgent, each.reservation_id) for age, each in ages]
    columns = [0] * _COLUMNS
    for place, _, _ in dots:
        columns[min(int(place / 100 * _COLUMNS), _COLUMNS - 1)] += 1
    return {
        "name": name,
        "act": ACTS[name],
        "number": getattr(visit.attention.counts, name),
        "urgent": sum(each.urgent for each in waiting),
        "longest": span(max(age for age, _ in ages)) if ages else "",
        "dots": dots if len(dots) <= _MAX_DOTS else (),
        "columns": columns if len(dots) > _MAX_DOTS else (),
    }


def _place(age: float) -> float:
    """Return the position of an age on a logarithmic scale from a minute to a month, in percent."""
    return 4 + 92 * math.log(min(age, _LONGEST) / 60) / math.log(_LONGEST / 60)


def _hours(visit: PageRequest) -> list[tuple[int, int]]:
    """Return how many reservations become invalid and how many end as planned, for each of the next 24 hours."""
    lost, planned, context = [0] * 24, [0] * 24, visit.site.context
    with context.store.read() as reader:
        ids = islice(reader.due(visit.now + DAY - 1), _MAX_DEADLINES)
        for record in reader.get_each(ids):
            hour = min(max(record.deadline - visit.now, 0) // HOUR, 23)
            (lost if NextAction(record.state) in SIGNING else planned)[hour] += 1
    return list(zip(lost, planned, strict=True))


def _news(visit: PageRequest) -> list[tuple[int, str, Line]]:
    """Return the latest changes with their reservations, newest first."""
    feed, documents = visit.site.context.feed, visit.site.context.documents
    latest: list[Happened] = (feed.after(max(feed.number - 50, 0)) or [])[::-1]
    ids = list(dict.fromkeys(each.reservation_id for each in latest if each.entry))[:_MAX_NEWS]
    with visit.site.context.store.read() as reader:
        if len(ids) < _MAX_NEWS:  # after a server start, the newest reservations stand in
            ids += [each for each in islice(reader.find_ids(Filter(newest=True)), _MAX_NEWS) if each not in ids]
        entries = {number: [documents.history.decode(each) for each in reader.history(number)] for number in ids}
    found = [
        (case.reservation.id, line_of(case), line)
        for case in visit.cases(ids)
        for line in reversed(lines_of(visit, case, entries[case.reservation.id]))
    ]
    return sorted(found, key=lambda each: -each[2].at)[:_MAX_NEWS]


def people_page(visit: PageRequest) -> PageData:
    """Return the data of the page."""
    first = visit.number("cursor")
    users = visit.call("users_list", cursor=first, limit=_PAGE + 1).users
    farms = defaultdict[int, list[str]](list)
    for farm in visit.call("farms_list").farms:
        farms[farm.threebot_id].append(isolated(farm.name))
    waiting = defaultdict[str, list[Any]](list)
    for actor in visit.call("reservations_attention", limit=EVERYBODY).actors:
        if actor.does in PURPOSE_OF:
            waiting[actor.who].append(actor)
    people = []
    for user in users[:_PAGE]:
        orders = _orders(visit, user.id)
        parts = [f"farmer of {name}" for name in farms[user.id]] + ([f"customer of {orders}"] if orders else [])
        due = waiting[str(user.id)]
        acts, is_urgent = "", any(each.urgent for each in due)
        if due:
            number, until = sum(each.number for each in due), min(each.until for each in due)
            acts = f"{count(number, 'signature')} pending, first within {span(until - visit.now)}"
        people.append({"user": user, "takes_part": "; ".join(parts), "acts": acts, "is_urgent": is_urgent})
    return {"people": people, "next": users[_PAGE].id if len(users) > _PAGE else 0}


def _orders(visit: PageRequest, tid: int) -> str:
    """Return the number of reservations of a customer in words; empty for none."""
    with visit.site.context.store.read() as reader:
        number = sum(1 for _ in islice(reader.find_ids(Filter(customer_tid=tid)), _MAX_COUNTED))
    if number == _MAX_COUNTED:
        return f"{number} or more reservations"
    return count(number, "reservation") if number else ""
