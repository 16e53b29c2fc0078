"""The earnings of a farm as tables and sums, for the command line, the dashboard and CSV."""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from decimal import MAX_PREC, Decimal, localcontext
from operator import attrgetter
from typing import Any, NamedTuple

from ..common.words import date
from ..models.calls import CallMethods
from ..models.replies import EarningsMonth, EarningsPayment
from ..schema import NOT_SET

_SUMS = ("received", "returned", "earned", "owed", "credit")


def _minute(seconds: int) -> str:
    return date(seconds).removesuffix(" UTC") if 0 < seconds < NOT_SET else ""


_MONTH: Mapping[str, Callable[[EarningsMonth], str]] = {
    "month": attrgetter("month"),
    "payments": lambda month: str(month.payments),
    **{name: attrgetter(name) for name in ("currency", *_SUMS)},
}
_PAYMENT: Mapping[str, Callable[[EarningsPayment], str]] = {
    "confirmed (UTC)": lambda payment: _minute(payment.confirmed),
    "reference": attrgetter("reference"),
    "customer": lambda payment: payment.customer or str(payment.customer_tid),
    **{name: attrgetter(name) for name in ("state", "currency", "amount", "owed", "returned")},
    **{name: attrgetter(name) for name in ("ran", "remaining", "forfeited")},
    "begins (UTC)": lambda payment: _minute(payment.begins),
    "ends (UTC)": lambda payment: _minute(payment.ends),
}


class Earnings(NamedTuple):
    """A farm's earnings by month and by payment, joined from all pages of the API's reply, for tables and CSV."""

    months: Sequence[EarningsMonth]
    payments: Sequence[EarningsPayment]  # sorted by when they were confirmed, or began on credit; with deposits
    held: Sequence[str] = ()  # for customers' balances

    @classmethod
    def read(cls, calls: CallMethods, farm_id: int, *, with_payments: bool, since: int = 0, until: int = 0) -> Earnings:
        """Read the months, and the payments if they are wanted. A time of 0 leaves the period open at that end."""
        few = 0 if with_payments else 1  # a cursor leaves out the deposits
        page = calls.farms_earnings(farm_id=farm_id, since=since, until=until, cursor=few, limit=few)
        months = page.months
        held = page.held
        payments = list[EarningsPayment](page.deposits)
        while with_payments and page.payments:
            payments += page.payments
            cursor = payments[-1].reservation_id + 1
            page = calls.farms_earnings(farm_id=farm_id, since=since, until=until, cursor=cursor)
        return cls(months, sorted(payments, key=lambda payment: payment.confirmed or payment.begins), held)

    def table(self, *, by_payment: bool) -> tuple[Mapping[str, Callable[[Any], str]], Sequence[Any]]:
        """Return the columns, as a formatter for each title, and the rows."""
        return (_PAYMENT, self.payments) if by_payment else (_MONTH, self.months)

    def sums(self, year: str = "") -> list[dict[str, Any]]:
        """Return the sums of all months, or of those of a year: one for each currency."""
        by_currency = defaultdict[str, list[EarningsMonth]](list)
        for month in self.months:
            if month.month.startswith(year):
                by_currency[month.currency].append(month)
        with localcontext(prec=MAX_PREC):
            return [
                {"currency": currency, "payments": sum(month.payments for month in own)}
                | {name: f"{sum(Decimal(getattr(month, name)) for month in own):f}" for name in _SUMS}
                for currency, own in sorted(by_currency.items())
            ]
