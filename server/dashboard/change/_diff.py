"""The diff between the current revision and a pending one, for the parties. Secrets are shown by name only."""

import json
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from .... import rules
from ....client.status._wal import list_log_losses
from ....common.words import count, date
from ....drafts import Device
from ....drafts.revisions._data_plan import DataChange, RevisionComparison, plan_data
from ....drafts.revisions._password_warnings import warn_of_passwords
from ....errors import printable
from ....rules import (
    Peer,
    PendingRevision,
    ReservationState,
    Resources,
    WorkloadDiff,
    WorkloadKind,
    WorkloadOptions,
    WorkloadRef,
)
from ....rules.reservation._reports import list_pooled_ids
from ....schema import to_dict
from ..page._labels import (
    as_typed,
    describe_site,
    in_backup_words,
    isolated,
    name_disk,
    noun_of,
    option_lines,
    with_volume_names,
)

_MAX_STAYING = 6  # unchanged parts that are listed by name
_ADDRESSES = "Public names"
_DEVICES = "Devices"
_HIDDEN = "It differs in a part that only the exact text has."
_APART = ("workload_id", "name", "entrypoint", "files", "millicores", "registry_login", "attempt", "pull", "secrets")
_OPTIONS = [name for name in WorkloadOptions.__struct_fields__ if name not in (*_APART, "rerun")]
_UNSHOWN = {
    "attempt": ("container", "it is created anew"),
    "rerun": ("container", "its program runs again, with its files"),
    "pull": ("image", "its tag is looked up again, and can lead to another image"),
}
"""The label and the text for fields whose values mean nothing to a reader."""


class DiffRow(NamedTuple):
    """A row in the dashboard's diff of a revision: one line of a workload's field, before and after."""

    label: str
    before: str = ""
    after: str = ""
    note: str = ""  # added, removed or changed, if there is only one value

    @property
    def stem(self) -> str:
        """The common prefix of both images if only the tag differs; else empty."""
        stem = self.after.rpartition(":")[0]
        return f"{stem}:" if self.label == "image" and stem and self.before.rpartition(":")[0] == stem else ""


class PartDiff(NamedTuple):
    """The dashboard's diff of what a revision does to one part of an app, such as a service or a disk."""

    icon: str
    name: str
    effect: str  # as ``restarts``
    rows: Sequence[DiffRow]


class _Field(NamedTuple):
    """A workload's field as a label and lines of text, for the dashboard's diff of a revision."""

    label: str
    lines: Sequence[str]


Devices = tuple[Sequence[Device], Sequence[Device]]
"""The devices before and after a revision."""


def changes_in(case: ReservationState, proposal: PendingRevision, devices: Devices, pools: set[str]) -> list[PartDiff]:
    """Return all that a revision changes, field by field. ``pools`` has the nodes where volumes have no limit."""
    before = _by_id(rules.workloads_of(case.reservation.data_reservation, case.options))
    after = _by_id(rules.workloads_of(proposal.data, proposal.options))
    disks = {
        name: _name_of(case, each)
        for number, each in (before | after).items()
        for name in (f"-{number}", rules.format_gwid(case.reservation.id, number))
    }
    failed = {each.workload_id for each in case.failed()}
    changes = list[PartDiff]()
    for step in rules.plan_of(case, proposal):
        old = before.get(step.workload_id)
        new = after.get(step.workload_id)
        if step.kind == "network" and old and new:
            changes += _network_changes(case, proposal, step, (old, new), devices)
            continue
        was, becomes = (_fields_of(each, disks) if each else {} for each in (old, new))
        if old and new:
            fields = [field for field in dict.fromkeys((*becomes, *step.fields)) if field in step.fields]
            rows = [row for each in fields for row in _differing(each, was.get(each), becomes.get(each), old, new)]
            effect = _describe_effect(step, new, has_failed=step.workload_id in failed)
        else:
            shown = [each for field, each in was.items() if field in ("flist", "size")]
            shown = shown or [each for field, each in becomes.items() if field != "name"]
            rows = [DiffRow(label, after=line) for label, lines in shown for line in lines]
            if step.kind == "volume" and pools.issuperset(step.node_ids):
                rows = [DiffRow("size", after="no limit")]
            effect = "is added" if new else "is removed"
        changes.append(PartDiff(step.kind, _part(case, step.kind, step.workload_id, step.name), effect, rows))
    described = [printable(each.description) for each in (case.reservation.data_reservation, proposal.data)]
    if described[0] != described[1]:
        old_lines, new_lines = ([text] if text else [] for text in described)
        changes.append(PartDiff("list", "Description", "", _compared("text", old_lines, new_lines)))
    return changes


