"""Freezes the volumes of an app together, by means of `_freezer`."""

import fcntl
import math
import subprocess
import sys
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from ..containers._volume_populate import COPY_TIMEOUT, open_folder
from ..system._process import run
from ..system._tasks import Task
from . import _freezer
from ._failures import PauseTooLong


class Freeze:
    """One freeze, of at most ``limit`` seconds. Always `close` it."""

    def __init__(self, disks: Sequence[Path], users: Sequence[Task], limit: float) -> None:
        self._disks = disks
        self._users = users
        self._limit = limit
        self._process: subprocess.Popen[bytes] | None = None

    def begin(self) -> None:
        """Return when no volume takes writes any more."""
        sync_disks(self._disks)  # so that the freeze has little to write
        argv = [sys.executable, "-I", "-S", _freezer.__file__, str(self._limit), *map(str, self._disks)]
        pipe = subprocess.PIPE
        process = subprocess.Popen(argv, stdin=pipe, stdout=pipe, stderr=pipe, cwd="/proc", start_new_session=True)  # noqa: S603
        self._process = process
        for task in self._users:
            task.thawed = math.inf
        if not (process.stdout and process.stdout.readline()):
            reason = self.close()[1].decode(errors="replace").strip().rpartition("\n")[2]
            raise RuntimeError(f"the volumes cannot be frozen: {reason}")

    def check(self) -> None:
        """Raise if the volumes have thawed."""
        if self._process and self._process.poll() is not None:
            self.end()

    def end(self) -> float:
        """Thaw, and return the seconds of the pause. Raise unless the volumes were frozen until now."""
        process = self._process
        printed, _ = self.close()
        if process is None or process.returncode:
            raise RuntimeError("the volumes did not stay frozen during the backup")
        if not printed:
            raise PauseTooLong(f"the backup needs a pause of more than {self._limit:g} s; raise its max_pause")
        return float(printed)

    def close(self) -> tuple[bytes, bytes]:
        """Thaw, and return the output and the errors of the freezer. Idempotent."""
        process = self._process
        if process is None:
            return b"", b""
        self._process = None
        output = process.communicate()
        if process.returncode < 0:  # it was killed
            thaw(self._disks)
        for task in self._users:
            task.thawed = time.monotonic()
        return output


def thaw(disks: Iterable[Path]) -> None:
    """Thaw those of some file systems that are frozen."""
    for disk in filter(Path.is_mount, disks):
        with suppress(OSError), open_folder(disk, "/") as folder:
            fcntl.ioctl(folder, _freezer.FITHAW)


def sync_disks(disks: Sequence[Path]) -> None:
    if disks:
        run("sync", "--file-system", *disks, timeout=COPY_TIMEOUT)
