"""The health checks, which ``workloadmanager doctor`` shares, and the data of ``INFO``."""

import os
import shutil
import time
from collections.abc import Iterable, Iterator, Mapping
from math import inf
from pathlib import Path

from ..bcdb import StoreMetrics, is_folder
from ..bcdb._refusals import read_refusals
from ..common.words import count, format_bytes, moment
from ..engine import clock_warning
from ..engine.calls.recovery_calls import describe_recovery
from ..errors import WorkloadManagerError
from ..rules import NextAction
from ._health_report import Check, CheckState, Health
from ._runtime import Runtime

_NEARLY_FULL = 0.8  # the share of a limit from which a check warns
_ALMOST_FULL = 0.95  # the share from which the store's size is ``wrong``
_MIN_FREE_BYTES = 16 * 1024**2  # with fewer free bytes, a disk counts as full
_RETRIED_WITHIN = 3 * 3600  # seconds; after an older refusal, no notification waits any more
_OVERDUE = 180  # seconds after which the sweep must have applied a deadline, even on a busy machine
_BEHIND = 5  # seconds that the clock can be behind the last registration before the check warns
_FAR_BEHIND = 3600  # the same before the check is ``wrong``
_RENEWAL = 14 * 86400  # seconds before a certificate expires at which the check warns; renewals come earlier
_MAX_BACKUP_AGE = 26 * 3600  # the age from which a backup is too old: a day, and two hours to make the next one
_MAX_TIME = 253_402_300_799  # the end of the year 9999; a damaged store can have later times, which cannot be formatted
_WRITER_TIMEOUT = 2.0  # seconds after which a writer that is busy with the same changes counts as hung
_RECENTLY = 60.0  # for how many seconds the health reports a change that the disk refused


def health_of(runtime: Runtime) -> Health:
    """Run all checks. This may block on the store."""
    found = (*_check_threads(runtime), *_check_storage(runtime), *_check_connections(runtime))
    failed = {check.name for check in found if check.state is CheckState.wrong}
    fatal = {"threads"} if runtime.has_database else {"threads", "writer"}  # no restart brings a database back
    return Health(not failed & fatal, not failed, found)


def _check_threads(runtime: Runtime) -> Iterator[Check]:
    figures = runtime.server()
    if not runtime.supervisor.is_alive:
        yield Check(
            "threads", CheckState.wrong, "the supervisor does not run: it was stopped, or crashed", "restart it"
        )
    elif figures is not None and not figures.runs:
        yield Check("threads", CheckState.wrong, "the server does not run: no client is served", "restart it")
    else:
        yield Check("threads", CheckState.ok, "the threads run")
    if down := ", ".join(sorted(name.lstrip("_") for name in runtime.supervisor.down)):
        sentence = f"crashed, and waiting for a restart: {down}"
        yield Check("actors", CheckState.wrong, sentence, "look for the cause in the log")
    elif full := ", ".join(
        sorted(name for name, waiting, limit in runtime.inboxes() if waiting >= _NEARLY_FULL * limit)
    ):
        advice = "the disk is slower than the callers: make fewer calls"
        yield Check("actors", CheckState.warning, f"the inbox is nearly full: {full}", advice)
    else:
        yield Check("actors", CheckState.ok, f"all {len(runtime.supervisor.started)} actors run")


def _check_storage(runtime: Runtime) -> Iterator[Check]:
    """Check the store, and the figures that it reports."""
    now = runtime.context.clock()
    try:
        vitals = runtime.context.store.vitals(runtime.context.deadline_time())
        gap = clock_warning(runtime.context)
        recovery = describe_recovery(runtime.context)
        with runtime.context.store.read() as reader:
            refusals = read_refusals(reader)
    except WorkloadManagerError as error:
        advice = "look at the log, and run workloadmanager doctor"
        if runtime.has_database:
            advice = "check that the database runs and can be reached from here; then waiting changes are stored"
        yield Check("store", CheckState.wrong, error.message, advice)
    else:
        yield _check_store(vitals, has_database=runtime.has_database)
        since = vitals.writer.busy_since
        busy = time.monotonic() - since if since else 0.0
        if busy > _WRITER_TIMEOUT:
            sentence = f"the writer has been busy with the same changes for {busy:.0f} s"
            advice = "check the disk, and which process has the lock of the store"
            yield Check("writer", CheckState.wrong, sentence, advice)
        else:
            yield Check("writer", CheckState.ok, "the writer answers")
        share = vitals.waiting / vitals.most_waiting
        sentence = f"{vitals.waiting:,} of at most {vitals.most_waiting:,} changes wait to be stored"
        yield usage_check("changes", sentence, share, "make fewer calls, and check how busy the disk is")
        if vitals.room.most:
            yield space_check(vitals.room.in_use, vitals.room.most)
        else:
            yield Check("room", CheckState.ok, "the store has no file that could become full")
        yield deadline_check("sweep", vitals.overdue, vitals.oldest_deadline, now)
        if is_folder(runtime.location):
            yield backup_check(vitals.last_backup, vitals.first_epoch, now, failed=vitals.backup_failed)
        yield from notification_checks(refusals, now)
        if recovery:
            yield Check("recovery", CheckState.warning, recovery, "workloadmanager recovery show")
        if gap:
            yield Check(
                "clock", CheckState.warning, gap, "set the clock right; if it is: workloadmanager clock confirm"
            )
        else:
            yield clock_check(vitals.last_epoch, now)
    if is_folder(runtime.location):
        yield _check_space(Path(runtime.location))


