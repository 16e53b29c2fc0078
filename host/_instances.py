"""Knows the workload managers of this program, so that code which names no store gets that of its program."""

import atexit
import hashlib
import os
import tempfile
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import Path

from ..bcdb._files import MEMORY
from ..errors import Conflict
from ._handle import WorkloadManager
from ._runtime import Runtime

_START_TIMEOUT = 5.0  # seconds for which another thread waits for the packages; an `on_start` may be waiting for it


@dataclass(eq=False)
class Instance:
    """This process's record of a workload manager, for finding it, from before its packages start until they stop."""

    handle: WorkloadManager
    runtime: Runtime
    start_again: Callable[[], WorkloadManager]  # with the same arguments, but without a server
    has_started: threading.Event = field(default_factory=threading.Event)

    @property
    def is_inherited(self) -> bool:
        return self.runtime.stopper.is_inherited


_instances = list[Instance]()
_stores = list[str]()  # those that this process has named, without passwords; one in memory only while it runs
_current: ContextVar[Instance | None] = ContextVar("workload manager", default=None)


@contextmanager
def starting_packages(instance: Instance) -> Iterator[None]:
    """List a workload manager. Its actors belong to it, and so does the code that a ``with`` block runs."""
    _instances.append(instance)
    instance.runtime.stopper.callback(_instances.remove, instance)
    instance.runtime.supervisor.enter_thread = lambda: _current.set(instance)
    token = _current.set(instance)
    try:
        yield
    except BaseException:
        instance.runtime.stopper.stop()
        raise
    finally:
        _current.reset(token)
        instance.has_started.set()


def find_caller() -> Instance | None:
    """Return the workload manager that runs the calling code, as that of a package."""
    instance = _current.get()
    return None if instance is None or instance.is_inherited else instance


def list_running() -> list[Instance]:
    """Return those that run in this process, or are starting or stopping."""
    own = [instance for instance in _instances.copy() if not instance.is_inherited]
    return [instance for instance in own if not instance.runtime.supervisor.were_all_stopped]


def find_running(preferred: WorkloadManager | None) -> WorkloadManager | None:
    """Return the workload manager of the calling code, or else the ``preferred`` one, or else the only one.

    Raises:
        Conflict: several run, and nothing says which is meant.
    """
    if caller := find_caller():
        return caller.handle
    while instance := _choose(list_running(), preferred):
        instance.has_started.wait(_START_TIMEOUT)
        if instance in _instances:  # else its start has failed
            return instance.handle
    return None


def find_inherited(preferred: WorkloadManager | None) -> Instance | None:
    """Choose likewise among those that were running when this process was forked."""
    inherited = [instance for instance in _instances.copy() if instance.is_inherited]
    running = [instance for instance in inherited if not instance.runtime.is_stopped]
    return caller if (caller := _current.get()) in running else _choose(running, preferred)


def _choose(instances: list[Instance], preferred: WorkloadManager | None) -> Instance | None:
    chosen = [instance for instance in instances if instance.handle is preferred] or instances
    if len(chosen) > 1:
        stores = " and ".join(instance.runtime.location for instance in chosen)
        raise Conflict(f"this program runs workload managers on {stores}; pass the handle that you mean to this code")
    return chosen[0] if chosen else None


def note_store(location: str) -> None:
    """Record that this program uses a store, also for the workers that `multiprocessing` spawns, before or later."""
    if location == MEMORY or location not in _stores:
        _stores.append(location)
        _marker.write(_stores)


def forget_memory_store() -> None:
    """Take that back for a store in memory that has ended, as nothing is left of it."""
    with suppress(ValueError):
        _stores.remove(MEMORY)
    _marker.write(_stores)


def refuse_default_store(default: Path) -> None:
    """Raise `Conflict` if this program has another store, since the default one would lack its data."""
    if others := [location for location in (*_marker.read(), *_stores) if location != str(default)]:
        raise Conflict(
            f'this program uses the store "{others[-1]}", and start() without a path would open another one; '
            "give it that path and your other arguments, or workloadmanager.threebot.default_path()"
        )


class _Marker:
    """A temporary file that tells a program's worker processes which databases the program has opened.

    Its name comes from the key that only its own workers share.
    """

    def __init__(self) -> None:
        self._writer = 0  # the id of the first process that has named a store; only that one changes the file
        atexit.register(self.write, [])

    def write(self, locations: list[str]) -> None:
        with suppress(OSError):  # another process has it, or there is no folder for it
            if locations and not self._writer:
                self._path.touch(0o600, exist_ok=False)
                self._writer = os.getpid()
            if self._writer == os.getpid() and locations:
                self._path.write_bytes(b"\0".join(map(os.fsencode, locations)))
            elif self._writer == os.getpid():
                self._writer = 0
                self._path.unlink()

    def read(self) -> list[str]:
        with suppress(OSError):
            return [os.fsdecode(location) for location in self._path.read_bytes().split(b"\0") if location]
        return []

    @property
    def _path(self) -> Path:
        from multiprocessing import current_process  # here, as the command line does not need it

        name = hashlib.sha256(current_process().authkey).hexdigest()[:32]
        return Path(tempfile.gettempdir(), f"workloadmanager-{name}")


_marker = _Marker()
