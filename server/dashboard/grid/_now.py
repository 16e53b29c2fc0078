"""The page "Now": who has to act next, deadlines, and the latest changes."""

import math
from collections.abc import Sequence
from itertools import islice
from typing import NamedTuple

from ....bcdb import Filter
from ....common.words import DAY, HOUR, count, date, span
from ....engine import FeedEvent
from ....models.replies import AttentionActor
from ....rules import PURPOSE_OF, SIGNING, NextAction, ReservationState, is_free
from ....rules.lifecycle._renewing import compute_renewal_time
from ....rules.lifecycle._task_kinds import TASK_KINDS
from ....rules.status._states import RunState
from ..page._history import HistoryLine, lines_of
from ..page._labels import ACTS, line_of, natural_key, noun_of, one_line
from ..page._parts import first_failure, items_of
from ..page._site import NO_LIMIT, PageData, PageRequest, node_path, task_path
from ..page._state import app_ending, app_state

_FIRST_ROWS = 7
"""People and nodes that are shown without "Show all"."""
_MAX_TITLES = 3
"""The number of reservations that a row lists by title."""
_MAX_DOTS = 40
"""More reservations are drawn as columns instead of dots."""
_COLUMNS = 20
_MAX_AGE = 30 * DAY
_MAX_MESSAGE_LENGTH = 200
"""Longer error messages of nodes are cut."""
_MAX_ROWS = 500
"""More people and nodes would make the page slow."""
_MAX_DEADLINES = 20_000
_AT_REST = (RunState.SUSPENDED, RunState.EXPIRED)
_MAX_NEWS = 7
_MAX_EVENTS = 5000  # that are searched for news; most can be the progress of pulls


class PendingActionRow(NamedTuple):
    """A row on the operator's dashboard page "Now": a person or node that has to act, with the task and deadline."""

    icon: str  # the name of the icon
    who: str
    does: str  # what has to be done, in words
    reservations: Sequence[tuple[int, str]]  # ids and titles of the first waiting reservations
    note: str  # more details; empty if there are reservations
    due: str  # the deadline, or for how long it has been waiting
    is_urgent: bool  # whether it is highlighted
    link: str  # the page with details, to sign, or with a reminder
    button: str = "View"


def now_page(page: PageRequest) -> PageData:
    """Return the data of the page."""
    attention = page.attention
    counts = page.attention.counts
    is_all = "all" in page.request.query_params
    listed = page.calls.reservations_attention(limit=NO_LIMIT).actors if is_all else attention.actors
    # The row of the farmer tells of an outage, and no reservation waits for a comparison.
    listed = [actor for actor in listed if actor.does not in ("outage", "compare_payments")]
    actors = [actor for actor in listed if actor.urgent or actor.nodes or TASK_KINDS[actor.does].one]
    shown = actors[: _MAX_ROWS if is_all else _FIRST_ROWS]
    first = next((actor for actor in actors if actor.until), None)
    is_empty = not actors and not any(page.state_counts.values())
    return {
        "urgent": attention.urgent,
        "unsigned": counts.create + counts.sign + counts.pay,
        "first": first and _first(page, first),
        "offline": sum(actor.number for actor in actors if actor.nodes and actor.urgent),
        "unapproved": sum(actor.number for actor in actors if actor.nodes and not actor.urgent),
        "is_empty": is_empty,
        "has_machines": not is_empty or bool(page.calls.nodes_list(limit=1).nodes),
        "states": [_state(page, name) for name in ACTS],
        "counts": counts,
        "actors": [_actor(page, actor) for actor in shown],
        "is_all": is_all,
        "more": len(actors) - len(shown),
        "hours": _hours(page),
        "news": _news(page),
    }


