"""The call `farms_earnings` (``docs/money.md``, "Earnings")."""

from collections import defaultdict
from collections.abc import Iterator
from datetime import UTC, datetime
from decimal import MAX_PREC, Decimal, localcontext
from functools import cache

import msgspec

from ...actors import Page, check_numbers, reading
from ...bcdb import Filter
from ...rules import Case, NextAction, Payment, PaymentState, payments_of
from ._base import EntryCall

_STATES = tuple(int(state) for state in NextAction if state >= NextAction.pay)
_SUMS = ("received", "returned", "owed", "credit")
_PAYMENT_BYTES = 300  # the approximate size of a payment in the reply, in bytes


class FarmsEarnings(EntryCall):
    """Return what a farm was paid, by month and by payment. Only reservations with a price count.

    A payment is dated by its farmer's confirmation, a refund by the customer's, and a reservation on credit by the
    start of its period. ``months`` covers the whole period on each page. For the next page of ``payments``, set
    ``cursor`` to the last ``reservation_id`` + 1, until a page is empty.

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
    ```
    """

    def farms_earnings(
        self, *, farm_id: int, since: int = 0, until: int = 0, cursor: int = 0, limit: int = 0
    ) -> object:
        check_numbers(since=since, until=until, cursor=cursor, limit=limit)
        self._check_owner(self._directory.get_farm(farm_id).threebot_id, "farm_id", guests=True)
        period = range(since, until or 2**63)
        months = _Months()
        page = Page(limit, self._request.page_bytes)
        name_of = cache(self._context.name_of)
        rows = list[object]()
        is_full = False
        for case, payments in self._payments(farm_id):
            months.add(case, payments, period)
            listed = [each for each in payments if _counts_at(each) in period]
            number = case.reservation.id
            customer = case.reservation.customer_tid
            if not listed or number < cursor or (is_full := is_full or not page.has_room(len(listed))):
                continue
            page.take(len(listed), _PAYMENT_BYTES * len(listed))
            common = {"reservation_id": number, "customer_tid": customer, "customer": name_of(customer)}
            rows += [common | _row_of(each) for each in listed]
        return self._output.convert({"months": months.rows(), "payments": rows}, parsed=True)

    def _payments(self, farm_id: int) -> Iterator[tuple[Case, list[Payment]]]:
        """Yield the reservations on the present and former nodes of a farm, each with its payments to it."""
        context = self._context
        directory = self._directory
        now = self._context.deadline_time()
        nodes = {*[each.node_id for each in directory.list_nodes(farm_id)], *directory.former_nodes(farm_id)}
        with reading(context) as reader:
            ids = {each for node_id in nodes for each in reader.find_ids(Filter(node_id=node_id, states=_STATES))}
            for record in reader.get_each(sorted(ids)):
                case = context.documents.readable(record)
                if case is not None and (case.terms.prices or case.terms.changes):
                    yield case, [each for each in payments_of(case, now) if self._is_listed(each, farm_id)]

    def _is_listed(self, payment: Payment, farm_id: int) -> bool:
        is_own = self._caller.tid in (0, payment.farmer_tid)
        return is_own and payment.farm_id == farm_id and payment.state is not PaymentState.due


class _Months:
    """The sums of each month and currency."""

    def __init__(self) -> None:
        self._amounts = defaultdict[tuple[str, str], dict[str, list[Decimal]]](lambda: {name: [] for name in _SUMS})

    def add(self, case: Case, payments: list[Payment], period: range) -> None:
        """Add what happened to some payments of a reservation within a period."""
        for payment in payments:
            for time, name, amount in _entries(case, payment):
                if time in period:
                    month = f"{datetime.fromtimestamp(time, UTC):%Y-%m}"
                    self._amounts[month, payment.currency][name].append(Decimal(amount))

    def rows(self) -> list[dict[str, object]]:
        """Return the months for the reply, oldest first."""
        rows = list[dict[str, object]]()
        with localcontext(prec=MAX_PREC):
            for (month, currency), amounts in sorted(self._amounts.items()):
                zero = 0 * next(each[0] for each in amounts.values() if each)  # with the digits of the currency
                sums = {name: sum(each, zero) for name, each in amounts.items()}
                sums["earned"] = sums["received"] - sums["returned"]
                row = {"month": month, "currency": currency, "payments": len(amounts["received"])}
                rows.append(row | {name: f"{amount:f}" for name, amount in sums.items()})
        return rows


def _entries(case: Case, payment: Payment) -> Iterator[tuple[int, str, str]]:
    """Yield ``(time, name of a sum, amount)`` for each amount that a payment contributes."""
    if payment.state is PaymentState.credit:
        yield payment.begins, "credit", payment.amount
        return
    yield from ((payment.confirmed, "received", payment.amount), (payment.confirmed, "owed", payment.owed))
    key = payment.farmer_tid, payment.number
    if key in case.terms.returned and not payment.revision:  # the time of this refund was not stored
        yield payment.confirmed, "returned", payment.returned
    for each in case.terms.repaid:
        if each.epoch and (each.tid, each.number, each.revision, each.farm_id) == (
            *key,
            payment.revision,
            payment.farm_id,
        ):
            yield each.epoch, "returned", each.amount


def _counts_at(payment: Payment) -> int:
    return payment.confirmed or payment.begins


def _row_of(payment: Payment) -> dict[str, object]:
    fields = msgspec.to_builtins(payment).items()
    return {name: value for name, value in fields if name not in ("farm_id", "farmer_tid", "account")}