def _describe_effect(step: WorkloadDiff, new: WorkloadRef, *, has_failed: bool) -> str:
    """Return what a container or a volume does when it changes."""
    if step.kind != "container":
        return "cannot shrink again" if "size" in step.fields else ""
    if new.options and new.options.stopped:
        return "stops" if "stopped" in step.fields else "stays stopped"
    return "starts" if has_failed or {"stopped", "rerun"} & set(step.fields) else "restarts"


def _network_changes(
    case: ReservationState,
    proposal: PendingRevision,
    step: WorkloadDiff,
    versions: tuple[WorkloadRef, WorkloadRef],
    devices: Devices,
) -> Iterator[PartDiff]:
    """Yield what changes about the web addresses, the devices and the other peers of a network."""
    sites = [
        {each for each in own if f"publish.{each.name}" in step.fields} for own in (case.terms.sites, proposal.sites)
    ]
    lines = [sorted(describe_site(case, each) for each in own) for own in sites]
    if lines[0] != lines[1]:
        yield PartDiff("network", _ADDRESSES, "", _compared("public at", *lines))
    keys = [{each.public_key for each in own} for own in devices]
    rows = list[DiffRow]()
    differing = list[Device]()
    for ref, own, others, note in zip(versions, devices, reversed(keys), ("removed", "added"), strict=True):
        for device, name in zip(own, device_names(own), strict=True):
            peers = [each for each in _peers(ref) if each.public_key == device.public_key]
            if peers and device.public_key not in others:
                ranges = dict.fromkeys(text for each in peers for text in each.allowed_iprange)
                rows += [
                    DiffRow("device", after=name, note=note),
                    DiffRow("its key", after=_key_for(device.public_key, ranges)),
                ]
                differing.append(device)
    if rows:
        yield PartDiff("network", _DEVICES, "nothing restarts", rows)
    was, becomes = (_other_peers(each, differing) for each in versions)
    rows = [
        row for label in becomes if was[label] != becomes[label] for row in _compared(label, was[label], becomes[label])
    ]
    if not (rows or differing) and any(field.startswith("peers.") for field in step.fields):
        rows = [DiffRow("peers", after=_HIDDEN)]
    if rows:
        yield PartDiff("network", f"Network {printable(step.name)}", "", rows)


def _peers(network: WorkloadRef) -> list[Peer]:
    return [each for resource in network.network.network_resources for each in resource.peers]


def _other_peers(network: WorkloadRef, devices: Sequence[Device]) -> dict[str, list[str]]:
    """Return each node's peers under a label, leaving out some devices and the routes to them."""
    keys = {each.public_key for each in devices}
    routes = {text for each in devices for text in each.ranges}
    return {
        f"who can connect to {resource.iprange}": [
            _key_for(each.public_key, [text for text in each.allowed_iprange if text not in routes])
            + (f", at {printable(each.endpoint)}" if each.endpoint else "")
            for each in resource.peers
            if each.endpoint or each.public_key not in keys
        ]
        for resource in network.network.network_resources
    }


def _key_for(public_key: str, ranges: Iterable[str]) -> str:
    return printable(f"{public_key}, for {', '.join(ranges)}")


def device_names(devices: Sequence[Device]) -> list[str]:
    """Return a display name for each device. Those of the first revision have no name of their own."""
    unnamed = [each for each in devices if not each.name]
    return [
        isolated(printable(each.name)) or ("First device" if len(unnamed) == 1 else f"Device {unnamed.index(each) + 1}")
        for each in devices
    ]


def what_stays(
    case: ReservationState, proposal: PendingRevision, changes: Sequence[PartDiff], *, shows_end: bool
) -> str:
    """Return a sentence that lists what a revision does not change."""
    touched = {each.workload_id for each in rules.plan_of(case, proposal)}
    refs = [
        each for each in rules.workloads_of(proposal.data, proposal.options) if each.kind is not WorkloadKind.network
    ]
    parts = [name_of(case, each.workload_id) for each in refs if each.workload_id not in touched]
    parts = parts if len(parts) <= _MAX_STAYING else [f"{len(parts)} other parts"]
    names = {each.name for each in changes if each.icon == "network"}
    if proposal.sites and _ADDRESSES not in names:
        parts.append("the public names" if len(proposal.sites) > 1 else "the public name")
    if rules.client_peers(proposal.data) and _DEVICES not in names:
        parts.append("the devices")
    if shows_end:
        parts.append(f"the end on {date(case.ends)}")
    if not parts:
        return ""
    staying = f"{', '.join(parts[:-1])} and {parts[-1]}" if len(parts) > 1 else parts[0]
    return f"The rest stays: {staying}."


