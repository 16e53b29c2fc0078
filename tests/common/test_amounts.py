"""Durations and money as people write them."""

from decimal import Decimal

import pytest

from workloadmanager.common.amounts import duration_in, money_in, seconds_in
from workloadmanager.errors import InputError


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("3 mins", 180),
        ("2 hrs", 7200),
        ("1h 3m", 3780),
        ("3 secs", 3),
        ("3 ms", None),
        ("1h 3ms", None),
        ("3 ss", None),
    ],
)
def test_a_single_letter_has_no_plural(text, seconds):
    assert duration_in(text) == seconds


def test_short_intervals_take_milliseconds():
    assert (seconds_in("3 ms"), seconds_in("3 mins")) == (0.003, 180)


@pytest.mark.parametrize(
    ("text", "digits", "amount", "currency"),
    [
        ("12.50", 2, "12.5", ""),
        (" eur 12,5 ", 2, "12.5", "EUR"),
        ("12,- €", 2, "12", "EUR"),
        ("1,250.00USD", 2, "1250", "USD"),
        ("1.250,75", 2, "1250.75", ""),
        ("1'250.75 CHF", 2, "1250.75", "CHF"),
        ("1,250,000", 0, "1250000", ""),
        ("1.250,-", 2, "1250", ""),
        ("1,250,000", 3, "1250000", ""),
        ("£.5", 2, "0.5", "GBP"),
        ("5 euro", 2, "5", "EUR"),
        ("1.250", 3, "1.25", ""),
        ("0.500", 2, "0.5", ""),
    ],
)
def test_money_is_read_as_bank_statements_have_it(text, digits, amount, currency):
    assert money_in(text, digits) == (Decimal(amount), currency)


@pytest.mark.parametrize(("text", "readings"), [("12.500", "12500 or 12.50"), ("€1,125", "1125 or 1.1250")])
def test_an_ambiguous_amount_is_refused_with_both_readings(text, readings):
    with pytest.raises(InputError, match=f"is ambiguous: write {readings}$"):
        money_in(text, 2)
    assert len({money_in(reading, 2) for reading in readings.split(" or ")}) == 2


@pytest.mark.parametrize("text", ["", "-3", "1.2.3", "EUR 3 USD", "three"])
def test_what_is_no_amount_is_refused(text):
    with pytest.raises(InputError):
        money_in(text, 2)
