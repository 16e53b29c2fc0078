"""The diff between two revisions, and what a revision must not change (``docs/changing.md``)."""

from collections.abc import Iterator, Mapping
from typing import Any, Literal

import msgspec

from ...errors import Problem
from ...schema import NOT_SET, brief
from ..reservation._case import Case, Proposal, QueueRow, WorkloadRef, workloads_of
from ..reservation._enums import WorkloadKind
from ..reservation._formats import format_gwid, local_workload_id
from ..reservation._options import WorkloadOptions
from ..reservation._reports import report_of, reverted
from ..reservation._resources import resources_of
from ._networks import members_of
from ._sites import Route, Routes, routes_of

_FIXED = ("signing_request_provision", "signing_request_delete", "expiration_provisioning", "expiration_reservation")
_CAN_CHANGE: Mapping[WorkloadKind, frozenset[str]] = {
    WorkloadKind.volume: frozenset({"size", "name"}),
    WorkloadKind.network: frozenset({"peers"}),
}
"""The fields that can change. For containers, all can except `_OF_THE_NODE`."""
_OF_THE_NODE = frozenset({"node_id", "network_connection"})
_IGNORED = frozenset({"workload_id", "farmer_tid", "secrets", "capacity", "millicores", "network_resources"})
_BY_NAME = ("environment", "secret_environment", "files")
_LABELS = {"flist": "image", "volumes": "mounts", "attempt": "a new attempt", "pull": "a new pull of its image"}
_UNITS = {"cpu": "", "memory": " MiB", "size": " GiB", "flist": ""}
_MAX_LISTED = 8


class Difference(msgspec.Struct, frozen=True):
    """What a revision does to one workload. It names variables and files, and never has their values."""

    workload_id: int
    kind: str
    name: str  # empty if it has none
    action: Literal["add", "change", "remove"]
    fields: tuple[str, ...] = ()  # that change, as ``flist``, ``environment.TOKEN`` or ``publish.NAME``
    details: str = ""  # the same, for people
    node_ids: tuple[str, ...] = ()  # the nodes that have to do it

    @property
    def rows(self) -> list[QueueRow]:
        """Its rows in the queues of its nodes."""
        return [(node_id, self.workload_id) for node_id in self.node_ids]

    def __str__(self) -> str:
        """Return a line such as ``change container web: image nginx:1.27 → nginx:1.28``."""
        return f"{self.action} {self.kind} {self.name or self.workload_id}" + f": {self.details}" * bool(self.details)


def plan_of(case: Case, proposal: Proposal) -> tuple[Difference, ...]:
    """Return what a revision does to each workload that it touches, by workload id."""
    before = _present(case)
    after = _by_id(workloads_of(proposal.data, proposal.options))
    routes = routes_of(case.reservation.data_reservation, case.terms.sites), routes_of(proposal.data, proposal.sites)
    plan = [_difference(before.get(number), after.get(number), routes) for number in sorted({*before, *after})]
    return tuple(filter(None, plan))


def _present(case: Case) -> dict[int, WorkloadRef]:
    found = _by_id(workloads_of(case.reservation.data_reservation, case.options))
    return {number: each for number, each in found.items() if number not in case.removed}


def _by_id(workloads: list[WorkloadRef]) -> dict[int, WorkloadRef]:
    return {each.workload.workload_id: each for each in workloads}


def _difference(old: WorkloadRef | None, new: WorkloadRef | None, routes: tuple[Routes, Routes]) -> Difference | None:
    found: Any = new or old
    name = found.workload.name if found.kind is WorkloadKind.network else found.options.name if found.options else ""
    what = found.workload.workload_id, found.kind.name, name
    if old is None or new is None:
        values = _fields_of(found)
        sizes = ", ".join(_labelled(field, values[field]) for field in _UNITS if field in values)
        return Difference(*what, "add" if new else "remove", (), sizes, found.node_ids)
    before = _fields_of(old)
    after = _fields_of(new)
    fields = [field for field in {**before, **after} if before.get(field) != after.get(field)]
    nodes = new.node_ids
    details = [_details(fields, old, new)] * bool(fields)
    if new.kind is WorkloadKind.network:
        names = {each: _changed_names(*[part.get((each, what[0]), []) for part in routes]) for each in nodes}
        fields += [f"publish.{name}" for changed in names.values() for name in changed]
        details += [text for changed in names.values() for text in changed.values()]
        nodes = tuple([each for each in nodes if names[each] or f"peers.{each}" in fields])
    return Difference(*what, "change", tuple(fields), "; ".join(details), nodes) if fields else None


