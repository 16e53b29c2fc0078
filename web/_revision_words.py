"""What the revision that waits does, in words, for the parties of its reservation. Secrets have only their names."""

import json
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from .. import rules
from ..errors import printable
from ..rules import Case, Difference, Found, Proposal, Room, Site, WorkloadKind, WorkloadOptions
from ..schema import to_dict
from ..words import count
from ._words import noun_of, site_in_words

_VERBS = {"add": "Adds", "change": "Changes", "remove": "Removes"}
_OPTIONS = (
    "aliases",
    "command",
    "user",
    "working_dir",
    "init",
    "shm_size",
    "tmpfs",
    "healthcheck",
    "depends_on",
    "restart",
    "sealed",
)
_UNSHOWN = {
    "attempt": ("restart", "it is started again"),
    "pull": ("image", "its tag is looked up again, and can lead to another image"),
}
"""The words for fields whose values say nothing."""


class Row(NamedTuple):
    """One field of a workload, before and after a revision."""

    label: str
    after: Sequence[str]  # the lines that are new
    before: Sequence[str] = ()  # those that go


class Change(NamedTuple):
    """What a revision does to one workload."""

    title: str  # as ``Changes container 7-4 (web)``
    rows: Sequence[Row]  # what differs
    same: Sequence[Row] = ()  # what stays


def changes_in(case: Case, proposal: Proposal) -> list[Change]:
    """Return all that a revision changes, field by field."""
    before = _by_id(rules.workloads_of(case.reservation.data_reservation, case.options))
    after = _by_id(rules.workloads_of(proposal.data, proposal.options))
    disks = {
        name: _name_of(case, each)
        for number, each in (before | after).items()
        for name in (f"-{number}", rules.format_gwid(case.reservation.id, number))
    }
    changes = []
    for step in rules.plan_of(case, proposal):
        old, new = before.get(step.workload_id), after.get(step.workload_id)
        was, becomes = (_rows_of(each, disks) if each else {} for each in (old, new))
        if step.kind == "network":
            was, becomes = was | _site_rows(case, case.terms.sites), becomes | _site_rows(case, proposal.sites)
        title = f"{_VERBS[step.action]} {noun_of(step.kind)} {_label(case, step)}"
        if old and new:
            fields = [field for field in dict.fromkeys((*becomes, *step.fields)) if field in step.fields]
            rows = [_differing(field, was.get(field), becomes.get(field), old, new) for field in fields]
            changes.append(Change(title, rows, [row for field, row in becomes.items() if field not in step.fields]))
        else:
            removed = [row for field, row in was.items() if field in ("flist", "size")]
            changes.append(Change(title, removed or [row for field, row in becomes.items() if field != "name"]))
    described = [printable(each.description) for each in (proposal.data, case.reservation.data_reservation)]
    if described[0] != described[1]:
        row = Row("description", *([text] * bool(text) for text in described))
        changes.append(Change("Changes the description", [row]))
    return changes


def _site_rows(case: Case, sites: Sequence[Site]) -> dict[str, Row]:
    return {f"publish.{each.name}": Row("public at", [site_in_words(case, each)]) for each in sites}


def in_short(kind: str, text: str) -> str:
    """Return the line of a plan about a workload, with what people call its kind."""
    return text.replace(kind, noun_of(kind), 1)


def losses_of(case: Case, proposal: Proposal) -> list[str]:
    """Return the data that a revision deletes, a line for each workload."""
    sizes = {each.workload_id: each.size for each in case.reservation.data_reservation.volumes}
    folders = {each.workload_id: rules.report_of(result).image_volumes for each, result in case.reports()}
    lines = []
    for step in rules.plan_of(case, proposal):
        number, label = step.workload_id, _label(case, step)
        if number in sizes and step.action == "remove":
            lines.append(f"disk {label}, {sizes[number]:,} GiB, with all that is on it")
        elif step.action == "remove" and (number in proposal.delete_data or folders[number]):
            lines.append(f"what container {label} keeps in {printable(', '.join(folders[number])) or 'its root'}")
    return lines


def room_in_words(room: Room, names: int = 0) -> str:
    """Return an amount of room, as ``1 core, 20 GiB of hard disk, 2 web addresses``."""
    parts = (count(room.cpu, "core"), f"{room.memory:,} MiB of memory")
    disks = (f"{room.hdd:,} GiB of hard disk", f"{room.ssd:,} GiB of SSD")
    listed = zip((*room, names), (*parts, *disks, f"{names} web address{'es' * (names > 1)}"), strict=True)
    return ", ".join(words for amount, words in listed if amount)


def _by_id(workloads: Sequence[Found]) -> dict[int, Found]:
    return {each.workload.workload_id: each for each in workloads}


