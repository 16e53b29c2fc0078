"""What backups refuse, what they leave out, and what could take them down with their app."""

from collections.abc import Iterable, Iterator
from contextlib import suppress

import msgspec

from ...common.words import date, duration
from ...errors import Conflict, Hint, Message, NotFound, as_warning, printable
from ...models.documents import Reservation
from ...models.manager import Manager
from ...models.replies import ReservationWithStatus
from ...rules import ContainerReport, WorkloadOptions, options_in, parse_gwid, report_of
from ...rules.hosting._build_record import BuildRecord
from ...rules.hosting._data_copies import HOW_TO_KEEP, list_copied_folders, list_mounted_files, name_without
from ...rules.hosting._uploads import CODE_VOLUME
from ...rules.reservation._saved_folders import match_services
from ...rules.validation._end_warnings import ends_too_early
from ..inputs._sources import Sources
from ..revisions._base import Version, read_present
from ..revisions._entries import ContainerEntry
from ..sealing._kept import has_copy, iter_boxes
from ._folders import KeptSizes, list_declared_folders, list_used_folders, list_volume_names, read_reports
from ._repository import SESSION_TOKEN
from ._store import BackupStore, find_store_of

_ADD_BACKUPS = Hint("--backup STORE adds them", "The page of the app can turn them on")
NO_BACKUPS = Message(t"No backups: its data has one copy, on its node. {_ADD_BACKUPS}.")


def review_backups(manager: Manager, reservation: Reservation, version: Version, ends: int) -> list[str]:
    """Return the lines of a plan about the backups of a version, or raise `Conflict` if they cannot work."""
    container = version.backup
    backup = version.backup_options.backup
    if container is None or backup is None:
        has_data = any(volume.name != CODE_VOLUME for volume in version.volumes.values())
        return [NO_BACKUPS] if has_data or list_used_folders(reservation, version) else []
    tid = reservation.customer_tid
    folders = ", ".join([*list_volume_names(version), "the data folders of its images"])
    lines = [
        f"Backups of {folders} go to {backup.to}, every {duration(backup.every)}.",
        f"They leave out {', '.join(_list_left_out(reservation, version))}.",
    ]
    if lacking := list_unreadable(version, manager.phonebook.get(tid).pubkey):
        lines.append(
            as_warning(
                f"only its node can read the secrets of {', '.join(lacking)}, so it cannot be restored elsewhere. "
                "Give them once more."
            )
        )
    if SESSION_TOKEN in container.fields["secret_environment"]:
        lines.append(as_warning(f"backups fail once {SESSION_TOKEN} expires. A login without one needs no renewal."))
    if store := find_store_of(manager, tid, backup.to):
        check_apart(store, container.fields["node_id"])
        lines += _warn_of_store(manager, store, container.fields["node_id"], ends)
    return lines


def check_apart(store: BackupStore, node_id: str) -> None:
    """Refuse an app on the node or the gateway of its store."""
    if node_id in store.node_ids:
        role = "runs" if node_id == store.node_id else "has its gateway"
        message = f"the store {store.name} {role} on the node of this app, so both would be lost together"
        raise Conflict(f"{message}; use another node or another store", next_step="node list")


def list_unreadable(version: Version, public_key: str) -> list[str]:
    """Return the names of the containers with a secret of which the holder of a key has no copy."""
    names = []
    for container in version.containers.values():
        boxes = iter_boxes([container.fields], [container.options])
        if not all(has_copy(version.kept, box, public_key) for box in boxes):
            names.append(container.name or str(container.id))
    return names


def list_loose_folders(
    reservation: Reservation, version: Version, *, with_unused: bool = True, kept: KeptSizes | None = None
) -> dict[str, str]:
    """Return the paths whose data is in no snapshot, or not in one with some ``kept`` folders, by service.

    A guard also needs the unused folders, as the program can write there when it ends.
    """
    folders_by_service = {}
    for result in reservation.results:
        number = parse_gwid(result.workload_id).workload_id
        if service := version.services.get(number):
            report = report_of(result)
            saved = report.saved_folders if kept is None else kept.get(service.name or str(number), ())
            left_out = {*saved, *(mount["mountpoint"] for mount in service.fields["volumes"])}
            left_out.update(() if with_unused else report.unused_folders)
            if folders := [folder for folder in report.own_data if folder not in left_out]:
                folders_by_service[service.name or result.workload_id] = _name_folders(service, folders, report)
    return folders_by_service


