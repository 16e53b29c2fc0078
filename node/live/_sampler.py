"""Measures all running containers, in one thread.

Each second, it reads one number for each container from a file that stays open. It takes a whole sample only when that
number has moved, and once a minute. So an idle container costs little, and a quick rise is still recorded.
"""

import os
import threading
import time
from collections.abc import Iterable
from contextlib import suppress

from ...rules import container_resources
from ..ssh._usage import find_memory_file, read_memory, read_processor_seconds
from ..ssh._workload_access import runs
from ..system._cgroup import find_cgroups
from ..system._proc import find_proc_folder
from ..tasks._task import Task
from ._samples import Sample, append_sample

_CHECK_INTERVAL = 1.0  # seconds
_SAMPLE_INTERVAL = 60.0  # seconds
_STEP = 0.02  # a change of the memory by this share of its limit is worth a sample


class _Meter:
    """Samples the memory and processor use of one running container. Raises `OSError` once its cgroup is gone."""

    def __init__(self, task: Task) -> None:
        self.pid = task.pid
        self._folder = task.workload.folder
        self._step = container_resources(task.workload.spec["capacity"]).memory * 2**20 * _STEP
        self._groups = find_cgroups(find_proc_folder(self.pid))
        self._sampled = time.monotonic()
        self._seconds = read_processor_seconds(self._groups)
        self._charged: int | None = None  # the bytes at the last sample, including the cache
        self._descriptor = os.open(find_memory_file(self._groups), os.O_RDONLY)

    def check(self, now: float) -> None:
        """Take a sample if one is due."""
        charged = int(os.pread(self._descriptor, 32, 0))
        elapsed = now - self._sampled
        if self._charged is not None and abs(charged - self._charged) <= self._step and elapsed < _SAMPLE_INTERVAL:
            return
        seconds = read_processor_seconds(self._groups)
        self._record(read_memory(self._groups) // 1024, round(1000 * max(seconds - self._seconds, 0) / elapsed))
        self._charged = charged
        self._sampled = now
        self._seconds = seconds

    def close(self) -> None:
        os.close(self._descriptor)

    def record_end(self) -> None:
        self._record(0, 0)

    def _record(self, memory: int, millicores: int) -> None:
        with suppress(OSError):  # the disk is full, or the container was deleted
            append_sample(self._folder, Sample(int(time.time()), memory, millicores))


class Sampler:
    """Samples the memory and processor use of all running containers on a node, in one thread."""

    def __init__(self, tasks: Iterable[Task]) -> None:
        self._tasks = tasks
        self._meters: dict[Task, _Meter] = {}

    def run(self, closed: threading.Event) -> None:
        """Take samples until ``closed`` is set."""
        while not closed.wait(_CHECK_INTERVAL):
            self._check_meters()
            self._add_meters()
        for meter in self._meters.values():
            meter.close()

    def _check_meters(self) -> None:
        now = time.monotonic()
        for task, meter in list(self._meters.items()):
            if task.is_finished or task.pid != meter.pid:
                self._remove_meter(task)
                continue
            try:
                meter.check(now)
            except OSError:
                self._remove_meter(task)

    def _remove_meter(self, task: Task) -> None:
        meter = self._meters.pop(task)
        meter.close()
        if any(each.workload.name == task.workload.name and not each.deletes for each in self._tasks):
            meter.record_end()

    def _add_meters(self) -> None:
        for task in self._tasks:
            is_new = task.pid and task not in self._meters and not task.is_finished
            if is_new and task.workload.kind == "container" and runs(task):
                with suppress(OSError):  # it has just ended
                    self._meters[task] = _Meter(task)
