"""A change is signed in Chromium, with the keys of its co-signer and its farmer."""

import pytest
from support.money import set_prices
from support.revisions import App
from world import World

from .browsers import browser, expect, findings, open_page
from .test_web_browser import add_key

__all__ = ["browser", "open_page"]
pytestmark = pytest.mark.slow


@pytest.fixture
def app():
    """An app to whose changes bob has to agree, in a grid whose dashboard is served."""
    with World(settings={"http": "127.0.0.1:0"}) as world:
        set_prices(world)
        yield App(world, signing_request_delete={"signers": [world.bob.tid], "quorum_min": 1})


def test_each_signs_the_revision_that_the_page_showed_and_no_other(app, open_page):
    world = app.world
    app.change(app.edited(4, flist="docker://registry.example/web:2"))
    page = open_page(world.manager.addresses[0], "/reservations/1/sign")
    add_key(page, world.bob)
    draft = app.without(2, 3, delete_data=[2])
    draft["volumes"].append({"workload_id": 5, "node_id": world.north.node_id, "size": 30})
    app.change(draft)
    page.get_by_role("button", name="Agree").click()
    expect(page.locator("#problem")).to_contain_text("Nothing was signed: revision 3 has replaced revision 2")
    assert not [each for each in page.sent if "/signatures/" in each]
    page.get_by_role("link", name="See what waits now").click()
    expect(page.get_by_role("heading", name="It deletes data")).to_be_visible()
    assert findings(page) == []
    page.get_by_role("button", name="Agree, and delete the data").click()
    expect(page.locator("#waiting")).to_contain_text("Version 3 waits for frank.3bot to confirm payment")
    assert findings(page) == []

    page.get_by_role("link", name="Sign…").click()
    add_key(page, world.frank)
    page.get_by_role("button", name="Confirm the payment").click()
    expect(page.locator("#revision-3")).to_contain_text("starting")
    app.work()

    app.change(app.edited(5, size=50))
    app.answer("change", world.bob)
    page.get_by_role("link", name="Sign as frank.3bot").click()
    page.get_by_role("link", name="decline it").click()
    page.get_by_label("Why, for the customer").fill("no disks left")
    page.get_by_role("button", name="Decline").click()
    expect(page.locator("#revision-4")).to_contain_text("no disks left")
    assert [each.outcome for each in app.history().revisions] == ["ok", "replaced", "ok", "declined"]
