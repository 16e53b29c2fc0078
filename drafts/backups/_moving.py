"""The revisions of a move. Each follows from the two reservations alone, so that a move can resume anywhere."""

from collections.abc import Collection

import msgspec

from ...errors import Conflict, InputError
from ...models.manager import Manager
from ...rules import RestoreRequest, read_resumed
from .._carrying import record_sharing
from .._plan import PlannedData, RunningReservation, plan
from ..inputs._sources import Sources
from ..inputs._types import RevisionFields
from ..revisions._base import Customer, RevisionBase
from ..revisions._data import HIDE_DATA
from ..revisions._edits import copy_current
from ..revisions._entries import ensure_options
from ..revisions._matching import FIXED_KINDS
from ..revisions._propose import Change, label_of, propose
from ..sealing._kept import make_copies, open_copy
from ._checks import list_code_folders, list_loose_folders
from ._container import add_to_revision, carry_over
from ._copy import AppCopy, find_missing_folders, renumber
from ._folders import read_reports
from ._repository import Repository
from ._revisions import retry_services, write_restore
from ._sizes import Sizes, grow_volumes


def check_movable(old: RevisionBase, agreed: Collection[str]) -> None:
    """Refuse an app that would not arrive whole. ``agreed`` names the services whose loose data can stay behind."""
    old.refuse_unfilled()
    if any(old.current.data[kind] for kind in FIXED_KINDS):
        error = Conflict(
            f"{old.label} has a 0-db or a Kubernetes machine, whose data cannot move",
            next_step=f"restore {old.label.argument} --node NODE",
        )
        error.add_note(
            "A restore takes its containers and volumes along. Stop the app first, so that no write is lost."
        )
        raise error
    if old.waiting and not read_resumed(old.waiting.text):
        message = f"revision {old.waiting.number} of {old.label} waits; move once that runs, or take it back"
        raise Conflict(message, next_step=old.label.status_command)
    old.refuse_unrestored()
    if old.current.backup and old.current.backup.id in old.unsuccessful():
        if old.reply.status.backup.unrestored:
            message = f"the last restore of {old.label} has failed; take that back first, which keeps its data"
            raise Conflict(message, next_step=f"rollback {old.label.argument}")
        message = f"the backups of {old.label} do not run as they are signed; correct their settings first"
        raise Conflict(message, next_step="up --backup STORE")
    if failed_ids := old.unsuccessful() & old.current.containers.keys():
        labels = [label_of(old, workload_id) for workload_id in sorted(failed_ids)]
        message = f"{', '.join(labels)} does not run as it is signed; roll back, correct or stop that first"
        raise Conflict(message, next_step=f"ps {old.label.selection}")
    _refuse_loose_data(old, {name.strip().lower() for name in agreed})


def _refuse_loose_data(old: RevisionBase, names: Collection[str]) -> None:
    """Refuse an app with data that no snapshot has, unless ``names`` has its service."""
    for service, folders in list_loose_folders(old.reply.reservation, old.current).items():
        if service.lower() not in names:
            advice = f"mount a volume there with up, or give {HIDE_DATA} {service}"
            error = Conflict(f"the data of {service} in {folders} is on no volume, and would stay behind; {advice}")
            reports = read_reports(old.reply.reservation, old.current).values()
            if any(report.image_volumes and not report.saves_folders for report in reports):
                error.add_note("The data folders of images move, too, once its farmer has upgraded the node.")
            raise error
    for service, folders in list_code_folders(old.current).items():
        if service.lower() not in names:
            advice = f"if that is data, save it with workload export; then give {HIDE_DATA} {service}"
            raise Conflict(f"what {service} has written beside its code in {folders} would stay behind; {advice}")


def list_active(old: RevisionBase) -> set[int]:
    """Return the services of an app that run, or that only its move has stopped."""
    services = old.current.services.keys()
    return (services - old.current.stopped) | (services & read_resumed(old.current.text))


def stop_replaced(manager: Manager, old: RevisionBase, now: int) -> Change:
    """Build the revision that stops all services of an app, and records which of them ran."""
    if old.current.stopped == old.current.services.keys() and not old.waiting:
        return Change(old)
    data = _run_only(old, ())
    data["resume"] = sorted(list_active(old))
    return propose(manager, old, data, (), now)


def start_replaced(manager: Manager, old: RevisionBase, now: int) -> Change:
    """Build the revision that starts what `stop_replaced` has stopped, after a move has failed."""
    return propose(manager, old, _run_only(old, list_active(old)), (), now)


