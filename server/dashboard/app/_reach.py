"""Who can reach an app, for its page: its addresses, and the card of ports, shared networks and folders."""

from collections.abc import Sequence

from .... import rules
from ....drafts import look_up_image
from ....engine import sees_secrets
from ....engine.transactions._endpoints import find_host, read_entrances_of
from ....engine.transactions._status import read_running_options
from ....rules import ReservationState
from ..page._parts import WorkloadRow
from ..page._site import PageData, PageRequest


def reach_data(page: PageRequest, case: ReservationState, items: Sequence[WorkloadRow]) -> PageData:
    """Return the ways into an app, and what it shares. Only parties see ports, networks, folders and databases."""
    context = page.site.context
    statuses = [item.status for item in items]
    is_party = case.state in rules.LIVE and sees_secrets(page.caller, case)
    entrances = read_entrances_of(context, case, statuses, with_ports=is_party)
    running = read_running_options(context, case, statuses) if is_party else {}
    options = [(item, running[item.id]) for item in items if item.id in running]
    names = {item.id: item.name for item in items}
    return {
        "entrances": entrances,
        "sites": [name.site for name in entrances.names],
        "inside": [(names[address.workload.workload_id], address.text) for address in entrances.private],
        "open_ports": [
            (names[port.workload.workload_id], port, port.locate(find_host(context, port))) for port in entrances.ports
        ],
        "shared_networks": [(item, *network) for item, own in options for network in own.shared_networks.items()],
        "shared_folders": [(item, *mount) for item, own in options for mount in own.folders.items()],
        "databases": {item.id: _describe_database(item) for item in items if is_party and item.status.address},
    }


def _describe_database(item: WorkloadRow) -> str:
    """Return how other services reach a database; empty for anything else."""
    if item.kind == "zdb":
        return f"{item.status.address}, namespace {item.id}"
    if not item.ref.is_service:
        return ""
    known = look_up_image(item.ref.container.flist)
    return f"{item.status.name or item.status.address}:{known.port}" if known.is_database else ""
