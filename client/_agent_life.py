"""The life of one workload at a node agent: its first start, further attempts, changes and the way back."""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any

from ..errors import in_words
from ..rules import embedded_text
from ..schema import to_dict
from ._agent_parts import Functions, InProgress, Workload, one_line, revision_of, text_of, workload_from
from ._agent_reports import Reports, data_json_of, logger
from ._journal import Entry

_RESTORE_TIMEOUT = 120.0  # seconds for which a workload that ran before counts as running while it starts again
_FIRST, _LAST = 10.0, 300.0
"""The seconds for which a workload has to run again before it counts as running. Each failure doubles them."""
_STABLE = 3600.0  # seconds after which earlier failures no longer count

Gate = Callable[[Workload, bool], None]
"""Raises while a new version has to wait for other workloads, or cannot start. The flag: an earlier version runs."""


class Phase(Enum):
    """Where a workload is. The steps of a change are in its `Entry`, as they outlast the agent."""

    NEW = auto()  # the first attempt of its version has no outcome yet
    RESTORING = auto()  # it ran before a restart of the agent or a change, so it is no failure that it does not run
    RUNNING = auto()
    DOWN = auto()  # it failed, and waits for the next attempt
    STARTING = auto()  # it failed, and an attempt is in progress
    RECOVERING = auto()  # it had ended and runs again, but not yet for a whole pause


@dataclass(slots=True)
class Attempts:
    """The pauses between the attempts to start a workload."""

    has_ended: bool = False  # whether they follow an end of the workload, and not a failed start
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


