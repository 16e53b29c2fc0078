"""Words the uptime and the exits of a service, for the command line, the dashboard and notifications."""

import signal
from typing import NamedTuple

from ...common.words import size
from ...models.documents import Result
from ...models.replies import StatusWorkload
from ...rules.reservation._runs import KILLED, Exit, read_runs
from ...rules.status._workloads import WorkloadStatus

_SIGNALLED = 128  # added to the number of the signal that ended a program
_SIGNALS = {_SIGNALLED + each: each.name for each in (signal.SIGILL, signal.SIGFPE, signal.SIGSEGV, signal.SIGTERM)}
_NO_COMMAND = {126: "a command could not be run", 127: "a command was not found"}
_CAUSES = {
    0: "its program finished",
    134: "its program aborted",
    **_NO_COMMAND,
    **{code: f"ended by {name}" for code, name in _SIGNALS.items()},
}


class ExplainedExit(NamedTuple):
    """The time and the exit code of a service's program, with the cause in words for the customer."""

    time: int
    code: int | None
    cause: str

    @property
    def text(self) -> str:
        """Its cause and its code, as ``out of memory at 64 MiB (code 137)``."""
        return self.cause if self.code is None else f"{self.cause} (code {self.code})"


class Uptime(NamedTuple):
    """A summary of how steadily a service runs: its start time, restart count and recent exits."""

    started: int | None = None  # None unless it is known to run
    restarts: int | None = None  # None if its node does not say, or the reader may not know
    exits: tuple[ExplainedExit, ...] = ()  # newest first
    advice: str = ""  # about the newest exit or kill, unless the service was changed since
    kills: tuple[ExplainedExit, ...] = ()  # of single processes, for memory; newest first


def explain_uptime(status: WorkloadStatus | StatusWorkload, result: Result | None) -> Uptime:
    """Return the uptime and the exits of a service, from its last result."""
    runs = read_runs(result)
    if runs is None:
        return Uptime()
    is_up = runs.started and (status.status == "ok" or status.phase == "recovering")
    is_up = is_up and not (status.offline or status.stopped)
    advice = ""
    ends = runs.list_ends()
    if ends and not status.done and (status.reverted or ends[-1].revision == status.revision):
        advice = advise_on_exit(ends[-1])
    exits = tuple(map(explain_exit, reversed(runs.exits)))
    kills = tuple(map(explain_exit, reversed(runs.kills)))
    return Uptime(runs.started if is_up else None, runs.restarts, exits, advice, kills)


def explain_exit(ended: Exit) -> ExplainedExit:
    """Return an exit with its cause."""
    out_of_memory = f"out of memory at {size(ended.memory, 'MiB')}" if ended.memory else "out of memory"
    if ended.ran_on:
        return ExplainedExit(ended.time, None, f"one of its processes was killed, {out_of_memory}")
    if ended.code is None:
        cause = "interrupted, as by a reboot of its node"
    elif ended.out_of_memory:
        cause = out_of_memory
    elif ended.code == KILLED:  # not every podman knows the reason
        cause = f"killed, probably {out_of_memory}"
    else:
        cause = _CAUSES.get(ended.code, "its program failed")
    if ended.on_trial:
        cause += f", on trial as revision {ended.revision}"
    return ExplainedExit(ended.time, ended.code, cause)


def advise_on_exit(ended: Exit) -> str:
    """Return what the customer can do about an exit."""
    if ended.code is None:
        return "If that happens often, ask the farmer."
    if ended.out_of_memory or ended.code == KILLED:
        if not ended.memory:
            return "The apps on its node need more memory than that has. Stop one, or give one a mem_limit."
        return f"Give it more memory, as with mem_limit: {2 * ended.memory}m in a Compose file."
    if ended.code == 0:
        return "Keep its program in the foreground. If it is a job, give it restart: no."
    if ended.code in _NO_COMMAND:
        return "Check its entrypoint and command."
    return "Read its log from before that time."
