"""A program that freezes file systems, and thaws them when its input ends or its time is up.

Its arguments are the seconds, and the mount points. It prints a line when all are frozen. Only if they stayed so until
its input ended, it then prints the seconds of the pause. It outlives the agent, and imports nothing of the package.
"""

import fcntl
import os
import select
import signal
import sys
import time
from contextlib import ExitStack

_FIFREEZE = 0xC0045877
FITHAW = 0xC0045878


def _hold(limit: float, mountpoints: list[str]) -> None:
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)
    disks = [os.open(each, os.O_DIRECTORY) for each in mountpoints]
    for disk in disks:
        if os.fstat(disk).st_dev == os.stat("..", dir_fd=disk).st_dev:  # it would freeze the machine's own disk
            sys.exit("a volume is not mounted")
    began = time.monotonic()
    with ExitStack() as thaws:
        for disk in disks:
            fcntl.ioctl(disk, _FIFREEZE)
            thaws.callback(fcntl.ioctl, disk, FITHAW)
        os.write(1, b"frozen\n")
        has_ended, _, _ = select.select([0], [], [], max(began + limit - time.monotonic(), 0))
        pause = time.monotonic() - began
    if has_ended and pause <= limit:
        os.write(1, f"{pause:.2f}\n".encode())


if __name__ == "__main__":
    _hold(float(sys.argv[1]), sys.argv[2:])
