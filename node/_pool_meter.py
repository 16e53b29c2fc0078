"""Measures what each app uses on a node with a pool, and notices when its disk or its memory is nearly full."""

import logging
import math
import os
import re
import threading
import time
from collections import Counter
from contextlib import suppress
from typing import NamedTuple

from ..errors import in_words
from ..rules.status import _pools as reports
from ._volume_alarm import find_shortage, get_alarm_level
from .backups._apps import NodeApps
from .ssh._workload_access import runs
from .system._cgroup import container_memory, find_cgroups, read_held_memory
from .system._loop_disks import DiskUsage, measure_fill
from .system._pool import Pool
from .system._proc import find_proc_folder
from .tasks._task import Tasks

logger = logging.getLogger(__name__)

_MIB = 2**20
_WALK_INTERVAL = 900.0  # seconds between two walks through all files
_WALK_STEP = 0.01  # if the use changes by this share of the pool, the next walk comes at once
_WORKLOAD_FOLDER = re.compile(r"[0-9]+-[0-9]+\.[0-9]+\.[0-9]+")


class PoolReading(NamedTuple):
    """A measurement of what apps use of a node's shared disk and memory, as reported to the server."""

    report: reports.PoolUsage
    warnings: tuple[str, ...] = ()


class PoolMeter:
    """Measures what each app uses of the disk and the memory that a node's apps share.

    It runs in a thread of its own, as a walk through a million files must not hold up a poll.
    """

    def __init__(self, pool: Pool, tasks: Tasks, apps: NodeApps) -> None:
        self._pool = pool
        self._tasks = tasks
        self._apps = apps
        self._folders: dict[str, int] = {}  # their bytes at the last walk
        self._walked = -math.inf
        self._used_at_walk = 0
        self.reading = self._read(measure_fill(pool.mountpoint), ())

    def run(self, closed: threading.Event, interval: float) -> None:
        """Update `reading` until ``closed`` is set."""
        while not closed.is_set():
            try:
                fill = measure_fill(self._pool.mountpoint)
                self._walk_if_due(fill)
                self.reading = self._read(fill, self.reading.warnings)
            except (OSError, RuntimeError) as error:
                logger.warning("the pool could not be measured: %s", in_words(error))
            closed.wait(interval)

    def _walk_if_due(self, fill: DiskUsage) -> None:
        names = {path.name for path in self._pool.mountpoint.iterdir() if _WORKLOAD_FOLDER.fullmatch(path.name)}
        has_moved = abs(_count_used(fill) - self._used_at_walk) >= _WALK_STEP * fill.max_bytes
        if has_moved or names != self._folders.keys() or time.monotonic() - self._walked >= _WALK_INTERVAL:
            if _lacks_inodes(fill):
                self._folders = {name: _as_bytes(files, fill) for name, files in self._pool.count_files(names).items()}
            else:
                self._folders = self._pool.count_bytes(names)
            self._walked = time.monotonic()
            self._used_at_walk = _count_used(fill)

    def _read(self, fill: DiskUsage, earlier_warnings: tuple[str, ...]) -> PoolReading:
        memory = self._measure_memory()
        report = reports.PoolUsage(
            cores=os.cpu_count() or 1,
            memory=container_memory() // _MIB,
            used_memory=memory.total() // _MIB,
            disk=fill.max_bytes // _MIB,
            used_disk=_count_used(fill) // _MIB,
            apps=self._list_apps(memory, fill),
        )
        warnings = []
        if find_shortage(fill, is_raised="pool" in earlier_warnings):
            warnings.append("pool")
        if 0 < report.memory * get_alarm_level(is_raised="memory" in earlier_warnings) <= report.used_memory:
            warnings.append("memory")
        return PoolReading(report, tuple(warnings))

    def _measure_memory(self) -> Counter[int]:
        """Return the bytes that the containers of each reservation hold."""
        memory = Counter[int]()
        for task in filter(runs, self._tasks):
            with suppress(OSError):  # it has just ended
                memory[task.workload.reservation_id] += read_held_memory(find_cgroups(find_proc_folder(task.pid)))
        return memory

    def _list_apps(self, memory: Counter[int], fill: DiskUsage) -> tuple[reports.PoolApp, ...]:
        """Return the apps that take the largest shares of the disk or of the memory, in that order."""
        disk = Counter[int]()
        for folder, amount in self._folders.items():
            disk[int(folder.partition("-")[0])] += amount

        def measure_share(number: int) -> float:
            return max(disk[number] / fill.max_bytes, memory[number] / (container_memory() or math.inf))

        names = {app.origin.reservation_id: app.revision.name for app in self._apps}
        largest = sorted(disk.keys() | memory.keys(), key=measure_share, reverse=True)[: reports.MAX_POOL_APPS]
        return tuple(
            reports.PoolApp(number, names.get(number, ""), memory[number] // _MIB, disk[number] // _MIB)
            for number in largest
        )


def _lacks_inodes(fill: DiskUsage) -> bool:
    """Return whether many small files fill the pool. Then their number tells which app does that."""
    return find_shortage(fill, is_raised=True) == "files"


def _as_bytes(files: int, fill: DiskUsage) -> int:
    """Return the share of the pool that some inodes stand for."""
    return files * fill.max_bytes // fill.max_files


def _count_used(fill: DiskUsage) -> int:
    return _as_bytes(fill.used_files, fill) if _lacks_inodes(fill) else fill.used_bytes
