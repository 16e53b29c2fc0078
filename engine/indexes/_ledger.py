"""The ledger: the postings of each reservation, and their sums by farm and month.

See ``docs/internals/store.md``, "Layout".
"""

import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from decimal import MAX_PREC, Decimal, localcontext
from itertools import islice
from typing import NamedTuple

import msgspec

from ...bcdb import Reader, Record, Transaction
from ...rules import Posting, ReservationState, list_postings

POSTINGS = "reservation_postings"
"""The collection with the postings, by reservation id."""
MONTHS = "farm_months"
"""The collection with their sums, by farm and month."""
ALL_TIME = range(2**40)
"""The period without a beginning or an end, in Unix time."""

_READ_BATCH = 50  # documents in one query
_LISTED = 1  # the only value in the indexes of `POSTINGS`

Month = tuple[int, int]
"""A year and a month, in UTC."""


class MonthTotal(NamedTuple):
    """A farm's earnings in a month, for one farmer, currency and column (received, returned, owed or credit)."""

    farmer_tid: int
    currency: str
    column: str
    amount: Decimal
    postings: int


_encode = msgspec.msgpack.Encoder().encode
_decode_postings = msgspec.msgpack.Decoder(list[Posting]).decode
_decode_totals = msgspec.msgpack.Decoder(list[MonthTotal]).decode


def update_ledger(transaction: Transaction, case: ReservationState) -> None:
    """Replace what the ledger has of a reservation. Doing so again changes nothing."""
    if not (case.terms.prices or case.terms.changes):
        return
    reservation_id = case.reservation.id
    stored = transaction.document(POSTINGS, reservation_id)
    before = _decode_postings(stored) if stored else []
    after = list_postings(case)
    if after == before:
        return
    transaction.put_document(POSTINGS, reservation_id, _encode(after), indexed=_build_index_values(after))
    difference = Counter(after)
    difference.subtract(before)
    for posting, times in difference.items():
        if times:
            add_to_month(transaction, MONTHS, posting, times)


def add_to_month(transaction: Transaction, collection: str, posting: Posting, times: int) -> None:
    """Add a posting to the sums of its month, or take it out if ``times`` is negative."""
    key = _name_month(posting)
    stored = transaction.document(collection, key)
    earlier = _decode_totals(stored) if stored else []
    totals = {(each.farmer_tid, each.currency, each.column): each for each in earlier}
    group = posting.farmer_tid, posting.currency, posting.column
    total = totals.get(group, MonthTotal(*group, Decimal(0), 0))
    with localcontext(prec=MAX_PREC):
        totals[group] = MonthTotal(*group, total.amount + times * posting.amount, total.postings + times)
    transaction.put_document(collection, key, _encode([each for each in totals.values() if each.postings]))


class MonthSums:
    """Adds up the ledger postings of farms by month in memory, to check the stored sums."""

    def __init__(self) -> None:
        self._sums = defaultdict[tuple[str, int, str, str], Decimal](Decimal)

    def add(self, postings: Iterable[Posting]) -> None:
        """Add some postings."""
        for posting in postings:
            group = _name_month(posting), posting.farmer_tid, posting.currency, posting.column
            with localcontext(prec=MAX_PREC):
                self._sums[group] += posting.amount

    def list_differences(self, reader: Reader, collection: str) -> list[str]:
        """Return the months for which a collection has other sums, as ``farm 1 in 2026-12``."""
        differences = self._sums.copy()
        for key, stored in reader.documents(collection):
            for total in _decode_totals(stored):
                differences[str(key), total.farmer_tid, total.currency, total.column] -= total.amount
        keys = {key for (key, *_), difference in differences.items() if difference}
        return [f"farm {key.replace('-', ' in ', 1)}" for key in sorted(keys)]


