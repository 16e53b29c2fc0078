"""Finds the services of a customer's other apps, and the node for an app that joins them or opens ports."""

from collections import Counter
from collections.abc import Callable, Collection, Iterable
from dataclasses import replace
from typing import NamedTuple

from ...client.status._labels import AppLabel, is_incoming
from ...client.status._reach import read_reach
from ...models.documents import Reservation
from ...models.manager import Manager
from ...models.node_lookup import look_up_nodes
from ...models.replies import Status
from ...rules import LIVE, WorkloadOptions
from ..inputs._requirements import Requirements
from ..inputs._spec import Spec

Apps = Iterable[tuple[Reservation, Status]]


class PlacedService(NamedTuple):
    """A service of a customer's app with its node and options, to check shared networks and open ports."""

    node_id: str
    options: WorkloadOptions
    app: str = ""  # as messages call it
    has_failed: bool = False
    project: str = ""  # the name of its app alone


def list_members(reservation: Reservation, status: Status) -> list[PlacedService]:
    """Return the services of an app that have open ports or shared networks, as they run."""
    label = AppLabel.make(reservation, status).with_name
    return [
        PlacedService(
            workload.node_id, read_reach(workload), label, has_failed=workload.phase == "error", project=status.name
        )
        for workload in status.workloads
        if (workload.open_ports or workload.shared_networks) and not workload.ended and workload.status != "lost"
    ]


def list_neighbours(apps: Apps, name: str, reservation_id: int = 0) -> list[PlacedService]:
    """Return those services of all other apps. Of the two reservations of a move, the idle one does not count."""
    neighbours = []
    for reservation, status in apps:
        is_same_app = reservation.id == reservation_id or (name and status.name == name)
        if reservation.next_action in LIVE and not (is_same_app or is_incoming(reservation, status)):
            members = list_members(reservation, status)
            neighbours += [member for member in members if not (status.replaced_by and member.options.stopped)]
    return neighbours


def narrow_nodes(
    manager: Manager, tid: int, spec: Spec, list_apps: Callable[[], Apps], requirements: Requirements
) -> Requirements:
    """Return requirements that lead a new app to its neighbours, or with ports to a node of its customer."""
    if requirements.nodes:
        return requirements
    options = [workload.options.public for workload in spec.workloads]
    networks = {network for public in options for network in public.get("shared_networks", ())}
    neighbours = list_neighbours(list_apps(), spec.name) if networks else []
    if node_id := find_meeting_node(manager, networks, neighbours, requirements):
        return replace(requirements, nodes=[node_id])
    if any("ports" in public for public in options):
        nodes = manager.nodes_find(farm_id=requirements.farm_id).nodes
        foreign = {node.node_id for node in nodes if node.owner_id != tid}
        if len(foreign) < len(nodes):
            return replace(requirements, avoided=requirements.avoided | foreign)
    return requirements


def find_meeting_node(
    manager: Manager, networks: Collection[str], neighbours: Iterable[PlacedService], requirements: Requirements
) -> str:
    """Return the allowed node that has the most of some networks; empty if none has any."""
    places = {(member.node_id, network) for member in neighbours for network in member.options.shared_networks}
    counts = Counter(node_id for node_id, network in sorted(places) if network in networks)
    ranked = [node_id for node_id, _ in counts.most_common() if node_id not in requirements.avoided]
    nodes = look_up_nodes(manager, ranked).values()
    return next((node.node_id for node in nodes if requirements.farm_id in (0, node.farm_id)), "")
