"""Finds what has broken around a workload: its network, its mount or its interfaces."""

from .network._networks import NetworkManager
from .system._proc import find_proc_folder, has_namespaces
from .tasks._task import Task


def find_drift(task: Task, networks: NetworkManager) -> str:
    """Return what has broken in a workload since its task set it up, or an empty string."""
    workload = task.workload
    if task.state == "pending" or (task.is_finished and task.state == "failed"):
        return ""
    if workload.kind == "network":
        return networks.check(workload)
    if workload.kind == "volume":
        return "" if (workload.folder / "disk").is_mount() else "it is not mounted"
    is_watched = workload.kind == "container" and task.uses_volumes and not (task.is_finished or workload.is_suspended)
    problem = networks.check_attached(workload) if is_watched else ""
    # When a program exits, its veths vanish before its task knows the exit code.
    return "" if problem and task.pid and not has_namespaces(find_proc_folder(task.pid)) else problem
