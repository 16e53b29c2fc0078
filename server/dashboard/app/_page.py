"""The page of an app: its state, notices and buttons. Other modules of this folder fill its cards."""

from collections.abc import Iterator, Sequence

from .... import rules
from ....client.status._ends import ExpiryStage, decide_end
from ....client.status._updates import advise_on_updates
from ....common.words import DAY, as_sentence, count, date
from ....engine import Role, sees_secrets
from ....engine.transactions._relatives import read_successor_id
from ....rules import SIGNING, NextAction, Purpose, ReservationState
from ....rules.reservation._options import has_exited
from ....rules.reservation._partial_ends import has_only_gateways_left
from ....rules.reservation._suspensions import (
    find_retirement,
    is_wholly_suspended,
    list_open_suspensions,
    name_suspender,
)
from ....rules.status._states import RunState
from ..change._device_list import devices_of, takes_devices
from ..page._history import lines_of, merged_lines, read_history
from ..page._labels import title_of
from ..page._money import costs_nothing, once_accepted, without_proposal
from ..page._namesakes import describe_twin, find_namesakes
from ..page._parts import WorkloadRow, items_of, part_data
from ..page._pools import describe_usage
from ..page._signatures import describe_deletion, signatures_wanted, signings_of
from ..page._site import REVISING, PageData, PageRequest, sign_path, task_path
from ..page._state import OF_NODE, app_ending, app_state, can_extend, can_retry
from ..page._warnings import warnings_in
from ._logs import log_data
from ._payments import payment_data
from ._reach import reach_data
from ._renew import renewal_data
from ._suspend import find_suspension_buttons
from ._versions import revision_data

_MAX_LISTED = 25  # versions, payments, and lines of the history; the parameter ``all`` lifts it
_UNDER_WAY = (RunState.STARTING, RunState.CHANGING, RunState.RECOVERING)


def app_page(page: PageRequest) -> PageData:
    """Return the data of the page."""
    case = page.case
    reservation_id = page.case.reservation.id
    history = read_history(page, reservation_id)
    ended_from = {entry.from_state for entry in history if entry.to_state in ("invalid", "deleted")}
    data = case.reservation.data_reservation
    ahead = case if rules.awaited_farmers(case) else once_accepted(page, case)
    items = items_of(page, case)
    title = title_of(case)
    most = None if page.number("all") else _MAX_LISTED
    locations = dict.fromkeys(_location(page, item.node_id) for item in items if item.kind != "network")
    ending = app_ending(page, case)
    until = (ending.time if ending.verb == "ends" else case.ends) if ending and not is_wholly_suspended(case) else 0
    return {
        "id": reservation_id,
        "case": case,
        "title": title,
        "description": data.description.strip() if data.description.strip() != title else "",
        "customer": (case.reservation.customer_tid, page.person(case.reservation.customer_tid)),
        "doing": app_state(page, case),
        "is_signing": case.state in SIGNING,
        "is_running": case.state is NextAction.deploy,
        "is_refunded": is_wholly_suspended(case) or any(find_retirement(case, farmer) for farmer in case.farmers),
        "list_refunded": lambda: _list_refunded(page, case),
        "never_ran": bool(ended_from & {state.name for state in SIGNING}),
        "locations": list(locations or dict.fromkeys(_location(page, item.node_id) for item in items)),
        "hosts": list(dict.fromkeys(_name_host(page, item.node_id) for item in items if item.kind != "network")),
        "location_of": lambda node_id: _location(page, node_id),
        "is_self_hosted": case.farmers == (case.reservation.customer_tid,),
        "usage": describe_usage(page, case) if sees_secrets(page.caller, case) else "",
        "until": until,
        "left": _left(page, until),
        "notices": list(_notices(page, case, items)),
        "warnings": [as_sentence(warning) for warning in warnings_in(page, case)],
        "late": [item for item in items if item.state.kind is RunState.LATE],
        "advice": advise_on_updates(case.terms.name, [item.status for item in items], case.reservation.results),
        "quoted": _quoted,
        "can_retry": lambda item: can_retry(page, case, item.number),
        "items": items,
        "service_names": {item.status.workload_id: item.status.name for item in items},
        "devices": devices_of(page, case),
        "takes_devices": lambda: takes_devices(page, case),
        **reach_data(page, case, items),
        **_may(page, case),
        **find_suspension_buttons(page, case),
        **_find_actions(case, items),
        **_describe_backups(page, case),
        **part_data(page, case, items),
        **payment_data(page, case, ahead, most),
        **renewal_data(page, case),
        **revision_data(page, case, ahead, items),
        **log_data(page, case, items),
        "signings": signings_of(page, case, ahead, history),
        "deletion": describe_deletion(page, case),
        "lines": merged_lines(lines_of(page, case, history))[::-1],
        "most": most,
    }


def _list_refunded(page: PageRequest, case: ReservationState) -> list[str]:
    """Return what each farmer has to pay back if the signers delete an app now."""
    owed = rules.refunds_of(case)
    deleted = rules.as_deleted(case, page.deadline_time, by_operator=False)
    new = [refund for refund in rules.refunds_of(deleted) if refund not in owed]
    return list(filter(None, (rules.describe_debt(new, farmer) for farmer in case.farmers)))


