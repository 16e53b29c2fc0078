"""Conditions and effects of the table of states, for retries.

The first lines of the docstrings are printed on the page ``docs/reference/states.md``.
"""

from ...common.words import brief
from ...errors import Conflict
from ..reservation._enums import WorkloadKind
from ..reservation._formats import format_gwid
from ..reservation._reports import read_served_urls, report_of
from ..reservation._state import Placement, ReservationState, Transition
from . import _events as events
from ._refusals import make_conflict, refuse_suspended


def can_retry(case: ReservationState, event: events.Retried, _now: int) -> bool:
    """The workload failed, and no data would be lost, or the customer accepts the loss."""
    gwid = format_gwid(case.reservation.id, event.workload_id)
    failed = _find_failures(case, event.workload_id)
    if not failed and case.terms.suspended:
        raise refuse_suspended(case)
    if not failed:
        raise make_conflict(case, f"has no failed workload {gwid} that can be tried again")
    if any(read_served_urls(result) is not None for placement, result in case.reports() if placement in failed):
        raise make_conflict(case, f"has names in network {gwid}, which its gateway retries by itself")
    if event.delete_data:
        return True
    loss = _describe_data_loss(case, failed)
    if loss:
        advice = "wait for its node to repair it, or confirm that the data can go"
        message = f"{loss}, and a retry deletes them: {advice}"
        raise Conflict(message, path="delete_data", next_step=f"workload retry {gwid} --delete-data")
    return True


def queue_deletion(case: ReservationState, event: events.Retried, _now: int) -> Transition:
    """Queue the deletion of the workload, and of the containers that use it."""
    failed = _find_failures(case, event.workload_id)
    rows = tuple([placement.row for placement in (*failed, *_find_dependents(case, failed))])
    retries = tuple(dict.fromkeys((*case.terms.retries, *rows)))
    return Transition(case.with_terms(retries=retries), enqueue=rows)


def queue_rerun(case: ReservationState, event: events.Reported, _now: int) -> Transition:
    """Drop the result of the workload, and queue it to run."""
    row = (event.node_id, event.workload_id)
    gwid = format_gwid(case.reservation.id, event.workload_id)
    retries = tuple([retry for retry in case.terms.retries if retry != row])
    results = {key: result for key, result in case.results().items() if key != (gwid, event.node_id)}
    return Transition(case.with_results(results).with_terms(retries=retries), enqueue=(row,))


def is_being_retried(case: ReservationState, workload_id: int) -> bool:
    """Return whether a retry is under way on all nodes on which a workload failed."""
    retried_ids = {retried_id for _, retried_id in case.terms.retries}
    return workload_id in retried_ids and not _find_failures(case, workload_id)


def _find_failures(case: ReservationState, workload_id: int) -> list[Placement]:
    """Return the placements of a workload that failed, and can be retried."""
    return [placement for placement in case.failed() if placement.workload_id == workload_id]


def _describe_data_loss(case: ReservationState, failed: list[Placement]) -> str:
    """Return a message about the data that a retry would delete; empty for none."""
    gwid = format_gwid(case.reservation.id, failed[0].workload_id)
    if failed[0].kind in (WorkloadKind.volume, WorkloadKind.zdb):
        return f"workload {gwid} can have data"
    deleted = {*failed, *_find_dependents(case, failed)}
    for placement, result in case.reports():
        if placement not in deleted:
            continue
        folders = report_of(result).own_data
        if folders:
            subject = f"container {format_gwid(case.reservation.id, placement.workload_id)}"
            if placement not in failed:
                subject = f"workload {gwid} is used by {subject}, which"
            return f"{subject} can have data in {brief(', '.join(folders), 200)}"
    return ""


def _find_dependents(case: ReservationState, failed: list[Placement]) -> list[Placement]:
    """Return the containers on the same node that mount a failed volume, or are in a failed network."""
    data = case.reservation.data_reservation
    nodes = {placement.node_id for placement in failed}
    workload_id = failed[0].workload_id
    network_names = {network.name for network in data.networks if network.workload_id == workload_id}
    volume_ids = (f"-{workload_id}", format_gwid(case.reservation.id, workload_id))
    users = {
        container.workload_id
        for container in data.containers
        if any(connection.network_id in network_names for connection in container.network_connection)
        or any(mount.volume_id in volume_ids for mount in container.volumes)
    }
    return [placement for placement in case.placements if placement.workload_id in users and placement.node_id in nodes]
