"""The revisions that turn backups on or off, that restore a snapshot, and that follow a change of key."""

from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from copy import deepcopy
from dataclasses import replace

import msgspec

from ...errors import UP, Conflict, InputError, Message, NotFound
from ...models.manager import Manager
from ...models.replies import StatusSnapshot
from ...rules import SOURCE_PREFIX, RestoreRequest, parse_gwid, with_fields
from ...rules.status._workloads import refine_status
from ...signing import Key
from ..fields import MountFields
from ..inputs._types import RevisionFields
from ..revisions._base import Customer, RevisionBase, Version, is_signed_by
from ..revisions._data import add_data_plan
from ..revisions._edits import copy_current, seal_for
from ..revisions._propose import DELETE_DATA, Change, json_of, propose
from ..revisions._rollback import add_rollback_data_plan, has_changed_since, roll_back_data
from ..sealing._kept import iter_boxes, make_copies, open_copy
from ._checks import review_backups
from ._container import BackupConfig, add_to_revision, carry_over, write_login
from ._folders import ADD_VOLUME, SnapshotContents, list_used_folders, require_kept_feature, review_restore
from ._originals import read_as_it_ran
from ._repository import Repository
from ._sizes import grow_volumes
from ._snapshots import list_own_points
from ._source import RestoreSource


class _Sealer:
    """Encrypts the passwords of an app's backup repository for its node, and keeps copies for the customer."""

    def __init__(self, manager: Manager, present: RevisionBase, customer: Customer | None) -> None:
        self._manager = manager
        self._present = present
        self._customer = customer
        self._plaintexts = dict[str, str]()

    def seal(self, text: str) -> str:
        services = list(self._present.current.services.values())
        if not services:
            raise Conflict(f"{self._present.label} has no containers, so it cannot have backups")
        box = seal_for(self._manager, services[0], text)
        self._plaintexts[box] = text
        return box

    def add_copies(self, data: RevisionFields) -> RevisionFields:
        if self._customer:  # a server that names another key must not learn the secrets
            public_key = self._customer.key.public_key
        else:
            public_key = self._manager.phonebook.get(self._present.reply.reservation.customer_tid).pubkey
        copies = data.get("kept", {}) | make_copies(public_key, self._plaintexts)
        return {**data, "kept": copies}


def write_backups(
    manager: Manager,
    present: RevisionBase,
    customer: Customer | None,
    data: RevisionFields,
    backups: BackupConfig | None,
    now: int,
) -> RevisionFields:
    """Return the data of a revision with its backups. None turns them off."""
    sealer = _Sealer(manager, present, customer)
    container = None
    if backups:
        container = carry_over(present)
        if container:
            container = backups.apply(container, sealer.seal)
        elif backups.repository:
            version = Version.read(manager, json_of(data))
            folders = list_used_folders(present.reply.reservation, version)
            require_kept_feature(manager, version, folders, ADD_VOLUME)
            container = backups.apply(None, sealer.seal)
            volume_ids = {f"-{volume['workload_id']}" for volume in data["volumes"]}
            mounts = _find_earlier_mounts(manager, present, customer)
            container.fields["volumes"] = [mount for mount in mounts if mount["volume_id"] in volume_ids]
    return sealer.add_copies(add_to_revision(manager, present, data, container, now))


def _find_earlier_mounts(manager: Manager, present: RevisionBase, customer: Customer | None) -> list[MountFields]:
    """Return the mounts of the last backup container that an app had. Its snapshots know volumes by these folders."""
    for listed in reversed(manager.reservation_revisions(reservation_id=present.id).revisions):
        (revision,) = manager.reservation_revisions(reservation_id=present.id, number=listed.number).revisions
        container = Version.read(manager, revision.json).backup
        if container and (customer is None or is_signed_by(customer, present.id, revision)):
            return container.fields["volumes"]
    return []


