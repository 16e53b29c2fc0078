"""Durations as people write them."""

import pytest

from workloadmanager.amounts import duration_in, seconds_in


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
