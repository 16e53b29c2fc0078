"""What a reservation waits for, who has to act next, and how its workloads are doing."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from ipaddress import ip_network
from typing import NamedTuple

import msgspec

from ..errors import Conflict
from ..models.documents import Data, Result
from ..words import time_left
from ._case import Case, Progress, is_deletion, with_fields
from ._due import is_free
from ._enums import PURPOSE_OF, NextAction, Purpose, ResultState
from ._formats import format_gwid, is_port, is_private, parse_gwid, read_address
from ._payments import refunds_of
from ._quorum import quorum
from ._reports import report_of, reverted
from ._states import next_deadline

SIGNING = {NextAction.create: Purpose.customer, NextAction.sign: Purpose.provision, NextAction.pay: Purpose.farmer}
"""The states that wait for signatures, with the purpose of the signatures."""

_SOON = 3 * 3600  # a reservation is urgent if it becomes invalid within this number of seconds
_LATE = 600  # it is also urgent if a node takes more seconds than this to report
_LAST_DAYS, _LAST_PART = 7 * 86400, 10
"""A customer is told of the end in the last tenth of the time, at most seven days before."""
_PAID = (Purpose.farmer, Purpose.extend_paid, Purpose.change_paid)
_CHANGING = (Purpose.change, Purpose.change_paid)
_NODES_DO = ("set_workload_result", "workload_deleted")


def waits_for(case: Case) -> str:
    """Return in words what a reservation waits for, with the signatures that are missing."""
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
    """Return in words what made a reservation invalid, and what follows from that."""
    reason = why_invalid(case, "threebot {}".format)
    words = f"it {reason}" if reason else "a deadline passed before it was deployed"
    return f"{words}, and it has to be registered again"


def why_invalid(case: Case, name_of: Callable[[int], str]) -> str:
    """Return in words why a reservation became invalid before its deadline, or an empty text."""
    for answer in case.terms.declined:
        return f"was declined by {name_of(answer.tid)}" + (f" ({answer.reason})" if answer.reason else "")
    for node_id in case.terms.lost:
        return f"was not deployed, as node {node_id} was given up"
    return ""


class Task(msgspec.Struct, frozen=True):
    """The next action of a person or a node on a reservation."""

    who: str  # the threebot id of a person, or the id of a node
    does: str  # the call that is waited for; ``look`` if a workload failed, ``refund`` for money, ``end`` for the end
    until: int  # when the reservation becomes invalid, in seconds since 1970; 0 for never
    urgent_from: int  # the time from which the reservation is urgent; 0 for at once
    done: int = 0  # how many people have signed so far, or how many workloads were reported
    needed: int = 0  # how many have to be
    begins: int = 0  # from when it has to be done
    is_free: bool = False  # whether a farmer only accepts by it, as it costs nothing

    @property
    def is_of_person(self) -> bool:
        """Whether a person has to do it, rather than a node."""
        return self.does not in _NODES_DO


def ends_soon(customer_tid: int, epoch: int, end: int) -> Task:
    """Return what the customer of a running reservation has to do before its end: extend it, or copy what is needed."""
    begins = end - min(_LAST_DAYS, max(end - epoch, 0) // _LAST_PART)
    return Task(str(customer_tid), "end", end, end - _SOON, begins=begins)


def tasks_of(case: Case, since: Callable[[], int] = lambda: 0, *, now: int = 0) -> tuple[Task, ...]:
    """Return who has to act next on a reservation, including everyone who can still sign.

    With ``now``, the customer of a reservation that ends soon has a task, too.

    ``since`` returns when the reservation entered its state, in seconds since 1970. It is called only if needed, and
    only for `Task.urgent_from`.
    """
    if case.state in SIGNING:
        return tuple(_signing_tasks(case))
    customer, total = str(case.reservation.customer_tid), len(case.placements)
    pending = [
        (each.node_id, "workload_deleted" if case.is_ending(*each.row) else "set_workload_result")
        for each, result in case.reports()
        if case.is_pending(each, result) and each.node_id not in case.terms.lost
    ]
    late = since() + _LATE if pending else 0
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


def _signing_tasks(case: Case) -> list[Task]:
    """Return the tasks of those whose signatures the order, a later end or a revision waits for."""
    if case.state in SIGNING:
        return _tasks_for(case, SIGNING[case.state])
    tasks = list[Task]()
    if case.terms.requests and quorum(case, Purpose.extend_paid).missing:
        tasks += _tasks_for(case, Purpose.extend_paid if quorum(case, Purpose.extend).reached else Purpose.extend)
    if case.proposal:
        tasks += _tasks_for(case, Purpose.change_paid if quorum(case, Purpose.change).reached else Purpose.change)
    return tasks


def _tasks_for(case: Case, purpose: Purpose) -> list[Task]:
    counted, until = quorum(case, purpose), next_deadline(case)
    does, done = f"sign_{purpose.name}", len(counted.signed)
    free = [tid for tid in counted.missing if purpose in _PAID and is_free(case, tid)]
    return [
        Task(str(tid), does, until, until - _SOON, done, counted.needed, is_free=tid in free) for tid in counted.missing
    ]


class WorkloadStatus(msgspec.Struct, frozen=True):
    """The status of a workload on one node."""

    workload_id: str  # its global id
    node_id: str
    status: str  # waiting (not in deploy yet), pending (its node has not reported yet), ok, error, deleted or lost
    message: str = ""  # the message of the node: with its result, or what it does while this is pending
    address: str = ""  # where it can be reached: an IP address, for a zdb with its port; empty if there is none
    name: str = ""  # of a container or volume, if its options give it one
    ports: tuple[str, ...] = ()  # what the image of a container exposes, as 80/tcp
    http_ports: tuple[int, ...] = ()  # the ports at which its node saw it answer HTTP
    image_digest: str = ""  # of the image that it runs
    done: bool = False  # whether it is a job that ended with code 0; its status is ok
    revision: int = 1  # the one that last changed it
    reverted: bool = False  # whether that failed, and an earlier version runs; its status is ok, its message says why


def statuses_of(case: Case) -> tuple[WorkloadStatus, ...]:
    """Return the status of each workload on each of its nodes, in the order of the model."""
    state, found, addresses = case.state, [], _addresses_of(case.reservation.data_reservation)
    progress = {(workload_id, node_id): message for workload_id, node_id, message in case.progress}
    names = {each.workload_id: each.name for each in case.options}
    for placement, result in case.reports():
        workload_id, _, node_id = placement
        if node_id in case.terms.lost and not is_deletion(result):
            status = "lost"
        elif case.is_over:
            status = "deleted"
        elif state in SIGNING:
            status = "waiting"
        elif result is None or case.is_pending(placement, result):
            status = "pending"
        else:
            status = ResultState(result.state).name
        is_current = result is not None and not case.stamp_of(node_id, workload_id).is_pending
        message = progress.get((workload_id, node_id)) or (result.message if result and is_current else "")
        address = (status == "ok" and result and _reported_address(result)) or addresses.get(workload_id, "")
        gwid, report = format_gwid(case.reservation.id, workload_id), report_of(result)
        facts = (report.ports, report.http_ports, report.image_digest, report.done and status == "ok")
        version = case.stamp_of(node_id, workload_id).number, report.reverted and status == "ok"
        name = names.get(workload_id, "")
        found.append(WorkloadStatus(gwid, node_id, status, message, address, name, *facts, *version))
    return tuple(found)


def outcome_of(case: Case) -> str:
    """Return how the revision that counts is doing: ``starting``, ``ok``, ``reverted``, ``failed`` or ``ended``."""
    if case.state > NextAction.deploy:
        return "ended"
    statuses = statuses_of(case)
    words = {each.status for each in statuses}
    if words & {"waiting", "pending"}:
        return "starting"
    return "failed" if "error" in words else "reverted" if any(each.reverted for each in statuses) else "ok"


def with_progress(case: Case, progress: Progress) -> Case:
    """Return a case with what a node does for a pending workload, or the same case if it says so already.

    Raises:
        Conflict: the node has nothing to do for this workload.
    """
    if progress in case.progress:
        return case
    place, gwid = progress[:2], format_gwid(case.reservation.id, progress.workload_id)
    pending = [each.row for each, result in case.reports() if case.is_pending(each, result)]
    if (progress.node_id, progress.workload_id) not in pending:
        message = f"workload {gwid} is not pending on node {progress.node_id!r}, so there is no progress to report"
        raise Conflict(message)
    others = [each for each in case.progress if each[:2] != place]
    return with_fields(case, progress=(*others, progress))


def _addresses_of(data: Data) -> dict[int, str]:
    """Return the addresses in the order, by workload id."""
    found = {each.workload_id: each.ipaddress for each in data.kubernetes}
    return found | {
        each.workload_id: each.network_connection[0].ipaddress for each in data.containers if each.network_connection
    }


class Answers(NamedTuple):
    """Where running workloads can be reached; as ``http://10.20.1.2``, ``10.20.1.3:5432`` or ``10.20.1.4``."""

    inside: list[str]  # by who is connected to the customer's network
    outside: list[str]  # by everybody