def write_restore(
    manager: Manager,
    present: RevisionBase,
    customer: Customer | None,
    data: RevisionFields,
    restore: RestoreRequest,
    source: Repository | None,
) -> RevisionFields:
    """Return the data of a revision with a restore. ``source`` opens its repository, if that is another one."""
    container = deepcopy(present.current.backup)
    if container is None:
        message = f"{present.label} has no backups now; turn them on first, or restore it as a new app"
        error = Conflict(message, next_step="up --backup STORE")
        error.add_note(f"That takes a new snapshot, so name this one then: --at {restore.snapshot[:8]}")
        raise error
    sealer = _Sealer(manager, present, customer)
    container.options["restore"] = msgspec.to_builtins(restore)
    if source:
        write_login(container, source, sealer.seal, SOURCE_PREFIX)
    return sealer.add_copies(add_to_revision(manager, present, data, container, now=0))


def retry_services(present: RevisionBase, data: RevisionFields) -> None:
    """Give failed and reverted services a new version in the data of a revision. A node tries each version once."""
    _add_attempts(data, present.unsuccessful() & present.current.services.keys())


def _retry_crashed_services(present: RevisionBase, data: RevisionFields) -> None:
    """Start crashed services anew, or their errors would stay for their whole backoff. No update is tried again."""
    crashed = {
        parse_gwid(workload.workload_id).workload_id
        for workload in present.reply.status.workloads
        if workload.status == "error" and not workload.reverted and refine_status(workload) != "late"
    }
    _add_attempts(data, crashed & present.current.services.keys())


def _add_attempts(data: RevisionFields, workload_ids: Collection[int]) -> None:
    for options in data["options"]:
        if options["workload_id"] in workload_ids:
            options["attempt"] = options.get("attempt", 0) + 1


def add_review(manager: Manager, change: Change) -> Change:
    """Return a change with the remarks about its backups, or raise `Conflict` if they cannot work."""
    if not change.text:
        return change
    reply = change.present.reply
    lines = review_backups(manager, reply.reservation, Version.read(manager, change.text), reply.status.ends)
    return replace(change, remarks=[*change.remarks, *lines])


def set_backups(
    manager: Manager, present: RevisionBase, backups: BackupConfig | None, now: int, customer: Customer | None = None
) -> Change:
    """Build the revision that turns backups on or changes them; None turns them off. The server has no ``customer``."""
    data = write_backups(manager, present, customer, copy_current(present), backups, now)
    change = propose(manager, present, data, (), now)
    if backups is None:
        return change
    return add_review(manager, change)


def restore_in_place(
    manager: Manager,
    present: RevisionBase,
    customer: Customer | None,
    snapshot: StatusSnapshot,
    now: int,
    *,
    source: Repository | None = None,
    data_only: bool = False,
    discard_present: bool = False,
    other_app: Version | None = None,
) -> Change:
    """Build the revision that restores a snapshot, with the images, sizes and secrets that the containers had then.

    ``source`` opens its repository, if that is not the present one. The containers stay as they are with ``data_only``,
    and for the snapshot of an ``other_app``. With ``discard_present``, the node takes no snapshot first.
    """
    status = present.reply.status
    if status.backup.preloading:
        message = f"reservation {present.id} waits for the end of a move"
        raise Conflict(message, next_step=f"move {status.replaces} --node NODE")
    restore = RestoreRequest(
        snapshot.snapshot_id, present.next, source.url if source else "", discard_present=discard_present
    )
    newest = present.newest.restore
    if newest and newest != present.current.restore and with_fields(newest, number=restore.number) == restore:
        return Change(present)
    is_foreign = source is not None and all(point.url != source.url for point in list_own_points(present.reply))
    data = copy_current(present)
    remarks = list[str]()
    rolls_back = not (data_only or is_foreign or other_app) and has_changed_since(manager, present, snapshot.revision)
    if rolls_back:
        data, remarks = _roll_back(manager, present, customer, snapshot, now)
    else:
        _retry_crashed_services(present, data)
    version = other_app or (None if is_foreign else _find_version(manager, present, snapshot.revision))
    saved = SnapshotContents(version, snapshot.kept, is_same_app=other_app is None)
    remarks += review_restore(manager, present, saved, rolls_back=rolls_back)
    grow_volumes(data, present.current, snapshot.sizes)
    with _advising_data_only(present, snapshot):
        change = propose(manager, present, write_restore(manager, present, customer, data, restore, source), (), now)
    if rolls_back:
        change = add_rollback_data_plan(manager, change, snapshot.revision, lambda _container: None)
    else:
        change = add_data_plan(manager, change, lambda _container: None, is_from_file=False)
    return replace(change, remarks=[*change.remarks, *remarks])


