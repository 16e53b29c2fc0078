"""Writes a revision with the containers of an earlier one. Volumes stay as they are, with their data."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from copy import deepcopy
from dataclasses import replace
from itertools import count
from typing import NamedTuple

from ...client.status._labels import AppLabel
from ...errors import Conflict, InputError
from ...models.manager import Manager
from ...models.replies import Revision
from ...rules import parse_gwid
from ..backups._container import add_to_revision, carry_over
from ..fields import ContainerFields, OptionFields, WrittenData
from ..images._checks import ImageSettings
from ..inputs._defaults import NO_ADDRESS
from ..inputs._sources import Sources
from ..inputs._types import RevisionFields, as_written_container
from ..sealing._kept import Kept, drop_known
from ._base import Customer, RevisionBase, Version, complete_data, is_signed_by, read_digests
from ._code_folders import select_workloads
from ._data import FindFolders, add_data_plan, warn_of_returning_files
from ._data_plan import list_known_folders
from ._endings import list_done
from ._entries import ContainerEntry, list_revisable_ids
from ._mounts import keep_filled_volumes
from ._propose import NOT_OWN, Change, ids_to_delete, propose
from ._running import add_running, pin_image
from ._sites import sites_after
from ._stopping import stays_stopped


class RollbackTarget(NamedTuple):
    """The revision whose services a rollback brings back."""

    version: Version
    images: Mapping[int, str]  # the digests that ran, by workload id
    kept: Kept
    is_own: bool  # whether it is signed with the customer's key
    is_reverted: bool = False  # whether a node has rolled one of its containers back


def rollback(
    manager: Manager,
    present: RevisionBase,
    customer: Customer | None,
    now: int,
    *,
    to: int = 0,
    delete_data: Iterable[str] = (),
    sources: Sources | None = None,
) -> tuple[int, Change]:
    """Return the number of the target revision, and the change. The default target is the last that fully ran.

    Images are pinned to the digests that ran then, since a tag may have moved. Containers keep their public names.
    ``sources`` says whether, and with which logins, registries are asked where those images keep their data.
    """
    if not present.runs:
        raise Conflict(f"{present.label} does not run", next_step=present.label.status_command)
    number = to or _find_last_good(manager, present)
    target = read_target(manager, present.id, customer, number)
    data, remarks = roll_back_data(manager, present, customer, target, now)
    deleted_ids = ids_to_delete(present, select_workloads(delete_data), list_revisable_ids(data))
    sources = sources or Sources()
    images = ImageSettings(manager, sources.logins, asks=sources.asks_registries)
    change = propose(manager, present, data, deleted_ids, now)
    change = add_rollback_data_plan(manager, change, number, images.find_folders)
    remarks += warn_of_returning_files(manager, change)
    return number, replace(change, remarks=[*change.remarks, *remarks], sites=sites_after(manager, change))


def read_target(manager: Manager, reservation_id: int, customer: Customer | None, number: int) -> RollbackTarget:
    """Return a revision as it was signed. Raise `InputError` if it never took effect."""
    (revision,) = manager.reservation_revisions(reservation_id=reservation_id, number=number).revisions
    if number > 1 and not revision.since:
        label = AppLabel.of(manager.reservation_get(reservation_id=reservation_id, status=True))
        message = f"revision {number} was never applied: it is {revision.outcome}"
        raise InputError(message, path="--to", next_step=f"reservation history {label.argument}")
    version = Version.read(manager, revision.json, number)
    is_own = customer is None or is_signed_by(customer, reservation_id, revision)
    return RollbackTarget(version, read_digests(revision), version.kept, is_own, revision.outcome == "reverted")


def roll_back_data(
    manager: Manager, present: RevisionBase, customer: Customer | None, target: RollbackTarget, now: int
) -> tuple[RevisionFields, list[str]]:
    """Return the current data with the services of an earlier revision, and warnings. Backups stay as they are."""
    current = present.current
    present = add_running(manager, present, customer, current.services)
    services = list(_bring_back_services(present, target.version, target.images))
    written: WrittenData = {**current.data, "containers": [service.fields for service in services]}
    data: RevisionFields = {**complete_data(manager, present, written, now), "options": []}
    data["options"] += [service.listed_options for service in services]
    data["options"] += [volume.listed_options for volume in current.volumes.values()]
    sites = [site for service in services for site in current.sites if site.workload_id == service.id]
    if sites:
        data["publish"] = sites
    data["share"] = sorted({*current.sharing.share, *target.version.sharing.share})
    data["kept"] = drop_known(target.kept, current.kept)
    data = add_to_revision(manager, present, data, carry_over(present), now)
    remarks = []
    if _list_reach(services) != _list_reach(target.version.services.values()):
        remarks.append("Open ports and shared networks do not go back. To change them, use up with --open or --join.")
    if present.is_own and not target.is_own:
        remarks.append(NOT_OWN.format(present.id))
    return data, remarks


def add_rollback_data_plan(manager: Manager, change: Change, number: int, ask_registry: FindFolders) -> Change:
    """Return a change that goes back to some revision, with what it does to data.

    Its images have lost their tags by being pinned. If no registry answers, those tags can tell where the data is.
    """
    (revision,) = manager.reservation_revisions(reservation_id=change.present.id, number=number).revisions
    digests = read_digests(revision)
    known_folders = {}
    for service in Version.read(manager, revision.json, number).services.values():
        image = service.fields["flist"]
        pinned_image = pin_image(image, digests.get(service.id, ""))
        known_folders[pinned_image] = list_known_folders(image)

    def find_folders(container: Mapping[str, object]) -> Collection[str] | None:
        folders = ask_registry(container)
        if folders is None:
            return known_folders.get(as_written_container(container).get("flist") or "")
        return folders

    return add_data_plan(manager, change, find_folders, is_from_file=False)


def has_changed_since(manager: Manager, present: RevisionBase, number: int) -> bool:
    """Return whether a revision after some number has done more than to stop, start, back up or restore."""
    revisions = manager.reservation_revisions(reservation_id=present.id).revisions
    return _find_last_change(present, revisions) > number


def _find_last_good(manager: Manager, present: RevisionBase) -> int:
    """Return the last revision that fully ran before the latest change. A stop or a start is no change.

    A restore that has not succeeded is one, so that a rollback takes it back.
    """
    revisions = manager.reservation_revisions(reservation_id=present.id).revisions
    latest = _find_last_change(present, revisions)
    restore = present.current.restore
    if restore and restore.number >= latest and restore.number > present.reply.status.backup.restored:
        present.refuse_unrestored()
        latest = restore.number
    good = [revision.number for revision in revisions if revision.outcome == "ok" and revision.number < latest]
    if not good:
        message = f"{present.label} has no earlier revision that ran completely; name one with --to"
        raise Conflict(message, next_step=f"reservation history {present.label.argument}")
    return max(good)


def _find_last_change(present: RevisionBase, revisions: Iterable[Revision]) -> int:
    backup_ids = present.current.containers.keys() - present.current.services.keys()

    def is_change(revision: Revision) -> bool:
        changes = [step for step in revision.plan if not step.fields or set(step.fields) - {"stopped", "rerun"}]
        changed_workloads = {step.workload_id for step in changes}
        return bool(revision.since and changed_workloads - backup_ids)

    return max((revision.number for revision in revisions if is_change(revision)), default=1)


def _bring_back_services(
    present: RevisionBase, earlier: Version, digests: Mapping[int, str]
) -> Iterator[ContainerEntry]:
    """Yield the services of an earlier version. One that was removed since gets a new id and a new address."""
    current_services = present.current.services
    free_ids = count(present.last_id + 1)
    workloads = present.reply.status.workloads
    running_digests = {parse_gwid(workload.workload_id).workload_id: workload.image_digest for workload in workloads}
    ids = {number: _choose_workload_id(each, current_services, free_ids) for number, each in earlier.services.items()}
    leaving_ids = current_services.keys() - ids.values()
    for earlier_id, service in deepcopy(earlier.services).items():
        fields = service.fields
        _check_mounts(present, earlier, fields)
        fields["workload_id"] = ids[earlier_id]
        current_service = current_services.get(service.id)
        if current_service:
            fields["network_connection"] = current_service.fields["network_connection"]
        else:
            for connection in fields["network_connection"]:
                connection["ipaddress"] = NO_ADDRESS
        digest = digests.get(earlier_id, "")
        has_same_tag = current_service is not None and current_service.fields["flist"] == fields["flist"]
        if not has_same_tag or running_digests.get(service.id) != digest:
            fields["flist"] = pin_image(fields["flist"], digest)
        if running := present.running.get(service.id, current_services.get(service.id)):
            keep_filled_volumes(service, running)
        _keep_current_state(present, service)
        _keep_current_reach(present, service, leaving_ids)
        yield service


def _choose_workload_id(
    service: ContainerEntry, current_services: Mapping[int, ContainerEntry], free_ids: Iterator[int]
) -> int:
    """Return the id for an earlier service: its own, that of the service that has its name now, or a new one."""
    if service.id in current_services:
        return service.id
    for current_service in current_services.values():
        if service.name and current_service.name.lower() == service.name.lower():
            return current_service.id
    return next(free_ids)


def _keep_current_state(present: RevisionBase, service: ContainerEntry) -> None:
    """Give an earlier service today's state and counters, so that these do not stop, start or restart it."""
    service.options.pop("stopped", None)
    service.options.pop("attempt", None)
    service.options.pop("pull", None)
    service.options.pop("rerun", None)
    service.options.pop("has_run", None)
    if stays_stopped(present, service.id):
        service.options["stopped"] = True
    current_options = present.current.get_options(service.id)
    if attempt := current_options.get("attempt"):
        service.options["attempt"] = attempt
    if rerun := current_options.get("rerun"):
        service.options["rerun"] = rerun
    if current_options.get("has_run"):
        service.options["has_run"] = True
    if current_options.get("restart") == "unless-done" and service.id in list_done(present.reply):
        service.options.setdefault("restart", "unless-done")  # with "always", a job would run again and again
    running_options = present.running[service.id].options if service.id in present.running else current_options
    if pull := running_options.get("pull"):
        service.options["pull"] = pull


