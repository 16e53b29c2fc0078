"""The room that farmers have confirmed on each node, its price, and what a revision adds (``docs/changing.md``)."""

from collections.abc import Collection, Iterable, Mapping
from decimal import Decimal

from ..errors import Conflict
from ._case import Case, Proposal, workloads_of
from ._prices import Tariff, monthly_parts, node_rates, prices_of, rooms_in
from ._room import NOTHING, Room, by_node, rooms_of
from ._terms import Growth, Price, Share

_NONE = (Decimal(0),) * 4


def first_rates(case: Case) -> dict[str, tuple[int, str]]:
    """Return the `Terms.rates` of a reservation before its first revision, with estimates where it lacks them."""
    rates = [(each.farm_id, node_rates(case, each)) for each in case.terms.prices]
    return {node_id: (farm_id, f"{rate:f}") for farm_id, own in rates for node_id, rate in own.items()}


def first_shares(case: Case) -> dict[str, Share]:
    """Return the room that a reservation was ordered with. Without its tariff, all resources cost the same."""
    rates, shares = first_rates(case), dict[str, Share]()
    for node_id, room in by_node(rooms_in(case)).items():
        farm_id, rate = rates.get(node_id, (0, "0"))
        parts = [Decimal(rate) / sum(map(bool, room)) * bool(each) for each in room]
        if units := case.terms.tariffs.get(farm_id):
            parts = monthly_parts(room, [*map(Decimal, units)])
        shares[node_id] = _share(room, farm_id, parts)
    return shares


def present_shares(case: Case) -> dict[str, Share]:
    """Return the confirmed room without what the present revision does not use, at the same price for each unit."""
    used, shares = by_node(rooms_in(case)), dict[str, Share]()
    for node_id, share in case.terms.changes.confirmed.items() if case.terms.changes else ():
        room = used.get(node_id, NOTHING)
        sizes = zip(_parts_of(share), room.amounts, share.room, strict=True)
        parts = [part if own >= whole else part * own / whole for part, own, whole in sizes]
        shares[node_id] = _share(room, share.farm_id, parts)
    return shares


def joined(shares: Mapping[str, Share], added: Mapping[str, Share]) -> dict[str, Share]:
    """Return the sum of two shares for each node."""
    sums = dict(shares)
    for node_id, more in added.items():
        share = shares.get(node_id, Share(NOTHING.amounts))
        parts = [one + other for one, other in zip(_parts_of(share), _parts_of(more), strict=True)]
        sums[node_id] = _share(Room.of(share.room).plus(Room.of(more.room)), more.farm_id or share.farm_id, parts)
    return sums


def rates_in(shares: Mapping[str, Share], farm_id: int) -> dict[str, Decimal]:
    """Return the price for 30 days of each node of a farm on which a share costs something."""
    rates = {node_id: sum(_parts_of(each), Decimal(0)) for node_id, each in shares.items() if each.farm_id == farm_id}
    return {node_id: rate for node_id, rate in rates.items() if rate}


def farm_prices(case: Case) -> list[Price]:
    """Return a price of each farm at which a reservation costs something, for its farmer, currency and account."""
    growths = case.terms.changes.growths if case.terms.changes else ()
    prices = [*case.terms.prices, *[each for growth in growths if growth.since for each in growth.prices]]
    return list({each.farm_id: each for each in reversed(prices)}.values())[::-1]


def rooms_wanted(proposal: Proposal) -> dict[str, Room]:
    """Return the room that a revision needs on each node."""
    return by_node(rooms_of(workloads_of(proposal.data, proposal.options)))


def is_larger(case: Case, proposal: Proposal) -> bool:
    """Return whether a revision needs more of anything on a node than the one that counts."""
    used = by_node(rooms_in(case))
    return any(any(room.above(used.get(node_id, NOTHING))) for node_id, room in rooms_wanted(proposal).items())


def added_rooms(case: Case, proposal: Proposal) -> dict[str, Room]:
    """Return the room that a revision needs beyond what farmers have confirmed, by node."""
    shares = case.terms.changes.confirmed if case.terms.changes else first_shares(case)
    confirmed = {node_id: Room.of(share.room) for node_id, share in shares.items()}
    added = {node_id: room.above(confirmed.get(node_id, NOTHING)) for node_id, room in rooms_wanted(proposal).items()}
    return {node_id: room for node_id, room in added.items() if any(room)}


def growth_of(
    case: Case, proposal: Proposal, tariffs: Mapping[str, Tariff], free_nodes: Collection[str], now: int
) -> Growth | None:
    """Return the added room of a revision, at today's prices until the end; None if it adds none.

    Raises:
        Conflict: a farm has another currency now, or the end has come.
    """
    if not (added := added_rooms(case, proposal)):
        return None
    ends = {farmer: case.end_of(farmer) for farmer in sorted(set(map(case.owner_of, added)))}
    begins = max(now, proposal.epoch)
    if min(ends.values()) <= begins:  # it runs on after an outage, or the clock is ahead: the room would cost nothing
        raise Conflict(
            f"reservation {case.reservation.id} cannot grow: by the clock, its end has come; extend it first"
        )
    prices, free = list[Price](), list[int]()
    for farmer, end in ends.items():
        own = {node_id: room for node_id, room in added.items() if case.owner_of(node_id) == farmer}
        asked = prices_of(own.items(), tariffs, end - begins)
        is_known = farmer in case.terms.free or all(each in tariffs or each in free_nodes for each in own)
        prices, free = prices + list(asked), free + [farmer] * (is_known and not asked)
    currencies = {each.farm_id: each.currency for each in farm_prices(case)}
    for each in prices:
        if currencies.get(each.farm_id, each.currency) != each.currency:
            message = f"farm {each.farm_id} asks for {each.currency} now, not for {currencies[each.farm_id]}"
            raise Conflict(f"reservation {case.reservation.id} cannot grow: {message}; order it again")
    shares = {node_id: Share(room.amounts) for node_id, room in added.items()}
    for node_id in added.keys() & tariffs.keys():
        tariff = tariffs[node_id]
        shares[node_id] = _share(added[node_id], tariff.farm_id, monthly_parts(added[node_id], tariff.units))
    return Growth(proposal.number, begins, ends, shares, tuple(prices), tuple(free), begins - now)


def _share(room: Room, farm_id: int, parts: Iterable[Decimal]) -> Share:
    parts = list(parts)
    return Share(room.amounts, farm_id, tuple([f"{each:f}" for each in parts])) if any(parts) else Share(room.amounts)


def _parts_of(share: Share) -> tuple[Decimal, ...]:
    return tuple(map(Decimal, share.monthly)) or _NONE
