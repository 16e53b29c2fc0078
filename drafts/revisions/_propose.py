"""Writes the next revision of a reservation, and gets its plan from a dry run (``docs/changing.md``)."""

import json
from collections.abc import Collection, Iterable, Iterator
from copy import deepcopy
from dataclasses import dataclass, field, replace

import msgspec

from ...errors import Conflict, InputError, Problem, printable
from ...models.manager import Manager
from ...models.replies import Revision
from ...rules import DataChange, SiteStatus, format_gwid
from ...schema import near_miss
from ...signing import sign
from ..backups._container import follow_app
from ..finishing._kept import KEPT, select_copies
from ..finishing._node_support import advise_of_old_server
from ..finishing._secret_digests import Entry
from ..inputs._types import Fields
from ._base import Customer, RevisionBase, Version
from ._devices import copy_peer, remove_peer

DELETE_DATA = "--delete-data"
NOT_OWN = (
    "Warning: the text that the server has of this reservation is not signed with this key. Unless you replaced your "
    "key, check what stays of it before you sign: workloadmanager reservation get {}"
)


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

    @property
    def awaited(self) -> tuple[int, str]:
        """The number and the JSON of the revision that others may still have to sign; 0 for none."""
        waiting = self.present.waiting if self.present.is_own else None
        return (self.present.next, self.text) if self.text else (waiting.number, waiting.text) if waiting else (0, "")

    def sign(self, manager: Manager, customer: Customer) -> Revision:
        """Sign it as its customer, send it, and return the reply."""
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
    """Return a workload's label for messages: ``7-2 (db)``."""
    name = present.current.options.get(number, {}).get("name")
    return format_gwid(present.id, number) + (f" ({name})" if name else "")


def ids_to_delete(present: RevisionBase, texts: Iterable[str], staying: Collection[int]) -> set[int]:
    """Resolve ``7-2``, ``2``, ``7/db`` or ``db`` to the ids of containers and volumes. Refuse those in ``staying``."""
    workloads = present.current.of("containers") | present.current.of("volumes")
    known = dict[str, int]()
    names = list[str]()
    for number, entry in workloads.items():
        name = entry.options.get("name", "").lower()
        if number not in staying:
            names.append(name or format_gwid(present.id, number))
        forms = (str(number), format_gwid(present.id, number), f"{present.id}/{number}", name, f"{present.id}/{name}")
        known |= dict.fromkeys(forms if name else forms[:3], number)
    ids = set()
    for text in texts:
        if (found := known.get(text.strip().lower())) is None:
            advice = near_miss(text, names) or (f"; these can go: {', '.join(names)}" if names else "")
            raise InputError(f'reservation {present.id} has no volume "{printable(text)}"{advice}', path=DELETE_DATA)
        if found in staying:
            raise InputError(f"{label_of(present, found)} is still in use; take it out of the file", path=DELETE_DATA)
        ids.add(found)
    return ids


def propose(manager: Manager, present: RevisionBase, data: Fields, deleted: Collection[int], now: int) -> Change:
    """Build the revision for ``data``, whose ``options`` are a list. Volumes that it omits stay, unless ``deleted``.

    Deleting a volume is postponed while a container may still mount it. Without ``devices``, named devices stay.
    """
    data = data if "devices" in data else with_devices(present, data)
    own = {volume["workload_id"] for volume in data["volumes"]}
    lacking = {number: volume for number, volume in present.current.of("volumes").items() if number not in own}
    if present.waiting and present.waiting.delete_data:  # a later run need not repeat --delete-data
        asked = {*deleted, *present.waiting.delete_data}
        if _version(manager, _text(present, data, lacking, asked, now)).orders() == present.waiting.orders():
            return Change(present)
    remarks = list(_kept(present, lacking.keys() - deleted))
    if successor_id := present.reply.status.replaced_by:
        remarks.append(f"Warning: reservation {successor_id} has replaced this one, and does not get this change.")
    if not present.is_own:
        remarks.append(NOT_OWN.format(present.id))
    try:
        return _dry_run(manager, present, _text(present, data, lacking, deleted, now), remarks)
    except InputError as error:
        later = sorted(lacking.keys() & deleted)
        if not later or any(problem.path != DELETE_DATA for problem in error.problems):
            raise
    change = _dry_run(manager, present, _text(present, data, lacking, {*deleted} - {*later}, now), remarks)
    return replace(change, postponed=[label_of(present, number) for number in later])


