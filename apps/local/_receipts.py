"""Keeps the receipts of deposits on this computer, and submits those again that a restored server has forgotten."""

import csv
import hashlib
import io
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path
from typing import NamedTuple

import msgspec

from ...common.private_files import replace_private_file
from ...common.text_files import unescape_semicolons
from ...errors import Conflict, InputError, NotFound, PermissionDenied, Unavailable, WorkloadManagerError, in_words
from ...models.calls import CallMethods
from ...models.replies import BalanceList
from ...rules.money._deposits import Deposit, read_deposit
from ...rules.money._draws import BalanceKey
from .._balances import StatementLine


class DepositReceipt(msgspec.Struct, frozen=True):
    """A farmer's signed record of a payment into a prepaid balance, as the arguments of `sign_deposit`."""

    json: str
    signature: str


class ResendResult(NamedTuple):
    """The result of sending saved receipts of deposits to a restored server again: counted, refused or not sent."""

    counted: list[Deposit]
    refused: list[tuple[Deposit, WorkloadManagerError]]
    foreign: list[Deposit]  # no user of this grid has their reference, so they were not sent


class ReceiptFolder:
    """The folder on this computer that keeps the receipts of deposits into prepaid balances.

    The receipts of all grids, each in a file of its own. The reference tells whose they are.
    """

    def __init__(self, path: Path) -> None:
        self._path = path

    def keep(self, lines: Iterable[StatementLine]) -> None:
        """Store the receipts in a statement. Raise `Unavailable` if the folder cannot be written."""
        for _, entry in lines:
            if not entry.json:
                continue
            name = hashlib.sha256(entry.json.encode()).hexdigest()
            file = self._path / f"{read_deposit(entry.json).reference}-{name}.json"
            try:
                self._path.mkdir(mode=0o700, parents=True, exist_ok=True)
                if not file.exists():
                    replace_private_file(file, msgspec.json.encode(DepositReceipt(entry.json, entry.signature)))
            except OSError as error:
                raise Unavailable(f"the receipts cannot be kept in {self._path}: {in_words(error)}") from error

    def read(self, reference: str = "*") -> Iterator[DepositReceipt]:
        """Yield the receipts of one customer, or all."""
        for file in sorted(self._path.glob(f"{reference}-*.json")):
            try:
                yield msgspec.json.decode(file.read_bytes(), type=DepositReceipt)
            except (OSError, msgspec.MsgspecError, UnicodeError) as error:
                raise InputError(f"the receipt {file} cannot be read; move it out of that folder") from error


def parse_receipts(text: str, source: str) -> list[DepositReceipt]:
    """Return the receipts in the CSV of a statement, also after a spreadsheet has saved it with another separator."""
    try:
        for delimiter in ",;\t":
            rows = csv.DictReader(io.StringIO(text), delimiter=delimiter, restval="")
            if {"receipt", "signature"} <= set(rows.fieldnames or ()):
                return [
                    DepositReceipt(unescape_semicolons(row["receipt"]), row["signature"])
                    for row in rows
                    if row["receipt"]
                ]
    except csv.Error as error:
        raise InputError(f"{source} is no valid CSV: {error}") from error
    raise InputError(f"{source} lacks the columns receipt and signature, which balance NAME --csv writes")


def resend_receipts(calls: CallMethods, receipts: Iterable[DepositReceipt]) -> ResendResult:
    """Submit the receipts that a server lacks.

    Each return goes as early as its balance allows, so that what waits is not paid with money that is gone.
    """

    @cache
    def look_up(farmer_tid: int, customer_tid: int) -> BalanceList:
        return calls.balances_list(farmer_tid=farmer_tid, customer_tid=customer_tid, entries=True)

    resent = ResendResult([], [], [])
    openings = dict[BalanceKey, DepositReceipt]()  # a deposit for each balance that the server lacks
    missing = dict[DepositReceipt, Deposit]()
    for receipt in receipts:
        deposit = read_deposit(receipt.json)
        listed = look_up(deposit.farmer_tid, deposit.customer_tid)
        known = [entry.json for own in listed.balances if own.currency == deposit.currency for entry in own.entries]
        if listed.reference != deposit.reference:
            resent.foreign.append(deposit)
        elif receipt.json not in known:
            missing[receipt] = deposit
            if not (known or deposit.is_return):
                openings.setdefault(deposit.key, receipt)
    returns = [receipt for receipt, deposit in missing.items() if deposit.is_return]
    for receipt in dict.fromkeys([*openings.values(), *returns, *missing]):
        try:
            if calls.sign_deposit(json=receipt.json, signature=receipt.signature).counted:
                resent.counted.append(missing[receipt])
        except (Conflict, InputError, NotFound, PermissionDenied) as error:
            resent.refused.append((missing[receipt], error))
    return resent
