"""Deposits, transfers and statements of prepaid balances, from what people type (``docs/paying.md``, "Balances")."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from decimal import Decimal
from typing import TYPE_CHECKING, NamedTuple

from .. import drafts
from ..common.amounts import money_in
from ..common.words import date
from ..directory._currencies import digits_of
from ..errors import Conflict, InputError, NotFound
from ..models.calls import CallMethods
from ..models.manager import Manager
from ..models.replies import Balance, BalanceEntry, BalanceList, CountedDeposit
from ..rules.money._bank import is_reference, read_reference
from ..rules.money._deposits import Deposit, check_amount, check_deposit, scale_amount
from ..signing import Key, sign_deposit

if TYPE_CHECKING:
    from segno import QRCode

_FINEST = 9  # decimal places with which no amount is ambiguous
_EEA = (
    *("AT", "BE", "BG", "CY", "CZ", "DE", "DK", "EE", "ES", "FI", "FR", "GR", "HR", "HU", "IE"),
    *("IS", "IT", "LI", "LT", "LU", "LV", "MT", "NL", "NO", "PL", "PT", "RO", "SE", "SI", "SK"),
)
"""The countries whose accounts need no BIC in a QR code."""
_MAX_QR_AMOUNT = Decimal("999999999.99")


@dataclass(frozen=True)
class Transfer:
    """The bank details with which a customer pays into a balance."""

    farmer_tid: int
    account: str  # in the farmer's words; can be empty
    iban: str  # can be empty
    holder: str
    reference: str
    amount: str  # empty if the customer has named none
    currency: str

    def make_qr_code(self) -> QRCode | None:
        """Return the EPC code that banking apps scan. It needs an IBAN of the EEA, and an amount in EUR."""
        from segno.helpers import make_epc_qr  # slow to load

        is_payable = self.iban.startswith(_EEA) and self.currency == "EUR"
        if not (is_payable and self.amount) or Decimal(self.amount) > _MAX_QR_AMOUNT:
            return None
        try:
            return make_epc_qr(self.holder, self.iban, Decimal(self.amount), reference=self.reference, encoding="utf-8")
        except ValueError:  # the holder's name has too many bytes
            return None


def draft_transfer(manager: Manager, customer_tid: int, farm: str, amount: str = "") -> Transfer:
    """Return how a customer pays into her balance at a farm. Raise `Conflict` if the farm offers none."""
    entry = manager.directory.get_farm(drafts.farm_of(manager, farm))
    listed = manager.balances_list(farmer_tid=entry.threebot_id, customer_tid=customer_tid)
    terms = manager.farms_terms(farm_id=entry.id)
    if not (terms.prepaid and terms.currency):
        raise Conflict(f"farm {entry.name} offers no balances; pay each of its bills, or ask its farmer")
    in_use = _list_used_currencies(listed, entry.id)
    currency = terms.currency if terms.currency in in_use or not in_use else in_use[0]
    if amount.strip():
        amount, currency = _read_money(amount, currency)
        if currency not in (terms.currency, *in_use):
            raise InputError(f"is in {currency}, but the farm asks for {terms.currency}", path="amount")
    return Transfer(
        entry.threebot_id, terms.account, terms.iban, terms.holder, listed.reference, amount.strip(), currency
    )


def _list_used_currencies(listed: BalanceList, farm_id: int) -> list[str]:
    """Return the currencies of the balances at a farm that renew apps. An app keeps that of its order."""
    return [balance.currency for balance in listed.balances if balance.farm_id == farm_id and Decimal(balance.monthly)]


def draft_deposit(
    manager: Manager, farmer_tid: int, farm: str, customer: str, amount: str, *, source: str, back: bool = False
) -> Deposit:
    """Return the deposit that a farmer has to sign. ``customer`` is the customer's name, id or reference."""
    customer_tid, listed = _find_customer(manager, farmer_tid, customer)
    earlier = {str(balance.farm_id): balance.currency for balance in listed.balances}
    if back and farm in earlier:  # the farm may be gone
        farm_id = int(farm)
        usual = earlier[farm]
    else:
        farm_id = drafts.farm_of(manager, farm)
        usual = manager.farms_terms(farm_id=farm_id).currency or earlier.get(str(farm_id), "")
    if not usual:
        raise Conflict("the farm has no prices, so no balance can pay for anything there; set its prices first")
    others = [currency for currency in _list_used_currencies(listed, farm_id) if currency != usual]
    if others and not money_in(amount, _FINEST, path="amount")[1]:
        readings = " or ".join(f'"{amount.strip()} {currency}"' for currency in (*others, usual))
        raise InputError(
            f"is ambiguous, as apps of this customer renew in {others[0]}: write {readings}", path="amount"
        )
    number, currency = _read_money(amount, usual)
    if back:
        number = f"-{number}"
    deposit = Deposit(farmer_tid, farm_id, customer_tid, listed.reference, currency, number, " ".join(source.split()))
    check_deposit(deposit)
    return deposit


