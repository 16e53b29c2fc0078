"""How long a balance pays for the renewals of its customer's apps."""

from collections.abc import Iterable, Iterator
from decimal import Decimal
from typing import NamedTuple

from ... import rules
from ...bcdb import Filter, Reader
from ...rules.money._draws import BalanceKey
from ...rules.money._prices import MONTH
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


class _Cost(NamedTuple):
    ends: range  # the ends at which an app is renewed
    price: Decimal


def forecast_balance(context: Context, reader: Reader, balance: Balance) -> Forecast:
    """Play through the renewals that will draw on a balance, the earliest first."""
    running = Filter(customer_tid=balance.key.customer_tid, states=(int(rules.NextAction.deploy),))
    cases = filter(None, map(context.documents.readable, list(reader.find(running))))
    current = [case for case in cases if not find_successor_id(context.documents, reader, case)]
    costs = list(_iter_costs(current, balance.key))
    monthly = sum((cost.price for cost in costs), abs(0 * balance.amount))
    left = balance.amount
    for end, price in sorted((end, cost.price) for cost in costs for end in cost.ends):
        left -= price
        if left < 0:
            return Forecast(monthly, end)
    return Forecast(monthly, 0)


def _iter_costs(cases: Iterable[rules.Case], key: BalanceKey) -> Iterator[_Cost]:
    for case in cases:
        end = case.end_of(key.farmer_tid)
        for price in rules.added_prices(case, end + MONTH):
            if (price.farmer_tid, price.currency) == (key.farmer_tid, key.currency):
                yield _Cost(range(end, end + _HORIZON * MONTH, MONTH), Decimal(price.amount))
