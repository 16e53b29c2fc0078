"""Finds the revisions with the earlier version that a service runs. For nodes up to 0.20, only the history tells."""

from collections.abc import Sequence

from ...models.replies import Revision, StatusWorkload
from ...rules.reservation._formats import parse_gwid
from ...rules.status._workloads import WorkloadStatus


def runs_earlier_version(workload: WorkloadStatus | StatusWorkload) -> bool:
    """Return whether the signed version of a workload has failed or has not begun, so that an earlier one stays."""
    return workload.reverted or 0 < workload.running_revision < workload.revision


def list_earlier_revisions(workload: WorkloadStatus | StatusWorkload, history: Sequence[Revision]) -> list[int]:
    """Return the revisions that have the earlier version which a service runs. The list is empty if none is certain.

    The first is the one that its node names. The last is the latest in which the service ran, whose signature can be
    that of a newer key.
    """
    numbers = [past.number for past in history if past.number == workload.running_revision]
    service_id = parse_gwid(workload.workload_id).workload_id
    last_run = find_last_run(history, service_id)
    if not workload.running_revision and _may_run_later_version(history, service_id, last_run):
        return []
    if last_run and last_run > workload.running_revision:
        numbers.append(last_run)
    return numbers


def find_last_run(history: Sequence[Revision], service_id: int) -> int:
    """Return the latest revision in which a service has run as it was signed; 0 if there is none."""
    prefix = f"{service_id}="
    good = [past for past in history if past.outcome == "ok" or any(image.startswith(prefix) for image in past.images)]
    return max((past.number for past in good), default=0)


def _may_run_later_version(history: Sequence[Revision], service_id: int, number: int) -> bool:
    """Return whether a version after some revision can have passed its trial, and crashed before the next one came."""
    later = [revision for revision in history if revision.number > number and revision.since]
    changes = [revision for revision in later if any(step.workload_id == service_id for step in revision.plan)]
    return any(revision.outcome == "failed" for revision in changes[:-1])
