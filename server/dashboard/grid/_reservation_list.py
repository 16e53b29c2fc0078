"""The page "Reservations", and the rows of all lists of reservations."""

from itertools import islice
from typing import NamedTuple

from .... import rules
from ....bcdb import Filter
from ....common.words import count, span
from ....errors import InputError
from ....rules import SIGNING, NextAction, Purpose, ReservationState
from ....rules.status._states import RunState
from ..page._labels import STATES, kinds_of, title_of
from ..page._money import state_word
from ..page._site import PageData, PageRequest
from ..page._state import StateBadge, app_ending, app_state

_PAGE_SIZE = 50
_MAX_READ = 1000
_URGENT = "look"


class ReservationProgress(NamedTuple):
    """What the dashboard's lists show of a reservation's progress: how far it is, and what it waits for."""

    part: str = ""  # such as ``1 of 2``, or the state of a deployed app
    waits_for: str = ""  # whom or what it waits for; empty for nothing
    is_stuck: bool = False  # whether there is a problem with its workloads
    problem: str = ""  # what went wrong, if waiting does not help


def _progress_of(page: PageRequest, case: ReservationState, doing: StateBadge) -> ReservationProgress:
    """Return the progress of a reservation."""
    tasks = rules.tasks_of(case)
    if case.state in SIGNING:
        return ReservationProgress(f"{tasks[0].done} of {tasks[0].needed}", rules.who_signs(case, page.person))
    if case.state is NextAction.invalid:
        return ReservationProgress(problem=f"it {rules.why_invalid(case, page.person) or 'was not signed in time'}")
    if case.state is NextAction.deleted:
        return ReservationProgress()
    if doing.kind in (RunState.SUSPENDED, RunState.EXPIRED):
        return ReservationProgress(doing.word, is_stuck=True, problem=doing.reason)
    is_running = case.state is NextAction.deploy
    away = {placement.node_id for placement in case.placements if page.offline_for(placement.node_id)}
    workloads = rules.statuses_of(case, away)
    statuses = ["idle" if workload.stopped or workload.offline else workload.status for workload in workloads]
    failed = statuses.count("error") if is_running else 0
    open_nodes = [task.who for task in tasks if not task.is_of_person]
    lost = case.terms.lost_nodes
    used = [
        placement.node_id
        for placement in case.placements
        if placement.node_id not in lost and not case.is_ending(*placement.row)
    ]
    offline = next(filter(page.offline_for, [*open_nodes, *used]), "")  # what it reported before may no longer be true
    went_back = len(rules.reverted(case)) if is_running else 0
    part = doing.word if is_running else f"{statuses.count('deleted')} of {len(statuses)}"
    if failed:
        return ReservationProgress(part, is_stuck=True, problem=f"{count(failed, 'part')} failed")
    if lost and is_running:
        return ReservationProgress(
            part, is_stuck=True, problem=f"node {page.node(next(iter(lost)))} was marked as lost"
        )
    if went_back and not offline:
        return ReservationProgress(part, is_stuck=True, problem=f"{count(went_back, 'part')} went back")
    if offline:
        return ReservationProgress(
            part, f"node {page.node(offline)}, offline for {span(page.offline_for(offline))}", is_stuck=True
        )
    if not open_nodes:
        return ReservationProgress(part, rules.who_signs(case, page.person))
    first = page.node(open_nodes[0])
    others = f" and {count(len(open_nodes) - 1, 'other node')}" if len(open_nodes) > 1 else ""
    return ReservationProgress(part, f"node {first}{others} to report", is_stuck=case.reservation.id in page.urgent)


def row_of(page: PageRequest, case: ReservationState) -> PageData:
    """Return the data of a reservation for a list."""
    reservation = case.reservation
    state = case.state.name
    doing = app_state(page, case)
    return {
        "id": reservation.id,
        "title": title_of(case),
        "customer": page.person(reservation.customer_tid),
        "kinds": kinds_of(case),
        "state": state,
        "state_word": state_word(case, state),
        "step": STATES.index(state) if state in STATES else -1,  # the index of its state; -1 if it has ended
        "progress": _progress_of(page, case, doing),
        "doing": doing,
        "is_urgent": reservation.id in page.urgent,
        "due": f"in {page.left(rules.next_deadline(case))}" if case.state in SIGNING else "",
        "ending": app_ending(page, case),
    }


def reservations_page(page: PageRequest) -> PageData:
    """Return the data of the page."""
    state = page.request.query_params.get("state", "")
    numbers = page.state_counts
    known = {"": ("all", sum(numbers.values())), _URGENT: ("need a look", page.attention.urgent)}
    known |= {name: (name, number) for name, number in numbers.items()}
    if state not in known:
        raise InputError(f"must be one of {', '.join(filter(None, known))}", path="state")
    buttons = [
        {"title": title, "number": number, "is_on": name == state, "link": page.link(state=name, cursor=None)}
        for name, (title, number) in known.items()
    ]
    customer = page.number("customer") or None
    node = page.request.query_params.get("node", "")
    states = (int(NextAction[state]),) if state in numbers else ()
    signer = page.number("signer") or None
    cursor = page.number("cursor")
    wanted = Filter(states=states, node_id=node, customer_tid=customer, to_id=cursor, newest=True)
    rows, older = list_rows(page, wanted, only_urgent=state == _URGENT, signer=signer)
    people = {"customer": customer, "signer": signer}
    filters = [(name, page.person(tid)) for name, tid in people.items() if tid is not None]
    return {
        "state": state,
        "buttons": buttons,
        "filters": [*filters, *([("node", page.node(node))] if node else [])],
        "rows": rows,
        "older": older,
        "total": known[state][1] if not (filters or node) else None,
    }


def list_rows(
    page: PageRequest, wanted: Filter, *, only_urgent: bool = False, signer: int | None = None
) -> tuple[list[PageData], int]:
    """Return one page of reservations, newest first, and the cursor of the next page or 0.

    There is no index by signer, so that filter scans up to `_MAX_READ` reservations for each page.
    """
    size = _PAGE_SIZE if signer is None else _MAX_READ
    urgent = page.urgent if only_urgent else frozenset[int]()
    with page.site.context.store.read() as reader:
        if not only_urgent:
            ids = list(islice(reader.find_ids(wanted), size + 1))
        elif wanted.node_id or wanted.customer_tid is not None:
            ids = [each for each in reader.find_ids(wanted) if each in urgent]
        else:
            ids = sorted((each for each in urgent if each <= (wanted.to_id or each)), reverse=True)
    cases = page.cases(ids[:size])
    older = ids[size] if len(ids) > size else 0
    if signer is not None:
        cases = [case for case in cases if any(signer in rules.signers_of(case, purpose) for purpose in Purpose)]
        if len(cases) > _PAGE_SIZE:
            older = cases[_PAGE_SIZE].reservation.id
        cases = cases[:_PAGE_SIZE]
    return [row_of(page, case) for case in cases], older
