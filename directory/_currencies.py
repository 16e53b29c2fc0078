"""The currencies that a farm can ask for: those that its model names, and all of ISO 4217."""

from ..common.words import shown
from ..errors import InputError
from ..schema import near_miss

MODEL_CURRENCIES = ("EUR", "USD", "TFT", "AED", "GBP")
"""The currencies that the entry of a farm can have. Amounts in them have two digits after the decimal point."""


def digits_of(currency: str, path: str) -> int:
    """Return how many digits follow the decimal point in a currency. Raise `InputError` for an unknown code."""
    if currency in MODEL_CURRENCIES:
        return 2
    from iso4217 import Currency  # slow to import, and rarely needed

    known = {each.code: each.exponent for each in Currency if each.exponent is not None}  # gold has none
    if currency not in known:
        message = f"must be TFT or a currency code of ISO 4217, such as EUR, CHF or JPY, not {shown(currency)}"
        raise InputError(f"{message}{near_miss(currency, known)}", path=path)
    return known[currency]
