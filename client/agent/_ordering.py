"""The order in which containers start and stop (``docs/internals/node.md``, ``docs/deploy.md``)."""

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from graphlib import CycleError, TopologicalSorter
from typing import Any

from ...rules import parse_gwid
from ...rules.validation._common_files import list_awaited_jobs
from ._content import (
    is_backup,
    is_stopped,
    name_of,
    needs_of,
    optional_needs_of,
    shares_of,
    single_files_of,
    volumes_of,
)
from ._journal import JournalEntry
from ._preparing import has_new_version
from ._reports import read_reported_phase
from ._types import InProgress, Workload, WorkloadPhase, revision_of
from ._workload import TrackedWorkload

_COMPLETED = "service_completed_successfully"


def in_processing_order(workloads: Sequence[Workload]) -> list[Workload]:
    """Sort the workloads of a round: deployments, then deletions, with networks and volumes last."""
    deployed = [each for each in workloads if not each.to_delete]
    deleted = [each for each in workloads if each.to_delete]
    last = [each for each in deleted if str(each.type) in ("network", "volume")]
    first = [each for each in deleted if str(each.type) not in ("network", "volume")]
    return [*deployed, *_put_dependents_first(first), *last]


def _put_dependents_first(workloads: Sequence[Workload]) -> list[Workload]:
    """Put each container before those of its ``depends_on``."""
    positions = {
        (parse_gwid(each.workload_id).reservation_id, name_of(each.content)): position
        for position, each in enumerate(workloads)
    }
    sorter = TopologicalSorter[int](dict.fromkeys(range(len(workloads)), ()))
    for position, workload in enumerate(workloads):
        reservation_id = parse_gwid(workload.workload_id).reservation_id
        for name in needs_of(workload.content):
            if (reservation_id, name) in positions:
                sorter.add(positions[reservation_id, name], position)
    try:
        return [workloads[position] for position in sorter.static_order()]
    except CycleError:  # containers that different revisions removed
        return list(workloads)


def list_jobs_on_files(tracked: TrackedWorkload, siblings: Sequence[TrackedWorkload]) -> set[str]:
    """Return the names of the changed jobs that a service has to stop for: it awaits them, and they write its files.

    A container has the log of such a file in its own root, so two that run at once overwrite each other's rows.
    """
    entry = tracked.entry
    if not entry.has_run or entry.step == "changes" or entry.is_suspended or tracked.hold:
        return set()
    files = single_files_of(entry.workload["content"])
    if shares_of(entry.workload["content"]):  # only its node knows which of them are files
        files.update(_read_data(entry).get("shared_files", ()))
    if not files:
        return set()
    needs = {name_of(other.latest["content"]): needs_of(other.latest["content"]) for other in siblings}
    awaited = list_awaited_jobs(name_of(tracked.latest["content"]), needs)
    jobs = set()
    for other in siblings:
        content = other.latest["content"]
        if name_of(content) not in awaited or other.hold or is_stopped(content):
            continue
        is_changed = has_new_version(other) or (entry.step == "waits" and other.entry.asked == entry.asked)
        if is_changed and files & (single_files_of(content) | shares_of(content)):
            jobs.add(name_of(content))
    return jobs


def hold_back(
    workload: Workload,
    siblings: Sequence[TrackedWorkload],
    leaving: Collection[str],
    jobs: Collection[str],
    *,
    has_run: bool,
) -> None:
    """Raise `InProgress` while a new version has to wait for its siblings, and `RuntimeError` if it cannot start.

    ``leaving`` has the ids of the workloads that are being deleted. ``has_run`` says whether an earlier version runs.
    ``jobs`` are those that it stops for. If it is such a job itself, this stops the services that give way to it.
    """
    if is_backup(workload.content):  # the others may be waiting for its restore
        return
    staying = [each for each in siblings if each.gwid not in leaving]
    if workload.content.get("suspended"):
        _wait_for_suspensions(workload, staying)
        return
    if is_stopped(workload.content):
        _wait_for_dependents(workload, staying)
        return
    _wait_for_earlier_users(workload, siblings, leaving)
    needs = {**needs_of(workload.content), **dict.fromkeys(jobs, _COMPLETED)}
    _wait_for_dependencies(workload, needs, staying, has_run=has_run)
    for other in staying:
        if name_of(workload.content) in other.gives_way_to:
            other.give_way()


