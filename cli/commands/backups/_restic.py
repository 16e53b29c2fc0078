"""Runs restic on this computer, to read a repository by its URL, or to empty one that is in no store."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Sequence
from datetime import datetime
from tempfile import NamedTemporaryFile
from typing import TYPE_CHECKING

import msgspec

from ....errors import Unavailable, printable
from ..._lazy import drafts, rules, signing
from ..._session import Session
from ...reservations._backups import read_certificate

if TYPE_CHECKING:
    from ....models.replies import StatusSnapshot

_READ_TIMEOUT = 60  # seconds; by itself, restic tries for a quarter of an hour


class _Summary(msgspec.Struct):
    total_bytes_processed: int = 0


class _Listed(msgspec.Struct):
    """A snapshot, as restic lists it."""

    id: str
    time: datetime
    summary: _Summary = msgspec.field(default_factory=_Summary)


def open_url(url: str, keys: Sequence[signing.Key]) -> drafts.Repository:
    """Return the repository with a URL. Its password is derived from the last key, unless restic's variable has one."""
    return drafts.read_repository_url(url, keys[-1], os.environ, read_certificate())


def list_points(session: Session, repository: drafts.Repository) -> list[drafts.Point]:
    """Return the good snapshots of a repository, the oldest first."""
    model = session.manager.registry.get("tfgrid.workloads.status.snapshot.1")
    points = []
    for listed in _list_snapshots(repository, "--tag", rules.GOOD_TAG):
        size = listed.summary.total_bytes_processed
        fields = {"snapshot_id": listed.id, "time": int(listed.time.timestamp()), "size": size}
        snapshot: StatusSnapshot = model.convert(fields)
        points.append(drafts.Point(snapshot, repository.url, 0))
    return points


def read_manifest(repository: drafts.Repository, snapshot_id: str) -> rules.Manifest:
    """Return what a snapshot says of its app."""
    content = _run(repository, "dump", "--no-lock", snapshot_id, rules.MANIFEST_PATH)
    try:
        return msgspec.json.decode(content, type=rules.Manifest)
    except ValueError as error:
        raise Unavailable(f"snapshot {snapshot_id[:8]} does not describe an app: {error}") from error


def delete_snapshots(repository: drafts.Repository) -> None:
    """Delete all snapshots of a repository, and their data."""
    ids = [listed.id for listed in _list_snapshots(repository)]
    _run(repository, "unlock", "--remove-all")
    if ids:
        _run(repository, "forget", *ids, timeout=None)
    _run(repository, "prune", timeout=None)


def _list_snapshots(repository: drafts.Repository, *options: str) -> list[_Listed]:
    printed = _run(repository, "snapshots", "--no-lock", "--json", *options)
    return sorted(msgspec.json.decode(printed, type=list[_Listed]), key=lambda listed: listed.time)


def _run(repository: drafts.Repository, *arguments: str, timeout: int | None = _READ_TIMEOUT) -> bytes:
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
            lines = (error.stderr or b"no answer").decode(errors="replace").splitlines()
            reason = next((line for line in lines if "Fatal" in line), lines[0])
            raise Unavailable(f"restic cannot use {repository.url}: {printable(reason)}") from error
