"""Records the starts and exits of a container in its folder, so that they outlive the agent and each revision.

`judge_end` decides whether a program runs again (``docs/compose.md``, "Services that end").
"""

import logging
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import msgspec
from msgspec.structs import replace

from ...client.agent._types import split_facts
from ...common.private_files import replace_private_file
from ...errors import in_words
from ...rules.reservation._runs import KILLED, MAX_EXITS, Exit, RunHistory
from ._podman import ContainerState
from ._process import BOOT_ID, spawn
from ._workload import LocalWorkload, VersionRecord

logger = logging.getLogger(__name__)

_FILE = "runs.json"
_KILL_INTERVAL = 60  # seconds between two records of kills, as each makes a report

Explain = Callable[[str], str]
"""Returns why a program has ended, with a further clause and its last logs."""


def load_runs(workload: LocalWorkload) -> RunHistory:
    """Return the record of a container. A missing or damaged one begins anew."""
    try:
        return msgspec.json.decode((workload.folder / _FILE).read_bytes(), type=RunHistory)
    except OSError, ValueError:
        return RunHistory()


def record_start(workload: LocalWorkload, state: ContainerState) -> None:
    """Record that a program was started, or was found running. Idempotent."""
    runs = load_runs(workload)
    if runs.started:
        return
    restarts = runs.restarts + 1 if runs.has_exited else runs.restarts
    _save(workload, RunHistory(state.started or int(time.time()), restarts, runs.exits, kills=runs.kills))


def record_stop(workload: LocalWorkload) -> None:
    """Record that a program ends as it should, so that its end does not count as an exit."""
    runs = load_runs(workload)
    if runs.started:
        _save(workload, replace(runs, started=0))


def record_exit(workload: LocalWorkload, state: ContainerState, *, on_trial: bool = False) -> None:
    """Record how a program has ended, unless its end is recorded."""
    runs = load_runs(workload)
    if not runs.started:
        return
    if state.exit_code == 0 and workload.options.is_job:
        record_stop(workload)
        return
    ended = Exit(state.finished or int(time.time()), revision=workload.revision, on_trial=on_trial)
    if state.exit_code in range(256) and not _has_rebooted(workload.at(state.since), ended) and not is_shutting_down():
        memory = workload.limits.memory
        ended = replace(ended, code=state.exit_code, out_of_memory=state.is_out_of_memory, memory=memory)
    _save(workload, replace(runs, started=0, exits=(*runs.exits, ended)[-MAX_EXITS:], has_exited=True))


def _has_rebooted(version: LocalWorkload, ended: Exit) -> bool:
    """Return whether the machine has booted since a program started. The clock decides only if no boot is recorded."""
    record = version.load_record()
    if record and record.boot_id:
        return record.boot_id != BOOT_ID.read_text(encoding="ascii")
    return ended.time <= time.time() - time.clock_gettime(time.CLOCK_BOOTTIME)


def record_kills(workload: LocalWorkload, total: int, now: int) -> None:
    """Record that a running container has lost processes for memory, if the ``total`` since its start has grown."""
    runs = load_runs(workload)
    if total <= runs.killed or (runs.kills and 0 <= now - runs.kills[-1].time < _KILL_INTERVAL):
        return
    memory = workload.limits.memory
    kill = Exit(now, KILLED, out_of_memory=True, memory=memory, revision=workload.revision, ran_on=True)
    _save(workload, replace(runs, kills=(*runs.kills, kill)[-MAX_EXITS:], killed=total))


def judge_end(
    workload: LocalWorkload, record: VersionRecord, state: ContainerState, explain: Explain, *, is_public: bool
) -> None:
    """Record whether a program is done, or has failed for good. Idempotent."""
    options = workload.options
    if record.has_ended or options.restart == "always" or state.exit_code is None:
        return
    # A shutdown stops all programs, and a server then exits with code 0, too.
    is_interrupted = record.ignores_end or record.boot_id != BOOT_ID.read_text(encoding="ascii") or is_shutting_down()
    if is_interrupted and not (options.restart == "no" and state.exit_code == 0):
        return
    if state.exit_code == 0 and (options.is_job or not is_public):
        record.is_done = True
    elif state.exit_code == 0:
        clause = ", so nothing answers at its public address; start it, or give it restart: always"
        record.failure, record.failure_facts = split_facts(explain(clause))
    elif options.restart == "no":
        record.failure, record.failure_facts = split_facts(explain(""))
    elif options.max_restarts:
        record.ignores_end = True
        record.failed_runs += 1
        if record.failed_runs > options.max_restarts:
            clause = f", and has failed {record.failed_runs} times, so it is not restarted"
            record.failure, record.failure_facts = split_facts(explain(clause))
    else:
        return
    workload.save_record(record)
    if record.is_done:
        record_stop(workload)


def ignore_end(version: LocalWorkload) -> None:
    """Record that the node itself ends a program, so that no later task takes its exit code for a result."""
    record = version.load_record()
    if record and not record.ignores_end:
        record.ignores_end = True
        try:
            version.save_record(record)
        except OSError as error:  # a full disk must not keep a container from stopping
            logger.warning("the stop of workload %s could not be recorded: %s", version.gwid, in_words(error))


def forget_end(workload: LocalWorkload) -> None:
    """Let a program that has ended run again, with all its restarts."""
    record = workload.load_record()
    if record and (record.has_ended or record.failed_runs):
        record.is_done = False
        record.failure, record.failure_facts = "", {}
        record.failed_runs = 0
        workload.save_record(record)


def _save(workload: LocalWorkload, runs: RunHistory) -> None:
    try:
        replace_private_file(workload.folder / _FILE, msgspec.json.encode(runs))
    except OSError as error:  # a full disk must not keep a container from starting or stopping
        logger.warning("the exits of workload %s could not be recorded: %s", workload.gwid, in_words(error))


def is_shutting_down() -> bool:
    """Return whether systemd is stopping the machine."""
    if not Path("/run/systemd/system").exists():
        return False
    with spawn(("systemctl", "is-system-running"), stderr=subprocess.DEVNULL) as process:
        return process.communicate()[0].strip() == b"stopping"
