"""Lists the snapshots that the server knows of an app, and chooses one."""

import re
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from itertools import pairwise
from typing import NamedTuple

from ...common.amounts import duration_in, moment_in
from ...common.words import DAY, moment
from ...errors import InputError, NotFound, printable
from ...models.manager import Manager
from ...models.replies import ReservationWithStatus, Revision, StatusSnapshot
from ...rules.reservation._backups import find_last_sound
from ..revisions._base import Version
from ._lineage import list_ended_namesakes, list_line
from ._store import list_stores


class RestorePoint(NamedTuple):
    """A backup snapshot of an app that can be restored, with the URL of its restic repository."""

    snapshot: StatusSnapshot
    url: str  # of its repository
    reservation_id: int  # 0 if the repository itself has listed it

    @property
    def failed_update(self) -> int:
        return self.snapshot.failed_update


def list_points(manager: Manager, app: ReservationWithStatus) -> list[RestorePoint]:
    """Return the snapshots of an app, after those of ended apps with its name. The last has the newest data."""
    tid = app.reservation.customer_tid
    line = list_line(manager, app)
    return _list_points(
        manager, tid, list_ended_namesakes(manager, tid, app.status.name, line[0].reservation.id) + line
    )


def list_left_points(manager: Manager, tid: int, name: str) -> list[RestorePoint]:
    """Return the snapshots that a customer's ended apps with a name have left. The last has the newest data."""
    ended = list_ended_namesakes(manager, tid, name)
    return _list_points(manager, tid, ended) if ended else []


def _list_points(manager: Manager, tid: int, members: Sequence[ReservationWithStatus]) -> list[RestorePoint]:
    line = [member for member in members if member.status.backup.snapshots]
    dated = list[tuple[int, RestorePoint]]()
    for index, member in enumerate(line):
        replacements = [successor.reservation.epoch for successor in line[index + 1 :]]
        dated += _date_points(manager, member, replacements)
    points = [point for _, point in sorted(dated, key=lambda entry: entry[0])]
    for store in list_stores(manager, tid):
        existing = store.repositories
        points = [point for point in points if point.url in existing or not store.destination.has(point.url)]
    return points


def list_own_points(app: ReservationWithStatus) -> list[RestorePoint]:
    """Return the snapshots of one reservation in all its repositories, the oldest first."""
    backup = app.status.backup
    lists = [(earlier.repository, earlier.snapshots) for earlier in backup.earlier]
    lists.append((backup.repository, backup.snapshots))
    return [RestorePoint(snapshot, url, app.reservation.id) for url, snapshots in lists for snapshot in snapshots]


def _date_points(
    manager: Manager, member: ReservationWithStatus, replacements: Sequence[int]
) -> Iterator[tuple[int, RestorePoint]]:
    """Yield each snapshot of a reservation with the time of its data. ``replacements`` says when it got successors.

    A stopped app goes on taking snapshots of old data. So does one whose dead node returns, until it hears of its stop.
    An app may also start and stop between two snapshots, and only its revisions show that.
    """
    revisions = manager.reservation_revisions(reservation_id=member.reservation.id).revisions
    data_time = 0
    saved_revision = 0
    for point in list_own_points(member):
        snapshot = point.snapshot
        replaced_at = max((epoch for epoch in replacements if epoch <= snapshot.time), default=0)
        later = [revision for revision in revisions if revision.epoch > replaced_at]
        if not (replaced_at or data_time):
            data_time = snapshot.time
        elif snapshot.stopped:
            unsaved = [revision for revision in later if saved_revision < revision.number <= snapshot.revision]
            stopped_at = _find_end_of_run(manager, member.reservation.id, unsaved)
            data_time = max(data_time, min(stopped_at, snapshot.time))
        elif not replaced_at or any(revision.number == snapshot.revision for revision in later):
            data_time = snapshot.time
        saved_revision = snapshot.revision
        yield data_time, point


def _find_end_of_run(manager: Manager, reservation_id: int, revisions: Sequence[Revision]) -> int:
    """Return when an app last ran before the last of some revisions, or 0 if its services ran under none of them."""
    for following, listed in pairwise(reversed(revisions)):
        if listed.outcome != "ok":
            continue
        (revision,) = manager.reservation_revisions(reservation_id=reservation_id, number=listed.number).revisions
        version = Version.read(manager, revision.json)
        if version.services.keys() - version.stopped:
            return following.epoch
    return 0


def choose_point(points: Sequence[RestorePoint], at: str, now: int) -> RestorePoint:
    """Return the snapshot whose id begins with ``at``, or the last one up to that time.

    By default, it is the latest whose data no failed update has touched.
    """
    if not points:
        raise NotFound("there is no snapshot to restore; --from takes one of another app")
    at = at.strip().lower()
    if at == "latest":
        return points[-1]
    if not at:
        sound = find_last_sound(points)
        if sound is None:
            message = "each snapshot has what a failed update has left; name one, or give latest"
            raise NotFound(message, path="--at", next_step="backup list")
        return sound
    if re.fullmatch("[0-9a-f]{8,64}", at):
        matching = [point for point in points if point.snapshot.snapshot_id.startswith(at)]
        if not matching:
            raise NotFound(f"there is no snapshot {at}", path="--at", next_step="backup list")
        return matching[-1]
    limit = _read_time(at, now)
    earlier = [point for point in points if point.snapshot.time <= limit]
    if not earlier:
        message = f"no snapshot is as old as {moment(limit)}; the first is from {moment(points[0].snapshot.time)}"
        raise NotFound(message, path="--at")
    return earlier[-1]


def _read_time(text: str, now: int) -> int:
    """Return the last second of a day, a minute or a second in UTC, or a time such as ``2h ago``."""
    if text == "yesterday":
        return now - DAY
    if age := duration_in(text.removesuffix("ago").strip()):
        return now - age
    text = text.removesuffix("utc").strip()
    try:
        start = moment_in(text) or _read_iso_time(text)
    except ValueError as error:
        reason = f'"{printable(text)}" is no time and no snapshot'
        if isinstance(error, InputError):
            reason = error.message
        raise InputError(f'{reason}; examples: "2026-12-24 18:00", "3h ago", 5f0c2a9e', path="--at") from error
    if ":" not in text:
        return start + DAY - 1
    if re.search(r":\d\d:\d\d", text):
        return start
    return start + 59


def _read_iso_time(text: str) -> int:
    read = datetime.fromisoformat(text.upper())
    return int(read.replace(tzinfo=read.tzinfo or UTC).timestamp())
