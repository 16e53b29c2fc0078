"""What a reservation waits for, and who has to act next."""

from collections.abc import Callable, Sequence

import msgspec

from ..hosting._uploads import needs_upload
from ..money._due import is_free
from ..money._refunds import refunds_of
from ..reservation._enums import SIGNING, NextAction, Purpose
from ..reservation._partial_ends import has_only_gateways_left
from ..reservation._quorum import quorum
from ..reservation._reports import full_volumes, list_ending_certificates, list_taken_ports, reverted
from ..reservation._state import ReservationState
from ..reservation._suspensions import is_wholly_suspended, list_expired_farmers
from ._backing_up import compute_overdue_time, describe_long_pause, is_repository_damaged
from ._renewing import is_renewal_planned
from ._states import next_loss, next_stop

_URGENT_WITHIN = 3 * 3600  # a reservation is urgent if it becomes invalid within this number of seconds
_REPORT_TIMEOUT = 600  # it is also urgent if a node takes more seconds than this to report

# A customer is notified in the last tenth of the lifetime, at most seven days before the end.
_LAST_DAYS = 7 * 86400
_LAST_PART = 10

_PAID = (Purpose.farmer, Purpose.extend_paid, Purpose.change_paid)


class ToDo(msgspec.Struct, frozen=True):
    """A to-do: the next action of a person or a node on a reservation."""

    who: str  # the threebot id of a person, or the id of a node
    does: str  # its kind, a key of `TASK_KINDS`
    until: int  # when the reservation becomes invalid, in Unix time; 0 for never
    urgent_from: int  # the time from which the reservation is urgent; 0 for at once
    done: int = 0  # how many people have signed so far, or how many workloads were reported
    needed: int = 0  # how many have to be
    begins: int = 0  # from when it has to be done
    is_free: bool = False  # whether a farmer only has to accept, as it costs nothing

    @property
    def is_of_person(self) -> bool:
        """Whether a person has to do it, rather than a node."""
        from ._task_kinds import TASK_KINDS  # slow to load

        return TASK_KINDS[self.does].owner != "node"


def tasks_of(
    case: ReservationState, since: Callable[[], int] = lambda: 0, *, now: int = 0, is_replaced: bool = False
) -> tuple[ToDo, ...]:
    """Return who has to act next on a reservation, including everyone who can still sign.

    With ``now``, the customer of a reservation that ends soon, or whose backup is overdue, has a task, too.
    Nobody is asked to extend one that ``is_replaced``.

    ``since`` returns when the reservation entered its state, in Unix time. It is called only if needed, and
    only for `ToDo.urgent_from`.
    """
    if case.state in SIGNING:
        return tuple(_list_signing_tasks(case))
    customer = str(case.reservation.customer_tid)
    tasks = _list_node_tasks(case, since)
    if case.state is NextAction.deploy:
        if not case.has_expired and (case.failed() or reverted(case)):
            tasks.append(ToDo(customer, "look", until=0, urgent_from=0))
        if needs_upload(case):
            tasks.append(ToDo(customer, "upload", until=0, urgent_from=0))
        if full_volumes(case):
            tasks.append(ToDo(customer, "free_space", until=0, urgent_from=0))
        if list_taken_ports(case):
            tasks.append(ToDo(customer, "free_port", until=0, urgent_from=0))
        if ends := list_ending_certificates(case):
            tasks.append(ToDo(customer, "check_certificate", until=min(ends.values()), urgent_from=0))
        tasks += _list_signing_tasks(case)
        if not is_replaced and not has_only_gateways_left(case):
            tasks += _list_end_tasks(case, now)
        tasks += _list_backup_tasks(case, now)
    for refund in refunds_of(case):
        tasks.append(ToDo(customer, "payment_returned", until=0, urgent_from=0))
        tasks.append(ToDo(str(refund.farmer_tid), "refund", until=0, urgent_from=0))
    return tuple(dict.fromkeys(tasks))


