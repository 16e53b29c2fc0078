"""The status of each workload of a reservation, and a summary of them."""

from collections import Counter
from collections.abc import Callable, Sequence

import msgspec

from ...errors import Conflict
from ...models.documents import Data
from ...words import time_left
from ..lifecycle._states import next_deadline
from ..lifecycle._tasks import SIGNING, tasks_of, who_signs, who_signs_for, why_invalid
from ..reservation._case import Case, Progress, is_deletion, with_fields
from ..reservation._enums import NextAction, Purpose, ResultState
from ..reservation._formats import format_gwid
from ..reservation._reports import report_of, reported_address

_CHANGING = (Purpose.change, Purpose.change_paid)


class WorkloadStatus(msgspec.Struct, frozen=True):
    """The status of a workload on one node."""

    workload_id: str  # its global id
    node_id: str
    status: str  # waiting (not in deploy yet), pending (its node has not reported yet), ok, error, deleted or lost
    message: str = ""  # of the node's result, or its progress while the workload is pending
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
    state = case.state
    found = []
    addresses = addresses_of(case.reservation.data_reservation)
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
        address = (status == "ok" and result and reported_address(result)) or addresses.get(workload_id, "")
        gwid = format_gwid(case.reservation.id, workload_id)
        report = report_of(result)
        reported = (report.ports, report.http_ports, report.image_digest, report.done and status == "ok")
        version = case.stamp_of(node_id, workload_id).number, report.reverted and status == "ok"
        name = names.get(workload_id, "")
        found.append(WorkloadStatus(gwid, node_id, status, message, address, name, *reported, *version))
    return tuple(found)


def outcome_of(case: Case) -> str:
    """Return the outcome of the current revision: ``starting``, ``ok``, ``reverted``, ``failed`` or ``ended``."""
    if case.state > NextAction.deploy:
        return "ended"
    statuses = statuses_of(case)
    present = {each.status for each in statuses}
    if present & {"waiting", "pending"}:
        return "starting"
    return "failed" if "error" in present else "reverted" if any(each.reverted for each in statuses) else "ok"


def with_progress(case: Case, progress: Progress) -> Case:
    """Return a case with a node's progress message for a pending workload; the same case if it has it already.

    Raises:
        Conflict: the node has nothing to do for this workload.
    """
    if progress in case.progress:
        return case
    key = progress[:2]
    gwid = format_gwid(case.reservation.id, progress.workload_id)
    pending = [each.row for each, result in case.reports() if case.is_pending(each, result)]
    if (progress.node_id, progress.workload_id) not in pending:
        message = f"workload {gwid} is not pending on node {progress.node_id!r}, so there is no progress to report"
        raise Conflict(message)
    others = [each for each in case.progress if each[:2] != key]
    return with_fields(case, progress=(*others, progress))


def addresses_of(data: Data) -> dict[int, str]:
    """Return the addresses that a reservation assigns to its containers and machines, by workload id."""
    found = {each.workload_id: each.ipaddress for each in data.kubernetes}
    return found | {
        each.workload_id: each.network_connection[0].ipaddress for each in data.containers if each.network_connection
    }


def summary_of(
    case: Case, statuses: Sequence[WorkloadStatus], now: int, name_of: Callable[[int], str], *, offline: int = 0
) -> str:
    """Summarise the status of a reservation in a few words.

    ``name_of`` returns the name of a threebot. ``offline`` is the number of its nodes that are offline.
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
        others.append(f"revision {case.proposal.number} waits for {who_signs_for(case, name_of, _CHANGING)}")
    if offline:
        others.append(f"{offline} node{'s' * (offline > 1)} offline")
    if any(task.does == "end" for task in tasks_of(case, now=now)):
        others.append(f"ends in {time_left(case.ends - now)}")
    return ", ".join([f"{counted[first]} of {len(statuses)} {first}", *others])
