"""The node agent, which polls, deploys, deletes and reports."""

import logging
import random
import threading
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal, Protocol, Self, cast

from .. import signing
from ..errors import Conflict, InputError, NotFound, PermissionDenied, Unavailable, WorkloadManagerError, in_words
from ..rules import ResultState, embedded_text, parse_gwid
from ..schema import brief, shown, to_dict
from ._journal import Entry, Journal, RestartState

logger = logging.getLogger(__name__)

_MAX_BACKOFF = 60.0  # seconds
_BUSY_INTERVAL = 0.5  # seconds between two rounds while something is in progress
_BUSY_BACKOFF = 0.1  # when nothing has changed for long, the interval is this share of that time
_RESTORE_TIMEOUT = 120.0  # seconds for which a workload that ran before counts as running while it starts again
_MAX_MESSAGE = 1000  # characters in the message of a result
_FINAL = (Conflict, InputError, NotFound, PermissionDenied)  # errors after which a report is not repeated


class Workload(Protocol):
    """A workload as a node gets it: an object of ``tfgrid.workloads.reservation.workload.1``."""

    workload_id: str
    user: str
    type: Any
    content: Any
    created: int
    duration: int
    to_delete: bool


class InProgress(Exception):
    """Raised by `deploy` or `delete` to be called again in the next round. The customer sees the text."""


@dataclass(slots=True)
class Round:
    """What a node agent did in one round."""

    deployed: list[str] = field(default_factory=list)  # the global ids of the workloads that were deployed
    failed: list[str] = field(default_factory=list)  # those that could not be deployed
    deleted: list[str] = field(default_factory=list)
    reported: int = 0  # how many reports the server accepted
    waiting: int = 0  # how many reports wait for the next round
    in_progress: list[str] = field(default_factory=list)  # those that need more time