class Life:
    """One workload. `take`, `refuse` and `answer` hear what the server wants; `advance` does the work."""

    phase: Phase

    def __init__(self, entry: Entry, functions: Functions, reports: Reports, gate: Gate) -> None:
        self.entry, self.gwid = entry, entry.workload["workload_id"]
        self._functions, self._reports, self._gate = functions, reports, gate
        self._objects: dict[str, tuple[dict[str, Any], Workload]] = {}
        self._data: object = None  # what the last attempt returned
        entry.has_run = entry.has_run or entry.state == "runs"
        if self.gwid not in reports.journal.workloads or (entry.step and not entry.has_run):
            self._begin(Phase.NEW)
        else:
            self._begin(Phase.RESTORING if entry.state == "runs" or entry.step == "returns" else Phase.DOWN)

    @property
    def workload(self) -> Workload:
        """The last good version, or else the latest one."""
        return self._object("workload", self.entry.workload)

    @property
    def latest(self) -> dict[str, Any]:
        """The version that it has or is changing to, as plain data."""
        return self.entry.wanted or self.entry.workload

    @property
    def is_settled(self) -> bool:
        """Whether the outcome of its latest version is known."""
        return not self.entry.step and self.phase not in (Phase.NEW, Phase.RESTORING)

    def take(self, workload: Workload) -> None:
        """Make a verified version the wanted one. The caller saves the journal."""
        entry, since = self.entry, revision_of(workload.content)
        entry.newest = entry.asked = since
        if entry.step == "changes":  # the machine can have the version that this one overtakes
            self._begin(Phase.RESTORING)
        entry.step, entry.reverted, entry.is_verified = "waits", "", True
        if entry.has_run:
            entry.wanted = to_dict(workload)
        else:
            entry.workload = to_dict(workload)
            self._begin(Phase.NEW)

    def refuse(self, since: int, reason: str) -> None:
        """Say that a version is not taken. What runs goes on."""
        entry = self.entry
        if self.phase is Phase.NEW or not entry.is_verified:
            if (entry.asked, entry.failure) != (since, reason):
                logger.warning("workload %s is refused: %s", self.gwid, reason)
                entry.asked, entry.is_verified, self.phase = since, False, Phase.DOWN
                self._reports.record(entry, "failed", failure=reason)
                self._reports.round.failed.append(self.gwid)
        elif not entry.step and (entry.asked, entry.reverted) != (since, reason):
            logger.warning("workload %s keeps its version: %s", self.gwid, reason)
            self._reports.round.reverted.append(self.gwid)
            self.answer(since, reason)

    def answer(self, since: int, reason: str = "") -> None:
        """Report again, on the version that the server has. The reason says why another one runs."""
        self.entry.asked, self.entry.reverted = since, reason
        self._reports.repeat(self.entry)

    def follow(self, hosts: object) -> None:
        """Take over the present names of the containers in its networks. The caller saves the journal."""
        entry = self.entry
        if hosts is None or self.latest["content"].get("hosts") == hosts == entry.workload["content"].get("hosts"):
            return
        workload, wanted = (
            each and {**each, "content": {**each["content"], "hosts": hosts}} for each in (entry.workload, entry.wanted)
        )
        try:
            self._functions.refresh(workload_from(workload or {}))
        except Exception as error:  # noqa: BLE001 - errors of a callback concern only this workload
            logger.warning("workload %s could not get the new names: %s", self.gwid, in_words(error))
        else:
            entry.workload, entry.wanted = workload or {}, wanted

    def advance(self) -> None:
        """Do what is due: start it, change it, or see that it runs."""
        entry = self.entry
        if entry.state == "deleted" or not entry.is_verified:
            return
        if entry.wanted and self._change(self._object("wanted", entry.wanted)):
            return
        if self.phase is Phase.NEW or entry.step == "returns":
            self._deploy()
        elif self._functions.check is not None:
            try:
                problem = self._functions.check(self.workload)
            except InProgress:  # nobody knows yet
                self._reports.tell(self.gwid, "")
                return
            except Exception as error:  # noqa: BLE001 - as above
                problem = text_of(error)
            self._look_after(one_line(problem))
        elif self.phase is Phase.RESTORING:
            self.phase = Phase.RUNNING

    def _begin(self, phase: Phase) -> None:
        self.phase, self._attempts, self._begun = phase, Attempts(), self._reports.clock()

    def _object(self, name: str, data: dict[str, Any]) -> Workload:
        if name not in self._objects or self._objects[name][0] is not data:
            self._objects[name] = data, workload_from(data)
        return self._objects[name][1]

    def _change(self, wanted: Workload) -> bool:
        """Go on with a change. Return False if the earlier version needs care: while it waits, or after it failed."""
        entry, change = self.entry, self._functions.change
        try:
            if entry.step == "waits":
                self._gate(wanted, True)  # noqa: FBT003 - see `Gate`
        except InProgress as progress:
            self._reports.tell(self.gwid, str(progress))
            return False
        except RuntimeError as error:
            return self._give_up(error)
        entry.step = "changes"
        self._reports.journal.save()
        try:
            data = _checked(change(self.workload, wanted) if change else self._functions.deploy(wanted))
        except InProgress as progress:
            self._reports.tell(self.gwid, str(progress))
            return True
        except Exception as error:  # noqa: BLE001 - as above
            return self._give_up(error)
        logger.info("workload %s runs revision %s", self.gwid, revision_of(wanted.content, "number"))
        entry.workload, entry.wanted = self.latest, None
        self._begin(Phase.RUNNING)
        self._reports.record(entry, "runs", data)
        self._reports.round.changed.append(self.gwid)
        return True

    def _give_up(self, error: Exception) -> bool:
        """End a change that failed. A container goes back; disks and networks cannot, and are tried again."""
        entry = self.entry
        logger.warning("workload %s could not be changed: %s", self.gwid, in_words(error))
        if str(self.workload.type) != "container":
            entry.workload, entry.wanted = self.latest, None
            self._begin(Phase.DOWN)
            self._attempts.note(self._reports.clock())
            self._fail(text_of(error))
            self._reports.round.failed.append(self.gwid)
            return True
        entry.wanted, entry.step, entry.reverted = None, "returns", text_of(error)
        self._begin(Phase.RESTORING)
        self._reports.journal.save()
        self._reports.round.reverted.append(self.gwid)
        return False

    def _deploy(self) -> None:
        """Make an attempt to deploy it, or go on with one."""
        workload, now, is_first = self.workload, self._reports.clock(), self.phase is Phase.NEW
        try:
            if not self.entry.has_run and self.entry.asked:
                self._gate(workload, False)  # noqa: FBT003 - see `Gate`
            self._data = _checked(self._functions.deploy(workload))
        except InProgress as progress:
            self._is_starting(str(progress))
            return
        except Exception as error:  # noqa: BLE001 - as above
            if not self._attempts.is_hopeless():
                logger.warning("workload %s could not be deployed: %s", self.gwid, in_words(error))
                self._fail(text_of(error))
            self.phase = Phase.DOWN
            self._reports.round.failed.append(self.gwid)
        else:
            if self.phase is Phase.RESTORING and self.entry.step != "returns" and self.entry.state == "runs":
                self.phase = Phase.RUNNING
            elif self._attempts.has_ended:
                self.phase = Phase.RECOVERING
            else:
                self._runs(self._data)
            if is_first:
                return
        self._attempts.note(now)

    def _is_starting(self, progress: str) -> None:
        self._reports.tell(self.gwid, progress)
        if self.phase is Phase.RESTORING and progress and self._reports.clock() - self._begun > _RESTORE_TIMEOUT:
            after = "its change" if self.entry.step else "a restart of its node"
            self._fail(one_line(f"it is not back after {after}: {progress}"))
        if self.phase in (Phase.DOWN, Phase.RECOVERING):
            self.phase = Phase.STARTING

    def _look_after(self, problem: str) -> None:
        """Report news of a workload, and start it again if that is due."""
        now = self._reports.clock()
        if problem and self.phase is Phase.RUNNING:
            logger.warning("workload %s does not run: %s", self.gwid, problem)
            self._fail(problem)
            self._attempts.has_ended = True
        elif problem and self.phase is Phase.DOWN and str(self.workload.type) == "network":
            self._report_other_failure(problem)
        if not problem and self.phase is Phase.RESTORING:
            self.phase = Phase.RUNNING if self.entry.state == "runs" else Phase.DOWN
        if (not problem and self._report_news()) or self._attempts.is_waiting(now):
            return
        if problem or self.phase in (Phase.DOWN, Phase.STARTING):
            self._deploy()
        elif self.phase is Phase.RECOVERING:
            self._runs(self._data)
        else:
            self._attempts.forgive(now)

    def _report_news(self) -> bool:
        """Report that it has new facts, or has recovered without a restart. Return whether it has."""
        data = self._functions.describe(self.workload)
        if data is not None and self.phase is Phase.DOWN:
            self._runs(data)
        elif (
            data is not None and self.phase is Phase.RUNNING and data_json_of(self.entry, data) != self.entry.data_json
        ):
            self._reports.record(self.entry, "runs", data)
        else:
            return False
        return True

    def _report_other_failure(self, problem: str) -> None:
        """Keep the error of a network true: its names at a gateway fail and recover one by one."""
        entry, data = self.entry, self._functions.describe(self.workload)
        if data is not None and (problem, data_json_of(entry, data)) != (entry.failure, entry.data_json):
            self._fail(problem)

    def _runs(self, data: object) -> None:
        logger.info("workload %s runs", self.gwid)
        self.phase, self._attempts.has_ended = Phase.RUNNING, False
        self._reports.round.deployed.append(self.gwid)
        self._reports.record(self.entry, "runs", data)

    def _fail(self, reason: str) -> None:
        self.phase = Phase.DOWN
        self._reports.record(self.entry, "failed", self._functions.describe(self.workload), reason)


def _checked(data: object) -> object:
    """Return the data of a result; raise if JSON cannot hold it."""
    embedded_text(data)
    return data
