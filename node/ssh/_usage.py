"""Measures what a container uses, from its cgroups (v1 or v2) and its disks."""

import os
import time
from collections.abc import Callable, Mapping
from pathlib import Path

from ...client import ssh_protocol as protocol
from ..system._cgroup import container_memory, find_cgroups, read_counter
from ..system._disks import is_pooled, measure_disk
from ..system._proc import find_proc_folder
from ..tasks._task import Task
from ._workload_access import runs

_SAMPLE_TIME = 0.5  # seconds over which the use of the cores is measured


def usage_of(task: Task, volumes: Mapping[str, Path], wait: Callable[[float], object]) -> protocol.UsageReport:
    """Measure a container, which can have ended. ``volumes`` are by mount point."""
    limits = task.workload.limits
    cores = 0.0
    memory = 0
    if is_running := runs(task):
        groups = find_cgroups(find_proc_folder(task.pid))
        started = time.monotonic()
        before = read_processor_seconds(groups)
        wait(_SAMPLE_TIME)
        cores = (read_processor_seconds(groups) - before) / (time.monotonic() - started)
        memory = read_memory(groups)
    disks = {"/": task.workload.folder / "disk", **volumes}
    sizes = {}
    files = {}
    for mountpoint, disk in disks.items():
        if disk.is_mount():
            fill = measure_disk(disk)
            sizes[mountpoint] = protocol.UsageAmount(fill.used_bytes, fill.max_bytes, shared=is_pooled(disk))
            files[mountpoint] = protocol.UsageAmount(fill.used_files, fill.max_files, shared=is_pooled(disk))
    return protocol.UsageReport(
        is_running,
        protocol.UsageAmount(round(cores, 3), limits.cpu or os.cpu_count() or 1, shared=not limits.cpu),
        protocol.UsageAmount(memory, limits.memory * 2**20 or container_memory(), shared=not limits.memory),
        sizes,
        files,
    )


def read_processor_seconds(groups: Mapping[str, Path]) -> float:
    if "cpuacct" in groups:
        return int((groups["cpuacct"] / "cpuacct.usage").read_bytes()) / 1e9
    return read_counter(groups[""] / "cpu.stat", "usage_usec") / 1e6


def find_memory_file(groups: Mapping[str, Path]) -> Path:
    """Return the file with the bytes in use, including all of the cache."""
    if "memory" in groups:
        return groups["memory"] / "memory.usage_in_bytes"
    return groups[""] / "memory.current"


def read_memory(groups: Mapping[str, Path]) -> int:
    """Return the bytes in use, without the cache that the kernel can drop, as ``docker stats`` does."""
    file = find_memory_file(groups)
    cache = "total_inactive_file" if "memory" in groups else "inactive_file"
    return max(int(file.read_bytes()) - read_counter(file.with_name("memory.stat"), cache), 0)
