"""Notices volumes that are nearly full, so that their results tell the customers."""

from collections.abc import Mapping

from ..rules import FULL
from .system._disks import is_pooled
from .system._loop_disks import DiskUsage, measure_fill
from .tasks._task import Task

_ALARM_AT = 0.9
_ALARM_ENDS_AT = 0.85  # lower, so that a use near the limit makes one notice, and not many


def get_alarm_level(*, is_raised: bool) -> float:
    """Return the share of a resource from which an alarm begins, or goes on."""
    return _ALARM_ENDS_AT if is_raised else _ALARM_AT


def find_shortage(fill: DiskUsage, *, is_raised: bool) -> str:
    """Return what a file system has nearly used up: ``bytes``, ``files``, or nothing."""
    level = get_alarm_level(is_raised=is_raised)
    if 0 < level * fill.max_bytes <= fill.used_bytes:  # a tmpfs can be without a limit
        return "bytes"
    return "files" if 0 < level * fill.max_files <= fill.used_files else ""


def update_alarm(task: Task) -> Mapping[str, object] | None:
    """Measure a volume, and add to its result data, or take from it, that it is nearly full. Return that data."""
    disk = task.workload.folder / "disk"
    if task.result_data is None or not task.is_finished or not disk.is_mount() or is_pooled(disk):
        return task.result_data
    data = dict(task.result_data)
    earlier = data.pop(FULL, "")
    if shortage := find_shortage(measure_fill(disk), is_raised=bool(earlier)):
        data[FULL] = shortage
    task.result_data = data
    return data
