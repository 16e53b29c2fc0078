"""The text with which a farmer signs money that he has received or returned (``docs/prices.md``, "Deposits")."""

import json
import re
import unicodedata
from decimal import Decimal
from typing import Annotated

import msgspec

from ...errors import InputError, printable
from ...schema import NOT_SET
from ._bank import read_reference
from ._draws import BalanceKey

MAX_SOURCE_BYTES = 200

_MAX_TEXT_LENGTH = 2048
_MAX_DIGITS = 12
_AMOUNT = re.compile(r"-?[0-9]+(\.[0-9]+)?")

_Id = Annotated[int, msgspec.Meta(ge=1, lt=NOT_SET)]


class Deposit(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Money that a farmer has received from a customer. A negative amount was returned to the customer."""

    farmer_tid: _Id
    farm_id: _Id
    customer_tid: _Id
    reference: str  # the customer's; restored servers and other grids can have the same ids
    currency: str
    amount: str
    source: str  # identifies the transfer; it counts once for each farmer

    @property
    def key(self) -> BalanceKey:
        """The balance that it changes."""
        return BalanceKey(self.farmer_tid, self.customer_tid, self.currency)

    @property
    def is_return(self) -> bool:
        """Whether it takes money out of the balance."""
        return self.amount.startswith("-")

    @property
    def source_id(self) -> str:
        """Its source, without the differences of case and spaces that arise when it is typed again."""
        return "".join(unicodedata.normalize("NFC", self.source).casefold().split())

    def is_same_money(self, other: Deposit) -> bool:
        """Return whether another deposit has the same parties, farm and amount."""
        is_same_amount = Decimal(self.amount) == Decimal(other.amount)
        return is_same_amount and (self.key, self.farm_id) == (other.key, other.farm_id)

    def encode(self) -> str:
        """Return it as the text that its farmer signs."""
        return json.dumps(msgspec.structs.asdict(self), ensure_ascii=False, separators=(",", ":"))


def deposit_bytes(text: str) -> bytes:
    """Return the bytes that the signature of a deposit covers."""
    return f"tfgrid.workloads/2 deposit\n{text}".encode()


def read_deposit(text: str) -> Deposit:
    """Parse a deposit strictly, so that a signed text has only one meaning. Raise `InputError` for an invalid one."""
    if len(text) > _MAX_TEXT_LENGTH:
        raise InputError(f"has at most {_MAX_TEXT_LENGTH} characters, not {len(text)}", path="json")
    try:
        deposit = msgspec.json.decode(text, type=Deposit)
    except (msgspec.MsgspecError, UnicodeError) as error:
        raise InputError(f"is no deposit: {printable(str(error))}", path="json") from error
    if json.loads(text, object_pairs_hook=len) != len(Deposit.__struct_fields__):
        raise InputError("has a field twice", path="json")
    check_deposit(deposit)
    reference, _ = read_reference(deposit.reference)
    return msgspec.structs.replace(deposit, reference=reference)


def check_deposit(deposit: Deposit) -> None:
    """Raise `InputError` unless a deposit has a valid amount and source."""
    check_amount(deposit.amount)
    if not deposit.source.isprintable():
        raise InputError("has an unprintable character", path="source")
    if not deposit.source_id or len(deposit.source.encode()) > MAX_SOURCE_BYTES:
        message = f"must identify the transfer in 1 to {MAX_SOURCE_BYTES} bytes, as its id or its date and sender do"
        raise InputError(message, path="source")


def check_amount(amount: str) -> None:
    """Raise `InputError` unless a text is the amount of a deposit, in any currency."""
    if not _AMOUNT.fullmatch(amount) or not Decimal(amount):
        raise InputError("must be a decimal number other than 0, such as 50 or 12.50", path="amount")
    if sum(map(str.isdigit, amount)) > _MAX_DIGITS:
        raise InputError(f"has at most {_MAX_DIGITS} digits", path="amount")


def scale_amount(amount: str, currency: str, digits: int) -> Decimal:
    """Return a valid amount with the decimal places of its currency. Raise `InputError` if it has more."""
    if len(amount.partition(".")[2]) > digits:
        raise InputError(f"has too many decimal places: {currency} has {digits}", path="amount")
    return Decimal(amount).quantize(Decimal(1).scaleb(-digits))
