"""Finds, times and kills the processes of one ``podman exec``, by a marker in their environment."""

import os
import signal
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from ._cgroup import read_counter
from ._proc import find_proc_folder

_NOISE = 512  # bytes between two looks that are no progress, such as keep-alives
_LOOK_INTERVAL = 1.0  # seconds
_MAX_PODMAN_TIME = 300.0  # seconds


class ExecTimer:
    """Enforces the timeout of a ``podman exec`` command, in the container whose init process is ``pid``.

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


class IdleTimer:
    """Times out a ``podman exec`` command that has done nothing but wait for the network for too long.

    Seconds do not count if it waits for the processor, for the disk or for podman, so a slow machine is only slow.
    """

    def __init__(self, pid: int, marker: str, seconds: float) -> None:
        self._pid = pid
        self._marker = marker
        self._limit = seconds
        self.idle_seconds = 0.0
        self._last_look = time.monotonic()
        self._moved = 0  # bytes, at that look

    def has_expired(self) -> bool:
        """Return whether the command has waited for too long. Call this several times a second."""
        now = time.monotonic()
        if now - self._last_look >= _LOOK_INTERVAL:
            with suppress(OSError):  # a process has just ended
                self._look(now - self._last_look)
            self._last_look = now
        return self.idle_seconds >= self._limit

    def _look(self, elapsed: float) -> None:
        processes = [Path(f"/proc/{process_id}") for process_id in _find_marked(self._pid, self._marker)]
        moved = _count_received(self._pid) + sum(read_counter(process / "io", "rchar:") for process in processes)
        if not processes or abs(moved - self._moved) > _NOISE:
            self.idle_seconds = 0
        elif all(map(_is_asleep, processes)):
            self.idle_seconds += elapsed
        self._moved = moved


def _count_received(pid: int) -> int:
    """Return the bytes that a container has received. During a slow upload, only the acknowledgements show progress."""
    interfaces = Path(f"/proc/{pid}/net/dev").read_text("ascii").splitlines()[2:]
    return sum(int(line.partition(":")[2].split()[0]) for line in interfaces)


def _is_asleep(process: Path) -> bool:
    return all(b"\nState:\tS" in file.read_bytes() for file in process.glob("task/*/status"))


def kill_marked(pid: int, marker: str, number: int = signal.SIGKILL) -> None:
    """Kill a container's processes with ``marker`` in their environment. Killing ``podman exec`` would not."""
    for process_id in _find_marked(pid, marker):
        with suppress(OSError):
            os.kill(process_id, number)


def _find_marked(pid: int, marker: str) -> Iterator[int]:
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            is_inside = (process / "ns/pid").samefile(f"/proc/{pid}/ns/pid")
            if is_inside and marker.encode() in (find_proc_folder(int(process.name)) / "environ").read_bytes():
                yield int(process.name)
