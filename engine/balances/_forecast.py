"""Whether renewals will be paid, and how long a balance lasts. It asks the accept rules that will decide that."""

from bisect import bisect_left
from collections.abc import Sequence
from decimal import Decimal
from enum import IntEnum
from hashlib import blake2b
from typing import NamedTuple

from ... import rules
from ...bcdb import Filter, Reader, Record
from ...common.words import DAY
from ...rules import ReservationState
from ...rules.lifecycle._renewing import (
    LEAD_TIME,
    PERIOD,
    get_agreed_end,
    is_default_renewal,
    list_hosting_farmers,
    list_last_ends,
    with_request,
)
from ...rules.money._bills import ACCEPTED_AS_PREPAID
from ...rules.money._draws import BalanceKey, compare_draws
from ...rules.money._shares import list_farm_prices
from ..allocation._acceptances import find_acceptance, read_amount, rules_for
from ..runtime._context import Context
from ..runtime._successors import find_successor_id
from ._book import Balance, read_balance

_LOW_WITHIN = 21 * DAY  # a renewal is due a week before the end, which leaves two weeks for a transfer
_HORIZON = 122  # renewals, which are ten years
_MAX_CACHED_PRICES = 10_000

_renewal_prices: dict[tuple[bytes, BalanceKey], tuple[int, Decimal]] = {}  # by the digest of a stored reservation


class Forecast(NamedTuple):
    """A forecast for a customer's prepaid balance: what the apps cost per month, and which it cannot renew."""

    monthly: Decimal  # for 30 days
    shortfalls: dict[int, int]  # the end of each app that it cannot renew within ten years, by id
    unpaid: list[int]  # the ids of the apps with renewals that it does not pay for, however high it is
    stopped: list[int]  # the ids of the apps that it pays for, although all their services are stopped

    @property
    def lasts_until(self) -> int:
        """The end of the first app that it cannot renew; 0 if it pays for all."""
        return min(self.shortfalls.values(), default=0)

    def is_low(self, now: int) -> bool:
        """Return whether its customer has to pay in soon."""
        return 0 < self.lasts_until <= now + _LOW_WITHIN


class _Priority(IntEnum):
    """The rank of an app in the order in which a prepaid balance pays for renewals."""

    SIGNED = 0  # the customer has signed for its renewals
    DEFAULT = 1
    STOPPED = 2  # by default, too


class _Draw(NamedTuple):
    """One future renewal of an app, with its time and price, in the forecast of how long a prepaid balance lasts."""

    begins: int
    priority: _Priority
    reservation_id: int
    price: Decimal


def forecast_balance(context: Context, reader: Reader, balance: Balance) -> Forecast:
    """Play through the renewals that will draw on a balance, the earliest first."""
    key = balance.key
    monthly = Decimal(0).quantize(balance.amount)  # with the digits of the currency
    draws = list[_Draw]()
    unpaid = []
    stopped = []
    for case in _list_renewing(context, reader, key):
        own_draws = _list_draws(context, reader, case, key)
        if not own_draws:
            unpaid.append(case.reservation.id)
            continue
        if _is_stopped(case):
            stopped.append(case.reservation.id)
        monthly += _price_time(case, key, PERIOD)
        draws += own_draws
    return Forecast(monthly, _find_shortfalls(balance.amount, monthly, sorted(draws)), unpaid, stopped)


def _list_draws(context: Context, reader: Reader, case: ReservationState, key: BalanceKey) -> list[_Draw]:
    """Return the coming renewals of an app; none if a balance would not pay for them."""
    last_end = list_last_ends(case).get(key.farmer_tid, 0)
    if not last_end or _foresee_renewal(context, reader, case, key.farmer_tid) != ACCEPTED_AS_PREPAID:
        return []
    priority = _get_priority(case)
    whole = _price_time(case, key, PERIOD)
    draws = []
    for begins in range(case.end_of(key.farmer_tid), last_end, PERIOD)[:_HORIZON]:
        price = whole if begins + PERIOD <= last_end else _price_time(case, key, last_end - begins)
        draws.append(_Draw(begins, priority, case.reservation.id, price))
    return draws


