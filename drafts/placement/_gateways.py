"""Chooses the gateways of a network: those that publish its names, and the hub for its nodes behind NAT."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from decimal import Decimal
from functools import cache, cached_property, partial
from typing import NamedTuple

from ...errors import InputError, Message, NotFound, WorkloadManagerError, as_warning, printable
from ...models.documents import NodeEntry
from ...models.manager import Manager
from ...models.replies import FoundNode
from ...rules import is_below
from ...rules.hosting._offers import is_outdated
from ...schema import near_miss
from ..inputs._lookup import node_of
from ..inputs._requirements import NO_GATEWAY
from ._network import gateway_hosts, is_behind_nat, sealed

_PATH = "gateway"  # the path of errors about the requested gateway


class GatewayRank(NamedTuple):
    """The sort key for the gateway nodes that could be added to a network, with the best first."""

    is_behind_nat: bool
    is_offline: bool
    is_foreign: bool  # one of the same farmer needs no extra signature
    name_price: Decimal
    node_id: str


class Gateways:
    """Chooses a network's gateway nodes: those that serve its public host names, and the relay for nodes behind NAT.

    ``requested`` is as `Requirements.gateway`.

    If the network exists and cannot get another node, ``fixed`` describes it and the workaround, for messages.

    Attributes:
        used: the ids of the gateways chosen so far; the first one is the hub.

    Raises:
        InputError: the requested gateway cannot be used; the path is ``gateway``.
    """

    def __init__(self, manager: Manager, node_ids: Sequence[str], requested: str, fixed: str = "") -> None:
        self._manager = manager
        self._members = node_ids
        self._fixed = fixed
        self._is_off = requested.strip().lower() == NO_GATEWAY
        self._entry = cache(manager.directory.get_node)
        self._farmer_of = cache(partial(_farmer_of, manager))
        self.used = list[str]()
        try:
            self._requested = self._use(self._named(requested)) if requested and not self._is_off else None
        except InputError as error:
            raise InputError(error.message, path=_PATH, next_step=error.next_step) from error

    @cached_property
    def _all(self) -> dict[str, FoundNode]:
        return {each.node_id: each for each in self._manager.nodes_find(gateways=True).nodes}

    @property
    def is_requested(self) -> bool:
        """Whether the customer chose a gateway."""
        return self._requested is not None

    def domain_of(self, node_id: str) -> str:
        """Return the domain of a node; empty if it is not a gateway."""
        return self._all[node_id].gateway if node_id in self._all else ""

    def name_of(self, node_id: str) -> str:
        """Return the name of a node, or else its id."""
        return self._manager.directory.names_of([node_id]).get(node_id, node_id)

    def for_name(self, name: str, gateway: str) -> str:
        """Choose the gateway for a name: ``gateway``, the requested one, the one for its domain, or the best.

        Raises:
            InputError: there is none, or it cannot be used.
        """
        if gateway:
            return self._use(self._named(gateway))
        if self._requested:
            return self._requested
        if self._is_off:
            raise InputError(f"needs a gateway, but the gateway is {NO_GATEWAY}; leave out one of them")
        above = [each for each in self._all.values() if each.approved and is_below(name, each.gateway)]
        nearest = [each for each in above if len(each.gateway) == max(len(other.gateway) for other in above)]
        if best := next(self._ranked(nearest or [*self._all.values()]), None):
            return self._use(best)
        if nearest:
            raise InputError(f"{name} is below the domain of a gateway, but {self._refusal(nearest[0])}")
        if self._fixed:
            raise InputError(f"needs a gateway, but none is in {self._fixed}")
        refusals = [self._refusal(each) for each in self._all.values()]
        reason = refusals[0] if refusals else "this grid has none yet: a farmer with a public address can run one"
        raise InputError(f"needs a gateway, but {reason}", next_step="node list")

    def nodes(self) -> list[NodeEntry]:
        """Return the nodes of a new network, the hub first. Nodes behind NAT get a gateway even without names."""
        if not (self.used or self._is_off) and any(is_behind_nat(self._entry(each)) for each in self._members):
            alive = [each for each in self._all.values() if each.node_id in self._members or each.online]
            if best := next(self._ranked(alive), None):
                self._use(best)
        return [self._entry(each) for each in dict.fromkeys([*self.used, *self._members])]

    def remarks(self) -> Iterator[str]:
        """Yield notes and warnings about a new network. Call `nodes` first."""
        hidden = [each for each in self._members if each not in self.used and is_behind_nat(self._entry(each))]
        who = f"{', '.join(map(self.name_of, hidden))} {'has' if len(hidden) == 1 else 'have'} no public address"
        if hidden and self.used:
            gateway_name = self.name_of(self.used[0])
            yield Message(f"{who}, so the network is reached through the gateway {gateway_name}.", code="route")
        elif len(hidden) == len(self._members):
            yield as_warning(f"{who}, and no other node connects it: nobody can reach it from the internet.")
            for gateway in () if self._is_off else self._ranked([*self._all.values()]):
                if not gateway.online:
                    yield f"The gateway {self.name_of(gateway.node_id)} is offline, so it is not used."
        for node_id in (each for each in self.used if each not in self._members):
            if self._is_foreign(self._all[node_id]):
                farmer = "another farmer, who has to accept the reservation, too"
                yield Message(f"The gateway {self.name_of(node_id)} has {farmer}.", code="route")
            if not self._all[node_id].online:
                yield as_warning(f"the gateway {self.name_of(node_id)} is offline. Ask its farmer before you sign.")

    def _use(self, node: FoundNode) -> str:
        if node.node_id not in self.used:
            self.used.append(node.node_id)
        return node.node_id

    def _named(self, text: str) -> FoundNode:
        """Return a gateway by its id, its name or its domain."""
        node = next((each for each in self._all.values() if each.gateway == text.strip().lower()), None)
        try:
            node = self._all.get(node_of(self._manager, text.strip()))
        except NotFound as error:
            if node is None:
                advice = near_miss(text, self._manager.directory.names_of([*self._all]).values())
                raise InputError(f'there is no gateway "{printable(text)}"{advice}', next_step="node list") from error
        if node is None:
            raise InputError(f"{printable(text)} is not a gateway", next_step="node list")
        if refusal := self._refusal(node):
            raise InputError(refusal)
        return node

    def _refusal(self, node: FoundNode) -> str:
        """Return why the network cannot use a gateway; empty if it can."""
        if node.node_id in self._members:
            return ""
        if self._fixed:
            reason = f"is not in {self._fixed}"
        elif node.refuses:
            reason = "is in a farm that refuses you"
        elif not node.approved or node.paused:
            reason = "takes no new reservations, as its farmer paused it" if node.approved else "is not approved"
        elif is_outdated(node):
            reason = "takes no new reservations until its farmer upgrades it"
        elif not (gateway_hosts(entry := self._entry(node.node_id)) and sealed(entry, "")):
            reason = "has no address or no key, so no other node can connect to it"
        else:
            return ""
        return f"{self.name_of(node.node_id)} {reason}"

    def _is_foreign(self, node: FoundNode) -> bool:
        """Return whether a gateway has another farmer than the nodes of the network."""
        with suppress(NotFound):  # the registration reports it
            farms = {self._entry(each).farm_id for each in self._members}
            return self._farmer_of(node.farm_id) not in map(self._farmer_of, farms)
        return True

    def _ranked(self, nodes: Sequence[FoundNode]) -> Iterator[FoundNode]:
        """Yield the usable gateways, the best first."""

        def rank(node: FoundNode) -> tuple[bool, bool, GatewayRank]:
            among_new = GatewayRank(
                is_behind_nat=is_behind_nat(self._entry(node.node_id)),
                is_offline=not node.online,
                is_foreign=self._is_foreign(node),
                name_price=Decimal(node.name_price or 0),
                node_id=node.node_id,
            )
            return node.node_id not in self.used, node.node_id not in self._members, among_new

        return (each for each in sorted(nodes, key=rank) if not self._refusal(each))


def _farmer_of(manager: Manager, farm_id: int) -> int:
    """Return the farmer of a farm. If there is none, return a negative number that is unique to the farm."""
    with suppress(WorkloadManagerError):
        return manager.directory.get_farm(farm_id).threebot_id or -farm_id
    return -farm_id