def align_copy(
    manager: Manager,
    new: RevisionBase,
    customer: Customer,
    copy: AppCopy,
    now: int,
    restore: RestoreRequest | None = None,
) -> Change:
    """Build the revision that applies to a copy the changes that were made to its original since the move began.

    ``restore`` preloads it once more, with a snapshot that has its new uploaded images.
    """
    names = {site.name for site in copy.sites}
    unpublished = [site.name for site in new.latest_sites() if site.name not in names]
    made = plan(manager, copy.make_spec(), customer.tid, Sources(), now, RunningReservation(new, unpublished))
    InputError.raise_if_any(made.problems)
    record_sharing(made, new)
    data = made.as_revision()
    grow_volumes(data, new.current, {})  # an earlier snapshot can have needed more
    _reuse_boxes(data, made, new, customer)
    container = carry_over(new)
    original = copy.original.version
    if container and restore:
        container.options["restore"] = msgspec.to_builtins(restore)
    if container and original.backup:
        pairs = zip(original.data["volumes"], data["volumes"], strict=True)
        ids = {f"-{old['workload_id']}": f"-{volume['workload_id']}" for old, volume in pairs}
        mounts = original.backup.fields["volumes"]
        container.fields["volumes"] = [{**mount, "volume_id": ids[mount["volume_id"]]} for mount in mounts]
    data = add_to_revision(manager, new, data, container, now)
    data["kept"] = make_copies(customer.key.public_key, made.plaintexts)
    removed = new.current.services.keys() - {fields["workload_id"] for fields in data["containers"]}
    return propose(manager, new, data, removed, now)


def _reuse_boxes(data: RevisionFields, made: PlannedData, new: RevisionBase, customer: Customer) -> None:
    """Put back the boxes whose content is the same, so that their containers do not change."""

    def choose_box(box: str, earlier_box: str) -> str:
        if open_copy(new.newest.kept, earlier_box, [customer.key]) == made.plaintexts[box]:
            return earlier_box
        return box

    for index, old in made.earlier.items():
        fields = data["containers"][index]
        for name, box in fields["secret_environment"].items():
            fields["secret_environment"][name] = choose_box(box, old.fields["secret_environment"].get(name, ""))
        options = ensure_options(data, fields["workload_id"])
        if sealed_options := options.get("sealed"):
            options["sealed"] = choose_box(sealed_options, old.options.get("sealed", ""))


def preload(
    manager: Manager,
    new: RevisionBase,
    customer: Customer,
    source: Repository,
    snapshot: str,
    now: int,
    sizes: Sizes | None = None,
) -> Change:
    """Build the revision that restores a snapshot into a copy, which stays stopped."""
    restore = RestoreRequest(snapshot, new.next, source.url, preload=True)
    data = _run_only(new, ())
    grow_volumes(data, new.current, sizes or {})
    retry_services(new, data)
    return propose(manager, new, write_restore(manager, new, customer, data, restore, source), (), now)


def cut_over(
    manager: Manager,
    old: RevisionBase,
    new: RevisionBase,
    customer: Customer,
    source: Repository,
    snapshot: str,
    now: int,
    sizes: Sizes | None = None,
) -> Change:
    """Build the revision that restores the last snapshot into a copy, and starts what ran in the original."""
    starting = new.current.services.keys() - _find_copies(old, new, old.current.services.keys() - list_active(old))
    if find_missing_folders(old.current).missing_folders:
        starting = set()
    restore = RestoreRequest(snapshot, new.next, source.url)
    data = write_restore(manager, new, customer, _run_only(new, starting), restore, source)
    data["down"] = sorted(_find_copies(old, new, old.current.down))
    grow_volumes(data, new.current, sizes or {})
    return propose(manager, new, data, (), now)


def _find_copies(old: RevisionBase, new: RevisionBase, old_ids: Collection[int]) -> set[int]:
    """Return the ids that some services of an app have in its copy."""
    new_ids = renumber(old.current)
    labels = {old.current.services[old_id].name or new_ids[old_id] for old_id in old_ids}
    return {service.id for service in new.current.services.values() if (service.name or service.id) in labels}


def _run_only(present: RevisionBase, running: Collection[int]) -> RevisionFields:
    """Return the current data, with all other services stopped."""
    data = copy_current(present)
    for workload_id in present.current.services:
        options = ensure_options(data, workload_id)
        options["stopped"] = workload_id not in running
    return data
