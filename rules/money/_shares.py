"""The capacity and public names that farmers have confirmed, and what a revision adds (``docs/changing.md``)."""

from collections.abc import Collection, Iterable, Mapping
from decimal import Decimal
from operator import add, sub

from ...errors import Conflict
from ..reservation._case import Case, Proposal, workloads_of
from ..reservation._resources import NOTHING, Resources, by_node, node_resources
from ..reservation._terms import Growth, Price, Share, Sites
from ._prices import Tariff, current_resources, monthly_parts, names_by_node, node_rates, prices_of

_Amounts = tuple[int, ...]  # as `Share.amounts`
_NAMES = 4  # the index of the names
_NOTHING = (0,) * 5  # all amounts zero


def first_rates(case: Case) -> dict[str, tuple[int, str]]:
    """Return the `Terms.rates` of a reservation before its first revision, with estimates where it lacks them."""
    rates = [(each.farm_id, node_rates(case, each)) for each in case.terms.prices]
    return {node_id: (farm_id, f"{rate:f}") for farm_id, own in rates for node_id, rate in own.items()}


def first_shares(case: Case) -> dict[str, Share]:
    """Return the shares at registration. If the tariff was not stored, the rate is split equally among resources."""
    rates = first_rates(case)
    shares = dict[str, Share]()
    for node_id, amounts in _used(case).items():
        farm_id, rate = rates.get(node_id, (0, "0"))
        parts = [Decimal(rate) / sum(map(bool, amounts)) * bool(each) for each in amounts]
        if units := case.terms.tariffs.get(farm_id):
            parts = monthly_parts(_resources_in(amounts), [*map(Decimal, units)])
            parts.append(Decimal(rate) - sum(parts) if amounts[_NAMES] else Decimal(0))
        shares[node_id] = _share(amounts, farm_id, parts)
    return shares


def present_shares(case: Case) -> dict[str, Share]:
    """Return the confirmed shares, reduced to what the current revision uses, at the same unit prices."""
    used = _used(case)
    shares = dict[str, Share]()
    for node_id, share in case.terms.changes.confirmed.items() if case.terms.changes else ():
        amounts = used.get(node_id, _NOTHING)
        sizes = zip(_parts_of(share), amounts, share.amounts, strict=True)
        parts = [part if own >= whole else part * own / whole for part, own, whole in sizes]
        shares[node_id] = _share(amounts, share.farm_id, parts)
    return shares


def joined(shares: Mapping[str, Share], added: Mapping[str, Share]) -> dict[str, Share]:
    """Return the sum of two shares for each node."""
    sums = dict(shares)
    for node_id, more in added.items():
        share = shares.get(node_id, Share(NOTHING.amounts))
        amounts = map(add, share.amounts, more.amounts)
        parts = map(add, _parts_of(share), _parts_of(more))
        sums[node_id] = _share(tuple(amounts), more.farm_id or share.farm_id, parts)
    return sums


def rates_in(shares: Mapping[str, Share], farm_id: int) -> dict[str, Decimal]:
    """Return the price for 30 days of each node of a farm on which a share costs something."""
    rates = {node_id: sum(_parts_of(each), Decimal(0)) for node_id, each in shares.items() if each.farm_id == farm_id}
    return {node_id: rate for node_id, rate in rates.items() if rate}


def farm_prices(case: Case) -> list[Price]:
    """Return one price for each farm that charges for a reservation, to look up farmer, currency and account."""
    prices = [*case.terms.prices, *[each for growth in case.growths if growth.since for each in growth.prices]]
    return list({each.farm_id: each for each in reversed(prices)}.values())[::-1]


def is_larger(case: Case, proposal: Proposal) -> bool:
    """Return whether a revision needs more of anything on a node than the current one."""
    return bool(_above(_wanted(proposal), _used(case)))


def exceeds(shares: Mapping[str, Share], others: Mapping[str, Share]) -> bool:
    """Return whether shares have more of anything on a node than others."""
    return bool(_above(_amounts_in(shares), _amounts_in(others)))


def added_amounts(case: Case, proposal: Proposal) -> dict[str, _Amounts]:
    """Return what a revision needs beyond what farmers have confirmed, by node, as `Share.amounts`."""
    confirmed = case.terms.changes.confirmed if case.terms.changes else first_shares(case)
    return _above(_wanted(proposal), _amounts_in(confirmed))