def _label(case: Case, step: Difference) -> str:
    gwid = rules.format_gwid(case.reservation.id, step.workload_id)
    return f"{gwid} ({printable(step.name)})" if step.name else gwid


def _name_of(case: Case, found: Found) -> str:
    gwid = rules.format_gwid(case.reservation.id, found.workload.workload_id)
    return f"{gwid} ({found.options.name})" if found.options and found.options.name else gwid


def _differing(field: str, was: Row | None, becomes: Row | None, old: Found, new: Found) -> Row:
    """Return the row of a field that changes. There is one even if its lines do not tell the values apart."""
    if field in _UNSHOWN:
        return Row(_UNSHOWN[field][0], [_UNSHOWN[field][1]])
    before, after = was.after if was else (), becomes.after if becomes else ()
    label = (becomes or was or Row(field.replace("_", " "), ())).label
    if before != after:
        row = Row(label, [each for each in after if each not in before], [each for each in before if each not in after])
        return row if row.after or row.before else Row(label, after, before)
    if field == "sealed":
        return Row(label, [f"new {after[0]}", *_other_secrets(old, new)])
    if field.startswith("secret_environment."):
        return Row(label, [f"a new value of {after[0]}"])
    return Row(label, [*after, "It differs in a part that only the exact text has."])


def _other_secrets(old: Found, new: Found) -> list[str]:
    """Return the names of the sealed options that differ, as their customer's digests say."""
    before, after = (each.options.secrets if each.options else {} for each in (old, new))
    variables = {*old.workload.secret_environment, *new.workload.secret_environment}
    names = [name for name in {**before, **after} if before.get(name) != after.get(name)]
    return [printable(name) for name in names if name.removeprefix("environment.") not in variables]


def _rows_of(found: Found, disks: dict[str, str]) -> dict[str, Row]:
    """Return the fields of a workload that are set, by the names that `Difference.fields` has."""
    workload, options = found.workload, found.options or WorkloadOptions()
    fields: list[tuple[str, str, Sequence[str]]] = [("name", "name", [options.name] * bool(options.name))]
    if found.kind is WorkloadKind.container:
        fields += [*_container(found, options, disks), *_options(found, options)]
    elif found.kind is WorkloadKind.network:
        for resource in workload.network_resources:
            peers = [
                f"key {each.public_key}, for {', '.join(each.allowed_iprange)}"
                + f", at {each.endpoint}" * bool(each.endpoint)
                for each in resource.peers
            ]
            fields.append((f"peers.{resource.node_id}", f"who can connect to {resource.iprange}", peers))
    else:
        fields.append(("size", "size", [f"{workload.size:,} GiB"]))
    return {field: Row(label, [*map(printable, lines)]) for field, label, lines in fields if lines}


def _container(found: Found, options: WorkloadOptions, disks: dict[str, str]) -> Iterator[tuple[str, str, list[str]]]:
    """Yield the name, the label and the lines of each field of a container's model."""
    container = found.workload
    room = rules.container_room(to_dict(container.capacity), options.millicores)
    yield "flist", "image", [container.flist.removeprefix("docker://")]
    yield "hub_url", "hub", [container.hub_url] * bool(container.hub_url)
    yield "cpu", "cores", [f"{room.cpu:g}"]
    yield "memory", "memory", [f"{room.memory:,} MiB"]
    mounts = [f"disk {disks.get(each.volume_id, each.volume_id)} at {each.mountpoint}" for each in container.volumes]
    yield "volumes", "mounts", mounts
    addresses = [each.ipaddress + ", and a public one" * each.public_ip6 for each in container.network_connection]
    yield "network_connection", "address", addresses
    yield "interactive", "shell", ["its customer can open one alone"] * container.interactive
    yield "stats_aggregator", "statistics to", [f"{each.addr}:{each.port}" for each in container.stats_aggregator]
    for name, value in container.environment.items():
        yield f"environment.{name}", "setting", [f"{name}={value if isinstance(value, str) else json.dumps(value)}"]
    for name in container.secret_environment:
        yield f"secret_environment.{name}", "secret", [f"{name}, which only its node can read"]


def _options(found: Found, options: WorkloadOptions) -> Iterator[tuple[str, str, list[str]]]:
    """Yield the same for its options."""
    alone = {"entrypoint": WorkloadOptions(entrypoint=options.entrypoint)}
    alone |= {field: WorkloadOptions(**{field: getattr(options, field)}) for field in _OPTIONS}
    alone |= {f"files.{path}": WorkloadOptions(files={path: file}) for path, file in options.files.items()}
    for field, option in alone.items():
        if lines := rules.describe_options(option, found.workload.entrypoint * (field == "entrypoint")):
            yield field, lines[0][0], [text for _, text in lines]
