"""What a reservation costs (``docs/money.md``, "Prices").

Farms have prices for 30 days and one core, or one GiB of memory or disk. Amounts are rounded up to the smallest unit of
their currency.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from decimal import ROUND_CEILING, Context, Decimal, InvalidOperation
from types import MappingProxyType
from typing import Any, NamedTuple

from ..errors import Problem
from ..schema import brief
from ._case import Case, with_fields, workloads_of
from ._resources import Resources, node_resources
from ._terms import Price, Sites

MONTH = 30 * 86400  # the seconds that the prices of a farm are for
_NO_NAMES: Mapping[str, int] = MappingProxyType({})
_LONG = Context(prec=400)  # enough digits for the largest price that a farm can have


class Tariff(NamedTuple):
    """What a farm asks for 30 days of each resource."""

    farm_id: int
    farmer_tid: int
    currency: str
    account: str  # where to pay, in the farmer's words
    cru: Decimal  # a core
    mru: Decimal  # a GiB of memory
    hru: Decimal  # a GiB of hard disk
    sru: Decimal  # a GiB of solid-state disk
    digits: int = 2  # after the decimal point, in amounts of its currency
    name: Decimal = Decimal(0)  # a name at a gateway; the only price that differs between the nodes of a farm

    @property
    def units(self) -> tuple[Decimal, ...]:
        """The prices of a core, and of a GiB of memory, hard disk and SSD."""
        return self.cru, self.mru, self.hru, self.sru


def names_by_node(sites: Sites) -> Counter[str]:
    """Return how many names each gateway publishes."""
    return Counter(each.node_id for each in sites)


def prices_of(
    rooms: Iterable[tuple[str, Resources]],
    tariffs: Mapping[str, Tariff],
    seconds: int,
    names: Mapping[str, int] = _NO_NAMES,
) -> tuple[Price, ...]:
    """Return what room and names on nodes cost at each farm, for some seconds. ``tariffs`` lacks the free nodes."""
    monthly = defaultdict[Tariff, Decimal](Decimal)
    for node_id, month in _monthly(rooms, tariffs, names).items():
        monthly[tariffs[node_id]._replace(name=Decimal(0))] += month
    return tuple(
        Price(one.farm_id, one.farmer_tid, _for(month, seconds, one.digits), one.currency, one.account, f"{month:f}")
        for one, month in sorted(monthly.items())
    )


def rates_of(
    rooms: Iterable[tuple[str, Resources]], tariffs: Mapping[str, Tariff], names: Mapping[str, int] = _NO_NAMES
) -> dict[str, tuple[int, str]]:
    """Return the farm and the price for 30 days of each node on which something has a price, for `Terms.rates`."""
    monthly = _monthly(rooms, tariffs, names)
    return {node_id: (tariffs[node_id].farm_id, f"{month:f}") for node_id, month in monthly.items()}


def _monthly(
    rooms: Iterable[tuple[str, Resources]], tariffs: Mapping[str, Tariff], names: Mapping[str, int]
) -> dict[str, Decimal]:
    """Return the price for 30 days of each node on which room or names cost something."""
    monthly = defaultdict[str, Decimal](Decimal)
    for node_id in names.keys() & tariffs.keys():
        monthly[node_id] += tariffs[node_id].name * names[node_id]
    for node_id, room in rooms if tariffs else ():
        if tariff := tariffs.get(node_id):
            monthly[node_id] += sum(monthly_parts(room, tariff.units))
    return {node_id: month for node_id, month in monthly.items() if month}


def monthly_parts(room: Resources, units: Sequence[Decimal]) -> list[Decimal]:
    """Return the price for 30 days of the cores, memory, hard disk and SSD of a room, given `Tariff.units`."""
    amounts = Decimal(room.millicores) / 1000, Decimal(room.memory) / 1024, Decimal(room.hdd), Decimal(room.ssd)
    return [unit * amount for unit, amount in zip(units, amounts, strict=True)]


def node_rates(case: Case, price: Price) -> dict[str, Decimal]:
    """Return how the price for 30 days at a farm is divided among its nodes.

    A reservation of version 0.3.0 or earlier can lack this. Then cores, memory and disks count the same, and each node
    has its share of them.
    """
    if rates := {node_id: Decimal(rate) for node_id, (farm, rate) in case.terms.rates.items() if farm == price.farm_id}:
        return rates
    nodes, amounts = case.nodes_of(price.farmer_tid), defaultdict[str, Resources](Resources)
    for node_id, room in rooms_in(case):
        if node_id in nodes:
            amounts[node_id] = amounts[node_id].plus(Resources(room.millicores, room.memory, room.hdd + room.ssd))
    totals = [sum(column) for column in zip(*amounts.values(), strict=True)]
    shares = {
        node_id: sum(Decimal(own) / Decimal(total) for own, total in zip(room, totals, strict=True) if total)
        for node_id, room in amounts.items()
    }
    return {node_id: Decimal(price.monthly) * share / sum(shares.values()) for node_id, share in shares.items()}


def recovered_rates(case: Case, tariffs: Mapping[str, Tariff]) -> dict[str, tuple[int, str]]:
    """Return the `Terms.rates` of a reservation that lacks them, at the farms whose prices have not changed."""
    rooms = list(rooms_in(case))
    asked = {(each.farm_id, Decimal(each.monthly)) for each in prices_of(rooms, tariffs, 0)}
    farms = {each.farm_id for each in case.terms.prices if (each.farm_id, Decimal(each.monthly)) in asked}
    return {node_id: rate for node_id, rate in rates_of(rooms, tariffs).items() if rate[0] in farms}


def rooms_in(case: Case) -> Iterator[tuple[str, Resources]]:
    """Yield the room of each workload of the revision that counts, and its node."""
    found = workloads_of(case.reservation.data_reservation, case.options)
    return node_resources(each for each in found if each.workload.workload_id not in case.removed)


def priced_at(price: Price, month: Decimal, seconds: int) -> Price:
    """Return a price at the same farm, for another amount for 30 days and another time."""
    return with_fields(price, amount=_for(month, max(seconds, 0), digits_of(price)), monthly=f"{month:f}")


def digits_of(price: Price) -> int:
    """Return how many digits after the decimal point the amounts in the currency of a price have."""
    return len(price.amount.partition(".")[2])


def check_prices(signed: object, asked: Sequence[Price]) -> Iterator[Problem]:
    """Check the prices in the signed text of an order, which may lack them: none is below what a farm asks for now.

    ``signed`` is the value of its field ``prices``, a list of objects with ``farm``, ``amount`` and ``currency``.
    """
    if signed is None:
        return
    objects = [each for each in signed if isinstance(each, Mapping)] if isinstance(signed, list) else []
    offers = {str(each.get("farm")): each for each in objects}
    for each in asked:
        offer: Mapping[str, Any] = offers.get(str(each.farm_id), {})
        if offer.get("currency") != each.currency or _read(offer.get("amount")) < Decimal(each.amount):
            found = brief(f"{offer.get('amount')} {offer.get('currency')}", 40) if offer else "nothing"
            message = f"farm {each.farm_id} asks for {each.amount} {each.currency} now, and the order offers {found}"
            yield Problem(message, "json.prices")


def _read(amount: object) -> Decimal:
    """Return an amount of a signed text; 0 for anything that is not one."""
    try:
        read = Decimal(str(amount))
    except InvalidOperation:
        return Decimal(0)
    return read if read.is_finite() else Decimal(0)


def _for(month: Decimal, seconds: int, digits: int) -> str:
    """Return the price for some seconds, given that for 30 days."""
    return f"{(month * seconds / MONTH).quantize(Decimal(1).scaleb(-digits), ROUND_CEILING, _LONG):f}"
