"""What a node agent knows of its workloads: the journal, from which it continues after a restart, and its attempts."""

import fcntl
import os
import weakref
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

import msgspec

from ..errors import Conflict, InputError, Unavailable
from ..private_files import replace_private_file
from ..schema import brief

_VERSION = 1
_NEVER = 2**40  # a time that does not come, in seconds since 1970
_FIRST, _LAST = 10.0, 300.0
"""The seconds for which a workload has to run again before it counts as running. Each failure doubles them."""
_STABLE = 3600.0  # seconds after which earlier failures no longer count


class Entry(msgspec.Struct):
    """A workload that the node has deployed, deleted or failed to deploy."""

    workload: dict[str, Any]  # as the server sent it, as plain data
    state: Literal["runs", "failed", "deleted"]
    until: int = _NEVER  # not used; earlier versions delete the workload then
    pending: bool = True  # whether it still has to be reported
    result: dict[str, Any] | None = None  # the signed result to report; None for a deletion or after the report
    data_json: str = ""  # of its last result

    def __repr__(self) -> str:
        """Leave out the workload, which has secrets."""
        return f"<workload that {self.state}, {'pending' if self.pending else 'reported'}>"


class _Content(msgspec.Struct):
    node_id: str = ""
    cursor: int = 0
    workloads: dict[str, Entry] = {}
    version: int = 0


class Journal:
    """The journal of a node. `save` writes it atomically. Without a path, it stays in memory."""

    def __init__(self, path: str | Path | None, node_id: str) -> None:
        self.cursor = 0  # the reservation id from which the node polls
        self.workloads: dict[str, Entry] = {}  # by global workload id, in the order of deployment
        self._path = None if path is None else Path(path)
        self._name = f"the journal {brief(str(path))}"
        self._node_id = node_id
        self._saved = b""
        self._unlock: Callable[[], object] = lambda: None
        if self._path is not None:
            try:
                self._lock(self._path)
                self._load(self._path)
            except BaseException as error:
                self.close()
                if isinstance(error, OSError):
                    raise Unavailable(f"{self._name} cannot be opened: {error.strerror}") from error
                raise

    def save(self) -> None:
        """Write the file, unless nothing changed."""
        if self._path is None:
            return
        content = _Content(self._node_id, self.cursor, self.workloads, _VERSION)
        text = msgspec.json.format(msgspec.json.encode(content), indent=1)
        if text == self._saved:
            return
        try:
            replace_private_file(self._path, text)
        except OSError as error:
            raise Unavailable(f"{self._name} cannot be written: {error.strerror}") from error
        self._saved = text

    def close(self) -> None:
        """Release the file for another agent. It can be called twice."""
        self._unlock()

    def _lock(self, path: Path) -> None:
        """Lock the journal: two agents with one journal would do everything twice. The lock ends with the process."""
        descriptor = os.open(f"{path}.lock", os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
        self._unlock = weakref.finalize(self, os.close, descriptor)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise Conflict(f"{self._name} is in use by another agent") from error

    def _load(self, path: Path) -> None:
        try:
            self._saved = path.read_bytes()
            content = msgspec.json.decode(self._saved, type=_Content)
        except FileNotFoundError:
            return
        except ValueError as error:  # old versions of msgspec raise built-in errors
            raise InputError(f"{brief(str(path))} is not a journal, or is from a newer version: {error}") from error
        if content.version > _VERSION:
            raise InputError(f"{self._name} is from a newer version of this package")
        if content.node_id != self._node_id:
            raise Conflict(f"{self._name} belongs to node {content.node_id}")
        self.cursor, self.workloads = content.cursor, content.workloads


@dataclass(slots=True)
class RestartState:
    """What an agent remembers of a workload until it ends: above all, the attempts to start it again."""

    ended: bool = False  # whether it ran before; then it has to run for a whole pause to count as running again
    result: dict[str, Any] | None = None  # the report of the last attempt, if it succeeded
    is_starting: bool = False  # whether an attempt is in progress
    restoring: bool = False  # whether it ran before the machine restarted; then it is no failure that it does not run
    workload: Any = None  # that of its entry, as an object
    told: str = ""  # what its customer was told while it was in progress
    _since: float = 0.0  # the time of the last attempt, in seconds since 1970
    _pause: float = 0.0  # the seconds until the next one

    def note(self, now: float) -> None:
        """Begin the next pause, after an attempt."""
        self._since, self._pause = now, min(max(2 * self._pause, _FIRST), _LAST)

    def is_waiting(self, now: float) -> bool:
        """Return whether it is too early for the next attempt. A clock that jumps ends the pause."""
        return 0 <= now - self._since < self._pause

    def is_hopeless(self) -> bool:
        """Return whether it failed so often that another failure is no news."""
        return self._pause == _LAST

    def forgive(self, now: float) -> None:
        """Forget earlier failures of a workload that runs, after some time."""
        if now - self._since > _STABLE:
            self._pause = 0.0