def ends_soon(customer_tid: int, epoch: int, end: int) -> ToDo:
    """Return the customer's task before a running reservation ends: extend it, or copy its data."""
    begins = end - min(_LAST_DAYS, max(end - epoch, 0) // _LAST_PART)
    return ToDo(str(customer_tid), "end", end, end - _URGENT_WITHIN, begins=begins)


def _list_end_tasks(case: ReservationState, now: int) -> list[ToDo]:
    """Return the customer's task if a reservation ends soon, or is in its grace period."""
    customer_tid = case.reservation.customer_tid
    if list_expired_farmers(case) or is_wholly_suspended(case):
        return [ToDo(str(customer_tid), "end", until=next_loss(case), urgent_from=0)]
    if is_renewal_planned(case):
        return []
    end = case.ends if case.terms.suspended else next_stop(case)  # no extension helps a suspended part
    ending = ends_soon(customer_tid, case.reservation.epoch, end)
    return [ending] if ending.begins <= now else []


def _list_backup_tasks(case: ReservationState, now: int) -> list[ToDo]:
    """Return the customer's tasks if her backups are damaged or overdue, or are about to fail."""
    customer = str(case.reservation.customer_tid)
    tasks = []
    overdue = compute_overdue_time(case)
    if is_repository_damaged(case):
        tasks.append(ToDo(customer, "check_backups", until=0, urgent_from=0))
    elif 0 < overdue <= now:
        tasks.append(ToDo(customer, "check_backups", until=0, urgent_from=overdue, begins=overdue))
    if describe_long_pause(case):
        tasks.append(ToDo(customer, "allow_pause", until=0, urgent_from=0))
    return tasks


def _list_node_tasks(case: ReservationState, since: Callable[[], int]) -> list[ToDo]:
    """Return the tasks of the nodes that still have to run or delete a workload. ``since`` is as in `tasks_of`."""
    pending = []
    for placement, result in case.reports():
        if case.is_pending(placement, result) and placement.node_id not in case.terms.lost_nodes:
            call = "workload_deleted" if case.is_ending(*placement.row) else "set_workload_result"
            pending.append((placement.node_id, call))
    if not pending:
        return []
    urgent_from = since() + _REPORT_TIMEOUT
    total = len(case.placements)
    return [
        ToDo(node_id, call, until=0, urgent_from=urgent_from, done=total - len(pending), needed=total)
        for node_id, call in dict.fromkeys(pending)
    ]


def _list_signing_tasks(case: ReservationState) -> list[ToDo]:
    """Return the tasks of those who have to sign the reservation, an extension or a revision."""
    return [task for purpose in _list_asked_purposes(case) for task in _list_quorum_tasks(case, purpose)]


def _list_asked_purposes(case: ReservationState) -> list[Purpose]:
    """Return which signatures are next: those of the reservation itself, or of an extension and a revision."""
    if case.state in SIGNING:
        return [SIGNING[case.state]]
    purposes = []
    if case.terms.requests and quorum(case, Purpose.extend_paid).missing:
        purposes.append(Purpose.extend_paid if quorum(case, Purpose.extend).reached else Purpose.extend)
    if case.proposal:
        purposes.append(Purpose.change_paid if quorum(case, Purpose.change).reached else Purpose.change)
    return purposes


def _list_quorum_tasks(case: ReservationState, purpose: Purpose) -> list[ToDo]:
    """Return a task for each person whose signature for a purpose is missing."""
    counted = quorum(case, purpose)
    until = next_stop(case)
    does = f"sign_{purpose.name}"
    done = len(counted.signed)
    free = [tid for tid in counted.missing if purpose in _PAID and is_free(case, tid)]
    return [
        ToDo(str(tid), does, until, until - _URGENT_WITHIN, done, counted.needed, is_free=tid in free)
        for tid in counted.missing
    ]


def who_signs(case: ReservationState, name_of: Callable[[int], str]) -> str:
    """Return whose signatures a reservation waits for, as ``1 of alice, bob to sign``; empty for nobody's."""
    return describe_signers(case, name_of, tuple(Purpose))


def describe_signers(case: ReservationState, name_of: Callable[[int], str], purposes: Sequence[Purpose]) -> str:
    """Return whose signatures a reservation waits for, like `who_signs`, but only for the given purposes."""
    if case.state > NextAction.deploy:
        return ""
    for purpose in _list_asked_purposes(case):
        counted = quorum(case, purpose)
        if purpose not in purposes or not counted.missing:
            continue
        if purpose not in _PAID:
            action = "sign"
        elif all(is_free(case, tid) for tid in counted.missing):
            action = "accept"
        else:
            action = "confirm payment"
        return f"{counted.who(name_of)} to {action}"
    return ""


def waits_for(case: ReservationState) -> str:
    """Return a description of what a reservation waits for, with the missing signatures."""
    match case.state:
        case NextAction.create:
            return f"the signature of its customer, {case.reservation.customer_tid}"
        case NextAction.sign:
            return f"signatures for provision ({quorum(case, Purpose.provision)})"
        case NextAction.pay:
            return f"the signatures of its farmers ({quorum(case, Purpose.farmer)})"
        case NextAction.deploy:
            return f"the results of its nodes, or signatures for delete ({quorum(case, Purpose.delete)})"
        case NextAction.delete:
            waiting = case.not_yet_deleted()
            return f"its nodes to report {len(waiting)} of {len(case.placements)} workloads as deleted"
        case NextAction.invalid:
            return f"nothing: {explain_invalid_state(case)}"
    return "nothing: it is over"


def explain_invalid_state(case: ReservationState) -> str:
    """Return a message that says why a reservation is invalid, and what to do."""
    reason = why_invalid(case, "threebot {}".format)
    message = f"it {reason}" if reason else "a deadline passed before it was deployed"
    return f"{message}, and it has to be registered again"


def why_invalid(case: ReservationState, name_of: Callable[[int], str]) -> str:
    """Return why a reservation became invalid before its deadline; empty if it did not."""
    if case.terms.declined:
        answer = case.terms.declined[0]
        reason = f" ({answer.reason})" if answer.reason else ""
        return f"was declined by {name_of(answer.tid)}{reason}"
    if case.terms.lost_nodes:
        node_id = next(iter(case.terms.lost_nodes))
        return f"was not deployed, as node {node_id} was given up"
    return ""
