"""A customer turns renewals on and off with the key in her browser."""

import pytest
from support.money import FOREVER
from support.world import World

from ..browsers import browser, expect, findings, join, open_page
from ..order.steps import build

__all__ = ["browser", "open_page"]
pytestmark = pytest.mark.browser


@pytest.mark.long
def test_she_orders_with_renewals_gives_them_a_last_day_and_turns_them_off(open_page):
    with World(settings={"http": "127.0.0.1:0"}) as world:
        page = open_page(build(world).manager.addresses[0], "/login")
        join(page, "Nadia")
        page.goto("/order")
        page.get_by_role("button", name="Review the order").click()
        page.get_by_label("Let it renew itself").check()
        page.get_by_role("button", name="Sign the order").click()
        expect(page.locator("#renewal")).to_contain_text("It renews itself")
        reservation = world.call("reservation_get", reservation_id=1)
        assert world.status(reservation).renewal.until == FOREVER

        page.get_by_role("link", name="Renewals…").click()
        page.get_by_text("Choose a last day").click()
        page.get_by_label("It ends on this date").fill("2020-01-01")
        page.get_by_role("button", name="Use this date").click()
        expect(page.get_by_role("alert")).to_contain_text("give a later date")
        page.get_by_label("It ends on this date").fill("2030-01-01")
        page.get_by_role("button", name="Use this date").click()
        expect(page.get_by_role("button", name="Sign the renewals")).to_be_visible()
        assert findings(page) == []
        page.get_by_role("button", name="Sign the renewals").click()
        expect(page.locator("#renewal")).to_contain_text("It renews itself until 2030-01-01")

        page.get_by_role("link", name="Renewals…").click()
        page.get_by_role("link", name="turn them off").click()
        page.get_by_role("button", name="Turn them off").click()
        expect(page.locator("#renewal")).to_contain_text("Renewals are off")
        assert world.status(reservation).renewal.until == 0
        page.close()
