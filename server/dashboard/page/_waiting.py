"""The list "Waiting for you": a person's tasks, each with one button."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from .... import rules
from ....client.status._ends import ExpiryStage, decide_end
from ....common.words import as_sentence, date, span
from ....models.replies import AttentionActor
from ....rules import PURPOSE_OF, SIGNING, Payment, PaymentState, Purpose, ReservationState, WorkloadKind
from ....rules.lifecycle._backing_up import describe_long_pause, is_repository_damaged
from ....rules.lifecycle._task_kinds import NODE_WARNINGS, TASK_KINDS
from ....rules.status._states import RunState
from ....rules.validation._warnings import warn_of_certificates, warn_of_taken_ports
from ._labels import line_of, natural_key, part_label, present
from ._menu import FARMERS_TASKS
from ._money import costs_nothing, monthly_price, payments_in, sum_of
from ._site import PAYMENTS, REVISING, PageRequest, node_path, task_path
from ._state import app_state, can_extend, describe_grace
from ._warnings import PageWording

_MAX_TASKS = 20
"""The number of rows. The most urgent tasks come first."""
WENT_BACK = "Look at what went back to its earlier revision"
"""The text for the task ``look`` if a workload was reverted and none failed."""


class TaskItem(NamedTuple):
    """A row in the dashboard's list "Waiting for you": one thing that a user has to do, with its button."""

    icon: str
    head: str
    note: str
    button: str
    path: str  # where the button leads
    link: str = ""  # the page of the app or machine
    due: str = ""
    until: int = 0  # 0 for at once
    id: int = 0  # of the reservation
    is_urgent: bool = False


class TaskList(NamedTuple):
    """The dashboard's list of a user's most urgent to-dos, with their total count. ``waiting.html`` renders it."""

    tasks: Sequence[TaskItem]
    number: int
    lacks_signature: bool  # whether one of them is a signature, about which others can remind the person


def waiting_for(page: PageRequest, tid: int, *, of_farm: bool | None = None) -> TaskList:
    """Return a person's tasks: those as a farmer, all others, or by default both.

    Other users get only "View" buttons, as they cannot sign for her.
    """
    is_own = tid == page.caller.tid
    actors = page.tasks if is_own else page.calls.reservations_attention(who=str(tid)).actors
    actors = [actor for actor in actors if of_farm in (None, actor.does in FARMERS_TASKS)]
    tasks = [task for actor in actors for task in (_machines if actor.nodes else _apps)(page, actor, tid)]
    tasks = sorted(tasks, key=lambda task: (task.until, task.id))[:_MAX_TASKS]
    if page.caller.tid and not is_own:
        tasks = [task._replace(button="View", path=task.link) for task in tasks]
    return TaskList(tasks, sum(actor.number for actor in actors), any(actor.does in PURPOSE_OF for actor in actors))


def _machines(page: PageRequest, actor: AttentionActor, _tid: int) -> Iterator[TaskItem]:
    """Yield the machines that wait for one task of their farmer."""
    for node_id in sorted(actor.nodes[:_MAX_TASKS], key=lambda node_id: natural_key(page.node(node_id))):
        path = node_path(node_id)
        name = page.node(node_id)
        farm = page.location(node_id).farm
        if actor.does == "nodes_approve":
            note = f"It gets no orders at {farm} until it is approved."
            yield TaskItem("node", f"Is the node {name} yours?", note, "Approve…", f"{path}/approve", path)
        elif warning := NODE_WARNINGS.get(actor.does):
            yield TaskItem("node", f"Node {name}: {warning.title}", warning.advice, "View…", path, path)
        elif actor.does == "compare_payments":
            note = "The server was restored from a backup. Confirm again what only your account shows."
            yield TaskItem("pay", "Compare your payments", note, "View…", "/farm#earnings", "/farm#earnings")
        else:
            head = f"The node {name} does not answer"
            seconds = page.offline_for(node_id)
            due = f"offline for {span(seconds)}" if seconds else ""
            yield TaskItem("node", head, f"Apps run on it, at {farm}.", "View…", path, path, due, is_urgent=True)


