"""Keeps an app as it runs until all its new versions are prepared (``docs/internals/node.md``, "Revisions")."""

from collections.abc import Callable, Mapping, Sequence

from ._content import asks_for_restore, is_backup, is_stopped, name_of, needs_upload, only_stops_or_starts
from ._journal import Cancellation
from ._types import Changes, InProgress, WorkloadPhase, error_message, one_line, revision_of, split_facts
from ._workload import TrackedWorkload


def prepare_together(
    staying: Sequence[TrackedWorkload], before_changes: Callable[[Changes], None], *, has_removals: bool
) -> None:
    """Prepare the new versions in one reservation. Hold all back while one is not ready, and cancel all if one fails.

    A revision that only adds containers puts nothing at risk, so these start one by one, as in a new reservation.
    """
    changing = [tracked for tracked in staying if has_new_version(tracked)]
    if not (has_removals or any(tracked.entry.has_run for tracked in changing)):
        return
    for tracked in changing:
        _prepare(tracked)
    services = [tracked for tracked in changing if _is_deployed_together(tracked)]
    failed = {tracked: tracked.entry.cancellation for tracked in services if tracked.entry.cancellation}
    awaited = [tracked for tracked in services if tracked.hold]
    # A restore brings the uploads itself.
    pulled = [tracked for tracked in awaited if not needs_upload(tracked.latest["content"])]
    for tracked in changing:
        if tracked.entry.step == "changes" or tracked.entry.cancellation:
            continue
        if tracked in services:
            _follow(tracked, failed, awaited)
        elif asks_for_restore(tracked.latest["content"]):
            _follow(tracked, failed, pulled)
    ready = [tracked for tracked in services if tracked.entry.step != "changes"]
    if ready and not (failed or awaited):
        _ask_to_begin(ready, before_changes)


def has_not_begun(revision: int, staying: Sequence[TrackedWorkload]) -> bool:
    """Return whether the current revision of a reservation is held back or cancelled. A stop waits for nothing."""
    for tracked in staying:
        content = tracked.latest["content"]
        cancellation = tracked.entry.cancellation
        is_cancelled = cancellation is not None and cancellation.revision == revision
        if (tracked.hold or is_cancelled) and not (is_backup(content) or is_stopped(content)):
            return True
    return False


def has_new_version(tracked: TrackedWorkload) -> bool:
    """Return whether a revision adds or changes a container, and that has no outcome yet."""
    entry = tracked.entry
    if entry.state == "deleted" or entry.is_suspended or entry.cancellation or not entry.is_verified:
        return False
    is_added = entry.is_unprepared or (tracked.phase is WorkloadPhase.NEW and entry.asked > 0)
    return (entry.wanted is not None or is_added) and str(tracked.workload.type) == "container"


def _is_deployed_together(tracked: TrackedWorkload) -> bool:
    """Return whether a new version belongs to a deploy. Backups, stops and starts go on beside one that waits."""
    content = tracked.latest["content"]
    return not (is_backup(content) or only_stops_or_starts(tracked.entry.workload["content"], content))


def _prepare(tracked: TrackedWorkload) -> None:
    try:
        tracked.prepare()
    except InProgress as progress:
        tracked.hold_back(progress)
    except Exception as error:  # noqa: BLE001 - errors of a callback concern only this reservation
        _cancel(tracked, error_message(error))


def _ask_to_begin(ready: Sequence[TrackedWorkload], before_changes: Callable[[Changes], None]) -> None:
    try:
        before_changes([tracked.versions for tracked in ready])
    except InProgress as progress:
        for tracked in ready:
            tracked.hold_back(progress)
    except Exception as error:  # noqa: BLE001 - as above
        for tracked in ready:
            _cancel(tracked, error_message(error))


def _follow(
    tracked: TrackedWorkload, failed: Mapping[TrackedWorkload, Cancellation], awaited: Sequence[TrackedWorkload]
) -> None:
    """Cancel a version with those that have failed, or hold it back for those that are awaited."""
    if failed:
        other, cancellation = next(iter(failed.items()))
        _cancel(tracked, one_line(f"its revision is not applied, because of {_label(other)}: {cancellation.reason}"))
    elif awaited and not tracked.hold:
        names = ", ".join(_label(other) for other in awaited if other.is_waiting_for_image)
        tracked.hold_back(InProgress(f"waiting for the image of {names}" if names else ""))


def _cancel(tracked: TrackedWorkload, reason: str) -> None:
    tracked.hold = None
    revision = revision_of(tracked.latest["content"], "current")
    tracked.entry.cancellation = Cancellation(revision, *split_facts(reason))


def _label(tracked: TrackedWorkload) -> str:
    return name_of(tracked.latest["content"]) or tracked.gwid