def growth_of(
    case: Case, proposal: Proposal, tariffs: Mapping[str, Tariff], free_nodes: Collection[str], now: int
) -> Growth | None:
    """Return the capacity that a revision adds, at today's prices until the end; None if it adds none.

    Raises:
        Conflict: a farm has another currency now, or the end has come.
    """
    if not (added := added_amounts(case, proposal)):
        return None
    ends = {farmer: case.end_of(farmer) for farmer in sorted(set(map(case.owner_of, added)))}
    begins = max(now, proposal.epoch)
    if min(ends.values()) <= begins:  # after an outage, or with a clock that is ahead: the capacity would be free
        raise Conflict(
            f"reservation {case.reservation.id} cannot grow: by the clock, its end has come; extend it first"
        )
    prices = list[Price]()
    free = list[int]()
    for farmer, end in ends.items():
        own = {node_id: amounts for node_id, amounts in added.items() if case.owner_of(node_id) == farmer}
        reserved = [(node_id, _resources_in(amounts)) for node_id, amounts in own.items()]
        asked = prices_of(reserved, tariffs, end - begins, {node_id: each[_NAMES] for node_id, each in own.items()})
        is_known = farmer in case.terms.free or all(each in tariffs or each in free_nodes for each in own)
        prices = prices + list(asked)
        free = free + [farmer] * (is_known and not asked)
    currencies = {each.farm_id: each.currency for each in farm_prices(case)}
    for each in prices:
        if currencies.get(each.farm_id, each.currency) != each.currency:
            message = f"farm {each.farm_id} asks for {each.currency} now, not for {currencies[each.farm_id]}"
            raise Conflict(f"reservation {case.reservation.id} cannot grow: {message}; order it again")
    shares = {node_id: _share(amounts, 0, ()) for node_id, amounts in added.items()}
    for node_id in added.keys() & tariffs.keys():
        tariff = tariffs[node_id]
        amounts = added[node_id]
        parts = (*monthly_parts(_resources_in(amounts), tariff.units), tariff.name * amounts[_NAMES])
        shares[node_id] = _share(amounts, tariff.farm_id, parts)
    return Growth(proposal.number, begins, ends, shares, tuple(prices), tuple(free), begins - now)


def _used(case: Case) -> dict[str, _Amounts]:
    return _by_node(current_resources(case), case.terms.sites)


def _wanted(proposal: Proposal) -> dict[str, _Amounts]:
    return _by_node(node_resources(workloads_of(proposal.data, proposal.options)), proposal.sites)


def _by_node(reserved: Iterable[tuple[str, Resources]], sites: Sites) -> dict[str, _Amounts]:
    sums = by_node(reserved)
    names = names_by_node(sites)
    return {node_id: (*sums.get(node_id, NOTHING).amounts, names[node_id]) for node_id in {**sums, **names}}


def _amounts_in(shares: Mapping[str, Share]) -> dict[str, _Amounts]:
    return {node_id: share.amounts for node_id, share in shares.items()}


def _above(amounts: Mapping[str, _Amounts], others: Mapping[str, _Amounts]) -> dict[str, _Amounts]:
    """Return by how much amounts exceed others, for the nodes on which one does."""
    excess = {
        node_id: tuple([max(each, 0) for each in map(sub, own, others.get(node_id, _NOTHING))])
        for node_id, own in amounts.items()
    }
    return {node_id: each for node_id, each in excess.items() if any(each)}


def _resources_in(amounts: _Amounts) -> Resources:
    return Resources.of(amounts[:_NAMES])


def _share(amounts: _Amounts, farm_id: int, parts: Iterable[Decimal]) -> Share:
    resources = _resources_in(amounts).amounts
    names = amounts[_NAMES]
    prices = list(parts)
    if not any(prices):
        return Share(resources, names=names)
    return Share(resources, farm_id, tuple([f"{each:f}" for each in prices[: _NAMES + bool(names)]]), names)


def _parts_of(share: Share) -> tuple[Decimal, ...]:
    return *map(Decimal, share.monthly), *[Decimal(0)] * (len(_NOTHING) - len(share.monthly))
