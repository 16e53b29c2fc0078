"""Writes the next revision of a reservation, and gets its plan from a dry run (``docs/deploy.md``)."""

import json
from collections.abc import Collection, Iterable, Iterator, Mapping
from copy import deepcopy
from dataclasses import dataclass, field, replace
from typing import NamedTuple
from warnings import warn

import msgspec

from ...errors import Conflict, Hint, InputError, Message, Problem, as_warning, printable
from ...models.manager import Manager
from ...models.replies import Revision
from ...rules import SiteStatus, format_gwid
from ...rules.hosting._uploads import CODE_VOLUME, is_uploaded
from ...rules.reservation._reports import report_of
from ...schema import near_miss
from ...signing import sign
from ..backups._container import follow_app
from ..fields import DataFields
from ..inputs._types import PriceFields, RevisionFields, SignedFields
from ..sealing._kept import select_copies
from ._base import Customer, RevisionBase, Version
from ._data_plan import DataChange
from ._devices import copy_peer, remove_peer
from ._entries import VolumeEntry, list_revisable_ids
from ._sharing import check_folders, describe_sharing, refuse_start_without_folders

DELETE_DATA = "--delete-data"
NOT_OWN = as_warning(
    "the text that the server has of this reservation is not signed with this key. Unless you replaced your "
    "key, check what stays of it before you sign: workloadmanager reservation get {}"
)


class RevisionText(NamedTuple):
    """The number and the JSON of a reservation's revision, which its signatures cover."""

    number: int
    text: str


@dataclass(frozen=True)
class Change:
    """The next revision of a reservation, before it is signed."""

    present: RevisionBase
    text: str = ""  # the JSON to sign; empty if nothing differs
    dry_run: Revision | None = None  # the plan, the prices and the signers; None if nothing differs
    remarks: list[str] = field(default_factory=list)  # notes and warnings for the customer
    postponed: list[str] = field(default_factory=list)  # the volumes that only a further revision can delete
    sites: list[SiteStatus] = field(default_factory=list)  # the names after it; new ones are waiting
    data: list[DataChange] = field(default_factory=list)  # the folders whose data it moves, hides or deletes
    unasked: list[DataChange] = field(default_factory=list)  # those of them that it hides, though no file says so
    unlisted_names: list[str] = field(default_factory=list)  # the public ones that it takes away, and no file had

    @property
    def awaited(self) -> RevisionText:
        """The revision that others may still have to sign. Its number is 0 if there is none."""
        if self.text:
            return RevisionText(self.present.next, self.text)
        waiting = self.present.waiting
        if waiting and self.present.is_own:
            return RevisionText(waiting.number, waiting.text)
        return RevisionText(0, "")

    def sign(self, manager: Manager, customer: Customer) -> Revision:
        """Sign it as its customer, send it, and return the reply. Data that it hides unasked gets a `UserWarning`."""
        for folder in self.unasked:
            warn(f"{folder} workloadmanager.apps refuses such a change without your consent.", stacklevel=2)
        signature = sign(
            customer.key,
            "change",
            tid=customer.tid,
            number=self.present.next,
            json=self.text,
            reservation_id=self.present.id,
        )
        return manager.reservation_change(json=self.text, reservation_id=self.present.id, signature=signature)


def label_of(present: RevisionBase, number: int) -> str:
    """Return a workload's label for messages: ``7-2 (db)``, or only ``db`` if the app goes by its name."""
    gwid = format_gwid(present.id, number)
    if name := present.current.get_options(number).get("name"):
        return name if present.label.is_app else f"{gwid} ({name})"
    return gwid


def ids_to_delete(present: RevisionBase, texts: Iterable[str], staying: Collection[int]) -> set[int]:
    """Resolve ``7-2``, ``2``, ``7/db`` or ``db`` to the ids of containers and volumes. Refuse those in ``staying``."""
    ids_by_label = dict[str, int]()
    deletable_names = list[str]()
    for workload in (present.current.containers | present.current.volumes).values():
        name = workload.name.lower()
        gwid = format_gwid(present.id, workload.id)
        labels = [str(workload.id), gwid, f"{present.id}/{workload.id}"]
        if name:
            labels += [name, f"{present.id}/{name}", f"{present.label.argument}/{name}"]
        ids_by_label |= dict.fromkeys(labels, workload.id)
        if workload.id not in staying:
            deletable_names.append(name or gwid)
    ids = set()
    for text in texts:
        workload_id = ids_by_label.get(text.strip().lower())
        if workload_id is None:
            advice = near_miss(text, deletable_names)
            if deletable_names and not advice:
                advice = f"; these can go: {', '.join(deletable_names)}"
            raise InputError(f'{present.label} has no volume "{printable(text)}"{advice}', path=DELETE_DATA)
        if workload_id in staying:
            message = f"{label_of(present, workload_id)} is still in use; take it out of the file"
            raise InputError(message, path=DELETE_DATA)
        ids.add(workload_id)
    return ids