def _find_shortfalls(amount: Decimal, monthly: Decimal, draws: Sequence[_Draw]) -> dict[int, int]:
    """Return when each app ends that an amount cannot renew. An unpaid bill takes what comes in, so all end with it."""
    shortfalls = dict[int, int]()
    has_bill = False
    for index, draw in enumerate(draws):
        if draw.reservation_id in shortfalls or not draw.price:
            continue
        needed = draw.price
        if amount < needed + monthly:  # else it covers the next renewal of every app
            later = draws[index : bisect_left(draws, (draw.begins + PERIOD,))]
            needed += sum(other.price for other in later if other.priority < draw.priority)
        if has_bill or amount < needed:
            shortfalls[draw.reservation_id] = draw.begins
            has_bill = has_bill or draw.priority is _Priority.SIGNED
        else:
            amount -= draw.price
    return shortfalls


def explain_shortfall(context: Context, reader: Reader, case: ReservationState, farmer: int, now: int) -> str:
    """Return why a balance does not pay for the default renewal that a case has just requested; empty if it does.

    The balance keeps what apps with a higher priority need before the end of that renewal.
    """
    acceptance = find_acceptance(context, reader, case, rules_for(context, case.nodes_of(farmer)), farmer, now)
    subject = f"the balance at {context.name_of(farmer)}"
    if acceptance is None or acceptance.rule != ACCEPTED_AS_PREPAID:
        return "" if rules.is_free(case, farmer) else f"{subject} does not pay for it"
    until = case.terms.requests[-1].until
    for key, price in compare_draws(case, rules.add_acceptance(case, acceptance)).items():
        others = [other for other in _list_renewing(context, reader, key) if _get_priority(other) < _get_priority(case)]
        first = [draw for other in others for draw in _list_draws(context, reader, other, key) if draw.begins < until]
        if (read_amount(reader, key) or 0) < price + sum(draw.price for draw in first):
            ids = ", ".join(map(str, sorted({draw.reservation_id for draw in first})))
            return f"the rest of {subject} is kept for reservation {ids}"
    return ""


def _get_priority(case: ReservationState) -> _Priority:
    if not is_default_renewal(case):
        return _Priority.SIGNED
    return _Priority.STOPPED if _is_stopped(case) else _Priority.DEFAULT


def _is_stopped(case: ReservationState) -> bool:
    """Return whether the customer has stopped all services of an app."""
    stopped = {options.workload_id for options in case.options if options.stopped}
    others = {options.workload_id for options in case.options if options.backup} | set(case.removed)
    containers = {container.workload_id for container in case.reservation.data_reservation.containers}
    return bool(stopped) and containers <= stopped | others


def explain_needs(context: Context, case: ReservationState) -> str:
    """Return what the next renewal of an app will wait for, as ``a payment to fred``; empty if rules will take it."""
    farmers = list_last_ends(case) if case.state is rules.NextAction.deploy else {}
    with context.store.read() as reader:
        awaited = [farmer for farmer in farmers if not _is_renewed(context, reader, case, farmer)]
    needs = []
    for farmer in awaited:
        what = "the consent of" if rules.is_free(case, farmer) else "a payment to"
        remark = " (who no longer owns its node)" if has_sold(context, case, farmer) else ""
        needs.append(f"{what} {context.name_of(farmer)}{remark}")
    return " and ".join(needs)


def has_sold(context: Context, case: ReservationState, farmer: int) -> bool:
    """Return whether one of a farmer's nodes in a reservation has another farmer now, whose rules do not apply."""
    return any(owner != farmer for owner in context.nodes.farmers_of(case.nodes_of(farmer)).values())


def foresee_acceptance(
    context: Context, reader: Reader, case: ReservationState, farmer: int, time: int, *, is_covered: bool = True
) -> str:
    """Return the kind of rule that accepts what a farmer is asked for, with or without enough money; else empty."""
    known = rules_for(context, case.nodes_of(farmer))
    acceptance = find_acceptance(context, reader, case, known, farmer, time, is_covered=is_covered)
    return acceptance.rule if acceptance else ""


