"""The call `farms_earnings` (``docs/money.md``, "Earnings")."""

from collections.abc import Iterator
from functools import cache, lru_cache, partial

import msgspec

from ...actors import Context, Page, check_numbers, reading
from ...bcdb import Record
from ...rules import Payment
from .._farm_book import ALL_TIME, FarmBook
from ._base import EntryCall

_MAX_BOOKS = 64  # that stay in memory; the one that was not used for longest goes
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

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._open_book = lru_cache(_MAX_BOOKS)(partial(FarmBook, context))

    def farms_earnings(
        self, *, farm_id: int, since: int = 0, until: int = 0, cursor: int = 0, limit: int = 0
    ) -> object:
        check_numbers(since=since, until=until, cursor=cursor, limit=limit)
        self._check_owner(self._directory.get_farm(farm_id).threebot_id, "farm_id", guests=True)
        period = range(since, until or ALL_TIME.stop)
        nodes = {node.node_id for node in self._directory.list_nodes(farm_id)}
        nodes.update(self._directory.former_nodes(farm_id))
        book = self._open_book(farm_id, self._caller.tid)
        with reading(self._context) as reader:
            book.update(reader, nodes)
            records = reader.get_each(book.find_ids(period, cursor))
            payments = self._fill_page(book, records, period, Page(limit, self._request.page_bytes))
        return self._output.convert({"months": book.sum_months(period), "payments": payments}, parsed=True)

    def _fill_page(self, book: FarmBook, records: Iterator[Record], period: range, page: Page) -> list[object]:
        """Return the payments of as many reservations as fit on a page."""
        context = self._context
        now = context.deadline_time()
        name_of = cache(context.name_of)
        rows = list[object]()
        for record in page.filled_from(records):
            case = context.documents.readable(record)
            payments = book.list_payments(case, now, period) if case else []
            if not page.has_room(len(payments)):
                break
            page.take(len(payments), _PAYMENT_BYTES * len(payments))
            customer = record.customer_tid
            common = {"reservation_id": record.id, "customer_tid": customer, "customer": name_of(customer)}
            rows += [common | _format_payment(payment) for payment in payments]
        return rows


def _format_payment(payment: Payment) -> dict[str, object]:
    fields = msgspec.to_builtins(payment).items()
    return {name: value for name, value in fields if name not in ("farm_id", "farmer_tid", "account")}
