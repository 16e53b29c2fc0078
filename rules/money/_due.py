"""What a reservation asks its farmers for now, and what that costs (``docs/money.md``)."""

from collections.abc import Collection, Iterator, Mapping
from decimal import Decimal

from ..reservation._case import Case, with_fields
from ..reservation._enums import NextAction, Purpose
from ..reservation._quorum import quorum
from ..reservation._terms import Price, Share
from ._prices import node_rates, priced_at
from ._shares import farm_prices, present_shares, rates_in


def extension_bills(
    case: Case, farmer: int, seconds: int, without: Collection[str], shares: Mapping[str, Share]
) -> Iterator[tuple[Price, dict[str, Decimal]]]:
    """Yield the price of an extension at each farm of a farmer, with each node's rate for 30 days.

    ``without`` and ``shares`` are as in a `Request`.
    """
    for price in farm_prices(case) if shares else case.terms.prices:
        if price.farmer_tid == farmer:
            every = rates_in(shares, price.farm_id) if shares else node_rates(case, price)
            if rates := {node_id: rate for node_id, rate in every.items() if node_id not in without}:
                month = Decimal(price.monthly) if rates == every and not shares else sum(rates.values(), Decimal(0))
                yield priced_at(price, month, seconds), rates


def added_prices(case: Case, until: int = 0) -> tuple[Price, ...]:
    """Return the price of an extension to ``until``: the current size at the agreed rates, without lost nodes.

    Without ``until``, return the price of the latest request, as it was then, at the farmers who have not answered it.
    """
    farmers = tuple(case.running_farmers())
    without = tuple(case.lost_nodes())
    shares: Mapping[str, Share] = present_shares(case) if until else {}
    if not until and case.terms.requests:
        farmers = quorum(case, Purpose.extend_paid).missing
        request = case.terms.requests[-1]
        until = request.until
        without = request.without
        shares = request.shares
    later = [(farmer, until - case.end_of(farmer)) for farmer in farmers if until > case.end_of(farmer)]
    prices = [price for farmer, added in later for price, _ in extension_bills(case, farmer, added, without, shares)]
    return tuple(sorted(prices, key=lambda each: each.farm_id))


def monthly_prices(case: Case) -> tuple[Price, ...]:
    """Return the original prices, with ``monthly`` updated to the capacity that is confirmed now."""
    if case.terms.changes is None:
        return case.terms.prices
    ordered = {each.farm_id for each in case.terms.prices}
    confirmed = case.terms.changes.confirmed
    prices = []
    for each in farm_prices(case):
        present = priced_at(each, sum(rates_in(confirmed, each.farm_id).values(), Decimal(0)), 0)
        prices.append(with_fields(present, amount=each.amount) if each.farm_id in ordered else present)
    return tuple(prices)


def unpaid(case: Case) -> tuple[tuple[int, ...], tuple[Price, ...]]:
    """Return the farmers who have not confirmed the reservation, an extension or added capacity, and the prices."""
    if case.state < NextAction.deploy:
        farmers = quorum(case, Purpose.farmer).missing
        prices = case.terms.prices
    elif growth := case.growth:
        farmers = quorum(case, Purpose.change_paid).missing
        prices = growth.prices
    else:
        return quorum(case, Purpose.extend_paid).missing, added_prices(case)
    return farmers, tuple([each for each in prices if each.farmer_tid in farmers])


def asked_number(case: Case) -> int:
    """Return the number of the extension that farmers are asked for; 0 for the reservation, or added capacity."""
    return 0 if case.growth else len(case.terms.requests)


def awaited_farmers(case: Case) -> list[tuple[int, int]]:
    """Return the farmers whose turn it is, each with the `asked_number`. It is empty until the signers are done."""
    if case.state is NextAction.deploy and (case.growth or case.terms.requests):
        is_signed = quorum(case, Purpose.change if case.growth else Purpose.extend).reached
    else:
        is_signed = case.state is NextAction.pay
    return [(farmer, asked_number(case)) for farmer in unpaid(case)[0]] if is_signed else []


def is_free(case: Case, farmer: int) -> bool:
    """Return whether a reservation is free at a farmer's nodes. While an extension or revision waits, whether that is.

    At a farm without prices, it is free only if the farmer's rule accepted it. Otherwise the price is agreed elsewhere.
    """
    if (growth := case.growth) and farmer in growth.ends:
        return farmer in growth.free
    if farmer in quorum(case, Purpose.extend_paid).missing and any(
        each.farmer_tid == farmer for each in case.terms.prices
    ):
        return all(each.farmer_tid != farmer for each in added_prices(case))  # true if all priced nodes are lost
    return farmer in case.terms.free and all(each.farmer_tid != farmer for each in farm_prices(case))
