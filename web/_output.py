"""Where a browser gets the output of containers: from their nodes, in the customer's network."""

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from .. import rules
from ..bcdb import Filter
from ..rules import Case, Data, NextAction, WorkloadStatus
from ._site import Visit
from ._words import present

_MOST_FRAMES = 5  # with more containers, the page has only links
_MOST_OTHERS = 50  # orders that are searched for the network of a container


class Output(NamedTuple):
    """The output of a container."""

    id: str
    origin: str  # of its node, as ``http://10.20.1.1``
    label: str  # its id and its name
    exists: bool  # whether its node has begun with it: it may start, run, be done or have failed


def outputs_of(visit: Visit, case: Case) -> list[Output]:
    """Return the outputs of the containers in a network, also of those that do not run yet."""
    begun, found = {each.workload_id for each in rules.statuses_of(case) if _has_begun(case, each)}, []
    for container in present(case).reservation.data_reservation.containers:
        gwid, node_id = rules.format_gwid(case.reservation.id, container.workload_id), container.node_id
        for connection in container.network_connection[:1]:
            orders = _orders_on(visit, case, node_id)
            addresses = (rules.node_address_beside(data, node_id, connection.ipaddress) for data in orders)
            if address := next(filter(None, addresses), ""):
                origin = f"http://[{address}]" if ":" in address else f"http://{address}"
                found.append(Output(gwid, origin, rules.label_of(case, container.workload_id), gwid in begun))
    return found


def _has_begun(case: Case, status: WorkloadStatus) -> bool:
    has_run = status.revision > 1 and (status.workload_id, status.node_id) in case.results()  # in an earlier version
    is_starting = status.status == "pending" and bool(status.message or has_run) and case.state is NextAction.deploy
    return is_starting or status.status in ("ok", "error")


def framed(visit: Visit, case: Case, outputs: Sequence[Output]) -> list[str]:
    """Return the origins whose output the page can show. A content security policy cannot name IPv6 addresses."""
    if visit.caller.tid not in (0, case.reservation.customer_tid) or len(outputs) > _MOST_FRAMES:
        return []
    return sorted({each.origin for each in outputs if "[" not in each.origin})


def _orders_on(visit: Visit, case: Case, node_id: str) -> Iterator[Data]:
    """Yield an order, then the others of its customer that run on a node, as one of them can have its network."""
    yield case.reservation.data_reservation
    wanted = Filter(node_id=node_id, states=(int(NextAction.deploy),), customer_tid=case.reservation.customer_tid)
    with visit.site.context.store.read() as reader:
        ids = list(islice(reader.find_ids(wanted), _MOST_OTHERS))
    yield from (other.reservation.data_reservation for other in visit.cases(ids))
