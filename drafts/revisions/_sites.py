"""The public names in the next revision. The network cannot get new nodes, so the gateways are fixed."""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from ...client.web_names import web_name
from ...errors import InputError, printable
from ...models.manager import Manager
from ...rules import Site, SiteStatus, format_gwid, is_below, proof_of, sites_of
from ...rules.hosting._signed_text import read_listed_names
from ...schema import near_miss
from ..inputs._defaults import names_in
from ..inputs._types import Fields, as_signed
from ..placement._gateways import Gateways
from ..placement._place import members_in
from ..placement._sites import SiteDefaults, keep, publish, site_named
from ._base import RevisionBase
from ._propose import Change

_UNPUBLISH = "unpublish"  # the path of errors about names to remove
_FIXED_NETWORK = (
    "the network of reservation {}, which cannot get another node: "
    "order the same anew under another name, with the gateway, and move the data there"
)


class RemovedNames(NamedTuple):
    """The fully qualified public host names that an app no longer has after a revision."""

    names: frozenset[str] = frozenset()
    unasked: frozenset[str] = frozenset()  # those that the file's list lacks, but that a flag or a form may have added


def republish(
    manager: Manager,
    present: RevisionBase,
    containers: Sequence[Fields],
    requested: str,
    defaults: SiteDefaults,
    unpublish: Sequence[str],
    *,
    is_whole: bool,
) -> RemovedNames:
    """Resolve the public names of matched containers.

    They keep their current names, except those to ``unpublish``, and those that the file has listed and no longer
    does. If its list ``is_whole``, they keep no others either.
    """

    def find_ports(container: Mapping[str, object]) -> Sequence[int]:
        return present.ports_of(container) or defaults.ports_of(container)

    gateways = Gateways(manager, members_in(present.current.data), requested, _FIXED_NETWORK.format(present.id))
    latest_sites = present.latest_sites()
    removed_names = _find_host_names(unpublish, [*latest_sites, *present.current.sites], gateways)
    remaining_sites = [site for site in latest_sites if site.name not in removed_names]
    publish(containers, gateways, defaults._replace(ports_of=find_ports), remaining_sites, keeps_present=False)
    stated = {publication.name for _, publication in names_in({"containers": containers})}
    ids = {container["workload_id"] for container in as_signed({"containers": containers})["containers"]}
    unstated = {site.name for site in remaining_sites if site.workload_id in ids} - stated
    were_listed = {*read_listed_names(present.current.text), *read_listed_names(present.newest.text)}
    dropped = unstated if is_whole else unstated & were_listed
    keep(containers, [site for site in remaining_sites if site.name in unstated - dropped])
    for _, publication in names_in({"containers": containers}):
        if publication.name in removed_names:
            message = f"publishes {publication.name}, which is to be removed; take it out here"
            raise InputError.of([publication.problem(message)])
    return RemovedNames(frozenset(removed_names | dropped), frozenset(dropped - were_listed))


def sites_after(manager: Manager, change: Change) -> list[SiteStatus]:
    """Return the names that a reservation has after a change, as its status will list them."""
    present = change.present
    gateways = Gateways(manager, (), "")
    reports = {(site.name, site.node_id): (site.status, site.message) for site in present.reply.status.sites}
    statuses = []
    for site in sites_of(change.text or present.newest.text):
        status, message = reports.get((site.name, site.node_id), ("waiting", ""))
        domain = gateways.domain_of(site.node_id)
        cname = ""
        if domain and not is_below(site.name, domain):
            cname = proof_of(present.reply.reservation.customer_tid, domain)
        url = f"https://{site.name}"
        gwid = format_gwid(present.id, site.workload_id)
        statuses.append(SiteStatus(site.name, url, site.port, gwid, site.node_id, status, message, cname))
    return statuses


def _find_host_names(texts: Iterable[str], sites: Sequence[Site], gateways: Gateways) -> set[str]:
    """Return the full host names of the sites that the customer names."""
    names = set[str]()
    known = sorted({site.name for site in sites})
    for text in texts:
        try:
            site = site_named(web_name(text), sites, gateways)
        except InputError as error:
            raise InputError(error.message, path=_UNPUBLISH) from error
        if site is None:
            advice = near_miss(text, known) or f"; it has {', '.join(known) or 'none'}"
            raise InputError(f'the reservation has no name "{printable(text)}"{advice}', path=_UNPUBLISH)
        names.add(site.name)
    return names
