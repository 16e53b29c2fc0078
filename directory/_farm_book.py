"""The earnings of a farm by month, kept in memory and updated from the store's change log."""

from collections.abc import Iterable, Iterator, Mapping
from collections.abc import Set as AbstractSet
from datetime import UTC, datetime
from decimal import MAX_PREC, Decimal, localcontext
from typing import NamedTuple

from ..actors import Context
from ..bcdb import Filter, Reader, Record, Transaction
from ..rules import Case, NextAction, Payment, PaymentState, payments_of

ALL_TIME = range(2**63)
"""The period without a beginning or an end, in Unix time."""

_STATES = tuple(int(state) for state in NextAction if state >= NextAction.pay)
_SUMS = ("received", "returned", "owed", "credit")


class _Entry(NamedTuple):
    """An amount that counts for one of the `_SUMS` of a month."""

    time: int
    currency: str
    sum_name: str
    amount: Decimal


class _Booked(NamedTuple):
    """What the book has of one reservation."""

    payment_times: list[int]
    entries: list[_Entry]


class _Month:
    """The sums of one month in one currency."""

    def __init__(self, zero: Decimal) -> None:
        self.amounts = dict.fromkeys(_SUMS, zero)
        self.counts = dict.fromkeys(_SUMS, 0)  # of the entries in each sum


_Months = dict[tuple[str, str], _Month]  # by month and currency


class FarmBook:
    """The payments to a farm. After the first `update`, it reads only the reservations that have changed.

    No sum depends on the present time. Use a book in one thread.

    Arguments:
        context: what the host provides.
        farm_id: the farm.
        farmer_tid: only the payments to this farmer; 0 for those to earlier owners, too.
    """

    def __init__(self, context: Context, farm_id: int, farmer_tid: int) -> None:
        self._context = context
        self._farm_id = farm_id
        self._farmer_tid = farmer_tid
        self._nodes: AbstractSet[str] = frozenset()
        self._commit: int | None = None  # the last one that the book has
        self._booked: dict[int, _Booked] = {}  # by reservation id
        self._months: _Months = {}

    def update(self, reader: Reader, nodes: AbstractSet[str]) -> None:
        """Read what any process has changed. ``nodes`` are the present and former nodes of the farm."""
        is_draft = isinstance(reader, Transaction)  # its changes are not in the log, and may never be stored
        commit, changed = reader.changed_since(self._commit)
        self._commit = None  # if this fails, the next update reads everything
        if changed is None or is_draft or nodes != self._nodes:
            self._nodes = nodes
            self._booked.clear()
            self._months.clear()
            filters = [Filter(node_id=node_id, states=_STATES) for node_id in nodes]
            changed = frozenset(number for wanted in filters for number in reader.find_ids(wanted))
        for record in reader.get_each(sorted(changed)):
            self._book(record)
        if not is_draft:
            self._commit = commit

    def sum_months(self, period: range) -> list[Mapping[str, object]]:
        """Return the sums of each month and currency within a period, oldest first."""
        months = self._months
        if period != ALL_TIME:
            months = {}
            entries = (entry for booked in self._booked.values() for entry in booked.entries if entry.time in period)
            _add_entries(months, entries)
        return [_format_month(name, currency, months[name, currency]) for name, currency in sorted(months)]

    def find_ids(self, period: range, from_id: int) -> Iterator[int]:
        """Yield the reservations with a payment in a period, in the order of their ids."""
        for reservation_id in sorted(self._booked):
            times = self._booked[reservation_id].payment_times
            if reservation_id >= from_id and any(time in period for time in times):
                yield reservation_id

    def list_payments(self, case: Case, now: int, period: range = ALL_TIME) -> list[Payment]:
        """Return the payments of a reservation that belong in this book."""
        return [
            payment
            for payment in payments_of(case, now)
            if payment.farm_id == self._farm_id
            and self._farmer_tid in (0, payment.farmer_tid)
            and payment.state is not PaymentState.due
            and _get_time(payment) in period
        ]

    def _book(self, record: Record) -> None:
        """Replace what the book has of a reservation."""
        if record.id in self._booked:
            _add_entries(self._months, self._booked.pop(record.id).entries, sign=-1)
        if record.state not in _STATES or self._nodes.isdisjoint(record.node_ids):
            return
        case = self._context.documents.readable(record)
        if case is None or not (case.terms.prices or case.terms.changes):
            return
        if payments := self.list_payments(case, now=0):
            entries = [entry for payment in payments for entry in _iter_entries(case, payment)]
            self._booked[record.id] = _Booked([_get_time(payment) for payment in payments], entries)
            _add_entries(self._months, entries)


def _get_time(payment: Payment) -> int:
    """Return when a payment was confirmed, or began on credit."""
    return payment.confirmed or payment.begins


def _iter_entries(case: Case, payment: Payment) -> Iterator[_Entry]:
    """Yield each amount that a payment contributes."""
    currency = payment.currency
    if payment.state is PaymentState.credit:
        yield _Entry(payment.begins, currency, "credit", Decimal(payment.amount))
        return
    yield _Entry(payment.confirmed, currency, "received", Decimal(payment.amount))
    yield _Entry(payment.confirmed, currency, "owed", Decimal(payment.owed))
    has_undated_refund = (payment.farmer_tid, payment.number) in case.terms.returned and not payment.revision
    if has_undated_refund:
        yield _Entry(payment.confirmed, currency, "returned", Decimal(payment.returned))
    key = payment.farmer_tid, payment.number, payment.revision, payment.farm_id
    for repayment in case.terms.repaid:
        if repayment.epoch and (repayment.tid, repayment.number, repayment.revision, repayment.farm_id) == key:
            yield _Entry(repayment.epoch, currency, "returned", Decimal(repayment.amount))


def _add_entries(months: _Months, entries: Iterable[_Entry], sign: int = 1) -> None:
    """Add entries to their months, or take them out with a ``sign`` of -1. A month goes with its last entry."""
    with localcontext(prec=MAX_PREC):
        for entry in entries:
            key = f"{datetime.fromtimestamp(entry.time, UTC):%Y-%m}", entry.currency
            if key not in months:
                months[key] = _Month(zero=0 * entry.amount)  # with the digits of the currency
            month = months[key]
            month.amounts[entry.sum_name] += sign * entry.amount
            month.counts[entry.sum_name] += sign
            if not any(month.counts.values()):
                del months[key]


def _format_month(name: str, currency: str, month: _Month) -> Mapping[str, object]:
    """Return the fields of a month in the reply."""
    with localcontext(prec=MAX_PREC):
        earned = month.amounts["received"] - month.amounts["returned"]
    amounts = {sum_name: f"{amount:f}" for sum_name, amount in (month.amounts | {"earned": earned}).items()}
    return {"month": name, "currency": currency, "payments": month.counts["received"], **amounts}
