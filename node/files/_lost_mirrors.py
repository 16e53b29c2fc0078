"""Finds the mirrors that no container may go on using: their keeper has ended, or their original was mounted again.

This reads only tables of mounts and of processes, so a hung NAS cannot block it.
"""

import errno
import os
import signal
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import NamedTuple

from ...common.mounts import Mount, list_mounts
from ..system._proc import find_proc_folder, open_pidfd, send_signal, wait_for_exit
from ..system._workload import LocalWorkload
from . import _mirror_keeper
from ._file_systems import find_mount_at

_STOP_TIMEOUT = 60.0  # seconds for the containers of a replaced mirror to be noticed, and to stop


class _MirrorProcess(NamedTuple):
    """A running process that keeps the bindfs mount of a shared folder."""

    first_id: int
    path: Path | None  # of its original on the machine; a keeper of 0.21 does not say
    original: Mount | None  # it has none while it starts

    def is_replaced(self, mounts: Mapping[int, Mount]) -> bool:
        """Return whether the machine no longer has the mount that it mirrors."""
        if not self.original:
            return False
        if self.path:
            present = find_mount_at(self.path, mounts)
            return present.device != self.original.device and present.kind != "autofs"  # which unmounts idle disks
        alike = [mount for mount in mounts.values() if mount.kind == self.original.kind]
        devices = {find_mount_at(mount.path, mounts).device for mount in alike}
        return bool(devices) and self.original.device not in devices


def describe_lost_mirror(workload: LocalWorkload, pid: int) -> str:
    """Return which folder of a running container has lost its mirror; empty if none."""
    if workload.options.folders:
        with suppress(OSError):  # the container has just ended
            for mount in list_mounts(find_proc_folder(pid)).values():
                if cause := _explain_loss(mount):
                    return f"it has lost {mount.path}, as {cause} on its server"
    return ""


def await_replaced_mirrors(path: Path, first_id: int) -> None:
    """Wait until no container writes to an earlier mount of a path. Those that take too long lose it while they run."""
    for process in Path("/proc").glob("[0-9]*"):
        if _is_replaced_keeper(process, path, first_id):
            with suppress(ProcessLookupError), ExitStack() as stack:
                pidfd = open_pidfd(int(process.name))
                stack.callback(os.close, pidfd)
                if not wait_for_exit(pidfd, _STOP_TIMEOUT) and _is_replaced_keeper(process, path, first_id):
                    send_signal(pidfd, signal.SIGKILL)
                    wait_for_exit(pidfd, _STOP_TIMEOUT)


def _is_replaced_keeper(process: Path, path: Path, first_id: int) -> bool:
    keeper = _read_keeper(process)
    if not keeper or keeper.first_id != first_id or keeper.path not in (path, None):
        return False
    return keeper.is_replaced(list_mounts())


def _explain_loss(mount: Mount) -> str:
    names = (Path(mount.source).name, mount.kind.removeprefix("fuse."))  # a keeper of 0.21 is named in the kind
    name = next((each for each in names if each.startswith(_mirror_keeper.NAME_PREFIX)), "")
    pid = name.removeprefix(_mirror_keeper.NAME_PREFIX)
    if not (mount.kind.startswith("fuse") and pid.isdecimal()):
        return ""
    keeper = _read_keeper(Path("/proc", pid))
    if not keeper:
        return "bindfs or the file system of that has ended"
    return "the file system of that was unmounted or mounted again" if keeper.is_replaced(list_mounts()) else ""


def _read_keeper(process: Path) -> _MirrorProcess | None:
    """Return the keeper with some /proc folder; None if that is another process, or none."""
    try:
        argv = os.fsdecode((process / "cmdline").read_bytes()).split("\0")[:-1]
        if argv[1:4] != ["-P", "-m", _mirror_keeper.__name__] or process.stat().st_uid != 0:
            return None
        mounts = list_mounts(process).values()
    except OSError as error:
        if error.errno in (errno.ENOENT, errno.ESRCH, errno.EINVAL):  # it has ended, or is ending
            return None
        raise
    first_id, _, *path = argv[4:]
    original = next((mount for mount in mounts if mount.path.match("/*/entry")), None)
    return _MirrorProcess(int(first_id), Path(*path) if path else None, original)