def propose(
    manager: Manager, present: RevisionBase, data: RevisionFields, deleted: Collection[int], now: int
) -> Change:
    """Build the revision for ``data``. Volumes that it omits stay, unless they are ``deleted``.

    Deleting a volume is postponed while a container may still mount it. Without ``devices``, named devices stay.
    """
    if "awaits_data" not in data:
        present.refuse_unfilled()
    if "devices" not in data:
        data = with_devices(present, data)
    if present.waiting and present.waiting.delete_data:  # a later run need not repeat --delete-data
        repeated = _write_text(present, data, {*deleted, *present.waiting.delete_data}, now)
        if _orders_the_same(manager, repeated, present.waiting):
            return Change(present)
    omitted = _find_omitted_volumes(present, data)
    unused = [omitted[volume_id] for volume_id in sorted(omitted.keys() - deleted)]
    has_uploads = any(options.get("uploads") for options in data.get("options", ()))
    if has_uploads or any(is_uploaded(container["flist"]) for container in data["containers"]):
        unused = [volume for volume in unused if volume.name != CODE_VOLUME]
    remarks = [_describe_unused(present, volume) for volume in unused]
    if successor_id := present.reply.status.replaced_by:
        remarks.append(as_warning(f"reservation {successor_id} has replaced this one, and does not get this change."))
    if not present.is_own:
        remarks.append(NOT_OWN.format(present.id))
    try:
        return _dry_run(manager, present, _write_text(present, data, deleted, now), remarks)
    except InputError as error:
        postponed_ids = omitted.keys() & deleted
        if not postponed_ids or any(problem.path != DELETE_DATA for problem in error.problems):
            raise
    change = _dry_run(manager, present, _write_text(present, data, set(deleted) - postponed_ids, now), remarks)
    return replace(change, postponed=[label_of(present, volume_id) for volume_id in sorted(postponed_ids)])


def with_devices(present: RevisionBase, data: RevisionFields) -> RevisionFields:
    """Return ``data`` with the named devices of the latest revision, which files cannot describe."""
    newest = present.newest
    networks = deepcopy(data["networks"])
    named_devices = [device for device in newest.devices if device.name]
    remaining_keys = {device.public_key for device in newest.devices}
    for device in present.current.devices:
        if device.name and device.public_key not in remaining_keys:
            remove_peer(networks, device)
    for device in named_devices:
        copy_peer(newest.data["networks"], networks, device)
    return {**data, "networks": networks, "devices": [device.fields for device in named_devices]}


def _find_omitted_volumes(present: RevisionBase, data: DataFields) -> dict[int, VolumeEntry]:
    """Return the current volumes that the data of a revision does not have, by id."""
    listed_ids = {volume["workload_id"] for volume in data["volumes"]}
    return {volume.id: volume for volume in present.current.volumes.values() if volume.id not in listed_ids}


def _describe_unused(present: RevisionBase, volume: VolumeEntry) -> str:
    label = label_of(present, volume.id)
    name = Hint(f"Volume {label}", f"Volume {volume.name.removesuffix('.volume') or label}")
    reserved = "" if volume.id in present.pooled_ids else f", and its {volume.fields['size']} GiB stay reserved"
    deletion = ""
    if not _has_mounted_file(present, volume):  # that never moves, and the customer may yet want to bring it along
        unnamed = f"{format_gwid(present.id, volume.id)}; to use it, give a volume workload_id: {volume.id}"
        deletion = f"{reserved and ','} until you give {DELETE_DATA} {volume.name or unnamed}"
    return Message(t"{name} is not used any more. It stays with its data{reserved}{Hint(deletion, '')}.")


def _has_mounted_file(present: RevisionBase, volume: VolumeEntry) -> bool:
    """Return whether a service mounts a volume as a single file, before the revision."""
    return any(
        mount["volume_id"] == f"-{volume.id}" and mount["mountpoint"] in service.options.get("single_files", ())
        for service in present.current.services.values()
        for mount in service.fields["volumes"]
    )


