"""Says where an app answers, as the last lines of ``up`` do: its URLs, open ports and private addresses."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ...errors import printable
from .._lazy import client
from .._session import Session
from ._access import connect_hint

if TYPE_CHECKING:
    from ...models.replies import ReservationWithStatus
    from ...rules.status._endpoints import OpenPort, WorkloadAddress


def say_how_to_reach(session: Session, reply: ReservationWithStatus) -> None:
    """Print how to connect to the network, the addresses of the running workloads, and the published URLs."""
    from ...rules.status._endpoints import read_entrances  # slow to load

    if session.as_json:
        return
    data = reply.reservation.data_reservation
    entrances = read_entrances(reply)
    ports = [port for port in entrances.ports if port.is_open]
    outside = list(map(_name_address, entrances.public))
    outside += [f"{locate_port(session, port)} ({port.workload.name or port.workload.workload_id})" for port in ports]
    if outside:
        session.show(printable(f"It answers everybody at {', '.join(outside)}"))
    is_enough = reply.status.private and (ports or entrances.open_urls)  # ps has the private addresses
    if entrances.private and not is_enough:
        where = "at"
        if not client.is_connected(data):
            where = "in its network, at"
            if hint := connect_hint(session, data):
                session.show(f"To reach it, connect this computer to its network: {hint}")
        session.show(printable(f"It answers {where} {', '.join(map(_name_address, entrances.private))}"))
    if urls := ", ".join(entrances.open_urls):
        name = reply.status.name
        session.show(printable(f"{name} runs at {urls}" if name else f"It answers everybody at {urls}"))


def _name_address(address: WorkloadAddress) -> str:
    return f"{address.text} ({address.workload.name})" if address.workload.name else address.text


def locate_port(session: Session, port: OpenPort) -> str:
    """Return where visitors reach an open port, as ``grid.example:222``."""
    return port.locate(session.manager.directory.get_node(port.workload.node_id, proofs=False).address)
