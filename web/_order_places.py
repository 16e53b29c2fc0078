"""The places that can run an order, with their prices; and what a customer can do if there is none."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from decimal import Decimal
from functools import reduce
from typing import Any, NamedTuple

from ..drafts import Route, farms_with_capacity, route_of
from ..errors import InputError, WorkloadManagerError
from ..rules import NOTHING, AcceptRule, KnownEntries, Price, Resources, prices_of
from ..words import as_sentence
from ._order_form import OrderForm
from ._site import PageRequest
from ._words import in_page_words

_MOST = 8
"""The places to choose from. Others can be found by country."""
_PREFERRED = frozenset({"options", "change"})  # a node with these takes names, and can change what runs
_SMALLER = {"cpu": "fewer cores", "memory": "less memory", "disk": "a smaller disk"}

_Rooms = Sequence[tuple[Any, Resources]]
_Rank = tuple[int, str, Decimal]


class Offer(NamedTuple):
    """A farm that can run the order, or several together."""

    farm_id: str  # 0 for several, or for the nodes that the customer named
    name: str
    town: str  # with its country
    disks: str  # their kinds
    price: str  # empty if there is nothing to pay, or the price is agreed elsewhere
    is_free: bool
    paid: Sequence[str]  # the farmers who ask for a price
    asked: Sequence[str]  # those with whom it is agreed elsewhere
    through: str  # the other farms that give it a web address, or connect it
    route: Route
    nodes: Sequence[Any]  # one for each part


class Places:
    """The farms that can run what a form says: the free and the cheapest first, and those without a price last.

    Prices in different currencies cannot be compared, so the currency of most farms comes first.

    Attributes:
        listed: those to choose from.
        chosen: the one that the customer chose, or the first if she chose none; None if hers has no room.
        number: how many there are in the chosen country.
        countries: those of all places.
    """

    def __init__(self, visit: PageRequest, calls: Any, form: OrderForm, seconds: int) -> None:  # noqa: ANN401 - of drafts
        self._visit, self._calls, self._form, self._seconds = visit, calls, form, seconds
        farms = self._farms() if form.needs and seconds else {}
        known = self._known(node.node_id for rooms in farms.values() for node, _ in rooms)
        self._currencies = Counter({each.farm_id: each.currency for each in known.tariffs.values()}.values())
        ranks = {number: self._rank(known, rooms, ()) for number, rooms in farms.items()}
        countries = {number: _town_of(number, rooms)[1] for number, rooms in farms.items()}
        near = [number for number in farms if countries[number] == form.once["country"] != ""] or [*farms]
        near.sort(key=lambda number: (ranks[number], number))
        wanted = "" if form.wish.nodes or form.once["farm"] == "0" else form.once["farm"]
        shown = [number for place, number in enumerate(near) if place < _MOST or str(number) == wanted]
        offers = [self._offer(number, farms[number]) for number in shown]  # gateways take time, so only for these
        self.listed = [offer for _, offer in sorted(offers, key=lambda each: (not each[1].route.is_reachable, each[0]))]
        self.chosen = next((each for each in self.listed if wanted in ("", each.farm_id)), None)
        self.number, self.countries = len(near), sorted({*countries.values()} - {""})
        if self.listed and not self.chosen:
            form.wrong["farm"] = "There is no room for this where you chose. This is the next place."

    def _farms(self) -> dict[int, list[tuple[Any, Resources]]]:
        try:
            return farms_with_capacity(self._calls, self._form.wish, self._form.needs, preferred=_PREFERRED)
        except WorkloadManagerError as error:
            self._form.wrong["farm"] = self._advice(error)
            return {}

    def _known(self, node_ids: Iterable[str]) -> KnownEntries:
        return self._visit.site.context.parties((), set(node_ids))

    def _prices(self, known: KnownEntries, rooms: _Rooms, names: Sequence[str]) -> tuple[Price, ...]:
        return prices_of([(node.node_id, room) for node, room in rooms], known.tariffs, self._seconds, Counter(names))

    def _unpriced(self, known: KnownEntries, rooms: _Rooms) -> list[str]:
        """Return the nodes whose room costs what is agreed with their farmer."""
        whole, tid = reduce(Resources.plus, (room for _, room in rooms)), self._visit.caller.tid
        rules = {
            node.node_id: known.accept_rules.get(node.node_id, AcceptRule())
            for node, _ in rooms
            if node.node_id not in known.tariffs and node.node_id not in known.free_nodes
        }
        return [
            each for each, rule in rules.items() if not (tid in rule.customers or rule.allows(whole, self._seconds))
        ]

    def _rank(self, known: KnownEntries, rooms: _Rooms, names: Sequence[str]) -> _Rank:
        if self._unpriced(known, rooms):
            return 1, "", Decimal(0)
        for currency, amount in _sums(self._prices(known, rooms, names)).items():
            return -self._currencies[currency], currency, amount
        return -self._currencies.total() - 1, "", Decimal(0)

    def _route(self, node_ids: Sequence[str]) -> Route:
        form = self._form
        try:
            return route_of(self._calls, node_ids, form.wish.gateway, form.names)
        except InputError:  # the review says it, at the field of the name
            return route_of(self._calls, node_ids, "", ())

    def _offer(self, farm_id: int, rooms: _Rooms) -> tuple[_Rank, Offer]:
        visit, nodes = self._visit, [node for node, _ in rooms]
        node_ids = list(dict.fromkeys(node.node_id for node in nodes))
        route = self._route(node_ids) if self._form.wish.has_network else Route([], [], "", is_reachable=True)
        known = self._known([*node_ids, *route.gateways])
        prices, unpriced = self._prices(known, rooms, route.names), self._unpriced(known, rooms)
        amounts = [f"{amount} {currency}" for currency, amount in _sums(prices).items()]
        farms = dict.fromkeys(visit.place(node.node_id).farm for node in sorted(nodes, key=lambda each: each.farm_id))
        whole = reduce(Resources.plus, (room for _, room in rooms), NOTHING)
        return self._rank(known, rooms, route.names), Offer(
            farm_id=str(farm_id),
            name=" and ".join(farms),
            town=", ".join(filter(None, _town_of(farm_id, rooms))),
            disks=" and ".join(["SSD"] * bool(whole.ssd) + ["hard disk"] * bool(whole.hdd)),
            price=" and ".join(amounts),
            is_free=not (prices or unpriced),
            paid=[*dict.fromkeys(visit.person(each.farmer_tid) for each in prices)],
            asked=[*dict.fromkeys(visit.person(visit.place(each).farmer_tid) for each in unpriced)],
            through=" and ".join(sorted({visit.place(each).farm for each in route.gateways} - {*farms})),
            route=route,
            nodes=nodes,
        )

    def _advice(self, error: WorkloadManagerError) -> str:
        """Return why there is no place, and what the customer can do."""
        reason = as_sentence(in_page_words(re.split("; (?:if you know|name another)", error.message)[0]))
        nodes = self._calls.nodes_find(country="", farm_id=0).nodes
        taking = [each for each in nodes if each.approved and not each.paused]
        site = self._visit.site
        later = f"Try again later{f', or ask who runs this grid: {site.contact}' if site.contact else '.'}"
        if self._form.wish.nodes:
            return f"{reason} Choose another machine, or none."
        if not nodes:
            return f"This grid has no machines yet. {later}"
        if not taking:
            why = "are paused, as for a repair" if any(each.approved for each in nodes) else "still wait for approval"
            return f"No machine takes orders now: they {why}. {later}"
        if "has room" not in error.message:
            return f"{reason} Leave out what needs that. Or: {later.lower()[:1]}{later[1:]}"
        most = Resources(*map(max, zip(*(each.free for each in taking), strict=True)))
        if not (most.cpu and most.memory):
            return f"All machines are full. {later}"
        needs = self._form.needs
        lacking = {
            "cpu": any(each.room.cpu > most.cpu for each in needs),
            "memory": any(each.room.memory > most.memory for each in needs),
            "disk": any(sum(each.disks) >= max(most.ssd, most.hdd, 1) for each in needs),
        }
        return f"{reason} Try {' and '.join(_SMALLER[each] for each in lacking if lacking[each]) or 'smaller sizes'}."


def _sums(prices: Iterable[Price]) -> dict[str, Decimal]:
    sums = defaultdict[str, Decimal](Decimal)
    for each in prices:
        sums[each.currency] += Decimal(each.amount)
    return sums


def _town_of(farm_id: int, rooms: _Rooms) -> tuple[str, str]:
    """Return the town and the country of a place; empty for several farms in different ones."""
    towns = {(node.location.city, node.location.country) for node, _ in rooms}
    return min(towns) if farm_id or len(towns) == 1 else ("", "")
