"""The page of an app in Chromium: on every screen, while it updates itself, and with its log."""

import pytest
from support.money import set_prices
from support.revisions import FEATURES, App, offer_change
from support.waiting import until
from support.world import World, node

from ..browsers import browser, expect, findings, log_in, open_page
from .steps import CRASH, add_device, with_ssh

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


@pytest.mark.long
def test_the_page_follows_a_change_that_fails_and_keeps_open_what_was_opened(app, open_page):
    page = open_page(app.world.manager.addresses[0], "")
    log_in(page, app.world)
    expect(page.locator("h1")).to_have_text("app Running")
    expect(page.locator("#live")).to_have_text("live")
    expect(page.get_by_text("needs an upgrade")).to_be_visible()
    page.get_by_text("Technical details").click()
    app.change(app.edited(4, flist=LONG))
    expect(page.locator("h1")).to_have_text("app Changing")
    app.work(message=CRASH, reverted=True)
    expect(page.get_by_role("link", name="Roll back to revision 2…")).to_be_visible()
    expect(page.locator("#history")).to_be_visible()
    assert findings(page) == []


@pytest.mark.long
def test_a_page_without_the_key_of_the_customer_says_how_to_get_the_log(app, open_page):
    offer_change(app.world, app.world.north, [*FEATURES, "live"])
    page = open_page(app.world.manager.addresses[0], "/reservations/1")
    page.get_by_role("link", name="Log in with that key").click()
    expect(page.get_by_role("textbox", name="Your key")).to_be_visible()
    assert not any("/questions" in each for each in page.sent)


@pytest.mark.long
def test_only_a_visible_page_asks_and_it_shows_no_answer_that_the_node_has_not_signed(app, open_page):
    world = app.world
    offer_change(world, world.north, [*FEATURES, "live"])
    page = open_page(world.manager.addresses[0], "")
    page.clock.install()
    log_in(page, world)

    def answer(**fields):
        (question,) = until(lambda: world.call("tools_poll", caller=node(world.north)).questions)
        world.call("tools_answer", caller=node(world.north), question_id=question.question_id, **fields)

    expect(page.get_by_text("Asking the node")).to_be_visible()
    page.evaluate("Object.defineProperty(document, 'hidden', {value: true, configurable: true}).hidden")
    answer(answer="AAAA", signature="ab" * 64)
    expect(page.get_by_text("the node has not signed it")).to_be_visible()
    page.clock.run_for(30_000)
    assert findings(page) == []
    assert sum("/questions" in each for each in page.sent) == 1
    page.evaluate("delete document.hidden")
    page.clock.run_for(3000)
    answer(refusal="<b>no</b>")
    expect(page.get_by_text("The node refuses: <b>no</b>.")).to_be_visible()
