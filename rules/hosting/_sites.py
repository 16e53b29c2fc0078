"""The names under which gateways publish containers (``docs/domains.md``)."""

import re
from collections.abc import Iterator, Mapping, Sequence

import msgspec

from ...common.words import brief
from ...errors import Problem
from ...models.documents import Data
from ..reservation._formats import is_port, read_address
from ..reservation._terms import Site, Sites
from ._offers import AVAILABLE, Availability
from ._option_reading import read_part

MAX_SITES = 20
SITES_PATH = "data_reservation.publish"  # the path of errors, also for names in the signed text
RESERVED_PREFIX = "customer-"
"""The prefix of the CNAME targets that prove who owns a custom domain."""

_MAX_HOST_NAME = 240  # leaves space for ``_owner.``
_HOST_NAME = r"([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z]([a-z0-9-]{0,61}[a-z0-9])?"


class PublishedRoute(msgspec.Struct, frozen=True):
    """A gateway's route from a public name to an address and a port, in ``content.publish`` of a network."""

    name: str
    address: str  # of the container in that network
    port: int


Routes = dict[tuple[str, int], list[PublishedRoute]]
"""The names of a reservation, by the gateway and the workload id of the network."""


def is_host_name(text: str) -> bool:
    """Return whether a string is a host name in lowercase ASCII, with at least one dot."""
    return len(text) <= _MAX_HOST_NAME and re.fullmatch(_HOST_NAME, text) is not None


def is_below(name: str, domain: str) -> bool:
    """Return whether a host name is a domain or below it. The server assigns those names; others need a CNAME."""
    return bool(domain) and f".{name}".endswith(f".{domain}")


def proof_of(customer_tid: int, domain: str) -> str:
    """Return the CNAME target that proves to a gateway that a custom domain belongs to a customer."""
    return f"{RESERVED_PREFIX}{customer_tid}.{domain}"


def read_sites(listed: object) -> tuple[Sites, list[Problem]]:
    """Read the list ``publish``. Return its entries, or else all type errors."""
    if listed is None:
        return (), []
    if not isinstance(listed, list | tuple):
        return (), [Problem("must be a list of objects with name, port, workload_id and node_id", SITES_PATH)]
    if len(listed) > MAX_SITES:
        return (), [Problem(f"has {len(listed)} names; the most is {MAX_SITES}", SITES_PATH)]
    problems: list[Problem] = []
    sites = [read_part(Site, entry, f"{SITES_PATH}[{position}]", problems) for position, entry in enumerate(listed)]
    if problems:
        return (), problems
    return tuple([site for site in sites if site]), []


def build_routes(data: Data, sites: Sites) -> Routes:
    """Return the routes of a reservation's public names, by gateway and network, sorted by name."""
    routes: Routes = {}
    for site in sorted(sites, key=lambda site: site.name):
        target = find_target(site, data)
        if target:
            network_id, address = target
            routes.setdefault((site.node_id, network_id), []).append(PublishedRoute(site.name, address, site.port))
    return routes


def find_target(site: Site, data: Data) -> tuple[int, str] | None:
    """Return the workload id of the network in which a gateway reaches a container, and the IPv4 address there."""
    networks = {
        network.name: network.workload_id
        for network in data.networks
        if any(resource.node_id == site.node_id for resource in network.network_resources)
    }
    for container in data.containers:
        if container.workload_id != site.workload_id:
            continue
        for connection in container.network_connection:
            address = read_address(connection.ipaddress)
            if connection.network_id in networks and address and address.version == 4:
                return networks[connection.network_id], str(address)
    return None


def check_sites(
    sites: Sites, data: Data, nodes: Mapping[str, Availability], *, kept: Sequence[Site] = ()
) -> Iterator[Problem]:
    """Check the public names of a reservation, but not who holds them. ``kept`` ones skip the gateway's checks."""
    seen = set[tuple[str, str]]()
    for position, site in enumerate(sites):
        path = f"{SITES_PATH}[{position}]"
        key = (site.node_id, site.name)
        if not is_host_name(site.name):
            wanted = "a host name in lowercase ASCII, such as choir.example.org"
            yield Problem(f"must be {wanted}, not {brief(site.name, 80)!r}", f"{path}.name")
        elif key in seen:
            yield Problem(f"{site.name} is published twice", f"{path}.name")
        elif site not in kept:
            yield from _check_gateway(site, path, nodes.get(site.node_id, AVAILABLE).gateway, data)
        seen.add(key)
        if not is_port(site.port):
            yield Problem(f"must be from 1 to 65535, not {site.port}", f"{path}.port")
        yield from _check_target(site, path, data)


def _check_gateway(site: Site, path: str, domain: str, data: Data) -> Iterator[Problem]:
    """Check that the node of a public name is a gateway, and that a name below its ``domain`` can be assigned."""
    label = site.name.removesuffix(f".{domain}")
    if not domain and _is_member(site.node_id, data):
        advice = "workloadmanager node list shows which nodes are"
        yield Problem(f"node {brief(site.node_id, 80)!r} is not a gateway; {advice}", f"{path}.node_id")
    elif is_below(site.name, domain) and ("." in label or site.name == domain):
        yield Problem(f"must have one label before .{domain}, as choir.{domain}", f"{path}.name")
    elif is_below(site.name, domain) and label.startswith(RESERVED_PREFIX):
        yield Problem(f"must not begin with {RESERVED_PREFIX}, as such names prove own domains", f"{path}.name")


def _check_target(site: Site, path: str, data: Data) -> Iterator[Problem]:
    """Check that a public name leads to a container that its gateway can reach."""
    if all(container.workload_id != site.workload_id for container in data.containers):
        yield Problem(f"is {site.workload_id}, which is no container of this reservation", f"{path}.workload_id")
    elif not _is_member(site.node_id, data):
        yield Problem(f"node {brief(site.node_id, 80)!r} is in no network of this reservation", f"{path}.node_id")
    elif find_target(site, data) is None:
        message = "its container needs an IPv4 address in a network of this reservation that the gateway is in"
        yield Problem(message, f"{path}.workload_id")


def _is_member(node_id: str, data: Data) -> bool:
    """Return whether a node is in any network of a reservation."""
    return any(resource.node_id == node_id for network in data.networks for resource in network.network_resources)


def routes_in(content: Mapping[str, object]) -> list[PublishedRoute]:
    """Return the names in the ``content`` of a network, as a gateway gets it."""
    return msgspec.convert(content.get("publish", []), list[PublishedRoute])
