"""Whose orders start at a farm without its farmer's confirmation (``docs/money.md``, "Orders that start by rule")."""

from collections.abc import Callable, Iterable, Mapping

import msgspec

from ._case import Acceptance, Case
from ._room import NOTHING, Room, reserved_by

_TRUSTED, _FREE = "accepted_as_trusted", "accepted_as_free"
ACCEPTED = {_TRUSTED: "the farmer trusts this customer", _FREE: "the farmer accepts all orders that cost nothing"}
"""The rules that accept an order, each with its reason in words. The history has them as its ``call``."""


class AcceptRule(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a farmer accepts at one farm. By default, nothing."""

    customers: tuple[int, ...] = ()  # the threebot ids of those who are trusted, whatever they order
    everybody: bool = False  # whether orders that cost nothing start, within these limits; 0 is no limit
    millicores: int = 0  # that one customer has in such orders together
    memory: int = 0  # MiB, likewise
    disk: int = 0  # GiB, likewise
    seconds: int = 0  # from now to the end of such an order

    def allows(self, room: Room, seconds: int) -> bool:
        """Return whether everybody can have so much room for nothing, for so long."""
        wanted = (room.millicores, room.memory, room.hdd + room.ssd, seconds)
        limits = (self.millicores, self.memory, self.disk, self.seconds)
        return self.everybody and all(not limit or each <= limit for each, limit in zip(wanted, limits, strict=True))


def acceptance_of(
    case: Case,
    farmer: int,
    number: int,
    now: int,
    *,
    rules: Mapping[str, AcceptRule],
    others: Callable[[], Iterable[Case]],
    fits: Callable[[set[str]], bool],
) -> Acceptance | None:
    """Return how the rules of all farms of a farmer accept an order or an extension; None if one of them does not.

    Arguments:
        case: the reservation.
        farmer: one of its `awaited_farmers`.
        number: that of the request for a later end; 0 for the order itself.
        now: the time, in seconds since 1970.
        rules: those of the farmer's farms, by node id.
        others: returns the customer's other reservations that are not over.
        fits: returns whether some nodes have room for it, beside everything else that is reserved there.
    """
    nodes = case.nodes_of(farmer) - case.lost_nodes()
    own = {rules.get(node_id, AcceptRule()) for node_id in nodes}
    distrusting = [rule for rule in own if case.reservation.customer_tid not in rule.customers]
    if not distrusting:
        return Acceptance(farmer, number, _TRUSTED, now)
    has_price = any(each.farmer_tid == farmer for each in case.terms.prices)
    is_agreed_elsewhere = number > 0 and farmer not in case.terms.free
    if has_price or is_agreed_elsewhere or not all(each.everybody for each in distrusting):
        return None
    accepted = [each for each in others() if any((one.tid, one.rule) == (farmer, _FREE) for one in each.terms.accepted)]
    room, end = NOTHING, case.terms.requests[-1].until if number else case.first_end
    for each in (case, *accepted):
        for node_id, reserved in reserved_by(each.agreed_on(is_released=False)).items():
            room = room.plus(reserved) if each.owner_of(node_id) == farmer else room
    is_allowed = all(rule.allows(room, end - now) for rule in distrusting) and (number > 0 or fits(nodes))
    return Acceptance(farmer, number, _FREE, now) if is_allowed else None


def with_acceptance(case: Case, acceptance: Acceptance) -> Case:
    """Return a reservation with the terms that follow from an acceptance. Its state stays."""
    terms, farmer = case.terms, acceptance.tid
    ends = {**terms.ends, farmer: terms.requests[-1].until} if acceptance.number else terms.ends
    is_free = not acceptance.number and all(each.farmer_tid != farmer for each in terms.prices)
    free = tuple(sorted({*terms.free, farmer})) if is_free else terms.free
    return case.agreed_on(accepted=(*terms.accepted, acceptance), ends=ends, free=free)