def _find_version(manager: Manager, present: RevisionBase, number: int) -> Version | None:
    if number:
        with suppress(NotFound):  # the server does not keep all revisions
            (revision,) = manager.reservation_revisions(reservation_id=present.id, number=number).revisions
            return Version.read(manager, revision.json)
    return None


def _roll_back(
    manager: Manager, present: RevisionBase, customer: Customer | None, snapshot: StatusSnapshot, now: int
) -> tuple[RevisionFields, list[str]]:
    """Return the current data with the services that a snapshot was taken of, and warnings."""
    try:
        target = read_as_it_ran(manager, present.id, customer, snapshot.revision)
        data, remarks = roll_back_data(manager, present, customer, target, now)
    except Conflict as error:  # they mount a volume that is deleted
        advice = "add a volume with that name again, and then restore only the data"
        raise Conflict(f"{error.message}; {advice}", next_step=_write_data_only(present, snapshot)) from error
    except NotFound as error:
        message = f"the server no longer has revision {snapshot.revision}; restore only the data"
        raise Conflict(message, next_step=_write_data_only(present, snapshot)) from error
    retry_services(present, data)
    return data, remarks


@contextmanager
def _advising_data_only(present: RevisionBase, snapshot: StatusSnapshot) -> Iterator[None]:
    """Reword the refusal to remove a service with data. A restore deletes none, so it has no flag for that."""
    try:
        yield
    except InputError as error:
        if all(problem.path != DELETE_DATA for problem in error.problems):
            raise
        message = f"revision {snapshot.revision} lacks a service that keeps data now; restore only the data"
        raise Conflict(message, next_step=_write_data_only(present, snapshot)) from error


def _write_data_only(present: RevisionBase, snapshot: StatusSnapshot) -> str:
    return f"restore {present.label.argument} --at {snapshot.snapshot_id[:8]} --data-only"


def restore_from(
    present: RevisionBase,
    customer: Customer,
    source: RestoreSource,
    now: int,
    *,
    data_only: bool,
    discard_present: bool,
) -> Change:
    """Build the revision of `restore_in_place` for a snapshot of any reservation or repository."""
    point = source.point
    backup = present.current.backup_options.backup
    is_own = point.reservation_id == present.id
    is_current_repository = is_own and backup is not None and backup.to == point.url
    remarks = list[str]()
    if not is_own:
        others = t"If the data needs others, deploy those with {UP}."
        remarks.append(Message(t"Its images and settings stay as they are. " + others))
    change = restore_in_place(
        source.manager,
        present,
        customer,
        point.snapshot,
        now,
        source=None if is_current_repository else source.repository,
        data_only=data_only,
        discard_present=discard_present,
        other_app=None if is_own else source.original.version,
    )
    return replace(change, remarks=[*change.remarks, *remarks, *source.describe(now)])


def renew_copies(manager: Manager, present: RevisionBase, old: Key, public_key: str, now: int) -> Change:
    """Build the revision that lets a new key read the secrets that the ``old`` one can. It changes no workload."""
    if not present.current.kept:
        return Change(present)
    if present.waiting:
        raise Conflict("a revision waits")
    if not present.is_own:
        raise Conflict("its text is not signed with that key")
    data = copy_current(present)
    opened = {
        box: open_copy(present.current.kept, box, [old]) for box in iter_boxes(data["containers"], data["options"])
    }
    data["kept"] = make_copies(public_key, {box: text for box, text in opened.items() if text is not None})
    return propose(manager, present, data, (), now)
