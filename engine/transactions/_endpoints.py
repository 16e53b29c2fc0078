"""Reads who can reach a stored reservation, for pages and notifications."""

from collections.abc import Sequence

from ... import rules
from ...errors import NotFound
from ...rules.status._endpoints import AppEndpoints, OpenPort, find_entrances
from ..runtime._context import Context
from ._relatives import read_site_statuses
from ._status import read_running_options


def read_entrances_of(
    context: Context, case: rules.ReservationState, statuses: Sequence[rules.WorkloadStatus], *, with_ports: bool = True
) -> AppEndpoints:
    """Return the ways into a reservation. One that is over has none."""
    is_present = case.state <= rules.NextAction.deploy
    sites = read_site_statuses(context, case, statuses) if is_present else []
    running = read_running_options(context, case, statuses) if with_ports and is_present else {}
    ports = {gwid: options.ports for gwid, options in running.items()}
    return find_entrances(case.reservation, statuses, sites, ports, case.backup_id)


def find_host(context: Context, port: OpenPort) -> str:
    """Return the address of the node of a port; empty if the directory has none."""
    try:
        node = context.directory.get_node(port.workload.node_id)
    except NotFound:
        return ""
    return getattr(node, "address", "")  # a host's own directory may have none
