"""Says when a backup container has to take a snapshot, and when it prunes."""

import math
import time
from dataclasses import dataclass

from ...common.words import DAY
from ...rules import BackupOptions
from ..system._workload import LocalWorkload
from ..tasks._phases import TaskPhase
from ..tasks._task import Task
from ._app import NodeApp
from ._failures import PauseTooLong, Stalled

MAX_UNPAID = 3600.0
"""The seconds for which a backup container can run during one suspension. Retries leave half of them to requests."""

_CALM_PER_PAUSE = 60  # after a pause in vain, the app runs undisturbed for this multiple of it
_SETTLE_TIMEOUT = 120.0  # seconds after which a revision that has not settled no longer delays snapshots

# Seconds between attempts, doubled by each failure.
_FIRST_BACKOFF = 5.0
_MAX_BACKOFF = 900.0


@dataclass(slots=True)
class Backoff:
    """The exponential backoff between attempts after a backup, a prune or the undoing of a restore has failed."""

    _delay: float = 0
    _until: float = -math.inf

    @property
    def is_over(self) -> bool:
        return time.monotonic() >= self._until

    def extend(self, minimum: float = 0) -> None:
        self._delay = min(max(2 * self._delay, _FIRST_BACKOFF), _MAX_BACKOFF)
        self._until = time.monotonic() + max(self._delay, minimum)


class BackupSchedule:
    """Decides when an app's next backup is due.

    Its questions are quick, as they are asked whenever any task changes.
    """

    def __init__(self, app: NodeApp, workload: LocalWorkload, backup: BackupOptions) -> None:
        self._app = app
        self._workload = workload
        self._backup = backup
        self._failed_rest: tuple[int, bool] | None = None
        self._backoff = Backoff()
        self.maintenance_backoff = Backoff()

    @property
    def obstacle(self) -> str:
        """Why it takes no snapshots at all."""
        restore = self._workload.options.restore
        if restore and restore.preload:
            return "it is not backed up until its move has ended"
        if self._app.revision.awaits_data:
            return "it is not backed up until it has all of its data"
        return self._app.obstacle

    def find_rest(self) -> tuple[int, bool] | None:
        """Return the revision and the suspension of an app that is at rest."""
        number = self._app.revision.text.number
        return (number, self._workload.is_suspended) if self._app.is_at_rest() else None

    def is_urgent(self) -> bool:
        """Return whether the app has just come to rest. A move waits for that snapshot while the app is down."""
        return self.find_rest() not in (None, self._app.state.rest, self._failed_rest)

    def is_snapshot_due(self) -> bool:
        app = self._app
        if self.obstacle or any(_is_writing(task) for task in app.list_tasks()):
            return False
        if self._workload.is_suspended and not all(task.is_finished for task in app.list_users()):
            return bool(app.requests)
        if app.requests or app.waiting_update or self.is_urgent():
            return True
        if not self._backoff.is_over:
            return False
        if self._workload.is_suspended:
            return self.find_rest() not in (None, app.state.rest) and app.state.unpaid < MAX_UNPAID / 2
        return self._is_routine_due()

    def is_maintenance_due(self) -> bool:
        if self.obstacle or self._workload.is_suspended or not self.maintenance_backoff.is_over:
            return False
        history = self._app.get_history(self._backup.to)
        if history.repair:
            return history.repair != "snapshot"
        return bool(history.config_id) and not 0 <= time.time() - history.maintained < DAY

    def note_success(self) -> None:
        self._failed_rest = None
        self._backoff = Backoff()

    def note_failure(self, rest: tuple[int, bool] | None, error: Exception) -> None:
        self._failed_rest = rest
        calm = min(_CALM_PER_PAUSE * self._backup.max_pause, self._backup.every)
        self._backoff.extend(calm if isinstance(error, PauseTooLong | Stalled) else 0)

    def _is_routine_due(self) -> bool:
        app = self._app
        history = app.get_history(self._backup.to)
        is_starting = any(task.state == "pending" for task in app.list_users())
        is_settled = app.settled == app.revision.text.number and not is_starting
        if not is_settled and time.monotonic() - app.revision.arrived < _SETTLE_TIMEOUT:
            return False
        if not (is_settled or history.last or any(task.was_started for task in app.list_users())):
            return False
        if history.failure or history.repair == "snapshot" or (is_settled and history.settled != app.settled):
            return True
        return not 0 <= time.time() - history.last < self._backup.every


def _is_writing(task: Task) -> bool:
    """Return whether the node itself is changing a volume, or a program is using its grace period."""
    is_busy_volume = task.workload.kind == "volume" and not task.is_finished
    return is_busy_volume or task.freeze.is_copying or task.phase is TaskPhase.STOPPING
