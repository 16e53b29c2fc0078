"""The status of the backups of a reservation (``docs/backups.md``)."""

import msgspec

from ...common.words import time_left
from ...models.replies import StatusBackup, StatusWorkload
from ..lifecycle._backing_up import is_backup_overdue
from ..reservation._backups import BackupRecord, EarlierRepository, Snapshot
from ..reservation._state import ReservationState, with_fields
from ._phases import read_damage
from ._workloads import WorkloadStatus

_JUST_NOW = 120  # seconds


class BackupStatus(msgspec.Struct, frozen=True):
    """The state of an app's backups in API replies, such as its snapshots and failures (``models/_replies.toml``)."""

    workload_id: str = ""
    repository: str = ""
    every: int = 0
    last: int = 0
    overdue: bool = False
    failure: str = ""
    restored: int = 0
    preloading: bool = False
    snapshots: tuple[Snapshot, ...] = ()
    earlier: tuple[EarlierRepository, ...] = ()
    unrestored: bool = False
    damage: str = ""


def build_backup_status(case: ReservationState, now: int) -> BackupStatus:
    """Return the status of a reservation's backups. The snapshots stay listed when it has ended, or they are off."""
    record = case.terms.backups or BackupRecord()
    kept = BackupStatus(
        repository=record.repository,
        last=record.last,
        restored=record.restored,
        snapshots=record.snapshots,
        earlier=record.earlier,
    )
    options = case.backup_options
    if options is None or options.backup is None:
        return kept
    return with_fields(
        kept,
        workload_id=case.backup_id,
        repository=record.repository or options.backup.to,
        every=options.backup.every,
        overdue=is_backup_overdue(case, now),
        failure=record.failure,
        damage=read_damage(record.damage, record.failure),
        preloading=case.is_preloading,
        unrestored=options.restore is not None and options.restore.number > record.restored,
    )


def is_failed_backup(workload: WorkloadStatus | StatusWorkload, backup: BackupStatus | StatusBackup) -> bool:
    """Return whether a workload is a failed backup container that no service waits for. Its app has not failed."""
    return workload.status == "error" and workload.workload_id == backup.workload_id and not backup.unrestored


def describe_last_backup(backup: BackupStatus | StatusBackup, now: int) -> str:
    """Return one line such as ``Last backup: 12 minutes ago`` or ``No backups``. It does not quote the failure."""
    age = now - backup.last
    when = "just now" if age < _JUST_NOW else f"{time_left(age)} ago"
    if not backup.workload_id:
        return f"Last backup: {when} (backups are off)" if backup.last else "No backups"
    if backup.preloading:
        return "No backups until its move has ended"
    line = f"Last backup: {when}" if backup.last else "Last backup: none yet"
    remarks = []
    if backup.overdue:
        remarks.append("overdue")
    if backup.failure:
        remarks.append("the latest attempt failed")
    return f"{line} ({'; '.join(remarks)})" if remarks else line
