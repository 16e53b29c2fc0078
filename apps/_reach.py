"""The guards of open ports and shared networks, and their lines in plans (``docs/ports-and-networks.md``).

Only an app that has some asks the server about the customer's other apps.
"""

from collections.abc import Iterable, Iterator, Sequence

import msgspec

from .. import drafts
from ..client.status._reach import describe_reach
from ..drafts.placement._neighbours import PlacedService, list_members, list_neighbours
from ..errors import Conflict, Hint, Message, as_warning, printable
from ..models.manager import Manager
from ..models.node_lookup import look_up_nodes
from ..models.replies import ReservationWithStatus
from ..rules import WorkloadOptions
from ..rules.hosting._signed_text import read_awaits_data

_OTHER_PORT = "write another port of the server into its line of ports"
_NEW_ADDRESSES = "Its addresses are new. Restart a neighbour that looks its names up only once, as nginx does."


def review_order(manager: Manager, tid: int, text: str) -> list[str]:
    """Return the lines for the plan of a new reservation. Raise `Conflict` if one of its ports is taken."""
    version = drafts.Version.read(manager, text)
    services = _list_services(version)
    neighbours = _find_neighbours(manager, tid, services, version.name)
    warnings = _check_ports(manager, services, neighbours)
    if any(_select_near(network, services, neighbours) for network in _list_networks(services)):
        warnings.append(_NEW_ADDRESSES)
    return [*_describe_services(services, neighbours), *warnings]


def review_change(manager: Manager, change: drafts.Change) -> list[str]:
    """Return the lines for the plan of a revision. Raise `Conflict` if it needs a port that is taken."""
    base = change.present
    reservation = base.reply.reservation
    version = drafts.Version.read(manager, change.text) if change.text else base.newest
    services = _list_services(version)
    before = list_members(reservation, base.reply.status)
    neighbours = _find_neighbours(manager, reservation.customer_tid, [*services, *before], version.name, base.id)
    changed_ids = {step.workload_id for step in change.dry_run.plan} if change.dry_run else set()
    starts_later = read_awaits_data(version.text)
    held = {port for member in before if _holds_ports(member) for port in member.options.ports}
    claiming = [
        service
        for service in services
        if service.options.ports.keys() - held
        if starts_later or (service.options.workload_id in changed_ids and not service.options.stopped)
    ]
    warnings = _check_ports(manager, claiming, neighbours)
    return [*_describe_services(services, neighbours), *warnings, *_describe_losses(before, services, neighbours)]


def review_leaving(manager: Manager, app: ReservationWithStatus) -> list[str]:
    """Return what the neighbours of an app lose when it is deleted, or leaves its node."""
    reservation = app.reservation
    members = list_members(reservation, app.status)
    if app.status.replaced_by:
        members = [member for member in members if not member.options.stopped]
    neighbours = _find_neighbours(manager, reservation.customer_tid, members, app.status.name, reservation.id)
    return list(_describe_losses(members, (), neighbours))


def _list_services(version: drafts.Version) -> list[PlacedService]:
    return [
        PlacedService(service.fields["node_id"], msgspec.convert(service.options, WorkloadOptions))
        for service in version.services.values()
    ]


def _find_neighbours(
    manager: Manager, tid: int, own: Sequence[PlacedService], name: str, own_id: int = 0
) -> list[PlacedService]:
    if not any(member.options.ports or member.options.shared_networks for member in own):
        return []
    return list_neighbours(drafts.CustomerReservations(manager, tid).list_connected(), name, own_id)


def _holds_ports(member: PlacedService) -> bool:
    return not (member.options.stopped or member.has_failed)


def _check_ports(manager: Manager, services: Sequence[PlacedService], neighbours: Sequence[PlacedService]) -> list[str]:
    """Refuse a port that the node or another app has. Return a warning for one that a stopped app will need."""
    _refuse_node_ports(manager, [service for service in services if service.options.ports])
    warnings = list[str]()
    for service in services:
        for other in neighbours:
            common = service.options.ports.keys() & other.options.ports.keys()
            if other.node_id != service.node_id or not common:
                continue
            holder = f"{other.options.name} of {other.app}"
            if _holds_ports(other):
                raise _refuse_port(service, min(common), holder, f"stop that, close it there, or {_OTHER_PORT}")
            warnings.append(as_warning(f"{holder} cannot start while this app has {min(common)}."))
    return warnings


