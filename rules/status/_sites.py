"""How the published names of a reservation are doing (``docs/domains.md``)."""

from collections.abc import Mapping, Sequence

import msgspec

from ..hosting._networks import node_address
from ..hosting._offers import AVAILABLE, Availability
from ..hosting._sites import find_target, is_below, proof_of
from ..reservation._formats import format_gwid
from ..reservation._reports import list_tls_sites, read_served_urls
from ..reservation._state import ReservationState
from ._workloads import WorkloadStatus


class SiteStatus(msgspec.Struct, frozen=True):
    """The status of a domain name under which a gateway publishes a container."""

    name: str
    url: str
    port: int
    workload_id: str  # the global id of its container; only the id within the reservation before the registration
    node_id: str  # its gateway
    status: str  # ok once the gateway serves it with a certificate; else the status of the network there
    message: str  # of the gateway, while it is not ok
    cname: str  # the CNAME target for a custom domain; empty for a name below the gateway's domain
    proxy: str = ""  # the address from which the container gets the requests of visitors
    speaks_tls: bool = False  # whether its port does, so that visitors get an error
    taken_by: int = 0  # the later reservation that gets its visitors


def site_statuses(
    case: ReservationState, workloads: Sequence[WorkloadStatus], nodes: Mapping[str, Availability]
) -> list[SiteStatus]:
    """Return the status of each name, given that of the workloads and the offers of the gateways."""
    reservation = case.reservation
    results = case.results()
    statuses = []
    with_tls = list_tls_sites(case)
    networks = {(workload.workload_id, workload.node_id): workload for workload in workloads}
    for site in case.terms.sites:
        network_id, _ = find_target(site, reservation.data_reservation) or (0, "")
        key = format_gwid(reservation.id, network_id), site.node_id
        network = networks[key]
        url = f"https://{site.name}"
        domain = nodes.get(site.node_id, AVAILABLE).gateway
        status = network.status
        message = network.message
        if status in ("ok", "error", "pending") and not case.is_ending(site.node_id, network_id):
            served = read_served_urls(results.get(key))
            if served and url in served:
                status = "ok"
                message = ""
            elif status == "ok":
                status = "error"
                message = message or "its gateway does not serve it"
        cname = proof_of(reservation.customer_tid, domain) if domain and not is_below(site.name, domain) else ""
        gwid = format_gwid(reservation.id, site.workload_id) if reservation.id else str(site.workload_id)
        more = _find_proxy(case, network_id, site.node_id), site in with_tls
        statuses.append(SiteStatus(site.name, url, site.port, gwid, site.node_id, status, message, cname, *more))
    return statuses


def _find_proxy(case: ReservationState, network_id: int, node_id: str) -> str:
    for network in case.reservation.data_reservation.networks:
        for resource in network.network_resources:
            if (network.workload_id, resource.node_id) == (network_id, node_id):
                return node_address(resource.iprange)
    return ""
