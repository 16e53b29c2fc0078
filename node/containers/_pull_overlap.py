"""Knows which pulls run at the same time.

A pull needs space for its download beside the unpacked layers. So images that fit one after the other can fail
together, and would do so again at each retry. And if a pull is killed, podman 4 lets another one build on its
unfinished layer, and then removes that layer.
"""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from ..tasks._task import Task
from ._registries import NO_SPACE, is_out_of_space

UNKNOWN_LAYER = "layer not known"

_MAX_WAIT = 600.0  # seconds; a slow pull must not hold up another customer's for longer
_INTERVAL = 0.2  # seconds
_LOST_LAYER = (UNKNOWN_LAYER, "/storage/overlay/")
"""Substrings of podman's error if a layer of an image is gone."""


class PullInterference(RuntimeError):
    """Raised when a concurrent image pull may have made a pull fail. Alone, after a cleanup, it can succeed."""


class RunningPulls:
    """Tracks a node's concurrent image pulls, so that one can retry alone. None begins or ends under ``lock``."""

    def __init__(self, lock: threading.RLock, clean_up: Callable[[], None]) -> None:
        self._lock = lock
        self._clean_up = clean_up
        self._has_overlapped: dict[Task, bool] = {}

    def __len__(self) -> int:
        return len(self._has_overlapped)

    @contextmanager
    def run(self, task: Task, *, alone: bool) -> Iterator[None]:
        """Count a pull while it runs. With ``alone``, it first waits until no other one runs."""
        self._begin(task, alone=alone)
        try:
            yield
        except RuntimeError as error:
            if is_out_of_space(error) and self._has_overlapped[task]:
                raise PullInterference(NO_SPACE) from error
            if any(each in str(error) for each in _LOST_LAYER):
                raise PullInterference(str(error)) from error
            raise
        finally:
            with self._lock:
                del self._has_overlapped[task]

    def _begin(self, task: Task, *, alone: bool) -> None:
        deadline = time.monotonic() + _MAX_WAIT
        while True:
            with self._lock:
                others = list(self._has_overlapped)
                if not alone or not others or time.monotonic() > deadline:
                    if alone:
                        self._clean_up()
                    self._has_overlapped = dict.fromkeys([*others, task], bool(others))
                    return
            task.sleep(_INTERVAL)
