"""How long a balance pays for the renewals of its customer's apps."""

from decimal import Decimal
from typing import NamedTuple

from ... import rules
from ...bcdb import Filter, Reader
from ...rules.lifecycle._renewing import PERIOD, compute_last_end
from ...rules.money._draws import BalanceKey
from ...words import DAY
from ..runtime._context import Context
from ..runtime._successors import find_successor_id
from ._book import Balance

_LOW_WITHIN = 21 * DAY  # a renewal is due a week before the end, which leaves two weeks for a transfer
_HORIZON = 122  # renewals, which are ten years


class Forecast(NamedTuple):
    """What the running apps of a customer will take from a balance."""

    monthly: Decimal  # for 30 days
    lasts_until: int  # the end of the first app that it cannot renew; 0 if it pays for all within ten years

    def is_low(self, now: int) -> bool:
        """Return whether its customer has to pay in soon."""
        return 0 < self.lasts_until <= now + _LOW_WITHIN


def forecast_balance(context: Context, reader: Reader, balance: Balance) -> Forecast:
    """Play through the renewals that will draw on a balance, the earliest first."""
    running = Filter(customer_tid=balance.key.customer_tid, states=(int(rules.NextAction.deploy),))
    cases = filter(None, map(context.documents.readable, list(reader.find(running))))
    key = balance.key
    monthly = Decimal(0).quantize(balance.amount)  # with the digits of the currency
    renewals = list[tuple[int, Decimal]]()
    for case in cases:
        end = case.end_of(key.farmer_tid)
        last_end = compute_last_end(case)
        if last_end <= end or find_successor_id(context.documents, reader, case):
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
            return Forecast(monthly, begins)
    return Forecast(monthly, 0)


def _price_time(case: rules.Case, key: BalanceKey, seconds: int) -> Decimal:
    """Return what an extension takes from a balance."""
    prices = rules.added_prices(case, case.end_of(key.farmer_tid) + seconds)
    own = [price for price in prices if (price.farmer_tid, price.currency) == (key.farmer_tid, key.currency)]
    return sum((Decimal(price.amount) for price in own), Decimal(0))
