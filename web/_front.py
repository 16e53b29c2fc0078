"""The front page, which needs no login: what this is, places and prices, and who runs the grid."""

from collections import defaultdict
from collections.abc import Sequence
from decimal import Decimal
from threading import Lock
from typing import NamedTuple

from ..actors import Context, Role
from ..directory import Directory, NodeCapacity, Phonebook, capacity_of_nodes
from ..rules import KnownEntries, Price, Resources, Tariff, prices_of
from ..words import DAY
from ._apps import start_of
from ._farms import town_of, unit_price
from ._now import now_page
from ._site import PageData, PageRequest, Redirect, Site
from ._words import in_a_line

_KEPT = 10
"""The seconds for which the places are kept, as strangers can ask for them at will."""
_MAX_PLACES = 20
_MAX_TOWN_LENGTH, _MAX_AMOUNT_LENGTH = 60, 16
_SMALL, _SMALL_DISK = Resources(cpu=1, memory=1024), 5
"""The app by whose price places are compared. It has a web address, too."""


class Offer(NamedTuple):
    """A farm that has room for a small app, with its prices for 30 days."""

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


def entrance_of(site: Site) -> PageData:
    """Return what the pages for joining and logging in need."""
    context = site.context
    return {
        "joins": context.settings.newcomers and isinstance(context.phonebook, Phonebook),
        "contact": site.contact,
        "has_messages": bool(context.services),
    }


class ServerState:
    """Makes the data of the page at ``/``."""

    def __init__(self, site: Site) -> None:
        self._site, self._lock = site, Lock()
        self._kept: tuple[int, list[Offer]] | None = None

    def page(self, visit: PageRequest) -> PageData:
        """Return the data of the front page for strangers and guests, and of Now for the operator.

        Strangers see places only where anybody can join, and would see them then.

        Raises:
            Redirect: where a user begins.
        """
        role = visit.caller.role
        if visit.caller.tid:
            raise Redirect(start_of(visit))
        if role is not Role.stranger and (role is not Role.guest or "all" in visit.request.query_params):
            return {**now_page(visit), "template": "now"}
        entrance = entrance_of(self._site)
        shows_places = role is Role.guest or bool(entrance["joins"])
        offers = self._offers(visit.now) if shows_places else []
        currencies = {each.currency for each in offers} - {""}
        return entrance | {
            "menu": None,
            "after": "/",
            "operator": self._site.operator,
            "is_guest": role is Role.guest,
            "shows_places": shows_places,
            "offers": offers[:_MAX_PLACES],
            "more": max(len(offers) - _MAX_PLACES, 0),
            "currency": currencies.pop() if len(currencies) == 1 else "",
        }

    def _offers(self, now: int) -> list[Offer]:
        with self._lock:
            if self._kept is None or not 0 <= now - self._kept[0] < _KEPT:
                self._kept = now, _offers_of(self._site.context)
            return self._kept[1]


def _offers_of(context: Context) -> list[Offer]:
    """Return the farms that take orders now, the cheapest first."""
    roomy, gateways = dict[int, NodeCapacity](), dict[int, NodeCapacity]()
    for node in capacity_of_nodes(context):
        offer = node.availability
        if not (offer.waits or offer.paused or node.is_silent):
            if offer.gateway:
                gateways.setdefault(node.farm_id, node)
            if node.farm_id not in roomy and _runs_a_small_app(node):
                roomy[node.farm_id] = node
    if not (roomy and isinstance(directory := context.directory, Directory)):  # a host's own has no prices
        return []
    known, _ = directory.known_entries({each.node_id for each in (*roomy.values(), *gateways.values())})
    cheapest = min(gateways.values(), key=lambda each: Decimal(each.availability.name_price or 0), default=None)
    found = [_offer(context, directory, known, node, gateways.get(key, cheapest)) for key, node in roomy.items()]
    return sorted(found, key=lambda each: (each.order, each.farm))


def _runs_a_small_app(node: NodeCapacity) -> bool:
    free, kinds = node.total.minus(node.reserved), node.availability.kinds
    has_room = free.cpu >= _SMALL.cpu and free.memory >= _SMALL.memory
    return (not kinds or "container" in kinds) and (has_room or not any(node.total))


def _offer(
    context: Context, directory: Directory, known: KnownEntries, node: NodeCapacity, gateway: NodeCapacity | None
) -> Offer:
    farm, tariff = directory.get_farm(node.farm_id), known.tariffs.get(node.node_id)
    is_hard = node.total.hdd > 0 and not node.total.ssd
    room = _SMALL._replace(hdd=_SMALL_DISK) if is_hard else _SMALL._replace(ssd=_SMALL_DISK)
    prices = prices_of([(node.node_id, room)], known.tariffs, 30 * DAY, {gateway.node_id: 1} if gateway else {})
    rule = known.accept_rules.get(node.node_id)
    is_known = bool(tariff or node.node_id in known.free_nodes or (rule and rule.everybody))
    currency = tariff.currency if tariff else ""
    units = (tariff.cru, tariff.mru, tariff.hru if is_hard else tariff.sru) if tariff else ()
    is_foreign = gateway is not None and gateway.farm_id != node.farm_id
    return Offer(
        farm=farm.name,
        farmer=context.name_of(farm.threebot_id),
        town=in_a_line(town_of(farm), _MAX_TOWN_LENGTH),
        disk="hard disk" if is_hard else "SSD" if node.total.ssd else "",
        currency=currency,
        units=[_amount(each, tariff.digits) for each in units] if tariff else (),
        address=_address_price(known.tariffs.get(gateway.node_id), currency) if gateway else "",
        through=directory.get_farm(gateway.farm_id).name if gateway and is_foreign else "",
        small=(_sum(prices) or "free") if is_known else "",
        order=(not is_known, bool(prices), currency, sum((Decimal(each.amount) for each in prices), Decimal(0))),
    )


def _address_price(tariff: Tariff | None, currency: str) -> str:
    """Return what a gateway asks for a name, with its currency if that is another one."""
    if tariff is None or not tariff.name:
        return "free"
    return _amount(tariff.name, tariff.digits) + f" {tariff.currency}" * (tariff.currency != currency)


def _sum(prices: Sequence[Price]) -> str:
    sums = defaultdict[str, Decimal](Decimal)
    for each in prices:
        sums[each.currency] += Decimal(each.amount)
    return " and ".join(f"{in_a_line(f'{amount:,f}', _MAX_AMOUNT_LENGTH)} {name}" for name, amount in sums.items())


def _amount(price: Decimal, digits: int) -> str:
    return in_a_line(unit_price(str(price), digits), _MAX_AMOUNT_LENGTH)
