"""What a reservation asks its farmers for now, and what that costs (``docs/paying.md``)."""

from collections.abc import Collection, Iterator, Mapping
from decimal import Decimal

from ...common.words import DAY
from ..reservation._enums import NextAction, Purpose
from ..reservation._partial_ends import has_only_gateways_left, list_lapsed_gateways
from ..reservation._quorum import quorum
from ..reservation._state import ReservationState, with_fields
from ..reservation._suspensions import explain_barred_extension
from ..reservation._terms import NodeCharge, Price
from ._prices import has_price, recompute_price, split_price_by_node
from ._shares import compute_current_shares, list_farm_prices, sum_share_rates

LAST_YEAR = 365 * DAY
"""The seconds before its end from which the end of a private reservation is mentioned."""

_APPROVALS = {
    Purpose.farmer: Purpose.provision,
    Purpose.extend_paid: Purpose.extend,
    Purpose.change_paid: Purpose.change,
}
"""The signatures that each kind of payment needs before its farmers are asked."""


def price_extension(
    case: ReservationState, farmer: int, seconds: int, without: Collection[str], shares: Mapping[str, NodeCharge]
) -> Iterator[tuple[Price, dict[str, Decimal]]]:
    """Yield the price of an extension at each farm of a farmer, with each node's rate for 30 days.

    ``without`` and ``shares`` are as in a `Request`.
    """
    prices = list_farm_prices(case) if shares else case.terms.prices
    for price in prices:
        if price.farmer_tid != farmer:
            continue
        all_rates = sum_share_rates(shares, price.farm_id) if shares else split_price_by_node(case, price)
        rates = {node_id: rate for node_id, rate in all_rates.items() if node_id not in without}
        if not rates:
            continue
        is_as_ordered = not shares and rates == all_rates
        monthly = Decimal(price.monthly) if is_as_ordered else sum(rates.values(), Decimal(0))
        yield recompute_price(price, monthly, seconds), rates


def added_prices(case: ReservationState, until: int = 0) -> tuple[Price, ...]:
    """Return the price of an extension to ``until``: the current size at the agreed rates, without lost nodes.

    Without ``until``, return the price of the latest request, as it was then, at the farmers who have not answered it.
    """
    if not until and not case.terms.requests:
        return ()
    if has_only_gateways_left(case):
        return ()
    farmers = (*case.running_farmers(), *list_lapsed_gateways(case))
    without = tuple(case.lost_nodes())
    shares: Mapping[str, NodeCharge] = compute_current_shares(case) if until else {}
    if not until:
        farmers = quorum(case, Purpose.extend_paid).missing
        request = case.terms.requests[-1]
        until = request.until
        without = request.without
        shares = request.shares
    prices: list[Price] = []
    for farmer in farmers:
        seconds = until - case.end_of(farmer)
        if seconds > 0 and not explain_barred_extension(case, farmer, until):
            prices += [price for price, _ in price_extension(case, farmer, seconds, without, shares)]
    return tuple(sorted(prices, key=lambda price: price.farm_id))


def compute_monthly_prices(case: ReservationState) -> tuple[Price, ...]:
    """Return the original prices, with ``monthly`` updated to the capacity that is confirmed now."""
    if case.terms.changes is None:
        return case.terms.prices
    ordered = {price.farm_id for price in case.terms.prices}
    confirmed = case.terms.changes.confirmed
    prices = []
    for price in list_farm_prices(case):
        monthly = sum(sum_share_rates(confirmed, price.farm_id).values(), Decimal(0))
        current = recompute_price(price, monthly, seconds=0)
        if price.farm_id in ordered:
            current = with_fields(current, amount=price.amount)
        prices.append(current)
    return tuple(prices)


def list_unpaid_farmers(case: ReservationState) -> tuple[int, ...]:
    """Return the farmers who have not confirmed the reservation, an extension or added capacity."""
    return quorum(case, _get_asked_payment(case)).missing


def _get_asked_payment(case: ReservationState) -> Purpose:
    """Return the signature that farmers are asked for. They are never asked for two at once."""
    if case.state < NextAction.deploy:
        return Purpose.farmer
    return Purpose.change_paid if case.growth else Purpose.extend_paid


def get_asked_number(case: ReservationState) -> int:
    """Return the number of the extension that farmers are asked for; 0 for the reservation, or added capacity."""
    return 0 if case.growth else len(case.terms.requests)


def awaited_farmers(case: ReservationState) -> list[tuple[int, int]]:
    """Return the farmers whose turn it is, each with the number to sign. It is empty until the signers are done."""
    if case.state not in (NextAction.pay, NextAction.deploy):
        return []
    farmers = list_unpaid_farmers(case)
    if not farmers or not quorum(case, _APPROVALS[_get_asked_payment(case)]).reached:
        return []
    return [(farmer, get_asked_number(case)) for farmer in farmers]


def is_free(case: ReservationState, farmer: int) -> bool:
    """Return whether a reservation is free at a farmer's nodes. While an extension or revision waits, whether that is.

    At a farm without prices, it is free only if the farmer's rule accepted it. Otherwise the price is agreed elsewhere.
    """
    growth = case.growth
    if growth and farmer in growth.ends:
        return farmer in growth.free
    is_extending = case.terms.requests and farmer in quorum(case, Purpose.extend_paid).missing
    if is_extending and has_price(case.terms.prices, farmer):
        return not has_price(added_prices(case), farmer)  # true if all priced nodes are lost
    return farmer in case.terms.free and not has_price(list_farm_prices(case), farmer)


def is_private(case: ReservationState) -> bool:
    """Return whether a reservation was ordered at private farms, and no revision has got a price since."""
    if not case.terms.is_private or list_farm_prices(case):
        return False
    return not (case.growth and case.growth.prices)


def is_open_ended(case: ReservationState, now: int) -> bool:
    """Return whether the end of a reservation concerns nobody yet: it is private, and has more than a year left."""
    return is_private(case) and case.ends > now + LAST_YEAR
