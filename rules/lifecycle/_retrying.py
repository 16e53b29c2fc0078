"""Conditions and effects of the table of states, for retries.

The first lines of the docstrings are printed on the page ``docs/states.md``.
"""

from ...errors import Conflict
from ...schema import brief
from ..reservation._case import Case, Placement, Step
from ..reservation._enums import WorkloadKind
from ..reservation._formats import format_gwid
from ..reservation._reports import report_of, urls_of
from . import _events as events
from ._refusals import refusal


def has_failed(case: Case, event: events.Retried, _now: int) -> bool:
    """It failed, and no data would be lost, or its customer accepts the loss."""
    gwid = format_gwid(case.reservation.id, event.workload_id)
    failed = _failed(case, event.workload_id)
    if not failed:
        raise refusal(case, f"has no failed workload {gwid} that can be tried again")
    if any(urls_of(result) is not None for each, result in case.reports() if each in failed):
        raise refusal(case, f"has names in network {gwid}, which its gateway retries by itself")
    if not event.delete_data and (loss := _loss(case, failed)):
        advice = "wait for its node to repair it, or confirm that the data can go"
        message = f"{loss}, and a retry deletes them: {advice}"
        raise Conflict(message, path="delete_data", next_step=f"workload retry {gwid} --delete-data")
    return True


def delete_first(case: Case, event: events.Retried, _now: int) -> Step:
    """Queue its deletion, with that of the containers that use it."""
    failed = _failed(case, event.workload_id)
    rows = tuple([each.row for each in (*failed, *_users_of(case, failed))])
    return Step(case.agreed_on(retries=tuple(dict.fromkeys((*case.terms.retries, *rows)))), enqueue=rows)


def run_again(case: Case, event: events.Reported, _now: int) -> Step:
    """Forget its result, and queue it to run."""
    row = (event.node_id, event.workload_id)
    gwid = format_gwid(case.reservation.id, event.workload_id)
    retries = tuple([each for each in case.terms.retries if each != row])
    results = {key: result for key, result in case.results().items() if key != (gwid, event.node_id)}
    return Step(case.with_results(results).agreed_on(retries=retries), enqueue=(row,))


def is_being_retried(case: Case, workload_id: int) -> bool:
    """Return whether a retry is under way on all nodes on which a workload failed."""
    return any(each == workload_id for _, each in case.terms.retries) and not _failed(case, workload_id)


def _failed(case: Case, workload_id: int) -> list[Placement]:
    return [each for each in case.failed() if each.workload_id == workload_id]


def _loss(case: Case, failed: list[Placement]) -> str:
    """Return a message about the data that a retry would delete; empty for none."""
    gwid = format_gwid(case.reservation.id, failed[0].workload_id)
    if failed[0].kind in (WorkloadKind.volume, WorkloadKind.zdb):
        return f"workload {gwid} can have data"
    deleted = {*failed, *_users_of(case, failed)}
    for each, result in case.reports():
        if each in deleted and (folders := report_of(result).image_volumes):
            who = f"container {format_gwid(case.reservation.id, each.workload_id)}"
            who = who if each in failed else f"workload {gwid} is used by {who}, which"
            return f"{who} can have data in {brief(', '.join(folders), 200)}"
    return ""


def _users_of(case: Case, failed: list[Placement]) -> list[Placement]:
    """Return the containers on the same node that mount a failed volume, or are in a failed network."""
    data = case.reservation.data_reservation
    nodes = {each.node_id for each in failed}
    number = failed[0].workload_id
    names = {each.name for each in data.networks if each.workload_id == number}
    users = {
        each.workload_id
        for each in data.containers
        if any(connection.network_id in names for connection in each.network_connection)
        or any(mount.volume_id in (f"-{number}", format_gwid(case.reservation.id, number)) for mount in each.volumes)
    }
    return [each for each in case.placements if each.workload_id in users and each.node_id in nodes]