def _changed_names(before: list[Route], after: list[Route]) -> dict[str, str]:
    """Return a description of each public name that changes at a gateway."""
    added = {each.name: f"publish {each.name} → {each.address}:{each.port}" for each in after if each not in before}
    return {each.name: f"unpublish {each.name}" for each in before if each not in after} | added


def _fields_of(found: WorkloadRef) -> dict[str, object]:
    """Return the fields of a workload and its options, flattened: each variable, file and node's peers is one."""
    options = msgspec.structs.asdict(found.options or WorkloadOptions())
    fields = {**options, **msgspec.structs.asdict(found.workload)}
    if found.kind is WorkloadKind.container:
        fields |= {"cpu": resources_of(found).cpu, "memory": resources_of(found).memory}
        fields["entrypoint"] = (found.workload.entrypoint, options["entrypoint"])
    for resource in fields.get("network_resources", ()):
        fields[f"peers.{resource.node_id}"] = resource.peers
        fields[f"network_resources.{resource.node_id}"] = msgspec.structs.replace(resource, peers=[])
    for field in _BY_NAME:
        fields |= {f"{field}.{name}": value for name, value in fields.pop(field, {}).items()}
    return {field: value for field, value in fields.items() if field not in _IGNORED}


def _details(fields: list[str], old: WorkloadRef, new: WorkloadRef) -> str:
    before = _fields_of(old)
    after = _fields_of(new)
    parts = dict[str, list[str]]()
    for field in fields:
        group, _, name = field.partition(".")
        if field in _UNITS and field in before and field in after:
            parts[f"{_labelled(field, before[field])} → {_value(field, after[field])}"] = []
        elif field == "sealed":
            parts["sealed options"] = _changed_secrets(old, new)
        else:
            label = "environment" if group == "secret_environment" else _LABELS.get(group, group)
            parts.setdefault(label, []).extend([brief(name, 60)] if group in _BY_NAME else [])
    return "; ".join(f"{label} {_abridged(names)}".strip() for label, names in parts.items())


def _changed_secrets(old: WorkloadRef, new: WorkloadRef) -> list[str]:
    """Return the names of the sealed options whose digests differ."""
    before, after = (each.options.secrets if each.options else {} for each in (old, new))
    names = [name for name in {**before, **after} if before.get(name) != after.get(name)]
    variables = {name for each in (old, new) for name in getattr(each.workload, "secret_environment", ())}
    return [brief(name, 60) for name in names if name.removeprefix("environment.") not in variables]


def _abridged(names: list[str]) -> str:
    names = list(dict.fromkeys(names))
    return ", ".join(names[:_MAX_LISTED]) + f" and {len(names) - _MAX_LISTED} more" * (len(names) > _MAX_LISTED)


def _labelled(field: str, value: object) -> str:
    return f"{_LABELS.get(field, field)} {_value(field, value)}"


def _value(field: str, value: object) -> str:
    return brief(str(value).removeprefix("docker://"), 400) + _UNITS[field]


# What cannot change


def check_plan(case: Case, proposal: Proposal) -> Iterator[Problem]:
    """Check that a revision changes only what can change, and loses no data that it does not name."""
    data = proposal.data
    before = _present(case)
    found = workloads_of(proposal.data, proposal.options)
    for field in _FIXED:
        if getattr(data, field) != getattr(case.reservation.data_reservation, field):
            advice = "extend the reservation instead" if field == "expiration_reservation" else "keep it as it is"
            yield Problem(f"cannot change; {advice}", f"data_reservation.{field}")
    nodes = {each.node_id for each in case.placements}
    after = _by_id(found)
    for each in found:
        if after[number := each.workload.workload_id] is not each:
            yield Problem(f"is {number}, which {after[number].path} has too", f"{each.path}.workload_id")
        else:
            yield from _check_change(before[number], each) if number in before else _check_new(case, each, nodes)
    for number in before.keys() - after.keys():
        yield from _check_removal(case, proposal, before[number], after)
    for node_id in sorted(nodes - {node_id for each in found for node_id in each.node_ids}):
        yield Problem(f"leaves nothing on node {node_id!r}; the nodes of a reservation are fixed", "data_reservation")
    for number in sorted({*proposal.delete_data} & after.keys()):
        yield Problem(f"names workload {number}, which this revision keeps", "json.delete_data")
    yield from _check_addresses(case, proposal)


