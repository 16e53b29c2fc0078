"""The front page, which needs no login: what this is, places and prices, and who runs the grid."""

from collections.abc import Sequence
from decimal import Decimal
from threading import Lock
from typing import NamedTuple

from ....common.words import DAY
from ....directory import Directory, NodeCapacity, Phonebook, capacity_of_nodes
from ....drafts.placement._gateways import GatewayRank
from ....drafts.placement._network import is_behind_nat
from ....engine import Context, Role
from ....rules import KnownEntries, Price, Resources, Tariff, prices_of
from ..app._list import start_of
from ..page._farm_access import town_of, unit_price
from ..page._labels import one_line
from ..page._money import totals_of
from ..page._site import Dashboard, PageData, PageRequest, Redirect
from ._now import now_page

_CACHE_SECONDS = 10
"""How long the offers are cached. The page needs no login, so anybody can load it repeatedly."""
_MAX_OFFERS = 20
_MAX_TOWN_LENGTH = 60
_MAX_AMOUNT_LENGTH = 16

# The app whose price is compared between farms. It has a web address, too.
_SMALL = Resources(cpu=1, memory=1024)
_SMALL_DISK = 5


class FarmAdvert(NamedTuple):
    """An entry on the dashboard's front page: a farm with capacity for a small app, and its prices for 30 days."""

    farm: str
    farmer: str
    town: str
    disk: str  # its kind
    currency: str  # empty without prices
    units: Sequence[str]  # the prices of a core, and of a GiB of memory and of disk
    address: str  # the price of a web address; empty if the grid has no gateway
    through: str  # the farm of the gateway, if that is another one
    small: str  # the price of a small app; empty if it has to be agreed with the farmer
    order: tuple[bool, bool, str, Decimal]  # free ones first, then the cheapest of each currency


class _Gateway(NamedTuple):
    """A gateway node whose price for a web address the dashboard's front page can show, with its sort key."""

    node: NodeCapacity
    farmer_tid: int
    rank: GatewayRank  # for the nodes of its own farmer


def entrance_of(site: Dashboard) -> PageData:
    """Return the template variables for joining and logging in."""
    context = site.context
    return {
        "joins": context.settings.newcomers and isinstance(context.phonebook, Phonebook),
        "contact": site.contact,
        "has_messages": bool(context.services),
    }


class FrontPage:
    """The dashboard's public front page at ``/``, with a cache of the farms' offers."""

    def __init__(self, site: Dashboard) -> None:
        self._site = site
        self._lock = Lock()
        self._cached: tuple[int, list[FarmAdvert]] | None = None

    def data(self, page: PageRequest) -> PageData:
        """Return the data of the front page for strangers and guests, and of Now for the operator.

        Strangers see the offers only if newcomers can join, as joining would reveal them anyway.

        Raises:
            Redirect: to the home page of a user.
        """
        role = page.caller.role
        if page.caller.tid:
            raise Redirect(start_of(page))
        if role is not Role.stranger and (role is not Role.guest or "all" in page.request.query_params):
            return {**now_page(page), "template": "now"}
        entrance = entrance_of(self._site)
        shows_places = role is Role.guest or bool(entrance["joins"])
        offers = self._offers(page.now) if shows_places else []
        currencies = {each.currency for each in offers} - {""}
        return entrance | {
            "menu": None,
            "after": "/",
            "operator": self._site.operator,
            "is_guest": role is Role.guest,
            "shows_places": shows_places,
            "offers": offers[:_MAX_OFFERS],
            "more": max(len(offers) - _MAX_OFFERS, 0),
            "currency": currencies.pop() if len(currencies) == 1 else "",
        }

    def _offers(self, now: int) -> list[FarmAdvert]:
        with self._lock:
            if self._cached is None or not 0 <= now - self._cached[0] < _CACHE_SECONDS:
                self._cached = now, _offers_of(self._site.context)
            return self._cached[1]


