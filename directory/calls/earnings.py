"""The call `farms_earnings` (``docs/prices.md``, "See what you have earned")."""

from collections import defaultdict
from collections.abc import Iterator
from decimal import MAX_PREC, Decimal, localcontext
from functools import cache

import msgspec

from ...engine import PageBudget, check_numbers
from ...engine.balances._book import DEPOSIT_MONTHS, BookedDeposit, iter_balances, list_receipts
from ...engine.indexes._ledger import ALL_TIME, FarmLedger
from ...engine.transactions._reading import reading_ledger
from ...rules import Payment, get_booking_time, list_booked_payments
from ._base import EntryCall

_PAYMENT_BYTES = 300  # the approximate size of a payment in the reply, in bytes


class FarmsEarnings(EntryCall):
    """Return what a farm was paid, by month and by payment. Only reservations with a price count.

    A payment is dated by its farmer's confirmation, a refund by the customer's, and a reservation on credit by the
    start of its period. ``months`` covers the whole period on each page. For the next page of ``payments``, set
    ``cursor`` to the last ``reservation_id`` + 1, until a page is empty.

    Deposits count when they are signed, and what is drawn from balances does not count again.

    If a farm changed hands, its new farmer does not see the earlier payments; the operator does.

    Errors: ``input`` for a negative number; ``not_found`` if there is no such farm; ``permission`` for nodes, and for
    users other than the farmer.

    ```in
    farm_id = (I)   # the farm
    since = (T)     # only from this second on
    until = (T)     # only before this second; 0 for no end
    cursor = (I)    # only payments of reservations with this id or a higher one
    limit = (I)     # the maximum number of payments, but at least those of one reservation; 0 for all
    ```

    ```out
    months = (LO) !tfgrid.directory.farm.earnings.month.1       # oldest first
    payments = (LO) !tfgrid.directory.farm.earnings.payment.1   # by reservation id
    deposits = (LO) !tfgrid.directory.farm.earnings.payment.1   # oldest first; all of them, but only without cursor
    held = (LS)   # what is left of the balances with a deposit at this farm, for each currency, as 12.50 EUR
    ```
    """

    def farms_earnings(
        self, *, farm_id: int, since: int = 0, until: int = 0, cursor: int = 0, limit: int = 0
    ) -> object:
        check_numbers(since=since, until=until, cursor=cursor, limit=limit)
        self._check_owner(self._directory.get_farm(farm_id).threebot_id, "farm_id", guests=True)
        period = range(since, until or ALL_TIME.stop)
        with reading_ledger(self._context, farm_id, self._caller.tid) as ledger:
            months = list(_format_months(ledger, period))
            payments = self._fill_page(ledger, period, cursor, PageBudget.of(self._request, limit))
            receipts = [] if cursor else _list_deposits(ledger, period)
            held = _sum_held(ledger)
        deposits = list(map(self._format_deposit, receipts))
        reply = {"months": months, "payments": payments, "deposits": deposits, "held": held}
        return self._output.convert(reply, parsed=True)

    def _format_deposit(self, receipt: BookedDeposit) -> dict[str, object]:
        deposit = receipt.deposit
        return {
            **dict.fromkeys(("reservation_id", "number", "revision", "begins", "ends"), 0),
            "customer_tid": deposit.customer_tid,
            "customer": self._context.name_of(deposit.customer_tid),
            "state": "deposit",
            "reference": deposit.source,
            "currency": deposit.currency,
            "confirmed": receipt.epoch,
            "amount" if receipt.amount > 0 else "returned": f"{abs(receipt.amount):f}",
        }

    def _fill_page(self, ledger: FarmLedger, period: range, cursor: int, page: PageBudget) -> list[object]:
        """Return the payments of as many reservations as fit on a page."""
        context = self._context
        now = context.deadline_time()
        name_of = cache(context.name_of)
        rows = list[object]()
        for record in page.filled_from(ledger.find_records(period, cursor)):
            case = context.documents.readable(record)
            if case is None:
                continue
            payments = [
                payment
                for payment in list_booked_payments(case, now)
                if ledger.includes(payment.farm_id, payment.farmer_tid) and get_booking_time(payment) in period
            ]
            if not page.has_room(len(payments)):
                break
            page.take(len(payments), _PAYMENT_BYTES * len(payments))
            customer = record.customer_tid
            common = {"reservation_id": record.id, "customer_tid": customer, "customer": name_of(customer)}
            rows += [common | _format_payment(payment) for payment in payments]
        return rows


def _list_deposits(ledger: FarmLedger, period: range) -> list[BookedDeposit]:
    receipts = [receipt for receipt in list_receipts(ledger.reader, "farm", ledger.farm_id) if receipt.epoch in period]
    return [receipt for receipt in receipts if ledger.includes(ledger.farm_id, receipt.deposit.farmer_tid)]


def _sum_held(ledger: FarmLedger) -> list[str]:
    sums = defaultdict[str, Decimal](Decimal)
    for balance in iter_balances(ledger.reader, ledger.farmer_tid):
        is_here = any(ledger.includes(farm_id, balance.key.farmer_tid) for farm_id in balance.farm_ids)
        if is_here and balance.amount > 0:
            sums[balance.key.currency] += balance.amount
    return [f"{amount:f} {currency}" for currency, amount in sorted(sums.items())]


def _format_payment(payment: Payment) -> dict[str, object]:
    fields = msgspec.to_builtins(payment).items()
    return {name: value for name, value in fields if name not in ("farm_id", "farmer_tid", "account")}


def _format_months(ledger: FarmLedger, period: range) -> Iterator[dict[str, object]]:
    """Yield the sums of each month and currency, oldest first."""
    paid = ledger.sum_months(period)
    deposited = ledger.sum_collection(
        DEPOSIT_MONTHS, period, lambda: [receipt.posting for receipt in _list_deposits(ledger, period)]
    )
    for year, month in sorted(paid.keys() | deposited.keys()):
        all_totals = [*paid.get((year, month), ()), *deposited.get((year, month), ())]
        for currency in sorted({total.currency for total in all_totals}):
            totals = [total for total in all_totals if total.currency == currency]
            zero = 0 * totals[0].amount  # with the digits of the currency
            sums = dict.fromkeys(("received", "returned", "owed", "credit"), zero)
            with localcontext(prec=MAX_PREC):
                for total in totals:
                    sums[total.column] += total.amount
                sums["earned"] = sums["received"] - sums["returned"]
            payments = sum(total.postings for total in totals if total.column == "received")
            amounts = {column: f"{amount:f}" for column, amount in sums.items()}
            yield {"month": f"{year}-{month:02}", "currency": currency, "payments": payments, **amounts}
