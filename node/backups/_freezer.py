"""A program that freezes containers and file systems, and thaws them when its input ends or its time is up.

Its arguments are the seconds, the mount points, ``--``, and the freezer files of cgroups. It prints a line when all are
frozen. Only if they stayed so until its input ended, it then prints the seconds of the pause. If it has both cgroups
and mount points, it prints another line between the two, and waits for a byte. It outlives the agent, and imports
nothing of the package.
"""

import fcntl
import os
import select
import signal
import sys
import time
from contextlib import ExitStack, suppress
from pathlib import Path

_FIFREEZE = 0xC0045877
FITHAW = 0xC0045878
_WORDS = {"cgroup.freeze": ("0", "1"), "freezer.state": ("THAWED", "FROZEN")}  # of cgroups 2 and 1
_RETRY_INTERVAL = 0.002  # seconds


def set_paused(freezer: Path, *, paused: bool) -> None:
    """Ask the kernel to pause or to resume the processes of a cgroup."""
    thawed, frozen = _WORDS[freezer.name]
    with suppress(OSError):  # its container has ended
        freezer.write_text(frozen if paused else thawed, "ascii")


def _is_paused(freezer: Path) -> bool:
    try:
        if freezer.name == "cgroup.freeze":
            return "frozen 1" in freezer.with_name("cgroup.events").read_text("ascii")
        return "FROZEN" in freezer.read_text("ascii")
    except OSError:
        return not freezer.exists()


def _pause(freezers: list[Path], deadline: float, thaws: ExitStack) -> None:
    running = [freezer for freezer in freezers if not _is_paused(freezer)]  # an export ends its own pause
    for freezer in running:
        thaws.callback(set_paused, freezer, paused=False)
    while running:
        if time.monotonic() > deadline:
            sys.exit("a container does not pause")
        for freezer in running:  # version 1 can miss a process that forks
            set_paused(freezer, paused=True)
        time.sleep(_RETRY_INTERVAL)
        running = [freezer for freezer in running if not _is_paused(freezer)]


def _await_input(deadline: float) -> bool:
    readable, _, _ = select.select([0], [], [], max(deadline - time.monotonic(), 0))
    return bool(readable)


def _hold(limit: float, mountpoints: list[str], freezers: list[Path]) -> None:
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)
    disks = [os.open(each, os.O_DIRECTORY) for each in mountpoints]
    for disk in disks:
        if os.fstat(disk).st_dev == os.stat("..", dir_fd=disk).st_dev:  # it would freeze the machine's own disk
            sys.exit("a volume is not mounted")
    began = time.monotonic()
    with ExitStack() as thaws:
        _pause(freezers, began + limit, thaws)  # first, as a process that waits for a frozen disk does not pause
        if freezers and disks:
            os.write(1, b"paused\n")
            if _await_input(began + limit):
                os.read(0, 1)
        for disk in disks:
            fcntl.ioctl(disk, _FIFREEZE)
            thaws.callback(fcntl.ioctl, disk, FITHAW)
        os.write(1, b"frozen\n")
        has_ended = _await_input(began + limit)
        pause = time.monotonic() - began
        if not all(map(_is_paused, freezers)):
            sys.exit("a container did not stay paused")
    if has_ended and pause <= limit:
        os.write(1, f"{pause:.2f}\n".encode())


if __name__ == "__main__":
    separator = sys.argv.index("--")
    _hold(float(sys.argv[1]), sys.argv[2:separator], list(map(Path, sys.argv[separator + 1 :])))
