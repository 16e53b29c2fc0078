"""The calls that read nodes, and find nodes with free capacity."""

from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from math import ceil, floor
from operator import itemgetter
from typing import Any

import msgspec
from msgspec.structs import astuple

from ...actors import Context, Page, check_numbers, reserved_on_nodes
from ...errors import InputError
from ...models.documents import Amount, Location, NodeEntry
from ...rules import AVAILABLE, NOTHING, Availability, Resources, cores_of, root_resources, total_of
from ...schema import NOT_SET
from .._checks import MAX_NODE_ID_LENGTH
from .._entries import AVAILABILITY
from ._base import EntryCall, is_located

ENTRY_OFFLINE_AFTER = 20 * 60  # seconds. Nodes report their uptime every ten minutes, so an offline one missed two
_NODE_BYTES = 300  # the approximate size of a node in the reply, in bytes


class NodeCapacity(msgspec.Struct, gc=False):
    """The capacity of a node. It has only the needed fields, as decoding whole entries takes several times as long."""

    node_id: str
    farm_id: int
    updated: int
    location: Location
    total_resources: Amount
    used_resources: Amount
    reserved: Resources = NOTHING  # the reserved amount, with the roots of containers
    seen: int = 0  # when it last polled or updated its entry, in Unix time
    is_silent: bool = False  # whether it is offline: not seen for over 20 minutes
    availability: Availability = AVAILABLE  # which reservations it takes

    @property
    def total(self) -> Resources:
        """The capacity of the node; 0 if it never reported it."""
        return total_of(self.total_resources)

    @property
    def used(self) -> Resources:
        """The use by running workloads, as reported by the node."""
        return total_of(self.used_resources)

    @property
    def root(self) -> Resources:
        """The disk space for the root file system of each container."""
        return root_resources(self.availability.root_size, self.total_resources.sru)


_decode = msgspec.msgpack.Decoder(NodeCapacity).decode


def capacity_of_nodes(context: Context, farm_id: int = 0) -> list[NodeCapacity]:
    """Return the capacity of the nodes of a farm, or of all nodes, sorted by id."""
    reserved = reserved_on_nodes(context)
    now = context.clock()
    polled = {node_id: now - int(silence) for silence, node_id in context.meters.polls.seconds_since_poll()}
    with context.store.read() as reader:
        nodes = [_decode(stored) for _, stored in reader.documents("node")]
        availability = AVAILABILITY.among(reader.documents(AVAILABILITY.collection))
    if farm_id:
        nodes = [node for node in nodes if node.farm_id == farm_id]
    for node in nodes:
        node.availability = availability.get(node.node_id, AVAILABLE)
        if kept := reserved.get(node.node_id):
            node.reserved = kept.with_roots(node.root) if node.availability.root_size else kept.resources
        node.seen = max(node.updated, node.availability.seen, polled.get(node.node_id, 0))
        node.is_silent = now - node.seen > ENTRY_OFFLINE_AFTER
    return nodes


def best_nodes(
    nodes: Iterable[NodeCapacity], wanted: Resources, containers: int = 0, *, limit: int = 0
) -> list[NodeCapacity]:
    """Return the nodes that can hold ``wanted`` and the root file systems of ``containers``, the best first.

    With a ``limit``, the search stops once that many nodes fit, so they may not be the best of all.
    """
    fitting = ((rank, node) for node in nodes if (rank := _rank(node, wanted, containers)))
    return [node for _, node in sorted(islice(fitting, limit or None), key=itemgetter(0))]


def total_capacity(nodes: Sequence[NodeCapacity]) -> tuple[Resources, Resources, Resources]:
    """Return the total capacity of some nodes, and how much of it is reserved and used."""
    total, used = (  # sum up first, as it is slow to make a `Resources` for each node
        total_of(Amount(*_sums(astuple(getattr(node, part)) for node in nodes)))
        for part in ("total_resources", "used_resources")
    )
    return total, NOTHING.plus(Resources(*_sums(node.reserved for node in nodes))), used  # `plus` rounds the cores


def _sums(amounts: Iterable[Sequence[Any]]) -> Iterable[Any]:
    return map(sum, zip(*amounts, strict=True))


class NodesGet(EntryCall):
    """Return a node with its proofs.

    Nodes read their own entry every few seconds, to see whether their public interface has a higher version.

    Errors: ``not_found`` if there is no such node.

    ```in
    node_id = (S)   # the node
    ```

    ```out
    !tfgrid.directory.node.2
    ```
    """

    def nodes_get(self, *, node_id: str) -> NodeEntry:
        return self._directory.get_node(node_id, proofs=True)


class NodesList(EntryCall):
    """Return the nodes of a farm, a city or a country, sorted by id, without their proofs.

    For the next page, set ``cursor`` to the last ``node_id``, until a page is empty.

    Errors: ``input`` for a negative limit, or a cursor that is too long for a node id.

    ```in
    farm_id = (I)   # only in this farm; 0 for all
    city = (S)      # only in this city, ignoring case
    country = (S)   # only in this country, ignoring case
    cursor = (S)    # only with ids after this one
    limit = (I)     # the maximum number; 0 for all
    ```

    ```out
    nodes = (LO) !tfgrid.directory.node.2
    ```
    """

    def nodes_list(
        self, *, farm_id: int = 0, city: str = "", country: str = "", cursor: str = "", limit: int = 0
    ) -> object:
        check_numbers(limit=limit)
        if len(cursor.encode()) > MAX_NODE_ID_LENGTH:
            message = f"must be the last node id of the previous page, at most {MAX_NODE_ID_LENGTH} bytes"
            raise InputError(message, path="cursor")
        nodes = self._directory.nodes.list(
            Page(limit, self._request.page_bytes),
            where=("farm_id", farm_id) if farm_id else None,
            after=cursor or None,
            fits=lambda node: is_located(node.location, city, country),
        )
        return self._output.type(nodes=nodes)


