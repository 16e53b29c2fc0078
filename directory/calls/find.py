"""The calls that read nodes, and find nodes with free capacity."""

from collections.abc import Sequence

from ...engine import PageBudget, check_numbers
from ...engine.runtime._admission import is_outsider
from ...errors import InputError
from ...models.documents import NodeEntry
from ...models.replies import FoundNode
from ...rules import with_fields
from .._checks import MAX_NODE_ID_LENGTH, is_located
from .._terms import TERMS
from ._base import EntryCall

_NODE_BYTES = 300  # the approximate size of a node in the reply, in bytes


class NodesGet(EntryCall):
    """Return a node with its proofs, which are its own descriptions of its hardware.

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
    """Return the nodes of a farm, a city or a country, sorted by id, without their hardware descriptions (proofs).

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
            PageBudget.of(self._request, limit),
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

    Nodes with the largest free share afterwards come first, then nodes that are offline, then nodes that never
    reported their capacity, then nodes that are paused or not approved. A node is offline 20 minutes after its last
    poll or report.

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
    features = (LS)    # only nodes that offer all of these features
    per_farm = (I)     # of each farm, only its gateways and this many other nodes, the least reserved; 0 for all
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
        features: Sequence[str] = (),
        per_farm: int = 0,
    ) -> object:
        amounts = {"cpu": cpu, "memory": memory, "hdd": hdd, "ssd": ssd}
        check_numbers(
            **amounts, farm_id=farm_id, limit=limit, millicores=millicores, containers=containers, per_farm=per_farm
        )
        if is_outsider(self._context, self._caller):
            return self._output.type(nodes=[])
        from .._finding import NodeQuery, NodeSnapshot, add_shares_for, find_nodes, fit_pools_to  # slow to load

        query = NodeQuery(
            cpu=cpu,
            memory=memory,
            hdd=hdd,
            ssd=ssd,
            country=country,
            city=city,
            millicores=millicores,
            containers=containers,
            node_id=node_id,
            gateways=gateways,
            features=frozenset(features),
            per_farm=per_farm,
        )
        snapshot = NodeSnapshot(self._context, self._directory, farm_id, node_id)
        page = PageBudget.of(self._request, limit)
        chosen = []
        for node in page.filled_from(iter(find_nodes(snapshot, query))):
            chosen.append(node)
            page.take(1, _NODE_BYTES)
        described = add_shares_for(self._caller, snapshot, snapshot.describe(chosen))
        return self._output.type(nodes=fit_pools_to(self._caller, self._directory, self._mark_refusing(described)))

    def _mark_refusing(self, nodes: list[FoundNode]) -> list[FoundNode]:
        """Mark the nodes that would refuse the caller, so that her orders are placed elsewhere."""
        tid = self._caller.tid
        if not tid:
            return nodes
        found = self._context.store.get_documents({TERMS.collection: {node.farm_id for node in nodes}})
        farms = TERMS.among(found[TERMS.collection].items())
        refusing = {farm_id for farm_id, terms in farms.items() if tid in terms.rule.refused}
        return [with_fields(node, refuses=True) if node.farm_id in refusing else node for node in nodes]
