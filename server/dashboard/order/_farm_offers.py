"""The "places" of the order form: the farms that can run an order, with their prices, or advice if none can."""

from collections import Counter
from collections.abc import Iterable, Sequence
from decimal import Decimal
from functools import reduce
from typing import NamedTuple

from ....drafts import NetworkRoute, farms_with_capacity, route_of
from ....errors import InputError, Unavailable, WorkloadManagerError
from ....models.manager import Manager
from ....models.replies import FoundNode
from ....rules import NOTHING, AcceptRule, KnownEntries, Price, Resources, cores_of, prices_of
from ..page._hints import sentence_of
from ..page._money import totals_of
from ..page._site import PageRequest
from ._form import OrderForm

_MAX_OFFERS = 8
"""The farms that the form lists. Others can be found by country."""
_PREFERRED = frozenset({"options", "change"})  # a node with these takes names, and can change what runs
_SMALLER = {"cpu": "fewer cores", "memory": "less memory", "disk": "a smaller volume"}

_Allocations = Sequence[tuple[FoundNode, Resources]]
_Rank = tuple[int, str, Decimal]


class FarmOffer(NamedTuple):
    """A choice in the order form: a farm that can run the order, or several farms together, with the price."""

    farm_id: str  # 0 for several, or for the nodes that the customer named
    name: str
    town: str  # with its country
    disks: str  # their kinds
    price: str  # empty if there is nothing to pay, or the price is agreed elsewhere
    is_free: bool
    is_private: bool  # whether all its farms are private, and accept the user
    paid: Sequence[str]  # the farmers who ask for a price
    asked: Sequence[str]  # those with whom it is agreed elsewhere
    through: str  # the other farms that give it a web address, or connect it
    route: NetworkRoute
    nodes: Sequence[FoundNode]  # one for each part