def answers_at(data: Data, workloads: Iterable[WorkloadStatus]) -> Answers:
    """Return where the workloads that run can be reached. One with a public address has both.

    A container has an entry for each port: with ``http://`` where its node saw HTTP answer. If no port is known, it has
    its address alone. A job that is done has none.
    """
    ordered, found = _addresses_of(data), Answers([], [])
    for each in workloads:
        if each.status == "ok" and not each.done:
            number = parse_gwid(each.workload_id).workload_id
            for address in dict.fromkeys(filter(None, (ordered.get(number), each.address))):
                part = found.inside if _is_inside(address) else found.outside
                part += _endpoints(address, each)
    return found


def _endpoints(address: str, status: WorkloadStatus) -> list[str]:
    host = f"[{address}]" if address.count(":") > 1 and "]" not in address else address
    http = {f"{port}/tcp": f"http://{host}" if port == 80 else f"http://{host}:{port}" for port in status.http_ports}
    others = [f"{host}:{port.removesuffix('/tcp')}" for port in status.ports if port not in http]
    return [*http.values(), *others] or [host]


def _is_inside(text: str) -> bool:
    """Return whether an address, perhaps with a port, is a private one."""
    address = read_address(text) or read_address(text.rpartition(":")[0].strip("[]"))
    return address is not None and is_private(ip_network(address))


