"""Who can reach an app, and where: its public names, open ports and addresses. Commands and pages only word it."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ...models.documents import Reservation, Result
from ...models.replies import ReservationWithStatus, StatusSite, StatusWorkload
from ..hosting._option_labels import list_port_ranges
from ..reservation._reports import report_of
from ._addresses import answers_at, is_answering
from ._sites import SiteStatus
from ._workloads import WorkloadStatus

_Workload = WorkloadStatus | StatusWorkload


class PublicName(NamedTuple):
    """A domain name under which a gateway publishes an app, and whether the app answers there now."""

    site: SiteStatus | StatusSite
    is_open: bool  # whether visitors get an answer of the app now


class OpenPort(NamedTuple):
    """A public TCP or UDP port of a node, or a range of them, that is forwarded to a service of an app."""

    workload: _Workload
    number: str  # as 222, or 7000-7099/udp
    target: str  # in the container
    is_lost: bool  # whether a program of the node listens there, and gets the visitors

    @property
    def is_open(self) -> bool:
        """Whether visitors reach the service now."""
        return _is_up(self.workload) and not self.is_lost

    def locate(self, host: str = "") -> str:
        """Return it as ``grid.example:222``, given the address of its node; without a name or IPv4, as ``port 222``."""
        return f"{host}:{self.number}" if host and ":" not in host else f"port {self.number}"


class WorkloadAddress(NamedTuple):
    """A running workload, with the URL or IP address at which it answers, for showing where an app is reachable."""

    workload: _Workload
    text: str


class AppEndpoints(NamedTuple):
    """An app's domain names, open ports and public addresses, for everybody, and its private addresses."""

    names: list[PublicName]
    ports: list[OpenPort]
    public: list[WorkloadAddress]
    private: list[WorkloadAddress]  # for its devices

    @property
    def open_urls(self) -> list[str]:
        """Those of the names at which it answers now."""
        return list(dict.fromkeys(name.site.url for name in self.names if name.is_open))

    @property
    def is_public(self) -> bool:
        """Whether it has any way in for everybody, even if that is closed at the moment."""
        return bool(self.names or self.ports or self.public)


def find_entrances(
    reservation: Reservation,
    workloads: Sequence[_Workload],
    sites: Sequence[SiteStatus | StatusSite],
    ports: Mapping[str, Mapping[str, int]],
    backup_id: str,
) -> AppEndpoints:
    """Return the ways into an app. ``ports`` has those that each workload opens, by its global id."""
    data = reservation.data_reservation
    offline = {workload.node_id for workload in workloads if workload.offline}
    answering = {workload.workload_id for workload in workloads if _is_up(workload)}
    results = {result.workload_id: result for result in reservation.results}
    found = AppEndpoints(names=[], ports=[], public=[], private=[])
    for site in sites:
        is_served = site.status == "ok" and site.node_id not in offline and not (site.speaks_tls or site.taken_by)
        found.names.append(PublicName(site, is_served and site.workload_id in answering))
    for workload in workloads:
        gwid = workload.workload_id
        if ports.get(gwid) and not workload.ended:
            found.ports.extend(_iter_ports(workload, ports[gwid], results.get(gwid)))
        if workload.address and gwid != backup_id:
            answers = answers_at(data, [workload])
            found.public.extend(WorkloadAddress(workload, text) for text in answers.outside)
            found.private.extend(WorkloadAddress(workload, text) for text in answers.inside)
    return found


def _is_up(workload: _Workload) -> bool:
    """Return whether the program of a service runs. One that recovers does, although its status is still an error."""
    return is_answering(workload) or workload.phase == "recovering"


def _iter_ports(workload: _Workload, ports: Mapping[str, int], result: Result | None) -> Iterator[OpenPort]:
    taken = dict(report_of(result).taken_ports) if workload.status == "ok" else {}
    for is_lost in (False, True):
        some = {public: target for public, target in ports.items() if (public in taken) == is_lost}
        for public, protocol, target in list_port_ranges(some):
            yield OpenPort(workload, f"{public}/{protocol}".removesuffix("/tcp"), target, is_lost)


def read_entrances(reply: ReservationWithStatus) -> AppEndpoints:
    """Return the ways into an app, given its reply. Only its parties learn of open ports."""
    status = reply.status
    ports = {workload.workload_id: workload.open_ports for workload in status.workloads}
    return find_entrances(reply.reservation, status.workloads, status.sites, ports, status.backup.workload_id)
