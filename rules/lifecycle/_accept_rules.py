"""Accept rules: what starts at a farm without its farmer's signature (``docs/reference/money.md``)."""

from collections.abc import Callable, Mapping
from functools import reduce

import msgspec

from ..money._due import get_asked_number
from ..money._prices import Tariff, has_price
from ..money._shares import list_farm_prices
from ..reservation._case import Case, with_fields
from ..reservation._enums import NextAction
from ..reservation._resources import NOTHING, Resources, reserved_by
from ..reservation._terms import Acceptance
from ._extending import apply_extension

_TRUSTED = "accepted_as_trusted"
ACCEPTED_AS_FREE = "accepted_as_free"
ACCEPTED_AT_RECOVERY = "accepted_at_recovery"
ACCEPTED = {
    _TRUSTED: "the farmer trusts this customer",
    ACCEPTED_AS_FREE: "the farmer accepts whatever costs nothing",
    ACCEPTED_AT_RECOVERY: "it ran before the server was restored from a backup",
}
"""The reason for each kind of acceptance. The keys appear in the history as its ``call``."""


class AcceptRule(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a farmer accepts at one farm. By default, nothing."""

    customers: tuple[int, ...] = ()  # the threebot ids of trusted customers, who can order anything
    everybody: bool = False  # whether anybody's free reservations start, within the limits below; 0 is no limit
    millicores: int = 0  # per customer, over all her free reservations
    memory: int = 0  # MiB, likewise
    disk: int = 0  # GiB, likewise
    seconds: int = 0  # from now to the end of the reservation

    def is_private(self, farmer: int, tariff: Tariff | None) -> bool:
        """Return whether its farm is private: it charges nothing, and accepts only its farmer and her friends."""
        if tariff and any(tariff.units):
            return False
        return farmer in self.customers and not self.everybody

    def allows(self, room: Resources, seconds: int) -> bool:
        """Return whether any customer can have these resources for free, for this many seconds."""
        if not self.everybody:
            return False
        wanted = (room.millicores, room.memory, room.hdd + room.ssd, seconds)
        limits = (self.millicores, self.memory, self.disk, self.seconds)
        return all(not limit or amount <= limit for amount, limit in zip(wanted, limits, strict=True))


def decide_acceptance(
    case: Case,
    farmer: int,
    now: int,
    *,
    rules: Mapping[str, AcceptRule],
    others: Callable[[], Resources],
    fits: Callable[[Mapping[str, Resources]], bool],
) -> Acceptance | None:
    """Return the acceptance of what a farmer is asked for; None unless the rules of all her farms accept it.

    Arguments:
        case: the reservation. It waits for her to confirm it, an extension, or added capacity.
        farmer: her threebot id.
        now: the current Unix time.
        rules: the rules of her farms, by node id.
        others: returns the sum of `sum_free_resources` over the customer's other reservations that are not over.
        fits: returns whether the given resources fit on their nodes without overbooking.
    """
    number = get_asked_number(case)
    nodes = case.nodes_of(farmer) - case.lost_nodes()
    farm_rules = {rules.get(node_id, AcceptRule()) for node_id in nodes}
    distrusting = [rule for rule in farm_rules if case.reservation.customer_tid not in rule.customers]
    if not distrusting:
        return Acceptance(farmer, number, _TRUSTED, now)
    if _is_charged(case, farmer) or not all(rule.everybody for rule in distrusting):
        return None

    reserved = reserved_by(case.with_terms(is_released=False))
    shares = case.growth.shares if case.growth else {}
    added = {node_id: Resources.of(share.resources) for node_id, share in shares.items()}
    counted = [resources for node_id, resources in (*reserved.items(), *added.items()) if node_id in nodes]
    if any(rule.millicores or rule.memory or rule.disk for rule in distrusting):
        counted.append(others())
    total = reduce(Resources.plus, counted, NOTHING)

    if number:
        end = case.terms.requests[-1].until
        needed = {}  # an extension has its capacity already
    else:
        end = case.end_of(farmer)
        requested = added or reserved
        needed = {node_id: resources for node_id, resources in requested.items() if node_id in nodes}
    if all(rule.allows(total, end - now) for rule in distrusting) and fits(needed):
        return Acceptance(farmer, number, ACCEPTED_AS_FREE, now)
    return None


def _is_charged(case: Case, farmer: int) -> bool:
    """Return whether a farmer charges for a reservation, or for the capacity that its waiting revision adds."""
    if case.state is NextAction.deploy and farmer not in case.terms.free:
        return True  # if the farm has no prices, the price was agreed elsewhere
    if case.growth and has_price(case.growth.prices, farmer):
        return True
    return has_price(list_farm_prices(case), farmer)


def sum_free_resources(case: Case, farmer: int) -> Resources:
    """Return what a reservation reserves at a farmer's nodes, if her rule has accepted any part of it as free."""
    acceptances = list(case.terms.accepted)
    for growth in case.growths:
        acceptances += growth.accepted
    if not any(acceptance.tid == farmer and acceptance.rule == ACCEPTED_AS_FREE for acceptance in acceptances):
        return NOTHING
    reserved = reserved_by(case.with_terms(is_released=False))
    own = [resources for node_id, resources in reserved.items() if case.owner_of(node_id) == farmer]
    return reduce(Resources.plus, own, NOTHING)


def add_acceptance(case: Case, acceptance: Acceptance) -> Case:
    """Return a case with an acceptance added to its terms. The state does not change."""
    terms = case.terms
    farmer = acceptance.tid
    growth = case.growth
    if growth and terms.changes:
        accepted = with_fields(growth, accepted=(*growth.accepted, acceptance))
        return case.changed(growths=(*terms.changes.growths[:-1], accepted))
    after = case.with_terms(accepted=(*terms.accepted, acceptance))
    if acceptance.number:
        return apply_extension(after, farmer)
    if has_price(terms.prices, farmer):
        return after
    return after.with_terms(free=tuple(sorted({*terms.free, farmer})))