class _Reported(msgspec.Struct):
    """The addresses in the ``data_json`` of a result."""

    IP: str = ""  # of a zdb, with its port
    Port: int = 0
    public_ip6: str = ""  # of a container


_read_reported = msgspec.json.Decoder(_Reported).decode


def _reported_address(result: Result) -> str:
    """Return the address that a node reported for a zdb, or a container with a public address; empty for none."""
    try:
        reported = _read_reported(result.data_json or "{}")
    except (msgspec.MsgspecError, ValueError, RecursionError):
        return ""
    if read_address(reported.public_ip6):
        return reported.public_ip6
    address = read_address(reported.IP)
    if address is None or not is_port(reported.Port):
        return ""
    return f"[{address}]:{reported.Port}" if address.version == 6 else f"{address}:{reported.Port}"


def summary_of(
    case: Case, statuses: Sequence[WorkloadStatus], now: int, name_of: Callable[[int], str], *, offline: int = 0
) -> str:
    """Summarise the status of a reservation in a few words.

    ``name_of`` returns the name of a threebot. ``offline`` is how many of its nodes have stopped polling.
    """
    state = case.state
    if state in SIGNING:
        return f"waits for {who_signs(case, name_of)}, {time_left(next_deadline(case) - now)} left"
    if state is NextAction.invalid:
        return why_invalid(case, name_of) or "was not deployed in time"
    counted = Counter(each.status for each in statuses)
    first = "ok" if state is NextAction.deploy else "deleted"
    others = [f"{number} {status}" for status, number in sorted(counted.items()) if status != first]
    if went_back := sum(each.reverted for each in statuses):
        others.append(f"{went_back} reverted")
    if case.proposal:
        others.append(f"revision {case.proposal.number} waits for {_who_signs(case, name_of, _CHANGING)}")
    if offline:
        others.append(f"{offline} node{'s' * (offline > 1)} offline")
    if any(task.does == "end" for task in tasks_of(case, now=now)):
        others.append(f"ends in {time_left(case.ends - now)}")
    return ", ".join([f"{counted[first]} of {len(statuses)} {first}", *others])


def who_signs(case: Case, name_of: Callable[[int], str]) -> str:
    """Return whose signatures a reservation waits for, as ``1 of alice, bob to sign``; empty for nobody's."""
    return _who_signs(case, name_of, tuple(Purpose))


def _who_signs(case: Case, name_of: Callable[[int], str], purposes: Sequence[Purpose]) -> str:
    for purpose in (PURPOSE_OF[task.does] for task in tasks_of(case) if PURPOSE_OF.get(task.does) in purposes):
        counted, does = quorum(case, purpose), "sign"
        if purpose in _PAID:
            does = "accept" if all(is_free(case, tid) for tid in counted.missing) else "confirm payment"
        return f"{counted.who(name_of)} to {does}"
    return ""