def _first(page: PageRequest, actor: AttentionActor) -> tuple[str, int, str, str]:
    """Return the person with the earliest deadline, the reservation's id and title, and what the deadline does."""
    (case,) = page.cases(actor.reservations[:1])
    return (
        page.person(int(actor.who)),
        case.reservation.id,
        line_of(case),
        _otherwise(page, actor, case, "becomes invalid"),
    )


def _otherwise(page: PageRequest, actor: AttentionActor, first: ReservationState, invalid: str) -> str:
    """Describe what happens when an actor's deadline passes. ``invalid`` is the verb for a missing signature."""
    does = invalid if PURPOSE_OF.get(actor.does) in SIGNING.values() else "ends"
    if actor.does == "end" and page.states(first).app in _AT_REST:
        does = "is erased"
    return f"{does} in {page.left(actor.until)}"


def _actor(page: PageRequest, actor: AttentionActor) -> PendingActionRow:
    """Return a row of the list of people and nodes that have to act."""
    if actor.nodes:
        return _farmer(page, actor)
    kind = TASK_KINDS[actor.does]
    if kind.owner == "node":
        location = page.location(actor.who)
        waits = "wait for" if actor.number > 1 else "waits for"
        farmer = f" Farmer: {page.person(location.farmer_tid)}." if location.farmer_tid else ""
        note = f"{', '.join(filter(None, location[:2]))}.{farmer}"
        delay = f"offline for {span(seconds)}" if (seconds := page.offline_for(actor.who)) else "late"
        does = f"has not reported; {count(actor.number, 'reservation')} {waits} it"
        name = f"node {page.node(actor.who)}"
        link = node_path(actor.who)
        return PendingActionRow("node", name, does, (), note, delay, is_urgent=True, link=link)
    cases = page.cases(actor.reservations[:_MAX_TITLES])
    name = page.person(int(actor.who))
    free = [is_free(case, int(actor.who)) for case in cases] if kind.free else []
    kind = kind.worded(is_free=any(free))
    one, several = kind.one, kind.several
    if kind.free and any(free) and not (all(free) and actor.number == len(free)):
        several = kind.free.mixed
    if actor.does == "look":
        return _failure(page, name, cases[0])
    if actor.does == "end" and any(page.states(case).app is RunState.SUSPENDED for case in cases):
        one, several = "has a suspended app, and can copy its data", "has {} apps that are suspended or end soon"
    first = cases[0].reservation.id
    purpose = PURPOSE_OF.get(actor.does)
    link, button = (f"/remind?person={actor.who}", "Remind…") if purpose else (f"/reservations/{first}", "View")
    if purpose and actor.who == str(page.caller.tid):
        link = task_path(cases[0], purpose, page.caller.tid)
        button = "Sign…"
    return PendingActionRow(
        icon="coin" if kind.is_about_money else "person",
        who=name,
        does=one if actor.number == 1 else several.format(actor.number),
        reservations=[(case.reservation.id, _label(page, case)) for case in cases],
        note="",
        due=_otherwise(page, actor, cases[0], "invalid") if actor.until else "",
        is_urgent=actor.urgent,
        link=link,
        button=button,
    )


def _label(page: PageRequest, case: ReservationState) -> str:
    """Return the title of a reservation, with its state and the day of its erasure if it no longer runs."""
    doing = app_state(page, case)
    ending = app_ending(page, case) if doing.kind in _AT_REST else None
    return f"{line_of(case)}: {doing.word}, {ending.verb} {date(ending.time)}" if ending else line_of(case)


def _failure(page: PageRequest, name: str, case: ReservationState) -> PendingActionRow:
    """Return the row of a customer whose workload failed, or went back to its earlier version."""
    first = first_failure(items_of(page, case))
    kind, message, word = (
        (first.kind, first.message, first.word) if first else ("container", "it no longer exists", "failed")
    )
    message = one_line(message, _MAX_MESSAGE_LENGTH) or "the node gave no reason"
    link = f"/reservations/{case.reservation.id}"
    does = TASK_KINDS["look"].one.format(noun_of(kind), word)
    return PendingActionRow(kind, name, does, (), message, word, is_urgent=True, link=link)