def _offers_of(context: Context) -> list[FarmAdvert]:
    """Return the farms that take orders now, the cheapest first."""
    able = dict[int, NodeCapacity]()
    gateways = list[NodeCapacity]()
    for node in capacity_of_nodes(context):
        offer = node.availability
        if not (offer.waits or offer.paused or offer.pool or node.is_silent):
            if offer.gateway:
                gateways.append(node)
            if node.farm_id not in able and _runs_a_small_app(node):
                able[node.farm_id] = node
    if not (able and isinstance(directory := context.directory, Directory)):  # a host's own directory has no prices
        return []
    known, _ = directory.known_entries({each.node_id for each in (*able.values(), *gateways)})
    able = {farm_id: node for farm_id, node in able.items() if node.node_id not in known.private_nodes}
    ranks = [_rank_gateway(directory, node) for node in gateways if node.node_id not in known.private_nodes]
    found = []
    for farm_id, node in able.items():
        gateway = _choose_gateway(ranks, directory.get_farm(farm_id).threebot_id)
        found.append(_offer(context, directory, known, node, node if node.availability.gateway else gateway))
    return sorted(found, key=lambda each: (each.order, each.farm))


def _rank_gateway(directory: Directory, node: NodeCapacity) -> _Gateway:
    rank = GatewayRank(
        is_behind_nat=is_behind_nat(directory.get_node(node.node_id)),
        is_offline=node.is_silent,
        is_foreign=False,
        name_price=Decimal(node.availability.name_price or 0),
        node_id=node.node_id,
    )
    return _Gateway(node, directory.get_farm(node.farm_id).threebot_id, rank)


def _choose_gateway(gateways: Sequence[_Gateway], farmer_tid: int) -> NodeCapacity | None:
    """Return the gateway that an order at a farmer's node would get."""
    if not gateways:
        return None
    return min(gateways, key=lambda gateway: gateway.rank._replace(is_foreign=gateway.farmer_tid != farmer_tid)).node


def _runs_a_small_app(node: NodeCapacity) -> bool:
    free = node.total.minus(node.reserved)
    kinds = node.availability.kinds
    has_capacity = free.cpu >= _SMALL.cpu and free.memory >= _SMALL.memory
    return (not kinds or "container" in kinds) and (has_capacity or not any(node.total))


def _offer(
    context: Context, directory: Directory, known: KnownEntries, node: NodeCapacity, gateway: NodeCapacity | None
) -> FarmAdvert:
    farm = directory.get_farm(node.farm_id)
    tariff = known.tariffs.get(node.node_id)
    is_hard = node.total.hdd > 0 and not node.total.ssd
    resources = _SMALL._replace(hdd=_SMALL_DISK) if is_hard else _SMALL._replace(ssd=_SMALL_DISK)
    prices = prices_of([(node.node_id, resources)], known.tariffs, 30 * DAY, {gateway.node_id: 1} if gateway else {})
    rule = known.accept_rules.get(node.node_id)
    is_known = bool(tariff or node.node_id in known.free_nodes or (rule and rule.everybody))
    currency = tariff.currency if tariff else ""
    units = (tariff.cru, tariff.mru, tariff.hru if is_hard else tariff.sru) if tariff else ()
    is_foreign = gateway is not None and gateway.farm_id != node.farm_id
    return FarmAdvert(
        farm=farm.name,
        farmer=context.name_of(farm.threebot_id),
        town=one_line(town_of(farm), _MAX_TOWN_LENGTH),
        disk="hard disk" if is_hard else "SSD" if node.total.ssd else "",
        currency=currency,
        units=[_amount(each, tariff.digits) for each in units] if tariff else (),
        address=_address_price(known.tariffs.get(gateway.node_id), currency) if gateway else "",
        through=directory.get_farm(gateway.farm_id).name if gateway and is_foreign else "",
        small=(_sum(prices) or "free") if is_known else "",
        order=(not is_known, bool(prices), currency, sum((Decimal(each.amount) for each in prices), Decimal(0))),
    )


def _address_price(tariff: Tariff | None, currency: str) -> str:
    """Return a gateway's price for a name. The currency is added if it differs from ``currency``."""
    if tariff is None or not tariff.name:
        return "free"
    price = _amount(tariff.name, tariff.digits)
    if tariff.currency != currency:
        price += f" {tariff.currency}"
    return price


def _sum(prices: Sequence[Price]) -> str:
    totals = totals_of(prices).items()
    return " and ".join(f"{one_line(f'{amount:,f}', _MAX_AMOUNT_LENGTH)} {currency}" for currency, amount in totals)


def _amount(price: Decimal, digits: int) -> str:
    return one_line(unit_price(str(price), digits), _MAX_AMOUNT_LENGTH)
