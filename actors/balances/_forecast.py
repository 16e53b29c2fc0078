"""Whether renewals will be paid, and how long a balance lasts. It asks the accept rules that will decide that."""

from decimal import Decimal
from typing import NamedTuple

from ... import rules
from ...bcdb import Filter, Reader
from ...common.words import DAY
from ...rules import Case
from ...rules.lifecycle._renewing import LEAD_TIME, PERIOD, get_agreed_end, list_last_ends, with_request
from ...rules.money._bills import ACCEPTED_AS_PREPAID
from ...rules.money._draws import BalanceKey
from ...rules.money._shares import list_farm_prices
from ..claims._acceptances import find_acceptance, rules_for
from ..runtime._context import Context
from ..runtime._successors import find_successor_id
from ._book import Balance, read_balance

_LOW_WITHIN = 21 * DAY  # a renewal is due a week before the end, which leaves two weeks for a transfer
_HORIZON = 122  # renewals, which are ten years


class Forecast(NamedTuple):
    """What the running apps of a customer will take from a balance."""

    monthly: Decimal  # for 30 days
    lasts_until: int  # the end of the first app that it cannot renew; 0 if it pays for all within ten years
    unpaid: list[int]  # the ids of the apps with renewals that it does not pay for, however high it is

    def is_low(self, now: int) -> bool:
        """Return whether its customer has to pay in soon."""
        return 0 < self.lasts_until <= now + _LOW_WITHIN


def forecast_balance(context: Context, reader: Reader, balance: Balance) -> Forecast:
    """Play through the renewals that will draw on a balance, the earliest first."""
    key = balance.key
    monthly = Decimal(0).quantize(balance.amount)  # with the digits of the currency
    renewals = list[tuple[int, Decimal]]()
    unpaid = []
    for case in _list_renewing(context, reader, key):
        end = case.end_of(key.farmer_tid)
        last_end = list_last_ends(case).get(key.farmer_tid, 0)
        if not last_end or _foresee_renewal(context, reader, case, key.farmer_tid) != ACCEPTED_AS_PREPAID:
            unpaid.append(case.reservation.id)
            continue
        price = _price_time(case, key, PERIOD)
        monthly += price
        for begins in range(end, last_end, PERIOD)[:_HORIZON]:
            is_whole = begins + PERIOD <= last_end
            renewals.append((begins, price if is_whole else _price_time(case, key, last_end - begins)))
    left = balance.amount
    for begins, price in sorted(renewals):
        left -= price
        if price and left < 0:
            return Forecast(monthly, begins, unpaid)
    return Forecast(monthly, 0, unpaid)


def explain_needs(context: Context, case: Case) -> str:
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


def has_sold(context: Context, case: Case, farmer: int) -> bool:
    """Return whether one of a farmer's nodes in a reservation has another farmer now, whose rules do not apply."""
    return any(owner != farmer for owner in context.farmers_of(case.nodes_of(farmer)).values())


def foresee_acceptance(
    context: Context, reader: Reader, case: Case, farmer: int, time: int, *, is_covered: bool = True
) -> str:
    """Return the kind of rule that accepts what a farmer is asked for, with or without enough money; else empty."""
    known = rules_for(context, case.nodes_of(farmer))
    acceptance = find_acceptance(context, reader, case, known, farmer, time, is_covered=is_covered)
    return acceptance.rule if acceptance else ""


def _foresee_renewal(context: Context, reader: Reader, case: Case, farmer: int, *, is_covered: bool = True) -> str:
    """Return the same for the next renewal of her part."""
    end = case.end_of(farmer)
    until = min(end + PERIOD, list_last_ends(case)[farmer])
    requested = with_request(rules.with_fields(case, proposal=None), until, context.clock())
    time = max(end - LEAD_TIME, context.deadline_time())
    return foresee_acceptance(context, reader, requested, farmer, time, is_covered=is_covered)


def _is_renewed(context: Context, reader: Reader, case: Case, farmer: int) -> bool:
    """Return whether the next renewal of a farmer's part will start by itself, after her customer's earlier ones."""
    balances = [read_balance(reader, key) for key in _list_keys(case) if key.farmer_tid == farmer]
    end = max(case.end_of(farmer), case.ends - 1) if farmer in case.terms.stopped else case.end_of(farmer)
    is_covered = all(balance and _lasts_beyond(context, reader, balance, end) for balance in balances)
    return bool(_foresee_renewal(context, reader, case, farmer, is_covered=is_covered))


def _lasts_beyond(context: Context, reader: Reader, balance: Balance, time: int) -> bool:
    """Return whether a balance pays all renewals up to a time. Most are high enough without asking the rules."""
    key = balance.key
    most = Decimal(0)
    for case in _list_renewing(context, reader, key):
        if begins := range(case.end_of(key.farmer_tid), time + 1, PERIOD):
            most += len(begins) * _price_time(case, key, PERIOD)
    return most <= balance.amount or not 0 < forecast_balance(context, reader, balance).lasts_until <= time


def _list_keys(case: Case) -> set[BalanceKey]:
    """Return the balances that could pay for a reservation."""
    customer = case.reservation.customer_tid
    return {BalanceKey(price.farmer_tid, customer, price.currency) for price in list_farm_prices(case)}


def _list_renewing(context: Context, reader: Reader, key: BalanceKey) -> list[Case]:
    """Return the apps whose customer wants them renewed, and which have a price for this balance."""
    running = Filter(customer_tid=key.customer_tid, states=(int(rules.NextAction.deploy),))
    return [
        case
        for case in filter(None, map(context.documents.readable, list(reader.find(running))))
        if get_agreed_end(case, key.customer_tid) > case.end_of(key.farmer_tid)
        and key in _list_keys(case)
        and not find_successor_id(context.documents, reader, case)
    ]


def _price_time(case: Case, key: BalanceKey, seconds: int) -> Decimal:
    """Return what an extension takes from a balance, also if its node retires before that time is over."""
    prices = rules.added_prices(case.with_terms(pauses={}), case.end_of(key.farmer_tid) + seconds)
    own = [price for price in prices if (price.farmer_tid, price.currency) == (key.farmer_tid, key.currency)]
    return sum((Decimal(price.amount) for price in own), Decimal(0))
