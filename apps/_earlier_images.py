"""Finds the images that containers run after their nodes have rolled them back."""

import json
from collections.abc import Iterable, Sequence
from functools import cache

from ..models.manager import Manager
from ..models.replies import Revision, StatusWorkload
from ..rules import WorkloadStatus, parse_gwid


def find_earlier_images(
    manager: Manager, revisions: Sequence[Revision], reverted: Iterable[WorkloadStatus | StatusWorkload]
) -> dict[str, str]:
    """Return the ``flist`` that each reverted container runs, by its global id, if the revisions determine it."""

    @cache
    def read_images(reservation_id: int, number: int) -> dict[int, str]:
        reply = manager.reservation_revisions(reservation_id=reservation_id, number=number)
        containers = json.loads(reply.revisions[0].json).get("containers") or ()
        return {container.get("workload_id"): str(container.get("flist")) for container in containers}

    images = {}
    for status in reverted:
        reservation_id, workload_id = parse_gwid(status.workload_id)
        number = _find_running_revision(revisions, workload_id, status.revision)
        if number and (image := read_images(reservation_id, number).get(workload_id)):
            images[status.workload_id] = image
    return images


def _find_running_revision(revisions: Sequence[Revision], workload_id: int, failed: int) -> int:
    """Return the revision that a workload runs instead of the ``failed`` one; 0 if that is not certain."""
    for revision in reversed(revisions):
        touched = [step.workload_id for step in revision.plan]
        if not touched and revision.number == 1:
            touched = [workload_id]
        has_counted = revision.since or revision.number == 1
        if not has_counted or revision.number >= failed or workload_id not in touched:
            continue
        if revision.outcome != "reverted" or touched != [workload_id]:
            return revision.number if revision.outcome == "ok" else 0
    return 0
