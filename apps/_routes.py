"""Finds the SSH routes from this computer to the node of a workload."""

import re
import socket
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import cached_property
from ipaddress import ip_address

from .. import client, drafts, rules
from ..client import ssh_protocol
from ..client.status._labels import AppLabel
from ..common.words import is_in
from ..errors import Conflict, NotFound, PermissionDenied, Unavailable
from ..models.documents import Container, Network, NetworkResource, Reservation
from ..models.manager import Manager, with_current_revision
from ..models.node_lookup import look_up_node
from ..models.replies import FoundNode, StatusWorkload
from ._app import list_hosts, read_app
from ._errors import NodeUnreachable

_MAX_HUBS = 3
_PROBE_TIMEOUT = 5.0  # seconds for each address
_NO_HUB = "The node has a private address, and no hub in its network takes SSH; order with --gateway NODE."
_NO_ANSWER = "Ask its farmer whether the node runs, and whether a firewall closes the port, there or in your network."
_NO_ADDRESS = ("", "0.0.0.0", "::")  # noqa: S104 - nothing is bound


class RemoteWorkload:
    """A handle on one workload, by its global id, that finds SSH routes to the workload's node and logs in.

    Attributes:
        app: the app that it belongs to.
    """

    def __init__(self, manager: Manager, gwid: str) -> None:
        self._manager = manager
        self.gwid = gwid
        self.app = read_app(manager, rules.parse_gwid(gwid).reservation_id)

    def connect(self, customer: drafts.Customer, interrupt: Callable[[], None] = lambda: None) -> client.SshConnection:
        """Log in at its node. The server is not used after this. ``interrupt`` is as for `SshConnection`."""
        try:
            return self._log_in(customer, interrupt)
        except PermissionDenied as error:
            error.add_note(
                "Its node may not have it yet. If your key replaces a lost one, ask the farmer to run "
                f"`workloadmanager node trust {customer.tid}` on the node."
            )
            raise

    def _log_in(self, customer: drafts.Customer, interrupt: Callable[[], None]) -> client.SshConnection:
        """Try its `routes`, and then those that only the customer's other apps offer."""
        routes = self.routes
        try:
            return client.SshConnection(customer.key, routes, interrupt, self.label)
        except Unavailable as error:
            failure = error
        if others := [route for route in self._all_routes if route not in routes]:
            try:
                return client.SshConnection(customer.key, others, interrupt, self.label)
            except Unavailable as error:
                failure = Unavailable(f"{failure.message}; {error.message}")
        raise self._explain_failure(failure) from failure

    def require_deployed(self) -> None:
        """Raise `Conflict` if no node has it yet, or any more."""
        state = self.app.reservation.next_action
        is_deleted = self.status.status == "deleted"
        if state in ("deploy", "delete") and not is_deleted:
            return
        if int(state) in rules.SIGNING:
            reason = f"its reservation {self.app.status.summary}"
        elif state == "deploy":
            reason = "it is deleted"
        else:
            reason = f"its reservation {is_in(state)}"
        raise Conflict(f"{self.label} is on no node: {reason}", next_step=AppLabel.of(self.app).status_command)

    @property
    def label(self) -> str:
        """What messages call it."""
        return AppLabel.of(self.app).name_workload(self.gwid)

    @cached_property
    def status(self) -> StatusWorkload:
        """What the status of its reservation says of it."""
        for workload in self.app.status.workloads:
            if workload.workload_id == self.gwid:
                return workload
        raise NotFound(f"{AppLabel.of(self.app)} has no workload {self.gwid}", next_step="workload list")

    @property
    def is_node_cloned(self) -> bool:
        """Whether two machines answer as its node, so that a login can reach either."""
        node = look_up_node(self._manager, self.status.node_id)
        return node is not None and "node_clone" in node.warnings

    @cached_property
    def address(self) -> str:
        """Its own address in its first network; empty if it has none."""
        if self._container and self._container.network_connection:
            return self._container.network_connection[0].ipaddress
        return re.sub(r":[0-9]+$", "", self.status.address).strip("[]")  # a 0-db has a port

    @cached_property
    def routes(self) -> list[tuple[ssh_protocol.Hop, ...]]:
        """The routes to its node, the best first: the tunnel, public addresses, hubs, addresses in a LAN.

        The networks of the customer's other apps are looked up only if its own app has no route beyond a LAN.
        """
        self.require_deployed()
        routes = _list_routes(self._manager, self._own_networks, self.status.node_id, self.gwid)
        if not routes:
            reason = "it is simulated or older, its farmer has turned SSH off, or the server is older"
            raise Unavailable(f"the node of {self.label} offers no tools: {reason}")
        is_in_tunnel = client.is_connected(self.app.reservation.data_reservation)
        return self._all_routes if _are_private(routes) and not is_in_tunnel else routes

    def iter_networks(self) -> Iterator[tuple[Reservation, Network]]:
        """Yield the networks that its node is in: its own app's, and then all of its customer's, own ones first."""
        yield from self._own_networks
        yield from self._networks

    @cached_property
    def _all_routes(self) -> list[tuple[ssh_protocol.Hop, ...]]:
        return _list_routes(self._manager, self._networks, self.status.node_id, self.gwid)

    @cached_property
    def _own_networks(self) -> list[tuple[Reservation, Network]]:
        return self._put_own_first(_select_networks([self.app.reservation], self.status.node_id))

    @cached_property
    def _networks(self) -> list[tuple[Reservation, Network]]:
        """The networks of its customer that its node is in, each after its reservation. Its own comes first."""
        return self._put_own_first(_list_networks(self._manager, self.app.reservation, self.status.node_id))

    def _put_own_first(self, networks: list[tuple[Reservation, Network]]) -> list[tuple[Reservation, Network]]:
        own_names = [each.network_id for each in self._container.network_connection] if self._container else []
        return sorted(networks, key=lambda pair: pair[1].name not in own_names)

    @cached_property
    def _container(self) -> Container | None:
        workload_id = rules.parse_gwid(self.gwid).workload_id
        for container in self.app.reservation.data_reservation.containers:
            if container.workload_id == workload_id:
                return container
        return None

    def _explain_failure(self, cause: Unavailable) -> NodeUnreachable:
        """Return the error for routes of which none leads to the node, with what to do."""
        error = NodeUnreachable(cause.message)
        is_in_tunnel = False
        if self._networks:
            reservation, _ = self._networks[0]
            is_in_tunnel = client.is_connected(reservation.data_reservation)
            if not is_in_tunnel:
                error.tunnel = reservation.data_reservation
        error.add_note(_NO_HUB if _are_private(self._all_routes) and not is_in_tunnel else _NO_ANSWER)
        return error


