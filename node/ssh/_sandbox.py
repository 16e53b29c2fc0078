"""Drops the listener's privileges before it reads any untrusted input."""

import ctypes
import os
import resource
import signal
from pathlib import Path
from tempfile import mkdtemp

from ..system._layout import LISTENER_UID
from ..system._process import LIBC

_PR_SET_PDEATHSIG = 1
_PR_SET_NO_NEW_PRIVS = 38
_LIMITS = {resource.RLIMIT_DATA: 2**30, resource.RLIMIT_NPROC: 256, resource.RLIMIT_CORE: 0}


def confine() -> None:
    """Move this process to an empty netns and an empty chroot, and drop root. It cannot import modules afterwards."""
    Path("/proc/self/oom_score_adj").write_text("1000", "ascii")
    for name, limit in _LIMITS.items():
        if not 0 <= resource.getrlimit(name)[1] < limit:
            resource.setrlimit(name, (limit, limit))
    os.unshare(os.CLONE_NEWNET)
    os.chdir(empty := mkdtemp(dir="/run"))
    Path(empty).rmdir()  # nobody can create anything in it now
    os.chroot(".")
    os.environ.update(HOME="/", LOGNAME="listener")  # asyncssh asks for them, and there is no /etc/passwd
    os.setgroups([])
    os.setgid(LISTENER_UID)
    os.setuid(LISTENER_UID)
    _check(LIBC.prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
    _check(LIBC.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0))


def _check(result: int) -> None:
    if result:
        raise OSError(ctypes.get_errno(), f"cannot confine the listener: {os.strerror(ctypes.get_errno())}")
