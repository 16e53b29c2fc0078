"""Reads the signed text that belongs to a snapshot, and from it, the login of a repository."""

from collections.abc import Callable, Collection, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass, field, replace
from functools import partial

from ...client.status._labels import AppLabel
from ...errors import Conflict, NotFound, PermissionDenied, Unavailable
from ...models.manager import Manager
from ...models.replies import Revision
from ...rules import SnapshotManifest
from ...rules.reservation._backups import EarlierRevisionText
from ...signing import Key
from ..revisions._base import Customer, Version, is_signed_by, read_digests
from ..revisions._entries import ContainerEntry
from ..revisions._rollback import RollbackTarget, read_target
from ..sealing._kept import Kept, open_copy
from ._container import read_repository
from ._repository import Repository
from ._snapshots import list_own_points

_OLD_KEY = "if you have replaced your key since, add --old-key KEY"


@dataclass(frozen=True)
class OriginalApp:
    """The signed definition of the app that a backup snapshot or a copy comes from, with the customer's keys.

    The signature is verified: a forged text could send her secrets anywhere.
    """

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


def read_original(manager: Manager, tid: int, keys: Sequence[Key], reservation_id: int, number: int) -> OriginalApp:
    """Return a revision at the server. The current one stands in if it orders the same, as after a change of key."""
    (revision,) = manager.reservation_revisions(reservation_id=reservation_id, number=number).revisions
    (current,) = manager.reservation_revisions(reservation_id=reservation_id, current=True).revisions
    wanted = Version.read(manager, revision.json, number)
    signed = [candidate for candidate in (revision, current) if _is_own(tid, keys, reservation_id, candidate)]
    versions = [Version.read(manager, candidate.json, candidate.number) for candidate in signed]
    if not versions or versions[0].orders() != wanted.orders():
        raise PermissionDenied(f"revision {number} of reservation {reservation_id} lacks your signature; {_OLD_KEY}")
    original = OriginalApp(versions[0], read_digests(revision), versions[0].kept | versions[-1].kept, keys)
    if revision.outcome != "reverted":
        return original
    read = partial(read_original, manager, tid, keys, reservation_id)
    return _revert_failed(manager, reservation_id, number, original, read)


def read_as_it_ran(manager: Manager, reservation_id: int, customer: Customer | None, number: int) -> RollbackTarget:
    """Return a revision as the target of a restore in place. Like a rollback, that only warns of another signer."""
    targets = list[RollbackTarget]()

    def read(number: int) -> OriginalApp:
        target = read_target(manager, reservation_id, customer, number)
        targets.append(target)
        return OriginalApp(target.version, target.images, target.kept, keys=())

    original = read(number)
    if targets[0].is_reverted:
        original = _revert_failed(manager, reservation_id, number, original, read)
    return RollbackTarget(original.version, original.images, original.kept, all(target.is_own for target in targets))


def _revert_failed(
    manager: Manager, reservation_id: int, number: int, original: OriginalApp, read: Callable[[int], OriginalApp]
) -> OriginalApp:
    """Return a revision in which each service that was reverted has the version that last ran before it."""
    history = manager.reservation_revisions(reservation_id=reservation_id).revisions
    for service_id in original.version.services.keys() - original.images.keys():
        numbers = [past.number for past in history if past.number < number and service_id in read_digests(past)]
        if numbers:
            original = _revert_service(original, read(max(numbers)), service_id)
    return _drop_services(original, ())


def _revert_service(original: OriginalApp, earlier: OriginalApp, service_id: int) -> OriginalApp:
    """Return an app with the earlier version of a service, which its node ran when the signed one had failed."""
    version = original.version
    service = earlier.version.services[service_id]
    deleted_volumes = {f"-{number}" for number in earlier.version.volumes.keys() - version.volumes.keys()}
    if any(mount["volume_id"] in deleted_volumes for mount in service.fields["volumes"]):
        return original  # the customer has removed it with its data
    earlier_sites = {site.name: site for site in earlier.version.sites if site.workload_id == service_id}
    sites = tuple(earlier_sites.get(site.name, site) for site in version.sites)
    version = _with_containers(replace(version, sites=sites), version.containers | {service_id: service})
    images = {**original.images, service_id: earlier.images.get(service_id, "")}
    return replace(original, version=version, images=images, kept=earlier.kept | original.kept)


