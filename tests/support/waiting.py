"""Waits for what other threads and processes do."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

TIMEOUT = 90.0
"""Seconds until a test gives up on a program or a condition. A busy machine takes its time."""

_FIRST_INTERVAL = 0.005  # seconds; another thread is done soon
_MAX_INTERVAL = 0.1  # seconds; a check can cost a process
_LATE_INTERVAL = 0.3  # seconds; after a long wait, the checks would only take the processor from what is awaited
_LATE = 3.0  # seconds


def until(condition, what="it", timeout=TIMEOUT, *, interval=_FIRST_INTERVAL):
    """Wait until a function returns something true, and return that. ``interval`` is the shortest pause."""
    deadline = time.monotonic() + timeout
    late = time.monotonic() + _LATE
    while time.monotonic() < deadline:
        if found := condition():
            return found
        time.sleep(interval)
        longest = _MAX_INTERVAL if time.monotonic() < late else _LATE_INTERVAL
        interval = max(interval, min(2 * interval, longest))
    raise AssertionError(f"{what} did not happen in {timeout:g} seconds")


@contextmanager
def working(manager, work):
    """Call a function in a thread during a ``with`` block: after each change of a reservation, and now and then."""
    changed = threading.Event()
    ended = threading.Event()

    def repeat():
        while not ended.is_set():
            changed.clear()
            work()
            changed.wait(0 if ended.is_set() else _MAX_INTERVAL)

    with ThreadPoolExecutor(1) as pool, closing(manager.subscribe(lambda _: changed.set())):
        worker = pool.submit(repeat)
        try:
            yield
        finally:
            ended.set()
            changed.set()
            worker.result()
