"""Finds the snapshots of an app, and the signed text that belongs to one."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import NamedTuple

from ...amounts import duration_in, moment_in
from ...errors import Conflict, InputError, NotFound, PermissionDenied, printable
from ...models.manager import Manager
from ...models.replies import ReservationWithStatus, Revision, StatusSnapshot
from ...rules import Manifest
from ...signing import Key
from ...words import DAY, moment
from .._identity import rank_namesake
from ..finishing._kept import Kept, open_copy
from ..revisions._base import Customer, Version, is_signed_by
from ..revisions._rollback import read_digests
from ._container import read_repository
from ._repository import Repository
from ._store import find_store_of

_OLD_KEY = "if you have replaced your key since, add --old-key KEY"


class Point(NamedTuple):
    """A snapshot that can be restored."""

    snapshot: StatusSnapshot
    url: str  # of its repository
    reservation_id: int  # 0 if the repository itself has listed it


@dataclass(frozen=True)
class Original:
    """An app as its customer signed it. Her signature is verified: a forged text could send her secrets anywhere."""

    version: Version
    images: Mapping[int, str]  # the digests that ran, by workload id
    kept: Kept
    keys: Sequence[Key] = field(repr=False)
    is_from_here: bool = True  # whether this server has it, and so knows its co-signers

    def unseal(self, box: str, service: str) -> str:
        """Return what is sealed to the node for a service, or raise `Conflict`."""
        text = open_copy(self.kept, box, self.keys)
        if text is None:
            error = Conflict(f"only its node can read the secrets of {service}; {_OLD_KEY}")
            error.add_note("Else order the app again with up --backup, and get its data with restore --from.")
            raise error
        return text


def find_app(manager: Manager, tid: int, name: str) -> ReservationWithStatus:
    """Return a customer's reservation by its id or its name, also if it is over."""
    name = name.strip().lower()
    if name.isdecimal():
        reply = manager.reservation_get(reservation_id=int(name), status=True, current=True)
        if reply.reservation.customer_tid != tid:
            raise PermissionDenied(f"reservation {name} belongs to another customer")
        return reply
    listed = manager.reservation_list(customer_tid=tid, name=name, status=True)
    named = [entry for entry in zip(listed.reservations, listed.statuses, strict=True) if entry[0].customer_signature]
    if not (name and named):
        raise NotFound(f'you have no app "{printable(name)}"', next_step="reservation list")
    reservation, _ = max(named, key=lambda entry: rank_namesake(*entry))
    return manager.reservation_get(reservation_id=reservation.id, status=True, current=True)


def list_points(manager: Manager, app: ReservationWithStatus) -> list[Point]:
    """Return the snapshots of the reservations that an app replaces, and then its own. The last is the latest."""
    backup = app.status.backup
    own = [Point(snapshot, backup.repository, app.reservation.id) for snapshot in backup.snapshots]
    store = find_store_of(manager, app.reservation.customer_tid, backup.repository) if own else None
    if store and backup.repository not in store.repositories:  # she has deleted it
        own = []
    if not 0 < app.status.replaces < app.reservation.id:
        return own
    try:
        replaced = manager.reservation_get(reservation_id=app.status.replaces, status=True)
    except NotFound:  # the operator has archived it
        return own
    return [*list_points(manager, replaced), *own]


def choose_point(points: Sequence[Point], at: str, now: int) -> Point:
    """Return the snapshot whose id begins with ``at``, or the last one up to that time; by default the latest."""
    at = at.strip().lower()
    if at in ("", "latest"):
        return points[-1]
    if re.fullmatch("[0-9a-f]{8,64}", at):
        matching = [point for point in points if point.snapshot.snapshot_id.startswith(at)]
        if not matching:
            raise NotFound(f"there is no snapshot {at}", path="--at")
        return matching[-1]
    limit = _read_time(at, now)
    earlier = [point for point in points if point.snapshot.time <= limit]
    if not earlier:
        message = f"no snapshot is as old as {moment(limit)}; the first is from {moment(points[0].snapshot.time)}"
        raise NotFound(message, path="--at")
    return earlier[-1]


def _read_time(text: str, now: int) -> int:
    """Return the last second of a day, a minute or a second in UTC, or a time such as ``2h ago``."""
    if age := DAY if text == "yesterday" else duration_in(text.removesuffix("ago").strip()):
        return now - age
    text = text.removesuffix("utc").strip()
    try:
        start = moment_in(text) or _read_iso_time(text)
    except ValueError as error:
        reason = error.message if isinstance(error, InputError) else f'"{printable(text)}" is no time and no snapshot'
        raise InputError(f'{reason}; examples: "2026-12-24 18:00", "3h ago", 5f0c2a9e', path="--at") from error
    if ":" not in text:
        return start + DAY - 1
    return start if re.search(r":\d\d:\d\d", text) else start + 59