class FarmLedger(NamedTuple):
    """Reads one farm's postings and monthly sums from the ledger of earnings."""

    reader: Reader
    farm_id: int
    farmer_tid: int  # only the payments to this farmer; 0 for those to earlier owners, too

    def sum_months(self, period: range) -> dict[Month, list[MonthTotal]]:
        """Return the sums of the payments within a period."""

        def list_all() -> list[Posting]:
            return [posting for _, postings in self._iter_postings(period) for posting in postings]

        return self.sum_collection(MONTHS, period, list_all)

    def sum_collection(
        self, collection: str, period: range, list_all: Callable[[], list[Posting]]
    ) -> dict[Month, list[MonthTotal]]:
        """Return the sums within a period. One that begins or ends inside a month needs all its postings."""
        first = _get_month(period.start)
        last = _get_month(period.stop - 1)
        outside = _get_month(period.start - 1), _get_month(period.stop)
        months = {month: totals for month, totals in self._iter_months(collection) if first <= month <= last}
        if months.keys().isdisjoint(outside):  # they all count whole
            return months
        months = defaultdict(list)
        for each in list_all():
            months[_get_month(each.time)].append(
                MonthTotal(each.farmer_tid, each.currency, each.column, each.amount, 1)
            )
        return months

    def find_records(self, period: range, from_id: int) -> Iterator[Record]:
        """Yield the reservations with a payment in a period, in the order of their ids."""
        ids = (
            reservation_id
            for reservation_id, postings in self._iter_postings(period, from_id)
            if any(posting.column in ("received", "credit") for posting in postings)
        )
        while batch := list(islice(ids, _READ_BATCH)):
            yield from self.reader.get_each(batch)

    def find_ids_on_credit(self) -> Iterator[int]:
        """Yield the reservations with a payment that the farmer has yet to confirm, in the order of their ids."""
        return map(int, self.reader.lookup(POSTINGS, _name_credit_index(self.farm_id, self.farmer_tid), _LISTED))

    def includes(self, farm_id: int, farmer_tid: int) -> bool:
        """Return whether a payment to a farm and a farmer belongs here."""
        return farm_id == self.farm_id and self.farmer_tid in (0, farmer_tid)

    def _iter_months(self, collection: str) -> Iterator[tuple[Month, list[MonthTotal]]]:
        for key, stored in self.reader.documents(collection, after=f"{self.farm_id}-"):
            farm_id, year, month = map(int, str(key).split("-"))
            if farm_id != self.farm_id:
                return
            yield (year, month), [total for total in _decode_totals(stored) if self.includes(farm_id, total.farmer_tid)]

    def _iter_postings(self, period: range, from_id: int = 0) -> Iterator[tuple[int, list[Posting]]]:
        """Yield the id of each reservation of the farm, with its postings in a period."""
        ids = self.reader.lookup(POSTINGS, _name_farm_index(self.farm_id), _LISTED, after=max(from_id - 1, 0))
        while batch := list(islice(ids, _READ_BATCH)):
            for key, stored in self.reader.get_documents(POSTINGS, batch).items():
                postings = [posting for posting in _decode_postings(stored) if posting.time in period]
                yield int(key), [posting for posting in postings if self.includes(posting.farm_id, posting.farmer_tid)]


def _build_index_values(postings: list[Posting]) -> dict[str, int]:
    """Each farm has its own indexes: a reservation can pay several farms, but has only one value in an index."""
    names = [_name_farm_index(posting.farm_id) for posting in postings]
    on_credit = [posting for posting in postings if posting.column == "credit" and posting.amount]
    names += [_name_credit_index(posting.farm_id, posting.farmer_tid) for posting in on_credit]
    return dict.fromkeys(names, _LISTED)


def _name_farm_index(farm_id: int) -> str:
    return f"farm-{farm_id}"


def _name_credit_index(farm_id: int, farmer_tid: int) -> str:
    return f"credit-{farm_id}-{farmer_tid}"


def _name_month(posting: Posting) -> str:
    year, month = _get_month(posting.time)
    return f"{posting.farm_id}-{year}-{month:02}"


def _get_month(seconds: int) -> Month:
    utc = time.gmtime(seconds)  # unlike `datetime`, it goes beyond the year 9999
    return utc.tm_year, utc.tm_mon
