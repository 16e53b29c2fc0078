"""Changes are signed in Chromium, with the keys of their customer, their co-signer and their farmer."""

import base64
import re
from urllib.parse import unquote

import pytest
from nacl.public import PrivateKey
from support.money import set_prices
from support.revisions import App
from support.world import World

from ..browsers import add_key, browser, download, expect, findings, open_page, read_code
from ..choir import Choir

__all__ = ["browser", "open_page"]
pytestmark = pytest.mark.browser


@pytest.fixture
def app():
    """An app to whose changes bob has to agree, in a grid whose dashboard is served."""
    with World(settings={"http": "127.0.0.1:0"}) as world:
        set_prices(world)
        yield App(world, signing_request_delete={"signers": [world.bob.tid], "quorum_min": 1})


@pytest.mark.long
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
    expect(page.locator("#waiting")).to_contain_text("Revision 3 waits for frank.3bot to confirm payment")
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


@pytest.fixture
def choir():
    """An app that `up` ordered, in a grid whose dashboard is served."""
    with World(settings={"http": "127.0.0.1:0"}) as world:
        yield Choir(world)


def test_a_customer_changes_an_app_and_rolls_it_back_with_her_key(choir, open_page):
    page = open_page(choir.world.manager.addresses[0], "/reservations/1/change")
    web = page.get_by_role("group", name="web")
    web.get_by_label("Image").fill("registry.example/a-team-with-a-long-name/a-project-with-a-long-name/songbook:2.5")
    web.get_by_text("Command and variables").click()
    web.get_by_label("Sealed variables").fill("TOKEN=\nMODE=\nMAIL=hunter2")
    assert findings(page) == []
    for button in ("Review the change", "Back to the form", "Review the change"):
        page.get_by_role("button", name=button).click()
    add_key(page, choir.world.alice)
    expect(page.get_by_role("button", name="Sign the change")).to_be_visible()
    assert findings(page) == []
    page.get_by_role("button", name="Sign the change").click()
    page.wait_for_url("**/reservations/1")
    assert choir.history().revisions[1].plan[0].fields == ["flist", "secret_environment.MAIL"]
    choir.work()

    page.goto("/reservations/1/rollback")
    assert findings(page) == []
    page.get_by_role("button", name="Review the change").click()
    page.get_by_role("button", name="Sign the change").click()
    page.wait_for_url("**/reservations/1")
    assert (choir.history().current, choir.up()) == (3, [])
    assert not [each for each in page.sent if choir.world.alice.key.seed_hex() in each]


@pytest.mark.long
def test_a_new_device_gets_a_file_whose_private_key_never_leaves_the_browser(choir, open_page):
    page = open_page(choir.world.manager.addresses[0], "/reservations/1/device")
    page.get_by_label("Name of the device").fill("Phone")
    assert findings(page) == []
    page.get_by_role("button", name="Review the change").click()
    add_key(page, choir.world.alice)
    page.get_by_role("button", name="Sign the change").click()
    file = download(page)
    assert (read_code(page), findings(page)) == (file, [])
    secret = re.search(r"PrivateKey = (\S+)", file)[1]
    (device,) = choir.text()["devices"]
    assert base64.b64decode(device["public_key"]) == bytes(PrivateKey(base64.b64decode(secret)).public_key)
    assert not [each for each in page.sent if secret in unquote(each)]

    other = open_page(choir.world.manager.addresses[0], page.url)
    expect(other.get_by_text("Only the browser or the computer that added")).to_be_visible()
    other.evaluate("file => { localStorage['order 1'] = file; }", file)  # as after ordering
    other.reload()
    assert download(other) == file
    page.get_by_role("button", name="Remove…").click()
    page.get_by_role("button", name="Sign the change").click()
    page.wait_for_url("**/reservations/1")
    assert "devices" not in choir.text()
