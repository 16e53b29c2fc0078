"""What a reservation costs (``docs/paying.md``, "How a price is computed").

Farms have prices for 30 days and one core, or one GiB of memory or disk. Amounts are rounded up to the smallest unit of
their currency.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from decimal import ROUND_CEILING, Context, Decimal
from types import MappingProxyType
from typing import NamedTuple

from ..reservation._resources import Resources, node_resources
from ..reservation._state import ReservationState, with_fields, workloads_of
from ..reservation._terms import Price, Sites

MONTH = 30 * 86400  # the seconds that the prices of a farm are for
_NO_NAMES: Mapping[str, int] = MappingProxyType({})
_PRECISION = Context(prec=400)  # enough digits for the largest price that a farm can have


class Tariff(NamedTuple):
    """A farm's prices for 30 days of each resource."""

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
    return Counter(site.node_id for site in sites)


def prices_of(
    rooms: Iterable[tuple[str, Resources]],
    tariffs: Mapping[str, Tariff],
    seconds: int,
    names: Mapping[str, int] = _NO_NAMES,
) -> tuple[Price, ...]:
    """Return what resources and public names cost at each farm, for some seconds. Free nodes have no tariff."""
    monthly = defaultdict[Tariff, Decimal](Decimal)
    for node_id, rate in _sum_monthly_prices(rooms, tariffs, names).items():
        farm_tariff = tariffs[node_id]._replace(name=Decimal(0))  # the same for all nodes of a farm
        monthly[farm_tariff] += rate
    return tuple(
        Price(
            farm_id=tariff.farm_id,
            farmer_tid=tariff.farmer_tid,
            amount=_prorate_price(rate, seconds, tariff.digits),
            currency=tariff.currency,
            account=tariff.account,
            monthly=f"{rate:f}",
        )
        for tariff, rate in sorted(monthly.items())
    )


def has_price(prices: Iterable[Price], farmer: int) -> bool:
    """Return whether any of the prices is paid to a farmer."""
    return any(price.farmer_tid == farmer for price in prices)


def compute_rates(
    reserved: Iterable[tuple[str, Resources]], tariffs: Mapping[str, Tariff], names: Mapping[str, int] = _NO_NAMES
) -> dict[str, tuple[int, str]]:
    """Return the farm and the price for 30 days of each node on which something has a price, for `Terms.rates`."""
    monthly = _sum_monthly_prices(reserved, tariffs, names)
    return {node_id: (tariffs[node_id].farm_id, f"{rate:f}") for node_id, rate in monthly.items()}


def _sum_monthly_prices(
    reserved: Iterable[tuple[str, Resources]], tariffs: Mapping[str, Tariff], names: Mapping[str, int]
) -> dict[str, Decimal]:
    """Return the price for 30 days of each node on which resources or names cost something."""
    if not tariffs:
        return {}
    monthly = defaultdict[str, Decimal](Decimal)
    for node_id in names.keys() & tariffs.keys():
        monthly[node_id] += tariffs[node_id].name * names[node_id]
    for node_id, resources in reserved:
        tariff = tariffs.get(node_id)
        if tariff:
            monthly[node_id] += sum(price_resources(resources, tariff.units))
    return {node_id: rate for node_id, rate in monthly.items() if rate}


def price_resources(resources: Resources, units: Sequence[Decimal]) -> list[Decimal]:
    """Return the price for 30 days of cores, memory, hard disk and SSD, given `Tariff.units`."""
    amounts = (
        Decimal(resources.millicores) / 1000,
        Decimal(resources.memory) / 1024,
        Decimal(resources.hdd),
        Decimal(resources.ssd),
    )
    return [unit * amount for unit, amount in zip(units, amounts, strict=True)]


def split_price_by_node(case: ReservationState, price: Price) -> dict[str, Decimal]:
    """Return how the price for 30 days at a farm is divided among its nodes."""
    rates = {node_id: Decimal(rate) for node_id, (farm, rate) in case.terms.rates.items() if farm == price.farm_id}
    if rates:
        return rates
    return _estimate_node_rates(case, price)


def _estimate_node_rates(case: ReservationState, price: Price) -> dict[str, Decimal]:
    """Divide a price among nodes by their shares of the cores, memory and disk, weighted equally.

    Reservations of version 0.3.0 or earlier can lack the stored rates.
    """
    nodes = case.nodes_of(price.farmer_tid)
    amounts = defaultdict[str, Resources](Resources)
    for node_id, resources in iter_current_resources(case):
        if node_id in nodes:
            amounts[node_id] = amounts[node_id].plus(
                Resources(resources.millicores, resources.memory, resources.hdd + resources.ssd)
            )
    totals = [sum(column) for column in zip(*amounts.values(), strict=True)]
    shares = {
        node_id: sum(Decimal(own) / Decimal(total) for own, total in zip(resources, totals, strict=True) if total)
        for node_id, resources in amounts.items()
    }
    return {node_id: Decimal(price.monthly) * share / sum(shares.values()) for node_id, share in shares.items()}


def recover_rates(case: ReservationState, tariffs: Mapping[str, Tariff]) -> dict[str, tuple[int, str]]:
    """Return the `Terms.rates` of a reservation that lacks them, at the farms whose prices have not changed."""
    reserved = list(iter_current_resources(case))
    asked = {(price.farm_id, Decimal(price.monthly)) for price in prices_of(reserved, tariffs, 0)}
    farms = {price.farm_id for price in case.terms.prices if (price.farm_id, Decimal(price.monthly)) in asked}
    rates = compute_rates(reserved, tariffs)
    return {node_id: (farm_id, rate) for node_id, (farm_id, rate) in rates.items() if farm_id in farms}


def iter_current_resources(case: ReservationState) -> Iterator[tuple[str, Resources]]:
    """Yield the node and the resources of each workload of the current revision."""
    refs = workloads_of(case.reservation.data_reservation, case.options)
    return node_resources(ref for ref in refs if ref.workload.workload_id not in case.removed)


def recompute_price(price: Price, monthly: Decimal, seconds: int) -> Price:
    """Return a copy of a price for another monthly rate and another duration."""
    return with_fields(
        price, amount=_prorate_price(monthly, max(seconds, 0), count_decimals(price)), monthly=f"{monthly:f}"
    )


def count_decimals(price: Price) -> int:
    """Return the number of decimal places of a price's currency."""
    return len(price.amount.partition(".")[2])


def _prorate_price(monthly: Decimal, seconds: int, digits: int) -> str:
    """Return the price for some seconds, given that for 30 days. It is rounded up to ``digits`` decimal places."""
    exact = monthly * seconds / MONTH
    smallest_unit = Decimal(1).scaleb(-digits)
    return f"{exact.quantize(smallest_unit, ROUND_CEILING, _PRECISION):f}"
