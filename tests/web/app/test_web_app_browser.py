"""The page of an app in Chromium: on every screen, while it updates itself, and with its log."""

import pytest
from support.money import set_prices
from support.revisions import App
from support.world import World

from ..browsers import browser, expect, findings, open_page
from .test_web_app import CRASH, add_device, with_ssh

__all__ = ["browser", "open_page"]
pytestmark = pytest.mark.browser
LONG = f"docker://registry.example/{'a-long-name-' * 8}x/web:2"


@pytest.fixture
def app():
    """An app in a grid whose dashboard is served."""
    with World(settings={"http": "127.0.0.1:0"}) as world:
        set_prices(world)
        world.call("farms_edit", farm_id=1, contact="frank@north.example")
        made = App(world, description="")
        with_ssh(world)
        add_device(made)
        yield made


def test_the_page_follows_a_change_that_fails_and_keeps_open_what_was_opened(app, open_page):
    page = open_page(app.world.manager.addresses[0], "")
    page.route("http://10.1.1.1/**", lambda route: route.abort())  # this device is not connected
    page.goto("/login?by=key&next=/reservations/1")
    page.get_by_label("Your name", exact=True).last.fill("alice.3bot")
    page.get_by_role("textbox", name="Your key").fill(app.world.alice.key.seed_hex())
    page.locator("#add-key").get_by_role("button", name="Log in").click()
    expect(page.locator("h1")).to_have_text("app Running")
    expect(page.locator("#live")).to_have_text("live")
    expect(page.get_by_text("Its last lines appear here")).to_be_visible()
    expect(page.get_by_title("Log of db")).to_be_hidden()
    page.get_by_text("Technical details").click()
    app.change(app.edited(4, flist=LONG))
    expect(page.locator("h1")).to_have_text("app Changing")
    app.work(message=CRASH, reverted=True)
    expect(page.get_by_role("link", name="Roll back to revision 2…")).to_be_visible()
    expect(page.locator("#history")).to_be_visible()
    assert findings(page) == []
    page.route("http://10.1.1.1/**", lambda route: route.fulfill(body="ready to sing", content_type="text/plain"))
    page.get_by_role("navigation", name="Service").get_by_role("link", name="db").click()
    expect(page.get_by_title("Log of db").content_frame.get_by_text("ready to sing")).to_be_visible()
