"""What differs if gevent has turned threads into greenlets, as in a 3Bot (``docs/embedding.md``, "Under gevent").

Nothing here imports gevent unless the host has.
"""

import os
import queue
import sys
import threading
from collections.abc import Callable
from importlib import import_module

from ..errors import Unavailable


def is_patched(module: str = "threading") -> bool:
    """Return whether gevent has patched a module of the standard library."""
    is_module_patched = getattr(sys.modules.get("gevent.monkey"), "is_module_patched", None)
    return is_module_patched is not None and bool(is_module_patched(module))


_HAS_GREEN_QUEUES = is_patched("queue")  # our modules, and libraries, keep the queues and locks that they have imported


def check_patch() -> None:
    """Raise `Unavailable` if threads and their queues do not fit together, so that a call would hang."""
    if is_patched() == _HAS_GREEN_QUEUES:
        return
    if not is_patched() and not queue.SimpleQueue.__module__.startswith("gevent"):
        return  # before 25.4, gevent puts in a queue of the standard library, which also works between real threads
    if is_patched() != is_patched("queue"):
        raise Unavailable("gevent has to patch both threads and queues, or neither; call monkey.patch_all()")
    raise Unavailable(
        "gevent has patched Python after workloadmanager was imported, so calls would hang; begin your program, "
        "or the module that gunicorn preloads, with: from gevent import monkey; monkey.patch_all()"
    )


def run_shielded[T](work: Callable[[], T], undo: Callable[[T], object] = lambda _: None) -> T:
    """Run a function to its end, even if gevent times out or kills the caller. In that case, undo its result."""
    if not is_patched():
        return work()
    process_id = os.getpid()
    results: list[T] = []

    def run() -> Exception | None:
        halt_if_forked(process_id)
        try:
            results.append(work())
        except Exception as error:  # noqa: BLE001 - the caller raises it; here, gevent would print it
            return error
        return None

    def abandon(_worker: object) -> None:
        halt_if_forked(process_id)
        if results:
            undo(results[0])

    worker = import_module("gevent").spawn(run)
    try:
        failure = worker.get()
    except BaseException:
        worker.link(abandon)
        raise
    if failure is not None:
        raise failure
    return results[0]


def halt_if_forked(process_id: int) -> None:
    """Never return in a forked child of a process. A background thread calls this whenever it wakes up.

    Unlike threads, greenlets survive a fork. They must neither go on nor clean up, as their sockets are the parent's.
    """
    if os.getpid() != process_id:
        _halted.append(threading.Event())
        _halted[-1].wait()


_halted: list[threading.Event] = []  # a greenlet that nothing refers to would be unwound