def name_of(case: ReservationState, number: int) -> str:
    """Return the display name of a workload: ``web``, ``disk data`` or ``service 7-4``."""
    kind = next(WorkloadKind(each.kind).name for each in case.placements if each.workload_id == number)
    return _part(case, kind, number, next((each.name for each in case.options if each.workload_id == number), ""))


def _part(case: ReservationState, kind: str, number: int, name: str) -> str:
    if name and kind == "container":
        return printable(name)
    return f"{noun_of(kind)} {printable(name_disk(name)) or rules.format_gwid(case.reservation.id, number)}"


def in_short(kind: str, text: str, fields: Sequence[str] = ()) -> str:
    """Return a step of a revision's plan with the pages' noun for the kind of workload."""
    if fields and all(each.startswith("peers.") for each in fields):
        return "change the devices"
    what, colon, details = text.replace(kind, noun_of(kind), 1).partition(":")
    what = re.sub(r"\.volume(?=\)?$)", "", what)
    return what + colon + in_backup_words(details).replace("docker.io/library/", "")


def describe_data(
    case: ReservationState, proposal: PendingRevision, folders: Sequence[DataChange]
) -> tuple[list[str], list[str]]:
    """Return a sentence for each folder that a revision takes out of sight, and the other remarks about data.

    ``folders`` is the plan of its draft, if it has one. That also knows what an older node does not move.
    """
    present = rules.workloads_of(case.reservation.data_reservation, case.options)
    before = [ref for ref in present if ref.workload_id not in case.removed]
    revising = RevisionComparison(case.reservation, before, rules.workloads_of(proposal.data, proposal.options))
    folders = folders or plan_data(revising)
    hidden = [with_volume_names(printable(str(folder))) for folder in folders if folder.is_hidden]
    noted = [folder for folder in folders if folder.fate in ("moved", "at risk", "discarded")]
    remarks = [with_volume_names(printable(str(folder))) for folder in noted]
    return hidden, [*remarks, *warn_of_passwords(revising)]


def losses_of(case: ReservationState, proposal: PendingRevision, text: str) -> list[str]:
    """Return the data that a revision with some signed text deletes, a line for each workload and each log."""
    sizes = {each.workload_id: each.size for each in case.reservation.data_reservation.volumes}
    folders = {each.workload_id: rules.report_of(result).own_data for each, result in case.reports()}
    lines = []
    for step in rules.plan_of(case, proposal):
        number = step.workload_id
        label = _label(case, step)
        if number in sizes and step.action == "remove":
            size = "" if number in list_pooled_ids(case.reservation.results) else f", {sizes[number]:,} GiB"
            lines.append(f"volume {label}{size}, with all that is on it")
        elif step.action == "remove" and (number in proposal.delete_data or folders[number]):
            lines.append(f"what service {label} keeps in {printable(', '.join(folders[number])) or 'its root'}")
    return [*lines, *list_log_losses(text)]


def describe_resources(resources: Resources, names: int = 0) -> str:
    """Describe resources, as ``1 core, 20 GiB of hard disk, 2 web addresses``."""
    parts = (count(resources.cpu, "core"), f"{_memory(resources.memory)} of memory")
    disks = (f"{resources.hdd:,} GiB of hard disk", f"{resources.ssd:,} GiB of SSD")
    listed = zip((*resources, names), (*parts, *disks, count(names, "public name", "public names")), strict=True)
    return ", ".join(text for amount, text in listed if amount)


def _memory(size: int) -> str:
    return f"{size:,} MiB" if size % 512 or size < 1024 else f"{size / 1024:,g} GiB"


def _by_id(workloads: Sequence[WorkloadRef]) -> dict[int, WorkloadRef]:
    return {each.workload_id: each for each in workloads}


def _label(case: ReservationState, step: WorkloadDiff) -> str:
    gwid = rules.format_gwid(case.reservation.id, step.workload_id)
    return f"{gwid} ({printable(name_disk(step.name))})" if step.name else gwid


def _name_of(case: ReservationState, ref: WorkloadRef) -> str:
    gwid = rules.format_gwid(case.reservation.id, ref.workload_id)
    return f"{gwid} ({name_disk(ref.options.name)})" if ref.options and ref.options.name else gwid


def _compared(label: str, before: Sequence[str], after: Sequence[str]) -> list[DiffRow]:
    """Return rows for the lines that were added, removed or replaced; one row if only their order changed."""
    gone = [each for each in before if each not in after]
    new = [each for each in after if each not in before]
    if len(gone) == len(new) == 1:
        return [DiffRow(label, *gone, *new)]
    rows = [DiffRow(label, after=each, note="added") for each in new] + [
        DiffRow(label, each, note="removed") for each in gone
    ]
    return rows or [DiffRow(label, "; ".join(before), "; ".join(after))]