def _check_store(vitals: StoreMetrics, *, has_database: bool) -> Check:
    refused_at = 0.0 if has_database else vitals.writer.refused_at  # a database that answers accepts changes again
    if refused_at and time.monotonic() - refused_at < _RECENTLY:
        advice = "free some space, or repair the disk; the log has the error, and acknowledged changes are stored"
        return Check("store", CheckState.wrong, "the disk refused a change within the last minute", advice)
    if not vitals.writes:
        return Check("store", CheckState.wrong, "the store accepts no changes: it was closed", "restart it")
    return Check("store", CheckState.ok, f"the store is open and has layout {vitals.layout}")


def _check_space(folder: Path) -> Check:
    """Check the disk of the store."""
    try:
        free = shutil.disk_usage(folder).free
    except OSError:
        advice = "stop it, and find out where the folder is"
        return Check("space", CheckState.wrong, "the folder of the store is gone", advice)
    if not os.access(folder, os.W_OK) or not os.access(folder / "data.mdb", os.R_OK | os.W_OK):
        return Check(
            "space", CheckState.wrong, "the files of the store are not writable", "make the files writable again"
        )
    return disk_check(free)


def proxy_check(address: str) -> Check:
    """Return the warning of a proxy that the operator has not named."""
    sentence = f"{address} forwards requests, but is not in the setting proxies, so its clients share their limits"
    return Check("proxy", CheckState.warning, sentence, f'if it is your proxy, add "{address}" to proxies in [web]')


def _check_connections(runtime: Runtime) -> Iterator[Check]:
    figures = runtime.server()
    if figures is not None:
        sentence = f"{figures.connections:,} of at most {figures.max_connections:,} connections are open"
        share = figures.connections / figures.max_connections
        yield usage_check("connections", sentence, share, "find out who connects, or raise maximum_connections")
        if figures.unnamed_proxy:
            yield proxy_check(figures.unnamed_proxy)
        if figures.certificate_problem:
            sentence = f"the renewed TLS certificate is not used: {figures.certificate_problem}"
            yield Check("certificate", CheckState.warning, sentence, "fix its files; no restart is needed")
        elif figures.certificate_until:
            yield certificate_check(figures.certificate_until, runtime.context.clock())


def info_of(runtime: Runtime) -> dict[str, Mapping[str, object]]:
    """Return the sections of ``INFO``. It runs in the server's event loop, so figures that could block are left out."""
    sections: dict[str, Mapping[str, object]] = {}
    if (server := runtime.server()) is not None:
        sections["clients"] = {"connected_clients": server.connections, "maxclients": server.max_connections}
        sections["stats"] = {
            "total_connections_received": server.accepted,
            "rejected_connections": server.refused,
            "unsent_bytes": server.unsent,
        }
    sections["memory"] = {"used_memory_rss": resident_bytes()}
    if not runtime.has_database:
        sections |= _store_sections(runtime)
    lines = sections["commandstats"] = {}
    for name, meter in runtime.context.meters.all().items():
        calls = sum(meter.handled.counts[:])
        failed = sum(meter.refused.values())
        spent = int(meter.handled.total * 1e6)
        if calls or failed:
            each = spent / calls if calls else 0.0
            lines[f"cmdstat_{name}"] = f"calls={calls},usec={spent},usec_per_call={each:.2f},failed_calls={failed}"
    return sections


def resident_bytes() -> int:
    """Return the resident memory of the process; 0 if it is unknown."""
    try:
        return int(Path("/proc/self/statm").read_text(encoding="ascii").split()[1]) * os.sysconf("SC_PAGE_SIZE")
    except OSError, ValueError, IndexError:
        return 0


def _store_sections(runtime: Runtime) -> dict[str, Mapping[str, object]]:
    """Return the sections of the store; none if it is closed."""
    try:
        vitals = runtime.context.store.vitals()
    except WorkloadManagerError:
        return {}
    file = vitals.room
    commits = vitals.writer.batches
    return {
        "reservations": {state.name: vitals.reservations.get(int(state), 0) for state in NextAction},
        "store": {
            "layout": vitals.layout,
            "size_bytes": file.size,
            "in_use_bytes": file.in_use,
            "map_bytes": file.most,
            "pending": vitals.pending,
            "changes_waiting": vitals.waiting,
            "commits": sum(commits.counts[:]),
            "changes": int(commits.total),
            "commit_failures": vitals.writer.failed,
        },
    }


