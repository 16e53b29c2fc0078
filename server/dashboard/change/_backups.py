"""What the review of a revision says about backups and restores."""

from collections.abc import Iterator

from .... import rules
from ....common.words import count_seconds, date
from ....rules import PendingRevision, ReservationState, RestoreRequest, WorkloadOptions


def describe_replacement(case: ReservationState, proposal: PendingRevision) -> str:
    """Return which snapshot replaces the data of an app; empty if a revision restores none."""
    restore = _find_restore(case, proposal)
    if restore is None:
        return ""
    listed = case.terms.backups.snapshots if case.terms.backups else ()
    for snapshot in listed:
        if snapshot.id == restore.snapshot:
            return f"Its volumes go back to the backup of {date(snapshot.time)}, and lose all that was written since."
    return "Its volumes lose all that is on them, and get the content of a backup that is not in the list of this app."


def describe_effects(case: ReservationState, proposal: PendingRevision) -> Iterator[str]:
    """Yield what happens to the backups and the data of an app, once everybody has signed a revision."""
    before = case.backup_options
    after = _find_backup_options(proposal)
    if restore := _find_restore(case, proposal):
        if restore.discard_present:
            yield "No backup of the present data is taken first, so it is lost for good."
        elif before and not case.is_preloading:
            yield "Its node first takes one more backup, of the present data."
        yield "Its services are stopped while the data is restored. That takes longer the more data there is."
    if before and not after:
        yield "No more backups are taken. Those that exist stay where they are."
    elif after and after.backup and (before is None or before.backup != after.backup):
        pause = count_seconds(after.backup.max_pause)
        yield f"A copy of its volumes leaves its node with each backup. Meanwhile, writes wait for up to {pause}."
        yield f"Backups are kept for {after.backup.keep_days} days."


def _find_backup_options(proposal: PendingRevision) -> WorkloadOptions | None:
    return next((options for options in proposal.options if options.backup), None)


def _find_restore(case: ReservationState, proposal: PendingRevision) -> RestoreRequest | None:
    before = case.backup_options
    after = _find_backup_options(proposal)
    is_same_container = before and after and before.workload_id == after.workload_id
    return rules.find_new_restore(before if is_same_container else None, after)