class NodeAgent:
    """The agent of one node. ``docs/client.md`` says when it calls ``deploy``, ``delete`` and the other functions.

    They run in the thread that calls `run` or `run_once`, once for each workload, in the order in which workloads
    depend on each other. ``client`` can also be the handle of a workload manager in this process. The ``key`` signs the
    results; the node is by default the one whose id is the key. ``interval`` is the seconds between two polls, and
    ``journal`` the file from which the agent continues after a restart.
    """

    def __init__(
        self,
        client: Any,  # noqa: ANN401 - `Client`, `WorkloadManager`, or whatever has their calls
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
    ) -> None:
        if key is None and not node_id:
            raise InputError("give the key or the node_id of the node", path="node_id")
        if isinstance(key, str | bytes):  # an object that signs elsewhere, as in a TPM, is fine
            raise InputError("give a signing.Key, as signing.Key.from_hex(text) returns it", path="key")
        if type(interval) not in (int, float) or not interval > 0:
            raise InputError(f"must be a number of seconds above 0, not {shown(interval)}", path="interval")
        self._client = client
        self._key = key
        self._node_id = node_id or (key.node_id if key is not None else "")
        self._deploy_one = deploy
        self._delete_one = delete
        self._interval = interval
        self._clock, self._started = clock, clock()
        self._check = check
        self._replace = replace
        self._describe = describe
        self._leaving: set[str] = set()  # the workloads that the server wants to be deleted or replaced
        self._journal = Journal(journal, self._node_id)
        self._restarts = defaultdict(RestartState, {gwid: RestartState(restoring=True) for gwid in self.running})
        self._round = Round()
        self._error: WorkloadManagerError | None = None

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
        """Decrypt a secret of a workload, hex text that was sealed for this node."""
        if self._key is None:
            raise InputError("the agent has no key to decrypt secrets", path="key")
        return signing.unseal(self._key, sealed)

    def run(self, stop: threading.Event) -> None:
        """Repeat `run_once` until an event is set. While the server is down, pauses grow if there is no ``check``."""
        longest, busy, busy_since = 1.0, list[str](), 0.0
        while not stop.is_set():
            try:
                done = self.run_once()
                if done.in_progress != busy or done.reported:
                    busy, busy_since = done.in_progress, self._clock()
                soon = max(_BUSY_INTERVAL, (self._clock() - busy_since) * _BUSY_BACKOFF)
                pause, longest = min(self._interval, soon) if busy else self._interval, 1.0
            except WorkloadManagerError as error:
                logger.warning("node %s: %s", self._node_id, error)
                pause = longest * random.uniform(0.5, 1)  # noqa: S311 - no secret
                longest = min(2 * longest, self._interval if self._check else _MAX_BACKOFF)
            stop.wait(pause)

    def run_once(self) -> Round:
        """Look after the workloads, poll, deploy and delete, and report the results.

        Only the server ends a workload: the agent deletes nothing by its own clock. If the poll or a report fails, it
        raises the error at the end; a later round reports the results, which are in the journal.
        """
        self._round, self._error = Round(), None
        try:
            workloads = self._client.workloads_list(node_id=self._node_id, cursor=self.cursor).workloads
            self._leaving = {each.workload_id for each in workloads if each.to_delete or self._takes_over(each)}
        finally:  # also while the server is away
            self._look_after_all()
        listed = {workload.workload_id for workload in workloads}
        for gwid in [gwid for gwid in self._journal.workloads if gwid not in listed]:
            self._report(gwid)
        for workload in sorted(workloads, key=_turn_of):
            self._handle(workload)
        self._journal.cursor = max([self.cursor, *(parse_gwid(gwid).reservation_id + 1 for gwid in listed)])
        self._journal.save()
        self._round.waiting = sum(entry.pending for entry in self._journal.workloads.values())
        if self._error is not None:
            raise self._error
        return self._round

    def close(self) -> None:
        """Release the journal for another agent."""
        self._journal.close()

    def _takes_over(self, workload: Workload) -> bool:
        """Return whether a workload has the id of an earlier one, as it can after a backup was restored."""
        entry, order = self._journal.workloads.get(workload.workload_id), (workload.user, workload.created)
        return entry is not None and (entry.workload["user"], entry.workload["created"]) != order

    def _handle(self, workload: Workload) -> None:
        gwid = workload.workload_id
        entry = self._journal.workloads.get(gwid)
        if entry is not None and self._takes_over(workload):
            if not self._try("replaced", self._replace, _workload_of(entry)):
                return
            logger.warning("workload %s belongs to another order now; the earlier one is replaced", gwid)
            del self._journal.workloads[gwid]
            self._restarts.pop(gwid, None)
            entry = None
        if not workload.to_delete:
            if entry is None:
                self._deploy(workload)
        elif entry is not None and entry.state == "deleted":  # the report was refused before
            entry.pending = True
        elif self._try("deleted", self._delete_one, workload):
            logger.info("workload %s is deleted", gwid)
            self._record(workload, "deleted")
            self._round.deleted.append(gwid)
        self._report(gwid)

    def _deploy(self, workload: Workload) -> None:
        """Deploy a workload, for the first time or again."""
        gwid, now = workload.workload_id, self._clock()
        entry, restart = self._journal.workloads.get(gwid), self._restarts[gwid]
        restart.result, restart.is_starting = None, False
        try:
            restart.result = self._result(workload, data=self._deploy_one(workload))
        except InProgress as progress:
            restart.is_starting = True
            self._tell(gwid, str(progress))
            if restart.restoring and str(progress) and now - self._started > _RESTORE_TIMEOUT:
                restart.restoring, failure = False, f"it is not back after a restart of its node: {progress}"
                self._record(workload, "failed", self._result(workload, failure=_one_line(failure)))
            return
        except Exception as error:  # noqa: BLE001 - errors of a callback concern only this workload
            if not restart.is_hopeless():
                logger.warning("workload %s could not be deployed: %s", gwid, in_words(error))
                self._record(workload, "failed", self._result(workload, failure=_text_of(error)))
            self._round.failed.append(gwid)
        else:
            if entry is None or (entry.state == "failed" and not restart.ended):
                self._runs(workload, restart)
            if entry is None:
                return
        restart.restoring = False
        restart.note(now)

    def _runs(self, workload: Workload, restart: RestartState) -> None:
        """Report that a workload runs, with the result of its last deployment."""
        logger.info("workload %s runs", workload.workload_id)
        self._record(workload, "runs", restart.result)
        restart.ended = False
        self._round.deployed.append(workload.workload_id)

    def _tell(self, gwid: str, text: str) -> None:
        """Tell the customer once what a workload waits for. An older server does not know this call."""
        self._round.in_progress.append(gwid)
        if text and self._restarts[gwid].told != text:
            self._restarts[gwid].told = text
            with suppress(WorkloadManagerError, AttributeError):
                self._client.workload_progress(gwid=gwid, message=text, node_id=self._node_id)

    def _look_after_all(self) -> None:
        """Start again what does not run."""
        for gwid, entry in list(self._journal.workloads.items()):
            restart = self._restarts[gwid]
            if self._check is None or entry.state == "deleted" or gwid in self._leaving:
                continue
            workload = restart.workload = restart.workload or _workload_of(entry)
            try:
                problem = self._check(workload)
            except InProgress:  # nobody knows yet
                self._round.in_progress.append(gwid)
                continue
            except Exception as error:  # noqa: BLE001 - as above
                problem = _text_of(error)
            self._look_after(workload, entry, restart, problem)

    def _look_after(self, workload: Workload, entry: Entry, restart: RestartState, problem: str) -> None:
        gwid, now = workload.workload_id, self._clock()
        if problem and entry.state == "runs" and not restart.restoring:
            logger.warning("workload %s does not run: %s", gwid, problem)
            self._record(workload, "failed", self._result(workload, failure=_one_line(problem)))
            restart.ended = True
        if not problem:
            restart.restoring = False
        if (not problem and self._report_news(workload, entry, restart)) or restart.is_waiting(now):
            return
        if problem or (entry.state == "failed" and restart.result is None):
            self._deploy(workload)
        elif entry.state == "failed":
            self._runs(workload, restart)
        else:
            restart.forgive(now)

    def _report_news(self, workload: Workload, entry: Entry, restart: RestartState) -> bool:
        """Report that a workload has new facts, or has recovered without a restart. Return whether it has."""
        data = self._describe(workload)
        if data is None or (entry.state == "failed" and (restart.is_starting or restart.result)):
            return False
        if entry.state == "failed":
            restart.result = self._result(workload, data=data)
            self._runs(workload, restart)
        elif embedded_text(data) != entry.data_json:
            self._record(workload, "runs", self._result(workload, data=data))
        else:
            return False
        return True

    def _result(self, workload: Workload, *, data: object = None, failure: str = "") -> dict[str, Any]:
        """Return the report of a deployment, signed in the form of 2020 (``docs/signatures.md``, "Results")."""
        state = int(ResultState.error if failure else ResultState.ok)
        data_json = embedded_text(self._describe(workload) if failure else data)
        result = {
            "category": str(workload.type),
            "workload_id": workload.workload_id,
            "data_json": data_json,
            "state": state,
            "message": failure,
            "epoch": int(self._clock()),
        }
        if self._key is not None:
            result["signature"] = signing.sign_result(self._key, state=state, message=failure, data_json=data_json)
        return result

    def _try(self, what: str, function: Callable[[Workload], object], workload: Workload) -> bool:
        """Return whether a function is done with a workload. Otherwise, it is called again in the next round."""
        try:
            function(workload)
        except InProgress as progress:
            self._tell(workload.workload_id, str(progress))
        except Exception as error:  # noqa: BLE001 - as above
            logger.warning(
                "workload %s could not be %s, and is tried again: %s", workload.workload_id, what, in_words(error)
            )
        else:
            return True
        return False

    def _record(
        self, workload: Workload, state: Literal["runs", "failed", "deleted"], result: dict[str, Any] | None = None
    ) -> None:
        """Save the new state of a workload before it is reported."""
        restart, data_json = self._restarts[workload.workload_id], result["data_json"] if result else ""
        restart.told, restart.workload = "", None
        entry = Entry(to_dict(workload), state, result=result, data_json=data_json)
        self._journal.workloads[workload.workload_id] = entry
        self._journal.save()

    def _report(self, gwid: str) -> None:
        """Report the state of a workload, unless that is done or the server was unavailable in this round."""
        entry = self._journal.workloads.get(gwid)
        if entry is None or not entry.pending or isinstance(self._error, Unavailable):
            return
        is_final = True
        try:
            if entry.state == "deleted":
                self._client.workload_deleted(workload_id=gwid, node_id=self._node_id)
            else:
                self._client.set_workload_result(global_workload_id=gwid, result=entry.result, node_id=self._node_id)
            self._round.reported += 1
        except _FINAL as error:
            logger.warning("the report on workload %s was refused: %s", gwid, error)
            is_final = isinstance(error, NotFound)  # otherwise the server can still ask for the deletion
        except WorkloadManagerError as error:
            self._error = error
            return
        entry.pending, entry.result = False, None
        if entry.state == "deleted" and is_final:
            del self._journal.workloads[gwid]
            self._restarts.pop(gwid, None)


def _workload_of(entry: Entry) -> Workload:
    """Return the workload of an entry of the journal, as the server sent it."""
    from ._calls import REGISTRY  # slow to load

    return cast("Workload", REGISTRY.get("tfgrid.workloads.reservation.workload.1").convert(entry.workload))


def _turn_of(workload: Workload) -> int:
    """Return when it is the turn of a workload in a round. What uses networks and disks is deleted before them."""
    return 0 if not workload.to_delete else 2 if str(workload.type) in ("network", "volume") else 1


def _one_line(text: str) -> str:
    return brief(" ".join(text.split()), _MAX_MESSAGE)


def _text_of(error: Exception) -> str:
    """Return the text of an error in one line, or its type if it has none."""
    try:
        text = _one_line(str(error))
    except Exception:  # noqa: BLE001 - the __str__ of a foreign error can fail
        text = ""
    return text or type(error).__name__
