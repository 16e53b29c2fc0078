"""Reads the mounts of a process on Linux."""

import os
import re
from pathlib import Path
from typing import NamedTuple


class Mount(NamedTuple):
    """A mounted file system: a line of ``/proc/PID/mountinfo``."""

    path: Path
    kind: str
    source: str
    device: str  # identifies its file system while that is mounted anywhere
    parent: int


def list_mounts(process: Path = Path("/proc/self")) -> dict[int, Mount]:
    """Return the mounts of a process by their ids, the earliest first."""
    mounts = {}
    for line in (process / "mountinfo").read_bytes().split(b"\n")[:-1]:
        fields = os.fsdecode(line).split(" ")
        path = re.sub(r"\\([0-7]{3})", lambda escape: chr(int(escape[1], 8)), fields[4])
        kind, source, *_ = fields[fields.index("-") + 1 :]
        mounts[int(fields[0])] = Mount(Path(path), kind, source, device=fields[2], parent=int(fields[1]))
    return mounts
