"""Checks the options ``backup`` and ``restore`` (``docs/reference/registration.md``, "Backups").

Messages never quote a URL, as a wrong one may have a password.
"""

import posixpath
import re
from collections.abc import Iterator, Mapping

from ...common.words import DAY, brief
from ...errors import Problem
from ..reservation._backups import SNAPSHOT_ID, VOLUMES_FOLDER
from ..reservation._enums import WorkloadKind
from ..reservation._formats import is_port, read_local_id, read_path
from ..reservation._options import OPTIONS_PATH, BackupOptions, Options, RestoreRequest, WorkloadOptions
from ..reservation._state import WorkloadRef

_MIN_PERIOD = 60
_MAX_PERIOD = 7 * DAY
_MAX_PAUSE = 600
_MIN_KEEP_DAYS = 2
_MAX_KEEP_DAYS = 3660
_MAX_URL = 1024
_REPOSITORY = re.compile(
    r"(?:rest:https?://|s3:(?:https?://)?)"
    r"(?:\w[\w.-]*|\[[0-9a-fA-F:.]+\])(?::(?P<port>[0-9]{1,5}))?"
    r"(?P<path>(?:/[\w.~%+=-]*)*)",
    re.ASCII,
)


def check_backups(options: Options, by_id: Mapping[int, WorkloadRef], revision: int) -> Iterator[Problem]:
    """Check the backup container of a reservation, whose workloads are ``by_id``. A registration is revision 1."""
    first = ""
    for position, entry in enumerate(options):
        if entry.backup is None and entry.restore is None:
            continue
        path = f"{OPTIONS_PATH}[{position}]"
        ref = by_id.get(entry.workload_id)
        if ref is None or ref.kind is not WorkloadKind.container:
            continue  # `check_options` reports it
        if entry.backup is None:
            yield Problem("is only for the container that has the option backup", f"{path}.restore")
        elif first:
            yield Problem(f"{first} has this option already; a reservation has one backup container", f"{path}.backup")
        else:
            first = path
            yield from _check_backup(entry.backup, f"{path}.backup")
            yield from _check_nodes(ref, by_id, f"{path}.backup")
            yield from _check_mounts(ref)
            yield from _check_independence(entry, options, path)
            if entry.restore:
                yield from _check_restore(entry.restore, by_id, revision, f"{path}.restore")


def check_repository(url: str, path: str) -> Iterator[Problem]:
    """Check that a URL is that of a restic repository at a REST or S3 server, and has no login."""
    found = _REPOSITORY.fullmatch(url) if len(url) <= _MAX_URL else None
    if "@" in url:
        yield Problem("has a login, which others could read; give that separately, so that it is sealed", path)
    elif not found or (found["port"] and not is_port(int(found["port"]))):
        yield Problem("is not a URL such as rest:https://HOST/PATH or s3:https://HOST/BUCKET/PATH", path)
    elif url.startswith("s3:") and not found["path"].strip("/"):
        yield Problem("names no bucket, as in s3:https://HOST/BUCKET/PATH", path)


def _check_backup(backup: BackupOptions, path: str) -> Iterator[Problem]:
    yield from check_repository(backup.to, f"{path}.to")
    if not _MIN_PERIOD <= backup.every <= _MAX_PERIOD:
        yield Problem(f"must be {_MIN_PERIOD} seconds to {_MAX_PERIOD // DAY} days", f"{path}.every")
    if not 1 <= backup.max_pause <= _MAX_PAUSE:
        yield Problem(f"must be 1 to {_MAX_PAUSE} seconds", f"{path}.max_pause")
    if not _MIN_KEEP_DAYS <= backup.keep_days <= _MAX_KEEP_DAYS:
        yield Problem(f"must be {_MIN_KEEP_DAYS} days to 10 years", f"{path}.keep_days")


def _check_nodes(backup: WorkloadRef, by_id: Mapping[int, WorkloadRef], path: str) -> Iterator[Problem]:
    """Check that one node can freeze all volumes, and stop all containers."""
    for ref in by_id.values():
        if ref.kind in (WorkloadKind.container, WorkloadKind.volume) and ref.node_ids != backup.node_ids:
            elsewhere = f"{ref.kind.name} {ref.workload_id} is on another"
            yield Problem(f"needs all containers and volumes on one node, but {elsewhere}", path)
            return


def _check_mounts(backup: WorkloadRef) -> Iterator[Problem]:
    """Check that each folder of a snapshot is one volume, and that no volume is frozen twice."""
    mounted = set[str]()
    for position, mount in enumerate(backup.container.volumes):
        path = f"{backup.path}.volumes[{position}]"
        if read_path(mount.mountpoint) != mount.mountpoint or posixpath.dirname(mount.mountpoint) != VOLUMES_FOLDER:
            yield Problem(f"must be {VOLUMES_FOLDER}/NAME in a backup container", f"{path}.mountpoint")
        if not read_local_id(mount.volume_id):
            message = "must be a volume of this reservation, such as -2, in a backup container"
            yield Problem(message, f"{path}.volume_id")
        elif mount.volume_id in mounted:
            yield Problem("is mounted already; a backup container has each volume once", f"{path}.volume_id")
        mounted.add(mount.volume_id)


def _check_independence(backup: WorkloadOptions, options: Options, path: str) -> Iterator[Problem]:
    """Check that the backup container runs whatever the others do, and they whatever it does."""
    if backup.stopped:
        yield Problem("a backup container is never stopped; remove it to turn backups off", f"{path}.stopped")
    if backup.depends_on:
        yield Problem("a backup container waits for no other, as they may be stopped", f"{path}.depends_on")
    for position, entry in enumerate(options):
        if backup.name in entry.depends_on:
            where = f"{OPTIONS_PATH}[{position}].depends_on.{brief(backup.name)}"
            yield Problem("is the backup container, which no other can wait for", where)


def _check_restore(
    restore: RestoreRequest, by_id: Mapping[int, WorkloadRef], revision: int, path: str
) -> Iterator[Problem]:
    if not SNAPSHOT_ID.fullmatch(restore.snapshot):
        yield Problem("is not the full id of a snapshot: 64 hex digits, with small letters", f"{path}.snapshot")
    if not 1 <= restore.number <= revision:
        yield Problem(f"must be 1 to the number of this revision, which is {revision}", f"{path}.number")
    if restore.source:
        yield from check_repository(restore.source, f"{path}.source")
    running = [ref for ref in by_id.values() if ref.is_service and not (ref.options and ref.options.stopped)]
    if restore.preload and running:
        message = f"needs all other containers stopped, but container {running[0].workload_id} is not"
        yield Problem(message, f"{path}.preload")
