"""Tracks what nodes do while an operation waits, as a line for each service."""

from collections.abc import Callable, Collection
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from time import time
from typing import NamedTuple

from .. import rules
from ..client.status._labels import AppLabel
from ..client.status._updates import advise_on_updates
from ..common.words import duration
from ..drafts.backups._ways_back import describe_last_snapshot, is_snapshot_required, lacks_snapshot
from ..errors import as_warning
from ..models.manager import Manager
from ..models.replies import ReservationWithStatus, StatusWorkload
from ..rules.status._workloads import refine_status, summarize_workload
from ._app import label_workload
from ._events import OnEvent, Progress

_BYTES_INTERVAL = 10  # seconds between two events about one pull
_STATES = {"ok": "running", "error": "failed", "pending": "waiting for its node"}
_BUSY = ("waiting", "pending", "late")


class PullProgress(NamedTuple):
    """How much of a container image a node has downloaded, in MiB."""

    image: str
    done: float
    total: float


class ProgressLine(NamedTuple):
    """One row of the progress display during a deploy: a workload, its node, its status and the time waited."""

    label: str
    node_id: str
    status: str  # as `summarize_workload` returns it
    message: str  # what its node does, while it is pending or late
    seconds: int  # how long the operation has waited for it
    pull: PullProgress | None = None

    @property
    def is_busy(self) -> bool:
        return self.status in _BUSY

    @property
    def text(self) -> str:
        return self.message or _STATES.get(self.status, self.status)


class ProgressTracker:
    """Turns a reservation's status into progress lines for a deploy. ``only`` limits the services, by global id.

    With a ``manager``, it looks up whether an update may go on without a snapshot, before it says so.

    Attributes:
        summary: that of the status.
        lines: one for each service, and for each other workload that its node is reporting on.
        retries: why gateways do not serve names yet, that an update has no snapshot, and advice on late services.
        is_watched: whether it is shown at a terminal, where somebody can end the wait.
    """

    def __init__(self, only: Collection[str] = (), manager: Manager | None = None) -> None:
        self.summary = ""
        self.lines: list[ProgressLine] = []
        self.retries: list[str] = []
        self.is_watched = False
        self._only = only
        self._manager = manager
        self._now = 0.0
        self._began: dict[tuple[str, str], float] = {}
        self._ended: dict[tuple[str, str], float] = {}
        self._reported: dict[tuple[str, str], tuple[ProgressLine, float]] = {}  # each last line, with its time
        self._reported_retries: list[str] = []
        self._unsaved = ""  # the warning that an update has no snapshot
        self._unsaved_revision = 0  # the last one that was seen to lack it

    @property
    def has_waited(self) -> bool:
        """Whether any of its lines was busy."""
        return bool(self._began)

    def update(self, reply: ReservationWithStatus, now: float) -> None:
        """Read a status, at a value of `time.monotonic`."""
        data = reply.reservation.data_reservation
        services = {
            rules.format_gwid(reply.reservation.id, service.workload_id)
            for kind in (data.containers, data.zdbs, data.kubernetes)
            for service in kind
        }
        if self._only:
            services &= set(self._only)
        app = AppLabel.of(reply)
        self._now = now
        self.summary = reply.status.summary
        self.lines = []
        for workload in reply.status.workloads:
            message = workload.message if refine_status(workload) in _BUSY else ""
            if message or workload.workload_id in services:
                seconds = self._count_seconds(workload)
                status = summarize_workload(workload)
                label = app.name_workload(label_workload(workload))
                pull = PullProgress(**workload.pull) if message and workload.pull else None
                self.lines.append(ProgressLine(label, workload.node_id, status, message, seconds, pull))
        reasons = dict.fromkeys(site.message for site in reply.status.sites if site.status == "error")
        self.retries = [f"The gateway retries: {reason}" for reason in reasons]
        if self._unsaved_revision != reply.status.revision and self.has_waited and lacks_snapshot(reply):
            self._note_missing_snapshot(reply)
        if self._unsaved:
            self.retries.append(self._unsaved)
        late = [workload for workload in reply.status.workloads if refine_status(workload) == "late"]
        self.retries += advise_on_updates(reply.status.name, late, reply.reservation.results).lines

    def take_new_lines(self) -> list[ProgressLine]:
        """Return the lines that have changed since they were last returned. More bytes count only now and then.

        There are none until a node says what it does: what runs at once needs no progress.
        """
        if not self._reported and not any(line.message for line in self.lines):
            return []
        new = []
        for line in self.lines:
            key = (line.label, line.node_id)
            last, reported = self._reported.get(key, (None, 0.0))
            is_too_soon = last and last.pull and line.pull and self._now - reported < _BYTES_INTERVAL
            if last is None or (line.text != last.text and not is_too_soon):
                self._reported[key] = (line, self._now)
                new.append(line)
        return new

    def take_new_retries(self) -> list[str]:
        """Return the `retries` that were not there at the last call."""
        new = [retry for retry in self.retries if retry not in self._reported_retries]
        self._reported_retries = self.retries
        return new

    def _note_missing_snapshot(self, reply: ReservationWithStatus) -> None:
        self._unsaved_revision = reply.status.revision
        if not (self._manager and is_snapshot_required(self._manager, reply)):
            way_back = describe_last_snapshot(reply, int(time()))
            self._unsaved = as_warning(f"the update goes on without a snapshot. {way_back}")

    def _count_seconds(self, workload: StatusWorkload) -> int:
        key = (workload.workload_id, workload.node_id)
        if refine_status(workload) in _BUSY:
            self._ended.pop(key, None)
            return int(self._now - self._began.setdefault(key, self._now))
        ended = self._ended.setdefault(key, self._now)
        return int(ended - self._began.get(key, ended))


Display = Callable[[ProgressTracker], AbstractContextManager[Callable[[], None]]]
"""Is entered for each wait. It yields the function that shows the tracker after each poll."""


def report_progress(on_event: OnEvent) -> Display:
    """Return the display that sends an event for each line that changes."""
    return lambda tracker: nullcontext(partial(_send_changes, tracker, on_event))


def _send_changes(tracker: ProgressTracker, on_event: OnEvent) -> None:
    for line in tracker.take_new_lines():
        text = f"{line.label}: {line.text}"
        if line.seconds:
            text += f" ({duration(line.seconds)})"
        on_event(Progress(text))
    for retry in tracker.take_new_retries():
        on_event(Progress(retry))