def _apps(page: PageRequest, actor: AttentionActor, tid: int) -> Iterator[TaskItem]:
    """Yield the apps that wait for one task of a person."""
    for case in page.cases(actor.reservations[:_MAX_TASKS]):
        number = case.reservation.id
        until = actor.until and rules.next_stop(case)
        make = {
            "look": _failure,
            "upload": _missing_upload,
            "free_space": _full_disk,
            "free_port": _taken_port,
            "check_backups": _failing_backup,
            "check_certificate": _ending_certificate,
            "allow_pause": _long_pause,
            "outage": _outage,
            "end": _end,
            "pay": _payment,
        }.get(actor.does)
        task = make(page, case) if make else _answer(page, case, actor.does, tid)
        due = f"{'within' if case.state in SIGNING else 'ends in'} {page.left(until)}" if until else ""
        due = "" if actor.does == "end" else due
        link = f"/reservations/{number}"
        is_urgent = number in page.urgent or actor.does == "outage"
        yield task._replace(link=link, due=due, until=until, id=number, is_urgent=is_urgent)


def _failure(page: PageRequest, case: ReservationState) -> TaskItem:
    path = f"/reservations/{case.reservation.id}"
    name = line_of(case)
    state, note = app_state(page, case)
    if state in (RunState.LATE, RunState.RECOVERING):
        return TaskItem("container", f"{name} is {state}", note, "View…", path)
    if not case.failed():
        return TaskItem("container", f"A change of {name} failed", note, "View…", path)
    if case.backup_options and [failure.workload_id for failure in case.failed()] == [case.backup_options.workload_id]:
        return TaskItem("volume", f"A backup or restore of {name} failed", note, "View…", path)
    if any(each.kind == WorkloadKind.container for each in case.failed()):
        return TaskItem("container", f"{name} does not run", note, "Change…", f"{path}/change")
    return TaskItem("container", f"{name} does not run", note, "View…", path)


def _missing_upload(_page: PageRequest, case: ReservationState) -> TaskItem:
    note = "Run workloadmanager up in the folder of its project."
    path = f"/reservations/{case.reservation.id}"
    return TaskItem("container", f"The code of {line_of(case)} is not uploaded", note, "View…", path)


def _full_disk(_page: PageRequest, case: ReservationState) -> TaskItem:
    disks = " and ".join(part_label(case, number) for number in rules.full_volumes(case))
    note = f"Make {disks} larger, or delete files."
    return TaskItem(
        "volume", f"A volume of {line_of(case)} is nearly full", note, "View…", f"/reservations/{case.reservation.id}"
    )


def _taken_port(page: PageRequest, case: ReservationState) -> TaskItem:
    note = " ".join(map(as_sentence, warn_of_taken_ports(case, PageWording(page, case))))
    path = f"/reservations/{case.reservation.id}"
    return TaskItem("network", f"Another program has a port of {line_of(case)}", note, "View…", path)


def _failing_backup(page: PageRequest, case: ReservationState) -> TaskItem:
    last = rules.describe_last_backup(rules.build_backup_status(case, page.deadline_time), page.now)
    path = f"/reservations/{case.reservation.id}/backups"
    if is_repository_damaged(case):
        return TaskItem("volume", f"The backups of {line_of(case)} are damaged", as_sentence(last), "View…", path)
    return TaskItem("volume", f"The backup of {line_of(case)} is overdue", as_sentence(last), "View…", path)


def _ending_certificate(_page: PageRequest, case: ReservationState) -> TaskItem:
    note = " ".join(map(as_sentence, warn_of_certificates(case, date)))
    path = f"/reservations/{case.reservation.id}"
    return TaskItem("network", f"A certificate of {line_of(case)} ends soon", note, "View…", path)