def _foresee_renewal(
    context: Context, reader: Reader, case: ReservationState, farmer: int, *, is_covered: bool = True
) -> str:
    """Return the same for the next renewal of a farmer's part."""
    end = case.end_of(farmer)
    until = min(end + PERIOD, list_last_ends(case)[farmer])
    requested = with_request(rules.with_fields(case, proposal=None), until, context.clock())
    time = max(end - LEAD_TIME, context.deadline_time())
    return foresee_acceptance(context, reader, requested, farmer, time, is_covered=is_covered)


def _is_renewed(context: Context, reader: Reader, case: ReservationState, farmer: int) -> bool:
    """Return whether the next renewal of a farmer's part will start by itself, after the customer's earlier ones."""
    balances = [read_balance(reader, key) for key in _list_keys(case) if key.farmer_tid == farmer]
    end = max(case.end_of(farmer), case.ends - 1) if farmer in case.terms.stop_times else case.end_of(farmer)
    is_covered = all(balance and _lasts_beyond(context, reader, balance, case, end) for balance in balances)
    rule = _foresee_renewal(context, reader, case, farmer, is_covered=is_covered)
    if is_default_renewal(case) and farmer in list_hosting_farmers(case) and not rules.is_free(case, farmer):
        return rule == ACCEPTED_AS_PREPAID
    return bool(rule)


def _lasts_beyond(context: Context, reader: Reader, balance: Balance, case: ReservationState, time: int) -> bool:
    """Return whether a balance pays an app's renewals up to a time. Most are high enough without asking the rules."""
    key = balance.key
    most = Decimal(0)
    for record in reader.find(_select_running(key)):
        end, price = _read_renewal_price(context, record, key)
        most += len(range(end, time + PERIOD, PERIOD)) * price
    if most <= balance.amount:
        return True
    return not 0 < forecast_balance(context, reader, balance).shortfalls.get(case.reservation.id, 0) <= time


def _read_renewal_price(context: Context, record: Record, key: BalanceKey) -> tuple[int, Decimal]:
    """Return the end of an app, and what a renewal would take from a balance. Each status asks this of all its apps."""
    content = (blake2b(record.body, digest_size=16).digest(), key)
    if (known := _renewal_prices.get(content)) is None:
        case = context.documents.readable(record)
        known = (0, Decimal(0))
        if case and _wants_renewal(case, key):
            known = (case.end_of(key.farmer_tid), _price_time(case, key, PERIOD))
        if len(_renewal_prices) >= _MAX_CACHED_PRICES:
            _renewal_prices.clear()
        _renewal_prices[content] = known
    return known


def _list_keys(case: ReservationState) -> set[BalanceKey]:
    """Return the balances that could pay for a reservation."""
    customer = case.reservation.customer_tid
    return {BalanceKey(price.farmer_tid, customer, price.currency) for price in list_farm_prices(case)}


def _list_renewing(context: Context, reader: Reader, key: BalanceKey) -> list[ReservationState]:
    """Return the apps whose customer wants them renewed, and which have a price for this balance."""
    cases = filter(None, map(context.documents.readable, list(reader.find(_select_running(key)))))
    return [
        case for case in cases if _wants_renewal(case, key) and not find_successor_id(context.documents, reader, case)
    ]


def _select_running(key: BalanceKey) -> Filter:
    return Filter(customer_tid=key.customer_tid, states=(int(rules.NextAction.deploy),))


def _wants_renewal(case: ReservationState, key: BalanceKey) -> bool:
    return get_agreed_end(case, key.customer_tid) > case.end_of(key.farmer_tid) and key in _list_keys(case)


def _price_time(case: ReservationState, key: BalanceKey, seconds: int) -> Decimal:
    """Return what an extension takes from a balance, also if its node retires before that time is over."""
    prices = rules.added_prices(case.with_terms(pauses={}), case.end_of(key.farmer_tid) + seconds)
    own = [price for price in prices if (price.farmer_tid, price.currency) == (key.farmer_tid, key.currency)]
    return sum((Decimal(price.amount) for price in own), Decimal(0))
