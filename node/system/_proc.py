"""Looks at a process whose main thread may have ended while its other threads go on, as after ``pthread_exit``.

``/proc/PID`` stands for the main thread. It then shows no network, root, mounts, arguments or cgroups of version 1.
"""

import os
import select
from contextlib import suppress
from pathlib import Path

NO_MAIN_THREAD = "the main thread of its program has ended, so no command can enter it; give it init: true"
"""runc and crun take such a container for a stopped one, under Docker, too."""


def is_alive(pid: int) -> bool:
    """Return whether any thread of a process runs."""
    try:
        pidfd = os.pidfd_open(pid)
    except OSError:
        return False
    try:
        return not wait_for_exit(pidfd, 0)
    finally:
        os.close(pidfd)


def wait_for_exit(pidfd: int, seconds: float) -> bool:
    """Return whether a process exits within some seconds."""
    poll = select.poll()
    poll.register(pidfd, select.POLLIN)
    return bool(poll.poll(seconds * 1000))


def find_proc_folder(pid: int) -> Path:
    """Return the /proc folder of the oldest thread of a process that runs; that of its main thread if none does."""
    main = Path(f"/proc/{pid}")
    if has_namespaces(main):
        return main
    with suppress(OSError):
        for thread in (main / "task").iterdir():
            if has_namespaces(thread):
                return thread
    return main


def has_namespaces(folder: Path) -> bool:
    """Return whether the thread with some /proc folder has not begun to end."""
    return os.access(folder / "ns/net", os.F_OK)


def lacks_main_thread(pid: int) -> bool:
    """Return whether a process goes on without its main thread."""
    return find_proc_folder(pid) != Path(f"/proc/{pid}")
