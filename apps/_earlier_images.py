"""Finds the images of the containers that run an earlier version than their signed one."""

import json
from collections.abc import Iterable, Sequence
from functools import cache

from ..client.status._earlier_versions import list_earlier_revisions, runs_earlier_version
from ..models.manager import Manager
from ..models.replies import Revision, StatusWorkload
from ..rules import WorkloadStatus, parse_gwid


def find_earlier_images(
    manager: Manager, revisions: Sequence[Revision], reverted: Iterable[WorkloadStatus | StatusWorkload]
) -> dict[str, str]:
    """Return the ``flist`` of each of those, by its global id, if it is known. The others are left out."""

    @cache
    def read_images(reservation_id: int, number: int) -> dict[int, str]:
        reply = manager.reservation_revisions(reservation_id=reservation_id, number=number)
        containers = json.loads(reply.revisions[0].json).get("containers") or ()
        return {container.get("workload_id"): str(container.get("flist")) for container in containers}

    images = {}
    for status in filter(runs_earlier_version, reverted):
        reservation_id, workload_id = parse_gwid(status.workload_id)
        numbers = list_earlier_revisions(status, revisions)
        if numbers and (image := read_images(reservation_id, numbers[0]).get(workload_id)):
            images[status.workload_id] = image
    return images
