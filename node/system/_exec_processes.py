"""Finds, times and kills the processes of one ``podman exec``, by a marker in their environment."""

import os
import signal
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

_LOOK_INTERVAL = 1.0  # seconds
_MAX_PODMAN_TIME = 300.0  # seconds


class ExecTimer:
    """Limits the time of a command in the container whose init process is ``pid``.

    Only the time in which the command runs counts. While podman unpacks any image, it holds a lock for which the start
    and the end of all commands wait. That has a longer limit, which also ends a command that has dropped its marker.
    """

    def __init__(self, pid: int, marker: str, seconds: float) -> None:
        self._pid = pid
        self._marker = marker
        self._seconds_left = seconds
        self._last_look = time.monotonic()
        self._deadline = self._last_look + seconds + _MAX_PODMAN_TIME

    def has_expired(self) -> bool:
        """Return whether the command has used up its time. Call this several times a second."""
        now = time.monotonic()
        elapsed = now - self._last_look
        if elapsed >= _LOOK_INTERVAL:
            self._last_look = now
            if any(_find_marked(self._pid, self._marker)):
                self._seconds_left -= elapsed
        return self._seconds_left <= 0 or now > self._deadline


def kill_marked(pid: int, marker: str, number: int = signal.SIGKILL) -> None:
    """Kill a container's processes with ``marker`` in their environment. Killing ``podman exec`` would not."""
    for process_id in _find_marked(pid, marker):
        with suppress(OSError):
            os.kill(process_id, number)


def _find_marked(pid: int, marker: str) -> Iterator[int]:
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            is_inside = (process / "ns/pid").samefile(f"/proc/{pid}/ns/pid")
            if is_inside and marker.encode() in (process / "environ").read_bytes():
                yield int(process.name)