def require_route(manager: Manager, reservation: Reservation, *, is_for_code: bool = True) -> None:
    """Refuse an upload if no route to its node begins at an open port. The reservation need not run yet."""
    node_id = list_hosts(reservation.data_reservation)[0]
    routes = _list_routes(manager, _list_networks(manager, reservation, node_id), node_id, gwid="")
    _require_open_port(routes, is_for_code=is_for_code)


def require_route_to_new_app(manager: Manager, customer_tid: int, node: FoundNode) -> None:
    """Refuse an upload before its order exists, if neither the node nor a gateway that could be its hub answers."""
    gateways = manager.nodes_find(gateways=True, limit=_MAX_HUBS + 1).nodes
    if len(gateways) > _MAX_HUBS:
        return
    networks = _select_networks(_list_running(manager, customer_tid, node.node_id), node.node_id)
    routes = _list_routes(manager, networks, node.node_id, gwid="")
    routes += [(hop,) for gateway in gateways for hop in _list_direct_hops(manager, gateway.node_id, gwid="")]
    _require_open_port(routes, is_for_code=True)


def _require_open_port(routes: list[tuple[ssh_protocol.Hop, ...]], *, is_for_code: bool) -> None:
    addresses = dict.fromkeys((route[0].host, route[0].port) for route in routes)
    for address in addresses:
        with suppress(OSError), socket.create_connection(address, _PROBE_TIMEOUT):
            return
    tried = " or ".join(f"{host} port {port}" for host, port in addresses) or "any known address"
    error = NodeUnreachable(f"its node cannot be reached for the upload at {tried}, so nothing is signed")
    error.add_note(_NO_HUB if _are_private(routes) else _NO_ANSWER)
    if is_for_code:
        error.add_note("With --registry, the node pulls the image itself.")
    raise error


