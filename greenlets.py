"""What differs if gevent has turned threads into greenlets, as in a 3Bot (``docs/embedding.md``, "Under gevent").

Nothing here imports gevent.
"""

from __future__ import annotations

import os
import sys
import threading

from .errors import Unavailable


def is_patched(module: str = "threading") -> bool:
    """Return whether gevent has patched a module of the standard library."""
    is_module_patched = getattr(sys.modules.get("gevent.monkey"), "is_module_patched", None)
    return is_module_patched is not None and bool(is_module_patched(module))


_HAS_GREEN_QUEUES = is_patched("queue")  # our modules, and libraries, keep the queues and locks that they have imported


def check_patch() -> None:
    """Raise `Unavailable` if threads and their queues do not fit together, so that a call would hang."""
    if is_patched() == _HAS_GREEN_QUEUES:
        return
    if is_patched() != is_patched("queue"):
        raise Unavailable("gevent has to patch both threads and queues, or neither; call monkey.patch_all()")
    raise Unavailable(
        "gevent has patched Python after workloadmanager was imported, so calls would hang; begin your program, "
        "or the module that gunicorn preloads, with: from gevent import monkey; monkey.patch_all()"
    )


def halt_if_forked(process_id: int) -> None:
    """Never return in a forked child of a process. A background thread calls this whenever it wakes up.

    Unlike threads, greenlets survive a fork. They must neither go on nor clean up, as their sockets are the parent's.
    """
    if os.getpid() != process_id:
        _halted.append(threading.Event())
        _halted[-1].wait()


_halted: list[threading.Event] = []  # a greenlet that nothing refers to would be unwound
