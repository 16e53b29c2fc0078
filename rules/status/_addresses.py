"""The addresses and URLs at which running workloads can be reached."""

from collections.abc import Iterable
from ipaddress import ip_network
from typing import NamedTuple

from ...models.documents import Data
from ..reservation._formats import is_private, parse_gwid, read_address
from ._workloads import WorkloadStatus, addresses_of


class Answers(NamedTuple):
    """Where running workloads can be reached; as ``http://10.20.1.2``, ``10.20.1.3:5432`` or ``10.20.1.4``."""

    inside: list[str]  # from the customer's network
    outside: list[str]  # from the internet


def answers_at(data: Data, workloads: Iterable[WorkloadStatus]) -> Answers:
    """Return where the workloads that run can be reached. One with a public address has both.

    A container has an entry for each port: with ``http://`` where its node saw HTTP answer. If no port is known, it has
    its address alone. A job that is done has none.
    """
    ordered = addresses_of(data)
    found = Answers([], [])
    for each in workloads:
        if each.status == "ok" and not each.done:
            number = parse_gwid(each.workload_id).workload_id
            for address in dict.fromkeys(filter(None, (ordered.get(number), each.address))):
                part = found.inside if _is_inside(address) else found.outside
                part += _endpoints(address, each)
    return found


def _endpoints(address: str, status: WorkloadStatus) -> list[str]:
    host = f"[{address}]" if address.count(":") > 1 and "]" not in address else address
    http = {f"{port}/tcp": f"http://{host}" if port == 80 else f"http://{host}:{port}" for port in status.http_ports}
    others = [f"{host}:{port.removesuffix('/tcp')}" for port in status.ports if port not in http]
    return [*http.values(), *others] or [host]


def _is_inside(text: str) -> bool:
    """Return whether an address, perhaps with a port, is a private one."""
    address = read_address(text) or read_address(text.rpartition(":")[0].strip("[]"))
    return address is not None and is_private(ip_network(address))
