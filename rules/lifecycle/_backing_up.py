"""Keeps what nodes report of backups, and says when one is overdue (``docs/backups.md``).

The first lines of the docstrings of conditions and effects are printed on the page ``docs/reference/states.md``.
"""

from ..reservation._backups import BackupRecord, BackupReport, EarlierRepository, Snapshot
from ..reservation._enums import NextAction, ResultState
from ..reservation._formats import format_gwid
from ..reservation._reports import read_backup_report, report_of
from ..reservation._state import ReservationState, Transition, with_fields
from ..status._phases import read_damage
from . import _events as events

_OVERDUE_PERIODS = 3
_LATE_PERIODS = 2  # fewer, so that the history has each report that ends a task
_MAX_EARLIER_REPOSITORIES = 8
_LONG_PAUSE = 2 / 3  # of the limit
_WATCHED_PAUSES = 16  # snapshots; with only the last one, the warning would come and go


def has_new_period(case: ReservationState, _event: object, _now: int) -> bool:
    """Backups begin, end, or get another period."""
    record = case.terms.backups
    return _find_period(case) != (record.period if record else 0)


def restart_periods(case: ReservationState, _event: object, now: int) -> Transition:
    """Count the periods without a backup from now."""
    record = case.terms.backups or BackupRecord()
    failure = record.failure if case.backup_options else ""
    restarted = with_fields(record, period=_find_period(case), counted_from=now, failure=failure)
    return Transition(case.with_terms(backups=restarted))


def _find_period(case: ReservationState) -> int:
    """Return the seconds between two backups of a deployed reservation; 0 if none are expected."""
    options = case.backup_options
    if options is None or options.backup is None or case.is_preloading:
        return 0
    for workload_id, _, node_id in case.placements:
        has_ended = case.is_suspended(node_id) or case.owner_of(node_id) in case.terms.stop_times
        if workload_id == options.workload_id and has_ended:
            return 0
    return options.backup.every


def compute_overdue_time(case: ReservationState) -> int:
    """Return from when the backup of a reservation is overdue, in Unix time; 0 if none is expected."""
    record = case.terms.backups
    if record is None or not record.period or case.state is not NextAction.deploy:
        return 0
    return record.counted_from + _OVERDUE_PERIODS * record.period


def is_backup_overdue(case: ReservationState, now: int) -> bool:
    """Return whether a reservation has had no good snapshot for three periods."""
    return 0 < compute_overdue_time(case) <= now


def is_repository_damaged(case: ReservationState) -> bool:
    """Return whether the node of a reservation has found that its repository has lost data."""
    record = case.terms.backups
    return record is not None and read_damage(record.damage, record.failure) != "no"


def describe_long_pause(case: ReservationState) -> str:
    """Return that a recent backup has paused writes for nearly as long as it may; empty if none has."""
    record = case.terms.backups
    if record is None or not record.period:
        return ""
    options = case.backup_options
    if options is None or options.backup is None:
        return ""
    limit = options.backup.max_pause
    pause = max((snapshot.pause for snapshot in record.snapshots[-_WATCHED_PAUSES:]), default=0)
    if pause < _LONG_PAUSE * limit:
        return ""
    return f"a recent backup has paused writes for {pause:.1f} s, and one that needs more than {limit:g} s fails"


def keep_report(case: ReservationState, event: events.ResultReported, now: int) -> ReservationState:
    """Return a case with the `BackupReport` of a result, if that is about its own backups."""
    options = case.backup_options
    if options is None or options.backup is None or options.workload_id != event.workload_id:
        return case
    report = read_backup_report(event.result)
    record = case.terms.backups or BackupRecord()
    signed_urls = (options.backup.to, record.repository or options.backup.to)
    if report is None or report.reservation_id != case.reservation.id or report.repository not in signed_urls:
        return case
    record = with_fields(record, failure=report.failure, damage=read_damage(report.damage, report.failure))
    if record.restored < report.restored <= case.revision:
        record = with_fields(record, restored=report.restored)
    clock = event.epoch or now
    snapshots = _list_snapshots(report, record, case.revision, clock)
    if snapshots:  # a node that cannot reach the repository may list none
        record = with_fields(record, earlier=_list_earlier(record, report.repository))
        last = snapshots[-1].time
        counted_from = max(record.counted_from, now - (clock - last))
        record = with_fields(
            record, repository=report.repository, snapshots=snapshots, last=last, counted_from=counted_from
        )
    return case.with_terms(backups=with_fields(record, repository=record.repository or report.repository))


def _list_earlier(record: BackupRecord, url: str) -> tuple[EarlierRepository, ...]:
    """Return the repositories with snapshots that an app has had before the one with some URL."""
    known = (*record.earlier, EarlierRepository(record.repository, record.snapshots))
    others = [entry for entry in known if entry.snapshots and entry.repository != url]
    return tuple(others[-_MAX_EARLIER_REPOSITORIES:])


def _list_snapshots(report: BackupReport, record: BackupRecord, revision: int, clock: int) -> tuple[Snapshot, ...]:
    """Return the snapshots of a report, the oldest first. None is younger than its first report."""
    known = {snapshot.id: snapshot.time for snapshot in record.snapshots}
    snapshots = [
        with_fields(snapshot, time=known.get(snapshot.id, min(snapshot.time, clock)))
        for snapshot in report.snapshots
        if snapshot.revision <= revision
    ]
    return tuple(sorted(snapshots, key=lambda snapshot: snapshot.time))


def is_routine_report(
    before: ReservationState, after: ReservationState, event: events.ReservationEvent, now: int
) -> bool:
    """Return whether an event only says that backups go on as before. The history leaves those out."""
    old = before.terms.backups
    new = after.terms.backups
    if old is None or new is None or not isinstance(event, events.ResultReported):
        return False
    was_late = old.period > 0 and old.counted_from + _LATE_PERIODS * old.period <= now
    if was_late and new.counted_from != old.counted_from:
        return False
    if (bool(old.last), bool(old.failure), old.restored) != (bool(new.last), bool(new.failure), new.restored):
        return False
    if bool(describe_long_pause(before)) != bool(describe_long_pause(after)):
        return False
    if is_repository_damaged(before) != is_repository_damaged(after):
        return False
    return _is_container_unchanged(before, event)


def _is_container_unchanged(case: ReservationState, event: events.ResultReported) -> bool:
    """Return whether a result is about the backup container, and says of it what the one before did."""
    options = case.backup_options
    if options is None or options.workload_id != event.workload_id:
        return False
    earlier = case.results().get((format_gwid(case.reservation.id, event.workload_id), event.node_id))
    if earlier is None or case.stamp_of(event.node_id, event.workload_id).is_pending:
        return False
    latest = with_fields(earlier, data_json=event.result.data_json)
    return earlier.state == event.result.state == ResultState.ok and report_of(earlier) == report_of(latest)
