"""The public names in the next revision. The network cannot get new nodes, so the gateways are fixed."""

from collections.abc import Iterable, Sequence

from ...errors import InputError, printable
from ...models.manager import Manager
from ...rules import Site, SiteStatus, format_gwid, is_below, proof_of, sites_of
from ...schema import near_miss
from ..inputs._site_syntax import web_name
from ..inputs._types import Fields
from ..placement._gateways import Gateways
from ..placement._place import members_in
from ..placement._sites import Defaults, publish, site_named
from ._base import RevisionBase
from ._propose import Change

_UNPUBLISH = "unpublish"  # the path of errors about names to remove
_FIXED_NETWORK = (
    "the network of reservation {}, which cannot get another node: "
    "order the same anew under another name, with the gateway, and move the data there"
)


def republish(
    manager: Manager,
    present: RevisionBase,
    containers: Sequence[Fields],
    requested: str,
    defaults: Defaults,
    gone: Sequence[str],
) -> None:
    """Resolve the public names of matched containers. They keep their current names, except those in ``gone``."""
    gateways = Gateways(manager, members_in(present.current.data), requested, _FIXED_NETWORK.format(present.id))
    latest = present.latest_sites()
    removed = _named(gone, [*latest, *present.current.sites], gateways)
    running = defaults._replace(ports_of=lambda each: present.ports_of(each) or defaults.ports_of(each))
    publish(containers, gateways, running, [each for each in latest if each.name not in removed])
    for each in (each for container in containers for each in container.get("publish", ())):
        if each.name in removed:
            raise InputError.of([each.problem(f"publishes {each.name}, which is to be removed; take it out here")])


def sites_after(manager: Manager, change: Change) -> list[SiteStatus]:
    """Return the names that a reservation has after a change, as its status will list them."""
    present = change.present
    gateways = Gateways(manager, (), "")
    found = []
    known = {(each.name, each.node_id): each for each in present.reply.status.sites}
    for site in sites_of(change.text) if change.text else (present.waiting or present.current).sites:
        old = known.get((site.name, site.node_id))
        domain = gateways.domain_of(site.node_id)
        is_own = domain and not is_below(site.name, domain)
        cname = proof_of(present.reply.reservation.customer_tid, domain) if is_own else ""
        about = site.name, f"https://{site.name}", site.port, format_gwid(present.id, site.workload_id), site.node_id
        found.append(SiteStatus(*about, old.status if old else "waiting", old.message if old else "", cname))
    return found


def _named(texts: Iterable[str], sites: Sequence[Site], gateways: Gateways) -> set[str]:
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
