"""Gives a hand-written order what nobody can write by hand: a node with room, and a network with its keys."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from typing import Any

from ..errors import NotFound
from ..rules import Room, container_room, image_form
from ..schema import NOT_SET
from ._draft import Draft, Manager, choose_nodes, disk_type, network_for, remarks_on
from ._options import WrittenOptions
from ._wish import MACHINE, Part, Wish

_KINDS = {"containers": "container", "volumes": "volume", "zdbs": "zdb", "kubernetes": "kubernetes"}
_DISK_TYPES = {"volumes": "type", "zdbs": "disk_type"}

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


def place(manager: Manager, tid: int, written: Fields, whole: Fields, options: OptionsAt, wish: Wish) -> Draft:
    """Fill in the nodes and the network that the ``written`` data of an order leaves out.

    ``whole`` is the same data with its defaults. Of the wish, only nodes, network and access count.
    """
    data = deepcopy(dict(written))
    if lacks_nodes(data):
        _put_on_node(manager, data, _part(data, whole, options), wish)
    if not lacks_network(written):
        return Draft(data, "", [])
    nodes = []
    for node_id in dict.fromkeys(filter(None, (each.get("node_id") for each in _outside(data)))):
        with suppress(NotFound):  # which the registration reports, with all other mistakes
            nodes.append(manager.directory.get_node(node_id))
    if not nodes:
        return Draft(data, "", [])
    network = network_for(manager, tid, nodes, wish)
    data.pop("networks", None)  # it comes last, so that the other workloads keep their ids
    names = manager.directory.names_of([node.node_id for node in nodes])
    remarks = remarks_on(nodes, network, names, with_access=wish.with_access)
    return Draft({**data, "networks": [network.fields]}, network.access, list(remarks))


def _outside(data: Fields) -> list[Fields]:
    """Return the workloads that are only reached in a network, and name none."""
    workloads = (each for kind in ("containers", "zdbs", "kubernetes") for each in data.get(kind) or ())
    return [each for each in workloads if not (each.get("network_connection") or each.get("network_id"))]


def _put_on_node(manager: Manager, data: dict[str, Any], part: Part, wish: Wish) -> None:
    """Put all workloads without a node on one: that of the wish, the only one of the order, or the best.

    If the order names several nodes, they stay without one, and the registration says so.
    """
    lists = [data.get(kind) or () for kind in _KINDS]
    lists += [network.get("network_resources") or () for network in data.get("networks") or ()]
    named = {each["node_id"] for parts in lists for each in parts if each.get("node_id")}
    if wish.nodes or not named:
        named = {choose_nodes(manager, wish, [part])[0].node_id}
    if len(named) > 1:
        return
    (node_id,), kind_of_disk = named, "HDD"
    with suppress(NotFound):
        kind_of_disk = disk_type(manager.directory.get_node(node_id))
    for kind in _KINDS:
        for workload in data.get(kind) or ():
            if not workload.get("node_id"):
                workload["node_id"] = node_id
                if kind in _DISK_TYPES and workload.get(_DISK_TYPES[kind]) is None:
                    workload[_DISK_TYPES[kind]] = kind_of_disk if kind == "volumes" else kind_of_disk.lower()


def _part(written: Fields, whole: Fields, options: OptionsAt) -> Part:
    """Return what the workloads without a node need together."""
    room, needs, containers = Room(), {"network"} if _outside(written) else set[str](), 0
    for kind, name in _KINDS.items():
        workloads: Sequence[Fields] = whole[kind]
        for position, workload in enumerate(workloads):
            if workload["node_id"]:
                continue
            own = options.get((kind, position))
            needs |= {name, "options"} if own else {name}
            if kind == "containers":
                room = room.plus(container_room(workload["capacity"], own.public.get("millicores", 0) if own else 0))
                needs |= {image_form(workload["flist"])} if workload["flist"] else set()
                needs |= {"networks"} if len(workload["network_connection"]) > 1 else set()
                containers += 1
            elif 0 < workload["size"] < NOT_SET:
                room = room.plus(MACHINE if kind == "kubernetes" else Room(ssd=1), workload["size"])
    return Part(room, frozenset(needs), containers)
