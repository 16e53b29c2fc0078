"""Stores deposits, and each balance as its deposits less its draws."""

import hashlib
from collections.abc import Iterator
from decimal import Decimal

import msgspec

from ...bcdb import Reader, Transaction
from ...rules import Posting, ReservationState, with_fields
from ...rules.money._deposits import Deposit
from ...rules.money._draws import BalanceKey, compare_draws
from ..indexes._ledger import add_to_month

BALANCES = "prepaid_balance"
"""The collection with the balances, by the text of their `BalanceKey`."""
RECEIPTS = "prepaid_receipt"
"""The collection with the receipts, numbered in the order in which they counted."""
DEPOSIT_MONTHS = "prepaid_months"
"""The collection with the sums of the deposits, by farm and month."""


class Balance(msgspec.Struct, frozen=True, array_like=True):
    """The prepaid money that a farmer holds for a customer. The record exists from the first deposit on."""

    key: BalanceKey
    amount: Decimal = Decimal(0)
    farm_ids: tuple[int, ...] = ()  # the farms that its deposits name, the latest one last


class BookedDeposit(msgspec.Struct, frozen=True, array_like=True):
    """A customer's deposit that is booked to a balance."""

    json: str  # as it was signed
    signature: str
    epoch: int
    amount: Decimal  # with the decimal places of its currency

    @property
    def deposit(self) -> Deposit:
        """The content of its text."""
        return msgspec.json.decode(self.json, type=Deposit)

    @property
    def posting(self) -> Posting:
        """What it adds to the earnings of its farm."""
        deposit = self.deposit
        column = "received" if self.amount > 0 else "returned"
        return Posting(deposit.farm_id, deposit.farmer_tid, self.epoch, deposit.currency, column, abs(self.amount))


_encode = msgspec.msgpack.Encoder().encode
decode_balance = msgspec.msgpack.Decoder(Balance).decode
decode_receipt = msgspec.msgpack.Decoder(BookedDeposit).decode


def read_balance(reader: Reader, key: BalanceKey) -> Balance | None:
    """Return a balance; None before its first deposit."""
    stored = reader.document(BALANCES, str(key))
    return decode_balance(stored) if stored else None


def iter_balances(reader: Reader, tid: int = 0, after: str = "") -> Iterator[Balance]:
    """Yield the balances of which a user is farmer or customer, or all, in the order of the texts of their keys."""
    if not tid:
        yield from (decode_balance(stored) for _, stored in reader.documents(BALANCES, after=after or None))
        return
    keys = {str(key) for index in ("farmer", "customer") for key in reader.lookup(BALANCES, index, tid)}
    found = reader.get_documents(BALANCES, [key for key in keys if key > after])
    yield from (decode_balance(found[key]) for key in sorted(found))


def list_receipts(reader: Reader, index: str, value: int | str) -> list[BookedDeposit]:
    """Return the receipts of a ``farm`` or a ``balance``, oldest first."""
    found = reader.get_documents(RECEIPTS, list(reader.lookup(RECEIPTS, index, value)))
    return [decode_receipt(found[number]) for number in sorted(found)]


def find_receipt(reader: Reader, deposit: Deposit) -> BookedDeposit | None:
    """Return the receipt that has the farmer and the source of a deposit."""
    return next(iter(list_receipts(reader, "source", _hash_source(deposit))), None)


def book_receipt(transaction: Transaction, receipt: BookedDeposit) -> None:
    """Store a new deposit, and add it to its balance and to the earnings."""
    deposit = receipt.deposit
    transaction.put_document(
        RECEIPTS,
        transaction.next_number(RECEIPTS),
        _encode(receipt),
        unique={"source": _hash_source(deposit)},
        indexed={"balance": str(deposit.key), "farm": deposit.farm_id},
    )
    balance = read_balance(transaction, deposit.key) or Balance(deposit.key)
    other_farms = [farm_id for farm_id in balance.farm_ids if farm_id != deposit.farm_id]
    _put(transaction, Balance(balance.key, balance.amount + receipt.amount, (*other_farms, deposit.farm_id)))
    add_to_month(transaction, DEPOSIT_MONTHS, receipt.posting, 1)


def book_draws(transaction: Transaction, before: ReservationState, after: ReservationState) -> list[BalanceKey]:
    """Book a change of a reservation, and return the balances that it has raised."""
    differences = compare_draws(before, after)
    for key, drawn in differences.items():
        balance = read_balance(transaction, key) or Balance(key)
        _put(transaction, with_fields(balance, amount=balance.amount - drawn))
    return [key for key, drawn in differences.items() if drawn < 0]


def _put(transaction: Transaction, balance: Balance) -> None:
    parties = {"farmer": balance.key.farmer_tid, "customer": balance.key.customer_tid}
    transaction.put_document(BALANCES, str(balance.key), _encode(balance), indexed=parties)


def _hash_source(deposit: Deposit) -> str:
    """A source can be too long for an index once its case is folded."""
    return hashlib.sha256(f"{deposit.farmer_tid} {deposit.source_id}".encode()).hexdigest()
