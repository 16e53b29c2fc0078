"""The calls about prepaid balances (``docs/paying.md``, "Balances")."""

from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import suppress
from decimal import Decimal

from ...bcdb import Filter, Reader, Transaction
from ...common.words import count, date
from ...engine import Access, Role, check_numbers, expire_due
from ...engine.balances._book import (
    Balance,
    BookedDeposit,
    book_receipt,
    find_receipt,
    iter_balances,
    list_receipts,
    read_balance,
)
from ...engine.balances._references import reference_of_customer
from ...engine.transactions._accepting import spend_deposit
from ...engine.transactions._changes import ChangeCause
from ...engine.transactions._reading import PageBudget, reading
from ...errors import Conflict, InputError, NotFound, PermissionDenied
from ...rules.money._deposits import Deposit, deposit_bytes, read_deposit, scale_amount
from ...rules.money._draws import BalanceKey, find_draw_time, list_draws
from .._allowance import count_today
from .._currencies import digits_of
from .._phonebook import verify_signature
from .._terms import TERMS, tariff_of
from ._base import EntryCall

_MAX_PAGE_SIZE = 200  # of a server, as each balance needs a forecast
_BALANCE_BYTES = 400


class _BalanceCall(EntryCall):
    """The base of the actors whose API calls show the prepaid balances that customers have with farmers."""

    def _may_read(self, key: BalanceKey) -> bool:
        if self._caller.role is Role.user:
            return self._caller.tid in (key.farmer_tid, key.customer_tid)
        return self._is_operator or self._caller.role is Role.guest


class SignDeposit(_BalanceCall):
    """Book money that a farmer has received from a customer, or has paid back, to the customer's prepaid balance.

    Each ``source`` of a farmer counts once, so anybody can submit a receipt again. In the same transaction, it pays
    what has waited, or runs on credit. Only the two parties and the operator get ``balance`` and ``started``.

    Errors: ``input`` for an invalid text, or money received in a currency of neither the farm nor a balance there;
    ``not_found`` if there is no such farmer, customer or farm; ``permission`` if the farmer has not signed it, or the
    farm is another's; ``conflict`` if the source is known with other content, the customer has another reference, or
    money is returned from a balance that does not exist, and beyond ``maximum_daily_deposits``.

    ```in
    json = (S)        # the deposit: farmer_tid, farm_id, customer_tid, reference, currency, amount and source
    signature = (S)   # made with the farmer's private key, 128 hex digits
    ```

    ```out
    counted = (B)    # false if it had counted before, and nothing has changed
    balance = (S)    # afterwards, as 12.50
    started = (LI)   # the waiting reservations that have now drawn on the balance
    ```
    """

    _access = Access.anybody

    def sign_deposit(self, *, json: str, signature: str) -> Future[object]:
        context = self._context
        deposit = read_deposit(json)
        amount = scale_amount(deposit.amount, deposit.currency, digits_of(deposit.currency, "currency"))
        self._verify(deposit, json, signature)
        if deposit.reference != reference_of_customer(context, deposit.customer_tid):
            message = f"threebot {deposit.customer_tid} has another reference, so this is for another user or grid"
            raise Conflict(message, path="reference")
        expire_due(context)
        cause = ChangeCause(self._call.name, str(deposit.farmer_tid), context.clock(), context.deadline_time())
        may_read = self._may_read(deposit.key)
        limits = self._limits

        def change(transaction: Transaction) -> object:
            is_new = _is_new(transaction, deposit)
            started = list[int]()
            if is_new:
                self._check_farm(transaction, deposit, amount)
                if limits:
                    _count_deposit(transaction, deposit.farmer_tid, cause.now, limits.maximum_daily_deposits)
                book_receipt(transaction, BookedDeposit(json, signature.lower(), cause.now, amount))
            if is_new and amount > 0:
                started = spend_deposit(context, transaction, deposit.farmer_tid, deposit.customer_tid, cause)
            balance = read_balance(transaction, deposit.key)
            if not (may_read and balance):
                return self._output.type(counted=is_new)
            return self._output.type(counted=is_new, balance=f"{balance.amount:f}", started=started)

        return self._write(change)

    def _verify(self, deposit: Deposit, text: str, signature: str) -> None:
        """Refuse a wrong signature. A receipt that has counted stays valid when its farmer changes his key."""
        with self._context.store.read() as reader:
            known = find_receipt(reader, deposit)
        if known is None or (known.json, known.signature) != (text, signature.lower()):
            key = self._context.key_of(deposit.farmer_tid, path="farmer_tid")
            verify_signature(key.hex(), signature, deposit_bytes(text), "the key of the farmer")

    def _check_farm(self, reader: Reader, deposit: Deposit, amount: Decimal) -> None:
        """Refuse a farm that does not take this money. A farmer can return money even after he has sold his farm."""
        balance = read_balance(reader, deposit.key)
        if amount < 0 and balance is None:
            whose = f"threebot {deposit.customer_tid} has no balance in {deposit.currency} at this farmer"
            raise Conflict(f"{whose}, so nothing can be returned from it", path="amount")
        if amount < 0 and balance and deposit.farm_id in balance.farm_ids:
            return
        farm = self._directory.farms.existing(reader, deposit.farm_id)
        if farm.threebot_id != deposit.farmer_tid:
            raise PermissionDenied(f"farm {farm.id} belongs to another farmer", path="farm_id")
        tariff = tariff_of(farm, TERMS.get(reader, farm.id))
        is_asked = tariff is not None and tariff.currency == deposit.currency
        if amount > 0 and not (is_asked or (balance and farm.id in balance.farm_ids)):  # apps keep their currency
            raise InputError(f"farm {farm.id} has no prices in {deposit.currency}", path="currency")


