"""The snapshot that a restore takes. The server may know less than the repository, so both are asked."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from typing import Self

from ...client.status._updates import find_way_back
from ...common.words import moment, time_left
from ...errors import Conflict, NotFound, PermissionDenied, Unavailable, as_warning
from ...models.manager import Manager
from ...models.replies import ReservationWithStatus
from ...rules import RestoreRequest, SnapshotManifest, with_fields
from ...signing import Key
from ..revisions._endings import list_done
from ._app_names import AppKey, find_app, identify_app
from ._lineage import list_ancestors
from ._originals import OriginalApp, find_repository, read_manifest, read_original
from ._repository import Repository
from ._restic import fetch_manifest, fetch_points
from ._snapshots import RestorePoint, choose_point, list_points
from ._store import find_store_of

_OPTIONAL_TIMEOUT = 20  # seconds for a repository, if the restore can go on without its answer


@dataclass
class RestoreSource:
    """The backup snapshot that a restore reads from, with its restic repository and the app's signed JSON.

    Its repository and its signed text are looked up at their first use.
    """

    manager: Manager
    tid: int
    keys: Sequence[Key] = field(repr=False)
    point: RestorePoint
    warnings: Sequence[str] = ()
    opened: Repository | None = None  # the repository of the snapshot, if it has answered
    skipped: RestorePoint | None = None  # the latest snapshot, if the default has left it out for a failed update

    @classmethod
    def from_repository(
        cls, manager: Manager, tid: int, keys: Sequence[Key], repository: Repository, at: str, now: int
    ) -> Self:
        """Choose among the snapshots of a repository. ``at`` is as for `choose_point`."""
        points = fetch_points(manager, repository)
        point = choose_point(points, at, now)
        skipped = _find_skipped(points, point, at)
        source = cls(manager, tid, keys, point, _explain_choice(points, point, at), repository, skipped)
        source._add_sizes()
        return source

    @classmethod
    def from_app(cls, manager: Manager, tid: int, keys: Sequence[Key], name: str | AppKey, at: str, now: int) -> Self:
        """Choose among the snapshots of an app. An id in place of its name leaves later reservations out."""
        meant = identify_app(manager, tid, name)
        app = find_app(manager, tid, meant)
        ancestors = [member.reservation.id for member in list_ancestors(manager, app)]
        points, warnings = _list_known_points(manager, app, ancestors, is_by_id=isinstance(meant, int))
        owner, url = _find_latest_repository(app, points)
        repository = None
        silent = None  # the repository, if it has not answered
        try:
            if url:
                repository = find_repository(manager, keys, owner, url)
                points = _merge(points, url, fetch_points(manager, repository, _OPTIONAL_TIMEOUT))
        except (Unavailable, PermissionDenied) as error:
            silent = repository
            warnings.append(f"The repository may have later snapshots than the server knows: {error.message}.")
        way_back = find_way_back(app.status.workloads, app.reservation.results)
        has_moved_on = owner > app.reservation.id  # then its data has lived on in a later reservation
        is_default = not has_moved_on and any(point.snapshot.snapshot_id == way_back for point in points)
        try:
            point = choose_point(points, at.strip() or (way_back if is_default else ""), now)
        except NotFound as error:
            for warning in warnings:
                error.add_note(warning)
            raise
        warnings += _explain_choice(points, point, at)
        warnings += _mention_namesake(points, point, at, ancestors[0])
        if silent and point.url == silent.url:
            _refuse_ended_store(manager, tid, silent)
        skipped = _find_skipped(points, point, at)
        if silent or repository is None or point.url != url:
            return cls(manager, tid, keys, point, warnings, skipped=skipped)
        source = cls(manager, tid, keys, point, warnings, repository, skipped)
        if point.reservation_id:
            return source
        source._add_sizes()
        if source.original.is_from_here:
            snapshot = with_fields(source.point.snapshot, revision=source._manifest.listed_revision)
            source.point = RestorePoint(snapshot, url, owner)
        return source

    def _add_sizes(self) -> None:
        """Complete a snapshot that only its repository has listed."""
        snapshot = with_fields(self.point.snapshot, sizes=self._manifest.sizes, kept=self._manifest.kept)
        self.point = self.point._replace(snapshot=snapshot)

    @cached_property
    def repository(self) -> Repository:
        """The repository that has the snapshot."""
        return self.opened or find_repository(self.manager, self.keys, self.point.reservation_id, self.point.url)

    @cached_property
    def original(self) -> OriginalApp:
        """The app as it ran when the snapshot was taken."""
        snapshot, _, reservation_id = self.point
        if reservation_id and not self._follows_failed_deploy():
            with suppress(NotFound):  # the server does not keep all revisions
                return read_original(self.manager, self.tid, self.keys, reservation_id, snapshot.revision)
        return read_manifest(self.manager, self.keys, self._manifest)

    @cached_property
    def _manifest(self) -> SnapshotManifest:
        return fetch_manifest(self.repository, self.point.snapshot.snapshot_id)

    def list_done(self) -> set[int]:
        """Return the jobs that were done. Unless the snapshot is at hand and says so, those that are now count."""
        with suppress(Unavailable):
            if self.opened and self._manifest.done is not None:
                return set(self._manifest.done)
        if not self.point.reservation_id:
            return set()
        return list_done(self.manager.reservation_get(reservation_id=self.point.reservation_id, status=True))

    def _follows_failed_deploy(self) -> bool:
        """Return whether the snapshot is at hand, and says that the app did not run as it was signed."""
        with suppress(Unavailable):
            return bool(self.opened and (self._manifest.earlier or self._manifest.unstarted))
        return False

    @property
    def first_restore(self) -> RestoreRequest:
        """The option with which a new reservation gets the snapshot."""
        return RestoreRequest(self.point.snapshot.snapshot_id, 1, self.point.url)

    def refuse_to_skip(self) -> None:
        """Refuse a default that leaves later snapshots out. Only they may have what the app wrote since."""
        if self.skipped:
            snapshot = self.point.snapshot
            before = f"--at {snapshot.snapshot_id[:8]} takes its data from before that, of {moment(snapshot.time)}"
            after = f"--at latest takes all that it wrote until {moment(self.skipped.snapshot.time)}"
            raise Conflict(f"the app has run on after a failed update; {before}, and {after}", next_step="backup list")

    def describe(self, now: int) -> list[str]:
        """Return the lines of a plan about it."""
        snapshot = self.point.snapshot
        age = time_left(now - snapshot.time)
        line = f"It gets snapshot {snapshot.snapshot_id[:8]} of {moment(snapshot.time)}, which lacks the last {age}."
        return [line, *self.warnings]


def _find_skipped(points: Sequence[RestorePoint], chosen: RestorePoint, at: str) -> RestorePoint | None:
    """Return the latest snapshot, if an earlier one is the default."""
    return None if at.strip() or chosen == points[-1] else points[-1]


def _explain_choice(points: Sequence[RestorePoint], chosen: RestorePoint, at: str) -> list[str]:
    """Return why a snapshot is the default, although it is not the latest; or what is wrong with a named one."""
    if chosen.snapshot.failed_update:
        return [as_warning(f"it has what the update to revision {chosen.snapshot.failed_update} has left unfinished.")]
    if not _find_skipped(points, chosen, at):
        return []
    return ["Later snapshots have what its failed update has left; --at latest takes the last of them."]


def _mention_namesake(points: Sequence[RestorePoint], chosen: RestorePoint, at: str, first_id: int) -> list[str]:
    """Return a line about the snapshots of an ended app with the same name. ``first_id`` begins the present app."""
    earlier = [point for point in points if 0 < point.reservation_id < first_id]
    if chosen in earlier:
        return [f"That snapshot is of reservation {chosen.reservation_id}, an earlier app with this name."]
    if earlier and not at.strip():
        last = earlier[-1].reservation_id
        return [f"Reservation {last}, an earlier app with this name, has snapshots, too; --from {last} takes its last."]
    return []


def _list_known_points(
    manager: Manager, app: ReservationWithStatus, ancestors: Sequence[int], *, is_by_id: bool
) -> tuple[list[RestorePoint], list[str]]:
    """Return the snapshots that the server knows, and a warning if an id leaves out those with the newest data."""
    points = list_points(manager, app)
    if not (is_by_id and points):
        return points, []
    own = [point for point in points if point.reservation_id in ancestors or point.reservation_id < ancestors[0]]
    newest = points[-1].reservation_id
    if points[-1] in own:
        return own, []
    return own, [as_warning(f"reservation {newest} has newer data of this app; --from {newest} takes that.")]


def _find_latest_repository(app: ReservationWithStatus, points: Sequence[RestorePoint]) -> tuple[int, str]:
    """Return the reservation and the URL of the repository that gets the newest data."""
    backup = app.status.backup
    if points and (backup.last or backup.preloading):
        return points[-1].reservation_id, points[-1].url
    return app.reservation.id, backup.repository


def _refuse_ended_store(manager: Manager, tid: int, repository: Repository) -> None:
    """Refuse a repository whose store has ended, before anything is signed that would wait for it."""
    if store := find_store_of(manager, tid, repository.url):
        store.check_not_ended()
    elif repository.destination.is_store:
        message = f"the store of {repository.url} is deleted, with its snapshots"
        advice = "--at takes a snapshot in an earlier repository, and --from URL takes a copy of this one"
        raise Conflict(f"{message}; {advice}", next_step="backup list")


def _merge(known: Sequence[RestorePoint], url: str, fetched: Sequence[RestorePoint]) -> list[RestorePoint]:
    """Return the server's list, in which the snapshots of one repository are those that it really has."""
    fetched_ids = {point.snapshot.snapshot_id for point in fetched}
    known_ids = {point.snapshot.snapshot_id for point in known}
    unknown = [point for point in fetched if point.snapshot.snapshot_id not in known_ids]
    merged = []
    for point in known:
        while point.url == url and unknown and unknown[0].snapshot.time < point.snapshot.time:
            merged.append(unknown.pop(0))
        if point.url != url or point.snapshot.snapshot_id in fetched_ids:
            merged.append(point)
    return merged + unknown