def _long_pause(_page: PageRequest, case: ReservationState) -> TaskItem:
    note = as_sentence(describe_long_pause(case))
    path = f"/reservations/{case.reservation.id}/backups/setup"
    return TaskItem("volume", f"The backups of {line_of(case)} need a longer pause", note, "Change…", path)


def _outage(page: PageRequest, case: ReservationState) -> TaskItem:
    note = as_sentence(app_state(page, case).reason)
    return TaskItem("node", f"{line_of(case)} is offline", note, "View…", f"/reservations/{case.reservation.id}")


def _end(page: PageRequest, case: ReservationState) -> TaskItem:
    path = f"/reservations/{case.reservation.id}"
    name = line_of(case)
    end = decide_end(case)
    then = f"Its data is erased in {page.left(end.deleted)}."
    if end.kind is ExpiryStage.AHEAD:
        head = f"{name} ends in {page.left(end.stops)}"
        data = present(case).reservation.data_reservation
        then = f"Then {describe_grace(case)}." if data.volumes or data.zdbs else "Then it stops."
    elif end.kind is ExpiryStage.GATEWAY:
        head = f"The gateway of {name} ends in {page.left(end.deleted)}"
        then = "Its services and its data stay."
    elif end.kind is ExpiryStage.SUSPENDED:
        head = f"{name} is suspended"
    else:
        head = f"{name} has expired" if end.kind is ExpiryStage.EXPIRED else f"A part of {name} has expired"
    if can_extend(case):
        price = "" if costs_nothing(case) else monthly_price(case)
        more = f"30 more days cost {price}." if price else "It is not renewed."
        return TaskItem("clock", head, f"{then} {more}", "Extend…", f"{path}/extend")
    return TaskItem("clock", head, f"{then} It cannot be extended, so copy what you need.", "View…", path)


def _payment(page: PageRequest, case: ReservationState) -> TaskItem:
    due = _due(payments_in(page, case))
    farmers = " and ".join(dict.fromkeys(page.person(each.farmer_tid) for each in due)) or "the farmer"
    head = f"Pay {sum_of(due) or 'the agreed price'} to {farmers} for {line_of(case)}"
    note = f"Paid already? {'It starts' if case.state in SIGNING else 'It counts'} when that is confirmed."
    return TaskItem("pay", head, note, "Pay…", f"/reservations/{case.reservation.id}")


def _answer(page: PageRequest, case: ReservationState, does: str, tid: int) -> TaskItem:
    """Return the row for a missing signature or a refund."""
    purpose = PURPOSE_OF.get(does)
    name = line_of(case)
    customer = page.person(case.reservation.customer_tid)
    confirms = purpose in (*PAYMENTS, Purpose.change_paid)
    is_free = confirms and rules.is_free(case, tid)
    kind = TASK_KINDS[does].worded(is_free=is_free)
    icon, head, button = kind.icon, kind.title.format(customer=customer), kind.button
    payments = payments_in(page, case, farmer=tid if confirms or does == "refund" else 0)
    if purpose is None:
        note = ", ".join(filter(None, (name, sum_of(payments, "owed"))))
        return TaskItem(icon, head, note, button, f"/reservations/{case.reservation.id}")
    due = [each for each in _due(payments) if bool(each.revision) == (purpose in REVISING)]
    note = ", ".join(filter(None, (name, "free" if is_free or costs_nothing(case) else sum_of(due))))
    if confirms and not is_free and due:
        references = " and ".join(dict.fromkeys(f"“{each.reference}”" for each in due))
        head = f"Did {sum_of(due) or 'the payment'} from {customer} arrive?"
        note = f"Look for {references} on the statement. It is for {name}."
    return TaskItem(icon, head, note, button, task_path(case, purpose, tid))


def _due(payments: Sequence[Payment]) -> list[Payment]:
    return [each for each in payments if each.state is PaymentState.due]
