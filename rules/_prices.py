"""What a reservation costs (``docs/money.md``, "Prices").

Farms have prices for 30 days and one core, or one GiB of memory or disk. Amounts are rounded up to the smallest unit of
their currency.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from decimal import ROUND_CEILING, Context, Decimal, InvalidOperation
from typing import Any, NamedTuple

from ..errors import Problem
from ..schema import brief
from ._case import Case, Price, with_fields, workloads_of
from ._enums import NextAction, Purpose
from ._quorum import quorum
from ._room import Room, rooms_of

MONTH = 30 * 86400  # the seconds that the prices of a farm are for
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


def prices_of(rooms: Iterable[tuple[str, Room]], tariffs: Mapping[str, Tariff], seconds: int) -> tuple[Price, ...]:
    """Return what room on nodes costs at each farm, for some seconds. ``tariffs`` has the nodes that are not free."""
    monthly = defaultdict[Tariff, Decimal](Decimal)
    for node_id, month in _monthly(rooms, tariffs).items():
        monthly[tariffs[node_id]] += month
    return tuple(
        Price(one.farm_id, one.farmer_tid, _for(month, seconds, one.digits), one.currency, one.account, f"{month:f}")
        for one, month in sorted(monthly.items())
    )


def rates_of(rooms: Iterable[tuple[str, Room]], tariffs: Mapping[str, Tariff]) -> dict[str, tuple[int, str]]:
    """Return the farm and the price for 30 days of each node on which room costs something, for `Terms.rates`."""
    return {node_id: (tariffs[node_id].farm_id, f"{month:f}") for node_id, month in _monthly(rooms, tariffs).items()}


def _monthly(rooms: Iterable[tuple[str, Room]], tariffs: Mapping[str, Tariff]) -> dict[str, Decimal]:
    """Return the price for 30 days of each node on which room costs something."""
    monthly = defaultdict[str, Decimal](Decimal)
    for node_id, room in rooms if tariffs else ():
        if tariff := tariffs.get(node_id):
            cores, memory = Decimal(room.millicores) / 1000, Decimal(room.memory) / 1024
            monthly[node_id] += tariff.cru * cores + tariff.mru * memory + tariff.hru * room.hdd + tariff.sru * room.ssd
    return {node_id: month for node_id, month in monthly.items() if month}


def node_rates(case: Case, price: Price) -> dict[str, Decimal]:
    """Return how the price for 30 days at a farm is divided among its nodes.

    A reservation of version 0.3.0 or earlier can lack this. Then cores, memory and disks count the same, and each node
    has its share of them.
    """
    if rates := {node_id: Decimal(rate) for node_id, (farm, rate) in case.terms.rates.items() if farm == price.farm_id}:
        return rates
    nodes, amounts = case.nodes_of(price.farmer_tid), defaultdict[str, Room](Room)
    for node_id, room in rooms_in(case):
        if node_id in nodes:
            amounts[node_id] = amounts[node_id].plus(Room(room.millicores, room.memory, room.hdd + room.ssd))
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


def rooms_in(case: Case) -> Iterator[tuple[str, Room]]:
    """Yield the room that each workload of a reservation was ordered with, and its node."""
    return rooms_of(workloads_of(case.reservation.data_reservation, case.options))


def added_price(case: Case, price: Price, seconds: int, without: Collection[str]) -> Price | None:
    """Return what more time costs at a farm, without some nodes; None if no other node costs anything."""
    month = Decimal(price.monthly)
    if without and not (rates := node_rates(case, price)).keys().isdisjoint(without):
        month = sum((rate for node_id, rate in rates.items() if node_id not in without), Decimal(0))
    amount = _for(month, max(seconds, 0), digits_of(price))
    return with_fields(price, amount=amount, monthly=f"{month:f}") if month else None


def added_prices(case: Case, until: int = 0) -> tuple[Price, ...]:
    """Return what a later end costs: the same for each day as before, for the nodes that are not lost.

    By default, it is the end that the customer asked for last, at the farmers who have not answered. Its price stays
    as it was then.
    """
    farmers, without = tuple(case.running_farmers()), tuple(case.lost_nodes())
    if not until and case.terms.requests:
        request = case.terms.requests[-1]
        farmers, until, without = quorum(case, Purpose.extend_paid).missing, request.until, request.without
    later = [each for each in case.terms.prices if each.farmer_tid in farmers and until > case.end_of(each.farmer_tid)]
    added = [added_price(case, each, until - case.end_of(each.farmer_tid), without) for each in later]
    return tuple(filter(None, added))


def unpaid(case: Case) -> tuple[tuple[int, ...], tuple[Price, ...]]:
    """Return the farmers who have not confirmed the payment of the order or of a later end, and their prices."""
    if case.state in (NextAction.create, NextAction.sign, NextAction.pay):
        farmers = quorum(case, Purpose.farmer).missing
        return farmers, tuple([each for each in case.terms.prices if each.farmer_tid in farmers])
    return quorum(case, Purpose.extend_paid).missing, added_prices(case)


def is_free(case: Case, farmer: int) -> bool:
    """Return whether a reservation costs nothing at a farmer's nodes.

    At a farm without prices, it is free only if the farmer's rule accepted it: else they agree on a price elsewhere.
    """
    return farmer in case.terms.free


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
