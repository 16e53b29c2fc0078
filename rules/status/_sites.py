"""How the published names of a reservation are doing (``docs/reference/public-names.md``)."""

from collections.abc import Mapping, Sequence

import msgspec

from ..hosting._offers import AVAILABLE, Availability
from ..hosting._sites import find_target, is_below, proof_of
from ..reservation._case import Case
from ..reservation._formats import format_gwid
from ..reservation._reports import read_served_urls
from ._workloads import WorkloadStatus


class SiteStatus(msgspec.Struct, frozen=True):
    """The status of a published name."""

    name: str
    url: str
    port: int
    workload_id: str  # the global id of its container; only the id within the reservation before the registration
    node_id: str  # its gateway
    status: str  # ok once the gateway serves it with a certificate; else the status of the network there
    message: str  # of the gateway, while it is not ok
    cname: str  # the CNAME target for a custom domain; empty for a name below the gateway's domain


def site_statuses(
    case: Case, workloads: Sequence[WorkloadStatus], nodes: Mapping[str, Availability]
) -> list[SiteStatus]:
    """Return the status of each name, given that of the workloads and the offers of the gateways."""
    reservation = case.reservation
    results = case.results()
    statuses = []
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
        statuses.append(SiteStatus(site.name, url, site.port, gwid, site.node_id, status, message, cname))
    return statuses