def _keep_current_reach(present: RevisionBase, service: ContainerEntry, leaving_ids: Collection[int]) -> None:
    """Give an earlier service today's public ports and networks. In those that it had, it answers as it did then.

    It also gets back its own from the services that the rollback removes, as it does after it was renamed.
    """
    today = _get_options_of_today(present, service.id)
    leaving = [_get_options_of_today(present, number) for number in leaving_ids]
    left_ports = {port for options in leaving for port in options.get("ports", {})}
    left_networks = {name for options in leaving for name in options.get("shared_networks", {})}
    earlier_ports = service.options.pop("ports", {})
    earlier_names = service.options.pop("shared_networks", {})
    if ports := _merge_reach(earlier_ports, today.get("ports", {}), left_ports):
        service.options["ports"] = ports
    if networks := _merge_reach(earlier_names, today.get("shared_networks", {}), left_networks):
        service.options["shared_networks"] = networks


def _get_options_of_today(present: RevisionBase, workload_id: int) -> OptionFields:
    running = present.running.get(workload_id)
    return running.options if running else present.current.get_options(workload_id)


def _merge_reach[T](earlier: Mapping[str, T], today: Mapping[str, T], left: Collection[str]) -> dict[str, T]:
    """Return today's entries, and those earlier ones that others have left, with their earlier values."""
    return dict(today) | {name: value for name, value in earlier.items() if name in today or name in left}


def _list_reach(services: Iterable[ContainerEntry]) -> set[str]:
    """Return the public ports and the shared networks of some services."""
    options = [service.options for service in services]
    return {name for entry in options for name in (*entry.get("ports", ()), *entry.get("shared_networks", ()))}


def _check_mounts(present: RevisionBase, earlier: Version, container: ContainerFields) -> None:
    deleted_volume_ids = earlier.volumes.keys() - present.current.volumes.keys()
    for volume_id in deleted_volume_ids:
        references = (f"-{volume_id}", f"{present.id}-{volume_id}")
        if any(mount["volume_id"] in references for mount in container["volumes"]):
            name = earlier.volumes[volume_id].name or volume_id
            message = f"revision {earlier.number} mounts the volume {name}, which is deleted"
            error = Conflict(message, next_step=f"reservation history {present.label.argument}")
            error.add_note("To get it with an empty volume, use up with that file.")
            raise error