def _check_change(old: WorkloadRef, new: WorkloadRef) -> Iterator[Problem]:
    if old.kind is not new.kind:
        yield Problem(f"is the id of a {old.kind.name}; ids are never used again", f"{new.path}.workload_id")
        return
    before = _fields_of(old)
    after = _fields_of(new)
    changed = {field.partition(".")[0] for field in {**before, **after} if before.get(field) != after.get(field)}
    fixed = (
        changed & _OF_THE_NODE
        if new.kind is WorkloadKind.container
        else changed - _CAN_CHANGE.get(new.kind, frozenset())
    )
    for field in sorted(fixed):
        advice = "another node needs another reservation" if field == "node_id" else "keep it as it is"
        yield Problem(f"cannot change; {advice}", f"{new.path}.{field}")
    if new.kind is WorkloadKind.volume and new.workload.size < old.workload.size:
        yield Problem(
            f"is {new.workload.size}, but it has {old.workload.size} GiB; volumes never shrink", f"{new.path}.size"
        )


def _check_new(case: Case, new: WorkloadRef, nodes: set[str]) -> Iterator[Problem]:
    last = last_id_of(case)
    if new.kind not in (WorkloadKind.container, WorkloadKind.volume):
        yield Problem("cannot be added; only containers and volumes can", new.path)
    elif not last < new.workload.workload_id < NOT_SET:
        yield Problem(f"must be above {last}, as ids are never used again", f"{new.path}.workload_id")
    elif new.workload.node_id not in nodes:
        yield Problem("is not a node of this reservation; another node needs another reservation", new.node_path(0))


def _check_removal(
    case: Case, proposal: Proposal, old: WorkloadRef, after: Mapping[int, WorkloadRef]
) -> Iterator[Problem]:
    number = old.workload.workload_id
    gwid = format_gwid(case.reservation.id, number)
    results = [result for placement, result in case.reports() if placement.workload_id == number]
    if old.kind not in (WorkloadKind.container, WorkloadKind.volume):
        yield Problem(f"lacks {old.kind.name} {gwid}; only containers and volumes can be removed", "data_reservation")
    elif number not in proposal.delete_data and (
        old.kind is WorkloadKind.volume or report_of(results[0]).image_volumes
    ):
        yield Problem(
            f"does not name {old.kind.name} {gwid}, whose data this revision would delete", "json.delete_data"
        )
    elif old.kind is WorkloadKind.volume and (users := _possible_users(case, old, after)):
        reason = f"container {users[0]} may run a version that mounts it; take the mount away, and wait until that runs"
        yield Problem(f"volume {gwid} cannot go yet: {reason}", "json.delete_data")


def _possible_users(case: Case, volume: WorkloadRef, after: Mapping[int, WorkloadRef]) -> list[str]:
    """Return the remaining containers that mount a volume, or may still run an earlier version that does."""
    number = volume.workload.workload_id
    node_id = volume.workload.node_id
    present = _present(case)
    names = (number, format_gwid(case.reservation.id, number))
    unsettled = {each.workload_id for each in (*reverted(case), *case.failed())}
    users = []
    for other, found in present.items():
        if other in after and found.kind is WorkloadKind.container and found.workload.node_id == node_id:
            stamp = case.stamp_of(node_id, other)
            mounts = any(
                (local_workload_id(each.volume_id) or each.volume_id) in names for each in found.workload.volumes
            )
            if mounts or stamp.is_pending or (stamp.since and other in unsettled):
                users.append(format_gwid(case.reservation.id, other))
    return users


def _check_addresses(case: Case, proposal: Proposal) -> Iterator[Problem]:
    """Check that no new container has the address of one that its node has not deleted yet."""
    taken = {
        (each.network_id, each.ipaddress): each.workload_id for each in members_of(case.reservation.data_reservation)
    }
    for member in members_of(proposal.data):
        if (owner := taken.get((member.network_id, member.ipaddress), member.workload_id)) != member.workload_id:
            gwid = format_gwid(case.reservation.id, owner)
            yield Problem(f"is the address of workload {gwid} until that is deleted", f"{member.path}.ipaddress")


def last_id_of(case: Case) -> int:
    """Return the highest id that a workload of a reservation has had."""
    return case.terms.changes.last_id if case.terms.changes else max(each.workload_id for each in case.placements)
