"""Tells customers of money that their farmers have signed, and of balances that run low."""

from collections.abc import Iterator, Mapping

from ...common.words import DAY, brief, date
from ...directory._preferences import Preferences
from ...engine import Context
from ...engine.balances._book import BALANCES, Balance, BookedDeposit, iter_balances, list_receipts
from ...engine.balances._forecast import forecast_balance
from ._delivery import Topic
from ._messages import MessageItem
from ._money_lines import describe_top_up

_INTERVAL = 600  # seconds between forecasts while no balance changes
_RECENT = 30 * DAY  # an older deposit is no news


class BalanceTopics:
    """Finds what to notify users of about their prepaid balances. It is cached, as a forecast reads their apps."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._state: object = None
        self._found: dict[int, set[Topic]] = {}

    def by_customer(self, preferences: Mapping[int, Preferences]) -> Mapping[int, set[Topic]]:
        """Return the topics of the users who have a balance."""
        context = self._context
        with context.store.read() as reader:
            state = reader.version(BALANCES), context.deadline_time() // _INTERVAL, preferences
            if state == self._state:
                return self._found
            customers = {balance.key.customer_tid for balance in iter_balances(reader)} & preferences.keys()
        self._found = {tid: set(dict(iter_balance_parts(context, tid, preferences[tid]))) for tid in customers}
        self._state = state
        return self._found


def iter_balance_parts(context: Context, tid: int, prefs: Preferences) -> Iterator[tuple[Topic, MessageItem]]:
    """Yield what a customer has to know of her balances now, as far as she has subscribed to it."""
    with context.store.read() as reader:
        found = [
            (balance, forecast_balance(context, reader, balance), list_receipts(reader, "balance", str(balance.key)))
            for balance in iter_balances(reader, tid)
            if balance.key.customer_tid == tid
        ]
    since = max(prefs.since, context.clock() - _RECENT)
    for balance, forecast, receipts in found:
        for number, receipt in enumerate(receipts):
            categories = {"waits"} if receipt.amount > 0 else {"waits", "fails", "ends"}
            if receipt.epoch >= since and categories.intersection(prefs.about):
                yield (0, f"balance {balance.key} deposit {number}"), _deposit_part(context, balance, receipt)
        if forecast.is_low(context.deadline_time()) and {"waits", "ends"}.intersection(prefs.about):
            facts = [
                f"It cannot pay for the time after {date(forecast.lasts_until)}.",
                f"Your apps there cost {forecast.monthly:f} {balance.key.currency} for 30 days.",
            ]
            facts += [f"Order {number} is stopped, and still renews itself." for number in forecast.stopped]
            part = MessageItem(
                "Your balance runs low: Pay into it", facts, "/balances", describe_top_up(context, balance)
            )
            yield (0, f"balance {balance.key} low until {forecast.lasts_until}"), part


def _deposit_part(context: Context, balance: Balance, receipt: BookedDeposit) -> MessageItem:
    currency = balance.key.currency
    what = "were added to" if receipt.amount > 0 else "were taken out of"
    facts = [f"It is now {balance.amount:f} {currency}."]
    if receipt.amount < 0:
        facts.append("If you expect no payout or correction, ask the farmer.")
    details = [f"Farmer: {brief(context.name_of(balance.key.farmer_tid))}", f"Source: {receipt.deposit.source}"]
    return MessageItem(
        f"{abs(receipt.amount):f} {currency} {what} your balance", facts, "/balances", details, waits=False
    )
