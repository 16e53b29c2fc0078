"""Resolves requested public names to sites: a full host name, a gateway and a port.

See ``docs/domains.md``.

Each container has its names under ``publish``, until `complete` gathers them into the list of the signed JSON.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from ipaddress import ip_address
from typing import Any, NamedTuple

from ...client.web_names import label_from
from ...errors import InputError, Problem
from ...models.manager import Manager
from ...models.replies import StatusSite
from ...rules import MAX_SITES, Site, SiteStatus, is_below
from ..inputs._site_syntax import NOT_HTTP, TOO_MANY, Publication
from ..inputs._types import Fields
from ._gateways import Gateways
from ._network import gateway_hosts, is_behind_nat

PortsOf = Callable[[Mapping[str, Any]], Sequence[int]]
"""Returns the TCP ports of a container that its file does not state; none if they are not known."""

_TLS_PORTS = (443, 8443)  # a gateway speaks plain HTTP to containers
_MAX_LISTED = 8


class SiteDefaults(NamedTuple):
    """The defaults for the public host name and the container port under which a gateway publishes a service."""

    name: str  # of the reservation
    ports_of: PortsOf = lambda _: ()


class DnsRecord(NamedTuple):
    """A DNS record that a custom domain needs."""

    name: str
    type: str
    value: str  # empty for an address that is not known: it is that of the site's ``cname``


class NetworkRoute(NamedTuple):
    """A preview of how the internet would reach a new network: through which gateways, and under which domain."""

    gateways: list[str]  # their node ids
    names: list[str]  # the gateway of each name
    domain: str  # below which a label would be; empty if no gateway can be used
    is_reachable: bool  # from the internet


def route_of(manager: Manager, node_ids: Sequence[str], requested: str, names: Iterable[Publication]) -> NetworkRoute:
    """Predict the gateways that a draft would choose. ``requested`` is as `Requirements.gateway`.

    Raises:
        InputError: a name has no gateway.
    """
    gateways = Gateways(manager, node_ids, requested)
    domain = ""
    chosen = [gateways.for_name(each.name, each.gateway) for each in names]
    is_public = not all(map(is_behind_nat, gateways.nodes()))
    used = [*gateways.used]
    with suppress(InputError):
        domain = gateways.domain_of(gateways.for_name("", ""))
    return NetworkRoute(used, chosen, domain, is_public or bool(used))


def publish(
    containers: Sequence[Fields],
    gateways: Gateways,
    defaults: SiteDefaults,
    present: Sequence[Site] = (),
    *,
    keeps_present: bool = True,
) -> None:
    """Resolve the public names of containers. By default a ``present`` site stays, unless it is redefined.

    Raises:
        InputError: with the location of each name that has no gateway or no port.
    """
    wanted = [(container, each) for container in containers for each in container.pop("publish", ())]
    if len(wanted) > MAX_SITES:
        raise InputError.of([wanted[MAX_SITES][1].problem(TOO_MANY)])
    made = dict[tuple[str, str], tuple[Fields, Publication]]()
    problems = list[Problem]()
    for container, each in wanted:
        try:
            name, gateway = _name_and_gateway(each, gateways, defaults.name, present)
            own = (site for site in present if (site.name, site.workload_id) == (name, container.get("workload_id")))
            port = _port(each, container, defaults.ports_of, next((site.port for site in own), 0))
        except InputError as error:
            problems.append(replace(each.problem(error.message), next_step=error.next_step))
            continue
        whole = replace(each, name=name, port=port, gateway=gateway)
        other, first = made.setdefault((name, gateway), (container, whole))
        if other is not container or first.port != port:
            problems.append(each.problem(f"{name} is published twice; choose another name{_as_in(each.name_example)}"))
    InputError.raise_if_any(problems)
    for container, whole in made.values():
        container.setdefault("publish", []).append(whole)
    keep(containers, [site for site in present if keeps_present and all(site.name != name for name, _ in made)])


def keep(containers: Iterable[Fields], sites: Sequence[Site]) -> None:
    """Give containers their existing sites, by workload id."""
    for container in containers:
        for site in (each for each in sites if each.workload_id == container.get("workload_id")):
            kept = Publication(site.name, site.port, site.node_id, origin=Problem("", site.name))
            container.setdefault("publish", []).append(kept)


def dns_records(manager: Manager, site: StatusSite | SiteStatus) -> list[DnsRecord]:
    """Return the records that an entry of ``status.sites`` needs; none for a name below the gateway's domain."""
    if not site.cname:
        return []
    if site.name.count(".") > 1:
        return [DnsRecord(site.name, "CNAME", site.cname)]
    address = next(filter(_is_ipv4, gateway_hosts(manager.directory.get_node(site.node_id))), "")
    return [DnsRecord(site.name, "A", address), DnsRecord(f"_owner.{site.name}", "CNAME", site.cname)]


def _is_ipv4(host: str) -> bool:
    try:
        return ip_address(host).version == 4
    except ValueError:
        return False


def site_named(name: str, sites: Sequence[Site], gateways: Gateways) -> Site | None:
    """Find a site by its host name or its first label, even if its node is no longer a gateway."""
    for site in sites:
        domain = gateways.domain_of(site.node_id)
        if name == site.name or (name == site.name.partition(".")[0] and (not domain or is_below(site.name, domain))):
            return site
    return None


def _name_and_gateway(
    wanted: Publication, gateways: Gateways, default: str, present: Sequence[Site]
) -> tuple[str, str]:
    name = wanted.name or label_from(default)
    if not name:
        raise InputError(f"needs a name{_as_in(wanted.name_example)}")
    if not (wanted.gateway or gateways.is_requested) and (site := site_named(name, present, gateways)):
        return site.name, site.node_id
    gateway = gateways.for_name(name, wanted.gateway)
    return name if "." in name else f"{name}.{gateways.domain_of(gateway)}", gateway


def _port(wanted: Publication, container: Fields, ports_of: PortsOf, present: int) -> int:
    """Return the given port, else the only one in the file, else the site's current one, else the image's only one."""
    if wanted.mapped_port and wanted.port != present and wanted.port not in ports_of(container):
        example = wanted.port_example.replace("{}", str(wanted.mapped_port))
        reason = f"{wanted.port} is the host's side of {wanted.port}:{wanted.mapped_port}"
        advice = f"give the container's side{_as_in(example)}, or add {wanted.port} to expose if it listens there, too"
        raise InputError(f"{reason}; {advice}")
    if wanted.port:
        return wanted.port
    ports = _plain(wanted.ports)
    if len(ports) != 1 and present:
        return present
    ports = ports or _plain(ports_of(container))
    ports = [port for port in ports if port not in NOT_HTTP] or ports
    if len(ports) == 1:
        return ports[0]
    listed = ", ".join(map(str, ports[:_MAX_LISTED]))
    if len(ports) > _MAX_LISTED:
        listed += ", …"
    reason = f"its container has the ports {listed}" if ports else "the port of its container is not known"
    example = wanted.port_example.replace("{}", str(80 if 80 in ports or not ports else ports[0]))
    raise InputError(f"{reason}; give the one that answers HTTP{_as_in(example)}")


def _plain(ports: Sequence[int]) -> list[int]:
    return sorted({*ports}.difference(_TLS_PORTS) or {*ports})


def _as_in(example: str) -> str:
    return f", as in {example}" if example else ""
