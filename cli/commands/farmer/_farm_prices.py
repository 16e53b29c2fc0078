"""The prices of a farm: as farmers type them, and as people read them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from decimal import Decimal
from typing import TYPE_CHECKING, TypedDict

from ....common.amounts import amount_in, currency_in
from ....errors import InputError, printable

if TYPE_CHECKING:
    from ....models.documents import Price
    from ....models.replies import FarmTerms

UNITS = {"cru": "core", "mru": "GiB of memory", "hru": "GiB of hard disk", "sru": "GiB of SSD"}
"""The fields of a price, and what each is the price of."""

_RESOURCES = {
    "cru": ("cru", "cpu", "core", "cores"),
    "mru": ("mru", "memory", "ram"),
    "hru": ("hru", "hdd"),
    "sru": ("sru", "ssd"),
}
"""The fields of a price, with the names that people use."""
_TITLES = {"cru": "cores", "mru": "memory", "hru": "hard disk", "sru": "SSD"}
_PRICE = re.compile(r"\s*([a-z]+|[€£])\s*[:,;\s]\s*(.+)", re.IGNORECASE | re.DOTALL)
_PART = re.compile(r"([a-z]+)\s*[=:]\s*([^=:;]+?)(?:[\s,;]+(?=[a-z]+\s*[=:])|[\s,;]*$)", re.IGNORECASE)


class FarmChanges(TypedDict, total=False):
    """The changes to a farm's details and prices, from command-line options, as arguments of `farms_edit`."""

    name: str
    farmer_tid: int
    resource_prices: list[dict[str, object]]
    currency: str
    wallet_addresses: list[str]
    contact: str
    grace: int
    iban: str
    holder: str


def bank_arguments(iban: str, holder: str, wallets: Sequence[str] | None) -> FarmChanges:
    """Return the arguments of `farms_edit` for ``--iban`` and ``--holder``."""
    from ....rules.money._bank import read_iban  # slow to load

    if iban and wallets:
        raise InputError("sets the account, as --wallet does; give only one of them", path="--iban")
    changes = FarmChanges()
    if iban:
        changes["iban"] = read_iban(iban, "--iban")
    if holder:
        changes["holder"] = holder
    return changes


def price_arguments(texts: Sequence[str] | None) -> FarmChanges:
    """Return the arguments of `farms_edit` for the values of ``--price``. Prices have only the typed fields."""
    from ....directory._currencies import MODEL_CURRENCIES  # slow to load

    if texts is None:
        return {}
    prices = [dict(_price(text)) for text in texts if text]
    currencies = [str(price["currency"]) for price in prices]
    for currency in currencies:
        if currencies.count(currency) > 1:
            raise InputError(f"is given twice for {currency}; write one, as {currency}:cru=3,mru=2", path="--price")
        if currency not in MODEL_CURRENCIES and len(prices) > 1:
            message = f"a price in {currency} has to be the only one; reservations cost only the first price anyway"
            raise InputError(message, path="--price")
    if set(currencies) <= set(MODEL_CURRENCIES):
        return {"resource_prices": prices}
    del prices[0]["currency"]
    return {"currency": currencies[0], "resource_prices": prices}


def left_out(price: dict[str, object]) -> str:
    """Return a warning about the resources that a typed price does not name; empty if it names all."""
    missing = [name for name in UNITS if name not in price]
    titles = ", ".join(_TITLES[name] for name in missing)
    zeros = ",".join(f"{name}=0" for name in missing)
    return f"Left out of the price, and so free: {titles}. If you mean that, add {zeros}." if missing else ""


def costs_something(price: Price | FarmTerms) -> bool:
    """Return whether any resource has a price above 0."""
    return any((price.cru, price.mru, price.hru, price.sru))


def describe_price(price: Price | FarmTerms, digits: int = 2) -> dict[str, str] | str:
    """Return what each unit costs, with at least some digits after the decimal point; or only ``free``."""

    def amount_text(number: float) -> str:
        amount = Decimal(str(number)).normalize()
        return f"{amount:.{max(digits, -int(amount.as_tuple().exponent))}f} {price.currency!s}" if amount else "free"

    if not costs_something(price):
        return "free"
    amounts = {"cru": price.cru, "mru": price.mru, "hru": price.hru, "sru": price.sru}
    return {unit: amount_text(amounts[name]) for name, unit in UNITS.items()}


def _price(text: str) -> Iterator[tuple[str, object]]:
    """Yield the fields of a price that somebody typed: ``EUR:cru=3,mru=2``, also as ``eur cpu=3 memory=2,50``."""
    from ....directory._currencies import digits_of  # slow to load

    whole = _PRICE.fullmatch(text)
    seen = set[str]()
    if whole is None:
        raise InputError(f'"{printable(text)}" is not clear; write it as EUR:cru=3,mru=2,hru=0.05', path="--price")
    currency = currency_in(whole[1])
    yield "currency", currency
    position = 0
    while position < len(whole[2]):
        part = _PART.match(whole[2], position)
        name = next((name for name, names in _RESOURCES.items() if part and part[1].lower() in names), "")
        if part is None or not name or name in seen:
            rest = printable(whole[2][position:])
            raise InputError(f'"{rest}" is not clear; write it as cru=3,mru=2,hru=0.05,sru=0.1', path="--price")
        yield name, float(amount_in(part[2], currency, digits_of(currency, "--price"), path="--price"))
        seen.add(name)
        position = part.end()
