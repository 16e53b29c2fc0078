"""A grid with prices, whose people get mail."""

import pytest
from support.money import set_prices
from support.notifying import NotifiedWorld, check
from support.receivers import serving_mail


@pytest.fixture
def grid():
    """A grid in which north has prices."""
    with NotifiedWorld() as grid:
        set_prices(grid)
        yield grid


@pytest.fixture
def mail():
    """A mail server."""
    with serving_mail() as server:
        yield server


@pytest.fixture
def notify(grid, mail):
    """Lets the notifier check, and returns the texts of the mails that it sent."""
    notifier = grid.notifier(mail=mail.url)

    def read():
        check(notifier)
        return [text for _, _, text in iter(lambda: None if mail.is_empty() else mail.next(), None)]

    return read
