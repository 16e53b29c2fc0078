"""A program that runs one command for a customer and cleans up after it, even if the agent dies meanwhile.

It imports only the standard library, and starts in milliseconds. Its argument is a `SupervisedCommand` as JSON. When
``lifeline`` closes, it kills the command, which killing ``podman exec`` would not do. It always unpauses a container
that it paused.
"""

import ctypes
import fcntl
import json
import os
import select
import signal
import subprocess
import sys
import termios
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

NOT_FROZEN = 125  # the exit status if the container cannot be paused
GRACE_PERIOD = 3.0  # seconds from SIGHUP to SIGKILL

_LIBC = ctypes.CDLL(None, use_errno=True)
_PR_SET_CHILD_SUBREAPER = 36
_PIDFD_OPEN = 434  # a system call that some builds of Python lack
_KILL_TIMEOUT = 10.0  # seconds
_POLL_INTERVAL = 0.1  # seconds
_THAW_ATTEMPTS = 3


class SupervisedCommand(NamedTuple):
    """Describes a command that a supervisor process runs for an SSH request, and kills if the customer leaves."""

    lifeline: int
    argv: list[str]
    folder: int = -1  # if set, the command runs in this folder, and not as host root
    users: str = ""  # then it runs as root of a user namespace with this UID map
    frozen: str = ""  # the container that is paused meanwhile
    on_host: bool = False  # whether the command is no ``podman exec``, so that killing it is enough


def keep(job: SupervisedCommand) -> int:
    """Run a job, and return the exit status of its command."""
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: None)  # unlike an ignored signal, the command does not inherit this
    _LIBC.prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)  # podman's conmon, the parent of the command, stays a descendant
    if os.isatty(0):
        fcntl.ioctl(0, termios.TIOCSCTTY, 0)  # so that podman gets SIGWINCH
    if job.frozen and not _podman("pause", job.frozen):
        return NOT_FROZEN
    try:
        return _run(job)
    finally:
        for _ in range(_THAW_ATTEMPTS if job.frozen else 0):
            if _podman("unpause", job.frozen):
                break
            time.sleep(1)


def _podman(*argv: str) -> bool:
    null = subprocess.DEVNULL
    return not subprocess.call(["podman", *argv], stdin=null, stdout=null, stderr=null)  # noqa: S603, S607


def _run(job: SupervisedCommand) -> int:
    prepare = _as_customer(job) if job.folder >= 0 else None
    child = subprocess.Popen(job.argv, preexec_fn=prepare, env={"PATH": os.environ["PATH"]} if prepare else None)  # noqa: S603
    poll = select.poll()
    for descriptor in (job.lifeline, _check(_LIBC.syscall(_PIDFD_OPEN, child.pid, 0))):
        poll.register(descriptor, select.POLLIN)
    poll.poll()
    if job.on_host:
        child.kill()
    _hang_up(child)
    child.kill()
    status = child.wait()
    return status if status >= 0 else 128 - status


def _as_customer(job: SupervisedCommand) -> Callable[[], None]:
    """Return a ``preexec_fn`` that makes the child root in a user namespace with the customer's UIDs."""
    unshare = lambda: os.unshare(os.CLONE_NEWUSER)  # noqa: E731
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, preexec_fn=unshare) as holder:  # noqa: S607
        for name in ("uid_map", "gid_map"):
            Path(f"/proc/{holder.pid}/{name}").write_text(job.users, "ascii")
        namespace = os.open(f"/proc/{holder.pid}/ns/user", os.O_RDONLY)

    def enter() -> None:
        os.fchdir(job.folder)
        os.setgroups([])
        os.setns(namespace, os.CLONE_NEWUSER)
        os.setgid(0)
        os.setuid(0)

    return enter


def _check(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def _hang_up(child: subprocess.Popen[bytes]) -> None:
    """Send SIGHUP to the session of a command that still runs in its container, and later SIGKILL."""
    started = time.monotonic()
    sessions = set[int]()
    signalled = set[int]()
    while (age := time.monotonic() - started) < _KILL_TIMEOUT:
        has_ended = child.poll() is not None  # before the scan: until it exits, podman can still start the command
        parents, inside = _processes()
        sessions |= {session for pid, session in inside.items() if _descends(pid, parents)}
        left = {pid for pid, session in inside.items() if session in sessions}
        if has_ended and not left:
            return
        for pid in left if age > GRACE_PERIOD else left - signalled:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL if age > GRACE_PERIOD else signal.SIGHUP)
        signalled |= left
        time.sleep(_POLL_INTERVAL)


def _processes() -> tuple[dict[int, int], dict[int, int]]:
    """Return the parents of all processes, and the sessions of those in containers."""
    parents = {}
    inside = {}
    own = Path("/proc/self/ns/pid").readlink()
    for folder in Path("/proc").glob("[0-9]*"):
        with suppress(OSError, ValueError):  # it has ended
            state, parent, _, session, *_ = (folder / "stat").read_bytes().rpartition(b")")[2].split()
            parents[int(folder.name)] = int(parent)
            has_ended = state == b"Z" and len(list((folder / "task").iterdir())) == 1  # other threads can go on
            if not has_ended and (folder / "ns/pid").readlink() != own:
                inside[int(folder.name)] = int(session)
    return parents, inside


def _descends(pid: int, parents: dict[int, int]) -> bool:
    seen = set[int]()
    while pid in parents and pid not in seen:
        seen.add(pid)
        pid = parents[pid]
    return os.getpid() in seen


if __name__ == "__main__":
    sys.exit(keep(SupervisedCommand(*json.loads(sys.argv[1]))))
