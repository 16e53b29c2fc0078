"""The capacity and public names that farmers have confirmed, and what a revision adds.

See ``docs/deploy.md``.
"""

from collections.abc import Collection, Iterable, Mapping
from decimal import Decimal
from operator import add, sub

from ...errors import Conflict
from ..reservation._resources import NOTHING, Resources, node_resources, sum_by_node
from ..reservation._state import PendingRevision, ReservationState, workloads_of
from ..reservation._terms import CapacityIncrease, NodeCharge, Price, Sites
from ._prices import Tariff, iter_current_resources, names_by_node, price_resources, prices_of, split_price_by_node

_Amounts = tuple[int, ...]  # as `NodeCharge.amounts`
_NAMES = 4  # the index of the names
_NOTHING = (0,) * 5  # all amounts zero


def compute_initial_rates(case: ReservationState) -> dict[str, tuple[int, str]]:
    """Return the `Terms.rates` of a reservation before its first revision, with estimates where it lacks them."""
    return {
        node_id: (price.farm_id, f"{rate:f}")
        for price in case.terms.prices
        for node_id, rate in split_price_by_node(case, price).items()
    }


def compute_initial_shares(case: ReservationState) -> dict[str, NodeCharge]:
    """Return the shares at registration. If the tariff was not stored, the rate is split equally among resources."""
    rates = compute_initial_rates(case)
    shares: dict[str, NodeCharge] = {}
    for node_id, amounts in _sum_current_amounts(case).items():
        farm_id, rate = rates.get(node_id, (0, "0"))
        units = case.terms.tariffs.get(farm_id)
        if units:
            parts = price_resources(_extract_resources(amounts), [*map(Decimal, units)])
            parts.append(Decimal(rate) - sum(parts) if amounts[_NAMES] else Decimal(0))
        else:
            parts = _split_equally(Decimal(rate), amounts)
        shares[node_id] = _build_share(amounts, farm_id, parts)
    return shares


def _split_equally(rate: Decimal, amounts: _Amounts) -> list[Decimal]:
    """Split a rate equally among the amounts that are not zero."""
    used = [amount for amount in amounts if amount]
    part = rate / len(used)
    zero = part * 0  # with the decimal places of ``part``, as they are stored
    return [part if amount else zero for amount in amounts]


def compute_current_shares(case: ReservationState) -> dict[str, NodeCharge]:
    """Return the confirmed shares, reduced to what the current revision uses, at the same unit prices."""
    if case.terms.changes is None:
        return {}
    used = _sum_current_amounts(case)
    shares: dict[str, NodeCharge] = {}
    for node_id, share in case.terms.changes.confirmed.items():
        amounts = used.get(node_id, _NOTHING)
        sizes = zip(_parse_prices(share), amounts, share.amounts, strict=True)
        parts = [part if amount >= confirmed else part * amount / confirmed for part, amount, confirmed in sizes]
        shares[node_id] = _build_share(amounts, share.farm_id, parts)
    return shares


def add_shares(shares: Mapping[str, NodeCharge], added: Mapping[str, NodeCharge]) -> dict[str, NodeCharge]:
    """Return the sum of two shares for each node."""
    sums = dict(shares)
    for node_id, more in added.items():
        share = shares.get(node_id, NodeCharge(NOTHING.amounts))
        amounts = map(add, share.amounts, more.amounts, strict=False)
        parts = map(add, _parse_prices(share), _parse_prices(more), strict=False)
        sums[node_id] = _build_share(tuple(amounts), more.farm_id or share.farm_id, parts)
    return sums


def sum_share_rates(shares: Mapping[str, NodeCharge], farm_id: int) -> dict[str, Decimal]:
    """Return the price for 30 days of each node of a farm on which a share costs something."""
    rates = {}
    for node_id, share in shares.items():
        if share.farm_id == farm_id and (rate := sum(map(Decimal, share.monthly))):
            rates[node_id] = rate
    return rates


def list_farm_prices(case: ReservationState) -> list[Price]:
    """Return one price for each farm that charges for a reservation, to look up farmer, currency and account."""
    prices = list(case.terms.prices)
    for growth in case.growths:
        if growth.since:
            prices += growth.prices
    earliest = {price.farm_id: price for price in reversed(prices)}
    return list(reversed(earliest.values()))


def is_larger(case: ReservationState, proposal: PendingRevision) -> bool:
    """Return whether a revision needs more of anything on a node than the current one."""
    return bool(_compute_excess(_sum_proposed_amounts(proposal), _sum_current_amounts(case)))


def has_excess(shares: Mapping[str, NodeCharge], others: Mapping[str, NodeCharge]) -> bool:
    """Return whether shares have more of anything on a node than others."""
    return bool(_compute_excess(_extract_amounts(shares), _extract_amounts(others)))


def compute_added_amounts(case: ReservationState, proposal: PendingRevision) -> dict[str, _Amounts]:
    """Return what a revision needs beyond what farmers have confirmed, by node, as `NodeCharge.amounts`."""
    confirmed = case.terms.changes.confirmed if case.terms.changes else compute_initial_shares(case)
    return _compute_excess(_sum_proposed_amounts(proposal), _extract_amounts(confirmed))