def _write_text(present: RevisionBase, data: RevisionFields, deleted: Collection[int], now: int) -> SignedFields:
    """Return the content of the text to sign, without prices. Empty fields beside the model are left out."""
    text: SignedFields = {**deepcopy(data)}
    listed_options = text.pop("options", [])
    devices = text.pop("devices", [])
    new_copies = text.pop("kept", {})
    if share := text.pop("share", present.current.sharing.share):
        text["share"] = share
    if missing_folders := text.pop("missing_folders", present.current.sharing.missing_folders):
        text["missing_folders"] = missing_folders
    for volume in _find_omitted_volumes(present, data).values():
        if volume.id not in deleted:
            text["volumes"].append(volume.fields)
            listed_options.append(volume.listed_options)
    listed_options = [options for options in listed_options if len(options) > 1]  # more than the workload id
    if listed_options:
        text["options"] = listed_options
    _write_down(present, text)
    if present.current.name:
        text["name"] = present.current.name
    if devices:
        text["devices"] = devices
    if deleted_ids := set(deleted) - list_revisable_ids(data):
        text["delete_data"] = sorted(deleted_ids)
    text["revision"] = present.next
    text["base"] = present.base
    text["issued"] = now
    follow_app(text)
    if copies := select_copies(text, present.current.kept | present.newest.kept | new_copies):
        text["kept"] = copies
    return text


def _write_down(present: RevisionBase, text: SignedFields) -> None:
    """Keep those services in the field ``down`` that stay stopped. One that is added to such an app joins them."""
    stopped = {options["workload_id"] for options in text.get("options", ()) if options.get("stopped")}
    added = stopped - present.latest_services().keys() if present.down else set()
    if down := stopped.intersection(text.pop("down", present.down | added)):
        text["down"] = sorted(down)


def json_of(text: Mapping[str, object]) -> str:
    """Encode plain data, which may contain options, as JSON."""
    return json.dumps(msgspec.to_builtins(text))


def _orders_the_same(manager: Manager, text: SignedFields, version: Version) -> bool:
    return Version.read(manager, json_of(text)).orders() == version.orders()


def _dry_run(manager: Manager, present: RevisionBase, text: SignedFields, remarks: list[str]) -> Change:
    """Try a revision unsigned. With a signature, the server could apply it before the customer agrees."""
    new_copies = text.get("kept", {}).keys() - present.newest.kept.keys()
    new = Version.read(manager, json_of(text))
    shares_anew = present.runs and new.sharing != present.newest.sharing
    if new.orders() == present.newest.orders() and new.down == present.newest.down and not (new_copies or shares_anew):
        return Change(present, remarks=remarks)
    refuse_start_without_folders(present, new)
    if not present.runs:
        message = f"{present.label} differs from the file, and can only change once it runs"
        error = Conflict(f"{message}: it {present.reply.status.summary}", next_step=present.label.status_command)
        error.add_note("To order the file as it is now, take that reservation back with down, and run up again.")
        raise error
    try:
        dry_run = manager.reservation_change(reservation_id=present.id, json=json_of(text), dry_run=True)
    except InputError as error:
        refusal = InputError.of(_reword(present, problem) for problem in error.problems)
        flags = " ".join(f"{DELETE_DATA} {name}" for name in _list_refused_removals(present, new, text))
        if flags and any(problem.path == DELETE_DATA for problem in refusal.problems):
            refusal.add_note(f"Put that folder on a volume first. To delete its data for good, give {flags}")
        raise refusal from error
    remarks = [*remarks, *describe_sharing(present.current, new)]
    remarks += check_folders(manager, present.reply.reservation.customer_tid, new, present.current)
    prices = [
        PriceFields(farm=price.farm_id, amount=price.amount, currency=price.currency, account=price.account)
        for price in dry_run.prices
        if price.amount
    ]
    if prices:
        text = {**text, "prices": prices}
    return Change(present, json_of(text), dry_run, remarks)


def _list_refused_removals(present: RevisionBase, new: Version, text: SignedFields) -> Iterator[str]:
    """Yield the names of the containers that the server does not remove, as their data would go with them."""
    with_data = {result.workload_id for result in present.reply.reservation.results if report_of(result).own_data}
    for number, container in present.current.containers.items():
        gwid = format_gwid(present.id, number)
        if gwid in with_data and number not in new.containers and number not in text.get("delete_data", ()):
            yield container.name or gwid


def _reword(present: RevisionBase, problem: Problem) -> Problem:
    """Report an error about ``delete_data`` under its command-line flag, and with the names of an app's services."""
    if problem.path == "json.delete_data":
        message = problem.message
        for gwid, name in present.label.services.items():
            message = message.replace(f"container {gwid},", f"container {name or gwid},")
        return replace(problem, path=DELETE_DATA, message=message)
    return problem
