"""What a reservation takes from its customer's balances. That does not depend on the present time."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from decimal import Decimal
from typing import NamedTuple

from ..reservation._state import ReservationState, find_growth
from ..reservation._terms import AutoAcceptance
from ._bills import ACCEPTED_AS_PREPAID, PaymentState, list_bills
from ._payments import Payment, build_payment


class BalanceKey(NamedTuple):
    """The key of a prepaid balance: its farmer, its customer and its currency.

    Whose a balance is. It is the farmer's and not the farm's, as the buyer of a farm has not received the money.
    """

    farmer_tid: int
    customer_tid: int
    currency: str

    def __str__(self) -> str:
        return f"{self.farmer_tid}-{self.customer_tid}-{self.currency}"


def iter_acceptances(case: ReservationState) -> Iterator[AutoAcceptance]:
    """Yield what farmers' rules have accepted of a reservation, its extensions and its revisions."""
    yield from case.terms.accepted
    for growth in case.growths:
        yield from growth.accepted


def list_draws(case: ReservationState) -> list[Payment]:
    """Return the payments that are drawn from balances, each without the time that does not run."""
    if not any(acceptance.rule == ACCEPTED_AS_PREPAID for acceptance in iter_acceptances(case)):
        return []
    bills = [bill for bill in list_bills(case) if bill.period.state is PaymentState.prepaid and bill.price.currency]
    return [build_payment(case, bill, now=0) for bill in bills]


def find_draw_time(case: ReservationState, draw: Payment) -> int:
    """Return when a payment was drawn. A renewal is drawn before its time begins."""
    growth = find_growth(case, draw.revision)
    accepted = growth.accepted if growth else case.terms.accepted
    return max(each.epoch for each in accepted if (each.tid, each.number) == (draw.farmer_tid, draw.number))


def sum_draws(case: ReservationState) -> dict[BalanceKey, Decimal]:
    """Return what a reservation has taken from each balance."""
    sums = defaultdict[BalanceKey, Decimal](Decimal)
    for payment in list_draws(case):
        sums[BalanceKey(payment.farmer_tid, case.reservation.customer_tid, payment.currency)] += Decimal(payment.amount)
    return dict(sums)


def compare_draws(before: ReservationState, after: ReservationState) -> dict[BalanceKey, Decimal]:
    """Return what a change of a reservation takes from each balance. A negative amount goes back."""
    if not (after.terms.accepted or after.terms.changes):
        return {}
    differences = sum_draws(after)
    for key, amount in sum_draws(before).items():
        differences[key] = differences.get(key, 0) - amount
    return {key: difference for key, difference in differences.items() if difference}


def are_covered(draws: Mapping[BalanceKey, Decimal], balance_of: Callable[[BalanceKey], Decimal | None]) -> bool:
    """Return whether there is something to draw, and each balance is high enough."""
    for key, amount in draws.items():
        balance = balance_of(key)
        if balance is None or balance < amount:
            return False
    return bool(draws)