def price_growth(
    case: ReservationState,
    proposal: PendingRevision,
    tariffs: Mapping[str, Tariff],
    free_nodes: Collection[str],
    now: int,
) -> CapacityIncrease | None:
    """Return the capacity that a revision adds, at today's prices until the end; None if it adds none.

    Raises:
        Conflict: a farm has another currency now, or the end has come.
    """
    added = compute_added_amounts(case, proposal)
    if not added:
        return None
    # A suspended app can only add backups. They are its way out, so they wait for no farmer, and no payment.
    farmers = [farmer for farmer in set(map(case.owner_of, added)) if not case.terms.find_suspension(farmer)]
    ends = {farmer: case.end_of(farmer) for farmer in sorted(farmers)}
    begins = max(now, proposal.epoch)
    # After an outage, or with a clock that is ahead, the capacity would be free.
    if any(end <= begins for end in ends.values()):
        raise Conflict(
            f"reservation {case.reservation.id} cannot grow: by the clock, its end has come; extend it first"
        )
    prices: list[Price] = []
    free: list[int] = []
    for farmer, end in ends.items():
        own = {node_id: amounts for node_id, amounts in added.items() if case.owner_of(node_id) == farmer}
        reserved = [(node_id, _extract_resources(amounts)) for node_id, amounts in own.items()]
        names = {node_id: amounts[_NAMES] for node_id, amounts in own.items()}
        asked = prices_of(reserved, tariffs, end - begins, names)
        if asked:
            prices += asked
        elif farmer in case.terms.free or all(node_id in tariffs or node_id in free_nodes for node_id in own):
            free.append(farmer)
    _check_currencies(case, prices)
    shares = {node_id: _price_share(amounts, tariffs.get(node_id)) for node_id, amounts in added.items()}
    return CapacityIncrease(proposal.number, begins, ends, shares, tuple(prices), tuple(free), lag=begins - now)


def _check_currencies(case: ReservationState, prices: Iterable[Price]) -> None:
    """Refuse new prices from a farm that has charged for the reservation in another currency."""
    currencies = {price.farm_id: price.currency for price in list_farm_prices(case)}
    for price in prices:
        agreed = currencies.get(price.farm_id, price.currency)
        if price.currency != agreed:
            message = f"farm {price.farm_id} asks for {price.currency} now, not for {agreed}"
            raise Conflict(f"reservation {case.reservation.id} cannot grow: {message}; order it again")


def _price_share(amounts: _Amounts, tariff: Tariff | None) -> NodeCharge:
    """Return the share for some amounts on a node, at its tariff if it has one."""
    if tariff is None:
        return _build_share(amounts, farm_id=0, parts=())
    parts = price_resources(_extract_resources(amounts), tariff.units)
    parts.append(tariff.name * amounts[_NAMES])
    return _build_share(amounts, tariff.farm_id, parts)


def _sum_current_amounts(case: ReservationState) -> dict[str, _Amounts]:
    """Return the amounts that the current revision uses, by node."""
    return _sum_amounts(iter_current_resources(case), case.terms.sites)


def _sum_proposed_amounts(proposal: PendingRevision) -> dict[str, _Amounts]:
    """Return the amounts that a proposed revision would use, by node."""
    return _sum_amounts(node_resources(workloads_of(proposal.data, proposal.options)), proposal.sites)


def _sum_amounts(reserved: Iterable[tuple[str, Resources]], sites: Sites) -> dict[str, _Amounts]:
    """Add up the resources and count the public names of each node."""
    sums = sum_by_node(reserved)
    names = names_by_node(sites)
    return {node_id: (*sums.get(node_id, NOTHING).amounts, names[node_id]) for node_id in {**sums, **names}}


def _extract_amounts(shares: Mapping[str, NodeCharge]) -> dict[str, _Amounts]:
    return {node_id: share.amounts for node_id, share in shares.items()}


def _compute_excess(amounts: Mapping[str, _Amounts], others: Mapping[str, _Amounts]) -> dict[str, _Amounts]:
    """Return by how much amounts exceed others, for the nodes on which one does."""
    excess = {}
    for node_id, own in amounts.items():
        differences = map(sub, own, others.get(node_id, _NOTHING), strict=False)
        above = tuple([max(difference, 0) for difference in differences])
        if any(above):
            excess[node_id] = above
    return excess


def _extract_resources(amounts: _Amounts) -> Resources:
    return Resources.of(amounts[:_NAMES])


def _build_share(amounts: _Amounts, farm_id: int, parts: Iterable[Decimal]) -> NodeCharge:
    """Return a share as it is stored. ``parts`` has the price for 30 days of each amount."""
    resources = _extract_resources(amounts).amounts
    names = amounts[_NAMES]
    prices = list(parts)
    if not any(prices):
        return NodeCharge(resources, names=names)
    if not names:
        prices = prices[:_NAMES]
    return NodeCharge(resources, farm_id, tuple([f"{price:f}" for price in prices]), names)


def _parse_prices(share: NodeCharge) -> tuple[Decimal, ...]:
    """Return the price for 30 days of each amount of a share; 0 where none is stored."""
    padding = [Decimal(0)] * (len(_NOTHING) - len(share.monthly))
    return (*map(Decimal, share.monthly), *padding)
