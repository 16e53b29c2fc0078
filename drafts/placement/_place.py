"""Adds what a `Spec` leaves out and nobody can write by hand: nodes with capacity, and a network with its keys."""

from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import suppress
from copy import deepcopy
from typing import NamedTuple

from ...errors import InputError, NotFound, Unavailable
from ...models.documents import Data
from ...models.manager import Manager
from ...models.replies import FoundNode
from ..fields import DataFields
from ..inputs._requirements import Requirements, WorkloadGroup
from ..inputs._spec import Spec, WorkloadSpec
from ..inputs._types import Fields
from ._connect import connect
from ._gateways import Gateways
from ._needs import DISK_TYPES, IN_NETWORKS, KINDS, is_outside, lacks_node, list_unplaced, sum_needs, takes_any_disk
from ._nodes import GroupPlacement, choose_nodes, place_on, placement_remarks
from ._sites import SiteDefaults, publish

_MAX_ADDRESSES = 253  # those of a node's /24, without its own
_FIXED_NETWORK = "the networks of this file; add it there, or leave out networks, so that one is made"


class PlacedOrder(NamedTuple):
    """The data of an order after scheduling, with its nodes, WireGuard network and public host names filled in."""

    data: Fields
    access: str  # the WireGuard configuration of the customer's computer; empty if it is not in a new network
    remarks: list[str]


def lacks_nodes(spec: Spec) -> bool:
    """Return whether a workload names no node."""
    return any(map(lacks_node, spec.select(*KINDS)))


def lacks_network(spec: Spec) -> bool:
    """Return whether a network has to be created. A 0-db that names its node needs none."""
    outside = filter(is_outside, spec.workloads)
    needs_one = any(workload.kind != "zdbs" or lacks_node(workload) for workload in outside)
    return needs_one and not spec.select("networks")


def place_workloads(
    manager: Manager, tid: int, spec: Spec, model: Data, requirements: Requirements, defaults: SiteDefaults
) -> PlacedOrder:
    """Fill in the nodes, the network and the public names that a spec leaves out.

    ``model`` is its data with the defaults. The workloads in ``requirements`` are ignored.
    """
    data = deepcopy(spec.as_data())
    placements = _put_on_nodes(manager, data, spec, model, requirements) if lacks_nodes(spec) else []
    remarkable = [placement.node.node_id for placement in placements if placement.is_slower or placement.is_unsure]
    remarks = placement_remarks(placements, manager.directory.names_of(remarkable)) if remarkable else []
    containers = data.get("containers", [])
    if not lacks_network(spec):
        members = [resource.node_id for network in model.networks for resource in network.network_resources]
        publish(containers, Gateways(manager, members, requirements.gateway, _FIXED_NETWORK), defaults)
        return PlacedOrder(data, "", remarks)
    spread = [placement.node.node_id for placement in placements] if len(placements) > 1 else []
    outside = [workload.get_fields(data) for workload in spec.select(*IN_NETWORKS) if is_outside(workload)]
    node_ids = _list_known_nodes(manager, [*spread, *(workload.get("node_id") for workload in outside)])
    if not node_ids:
        for container in containers:
            container.pop("publish", None)
        return PlacedOrder(data, "", remarks)
    _check_addresses(spec, data)
    network, more = connect(manager, tid, node_ids, containers, requirements, defaults)
    data["networks"] = [network.fields]  # it comes last, so that the other workloads keep their ids
    return PlacedOrder(data, network.access, [*remarks, *more])


def choose_node(manager: Manager, spec: Spec, model: Data, requirements: Requirements) -> FoundNode:
    """Return the node for a spec of one group, before its images are built."""
    part = sum_needs(spec.workloads, model)
    (placement,) = _choose_nodes(manager, requirements, [part._replace(needs=part.needs | {"docker"})])
    return placement.node


def members_in(whole: DataFields) -> list[str]:
    """Return the ids of the nodes in the networks of completed data."""
    return [each["node_id"] for network in whole["networks"] for each in network["network_resources"]]


def _put_on_nodes(
    manager: Manager, data: Fields, spec: Spec, model: Data, requirements: Requirements
) -> list[GroupPlacement]:
    """Give each group of workloads a node: a requested one, the only one that the spec names, or the best.

    If the spec names several nodes, nothing is chosen, and the registration reports the missing ``node_id``.
    """
    groups = spec.list_groups()
    parts = [sum_needs(group, model) for group in groups]
    named = {workload.fields.get("node_id") or "" for workload in spec.workloads}
    named |= {resource.node_id for network in model.networks for resource in network.network_resources}
    named.discard("")
    if requirements.nodes or not named:
        placements = _choose_nodes(manager, requirements, parts)
    elif len(named) > 1:
        return []
    else:
        try:
            placements = [place_on(manager, min(named), part) for part in parts]
        except NotFound:  # the registration reports it
            _assign_node(data, spec.workloads, model, min(named), ())
            return []
    for group, placement in zip(groups, placements, strict=True):
        _assign_node(data, group, model, placement.node.node_id, placement.types)
    return placements


def _choose_nodes(manager: Manager, requirements: Requirements, parts: Sequence[WorkloadGroup]) -> list[GroupPlacement]:
    """Choose nodes with the first set of preferred features that some have, or else with the required ones alone."""

    def choose(preferred: frozenset[str]) -> list[GroupPlacement]:
        features = requirements.features | preferred
        return choose_nodes(manager, requirements, [part._replace(needs=part.needs | features) for part in parts])

    for preferred in requirements.preferences:
        with suppress(Unavailable):
            return choose(preferred)
    return choose(frozenset())


def _assign_node(
    data: Fields, workloads: Sequence[WorkloadSpec], model: Data, node_id: str, disk_types: Iterable[str]
) -> None:
    types = iter(disk_types)
    for workload in list_unplaced(workloads):
        fields = workload.get_fields(data)
        fields["node_id"] = node_id
        if takes_any_disk(workload, model):
            chosen = next(types, "HDD")
            fields[DISK_TYPES[workload.kind]] = chosen if workload.kind == "volumes" else chosen.lower()


def _check_addresses(spec: Spec, data: Fields) -> None:
    """Refuse more workloads on a node than it has addresses in a new network."""
    members = filter(is_outside, spec.select("containers", "kubernetes"))
    for node_id, number in Counter(member.get_fields(data).get("node_id") for member in members).items():
        if node_id and number > _MAX_ADDRESSES:
            error = InputError(f"the network has no address left on node {node_id}; put some workloads on another node")
            error.add_note(f"A node has addresses for {_MAX_ADDRESSES} containers and machines; this needs {number}.")
            raise error


def _list_known_nodes(manager: Manager, node_ids: Iterable[str | None]) -> list[str]:
    known = []
    for node_id in dict.fromkeys(filter(None, node_ids)):
        with suppress(NotFound):  # the registration reports it, with all other errors
            known.append(manager.directory.get_node(node_id).node_id)
    return known
