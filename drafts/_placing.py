"""Gives a hand-written order what nobody can write by hand: a node with room, and a network with its keys."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from copy import deepcopy
from typing import Any

from ..errors import NotFound
from ..rules import Resources, container_resources, image_form
from ..schema import NOT_SET
from ._draft import Draft, connect
from ._gateways import Gateways
from ._nodes import Manager, Place, choose_nodes, place_on, remarks_on_places
from ._options import WrittenOptions
from ._publishing import Defaults, publish
from ._requirements import MACHINE, Part, Requirements

_KINDS = {"containers": "container", "volumes": "volume", "zdbs": "zdb", "kubernetes": "kubernetes"}
_DISK_TYPES = {"volumes": "type", "zdbs": "disk_type"}
_FIXED = "the networks of this file; add it there, or leave out networks, so that one is made"

Fields = Mapping[str, Any]
OptionsAt = Mapping[tuple[str, int], WrittenOptions]
"""The options of workloads, by their list and their position in it."""


def lacks_nodes(written: Fields) -> bool:
    """Tell whether a workload of an order names no node."""
    return any(not each.get("node_id") for kind in _KINDS for each in written.get(kind) or ())


def lacks_network(written: Fields) -> bool:
    """Tell whether an order gets a network. A 0-db that names its node can do without one."""
    needing = _outside({**written, "zdbs": [each for each in written.get("zdbs") or () if not each.get("node_id")]})
    return bool(needing) and not written.get("networks")


def place(
    manager: Manager,
    tid: int,
    written: Fields,
    whole: Fields,
    options: OptionsAt,
    wish: Requirements,
    defaults: Defaults,
) -> Draft:
    """Fill in the nodes, the network and the names that the ``written`` data of an order leaves out.

    ``whole`` is the same data with its defaults. Of the wish, only nodes, gateway, network and access count.
    """
    data = deepcopy(dict(written))
    remarks = _put_on_node(manager, data, whole, options, wish) if lacks_nodes(data) else []
    containers, node_ids = data.get("containers") or [], []
    if not lacks_network(written):
        publish(containers, Gateways(manager, members_in(whole), wish.gateway, _FIXED), defaults)
        return Draft(data, "", remarks)
    for node_id in dict.fromkeys(filter(None, (each.get("node_id") for each in _outside(data)))):
        with suppress(NotFound):  # which the registration reports, with all other mistakes
            node_ids.append(manager.directory.get_node(node_id).node_id)
    if not node_ids:
        for container in containers:
            container.pop("publish", None)
        return Draft(data, "", remarks)
    network, more = connect(manager, tid, node_ids, containers, wish, defaults)
    data.pop("networks", None)  # it comes last, so that the other workloads keep their ids
    return Draft({**data, "networks": [network.fields]}, network.access, [*remarks, *more])


def members_in(whole: Fields) -> list[str]:
    """Return the nodes in the networks of data with all its defaults."""
    return [each["node_id"] for network in whole["networks"] for each in network["network_resources"]]


def _outside(data: Fields) -> list[Fields]:
    """Return the workloads that are only reached in a network, and name none."""
    workloads = (each for kind in ("containers", "zdbs", "kubernetes") for each in data.get(kind) or ())
    return [each for each in workloads if not (each.get("network_connection") or each.get("network_id"))]


def _put_on_node(
    manager: Manager, data: dict[str, Any], whole: Fields, options: OptionsAt, wish: Requirements
) -> list[str]:
    """Put all workloads without a node on one: that of the wish, the only one of the order, or the best.

    If the order names several nodes, they stay without one, and the registration says so. Return remarks on the place.
    """
    lists = [data.get(kind) or () for kind in _KINDS]
    lists += [network.get("network_resources") or () for network in data.get("networks") or ()]
    named = {each["node_id"] for parts in lists for each in parts if each.get("node_id")}
    part, places = part_of(data, whole, options), list[Place]()
    if wish.nodes or not named:
        places = choose_nodes(manager, wish, [part._replace(needs=part.needs | wish.features)])
    elif len(named) > 1:
        return []
    else:
        with suppress(NotFound):  # which the registration reports
            places = [place_on(manager, min(named), part)]
    node_id, types = (places[0].node.node_id, iter(places[0].types)) if places else (min(named), iter(()))
    for kind, position, complete in _without_node(whole):
        workload = data[kind][position]
        workload["node_id"] = node_id
        if _takes_any_disk(kind, workload, complete):
            chosen = next(types, "HDD")
            workload[_DISK_TYPES[kind]] = chosen if kind == "volumes" else chosen.lower()
    is_remarkable = any(each.is_slower or each.is_unsure for each in places)
    return remarks_on_places(places, manager.directory.names_of([node_id])) if is_remarkable else []


def _without_node(whole: Fields) -> Iterator[tuple[str, int, Fields]]:
    """Yield the workloads that name no node, each after its list and its position there."""
    for kind in _KINDS:
        yield from ((kind, position, each) for position, each in enumerate(whole[kind]) if not each["node_id"])


def _takes_any_disk(kind: str, written: Fields, complete: Fields) -> bool:
    """Tell whether a workload has a disk of a valid size, and leaves its type open."""
    return kind in _DISK_TYPES and written.get(_DISK_TYPES[kind]) is None and 0 < complete["size"] < NOT_SET


def part_of(written: Fields, whole: Fields, options: OptionsAt) -> Part:
    """Return what the workloads without a node need together."""
    room, needs, containers, disks = Resources(), {"network"} if _outside(written) else set[str](), 0, []
    for kind, position, workload in _without_node(whole):
        own = options.get((kind, position))
        needs |= {_KINDS[kind], "options"} if own else {_KINDS[kind]}
        if kind == "containers":
            room = room.plus(container_resources(workload["capacity"], own.public.get("millicores", 0) if own else 0))
            needs |= {image_form(workload["flist"])} if workload["flist"] else set()
            needs |= {"networks"} if len(workload["network_connection"]) > 1 else set()
            containers += 1
        elif _takes_any_disk(kind, written[kind][position], workload):
            disks.append(workload["size"])
        elif 0 < workload["size"] < NOT_SET:
            one = (
                MACHINE
                if kind == "kubernetes"
                else Resources(ssd=1)
                if workload[_DISK_TYPES[kind]]
                else Resources(hdd=1)
            )
            room = room.plus(one, workload["size"])
    return Part(room, frozenset(needs), containers, tuple(disks))