def _count_deposit(transaction: Transaction, farmer_tid: int, now: int, maximum: int) -> None:
    if count_today(transaction, f"deposits of {farmer_tid}", now) > maximum:
        full = f"a farmer can sign {count(maximum, 'deposit')} a day (maximum_daily_deposits)"
        raise Conflict(f"{full}; send this one tomorrow, or ask the operator to send it")


def _is_new(reader: Reader, deposit: Deposit) -> bool:
    """Return whether the source of a deposit is new. Raise `Conflict` if it has counted for other money."""
    known = find_receipt(reader, deposit)
    if known is None:
        return True
    first = known.deposit
    if not first.is_same_money(deposit):
        content = f"{known.amount:f} {first.currency} of threebot {first.customer_tid} at farm {first.farm_id}"
        advice = "to correct that, sign the difference with a new source"
        raise Conflict(f"has counted on {date(known.epoch)} as {content}; {advice}", path="source")
    return False


class BalancesList(_BalanceCall):
    """Return prepaid balances, and how long they last. Users get those of which they are the customer or farmer.

    A server can return fewer than ``limit``, and then adds ``more``. For the next page, set ``cursor`` to the last
    ``balance_id``.

    Errors: ``input`` for a negative number, or ``entries`` without a customer; ``permission`` for nodes.

    ```in
    farmer_tid = (I)     # only at this farmer
    customer_tid = (I)   # only of this customer
    entries = (B)        # whether to add the deposits with their receipts, and the draws
    cursor = (S)         # only after this balance_id
    limit = (I)          # the maximum number; 0 for all
    ```

    ```out
    reference = (S)   # with which the given customer pays into her balances; empty without one
    balances = (LO) !tfgrid.workloads.balance.1
    ```
    """

    def balances_list(
        self, *, farmer_tid: int = 0, customer_tid: int = 0, entries: bool = False, cursor: str = "", limit: int = 0
    ) -> object:
        check_numbers(farmer_tid=farmer_tid, customer_tid=customer_tid, limit=limit)
        if self._caller.role is Role.node:
            raise PermissionDenied("only its customer, its farmer and the operator can read a balance")
        if entries and not customer_tid:
            raise InputError("needs customer_tid", path="entries")
        with reading(self._context) as reader:
            wanted = (
                balance
                for balance in iter_balances(reader, customer_tid or farmer_tid or self._caller.tid, cursor)
                if farmer_tid in (0, balance.key.farmer_tid) and customer_tid in (0, balance.key.customer_tid)
            )
            visible = (balance for balance in wanted if self._may_read(balance.key))
            page = PageBudget.of(self._request, limit, _MAX_PAGE_SIZE)
            found = []
            for balance in page.filled_from(visible):
                found.append(balance)
                page.take(1, _BALANCE_BYTES)
            rows = [self._format(reader, balance, with_entries=entries) for balance in found]
        for row, balance in zip(rows, found, strict=True):
            row["farmer"] = self._context.name_of(balance.key.farmer_tid)
            row["customer"] = self._context.name_of(balance.key.customer_tid)
        reference = ""
        with suppress(NotFound):  # the books of a removed user stay
            reference = reference_of_customer(self._context, customer_tid)
        return self._output.convert({"reference": reference, "balances": rows}, parsed=True)

    def _format(self, reader: Reader, balance: Balance, *, with_entries: bool) -> dict[str, object]:
        from ...engine.balances._forecast import forecast_balance  # only grids with balances load it

        forecast = forecast_balance(self._context, reader, balance)
        dated = sorted(self._iter_entries(reader, balance.key), key=lambda entry: entry[0]) if with_entries else []
        return {
            "balance_id": str(balance.key),
            **balance.key._asdict(),
            "farm_id": balance.farm_ids[-1],
            "amount": f"{balance.amount:f}",
            "monthly": f"{forecast.monthly:f}",
            "lasts_until": forecast.lasts_until,
            "unpaid": forecast.unpaid,
            "low": forecast.is_low(self._context.deadline_time()),
            "entries": [{"epoch": epoch, "reservation_id": 0, **fields} for epoch, fields in dated],
        }

    def _iter_entries(self, reader: Reader, key: BalanceKey) -> Iterator[tuple[int, dict[str, object]]]:
        """Yield the time and the other fields of each deposit and draw."""
        for receipt in list_receipts(reader, "balance", str(key)):
            kind = "deposit" if receipt.amount > 0 else "return"
            signed = {"json": receipt.json, "signature": receipt.signature}
            yield (
                receipt.epoch,
                {"kind": kind, "amount": f"{receipt.amount:f}", "text": receipt.deposit.source, **signed},
            )
        for case in filter(
            None, map(self._context.documents.readable, reader.find(Filter(customer_tid=key.customer_tid)))
        ):
            for draw in list_draws(case):
                if (draw.farmer_tid, draw.currency) == (key.farmer_tid, key.currency):
                    fields = {"kind": "draw", "amount": f"{-Decimal(draw.amount):f}", "text": draw.reference}
                    yield find_draw_time(case, draw), {**fields, "reservation_id": case.reservation.id}