class NodesResolve(EntryCall):
    """Return the full id of a node, given its id, its name, or the first 6 or more characters of its id.

    If the operator allows nodes that are not in the directory, any string that is no known id or name is taken as a
    full id.

    Errors: ``input`` if several ids begin like this; ``not_found`` if there is no such node.

    ```in
    name = (S)   # the id, the name, or the beginning of the id
    ```

    ```out
    node_id = (S)   # its id
    name = (S)      # its name; empty for none
    ```
    """

    def nodes_resolve(self, *, name: str) -> object:
        declared = self._context.settings.unknown_nodes == "declared"
        node_id = self._directory.find_node(name, declared=declared)
        return self._output.type(node_id=node_id, name=self._directory.names_of([node_id]).get(node_id, ""))


class NodesFind(EntryCall):
    """Return the nodes that have free capacity for a workload, the best first.

    Nodes with the largest free share afterwards come first, then nodes not seen for 20 minutes, then nodes that never
    reported their capacity, then nodes that are paused or not approved.

    Errors: ``input`` for numbers below 0.

    ```in
    cpu = (I)          # the virtual cores that it needs
    memory = (I)       # MiB of memory
    hdd = (I)          # GiB of hard disk
    ssd = (I)          # GiB of solid-state disk
    country = (S)      # only in this country, ignoring case
    city = (S)         # only in this city, ignoring case
    farm_id = (I)      # only in this farm; 0 for all
    limit = (I)        # the maximum number; 0 for all
    millicores = (I)   # the cores in thousandths, instead of cpu
    containers = (I)   # how many containers it has; each takes the root_size of the node, too
    node_id = (S)      # only this node
    gateways = (B)     # true: only gateways
    ```

    ```out
    nodes = (LO) !tfgrid.directory.node.found.1
    ```
    """

    def nodes_find(
        self,
        *,
        cpu: int = 0,
        memory: int = 0,
        hdd: int = 0,
        ssd: int = 0,
        country: str = "",
        city: str = "",
        farm_id: int = 0,
        limit: int = 0,
        millicores: int = 0,
        containers: int = 0,
        node_id: str = "",
        gateways: bool = False,
    ) -> object:
        amounts = {"memory": memory, "hdd": hdd, "ssd": ssd}
        check_numbers(cpu=cpu, **amounts, farm_id=farm_id, limit=limit, millicores=millicores, containers=containers)
        wanted = Resources(cores_of(millicores) or cpu, **amounts)
        page = Page(limit, self._request.page_bytes)
        chosen = []
        found = (each for each in capacity_of_nodes(self._context, farm_id) if node_id in ("", each.node_id))
        found = (each for each in found if each.availability.gateway or not gateways)
        found = (each for each in found if is_located(each.location, city, country))
        for node in page.filled_from(iter(best_nodes(found, wanted, containers))):
            chosen.append(node)
            page.take(1, _NODE_BYTES)
        names = self._directory.names_of([node.node_id for node in chosen])
        farms = {farm.id: farm.name for farm in self._directory.list_farms()}
        nodes = [
            {
                "node_id": node.node_id,
                "name": names.get(node.node_id, ""),
                "farm_id": node.farm_id,
                "farm": farms.get(node.farm_id, ""),
                "city": node.location.city,
                "country": node.location.country,
                "known": any(node.total),
                "total": _amounts(node.total),
                "reserved": _amounts(node.reserved, ceil),
                "used": _amounts(node.used),
                "free": _amounts(node.total.minus(node.reserved)),
                "seen": node.seen,
                "kinds": list(node.availability.kinds),
                "images": list(node.availability.images),
                "public_ip6": node.availability.public_ip6,
                "approved": not node.availability.waits,
                "paused": node.availability.paused,
                "features": list(node.availability.features),
                "root_size": node.availability.root_size,
                "architecture": node.availability.architecture,
                "registries": list(node.availability.registries),
                "gateway": node.availability.gateway,
                "name_price": node.availability.name_price,
                "ssh_port": node.availability.ssh_port,
            }
            for node in chosen
        ]
        return self._output.convert({"nodes": nodes}, parsed=True)


def _amounts(resources: Resources, whole: Callable[[float], int] = floor) -> dict[str, int]:
    """Return amounts for the reply. They are limited to valid numbers, as some nodes report wrong units."""
    amounts = {**resources._asdict(), "cpu": whole(resources.cpu), "millicores": resources.millicores}
    return {name: min(max(amount, 0), NOT_SET - 1) for name, amount in amounts.items()}


def _rank(node: NodeCapacity, wanted: Resources, containers: int) -> tuple[bool, bool, bool, float, str] | None:
    """Return the sort key of a node, lowest first, or None if the request does not fit."""
    total = node.total
    taken = 0.0  # the largest share that is taken, including the request
    is_known = any(total)
    if containers and node.availability.root_size:
        wanted = wanted.plus(node.root, containers)
    for capacity, reserved, amount in zip(total, node.reserved, wanted, strict=True):
        if is_known and amount and round(reserved + amount, 3) > capacity:
            return None
        if capacity and (amount or not any(wanted)):
            taken = max(taken, (reserved + amount) / capacity)
    is_unavailable = node.availability.waits or node.availability.paused
    return is_unavailable, not is_known, node.is_silent, taken, node.node_id