def _list_networks(manager: Manager, own: Reservation, node_id: str) -> list[tuple[Reservation, Network]]:
    """Return the networks with a node: those of one reservation, and of the others that its customer runs."""
    others = [each for each in _list_running(manager, own.customer_tid, node_id) if each.id != own.id]
    return _select_networks((own, *others), node_id)


def _list_running(manager: Manager, customer_tid: int, node_id: str) -> list[Reservation]:
    calls = with_current_revision(manager)
    return calls.reservation_list(customer_tid=customer_tid, node_id=node_id, state="deploy").reservations


def _select_networks(reservations: Iterable[Reservation], node_id: str) -> list[tuple[Reservation, Network]]:
    return [
        (reservation, network)
        for reservation in reservations
        for network in reservation.data_reservation.networks
        if any(resource.node_id == node_id for resource in network.network_resources)
    ]


def _list_routes(
    manager: Manager, networks: Iterable[tuple[Reservation, Network]], node_id: str, gwid: str
) -> list[tuple[ssh_protocol.Hop, ...]]:
    """Return the routes of `RemoteWorkload.routes`; none if the node takes no SSH."""
    direct = _list_direct_hops(manager, node_id, gwid)
    if not direct:
        return []
    tunnels = []
    through_hubs: list[tuple[ssh_protocol.Hop, ...]] = []
    for reservation, network in networks:
        resource = next(resource for resource in network.network_resources if resource.node_id == node_id)
        address = rules.node_address(resource.iprange)
        inner = ssh_protocol.Hop(address, ssh_protocol.NETWORK_PORT, node_id, gwid)
        if client.is_connected(reservation.data_reservation):
            tunnels.append((inner,))
        if len(through_hubs) < _MAX_HUBS:
            through_hubs += [(hub, inner) for hub in _iter_hubs(manager, reservation.id, network, resource)]
    public = [(hop,) for hop in direct if not _is_local(hop.host)]
    local = [(hop,) for hop in direct if _is_local(hop.host)]
    return [*tunnels[:1], *public, *through_hubs[:_MAX_HUBS], *local]


def _iter_hubs(
    manager: Manager, reservation_id: int, network: Network, own: NetworkResource
) -> Iterator[ssh_protocol.Hop]:
    """Yield the peers of a node that have a public endpoint, as SSH jump hosts."""
    user = rules.format_gwid(reservation_id, network.workload_id)
    endpoints = {peer.public_key: peer.endpoint.rpartition(":")[0].strip("[]") for peer in own.peers}
    hubs = [resource for resource in network.network_resources if endpoints.get(resource.wireguard_public_key)]
    for hub in hubs[:_MAX_HUBS]:
        if port := _find_ssh_port(manager, hub.node_id):
            yield ssh_protocol.Hop(endpoints[hub.wireguard_public_key], port, hub.node_id, user)


def _list_direct_hops(manager: Manager, node_id: str, gwid: str) -> list[ssh_protocol.Hop]:
    """Return the logins at the addresses that the directory has for a node; none if it takes no SSH."""
    port = _find_ssh_port(manager, node_id)
    if not port:
        return []
    node = manager.nodes_get(node_id=node_id)
    addresses = (node.public_config.ipv4, node.address, node.public_config.ipv6)
    hosts = dict.fromkeys(address.partition("/")[0] for address in addresses)
    return [ssh_protocol.Hop(host, port, node_id, gwid) for host in hosts if host not in _NO_ADDRESS]


def _find_ssh_port(manager: Manager, node_id: str) -> int:
    node = look_up_node(manager, node_id)
    return node.ssh_port if node else 0


def _are_private(routes: Iterable[tuple[ssh_protocol.Hop, ...]]) -> bool:
    return all(len(route) == 1 and _is_local(route[0].host) for route in routes)


def _is_local(host: str) -> bool:
    try:
        return not ip_address(host).is_global
    except ValueError:  # a host name
        return False