def _drop_services(original: OriginalApp, service_ids: Collection[int]) -> OriginalApp:
    """Return an app without some services, and without the names and dependencies that lead to none."""
    version = original.version
    containers = {number: deepcopy(entry) for number, entry in version.containers.items() if number not in service_ids}
    names = {container.name for container in containers.values()}
    for container in containers.values():
        if dependencies := container.options.get("depends_on"):
            container.options["depends_on"] = {name: dependencies[name] for name in dependencies if name in names}
    sites = tuple(site for site in version.sites if site.workload_id in containers)
    return replace(original, version=_with_containers(replace(version, sites=sites), containers))


def _with_containers(version: Version, containers: Mapping[int, ContainerEntry]) -> Version:
    data = version.data.copy()
    data["containers"] = [container.fields for container in containers.values()]
    options = {number: volume.listed_options for number, volume in version.volumes.items()}
    options |= {number: container.listed_options for number, container in containers.items()}
    return replace(version, data=data, options=options)


def read_manifest(manager: Manager, keys: Sequence[Key], manifest: SnapshotManifest) -> OriginalApp:
    """Return the app that a snapshot describes, with each service as it ran."""
    original = _read_text(manager, keys, manifest, manifest)
    for text in manifest.earlier:
        earlier = _read_text(manager, keys, manifest, text)
        for service_id in sorted(earlier.version.services.keys() & text.workload_ids):
            original = _revert_service(original, earlier, service_id)
    original = _drop_services(original, manifest.unstarted)
    try:
        known = manager.reservation_revisions(reservation_id=manifest.reservation_id, number=manifest.revision)
    except NotFound, PermissionDenied:
        return replace(original, is_from_here=False)
    return replace(original, is_from_here=known.revisions[0].json == manifest.json)


def _read_text(
    manager: Manager, keys: Sequence[Key], manifest: SnapshotManifest, text: SnapshotManifest | EarlierRevisionText
) -> OriginalApp:
    """Verify one of the texts in a manifest, and return the app that it orders."""
    fields = {"number": text.revision, "json": text.json, "signature": text.signature}
    revision: Revision = manager.registry.get("tfgrid.workloads.revision.1").convert(fields)
    if not _is_own(manifest.customer_tid, keys, manifest.reservation_id, revision):
        raise PermissionDenied(f"the app in this snapshot lacks your signature; {_OLD_KEY}")
    version = Version.read(manager, text.json, text.revision)
    return OriginalApp(version, manifest.images, version.kept, keys)


def _is_own(tid: int, keys: Sequence[Key], reservation_id: int, revision: Revision) -> bool:
    return any(is_signed_by(Customer(tid, key), reservation_id, revision) for key in keys)


def find_repository(manager: Manager, keys: Sequence[Key], reservation_id: int, url: str = "") -> Repository:
    """Return a repository of a reservation, with the last login that it had for it. The default is its latest."""
    reply = manager.reservation_get(reservation_id=reservation_id, status=True)
    backup = reply.status.backup
    url = url or backup.repository
    if not url:
        raise NotFound(f"{AppLabel.of(reply)} has no backups", next_step="up --backup STORE")
    revisions = [point.snapshot.revision for point in list_own_points(reply) if point.url == url]
    numbers = [reply.status.revision, *sorted(set(revisions), reverse=True)]
    if any(workload.reverted for workload in reply.status.workloads if workload.workload_id == backup.workload_id):
        numbers.append(numbers.pop(0))  # the new login may be why it has failed
    for number in numbers:
        try:
            original = read_original(manager, reply.reservation.customer_tid, keys, reservation_id, number)
        except NotFound as error:
            raise Unavailable(f"the server no longer has the login of this repository; give --from {url}") from error
        repository = read_repository(original.version.backup, original.kept, keys)
        if repository and repository.url == url:
            return repository
    raise PermissionDenied(f"this key does not open {url}; {_OLD_KEY}")