def _describe_backups(page: PageRequest, case: ReservationState) -> PageData:
    """Return the line about the last backup, and which app this is if two share a name."""
    backup = rules.build_backup_status(case, page.deadline_time)
    data = case.reservation.data_reservation
    has_line = backup.workload_id or backup.last or (data.containers and case.state is not NextAction.invalid)
    is_own = page.caller.role is Role.guest or page.caller.tid == case.reservation.customer_tid
    may_have_twin = case.terms.backups or case.terms.replaces or case.is_preloading
    return {
        "backup": backup,
        "last_backup": rules.describe_last_backup(backup, page.now) if has_line else "",
        "sees_backups": bool(backup.repository) or (is_own and case.state is NextAction.deploy),
        "twin": describe_twin(case, find_namesakes(page, case)) if may_have_twin else "",
    }


def _name_host(page: PageRequest, node_id: str) -> str:
    return f"the node {page.node(node_id)} of the farm {page.location(node_id).farm}"


def _location(page: PageRequest, node_id: str) -> str:
    """Return where a node is, as ``mill in Ghent``."""
    return " in ".join(filter(None, page.location(node_id)[:2])) or f"the node {page.node(node_id)}"


def _left(page: PageRequest, until: int) -> str:
    """Return how long a running app has left; empty if its end has passed."""
    seconds = until - page.deadline_time
    if seconds >= 2 * DAY:
        return count(round(seconds / DAY), "more day")
    return f"{page.left(until)} left" if seconds > 0 else ""


def _quoted(message: str) -> tuple[str, list[str]]:
    """Split a node's error message into the reason and the log lines that it quotes."""
    reason, logs = rules.split_log_lines(message.strip())
    first, *more = reason.splitlines() or ["its node gave no reason"]
    return first, more + logs


def _notices(page: PageRequest, case: ReservationState, items: Sequence[WorkloadRow]) -> Iterator[PageData]:
    """Yield the notices at the top: what the app waits for, why it ended, or what is wrong."""
    if case.state in SIGNING:
        left = page.left(rules.next_deadline(case))
        note = f"Unless that happens within {left}, it never starts."
        yield _notice(f"Waits for {rules.who_signs(case, page.person)}", note)
    elif case.state is NextAction.invalid:
        yield _notice("It never started", as_sentence(app_state(page, case).reason))
    elif case.state is NextAction.deleted:
        yield _notice("It is deleted", _what_is_left(page, items))
    elif case.state is NextAction.delete:
        nodes = dict.fromkeys(page.node(each.node_id) for each in items if each.status.status == "pending")
        yield _notice("It is being deleted", f"Waits for {_machines(list(nodes))} to remove it.")
    else:
        yield from _while_running(page, case, items)


def _while_running(page: PageRequest, case: ReservationState, items: Sequence[WorkloadRow]) -> Iterator[PageData]:
    for node_id, state in {each.node_id: each.state for each in items if each.state.kind in OF_NODE}.items():
        lost = "Nobody waits for it any more. If it comes back, it goes on."
        note = lost if state.kind is RunState.LOST else "What runs on it may have stopped."
        yield _notice(as_sentence(state.reason).removesuffix("."), note, node_id, is_bad=True)
    if starting := [each for each in items if each.state.kind in _UNDER_WAY]:
        is_change = any(each.state.kind is RunState.CHANGING for each in starting)
        nodes = list(dict.fromkeys(page.node(each.node_id) for each in starting))
        notes = [f"{each.name}: {each.state.reason}." for each in starting if each.state.reason]
        doing = "recovering" if any(each.state.kind is RunState.RECOVERING for each in starting) else "starting"
        headline = f"Revision {case.revision} is starting" if is_change else f"It is {doing}"
        yield _notice(headline, "\n".join(notes) or f"Waits for {_machines(nodes)} to report.")
    stopped = [item.name for item in items if item.state.kind is RunState.STOPPED]
    if stopped and not case.is_preloading:
        kept = "Data and price stay" if page.shows_money else "Its data stays"
        note = f"{kept}. To run again: Start…, or workloadmanager start {case.reservation.id}"
        yield _notice(f"Stopped: {', '.join(stopped)}", note)
    for tid, at in case.terms.stop_times.items():
        suspension = case.terms.find_suspension(tid)
        note = f"It was suspended: {suspension.reason}" if suspension else f"It ran until {date(at)}."
        yield _notice(f"The part at {page.person(tid)} has ended", note)
    if has_only_gateways_left(case):
        return
    yield from _describe_suspensions(page, case)
    yield from _describe_expiry(page, case)


