"""Recomputes balances and earnings from receipts and reservations, for ``bcdb check``."""

from collections import defaultdict
from collections.abc import Iterator
from decimal import Decimal

import msgspec

from ...bcdb import Reader
from ...rules import list_postings
from ...rules.money._draws import BalanceKey, sum_draws
from ..indexes._ledger import MONTHS, MonthSums
from ..indexes._updates import needs_backfill
from ..runtime._documents import ReservationCodec
from ._book import DEPOSIT_MONTHS, RECEIPTS, decode_receipt, iter_balances

_RESTORE = "restore a backup"


def check_books(documents: ReservationCodec, reader: Reader) -> list[str]:
    """Return a message for each stored balance, and each month of earnings, that differs from its sources."""
    try:
        return list(_find_differences(documents, reader))
    except msgspec.MsgspecError:
        return [f"a balance, a deposit or a sum of earnings cannot be read; {_RESTORE}"]


def _find_differences(documents: ReservationCodec, reader: Reader) -> Iterator[str]:
    computed = defaultdict[BalanceKey, Decimal](Decimal)
    deposits = MonthSums()
    payments = MonthSums()
    for _, body in reader.documents(RECEIPTS):
        receipt = decode_receipt(body)
        computed[receipt.deposit.key] += receipt.amount
        deposits.add([receipt.posting])
    for case in filter(None, map(documents.readable, reader.find())):
        if case.terms.prices or case.terms.changes:
            payments.add(list_postings(case))
            for key, drawn in sum_draws(case).items():
                computed[key] -= drawn

    stored = {balance.key: balance.amount for balance in iter_balances(reader)}
    for key in sorted(stored.keys() | computed.keys()):
        if stored.get(key, 0) != computed[key]:
            whose = f"the balance of threebot {key.customer_tid} at farmer {key.farmer_tid}"
            amounts = f"{stored.get(key, 0)} {key.currency}, but its deposits and draws give {computed[key]}"
            yield f"{whose} is {amounts}; {_RESTORE}"
    for month in deposits.list_differences(reader, DEPOSIT_MONTHS):
        yield f"the earnings of {month} differ from its deposits; {_RESTORE}"
    if not needs_backfill(reader):
        for month in payments.list_differences(reader, MONTHS):
            yield f"the earnings of {month} differ from its payments; run bcdb rebuild"