class FarmOffers:
    """The farms that the dashboard's order form offers: free ones first, then the cheapest, and unpriced ones last.

    Prices in different currencies cannot be compared, so the most common currency comes first.

    Attributes:
        listed: those to choose from.
        chosen: the one that the customer chose, or the first if she chose none; None if hers lacks capacity.
        number: how many there are in the chosen country.
        countries: those of all places.
    """

    def __init__(self, page: PageRequest, calls: Manager, form: OrderForm, seconds: int) -> None:
        self._page = page
        self._calls = calls
        self._form = form
        self._seconds = seconds
        farms = self._farms() if form.needs and seconds else {}
        known = self._known(node.node_id for allocations in farms.values() for node, _ in allocations)
        self._currencies = Counter({tariff.farm_id: tariff.currency for tariff in known.tariffs.values()}.values())
        ranks = {number: self._rank(known, allocations, ()) for number, allocations in farms.items()}
        countries = {number: _town_of(number, allocations)[1] for number, allocations in farms.items()}
        near = [number for number in farms if countries[number] == form.once["country"] != ""] or [*farms]
        near.sort(key=lambda number: (ranks[number], number))
        wanted = "" if form.requirements.nodes or form.once["farm"] == "0" else form.once["farm"]
        shown = [number for index, number in enumerate(near) if index < _MAX_OFFERS or str(number) == wanted]
        offers = [self._offer(number, farms[number]) for number in shown]  # finding gateways is slow
        self.listed = [
            offer for _, offer in sorted(offers, key=lambda ranked: (not ranked[1].route.is_reachable, ranked[0]))
        ]
        self.chosen = next((offer for offer in self.listed if wanted in ("", offer.farm_id)), None)
        self.number = len(near)
        self.countries = sorted({*countries.values()} - {""})
        if self.listed and not self.chosen:
            form.errors["farm"] = "There is no capacity for this where you chose. This is the next farm."

    def _farms(self) -> dict[int, list[tuple[FoundNode, Resources]]]:
        try:
            return farms_with_capacity(self._calls, self._form.requirements, self._form.needs, preferred=_PREFERRED)
        except WorkloadManagerError as error:
            self._form.errors["farm"] = self._advice(error)
            return {}

    def _known(self, node_ids: Iterable[str]) -> KnownEntries:
        return self._page.site.context.parties((), set(node_ids))

    def _prices(self, known: KnownEntries, allocations: _Allocations, names: Sequence[str]) -> tuple[Price, ...]:
        return prices_of(
            [(node.node_id, resources) for node, resources in allocations], known.tariffs, self._seconds, Counter(names)
        )

    def _unpriced(self, known: KnownEntries, allocations: _Allocations) -> list[str]:
        """Return the nodes whose price has to be agreed with their farmer."""
        whole = reduce(Resources.plus, (resources for _, resources in allocations))
        tid = self._page.caller.tid
        rules = {
            node.node_id: known.accept_rules.get(node.node_id, AcceptRule())
            for node, _ in allocations
            if node.node_id not in known.tariffs and node.node_id not in known.free_nodes
        }
        return [
            each for each, rule in rules.items() if not (tid in rule.customers or rule.allows(whole, self._seconds))
        ]

    def _rank(self, known: KnownEntries, allocations: _Allocations, names: Sequence[str]) -> _Rank:
        if self._unpriced(known, allocations):
            return 1, "", Decimal(0)
        for currency, amount in totals_of(self._prices(known, allocations, names)).items():
            return -self._currencies[currency], currency, amount
        return -self._currencies.total() - 1, "", Decimal(0)

    def _route(self, node_ids: Sequence[str]) -> NetworkRoute:
        form = self._form
        try:
            return route_of(self._calls, node_ids, form.requirements.gateway, form.names)
        except InputError:  # the review reports it at the field of the name
            return route_of(self._calls, node_ids, "", ())

    def _offer(self, farm_id: int, allocations: _Allocations) -> tuple[_Rank, FarmOffer]:
        page = self._page
        nodes = [node for node, _ in allocations]
        node_ids = list(dict.fromkeys(node.node_id for node in nodes))
        route = (
            self._route(node_ids)
            if self._form.requirements.has_network
            else NetworkRoute([], [], "", is_reachable=True)
        )
        known = self._known([*node_ids, *route.gateways])
        prices = self._prices(known, allocations, route.names)
        unpriced = self._unpriced(known, allocations)
        amounts = [f"{amount} {currency}" for currency, amount in totals_of(prices).items()]
        farms = dict.fromkeys(page.location(node.node_id).farm for node in sorted(nodes, key=lambda node: node.farm_id))
        whole = reduce(Resources.plus, (resources for _, resources in allocations), NOTHING)
        return self._rank(known, allocations, route.names), FarmOffer(
            farm_id=str(farm_id),
            name=" and ".join(farms),
            town=", ".join(filter(None, _town_of(farm_id, allocations))),
            disks=" and ".join(kind for kind, size in (("SSD", whole.ssd), ("hard disk", whole.hdd)) if size),
            price=" and ".join(amounts),
            is_free=not (prices or unpriced),
            is_private=not prices and known.hosts_privately(page.caller.tid, [*node_ids, *route.gateways]),
            paid=[*dict.fromkeys(page.person(price.farmer_tid) for price in prices)],
            asked=[*dict.fromkeys(page.person(page.location(node_id).farmer_tid) for node_id in unpriced)],
            through=" and ".join(sorted({page.location(node_id).farm for node_id in route.gateways} - {*farms})),
            route=route,
            nodes=nodes,
        )

    def _advice(self, error: WorkloadManagerError) -> str:
        """Return why no farm can run the order, and what the customer can do."""
        form = self._form
        contact = self._page.site.contact
        later = f"Try again later{f', or ask who runs this grid: {contact}' if contact else '.'}"
        if form.requirements.nodes:
            return f"{_reason_of(error)} Choose another node, or none."
        nodes = self._calls.nodes_find(country="", farm_id=0).nodes
        taking = [node for node in nodes if node.approved and not (node.paused or node.refuses)]
        if not nodes:
            return f"This grid has no nodes yet. {later}"
        if not taking:
            why = "are paused, as for a repair" if any(node.approved for node in nodes) else "still wait for approval"
            if any(node.refuses for node in nodes):
                return f"No node takes your orders, as a farmer refuses you. {later}"
            return f"No node takes orders now: they {why}. {later}"
        if not self._lacks_only_capacity():
            return f"{_reason_of(error)} Leave out what needs that. Or: t{later[1:]}"
        free = Resources(
            cpu=cores_of(max(node.free.millicores for node in taking)),
            memory=max(node.free.memory for node in taking),
            hdd=max(node.free.hdd for node in taking),
            ssd=max(node.free.ssd for node in taking),
        )
        if not (free.cpu and free.memory):
            return f"All nodes are full. {later}"
        lacking = {
            "cpu": any(part.resources.cpu > free.cpu for part in form.needs),
            "memory": any(part.resources.memory > free.memory for part in form.needs),
            "disk": any(sum(part.disks) >= max(free.ssd, free.hdd, 1) for part in form.needs),
        }
        smaller = " and ".join(_SMALLER[resource] for resource in lacking if lacking[resource]) or "smaller sizes"
        return f"{sentence_of(error)} Try {smaller}."

    def _lacks_only_capacity(self) -> bool:
        """Return whether the order could be placed if its parts needed no resources."""
        parts = [each._replace(resources=NOTHING, disks=(), containers=0) for each in self._form.needs]
        try:
            farms_with_capacity(self._calls, self._form.requirements, parts)
        except WorkloadManagerError:
            return False
        return True


def _reason_of(error: WorkloadManagerError) -> str:
    """Return an error as a sentence. `Unavailable` loses its advice, as the page has its own."""
    return sentence_of(error.cause if isinstance(error, Unavailable) else error)


def _town_of(farm_id: int, allocations: _Allocations) -> tuple[str, str]:
    """Return the city and the country of a farm; empty for several farms in different cities."""
    towns = {(node.city, node.country) for node, _ in allocations}
    return min(towns) if farm_id or len(towns) == 1 else ("", "")