def _wait_for_dependents(workload: Workload, siblings: Iterable[TrackedWorkload]) -> None:
    """Wait for the containers that are being stopped, too, and that depend on this one."""
    for other in siblings:
        latest = other.latest["content"]
        if other.entry.wanted and is_stopped(latest) and name_of(workload.content) in needs_of(latest):
            raise InProgress(f"waiting for {name_of(latest) or other.gwid} to stop")


def _wait_for_suspensions(workload: Workload, siblings: Iterable[TrackedWorkload]) -> None:
    """Wait for the containers that are being suspended, too, and that depend on this one.

    One that runs an earlier version is not waited for, as the dependencies of two revisions can form a circle.
    """
    for other in siblings:
        entry = other.entry
        content = other.latest["content"]
        is_stopping = (
            entry.is_suspended and entry.has_run and other.phase in (WorkloadPhase.SWITCHING, WorkloadPhase.RESTORING)
        )
        if is_stopping and not entry.reverted and name_of(workload.content) in needs_of(content):
            raise InProgress(f"waiting for {name_of(content) or other.gwid} to stop")


def _wait_for_earlier_users(workload: Workload, siblings: Iterable[TrackedWorkload], leaving: Collection[str]) -> None:
    """Wait until the containers from which a revision takes one of this one's volumes have ended."""
    volumes = volumes_of(workload.content)
    for other in siblings:
        content = other.entry.workload["content"]
        if other.entry.state == "deleted" or is_backup(content):
            continue
        released = volumes_of(content) if other.gwid in leaving else _volumes_being_released(other.entry)
        if volumes & released:
            raise InProgress(f"waiting for {name_of(content) or other.gwid} to leave its volume")


def _volumes_being_released(entry: JournalEntry) -> set[str]:
    """Return the volumes that a container's change takes away, unless that change may itself wait for others."""
    if entry.wanted is None:
        return set()
    before = volumes_of(entry.workload["content"])
    after = volumes_of(entry.wanted["content"])
    may_wait = entry.step == "waits" and bool(needs_of(entry.wanted["content"]) or after - before)
    return set() if may_wait else before - after


def _wait_for_dependencies(
    workload: Workload, needs: Mapping[str, str], siblings: Iterable[TrackedWorkload], *, has_run: bool
) -> None:
    """Wait until the containers that it ``needs`` have finished their own changes."""
    for other in siblings:
        name = name_of(other.latest["content"])
        if name not in needs:
            continue
        entry = other.entry
        is_job = needs[name] == _COMPLETED
        is_late = read_reported_phase(entry) == "late"  # it runs on, and may be migrating
        if entry.step or (has_run and (is_late or not other.is_settled)):
            raise InProgress(f"waiting for {name}")
        has_given_up = entry.reverted or other.phase is not WorkloadPhase.RUNNING or is_stopped(other.latest["content"])
        if has_given_up and name in optional_needs_of(workload.content):
            continue
        is_together = entry.asked == revision_of(workload.content) and needs[name] == "service_healthy"
        if entry.reverted and (is_job or is_together):
            raise RuntimeError(f"it depends on {name}, whose new version failed")
        if has_run and other.phase is not WorkloadPhase.RUNNING:
            raise RuntimeError(f"it depends on {name}, which does not run")
        if has_run and is_job and not _read_data(entry).get("done"):
            if is_stopped(other.latest["content"]):
                raise RuntimeError(f"it depends on {name}, which is stopped")
            raise InProgress(f"waiting for {name} to complete")


def _read_data(entry: JournalEntry) -> Mapping[str, Any]:
    """Return the data of a container's last result."""
    data = json.loads(entry.data_json or "null")
    return data if isinstance(data, dict) else {}