def _differing(
    field: str, was: _Field | None, becomes: _Field | None, old: WorkloadRef, new: WorkloadRef
) -> list[DiffRow]:
    """Return the rows of a changed field. There is at least one, even if both values are displayed alike."""
    if field in _UNSHOWN:
        return [DiffRow(_UNSHOWN[field][0], after=_UNSHOWN[field][1])]
    before = was.lines if was else ()
    after = becomes.lines if becomes else ()
    label = (becomes or was or _Field(field.replace("_", " "), ())).label
    if field == "restore":
        is_new = rules.find_new_restore(old.options, new.options)
        return [DiffRow(label, after=after[0] if is_new else "no new one: the data stays as it is")]
    if before != after:
        return _compared(label, before, after)
    if field == "sealed":
        return [DiffRow(label, after=each, note="changed") for each in _other_secrets(old, new) or after]
    if field.startswith("secret_environment."):
        return [DiffRow(label, after=after[0], note="changed")]
    return [DiffRow(label, after=each) for each in (*after, _HIDDEN)]


def _other_secrets(old: WorkloadRef, new: WorkloadRef) -> list[str]:
    """Return the names of the sealed options that changed, according to the customer's digests."""
    before, after = (each.options.secrets if each.options else {} for each in (old, new))
    variables = {*old.container.secret_environment, *new.container.secret_environment}
    names = [name for name in {**before, **after} if before.get(name) != after.get(name)]
    names = [name for name in names if name.removeprefix("environment.") not in variables]
    return [printable(name.removeprefix("files.")) for name in names]


def _fields_of(ref: WorkloadRef, disks: dict[str, str]) -> dict[str, _Field]:
    """Return the fields of a workload that are set, by the names that `WorkloadDiff.fields` has."""
    options = ref.options or WorkloadOptions()
    fields: list[tuple[str, str, Sequence[str]]] = [("name", "name", [options.name] if options.name else [])]
    if ref.kind is WorkloadKind.container:
        fields += [*_container(ref, options, disks), *_options(ref, options)]
    else:
        fields.append(("size", "size", [f"{ref.volume.size:,} GiB"]))
    return {field: _Field(label, [*map(printable, lines)]) for field, label, lines in fields if lines}


def _container(
    ref: WorkloadRef, options: WorkloadOptions, disks: dict[str, str]
) -> Iterator[tuple[str, str, list[str]]]:
    """Yield the name, the label and the lines of each field of a container's model."""
    container = ref.container
    resources = rules.container_resources(to_dict(container.capacity), options.millicores)
    yield "flist", "image", [as_typed(container.flist)]
    yield "hub_url", "hub", [container.hub_url] if container.hub_url else []
    yield "cpu", "cores", [f"{resources.cpu:g}" if container.capacity.cpu else "not set"]
    yield "memory", "memory", [_memory(resources.memory) if container.capacity.memory else "not set"]
    mounts = [f"volume {disks.get(each.volume_id, each.volume_id)} at {each.mountpoint}" for each in container.volumes]
    yield "volumes", "mounts", mounts
    addresses = [
        f"{connection.ipaddress}, and a public one" if connection.public_ip6 else connection.ipaddress
        for connection in container.network_connection
    ]
    yield "network_connection", "address", addresses
    yield "interactive", "shell", ["its customer can open one alone"] if container.interactive else []
    yield "stats_aggregator", "statistics to", [f"{each.addr}:{each.port}" for each in container.stats_aggregator]
    for name, value in container.environment.items():
        yield f"environment.{name}", "variable", [f"{name}={value if isinstance(value, str) else json.dumps(value)}"]
    for name in container.secret_environment:
        yield f"secret_environment.{name}", "sealed variable", [name]


def _options(ref: WorkloadRef, options: WorkloadOptions) -> Iterator[tuple[str, str, list[str]]]:
    """Yield the name, the label and the lines of each option of a container."""
    alone = {"entrypoint": WorkloadOptions(entrypoint=options.entrypoint)}
    alone |= {field: WorkloadOptions(**{field: getattr(options, field)}) for field in _OPTIONS}
    alone |= {f"files.{path}": WorkloadOptions(files={path: file}) for path, file in options.files.items()}
    for field, option in alone.items():
        entrypoint = ref.container.entrypoint if field == "entrypoint" else ""
        if lines := option_lines(option, entrypoint):
            yield field, lines[0][0], [text for _, text in lines]
