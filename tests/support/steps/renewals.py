"""Apps that renew themselves, and the days that pass."""

import pytest
from support.money import DAY, deposit, set_prices, sign_renewals
from support.revisions import App
from support.sites import Website, offer_gateway, site
from support.world import NOW


@pytest.fixture
def app(new_world):
    """It is paid for 30 days, with 1 EUR, and renews itself."""
    set_prices(new_world)
    return renew(App(new_world, grace=True))


@pytest.fixture
def website(new_world):
    """The same with a gateway of grace. Frank trusts its customer."""
    set_prices(new_world)
    offer_gateway(new_world, new_world.south)
    return trust(renew(Website(new_world, site(new_world), grace=True)))


def renew(app, person=None, **signed):
    app.world.call("sign_renew", **sign_renewals(app.reservation, person or app.world.alice, **signed))
    return app


def trust(app, farm_id=1):
    app.world.call("farms_accept", farm_id=farm_id, add=[app.world.alice.tid])
    return app


def prepay(world, amount):
    """Deploy an app of 1 EUR for 30 days, which renews itself from a balance."""
    set_prices(world)
    world.call("farms_accept", farm_id=1, prepaid=True)
    deposit(world, amount)
    return renew(App(world, grace=True))


def day(number):
    return NOW + number * DAY


def status_on(app, number):
    app.world.clock.now = day(number)
    app.queued()  # its node stays online
    return app.status()


def list_tasks(status):
    return [task.does for task in status.tasks if task.who.isdecimal()]


def list_calls(app):
    return [entry.call for entry in app.world.get(app.reservation).history]