def submit_deposit(calls: CallMethods, deposit: Deposit, key: Key) -> CountedDeposit:
    """Sign a deposit with its farmer's key, and let the server count it."""
    text = deposit.encode()
    return calls.sign_deposit(json=text, signature=sign_deposit(key, text))


def _find_customer(manager: Manager, farmer_tid: int, text: str) -> tuple[int, BalanceList]:
    """Return the id of a customer, and her balances at a farmer."""
    if not is_reference(text):
        tid = drafts.user_of(manager, text.strip())
        return tid, manager.balances_list(farmer_tid=farmer_tid, customer_tid=tid)
    reference, tid = read_reference(text, "customer")
    listed = manager.balances_list(farmer_tid=farmer_tid, customer_tid=tid)
    if listed.reference != reference:
        raise NotFound("nobody at this grid has this reference; give the customer's name", path="customer")
    return tid, listed


def _read_money(text: str, usual_currency: str) -> tuple[str, str]:
    """Return a positive amount and its currency."""
    _, named = money_in(text, _FINEST, path="amount")
    currency = named or usual_currency
    digits = digits_of(currency, "amount")
    amount, _ = money_in(text, digits, path="amount")
    plain = f"{amount.normalize():f}"
    check_amount(plain)
    return f"{scale_amount(plain, currency, digits):f}", currency


def list_balances(calls: CallMethods, *, farmer_tid: int = 0, customer_tid: int = 0) -> list[Balance]:
    """Return the balances that the caller may read."""
    return calls.balances_list(farmer_tid=farmer_tid, customer_tid=customer_tid).balances


def describe_reach(balance: Balance) -> str:
    """Return how long a balance lasts, as the end of a sentence."""
    numbers = ", ".join(map(str, balance.unpaid))
    unpaid = f"does not renew reservation{'s' if len(balance.unpaid) > 1 else ''} {numbers}"
    if balance.lasts_until:
        return f"lasts until {date(balance.lasts_until)}" + (f", and {unpaid}" if numbers else "")
    if numbers:
        return f"{unpaid}, but covers the others" if Decimal(balance.monthly) else unpaid
    return "covers all renewals" if Decimal(balance.monthly) else "has no app to renew"


class StatementLine(NamedTuple):
    """One entry in the statement of a customer's prepaid balance, paired with that balance."""

    balance: Balance
    entry: BalanceEntry


STATEMENT: Mapping[str, Callable[[StatementLine], str]] = {
    "time (UTC)": lambda line: date(line.entry.epoch).removesuffix(" UTC"),
    "farmer": lambda line: line.balance.farmer,
    "customer": lambda line: line.balance.customer,
    "kind": lambda line: line.entry.kind,
    "amount": lambda line: line.entry.amount,
    "currency": lambda line: line.balance.currency,
    "for": lambda line: line.entry.text,
    "receipt": lambda line: line.entry.json,
    "signature": lambda line: line.entry.signature,
}
"""The columns of a statement, for tables and CSV."""


def read_statement(calls: CallMethods, farmer_tid: int, customer_tid: int) -> list[StatementLine]:
    """Return the entries of a customer's balances at a farmer."""
    listed = calls.balances_list(farmer_tid=farmer_tid, customer_tid=customer_tid, entries=True)
    return [StatementLine(balance, entry) for balance in listed.balances for entry in balance.entries]
