"""Finds the containers whose programs do not run. It does not ask podman, which may be slow, or hang."""

import time
from contextlib import suppress
from pathlib import Path
from weakref import WeakKeyDictionary

from ..client.agent._types import NodeMessage
from .system._proc import is_alive
from .system._workload import VersionRecord
from .tasks._task import Task

# Seconds for podman to say why a program has ended. A job gets longer, as it may have succeeded.
_SERVICE_DELAY = 5.0
_JOB_DELAY = 30.0

_START_TIME = 15.0  # seconds for a container to come back after a boot, before it is reported as down


class Liveness:
    """Detects containers whose program has died, without asking podman. Use it only from the agent's thread."""

    def __init__(self) -> None:
        self._monitors = _find_monitors()  # of the containers that have outlived the last agent
        self._found_dead = WeakKeyDictionary[Task, float]()  # when its program was first missed, by `time.monotonic`

    def is_down(self, task: Task) -> bool:
        """Return whether a task is taking long to start a program that should be running already."""
        workload = task.workload
        if workload.kind not in ("container", "zdb") or task.state != "pending" or task.pid or workload.options.stopped:
            return False
        if time.monotonic() - task.started < _START_TIME or is_alive(self._monitors.get(workload.name, 0)):
            return False
        return not (workload.load_record() or VersionRecord()).is_done

    def fail_if_dead(self, task: Task) -> None:
        """Fail a task whose program has ended, if its thread still waits for podman."""
        # The task of a backup container watches that itself, and replaces it when the app's kept folders change.
        is_exempt = task.workload.is_suspended or task.workload.options.backup
        if task.state != "ok" or task.is_finished or not task.pid or is_exempt or is_alive(task.pid):
            self._found_dead.pop(task, None)
            return
        now = time.monotonic()
        found_dead = self._found_dead.setdefault(task, now)
        delay = _SERVICE_DELAY if task.workload.options.restart == "always" else _JOB_DELAY
        if now - found_dead >= delay:
            headline = "its program has ended"
            task.fail_if_ok(NodeMessage(f"{headline}, and podman has not said why yet", headline=headline), "ended")


def _find_monitors() -> dict[str, int]:
    """Return the process id of each running container's conmon, by the name of the container."""
    monitors = {}
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError, ValueError):
            argv = (process / "cmdline").read_text("utf-8").split("\0")
            if argv[0].endswith("conmon") and "--exec-process-spec" not in argv and process.stat().st_uid == 0:
                monitors[argv[argv.index("-n") + 1]] = int(process.name)
    return monitors
