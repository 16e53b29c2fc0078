"""Publishes the names of one network on a gateway. Each is retried with backoff until it works, and then rechecked."""

import math
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

from ...client import InProgress
from ...errors import in_words
from ...rules.reservation._reports import CERTIFICATE_ENDS
from ..system._workload import LocalWorkload
from ..tasks._task import State
from ._claims import Key
from ._gateway import Gateway

_CHECK_INTERVAL = 600.0  # seconds between checks of a published name's DNS proof and certificate

# Seconds between retries of a name that fails.
_FIRST_BACKOFF = 1.0
_MAX_BACKOFF = 60.0

_MOVE_INTERVAL = 0.5  # seconds between probes of the container to which a name moves
_MOVE_TIMEOUT = 600.0  # seconds after which such a container counts as failed


@dataclass(slots=True)
class _PublicName:
    """A host name that a gateway is publishing, with its status and the time of its next attempt."""

    key: Key
    status: tuple[State, str]
    blocker: tuple[str, bool] = "", False  # the last result of `Gateway.blocker_of`
    due: float = -math.inf  # its next attempt, by `time.monotonic`
    backoff: float = 0.0
    probes_until: float = -math.inf  # until then, an attempt goes on only if the port of its container answers
    certificate_end: int = 0  # the last result of `Gateway.find_certificate_end`
    is_busy: bool = False  # an attempt is running; meanwhile only its thread writes these fields


class Publisher:
    """Publishes the host names of one app's network at the gateway, and retries each until it works.

    Use it only from its task. ``notify`` is called when `has_news` turns true.

    While ``is_stopped`` says so of its app, a name can wait for its container without a limit.
    """

    def __init__(
        self, gateway: Gateway, workload: LocalWorkload, notify: Callable[[], None], is_stopped: Callable[[], bool]
    ) -> None:
        routes, self._problems = gateway.read(workload)
        self._names = [
            _PublicName((workload.name, each.name), ("pending", f"publishing {each.name}")) for each in routes
        ]
        self._gateway = gateway
        self._notify = notify
        self._is_stopped = is_stopped
        self._started = time.monotonic()
        self._generation = gateway.generation
        self._has_outcome = False

    def has_news(self) -> bool:
        """Return whether `advance` should be called before it is due."""
        return self._has_outcome or (bool(self._names) and self._generation != self._gateway.generation)

    def advance(self) -> float:
        """Begin the attempts that are due, and return when to be called again, by `time.monotonic`."""
        self._generation = self._gateway.generation
        self._has_outcome = False
        due = math.inf
        for name in (each for each in self._names if not each.is_busy):
            blocker = self._gateway.blocker_of(name.key)
            if name.due <= time.monotonic() or blocker != name.blocker:
                if blocker != name.blocker:
                    name.probes_until = -math.inf
                name.blocker = blocker
                name.is_busy = True
                threading.Thread(target=self._attempt, args=(name,), name=name.key[1], daemon=True).start()
            else:
                due = min(due, name.due)
        return due

    def report(self) -> tuple[list[tuple[State, str]], dict[str, object]]:
        """Return the status of each name, and the data for the network's result."""
        statuses = {each.key[1]: each.status for each in self._names}
        urls = [f"https://{name}" for name, (state, _) in statuses.items() if state == "ok"]
        refused: list[tuple[State, str]] = [("failed", each) for each in self._problems]
        data: dict[str, object] = {"urls": urls} if statuses else {}
        if ends := {name.key[1]: name.certificate_end for name in self._names if name.certificate_end}:
            data[CERTIFICATE_ENDS] = ends
        return [*refused, *statuses.values()], data

    def _attempt(self, name: _PublicName) -> None:
        if self._is_stopped():
            self._started = time.monotonic()
        is_waiting = time.monotonic() < name.probes_until and self._gateway.is_unanswered(name.key)
        delay = _MOVE_INTERVAL if is_waiting else self._serve(name)
        name.due = time.monotonic() + delay
        name.is_busy = False
        self._has_outcome = True
        self._notify()

    def _serve(self, name: _PublicName) -> float:
        """Try to publish a name, and return the seconds until its next attempt."""
        name.probes_until = -math.inf
        try:
            self._gateway.serve(name.key)
        except InProgress as progress:
            is_early = time.monotonic() - self._started < _MOVE_TIMEOUT
            name.status = "pending" if is_early and name.status[0] == "pending" else "failed", str(progress)
            name.probes_until = time.monotonic() + _MAX_BACKOFF
            delay = _MOVE_INTERVAL
        except Exception as error:  # noqa: BLE001 - it concerns only this name, whose customer reads it
            name.status = "failed", str(error) if isinstance(error, RuntimeError) else in_words(error)
            delay = name.backoff = min(max(1.5 * name.backoff, _FIRST_BACKOFF), _MAX_BACKOFF)
        else:
            name.status = ("ok", "")
            name.certificate_end = self._gateway.find_certificate_end(name.key[1])
            name.backoff = 0.0
            delay = _CHECK_INTERVAL
        return delay
