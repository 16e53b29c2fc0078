"""Notices volumes that are nearly full, so that their results tell the customers."""

from collections.abc import Mapping

from ..rules import FULL
from .system._loop_disks import measure_fill
from .system._tasks import Task

_ALARM_AT = 0.9  # the share of its bytes or of its files
_ALARM_ENDS_AT = 0.85  # lower, so that a volume near the limit makes one notice, and not many


def update_alarm(task: Task) -> Mapping[str, object] | None:
    """Measure a volume, and add to its result data, or take from it, that it is nearly full. Return that data."""
    disk = task.workload.folder / "disk"
    if task.result_data is None or not task.is_finished or not disk.is_mount():
        return task.result_data
    fill = measure_fill(disk)
    data = dict(task.result_data)
    limit = _ALARM_ENDS_AT if data.pop(FULL, "") else _ALARM_AT
    if fill.used_bytes >= limit * fill.max_bytes:
        data[FULL] = "bytes"
    elif fill.used_files >= limit * fill.max_files:
        data[FULL] = "files"
    task.result_data = data
    return data
