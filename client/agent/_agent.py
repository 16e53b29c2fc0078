"""The node agent, which polls, deploys, changes, deletes and reports."""

import math
import random
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Self

from ... import signing
from ...common.words import shown
from ...errors import InputError, WorkloadManagerError
from ...models.calls import CallMethods
from ._journal import Journal
from ._long_poll import LongPoll
from ._reconciler import Reconciler
from ._reports import ResultReporter, logger
from ._types import Callbacks, Changes, Round, Workload, reservation_of, revision_of

_MAX_BACKOFF = 60.0  # seconds
_BUSY_INTERVAL = 0.5  # seconds between two rounds while something is in progress
_BUSY_BACKOFF = 0.1  # when nothing has changed for long, the interval is this share of that time

# Seconds between two polls from cursor 0.
_FULL_POLL_INTERVAL = 600.0
_REVERIFY_INTERVAL = 60.0


class NodeAgent:
    """The loop on a node that polls the server, deploys and deletes workloads, and reports the results.

    ``docs/reference/client.md`` says when it calls ``deploy``, ``delete`` and the others.

    They run in the thread that calls `run` or `run_once`, once for each workload, in the order in which workloads
    depend on each other. ``client`` can also be the handle of a workload manager in this process. The ``key`` signs the
    results; the node is by default the one whose id is the key. ``interval`` is the seconds between two polls, and
    ``journal`` the file from which the agent continues after a restart.
    """

    def __init__(
        self,
        client: CallMethods,
        *,
        deploy: Callable[[Workload], object],
        delete: Callable[[Workload], object],
        key: signing.Key | None = None,
        node_id: str = "",
        interval: float = 10.0,
        journal: str | Path | None = None,
        clock: Callable[[], float] = time.time,
        check: Callable[[Workload], str] | None = None,
        replace: Callable[[Workload], object] = lambda _: None,
        describe: Callable[[Workload], object] = lambda _: None,
        change: Callable[[Workload, Workload], object] | None = None,
        refresh: Callable[[Workload], object] = lambda _: None,
        verify: Callable[[Workload], Workload] = lambda workload: workload,
        news: threading.Event | None = None,
        prepare: Callable[[Workload | None, Workload], object] | None = None,
    ) -> None:
        if key is None and not node_id:
            raise InputError("give the key or the node_id of the node", path="node_id")
        if isinstance(key, str | bytes):  # an object that signs elsewhere, as in a TPM, is fine
            raise InputError("give a signing.Key, as signing.Key.from_hex(text) returns it", path="key")
        if type(interval) not in (int, float) or not interval > 0:
            raise InputError(f"must be a number of seconds above 0, not {shown(interval)}", path="interval")
        self._client = client
        self._key = key
        self._interval = interval
        self._clock = clock
        self._node_id = node_id or (key.node_id if key is not None else "")
        self._callbacks = Callbacks(
            deploy, delete, check, replace, describe, change, refresh, verify, prepare, self._before_changes
        )
        self._journal = Journal(journal, self._node_id)
        self._reports = ResultReporter(client, key, self._node_id, self._journal, clock)
        self._reconciler = Reconciler(self._callbacks, self._reports)
        self._long_poll = LongPoll(news)
        self._full_poll = -math.inf  # when it last polled from cursor 0
        self._revisions: dict[int, int] = {}  # the current revision at that poll, by reservation id
        self._answer: list[Workload] | None = None  # the reply to a long poll, for the next round
        self._is_stuck = False  # whether the server has work on which the last round made no progress

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<NodeAgent of {self._node_id}, {len(self.running)} workloads run, cursor {self.cursor}>"

    @property
    def node_id(self) -> str:
        """The id of the node."""
        return self._node_id

    @property
    def cursor(self) -> int:
        """The first reservation id of the next poll: the highest known one + 1."""
        return self._journal.cursor

    @property
    def running(self) -> list[str]:
        """The global ids of the running workloads, in the order of their deployment."""
        return [gwid for gwid, entry in self._journal.workloads.items() if entry.state == "runs"]

    def unseal(self, sealed: str) -> str:
        """Decrypt a workload's secret: a hex string that was sealed to this node."""
        if self._key is None:
            raise InputError("the agent has no key to decrypt secrets", path="key")
        return signing.unseal(self._key, sealed)

    def run(self, stop: threading.Event) -> None:
        """Repeat `run_once` until ``stop`` is set. Without ``check``, it backs off while the server is down."""
        backoff = 1.0
        busy = list[str]()
        busy_since = 0.0
        while not stop.is_set():
            try:
                done = self.run_once()
            except WorkloadManagerError as error:
                logger.warning("node %s: %s", self._node_id, error)
                self._long_poll.sleep(stop, backoff * random.uniform(0.5, 1))  # noqa: S311 - no secret
                backoff = min(2 * backoff, self._interval if self._callbacks.check else _MAX_BACKOFF)
                continue
            if done.in_progress != busy or done.reported:
                busy = done.in_progress
                busy_since = self._clock()
            backoff = 1.0
            soon = max(_BUSY_INTERVAL, (self._clock() - busy_since) * _BUSY_BACKOFF)
            if busy or self._is_stuck:
                self._long_poll.sleep(stop, min(self._interval, soon) if busy else self._interval)
            else:
                self._answer = self._long_poll.wait(stop, self._interval, self._wait_for_workloads)
        self._answer = None

    def run_once(self) -> Round:
        """Poll, check the workloads, deploy, change and delete, and report the results.

        Only the server ends a workload: the agent deletes nothing by its own clock. If the poll or a report fails, it
        raises the error at the end; a later round reports the results, which are in the journal.
        """
        reports = self._reports
        cursor = self.cursor
        reports.round = Round()
        reports.error = None
        try:
            workloads, is_full = self._poll()
        except Exception:
            self._reconciler.advance_all()  # even while the server is down
            raise
        queued = {each.workload_id for each in workloads if not is_full and reservation_of(each.workload_id) < cursor}
        self._reconciler.reconcile(workloads, queued)
        self._journal.cursor = max([cursor, *(reservation_of(each.workload_id) + 1 for each in workloads)])
        self._journal.save()
        reports.round.waiting = sum(entry.pending and not entry.step for entry in self._journal.workloads.values())
        self._is_stuck = bool(workloads) and not is_full and not reports.round.reported
        if reports.error is not None:
            raise reports.error
        return reports.round

    def close(self) -> None:
        """Release the journal for another agent."""
        self._journal.close()

    def _poll(self) -> tuple[list[Workload], bool]:
        """Return the node's workloads, and whether this was a full poll from cursor 0."""
        answer = self._answer
        self._answer = None
        interval = _REVERIFY_INTERVAL if self._reconciler.has_refusals else _FULL_POLL_INTERVAL
        if self._callbacks.change is None or 0 <= self._clock() - self._full_poll < interval:
            workloads = self._list_workloads(self.cursor) if answer is None else answer
            # A revision queues only what it touches, but the other containers have to learn its names.
            if self._callbacks.change is None or _revisions_in(workloads).items() <= self._revisions.items():
                return workloads, False
        workloads = self._list_workloads(0)
        self._revisions = _revisions_in(workloads)
        self._full_poll = self._clock()
        self._reports.settled.clear()
        return workloads, True

    def _before_changes(self, changes: Changes) -> None:
        """Let the prepared versions of a revision begin. A subclass raises `InProgress` to hold them all."""

    def _list_workloads(self, cursor: int) -> list[Workload]:
        """Poll without waiting."""
        self._long_poll.note_poll()
        return list(self._client.workloads_list(node_id=self._node_id, cursor=cursor).workloads)

    def _wait_for_workloads(self, seconds: float) -> list[Workload]:
        """Make a long poll, which the server answers when it has work, or after ``seconds``."""
        return list(self._client.workloads_list(node_id=self._node_id, cursor=self.cursor, wait=seconds).workloads)


def _revisions_in(workloads: list[Workload]) -> dict[int, int]:
    """Return the current revision of each reservation that has been changed."""
    found = ((reservation_of(each.workload_id), revision_of(each.content, "current")) for each in workloads)
    return {reservation_id: current for reservation_id, current in found if current}
