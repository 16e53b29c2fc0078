"""Numbers and their nouns agree."""

import pytest

from workloadmanager.common.words import time_left


@pytest.mark.parametrize(
    ("seconds", "text"), [(-1, "0 seconds"), (1, "1 second"), (60, "60 seconds"), (120, "2 minutes")]
)
def test_only_one_second_is_in_the_singular(seconds, text):
    assert time_left(seconds) == text
