"""What a backup and the task of a container know of each other while the backup freezes the container's volumes."""

import math
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager


class FreezeState:
    """Tracks whether a backup has frozen a container's volumes, and whether the node is copying data. Thread-safe.

    Its times are those of `time.monotonic`.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._is_frozen = False
        self._pauses = False
        self._thawed = -math.inf
        self._writers = 0
        self._written = -math.inf
        self._copiers = 0
        self._exec_starts: list[float] = []

    @property
    def is_frozen(self) -> bool:
        return self._is_frozen

    @property
    def is_paused(self) -> bool:
        """Whether the freeze pauses the container, so that no command can enter it."""
        with self._lock:
            return self._is_frozen and self._pauses

    @property
    def is_copying(self) -> bool:
        """Whether the node is populating the volumes, or moving their data."""
        return self._copiers > 0

    def freeze(self, *, pauses: bool) -> None:
        with self._lock:
            self._is_frozen = True
            self._pauses = pauses

    def thaw(self) -> None:
        """End the freeze, if there is one."""
        with self._lock:
            if self._is_frozen:
                self._is_frozen = False
                self._thawed = time.monotonic()

    def was_frozen_since(self, moment: float) -> bool:
        with self._lock:
            return self._is_frozen or self._thawed >= moment

    def was_written_since(self, moment: float) -> bool:
        """Return whether the node itself has been `writing`."""
        with self._lock:
            return self._writers > 0 or self._written >= moment

    def list_exec_starts(self) -> list[float]:
        """Return when each exec session began that is still `starting_exec`."""
        with self._lock:
            return self._exec_starts.copy()

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Tell backups that the node writes to the volumes, or starts a program. Pausing containers holds neither."""
        with self._lock:
            self._writers += 1
        try:
            yield
        finally:
            with self._lock:
                self._writers -= 1
                self._written = time.monotonic()

    @contextmanager
    def copying(self) -> Iterator[None]:
        """Tell backups that the volumes are not whole."""
        with self._lock:
            self._copiers += 1
        try:
            with self.writing():
                yield
        finally:
            with self._lock:
                self._copiers -= 1

    @contextmanager
    def starting_exec(self) -> Iterator[None]:
        """Tell backups that an exec session is starting. It would fail at a container that is paused."""
        began = time.monotonic()
        with self._lock:
            self._exec_starts.append(began)
        try:
            yield
        finally:
            with self._lock:
                self._exec_starts.remove(began)
