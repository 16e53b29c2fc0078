"""What a node reports of the backups of an app, and what each snapshot says about itself.

See ``docs/backups.md``.

An app with backups has one more container, with restic and the option ``backup``. It mounts all volumes of the app,
and its node adds the kept folders: the ``VOLUME`` folders of images that have no volume.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Protocol

import msgspec

BACKUP_FEATURE = "backup"
"""The feature of a node that takes snapshots and restores them."""

RECOVERY_FEATURE = "recovery"
"""The feature of a node that verifies what it restores, and knows ``keep_days`` and ``discard_present``."""

KEPT_FEATURE = "kept_folders"
"""The feature of a node whose snapshots and restores have the kept folders, too."""

VOLUMES_FOLDER = "/volumes"
"""Each volume and each kept folder is a folder in this one, in the backup container and in its snapshots."""

MANIFEST_PATH = "/app/manifest.json"
"""Where each good snapshot has its `SnapshotManifest`."""

GOOD_TAG = "good"
"""The restic tag of a snapshot that is complete, and from one moment. Only these are restored."""

BEFORE_TAG = "before-"
"""With `Snapshot.before`, it makes the second restic tag of a snapshot from before an update."""

FAILED_TAG = "failed-"
"""With `Snapshot.failed_update`, it makes a further restic tag."""

SOURCE_PREFIX = "FROM_"
"""What precedes the variables of the repository to restore from, as in ``FROM_RESTIC_PASSWORD``."""

DAMAGED = "the repository is damaged"
"""The words in a `BackupReport.failure` that tell of damage."""
REPAIRED = "it is repaired now"
"""The words that nodes add once new snapshots are whole again."""

MAX_LISTED_SNAPSHOTS = 64

DEFAULT_KEEP_DAYS = 30

SNAPSHOT_ID = re.compile(r"[0-9a-f]{64}")


class Snapshot(msgspec.Struct, frozen=True, omit_defaults=True):
    """A complete restic snapshot of an app's data, as its node reports it."""

    id: str  # restic's, with all 64 digits
    time: int  # the moment that it shows, in Unix time by the node's clock
    revision: int  # the current one of its reservation at that moment
    size: int = 0  # bytes of its files
    pause: float = 0  # seconds for which the app could not write
    stopped: bool = False  # whether all other containers were stopped, so that it has the last write
    sizes: dict[str, int] = {}  # the GiB for the volumes that have outgrown their sizes in a pool, by their folders
    before: int = 0  # the revision with new images that waited for it
    failed_update: int = 0  # the revision whose update had run on its data, and had not succeeded
    kept: dict[str, dict[str, int]] = {}  # the MiB in each kept folder, by service and path


class _FailedUpdateTag(Protocol):
    """A mixin that reads from a backup snapshot's tags whether it holds data that a failed app update wrote."""

    @property
    def failed_update(self) -> int: ...


def find_last_sound[AnySnapshot: _FailedUpdateTag](snapshots: Sequence[AnySnapshot]) -> AnySnapshot | None:
    """Return the last of some snapshots whose data no failed update has touched."""
    return next((snapshot for snapshot in reversed(snapshots) if not snapshot.failed_update), None)


class BackupReport(msgspec.Struct, frozen=True, omit_defaults=True):
    """A node's report on an app's backups: ``backup`` in the ``data_json`` of the backup container's result."""

    reservation_id: int
    repository: str  # the option ``backup.to`` that the snapshots belong to
    snapshots: tuple[Snapshot, ...] = ()  # the oldest first; thinned out to `MAX_LISTED_SNAPSHOTS`
    failure: str = ""  # why the latest backup or check has failed; it never has a password
    restored: int = 0  # the highest ``restore.number`` that has succeeded
    unsaved: int = 0  # the latest update, if that has gone on without a snapshot
    damage: str = ""  # whether the failure is about lost data: no, yes or repaired; empty from nodes up to 0.20


class EarlierRepository(msgspec.Struct, frozen=True):
    """A restic repository that an app no longer backs up to, with the last list of its snapshots."""

    repository: str
    snapshots: tuple[Snapshot, ...]


class BackupRecord(msgspec.Struct, frozen=True, array_like=True):
    """The server's stored record of an app's backup reports. It outlives the backup container and its results."""

    period: int = 0  # the seconds between two backups; 0 while none are expected
    counted_from: int = 0  # the last snapshot, or since when backups are expected, in the time of deadlines
    last: int = 0  # the time of the last snapshot, which everybody may see
    repository: str = ""
    snapshots: tuple[Snapshot, ...] = ()
    failure: str = ""
    restored: int = 0
    earlier: tuple[EarlierRepository, ...] = ()  # the oldest first
    damage: str = ""


class EarlierRevisionText(msgspec.Struct, frozen=True):
    """The signed JSON of an earlier revision that some services still run, as a later one has failed or waits."""

    revision: int
    json: str
    signature: str
    workload_ids: tuple[int, ...] = ()  # of those services


class SnapshotManifest(msgspec.Struct, frozen=True):
    """A restic snapshot's description of its app, with which a restore needs no record of the server."""

    reservation_id: int
    customer_tid: int
    revision: int
    json: str  # the signed text of that revision
    signature: str  # the customer's
    images: Mapping[int, str] = {}  # the digest of the image that each container ran, by workload id
    earlier: tuple[EarlierRevisionText, ...] = ()
    unstarted: tuple[int, ...] = ()  # the ids of the services in `json` that had never run
    done: tuple[int, ...] | None = None  # the ids of the jobs that were done; None from nodes up to 0.22
    running_revision: int = 0  # an earlier one, if the whole app still ran as that says
    sizes: dict[str, int] = {}  # as in `Snapshot`
    kept: dict[str, dict[str, int]] = {}  # as in `Snapshot`

    @property
    def listed_revision(self) -> int:
        """The `Snapshot.revision` of its snapshot. A restore in place goes back to it."""
        return self.running_revision or self.revision