def _read_iso_time(text: str) -> int:
    read = datetime.fromisoformat(text.upper())
    return int(read.replace(tzinfo=read.tzinfo or UTC).timestamp())


def read_original(manager: Manager, tid: int, keys: Sequence[Key], reservation_id: int, number: int) -> Original:
    """Return a revision at the server. The current one stands in if it orders the same, as after a change of key."""
    (revision,) = manager.reservation_revisions(reservation_id=reservation_id, number=number).revisions
    (current,) = manager.reservation_revisions(reservation_id=reservation_id, current=True).revisions
    wanted = Version.read(manager, revision.json, number)
    signed = [each for each in (revision, current) if _is_own(tid, keys, reservation_id, each)]
    versions = [Version.read(manager, each.json, each.number) for each in signed]
    if not versions or versions[0].orders() != wanted.orders():
        raise PermissionDenied(f"revision {number} of reservation {reservation_id} lacks your signature; {_OLD_KEY}")
    original = Original(versions[0], read_digests(revision), versions[0].kept | versions[-1].kept, keys)
    if revision.outcome == "reverted":
        history = manager.reservation_revisions(reservation_id=reservation_id).revisions
        for service in original.version.services.keys() - original.images.keys():
            if ran := [each.number for each in history if each.number < number and service in read_digests(each)]:
                original = _go_back(original, read_original(manager, tid, keys, reservation_id, max(ran)), service)
    return original


def _go_back(original: Original, earlier: Original, service: int) -> Original:
    """Return an app with the earlier version of a service, which its node ran when the signed one had failed."""
    version = original.version
    fields, options = earlier.version.services[service]
    names = {entry.get("name") for entry in version.options.values()}
    needed = {name: condition for name, condition in options.get("depends_on", {}).items() if name in names}
    containers = [fields if each["workload_id"] == service else each for each in version.data["containers"]]
    data = version.data | {"containers": containers}
    version = replace(version, data=data, options=version.options | {service: options | {"depends_on": needed}})
    images = {**original.images, service: earlier.images[service]}
    return replace(original, version=version, images=images, kept=earlier.kept | original.kept)


def read_manifest(manager: Manager, keys: Sequence[Key], manifest: Manifest) -> Original:
    """Return the app that a snapshot describes."""
    fields = {"number": manifest.revision, "json": manifest.json, "signature": manifest.signature}
    revision: Revision = manager.registry.get("tfgrid.workloads.revision.1").convert(fields)
    if not _is_own(manifest.customer_tid, keys, manifest.reservation_id, revision):
        raise PermissionDenied(f"the app in this snapshot lacks your signature; {_OLD_KEY}")
    version = Version.read(manager, manifest.json, manifest.revision)
    try:
        known = manager.reservation_revisions(reservation_id=manifest.reservation_id, number=manifest.revision)
    except (NotFound, PermissionDenied):
        return Original(version, manifest.images, version.kept, keys, is_from_here=False)
    return Original(version, manifest.images, version.kept, keys, known.revisions[0].json == manifest.json)


def _is_own(tid: int, keys: Sequence[Key], reservation_id: int, revision: Revision) -> bool:
    return any(is_signed_by(Customer(tid, key), reservation_id, revision) for key in keys)


def find_repository(manager: Manager, keys: Sequence[Key], reservation_id: int) -> Repository:
    """Return the repository of a reservation's snapshots, with the last login that it had for it."""
    reply = manager.reservation_get(reservation_id=reservation_id, status=True)
    backup = reply.status.backup
    if not backup.repository:
        raise NotFound(f"reservation {reservation_id} has no backups", next_step="up --backup STORE")
    numbers = [reply.status.revision, *(snapshot.revision for snapshot in backup.snapshots[-1:])]
    if any(each.reverted for each in reply.status.workloads if each.workload_id == backup.workload_id):
        numbers.reverse()  # the new login may be why it has failed
    for number in numbers:
        original = read_original(manager, reply.reservation.customer_tid, keys, reservation_id, number)
        container = original.version.backup
        repository = read_repository(container, original.kept, keys) if container else None
        if repository and repository.url == backup.repository:
            return repository
    raise PermissionDenied(f"this key does not open {backup.repository}; {_OLD_KEY}")
