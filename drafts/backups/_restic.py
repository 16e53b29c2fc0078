"""Runs restic on this computer, to read a repository, or to empty one that is in no store."""

import os
import re
import shutil
import subprocess
from contextlib import suppress
from datetime import datetime
from tempfile import NamedTemporaryFile

import msgspec

from ...errors import Conflict, Unavailable, printable
from ...models.manager import Manager
from ...models.replies import StatusSnapshot
from ...rules import GOOD_TAG, MANIFEST_PATH, SnapshotManifest
from ...rules.reservation._backups import BEFORE_TAG, FAILED_TAG
from ._repository import Repository
from ._snapshots import RestorePoint

_BACKUP_HOSTNAME = re.compile(r"backup(-[0-9]+)?|workload-[0-9]+-[0-9]+")
_READ_TIMEOUT = 60  # seconds; by itself, restic tries for a quarter of an hour


class _Summary(msgspec.Struct):
    """The sizes of a backup snapshot, parsed from the JSON output of restic."""

    total_bytes_processed: int = 0


class _Listed(msgspec.Struct):
    """A backup snapshot, parsed from the JSON list of snapshots that restic prints."""

    id: str
    time: datetime
    summary: _Summary = msgspec.field(default_factory=_Summary)
    tags: tuple[str, ...] = ()

    def read_revision(self, prefix: str) -> int:
        """Return the number in its tag with some prefix; 0 if it has no such tag."""
        marks = (re.fullmatch(f"{prefix}([0-9]{{1,9}})", tag) for tag in self.tags)
        return next((int(mark[1]) for mark in marks if mark), 0)


class _Lock(msgspec.Struct):
    """A lock on a backup repository, parsed from ``restic cat lock`` to learn which host holds it."""

    hostname: str = ""


class _Failure(msgspec.Struct):
    """An error of the backup program restic, parsed from its output with ``--json``."""

    message: str


def fetch_points(manager: Manager, repository: Repository, timeout: int = _READ_TIMEOUT) -> list[RestorePoint]:
    """Return the good snapshots of a repository, the oldest first."""
    model = manager.registry.get("tfgrid.workloads.status.snapshot.1")
    points = []
    for listed in _list_snapshots(repository, "--tag", GOOD_TAG, timeout=timeout):
        size = listed.summary.total_bytes_processed
        fields = {"snapshot_id": listed.id, "time": int(listed.time.timestamp()), "size": size}
        fields |= {"before": listed.read_revision(BEFORE_TAG), "failed_update": listed.read_revision(FAILED_TAG)}
        snapshot: StatusSnapshot = model.convert(fields)
        points.append(RestorePoint(snapshot, repository.url, 0))
    return points


def fetch_manifest(repository: Repository, snapshot_id: str) -> SnapshotManifest:
    """Return what a snapshot says of its app."""
    content = _run(repository, "dump", "--no-lock", snapshot_id, MANIFEST_PATH)
    try:
        return msgspec.json.decode(content, type=SnapshotManifest)
    except ValueError as error:
        raise Unavailable(f"snapshot {snapshot_id[:8]} does not describe an app: {error}") from error


def delete_snapshots(repository: Repository) -> None:
    """Delete all snapshots of a repository, and their data."""
    ids = [listed.id for listed in _list_snapshots(repository)]
    _unlock(repository)
    if ids:
        _run(repository, "forget", *ids, timeout=None)
    _run(repository, "prune", timeout=None)


def _unlock(repository: Repository) -> None:
    """Remove stale locks, and those of the app's backup container, which is gone. Refuse if another one is left."""
    _run(repository, "unlock")
    lock_ids = _run(repository, "list", "locks", "--no-lock").decode().split()
    for lock_id in lock_ids:
        lock = msgspec.json.decode(_run(repository, "cat", "lock", "--no-lock", lock_id), type=_Lock)
        if not _BACKUP_HOSTNAME.fullmatch(lock.hostname):
            raise Conflict(
                f"restic on {printable(lock.hostname)} is using {repository.url}; try again when it has ended"
            )
    if lock_ids:
        _run(repository, "unlock", "--remove-all")


def _list_snapshots(repository: Repository, *options: str, timeout: int = _READ_TIMEOUT) -> list[_Listed]:
    printed = _run(repository, "snapshots", "--no-lock", "--json", *options, timeout=timeout)
    return sorted(msgspec.json.decode(printed, type=list[_Listed]), key=lambda listed: listed.time)


def _run(repository: Repository, *arguments: str, timeout: int | None = _READ_TIMEOUT) -> bytes:
    program = shutil.which("restic")
    if program is None:
        raise Unavailable(f"{repository.url} is opened with restic; install version 0.17 or later on this computer")
    own = {name: text for name, text in os.environ.items() if not name.startswith(("RESTIC_", "AWS_"))}
    variables = {**own, **repository.variables, "RESTIC_REPOSITORY": repository.url}
    with NamedTemporaryFile(buffering=0) as certificate:
        if repository.certificate:
            certificate.write(repository.certificate)
            variables["RESTIC_CACERT"] = certificate.name
        command = [program, "--no-cache", "--quiet", *arguments]
        try:
            return subprocess.run(command, env=variables, capture_output=True, check=True, timeout=timeout).stdout  # noqa: S603 - no shell
        except (subprocess.CalledProcessError, subprocess.TimeoutExpired) as error:
            raise _explain_failure(repository, error.stderr or b"no answer") from error


def _explain_failure(repository: Repository, printed: bytes) -> Unavailable:
    lines = printed.decode(errors="replace").splitlines()
    reason = next((line for line in lines if "Fatal" in line), lines[0])
    with suppress(ValueError):
        reason = msgspec.json.decode(reason, type=_Failure).message.partition("\n")[0]
    error = Unavailable(f"restic cannot use {repository.url}: {printable(reason)}")
    if "repository does not exist" in reason:
        error.add_note("Each app has a folder of its own in the bucket, with a name such as choir-5f0c2a9e.")
        error.add_note("If you gave only the bucket, find that folder at your provider, and add its name to the URL.")
    return error
