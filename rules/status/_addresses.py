"""The addresses and URLs at which running workloads can be reached."""

from collections.abc import Iterable
from ipaddress import ip_network
from typing import NamedTuple

from ...models.documents import Data
from ...models.replies import StatusWorkload
from ..reservation._formats import is_private, parse_gwid, read_address
from ._workloads import WorkloadStatus, collect_addresses


class WorkloadAddresses(NamedTuple):
    """Where running workloads can be reached; as ``http://10.20.1.2``, ``10.20.1.3:5432`` or ``10.20.1.4``."""

    inside: list[str]  # from the customer's network
    outside: list[str]  # from the internet


def is_answering(workload: WorkloadStatus | StatusWorkload) -> bool:
    """Return whether a workload runs, as far as is known."""
    return workload.status == "ok" and not (workload.done or workload.stopped or workload.offline)


def answers_at(data: Data, workloads: Iterable[WorkloadStatus | StatusWorkload]) -> WorkloadAddresses:
    """Return where the workloads that run can be reached. One with a public address has both.

    A container has an entry for each port: with ``http://`` where its node saw HTTP answer. If no port is known, it has
    its address alone. One that is stopped or offline, or a job that is done, has none.
    """
    assigned = collect_addresses(data)
    answers = WorkloadAddresses(inside=[], outside=[])
    for workload in workloads:
        if not is_answering(workload):
            continue
        workload_id = parse_gwid(workload.workload_id).workload_id
        for address in dict.fromkeys((assigned.get(workload_id), workload.address)):
            if address:
                endpoints = answers.inside if _is_private_address(address) else answers.outside
                endpoints.extend(_list_endpoints(address, workload))
    return answers


def _list_endpoints(address: str, status: WorkloadStatus | StatusWorkload) -> list[str]:
    """Return a URL or ``host:port`` for each port of a workload, HTTP first; the host alone if no port is known."""
    is_bare_ipv6 = address.count(":") > 1 and "]" not in address
    host = f"[{address}]" if is_bare_ipv6 else address
    if not status.http_ports and not status.ports:
        return [host]
    http = {f"{port}/tcp": f"http://{host}" if port == 80 else f"http://{host}:{port}" for port in status.http_ports}
    others = [f"{host}:{port.removesuffix('/tcp')}" for port in status.ports if port not in http]
    return [*http.values(), *others]


def _is_private_address(text: str) -> bool:
    """Return whether an address, perhaps with a port, is a private one."""
    address = read_address(text) or read_address(text.rpartition(":")[0].strip("[]"))
    return address is not None and is_private(ip_network(address))
