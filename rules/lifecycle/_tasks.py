"""What a reservation waits for, and who has to act next."""

from collections.abc import Callable, Sequence

import msgspec

from ..money._due import is_free
from ..money._refunds import refunds_of
from ..reservation._case import Case
from ..reservation._enums import PURPOSE_OF, NextAction, Purpose
from ..reservation._quorum import quorum
from ..reservation._reports import reverted
from ._states import next_deadline

SIGNING = {NextAction.create: Purpose.customer, NextAction.sign: Purpose.provision, NextAction.pay: Purpose.farmer}
"""The states that wait for signatures, with the purpose of the signatures."""

_URGENT_WITHIN = 3 * 3600  # a reservation is urgent if it becomes invalid within this number of seconds
_REPORT_TIMEOUT = 600  # it is also urgent if a node takes more seconds than this to report

# A customer is notified in the last tenth of the lifetime, at most seven days before the end.
_LAST_DAYS = 7 * 86400
_LAST_PART = 10

_PAID = (Purpose.farmer, Purpose.extend_paid, Purpose.change_paid)
_NODE_CALLS = ("set_workload_result", "workload_deleted")


class Task(msgspec.Struct, frozen=True):
    """The next action of a person or a node on a reservation."""

    who: str  # the threebot id of a person, or the id of a node
    does: str  # the call that is waited for; ``look`` if a workload failed, ``refund`` for money, ``end`` for the end
    until: int  # when the reservation becomes invalid, in Unix time; 0 for never
    urgent_from: int  # the time from which the reservation is urgent; 0 for at once
    done: int = 0  # how many people have signed so far, or how many workloads were reported
    needed: int = 0  # how many have to be
    begins: int = 0  # from when it has to be done
    is_free: bool = False  # whether a farmer only has to accept, as it costs nothing

    @property
    def is_of_person(self) -> bool:
        """Whether a person has to do it, rather than a node."""
        return self.does not in _NODE_CALLS


def tasks_of(case: Case, since: Callable[[], int] = lambda: 0, *, now: int = 0) -> tuple[Task, ...]:
    """Return who has to act next on a reservation, including everyone who can still sign.

    With ``now``, the customer of a reservation that ends soon has a task, too.

    ``since`` returns when the reservation entered its state, in Unix time. It is called only if needed, and
    only for `Task.urgent_from`.
    """
    if case.state in SIGNING:
        return tuple(_signing_tasks(case))
    customer = str(case.reservation.customer_tid)
    total = len(case.placements)
    pending = [
        (each.node_id, "workload_deleted" if case.is_ending(*each.row) else "set_workload_result")
        for each, result in case.reports()
        if case.is_pending(each, result) and each.node_id not in case.terms.lost
    ]
    late = since() + _REPORT_TIMEOUT if pending else 0
    tasks = [Task(*each, 0, late, total - len(pending), total) for each in dict.fromkeys(pending)]
    if case.state is NextAction.deploy:
        if case.failed() or reverted(case):
            tasks.append(Task(customer, "look", 0, 0))
        tasks += _signing_tasks(case)
        ending = ends_soon(case.reservation.customer_tid, case.reservation.epoch, next_deadline(case))
        tasks += [ending] * (ending.begins <= now)
    for refund in refunds_of(case):
        tasks += [Task(customer, "payment_returned", 0, 0), Task(str(refund.farmer_tid), "refund", 0, 0)]
    return tuple(dict.fromkeys(tasks))


def ends_soon(customer_tid: int, epoch: int, end: int) -> Task:
    """Return the customer's task before a running reservation ends: extend it, or copy its data."""
    begins = end - min(_LAST_DAYS, max(end - epoch, 0) // _LAST_PART)
    return Task(str(customer_tid), "end", end, end - _URGENT_WITHIN, begins=begins)


def _signing_tasks(case: Case) -> list[Task]:
    """Return the tasks of those who have to sign the reservation, an extension or a revision."""
    if case.state in SIGNING:
        return _tasks_for(case, SIGNING[case.state])
    tasks = list[Task]()
    if case.terms.requests and quorum(case, Purpose.extend_paid).missing:
        tasks += _tasks_for(case, Purpose.extend_paid if quorum(case, Purpose.extend).reached else Purpose.extend)
    if case.proposal:
        tasks += _tasks_for(case, Purpose.change_paid if quorum(case, Purpose.change).reached else Purpose.change)
    return tasks


def _tasks_for(case: Case, purpose: Purpose) -> list[Task]:
    counted = quorum(case, purpose)
    until = next_deadline(case)
    does = f"sign_{purpose.name}"
    done = len(counted.signed)
    free = [tid for tid in counted.missing if purpose in _PAID and is_free(case, tid)]
    return [
        Task(str(tid), does, until, until - _URGENT_WITHIN, done, counted.needed, is_free=tid in free)
        for tid in counted.missing
    ]


def who_signs(case: Case, name_of: Callable[[int], str]) -> str:
    """Return whose signatures a reservation waits for, as ``1 of alice, bob to sign``; empty for nobody's."""
    return who_signs_for(case, name_of, tuple(Purpose))


def who_signs_for(case: Case, name_of: Callable[[int], str], purposes: Sequence[Purpose]) -> str:
    """Return `who_signs` for some purposes only."""
    for purpose in (PURPOSE_OF[task.does] for task in tasks_of(case) if PURPOSE_OF.get(task.does) in purposes):
        counted = quorum(case, purpose)
        does = "sign"
        if purpose in _PAID:
            does = "accept" if all(is_free(case, tid) for tid in counted.missing) else "confirm payment"
        return f"{counted.who(name_of)} to {does}"
    return ""


def waits_for(case: Case) -> str:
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
            return f"nothing: {what_ended(case)}"
    return "nothing: it is over"


def what_ended(case: Case) -> str:
    """Return a message that says why a reservation is invalid, and what to do."""
    reason = why_invalid(case, "threebot {}".format)
    message = f"it {reason}" if reason else "a deadline passed before it was deployed"
    return f"{message}, and it has to be registered again"


def why_invalid(case: Case, name_of: Callable[[int], str]) -> str:
    """Return why a reservation became invalid before its deadline; empty if it did not."""
    for answer in case.terms.declined:
        return f"was declined by {name_of(answer.tid)}" + (f" ({answer.reason})" if answer.reason else "")
    for node_id in case.terms.lost:
        return f"was not deployed, as node {node_id} was given up"
    return ""
