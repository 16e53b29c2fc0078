"""A running app, whose people get mail."""

import pytest
from support.money import set_prices
from support.notifying import NotifiedWorld, check
from support.receivers import serving_mail
from support.revisions import App


@pytest.fixture
def grid():
    """A grid in which 10 GiB at north cost 1 EUR for 30 days."""
    with NotifiedWorld() as grid:
        set_prices(grid)
        yield grid


@pytest.fixture(scope="module")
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


@pytest.fixture
def running(grid, notify):
    """Starts an app whose customer, farmer and co-signer get all messages."""

    def start(**changes):
        app = App(grid, **changes)
        for person in (grid.alice, grid.bob, grid.frank):
            grid.subscribe(person)
        notify()
        return app

    return start


def titles(texts):
    """The first line of each message."""
    return [text.splitlines()[0] for text in texts]