def _name_folders(service: ContainerEntry, folders: Iterable[str], report: ContainerReport) -> str:
    """Join folders on no volume. Their mounted files come back, unless they are copies that were written to."""
    files = set(list_mounted_files(options_in({"options": service.options}))) - set(report.written_copies or ())
    names = (folder if folder in report.written_folders else name_without(folder, files) for folder in folders)
    return printable(" and ".join(names))


def list_code_folders(version: Version) -> dict[str, str]:
    """Return the folders whose mount of the code is left out, by service. What the app writes there is on no volume."""
    folders_by_service = {}
    for number, service in version.services.items():
        if folders := BuildRecord.read(service.digests).code_folders:
            folders_by_service[service.name or str(number)] = printable(" and ".join(folders))
    return folders_by_service


def warn_of_empty_folders(
    manager: Manager, copy: Version, original_id: int, kept: KeptSizes, sources: Sources
) -> list[str]:
    """Return a warning for each service of a copy that has data outside the volumes and the ``kept`` folders.

    The node of the original has reported these folders. For an app that is gone, only the registry knows them.
    """
    folders_by_service = {}
    reports = {}
    if original_id:
        original = read_present(manager, original_id, None)
        reservation = original.reply.reservation
        folders_by_service = list_loose_folders(reservation, original.current, with_unused=False, kept=kept)
        reports = read_reports(reservation, original.current)
    declared = list_declared_folders(manager, copy, sources)
    saved = {now: kept[then] for then, now in match_services(kept, declared, is_same_app=False).items()}
    for container in copy.services.values():
        name = container.name or str(container.id)
        report = reports.get(name, ContainerReport())
        left_out = {*saved.get(name, ()), *report.unused_folders}
        if folders := [folder for folder in declared.get(name, ()) if folder not in left_out]:
            label = container.name or f"container {container.id}"
            folders_by_service[label] = _name_folders(container, folders, report)
    warnings = [
        as_warning(f"the data of {service} in {folders} is on no volume and in no snapshot, so it starts empty.")
        for service, folders in folders_by_service.items()
    ]
    for service, paths in list_code_folders(copy).items():
        warnings.append(as_warning(f"what {service} has written beside its code in {paths} is in no snapshot."))
    return [*warnings, *_warn_of_copied_folders(copy)]


def _warn_of_copied_folders(version: Version) -> Iterator[str]:
    for service in version.services.values():
        options = msgspec.convert(service.options, WorkloadOptions)
        if paths := printable(" and ".join(list_copied_folders(options, options))):
            yield as_warning(f"what {service.name} has written to {paths} is in no snapshot. {HOW_TO_KEEP}.")


def describe_replaced(old: ReservationWithStatus) -> list[str]:
    """Return the lines of a plan that say how long a replaced reservation keeps its data."""
    status = old.status
    label = f"Reservation {old.reservation.id}"
    if status.expired:
        verb = "is suspended" if any(suspension.kept_until for suspension in status.suspensions) else "has expired"
        return [
            f"{label} {verb}, and its data is deleted at {date(status.kept_until)}, also if the new one still "
            "waits for a payment then. Its snapshots stay, and restore --node can finish with the last one."
        ]
    deleted_at = status.ends + status.grace
    return [f"{label} will be stopped, and keeps its data until you delete it, at most until {date(deleted_at)}."]


def _list_left_out(reservation: Reservation, version: Version) -> Iterator[str]:
    yield "all other files"
    for service, folders in list_loose_folders(reservation, version, with_unused=False).items():
        yield f"the data of {service} in {folders}"
    if version.data["zdbs"]:
        yield "its 0-db"


def _warn_of_store(manager: Manager, store: BackupStore, node_id: str, ends: int) -> Iterator[str]:
    def find_farmer(node_id: str) -> int:
        return manager.directory.get_farm(manager.directory.get_node(node_id).farm_id).threebot_id

    with suppress(NotFound):  # a lost node
        if find_farmer(node_id) == find_farmer(store.node_id):
            yield as_warning(f"one farmer has both this app and its store {store.name}.")
    store_end = max(store.status.ends, store.status.renewal.until)
    if ends_too_early(store_end, ends, store.reservation.epoch, is_private=store.status.private):
        yield as_warning(f"the store {store.name} ends first, on {date(store_end)}, with all its backups.")
