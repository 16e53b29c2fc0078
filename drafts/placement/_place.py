"""Adds what a file leaves out and nobody can write by hand: a node with capacity, and a network with its keys."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from copy import deepcopy
from typing import Any

from ...errors import NotFound
from ...models.manager import Manager
from ...rules import Resources, container_resources, image_form
from ...schema import NOT_SET
from ..inputs._options import WrittenOptions
from ..inputs._requirements import MACHINE, Part, Requirements
from ..inputs._types import Fields
from ._from_requirements import Draft, connect
from ._gateways import Gateways
from ._nodes import Placement, choose_nodes, place_on, placement_remarks
from ._sites import Defaults, publish

_KINDS = {"containers": "container", "volumes": "volume", "zdbs": "zdb", "kubernetes": "kubernetes"}
_DISK_TYPES = {"volumes": "type", "zdbs": "disk_type"}
_FIXED_NETWORK = "the networks of this file; add it there, or leave out networks, so that one is made"

OptionsAt = Mapping[tuple[str, int], WrittenOptions]
"""The options of workloads, by ``(list, index)``."""


def lacks_nodes(written: Fields) -> bool:
    """Return whether a workload names no node."""
    return any(not each.get("node_id") for kind in _KINDS for each in written.get(kind) or ())


def lacks_network(written: Fields) -> bool:
    """Return whether a network has to be created. A 0-db that names its node needs none."""
    needing = _outside({**written, "zdbs": [each for each in written.get("zdbs") or () if not each.get("node_id")]})
    return bool(needing) and not written.get("networks")


def place_workloads(
    manager: Manager,
    tid: int,
    written: Fields,
    whole: Fields,
    options: OptionsAt,
    requirements: Requirements,
    defaults: Defaults,
) -> Draft:
    """Fill in the nodes, the network and the public names that the ``written`` data leaves out.

    ``whole`` is the same data with its defaults. The workloads in ``requirements`` are ignored.
    """
    data = deepcopy(dict(written))
    remarks = _put_on_node(manager, data, whole, options, requirements) if lacks_nodes(data) else []
    containers = data.get("containers") or []
    node_ids = []
    if not lacks_network(written):
        publish(containers, Gateways(manager, members_in(whole), requirements.gateway, _FIXED_NETWORK), defaults)
        return Draft(data, "", remarks)
    for node_id in dict.fromkeys(filter(None, (each.get("node_id") for each in _outside(data)))):
        with suppress(NotFound):  # the registration reports it, with all other errors
            node_ids.append(manager.directory.get_node(node_id).node_id)
    if not node_ids:
        for container in containers:
            container.pop("publish", None)
        return Draft(data, "", remarks)
    network, more = connect(manager, tid, node_ids, containers, requirements, defaults)
    data.pop("networks", None)  # it comes last, so that the other workloads keep their ids
    return Draft({**data, "networks": [network.fields]}, network.access, [*remarks, *more])


def members_in(whole: Fields) -> list[str]:
    """Return the ids of the nodes in the networks of completed data."""
    return [each["node_id"] for network in whole["networks"] for each in network["network_resources"]]


def _outside(data: Fields) -> list[Fields]:
    """Return the workloads that need a network, but name none."""
    workloads = (each for kind in ("containers", "zdbs", "kubernetes") for each in data.get(kind) or ())
    return [each for each in workloads if not (each.get("network_connection") or each.get("network_id"))]


def _put_on_node(
    manager: Manager, data: dict[str, Any], whole: Fields, options: OptionsAt, requirements: Requirements
) -> list[str]:
    """Put all unplaced workloads on one node: the requested one, the only one in the file, or the best.

    If the file names several nodes, nothing is chosen, and the registration reports the missing ``node_id``.
    Return remarks for the customer.
    """
    lists = [data.get(kind) or () for kind in _KINDS]
    lists += [network.get("network_resources") or () for network in data.get("networks") or ()]
    named = {each["node_id"] for parts in lists for each in parts if each.get("node_id")}
    part = part_of(data, whole, options)
    placements = list[Placement]()
    if requirements.nodes or not named:
        placements = choose_nodes(manager, requirements, [part._replace(needs=part.needs | requirements.features)])
    elif len(named) > 1:
        return []
    else:
        with suppress(NotFound):  # the registration reports it
            placements = [place_on(manager, min(named), part)]
    node_id, types = (placements[0].node.node_id, iter(placements[0].types)) if placements else (min(named), iter(()))
    for kind, position, complete in _without_node(whole):
        workload = data[kind][position]
        workload["node_id"] = node_id
        if _takes_any_disk(kind, workload, complete):
            chosen = next(types, "HDD")
            workload[_DISK_TYPES[kind]] = chosen if kind == "volumes" else chosen.lower()
    is_remarkable = any(each.is_slower or each.is_unsure for each in placements)
    return placement_remarks(placements, manager.directory.names_of([node_id])) if is_remarkable else []


def _without_node(whole: Fields) -> Iterator[tuple[str, int, Fields]]:
    """Yield ``(list, index, workload)`` for each workload that names no node."""
    for kind in _KINDS:
        yield from ((kind, position, each) for position, each in enumerate(whole[kind]) if not each["node_id"])


def _takes_any_disk(kind: str, written: Fields, complete: Fields) -> bool:
    """Return whether a workload needs storage of a valid size, and leaves the disk type open."""
    return kind in _DISK_TYPES and written.get(_DISK_TYPES[kind]) is None and 0 < complete["size"] < NOT_SET


def part_of(written: Fields, whole: Fields, options: OptionsAt) -> Part:
    """Return what the workloads without a node need together."""
    resources = Resources()
    needs = {"network"} if _outside(written) else set[str]()
    containers = 0
    disks = []
    for kind, position, workload in _without_node(whole):
        own = options.get((kind, position))
        needs |= {_KINDS[kind], "options"} if own else {_KINDS[kind]}
        if kind == "containers":
            resources = resources.plus(
                container_resources(workload["capacity"], own.public.get("millicores", 0) if own else 0)
            )
            needs |= {image_form(workload["flist"])} if workload["flist"] else set()
            needs |= {"networks"} if len(workload["network_connection"]) > 1 else set()
            containers += 1
        elif _takes_any_disk(kind, written[kind][position], workload):
            disks.append(workload["size"])
        elif 0 < workload["size"] < NOT_SET:
            resources = resources.plus(_unit_of(kind, workload), workload["size"])
    return Part(resources, frozenset(needs), containers, tuple(disks))


def _unit_of(kind: str, workload: Fields) -> Resources:
    """Return the resources for a ``size`` of 1."""
    if kind == "kubernetes":
        return MACHINE
    return Resources(ssd=1) if workload[_DISK_TYPES[kind]] else Resources(hdd=1)
