"""An app as the server reports it, and what operations ask about its workloads and nodes."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass

from .. import rules
from ..errors import WorkloadManagerError
from ..models.documents import Data, Reservation
from ..models.manager import Manager, with_current_revision
from ..models.replies import ReservationWithStatus, Status, StatusWorkload


@dataclass(repr=False)
class App:
    """A customer's app as read from the server at one moment: its reservation and its status.

    `Client.get` reads it anew.
    """

    reservation: Reservation  # with the workloads of its current revision
    status: Status

    def __repr__(self) -> str:
        return f"App(id={self.id}, name={self.name!r}, summary={self.status.summary!r})"

    @property
    def id(self) -> int:
        """The id of its reservation. A move gives the app a new one."""
        return self.reservation.id

    @property
    def name(self) -> str:
        """Its name; empty if it has none."""
        return self.status.name

    @property
    def urls(self) -> list[str]:
        """Its public addresses."""
        return list(dict.fromkeys(site.url for site in self.status.sites))


def as_app(reply: ReservationWithStatus) -> App:
    """Return the app in a reply of `reservation_get`."""
    return App(reply.reservation, reply.status)


def read_app(manager: Manager, reservation_id: int) -> App:
    """Return an app as it is now."""
    return as_app(with_current_revision(manager).reservation_get(reservation_id=reservation_id, status=True))


def is_live(app: ReservationWithStatus) -> bool:
    """Return whether an app runs, or may still start."""
    return app.reservation.next_action in rules.LIVE


def has_cosigners(app: ReservationWithStatus) -> bool:
    """Return whether others may have to sign the revisions of an app."""
    data = app.reservation.data_reservation
    return bool(data.signing_request_provision.signers or data.signing_request_delete.signers)


def label_workload(workload: StatusWorkload) -> str:
    """Return how messages name a workload: ``7/db``, or ``7-2`` if it has no name."""
    if not workload.name:
        return workload.workload_id
    return f"{rules.parse_gwid(workload.workload_id).reservation_id}/{workload.name}"


def name_user(manager: Manager, tid: int) -> str:
    """Return the name of a user, or ``threebot 3`` if the server does not tell it."""
    with suppress(WorkloadManagerError):
        return manager.phonebook.get(tid).name
    return f"threebot {tid}"


def list_hosts(data: Data) -> list[str]:
    """Return the nodes of a reservation, without a gateway that has only its network."""
    placements = rules.placements_of(data)
    network_ids = {network.workload_id for network in data.networks}
    hosted = [placement for placement in placements if placement.workload_id not in network_ids]
    return list(dict.fromkeys(placement.node_id for placement in hosted or placements))


def list_own_gwids(app: ReservationWithStatus) -> set[str]:
    """Return the global ids of an app's containers and volumes. Its network may still wait for a public name."""
    data = app.reservation.data_reservation
    workload_ids = [container.workload_id for container in data.containers]
    workload_ids += [volume.workload_id for volume in data.volumes]
    return {rules.format_gwid(app.reservation.id, workload_id) for workload_id in workload_ids}


def select_own_workloads(app: ReservationWithStatus) -> list[StatusWorkload]:
    """Return the statuses of an app's containers and volumes."""
    gwids = list_own_gwids(app)
    return [workload for workload in app.status.workloads if workload.workload_id in gwids]


def find_absent_nodes(workloads: Iterable[StatusWorkload]) -> dict[str, str]:
    """Return ``offline`` or ``lost`` for each node of some workloads that does not answer."""
    absent = {}
    for workload in workloads:
        if workload.offline:
            absent[workload.node_id] = "offline"
        elif workload.status == "lost":
            absent[workload.node_id] = "lost"
    return absent


def describe_absent_nodes(manager: Manager, workloads: Iterable[StatusWorkload]) -> str:
    """Return which nodes of some workloads are lost or offline; empty if none is."""
    absent = find_absent_nodes(workloads)
    if not absent:
        return ""
    names = manager.directory.names_of(absent)
    return ", ".join(f"node {names.get(node_id, node_id)} is {state}" for node_id, state in absent.items())


def describe_dead_node(manager: Manager, app: ReservationWithStatus) -> str:
    """Return that the node with an app's data is lost or offline; empty if it is not."""
    return describe_absent_nodes(manager, select_own_workloads(app))
