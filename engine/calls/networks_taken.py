"""The call `networks_taken`."""

from collections.abc import Iterator, Sequence

from ...bcdb import Filter, Reader
from ...models.documents import Network
from ...rules import OPEN
from ..runtime._call import CallActor
from ..runtime._declaration import Access
from ..transactions._reading import check_numbers, reading


class NetworksTaken(CallActor):
    """Return what a customer's new network has to avoid: the names, IP ranges and ports of those that are not over.

    Errors: ``input`` for a negative number.

    ```in
    customer_tid = (I)   # whose networks have the names and ranges
    node_ids = (LS)      # the nodes whose WireGuard ports are wanted
    ```

    ```out
    names = (LS)
    ranges = (LS)    # as 10.20.0.0/16
    ports = (dict)   # those of all customers, by node id
    ```
    """

    _access = Access.session

    def networks_taken(self, *, customer_tid: int, node_ids: Sequence[str] = ()) -> object:
        check_numbers(customer_tid=customer_tid)
        with reading(self._context) as reader:
            own = list(self._iter_networks(reader, Filter(customer_tid=customer_tid, states=OPEN)))
            ports = {node_id: self._list_ports(reader, node_id) for node_id in dict.fromkeys(node_ids) if node_id}
        names = sorted({network.name for network in own})
        return self._output.type(names=names, ranges=sorted({network.iprange for network in own}), ports=ports)

    def _list_ports(self, reader: Reader, node_id: str) -> list[int]:
        networks = self._iter_networks(reader, Filter(node_id=node_id, states=OPEN))
        resources = (resource for network in networks for resource in network.network_resources)
        return sorted({resource.wireguard_listen_port for resource in resources if resource.node_id == node_id})

    def _iter_networks(self, reader: Reader, wanted: Filter) -> Iterator[Network]:
        for case in filter(None, map(self._context.documents.readable, reader.find(wanted))):
            yield from case.reservation.data_reservation.networks