def _describe_expiry(page: PageRequest, case: ReservationState) -> Iterator[PageData]:
    """Yield what follows now that the end of an app, or of a part, has passed."""
    end = decide_end(case)
    has_passed = end.paid_until <= page.deadline_time
    if end.kind is ExpiryStage.GATEWAY and has_passed:
        note = f"Unless it is extended, it ends {date(end.deleted)}. The services and the data stay."
        yield _notice("Its gateway has expired", note, is_bad=True)
    elif end.kind in (ExpiryStage.EXPIRED, ExpiryStage.PART_EXPIRED):
        note = f"Extend it before {date(end.deleted)}, and it starts again. The added time counts from its old end."
        if successor_id := read_successor_id(page.site.context, case):
            note = f"Reservation {successor_id} has replaced it, so it needs no extension."
        farmers = " and ".join(map(page.person, end.expired))
        what = "It" if end.kind is ExpiryStage.EXPIRED else f"The part at {farmers}"
        yield _notice(f"{what} has expired, and its data is erased in {page.left(end.deleted)}", note, is_bad=True)
    elif end.kind is ExpiryStage.AHEAD and has_passed:
        awaited = "an answer" if costs_nothing(case) else "the payment"
        fate = "stops" if case.terms.grace else "is deleted"
        yield _notice("Its end has passed", f"Without {awaited}, it {fate} in {page.left(end.stops)}.", is_bad=True)


def _describe_suspensions(page: PageRequest, case: ReservationState) -> Iterator[PageData]:
    """Yield who has suspended an app, why, and what its customer can do."""
    notes = {}  # by headline, as the operator suspends all parts at once
    for suspension in list_open_suspensions(case):
        erased = date(case.terms.kept_until[suspension.farmer])
        if is_wholly_suspended(case):
            what = "It"
            fate = f"Its data is erased {erased}. Until then it can be exported, or moved once backups are on."
        else:
            what = "A part"
            fate = f"That part is deleted {erased}, unless it is resumed."
        headline = f"{what} was suspended by {name_suspender(suspension, page.person)}"
        notes[headline] = f"Reason: {suspension.reason}\n{fate}"
    for headline, note in notes.items():
        yield _notice(headline, note, is_bad=True)


def _notice(headline: str, note: str, node_id: str = "", *, is_bad: bool = False) -> PageData:
    return {"headline": headline, "note": note, "node_id": node_id, "is_bad": is_bad}


def _machines(names: Sequence[str]) -> str:
    return f"the node {names[0]}" if len(names) == 1 else count(len(names), "node")


def _what_is_left(page: PageRequest, items: Sequence[WorkloadRow]) -> str:
    """Describe what may remain of a deleted reservation on lost nodes."""
    if lost := dict.fromkeys(page.node(each.node_id) for each in items if each.status.status == "lost"):
        return f"Its data may still be on nodes that were marked as lost: {', '.join(lost)}."
    return "Nothing of it is left on any node."


def _may(page: PageRequest, case: ReservationState) -> PageData:
    """Return which buttons the user gets. A guest gets all whose action a key in the browser can sign."""
    tid = page.caller.tid
    number = case.reservation.id
    asked = signatures_wanted(case)
    is_customer = 0 < tid == case.reservation.customer_tid
    is_guest = page.caller.role is Role.guest
    signers = rules.can_sign(case, Purpose.delete, page.deadline_time)
    delete = ""
    if signers and page.may_delete:
        delete = f"/reservations/{number}/delete"
    elif signers and (is_guest or tid in signers):
        delete = sign_path(number, Purpose.delete, tid or signers[0])
    may_change = is_customer and case.state is NextAction.deploy and _takes_changes(page, case)
    return {
        "is_customer": is_customer,
        "is_own": is_customer or is_guest,
        "decides": is_customer or is_guest or page.may_delete,
        "may_change": may_change,
        "may_extend": (is_customer or is_guest) and can_extend(case),
        "of_order": _buttons(page, case, [each for each in asked if each[1] not in REVISING]),
        "of_revision": _buttons(page, case, [each for each in asked if each[1] in REVISING]),
        "answers": rules.who_signs(without_proposal(case), page.person) if case.state is NextAction.deploy else "",
        "delete": delete,
    }


def _find_actions(case: ReservationState, items: Sequence[WorkloadRow]) -> PageData:
    """Return whether an app has services to stop, and to start. Those of a move wait for their data."""
    states = {item.state.kind for item in items if item.ref.is_service and not case.is_preloading}
    has_stopped = RunState.STOPPED in states or any(has_exited(result.data_json) for result in case.reservation.results)
    return {"has_running": bool(states - {RunState.STOPPED, RunState.ENDED}), "has_stopped": has_stopped}


def _takes_changes(page: PageRequest, case: ReservationState) -> bool:
    if case.has_expired:
        return False
    offers = page.site.context.nodes.availability_of({each.node_id for each in case.placements})
    return any("change" in each.features for each in offers.values())


def _buttons(page: PageRequest, case: ReservationState, asked: Sequence[tuple[int, Purpose]]) -> PageData:
    """Return which of the missing signatures the user can give, and whether she can remind the other signers."""
    caller = page.caller
    own = [each for each in asked if caller.role is Role.guest or caller.tid == each[0]]
    return {
        "own": [(page.person(tid), page.key(tid), task_path(case, purpose, tid)) for tid, purpose in own],
        "remind": any(tid != caller.tid for tid, _ in asked) and sees_secrets(caller, case),
    }
