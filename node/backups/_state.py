"""What a node records of the backups and restores of an app. It is stored as JSON: do not rename its fields."""

import math
from collections.abc import Collection, Mapping, Sequence
from typing import Literal

import msgspec

from ...rules import MAX_LISTED_SNAPSHOTS, SOURCE_PREFIX, Snapshot, SnapshotManifest
from ..system._workload import LocalWorkload

_ALWAYS_LISTED = 16  # the latest snapshots


class RepositoryAccess(msgspec.Struct, frozen=True):
    """The URL, the password and the login that open a restic repository."""

    url: str
    variables: Mapping[str, str]
    sealed: Mapping[str, str]


class RepositoryHistory(msgspec.Struct, frozen=True, omit_defaults=True):
    """What the node knows of a restic repository: its snapshots, checks and failures."""

    config_id: str = ""  # restic's id of the repository
    snapshots: tuple[Snapshot, ...] = ()
    last: int = 0  # the time of the latest snapshot, even if the repository has lost it
    failure: str = ""  # of the latest backup
    damage: str = ""  # why the latest prune or check has failed
    finding: Literal["no", "yes", "repaired", ""] = ""  # whether that is lost data; empty from version 0.20
    maintained: float = 0  # when they last passed, in Unix time
    checks: int = 0  # how many have passed
    settled: int = 0  # the latest revision that had settled at a snapshot
    is_append_only: bool = False  # whether its server refused to delete the draft of the latest snapshot
    repair: Literal["", "reindex", "snapshot", "survey"] = ""  # the next step of `_repair`
    broken: Mapping[str, int] = {}  # since when snapshots cannot be restored, by the beginnings of their ids

    def list_restorable(self) -> list[Snapshot]:
        broken = tuple(self.broken)
        return [snapshot for snapshot in self.snapshots if not snapshot.id.startswith(broken)]


class AnonymousVolume(msgspec.Struct, frozen=True):
    """Identifies an image's ``VOLUME`` folder that lies on the container's own disk, so that backups include it."""

    gwid: str
    service: str  # the name of that container, or else its number
    path: str


class PartialRestore(msgspec.Struct, frozen=True):
    """The stored record of an unfinished restore from backup, which has left an app's volumes half written."""

    volumes: Mapping[str, str]  # the global ids of those volumes, by their folders in a snapshot
    way_back: str  # the snapshot of what they had; empty for a new app, and if that was discarded
    access: RepositoryAccess  # to the repository of that snapshot
    kept: Mapping[str, AnonymousVolume] = {}  # the kept folders to which it writes, by their names in that snapshot
    added: frozenset[str] = frozenset()  # those of them that did not exist before


class BegunUpdate(msgspec.Struct, frozen=True):
    """The stored record that a service's update was allowed to begin, and whether it got a backup snapshot."""

    revision: int
    time: int  # Unix time
    is_saved: bool  # whether it has got a snapshot of its own
    has_failed: bool = False  # as last seen; a snapshot can outlast the deletion of the service, and of its records


class BackupState(msgspec.Struct, frozen=True, omit_defaults=True):
    """The stored state of one app's backups and restores. It stays until its last workload is deleted."""

    histories: Mapping[str, RepositoryHistory] = {}  # by URL
    accepted: tuple[tuple[str, int], ...] = ()  # the versions of backup containers that have been ok
    rest: tuple[int, bool] | None = None  # revision and suspension, if the last snapshot has the last write
    unpaid: float = 0  # seconds for which the backup container has run in this suspension
    is_new: bool = False  # whether it came with a restore, and has no data of its own yet
    restored: int = 0  # the highest number of a restore that has succeeded
    refused: int = 0  # the highest that has failed
    refusal: str = ""  # why
    before: SnapshotManifest | None = None  # the app as it ran when a restore arrived
    overwrite: PartialRestore | None = None
    undo_failure: str = ""  # why the volumes have not got back what they had
    saved_for: int = 0  # the latest update that has got its snapshot, or has gone on without one
    ways_back: Mapping[str, Snapshot] = {}  # from before the update of each service that has not run for long since
    updates: Mapping[str, BegunUpdate] = {}  # of these services, and of those that had no snapshot to go back to
    unsaved: int = 0  # the latest update, if that has gone on without a snapshot


def read_access(workload: LocalWorkload, url: str, prefix: str = "") -> RepositoryAccess:
    """Return the variables of a backup container for its own repository, or with `SOURCE_PREFIX`, for the other."""

    def select(variables: Mapping[str, str]) -> dict[str, str]:
        names = [name for name in variables if name.startswith(SOURCE_PREFIX) == bool(prefix)]
        return {name.removeprefix(prefix): variables[name] for name in names}

    return RepositoryAccess(url, select(workload.spec["environment"]), select(workload.spec["secret_environment"]))


def thin_out(snapshots: Sequence[Snapshot], needed: Collection[Snapshot] = ()) -> tuple[Snapshot, ...]:
    """Return as many snapshots as a report can list. Those go that leave the smallest gap for their age."""
    kept = list(snapshots)

    def measure_gap(index: int) -> float:
        if kept[index] in needed:
            return math.inf
        return (kept[index + 1].time - kept[index - 1].time) / max(kept[-1].time - kept[index].time, 1)

    while len(kept) > MAX_LISTED_SNAPSHOTS:
        del kept[min(range(1, len(kept) - _ALWAYS_LISTED), key=measure_gap)]
    return tuple(kept)