def usage_check(name: str, sentence: str, share: float, advice: str, *, wrong_from: float = inf) -> Check:
    """Check a limited resource, given the fraction of it that is in use."""
    if share < _NEARLY_FULL:
        return Check(name, CheckState.ok, sentence)
    state = CheckState.wrong if share >= wrong_from else CheckState.warning
    return Check(name, state, f"{sentence}, {share:.0%}", advice)


def space_check(in_use: int, limit: int) -> Check:
    """Check how much of the store's maximum size is in use."""
    sentence = f"the store uses {format_bytes(in_use)} of at most {format_bytes(limit)}"
    advice = "restart it with a larger map_size, before the store refuses changes"
    return usage_check("room", sentence, in_use / limit, advice, wrong_from=_ALMOST_FULL)


def disk_check(free: int) -> Check:
    """Check how many bytes are free on the disk of a store."""
    if free < _MIN_FREE_BYTES:
        advice = "free some space; stored data is safe, and no restart is needed"
        return Check("space", CheckState.wrong, f"the disk is full: {format_bytes(free)} are free", advice)
    return Check("space", CheckState.ok, f"{format_bytes(free)} are free on the disk")


def notification_checks(refusals: Iterable[tuple[str, int]], now: int) -> Iterator[Check]:
    """Warn of each service that has refused its latest notification, given its name and the time of that."""
    for service, refused_at in refusals:
        if now - refused_at <= _RETRIED_WITHIN:
            sentence = f"notifications wait: the service {service} did not take the latest, at {moment(refused_at)}"
            advice = f"the server's log has the reason; to test it, run serve with --check-config --notify {service}"
            yield Check("notifications", CheckState.warning, sentence, advice)


def deadline_check(name: str, overdue: int, oldest: int, now: int) -> Check:
    """Check that deadlines are applied, given how many are overdue and the time of the oldest."""
    if not overdue or now - oldest <= _OVERDUE:
        return Check(name, CheckState.ok, "deadlines are applied in time")
    first = f"the first {_duration(now - oldest)} ago, at {_timestamp(oldest)}"
    sentence = f"deadlines are not applied: {overdue:,} passed, {first}"
    return Check(
        name, CheckState.wrong, sentence, "look for `deadlines could not be applied` in the log, and restart it"
    )


def clock_check(last_epoch: int, now: int, *, wrong_from: int = _FAR_BEHIND) -> Check:
    """Check that the clock is not behind the last registration."""
    behind = last_epoch - now
    if behind <= _BEHIND:
        return Check("clock", CheckState.ok, "the clock is not behind the last registration")
    last = f"the last registration, which was at {_timestamp(last_epoch)}"
    sentence = f"the clock is {_duration(behind)} behind {last}: it was set back, or is wrong"
    advice = "correct the clock; until then deadlines pass late, and registrations get the time of the last one"
    return Check("clock", CheckState.wrong if behind > wrong_from else CheckState.warning, sentence, advice)


def certificate_check(until: int, now: int) -> Check:
    """Check how long the TLS certificate of a server is valid."""
    days = (until - now) // 86400
    if until - now > _RENEWAL:
        return Check("certificate", CheckState.ok, f"the TLS certificate is valid until {_timestamp(until)}")
    when = f"expires in {count(days, 'day')}" if until > now else "has expired"
    sentence = f"the TLS certificate {when}: it is valid until {_timestamp(until)}"
    return Check(
        "certificate", CheckState.warning, sentence, "renew it; if setup installed the server, run setup again"
    )


def backup_check(last: int, first_epoch: int, now: int, *, failed: int = 0) -> Check:
    """Check the time of the last backup of a store on disk, or else of its first reservation; each can be 0.

    ``failed`` is the time of a later backup that could not be made.
    """
    hours = (now - last) // 3600
    sentence = f"the last backup of the server's store is {count(hours, 'hour')} old"
    if not last:
        sentence = "no backup of the server's store was made"
    if failed:
        advice = "run workloadmanager bcdb backup, which says why"
        return Check("backup", CheckState.warning, f"a backup failed at {_timestamp(failed)}; {sentence}", advice)
    if now - (last or first_epoch or now) <= _MAX_BACKUP_AGE:
        return Check("backup", CheckState.ok, sentence)
    return Check("backup", CheckState.warning, sentence, "make one: workloadmanager bcdb backup FOLDER")


def _duration(seconds: int) -> str:
    return f"{seconds:,} s" if seconds < 2 * 3600 else f"{seconds // 3600:,} hours"


def _timestamp(epoch: int) -> str:
    return moment(min(epoch, _MAX_TIME))
