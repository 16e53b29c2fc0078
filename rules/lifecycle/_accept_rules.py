"""Accept rules: what starts at a farm without its farmer's signature (``docs/money.md``)."""

from collections.abc import Callable, Iterable, Mapping
from functools import reduce

import msgspec

from ..money._due import asked_number
from ..money._shares import farm_prices
from ..reservation._case import Case, with_fields
from ..reservation._enums import NextAction
from ..reservation._resources import NOTHING, Resources, reserved_by
from ..reservation._terms import Acceptance, Price
from ._extending import extended

_TRUSTED = "accepted_as_trusted"
_FREE = "accepted_as_free"
ACCEPTED = {_TRUSTED: "the farmer trusts this customer", _FREE: "the farmer accepts whatever costs nothing"}
"""The reason for each kind of acceptance. The keys appear in the history as its ``call``."""


class AcceptRule(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a farmer accepts at one farm. By default, nothing."""

    customers: tuple[int, ...] = ()  # the threebot ids of trusted customers, who can order anything
    everybody: bool = False  # whether anybody's free reservations start, within the limits below; 0 is no limit
    millicores: int = 0  # per customer, over all her free reservations
    memory: int = 0  # MiB, likewise
    disk: int = 0  # GiB, likewise
    seconds: int = 0  # from now to the end of the reservation

    def allows(self, room: Resources, seconds: int) -> bool:
        """Return whether any customer can have these resources for free, for this many seconds."""
        wanted = (room.millicores, room.memory, room.hdd + room.ssd, seconds)
        limits = (self.millicores, self.memory, self.disk, self.seconds)
        return self.everybody and all(not limit or each <= limit for each, limit in zip(wanted, limits, strict=True))


def acceptance_of(
    case: Case,
    farmer: int,
    now: int,
    *,
    rules: Mapping[str, AcceptRule],
    others: Callable[[], Iterable[Case]],
    fits: Callable[[Mapping[str, Resources]], bool],
) -> Acceptance | None:
    """Return the acceptance of what a farmer is asked for; None unless the rules of all her farms accept it.

    Arguments:
        case: the reservation. It waits for her to confirm it, an extension, or added capacity.
        farmer: her threebot id.
        now: the current Unix time.
        rules: the rules of her farms, by node id.
        others: returns the customer's other reservations that are not over.
        fits: returns whether the given resources fit on their nodes without overbooking.
    """
    number = asked_number(case)
    nodes = case.nodes_of(farmer) - case.lost_nodes()
    own = {rules.get(node_id, AcceptRule()) for node_id in nodes}
    distrusting = [rule for rule in own if case.reservation.customer_tid not in rule.customers]
    if not distrusting:
        return Acceptance(farmer, number, _TRUSTED, now)
    prices = (*farm_prices(case), *(case.growth.prices if case.growth else ()))
    is_agreed_elsewhere = case.state is NextAction.deploy and farmer not in case.terms.free
    if is_agreed_elsewhere or any(each.farmer_tid == farmer for each in prices):
        return None
    if not all(each.everybody for each in distrusting):
        return None
    reserved = reserved_by(case.agreed_on(is_released=False))
    shares = case.growth.shares if case.growth else {}
    added = {node_id: Resources.of(share.resources) for node_id, share in shares.items()}
    counted = [resources for node_id, resources in (*reserved.items(), *added.items()) if node_id in nodes]
    for other in others():
        if any((each.tid, each.rule) == (farmer, _FREE) for each in _acceptances(other)):
            theirs = reserved_by(other.agreed_on(is_released=False))
            counted += [resources for node_id, resources in theirs.items() if other.owner_of(node_id) == farmer]
    end = case.terms.requests[-1].until if number else case.end_of(farmer)
    new = (
        {} if number else {node_id: resources for node_id, resources in (added or reserved).items() if node_id in nodes}
    )
    if all(rule.allows(reduce(Resources.plus, counted, NOTHING), end - now) for rule in distrusting) and fits(new):
        return Acceptance(farmer, number, _FREE, now)
    return None


def _acceptances(case: Case) -> list[Acceptance]:
    return [*case.terms.accepted, *[each for growth in case.growths for each in growth.accepted]]


def with_acceptance(case: Case, acceptance: Acceptance) -> Case:
    """Return a case with an acceptance added to its terms. The state does not change."""
    terms = case.terms
    farmer = acceptance.tid
    growth = case.growth
    if growth and terms.changes:
        accepted = with_fields(growth, accepted=(*growth.accepted, acceptance))
        return case.changed(growths=(*terms.changes.growths[:-1], accepted))
    after = case.agreed_on(accepted=(*terms.accepted, acceptance))
    return (
        extended(after, farmer)
        if acceptance.number
        else after.agreed_on(free=_with_free(terms.free, farmer, terms.prices))
    )


def _with_free(free: tuple[int, ...], farmer: int, prices: Iterable[Price]) -> tuple[int, ...]:
    """Add a farmer to `Terms.free`, unless the reservation has a price at one of her farms."""
    return free if any(each.farmer_tid == farmer for each in prices) else tuple(sorted({*free, farmer}))