def _farmer(page: PageRequest, actor: AttentionActor) -> PendingActionRow:
    """Return the row of a farmer whose nodes are unapproved or offline."""
    kind = TASK_KINDS[actor.does]
    names = sorted((f"node {page.node(node_id)}" for node_id in actor.nodes[:_MAX_TITLES]), key=natural_key)
    return PendingActionRow(
        icon="node",
        who=page.person(int(actor.who)),
        does=kind.one if actor.number == 1 else kind.several.format(actor.number),
        reservations=(),
        note=" · ".join(names),
        due=f"offline for {span(actor.silent)}" if actor.silent else "",
        is_urgent=actor.urgent,
        link=node_path(actor.nodes[0]) if actor.number == 1 else f"/people/{actor.who}",
    )


def _state(page: PageRequest, name: str) -> PageData:
    """Return a state with the ages of its waiting reservations: as dots, or as a histogram if there are many."""
    waiting = [reservation for reservation in page.attention.waiting if reservation.state == name]
    ages = [(max(page.now - reservation.since, 60), reservation) for reservation in waiting]
    dots = [(_position(age), reservation.urgent, reservation.reservation_id) for age, reservation in ages]
    columns = [0] * _COLUMNS
    for position, _, _ in dots:
        columns[min(int(position / 100 * _COLUMNS), _COLUMNS - 1)] += 1
    return {
        "name": name,
        "act": ACTS[name],
        "number": page.state_counts[name],
        "urgent": sum(reservation.urgent for reservation in waiting),
        "longest": span(max(age for age, _ in ages)) if ages else "",
        "dots": dots if len(dots) <= _MAX_DOTS else (),
        "columns": columns if len(dots) > _MAX_DOTS else (),
    }


def _position(age: float) -> float:
    """Return the position of an age on a logarithmic scale from a minute to a month, in percent."""
    return 4 + 92 * math.log(min(age, _MAX_AGE) / 60) / math.log(_MAX_AGE / 60)


def _hours(page: PageRequest) -> list[tuple[int, int]]:
    """Return how many reservations become invalid and how many end as planned, for each of the next 24 hours."""
    lost = [0] * 24
    planned = [0] * 24
    context = page.site.context
    with context.store.read() as reader:
        ids = islice(reader.due(page.now + DAY - 1), _MAX_DEADLINES)
        for record in reader.get_each(ids):
            case = context.documents.read_terms(record).renewal and context.documents.readable(record)
            if case and record.deadline == compute_renewal_time(case):
                continue
            hour = min(max(record.deadline - page.now, 0) // HOUR, 23)
            (lost if NextAction(record.state) in SIGNING else planned)[hour] += 1
    return list(zip(lost, planned, strict=True))


def _news(page: PageRequest) -> list[tuple[int, str, HistoryLine]]:
    """Return the latest changes with their reservations, newest first."""
    feed = page.site.context.feed
    documents = page.site.context.documents
    latest: list[FeedEvent] = (feed.after(max(feed.number - _MAX_EVENTS, 0)) or [])[::-1]
    ids = list(dict.fromkeys(each.reservation_id for each in latest if each.entry))[:_MAX_NEWS]
    with page.site.context.store.read() as reader:
        if len(ids) < _MAX_NEWS:  # the feed is empty after a restart, so use the newest reservations
            ids += [each for each in islice(reader.find_ids(Filter(newest=True)), _MAX_NEWS) if each not in ids]
        entries = {number: [documents.history.decode(each) for each in reader.history(number)] for number in ids}
    found = [
        (case.reservation.id, line_of(case), line)
        for case in page.cases(ids)
        for line in reversed(lines_of(page, case, entries[case.reservation.id]))
    ]
    return sorted(found, key=lambda each: -each[2].at)[:_MAX_NEWS]
