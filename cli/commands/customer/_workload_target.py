"""Resolves the name of a workload, and finds the SSH routes from this computer to its node."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from ipaddress import ip_address
from typing import TYPE_CHECKING, Annotated

from typer import Argument

from ....errors import Conflict, InputError, NotFound, PermissionDenied, Unavailable, printable
from ..._entries import with_current_revision
from ..._lazy import client, drafts, rules
from ..._session import Session
from ..._text import is_in
from ...reservations._access import connect_hint, is_connected
from ...reservations._customer import find_customer, find_reservation_id

if TYPE_CHECKING:
    from ....models.documents import Container, Network, NetworkResource, Reservation
    from ....models.replies import ReservationWithStatus, StatusWorkload

    Route = tuple[client.ssh_protocol.Hop, ...]

NAMED = "The workload, by its global id or by names: 12-3, 12/db, or choir/db for your reservation choir."
Gwid = Annotated[str, Argument(metavar="GWID", help=NAMED)]
MAX_HUBS = 3


def gwid_of(session: Session, text: str) -> str:
    """Return the global id of a workload, also for ``choir/db``, to a command that has no ``--key``."""
    try:
        return Target(session, text).gwid
    except InputError as error:
        if error.path != "--key":
            raise
        reason = f'you have the keys of several users, so it is not clear whose "{printable(text)}" is'
        raise InputError(f"{reason}; give the id of its reservation; examples: 7-2, 7/db") from error


@dataclass
class Target:
    """A workload as it was typed, with the value of ``--key``. Each part is looked up at its first use."""

    session: Session
    text: str
    key: str = ""

    @cached_property
    def gwid(self) -> str:
        """Its global id."""
        name, slash, rest = self.text.strip().partition("/")
        if slash and name and not name.isdecimal():
            name = str(find_reservation_id(self.session, self.key, name))
        return drafts.gwid_of(self.session.manager, f"{name}{slash}{rest}")

    def connect(self) -> client.SshConnection:
        """Log in at its node as its customer. The server is not used after this."""
        state = self._reply.reservation.next_action
        if str(state) not in ("deploy", "delete") or self.status.status == "deleted":
            what = "it is deleted" if str(state) == "deploy" else f"its reservation {is_in(state)}"
            raise Conflict(f"{self.gwid} is on no node: {what}", next_step=f"reservation get {self._reservation_id}")
        routes = self._routes()
        customer = find_customer(self.session, self.key, self._reply.reservation.customer_tid)
        advice = self._advice(routes)
        try:
            return client.SshConnection(customer.key, routes)
        except PermissionDenied as error:
            error.add_note(
                "Its node may not have it yet. If your key replaces a lost one, ask the farmer to run "
                f"`workloadmanager node trust {customer.tid}` on the node."
            )
            raise
        except Unavailable as error:
            error.add_note(advice)
            raise

    @cached_property
    def status(self) -> StatusWorkload:
        """What the status of its reservation says of it."""
        for workload in self._reply.status.workloads:
            if workload.workload_id == self.gwid:
                return workload
        raise NotFound(f"reservation {self._reservation_id} has no workload {self.gwid}", next_step="workload list")

    @cached_property
    def address(self) -> str:
        """Its own address in its first network; empty if it has none."""
        inside = [connection.ipaddress for connection in self._container.network_connection] if self._container else []
        return inside[0] if inside else re.sub(r":[0-9]+$", "", self.status.address).strip("[]")  # a 0-db has a port

    @cached_property
    def networks(self) -> list[tuple[Reservation, Network]]:
        """The networks of its customer that its node is in, each after its reservation. Its own comes first."""
        own = self._reply.reservation
        node_id = self.status.node_id
        listed = with_current_revision(self.session.manager).reservation_list(
            customer_tid=own.customer_tid, state="deploy"
        )
        reservations = [own, *(reservation for reservation in listed.reservations if reservation.id != own.id)]
        names = [connection.network_id for connection in self._container.network_connection] if self._container else []
        found = [
            (reservation, network) for reservation in reservations for network in reservation.data_reservation.networks
        ]
        joined = [(reservation, network) for reservation, network in found if _has_node(network, node_id)]
        return sorted(joined, key=lambda pair: pair[1].name not in names)

    @property
    def _reservation_id(self) -> int:
        if not re.fullmatch("[0-9]+-[0-9]+", self.gwid):
            raise InputError(f'"{printable(self.text)}" is not a workload; examples: 7-2, 7/db, choir/db')
        return rules.parse_gwid(self.gwid).reservation_id

    @cached_property
    def _reply(self) -> ReservationWithStatus:
        return with_current_revision(self.session.manager).reservation_get(
            reservation_id=self._reservation_id, status=True
        )

    @cached_property
    def _container(self) -> Container | None:
        containers = self._reply.reservation.data_reservation.containers
        number = rules.parse_gwid(self.gwid).workload_id
        return next((container for container in containers if container.workload_id == number), None)

    def _routes(self) -> list[Route]:
        """Return the routes to its node, the best first: the tunnel, public addresses, hubs, addresses in a LAN."""
        hop = client.ssh_protocol.Hop
        node_id = self.status.node_id
        direct = self._public_hops(node_id, self.gwid)
        if direct is None:
            reason = "it is simulated or older, its farmer has turned SSH off, or the server is older"
            raise Unavailable(f"the node of {self.gwid} offers no tools: {reason}")
        tunnels: list[Route] = []
        hubs: list[Route] = []
        for reservation, network in self.networks:
            own = next(resource for resource in network.network_resources if resource.node_id == node_id)
            inner = hop(rules.node_address(own.iprange), client.ssh_protocol.NETWORK_PORT, node_id, self.gwid)
            tunnels += [(inner,)] if is_connected(reservation.data_reservation) else []
            if len(hubs) < MAX_HUBS:
                hubs += [(hub, inner) for hub in self._hubs(f"{reservation.id}-{network.workload_id}", network, own)]
        public = [(login,) for login in direct if not _is_local(login.host)]
        local = [(login,) for login in direct if _is_local(login.host)]
        return [*tunnels[:1], *public, *hubs[:MAX_HUBS], *local]

    def _hubs(self, user: str, network: Network, own: NetworkResource) -> Iterator[client.ssh_protocol.Hop]:
        """Yield the peers of a node that have a public endpoint, as SSH jump hosts."""
        endpoints = {peer.public_key: peer.endpoint.rpartition(":")[0].strip("[]") for peer in own.peers}
        hubs = [resource for resource in network.network_resources if endpoints.get(resource.wireguard_public_key)]
        for hub in hubs[:MAX_HUBS]:
            if port := self._ssh_port(hub.node_id):
                yield client.ssh_protocol.Hop(endpoints[hub.wireguard_public_key], port, hub.node_id, user)

    def _public_hops(self, node_id: str, user: str) -> list[client.ssh_protocol.Hop] | None:
        """Return the logins at the addresses that the directory has for a node; None if it takes no SSH."""
        if not (port := self._ssh_port(node_id)):
            return None
        node = self.session.manager.nodes_get(node_id=node_id)
        hosts = (text.partition("/")[0] for text in (node.public_config.ipv4, node.address, node.public_config.ipv6))
        hosts = (host for host in hosts if host not in ("", "0.0.0.0", "::"))  # noqa: S104 - it means that none is set
        return [client.ssh_protocol.Hop(host, port, node_id, user) for host in dict.fromkeys(hosts)] or None

    def _ssh_port(self, node_id: str) -> int:
        with suppress(InputError, NotFound):  # an older server
            nodes = self.session.manager.nodes_find(node_id=node_id).nodes
            return next((node.ssh_port for node in nodes if node.node_id == node_id), 0)
        return 0

    def _advice(self, routes: list[Route]) -> str:
        """Return what to do if none of the routes leads to the node."""
        data = [reservation.data_reservation for reservation, _ in self.networks[:1]]
        tunnel = next((connect_hint(self.session, content) for content in data if not is_connected(content)), "")
        if all(len(route) == 1 and _is_local(route[0].host) for route in routes) and not any(map(is_connected, data)):
            advice = "The node has a private address, and no hub in its network takes SSH; order with --gateway NODE."
        else:
            advice = "Ask its farmer whether the node runs, and whether a firewall closes the port."
        return f"{advice} Or try the tunnel: {tunnel}" if tunnel else advice


def _has_node(network: Network, node_id: str) -> bool:
    """Return whether a node is in a network."""
    return any(resource.node_id == node_id for resource in network.network_resources)


def _is_local(host: str) -> bool:
    try:
        return not ip_address(host).is_global
    except ValueError:  # a host name
        return False
