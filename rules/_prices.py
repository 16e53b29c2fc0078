"""What a reservation costs (``docs/extending.md``, "Prices").

Farms have prices for 30 days and one core, or one GiB of memory or disk. Amounts are rounded up to cents.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from decimal import ROUND_CEILING, Context, Decimal, InvalidOperation
from typing import Any, NamedTuple

import msgspec

from ..errors import Problem
from ..schema import brief
from ._case import Case, Price, with_fields
from ._enums import NextAction, Purpose
from ._quorum import quorum
from ._room import Room

MONTH = 30 * 86400  # the seconds that the prices of a farm are for
_CENT = Decimal("0.01")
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
    for node_id, room in rooms if tariffs else ():
        if tariff := tariffs.get(node_id):
            cores, memory = Decimal(room.millicores) / 1000, Decimal(room.memory) / 1024
            monthly[tariff] += tariff.cru * cores + tariff.mru * memory + tariff.hru * room.hdd + tariff.sru * room.ssd
    return tuple(
        Price(each.farm_id, each.farmer_tid, _for(month, seconds), each.currency, each.account, f"{month:f}")
        for each, month in sorted(monthly.items())
        if month
    )


def added_prices(case: Case, until: int = 0) -> tuple[Price, ...]:
    """Return what a later end costs: the same for each day as before.

    By default, it is the end that the customer asked for last, at the farmers who have not answered.
    """
    farmers = case.running_farmers() if until else quorum(case, Purpose.extend_paid).missing
    end = until or (case.terms.requests[-1].until if case.terms.requests else 0)
    return tuple(
        with_fields(each, amount=_for(Decimal(each.monthly), added))
        for each in case.terms.prices
        if each.farmer_tid in farmers and (added := end - case.end_of(each.farmer_tid)) > 0
    )


def unpaid(case: Case) -> tuple[tuple[int, ...], tuple[Price, ...]]:
    """Return the farmers who have not confirmed the payment of the order or of a later end, and their prices."""
    if case.state in (NextAction.create, NextAction.sign, NextAction.pay):
        farmers = quorum(case, Purpose.farmer).missing
        return farmers, tuple([each for each in case.terms.prices if each.farmer_tid in farmers])
    return quorum(case, Purpose.extend_paid).missing, added_prices(case)


def _paid_amount(case: Case, farmer: int, added: int | None = None) -> str:
    """Return what a farmer was paid, as ``12.50 EUR``: for the order, or for some added seconds. Empty for nothing."""
    own = [each for each in case.terms.prices if each.farmer_tid == farmer]
    amounts = [each.amount if added is None else _for(Decimal(each.monthly), max(added, 0)) for each in own]
    return " and ".join(f"{amount} {each.currency}" for amount, each in zip(amounts, own, strict=True))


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


def _for(month: Decimal, seconds: int) -> str:
    """Return the price for some seconds, given that for 30 days."""
    return f"{(month * seconds / MONTH).quantize(_CENT, ROUND_CEILING, _LONG):f}"


class Refund(msgspec.Struct, frozen=True):
    """A confirmed payment that the customer should get back."""

    farmer_tid: int
    number: int  # of the request that was paid; 0 for the order itself
    reason: str
    amount: str  # as ``12.50 EUR``; empty if the farm had no prices


def refunds_of(case: Case) -> tuple[Refund, ...]:
    """Return the confirmed payments whose time never began, or was cut short by somebody other than the customer."""
    found = _refunds(case) if case.state >= NextAction.deploy else ()
    return tuple([each for each in found if (each.farmer_tid, each.number) not in case.terms.returned])


def _refunds(case: Case) -> Iterator[Refund]:
    terms, first_end = case.terms, case.reservation.data_reservation.expiration_reservation
    paid = quorum(case, Purpose.farmer)
    for farmer in paid.signed:
        if not paid.reached:
            yield Refund(farmer, 0, "it was never deployed", _paid_amount(case, farmer))
        elif case.is_cut_short(farmer, first_end):
            yield Refund(farmer, 0, "a node was given up", _paid_amount(case, farmer))
    before: dict[int, int] = {}  # the end before each payment, by farmer
    for place, each in enumerate(terms.paid):
        begins = before.get(each.tid, first_end)
        until = terms.requests[each.number - 1].until if each.number else begins
        amount = _paid_amount(case, each.tid, until - begins if each.number else None)
        if each.is_late:
            yield Refund(each.tid, each.number, "it was paid too late", amount)
            continue
        before[each.tid] = until
        if case.is_cut_short(each.tid, until, place):
            yield Refund(each.tid, each.number, "a node was given up", amount)
        elif terms.stopped.get(each.tid, until) <= begins:
            yield Refund(each.tid, each.number, "it ended before the added time began", amount)