def _refuse_node_ports(manager: Manager, services: Sequence[PlacedService]) -> None:
    for node in look_up_nodes(manager, (service.node_id for service in services)).values():
        uses = {f"{node.ssh_port}/tcp": ("the SSH of its node", f"give the node another --ssh-port, or {_OTHER_PORT}")}
        if node.gateway:
            publish, opening = Hint("--publish", "a public name"), Hint.listing("open", ["SERVICE:PORT"])
            gateway = ("the gateway of its node", Message(t"use {publish} for a website, and {opening} for the rest"))
            uses |= {"80/tcp": gateway, "443/tcp": gateway}
        for service in services:
            taken = uses.keys() & service.options.ports.keys()
            if taken and service.node_id == node.node_id:
                raise _refuse_port(service, min(taken), *uses[min(taken)])


def _refuse_port(service: PlacedService, port: str, holder: str, advice: str) -> Conflict:
    return Conflict(Message(f"{service.options.name} cannot open {port}, as {holder} has it", advice))


def _describe_services(services: Sequence[PlacedService], neighbours: Sequence[PlacedService]) -> Iterator[str]:
    for service in services:
        yield from describe_reach(service.options)
    for network in _list_networks(services):
        yield from map(printable, _describe_network(network, services, neighbours))


def _describe_network(
    network: str, services: Sequence[PlacedService], neighbours: Sequence[PlacedService]
) -> Iterator[str]:
    """Yield whom an app meets in a network, whom it does not, and which names are ambiguous."""
    near = _select_near(network, services, neighbours)
    far = [member for member in neighbours if network in member.options.shared_networks and member not in near]
    if near:
        yield f"In the network {network}, it meets {_name_apps(near)}."
    if far:
        yield as_warning(f"in the network {network}, it does not meet {_name_apps(far)}, as only apps of one node do.")
    yield from _warn_of_short_names(network, neighbours)
    if not (near or far):
        others = ", ".join(_list_networks(neighbours))
        hint = f" Your other apps are in {others}." if others else ""
        yield f"No other app of yours is in the network {network} yet.{hint}"
    shared_names = _list_names(network, services)
    own_names = {name.lower() for service in services for name in (service.options.name, *service.options.aliases)}
    for name in sorted((shared_names | own_names) & _list_names(network, near)):
        rule = "This app reaches its own service by it"
        if name in shared_names:
            rule = "Each reaches its own service by it, and further apps reach the one that joined first"
        rivals = _name_apps(_select_named(network, name, near))
        yield as_warning(f"in the network {network}, {name} is also a name in {rivals}. {rule}.")


def _warn_of_short_names(network: str, neighbours: Sequence[PlacedService]) -> Iterator[str]:
    """Yield a warning if Compose would call a network of another app so, and that app has joined it by its key."""
    joined = {(member.project, name) for member in neighbours for name in member.options.shared_networks}
    for project, name in sorted(joined):
        if f"{project}_{name}".lower() == network and (project, network) not in joined:
            again, join = Hint("Run its up again", "Paste its file again"), Hint.listing("join", [name, network])
            yield as_warning(t"{project} is in the network {name}, and not in {network}. {again} with {join}.")


def _describe_losses(
    before: Sequence[PlacedService], after: Sequence[PlacedService], neighbours: Sequence[PlacedService]
) -> Iterator[str]:
    """Yield who no longer reaches an app, and who inherits the names that it gives up."""
    for network in _list_networks(before):
        near = _select_near(network, before, neighbours)
        staying = _list_names(network, after)
        if near and not staying:
            yield as_warning(f"in the network {network}, it leaves {_name_apps(near)} behind.")
        for name in sorted(_list_names(network, before) - staying):
            if heirs := _name_apps(_select_named(network, name, near), "or"):
                yield as_warning(f"in the network {network}, the name {name} then leads to {heirs}.")


def _list_networks(members: Iterable[PlacedService]) -> list[str]:
    return sorted({network for member in members for network in member.options.shared_networks})


def _list_names(network: str, members: Iterable[PlacedService]) -> set[str]:
    return {name for member in members for name in member.options.shared_networks.get(network, ())}


def _select_named(network: str, name: str, members: Iterable[PlacedService]) -> list[PlacedService]:
    return [member for member in members if name in member.options.shared_networks[network]]


def _select_near(
    network: str, own: Iterable[PlacedService], neighbours: Iterable[PlacedService]
) -> list[PlacedService]:
    """Return the neighbours that some services meet in a network."""
    node_ids = {member.node_id for member in own if network in member.options.shared_networks}
    return [member for member in neighbours if member.node_id in node_ids and network in member.options.shared_networks]


def _name_apps(members: Iterable[PlacedService], conjunction: str = "and") -> str:
    return f" {conjunction} ".join(sorted({member.app for member in members}))
