"""In Chromium, a customer turns on backups to her store, and restores one."""

import pytest
from support.backups import make_snapshot
from support.world import World

from workloadmanager import drafts

from ..browsers import browser, expect, findings, open_page
from ..choir import Choir
from .apps import Vault, read_login

__all__ = ["browser", "open_page"]
pytestmark = [pytest.mark.browser, pytest.mark.long]


@pytest.fixture
def choir():
    with World(settings={"http": "127.0.0.1:0"}) as world:
        yield Choir(world)


def turn_on(page, choir, vault):
    page.get_by_role("link", name="Backups…").click()
    page.get_by_role("link", name="Turn on…").click()
    page.get_by_label("An S3 bucket").check()
    assert findings(page) == []
    page.get_by_label("Your store vault").check()
    expect(page.get_by_label("Address")).to_be_hidden()
    page.get_by_role("button", name="Review the change").click()
    expect(page.get_by_label("Go on with the key of")).to_be_focused()
    page.keyboard.insert_text(choir.world.alice.key.seed_hex())
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", name="Give choir a login at vault?")).to_be_visible()
    page.get_by_role("button", name="Sign the change").click()
    page.wait_for_url("**/backups/setup?place=*")
    vault.work()
    page.get_by_role("button", name="Review the change").click()
    expect(page.get_by_role("button", name="Sign the change")).to_be_visible()
    assert findings(page) == []
    page.get_by_role("button", name="Sign the change").click()
    page.wait_for_url("**/reservations/1")
    choir.answer("change-paid", choir.world.frank)


def test_she_turns_on_backups_with_the_credentials_of_the_command_line_and_restores_one(choir, open_page):
    world = choir.world
    vault = Vault(choir)
    page = open_page(world.manager.addresses[0], "/reservations/1")
    turn_on(page, choir, vault)
    (url,) = drafts.list_stores(world.manager, world.alice.tid)[0].repositories
    credentials = drafts.derive_credentials(world.alice.key, url.rpartition("/")[2])
    login = read_login(choir)
    assert (login["RESTIC_PASSWORD"], login["RESTIC_REST_PASSWORD"]) == credentials
    assert not [sent for sent in page.sent if world.alice.key.seed_hex() in sent]

    snapshots = [make_snapshot(world.clock.now - 720 - 3600 * hours) for hours in range(9)]
    choir.work(backup={"reservation_id": choir.id, "repository": url, "snapshots": snapshots})
    expect(page.get_by_role("heading", name="Last backup: 12 minutes ago")).to_be_visible()
    assert findings(page) == []
    page.get_by_role("link", name="Backups…").click()
    page.get_by_role("radio", checked=True).press("ArrowDown")
    assert findings(page) == []
    page.keyboard.press("Enter")
    expect(page.get_by_role("button", name="Sign, and replace the data")).to_be_visible()
    assert findings(page) == []
    page.get_by_role("button", name="Sign, and replace the data").click()
    page.wait_for_url("**/reservations/1")
    assert choir.text()["options"][-1]["restore"] == {"snapshot": snapshots[1]["id"], "number": 3}