def with_devices(present: RevisionBase, data: Fields) -> Fields:
    """Return ``data`` with the named devices of the latest revision, which files cannot describe."""
    latest = present.waiting or present.current
    networks = deepcopy(data["networks"])
    named = [each for each in latest.devices if each.name]
    staying = {each.public_key for each in latest.devices}
    for device in present.current.devices:
        if device.name and device.public_key not in staying:
            remove_peer(networks, device)
    for device in named:
        copy_peer(latest.data["networks"], networks, device)
    return data | {"networks": networks, "devices": [each.as_dict() for each in named]}


def _kept(present: RevisionBase, numbers: Iterable[int]) -> Iterator[str]:
    for number in sorted(numbers):
        fields, options = present.current.of("volumes")[number]
        name = options.get("name") or format_gwid(present.id, number)
        use = "" if options.get("name") else f"; to use it, give a volume workload_id: {number}"
        yield (
            f"Volume {label_of(present, number)} is not used any more. It stays with its data, and its "
            f"{fields['size']} GiB stay reserved, until you give {DELETE_DATA} {name}{use}."
        )


def _text(present: RevisionBase, data: Fields, lacking: dict[int, Entry], deleted: Collection[int], now: int) -> Fields:
    kept = [each for number, each in lacking.items() if number not in deleted]
    there = {each["workload_id"] for kind in ("containers", "volumes") for each in data[kind]}
    options = [each for each in (*data.get("options", ()), *(each.options for each in kept)) if len(each) > 1]
    more = {"options": options, "name": present.current.name, "devices": data["devices"]}
    more["delete_data"] = sorted({*deleted} - there)
    text = {
        **{name: value for name, value in data.items() if name not in ("options", "devices", KEPT)},
        "volumes": [*data["volumes"], *(each.fields for each in kept)],
        **{name: value for name, value in more.items() if value},
        "revision": present.next,
        "base": present.base,
        "issued": now,
    }
    text = deepcopy(text)
    follow_app(text)
    waiting = present.waiting.kept if present.waiting else {}
    if copies := select_copies(text, present.current.kept | waiting | data.get(KEPT, {})):
        text[KEPT] = copies
    return text


def json_of(text: Fields) -> str:
    """Encode plain data, which may contain options, as JSON."""
    return json.dumps(msgspec.to_builtins(text))


def _version(manager: Manager, text: Fields) -> Version:
    return Version.read(manager, json_of(text))


def _dry_run(manager: Manager, present: RevisionBase, text: Fields, remarks: list[str]) -> Change:
    """Try a revision unsigned. With a signature, the server could apply it before the customer agrees."""
    latest = present.waiting or present.current
    if _version(manager, text).orders() == latest.orders() and text.get(KEPT, {}).keys() <= latest.kept.keys():
        return Change(present, remarks=remarks)
    if not present.runs:
        message = f"reservation {present.id} differs from the file, and can only change once it runs"
        error = Conflict(f"{message}: it {present.reply.status.summary}", next_step=f"reservation get {present.id}")
        error.add_note("To order the file as it is now, take that reservation back with down, and run up again.")
        raise error
    try:
        dry_run = manager.reservation_change(reservation_id=present.id, json=json_of(text), dry_run=True)
    except InputError as error:
        refusal = InputError.of(map(_with_flag_path, error.problems))
        flags = " ".join(f"{DELETE_DATA} {name}" for name in _list_refused_removals(present, error.problems))
        if flags:
            refusal.add_note(f"Put that folder on a volume first. To delete its data for good, give {flags}")
        advise_of_old_server(refusal)
        raise refusal from error
    prices = [
        {"farm": each.farm_id, "amount": each.amount, "currency": each.currency, "account": each.account}
        for each in dry_run.prices
        if each.amount
    ]
    return Change(present, json_of(text | ({"prices": prices} if prices else {})), dry_run, remarks)


def _list_refused_removals(present: RevisionBase, problems: Iterable[Problem]) -> Iterator[str]:
    """Yield the names of the containers that the server does not remove, as their data would go with them."""
    messages = " ".join(problem.message for problem in problems if problem.path == "json.delete_data")
    for number, container in present.current.of("containers").items():
        gwid = format_gwid(present.id, number)
        if f"container {gwid}," in messages:
            yield container.options.get("name") or gwid


def _with_flag_path(problem: Problem) -> Problem:
    """Report an error about ``delete_data`` under its command-line flag."""
    return replace(problem, path=DELETE_DATA) if problem.path == "json.delete_data" else problem
