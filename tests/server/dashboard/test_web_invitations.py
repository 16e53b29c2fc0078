"""People accept invitations in Chromium."""

import json

import pytest
from support.world import World, key_of

from workloadmanager.client.invitations import accept, invite, read_link
from workloadmanager.server import Gedis

from .browsers import browser, download, expect, findings, open_page

__all__ = ["browser", "open_page"]
pytestmark = pytest.mark.browser


@pytest.fixture(scope="module")
def world():
    with World({"http": "127.0.0.1:0", "gedis": Gedis(listen=(), closed=True), "newcomers": False}) as shared:
        yield shared


@pytest.fixture
def url(world):
    return world.manager.addresses[0]


def go_on_to_apps(page):
    page.get_by_role("link", name="Continue").click()
    expect(page.get_by_role("heading", name="Your apps")).to_be_visible()


def test_her_browser_makes_the_key_and_names_the_commands_for_a_terminal(world, url, open_page):
    page = open_page(url, invite(world.manager, "Zoë Ünal", url).link)
    expect(page.get_by_role("button", name="Accept the invitation")).to_be_visible()
    assert findings(page) == []
    page.get_by_role("button", name="Accept the invitation").click()
    file = json.loads(download(page))
    assert file["public_key"] == world.manager.phonebook.find("Zoë Ünal").pubkey
    expect(page.locator("#commands")).to_contain_text(f"login {url} --user 'Zoë Ünal' --key 'Zoë Ünal'")
    assert "invitation" not in page.url
    go_on_to_apps(page)
    assert not [request for request in page.sent if file["seed"] in request]


@pytest.mark.long
def test_she_brings_the_file_of_her_earlier_key(world, url, open_page, tmp_path):
    key = key_of("earlier")
    (tmp_path / "old.key").write_text(json.dumps({"name": "old", "seed": key.seed_hex()}))
    page = open_page(url, "/login")
    page.goto(invite(world.manager, "edith", url).link)
    page.get_by_text("Use a key that you have").click()
    page.locator("[type=file]").set_input_files(tmp_path / "old.key")
    go_on_to_apps(page)
    assert world.manager.phonebook.find("edith").pubkey == key.public_key


@pytest.mark.long
def test_the_key_survives_a_lost_reply(world, url, open_page):
    def lose_reply(route):
        world.manager.users_accept_invitation(invitation=read_link(link)[1].public_key, **route.request.post_data_json)
        route.abort()

    link = invite(world.manager, "omar", url).link
    page = open_page(url, link)
    page.route("**/accept", lose_reply, times=1)
    page.get_by_role("button", name="Accept the invitation").click()
    expect(page.locator("#problem")).to_contain_text("Try again")
    page.reload()
    page.get_by_role("button", name="Accept the invitation").click()
    assert json.loads(download(page))["public_key"] == world.manager.phonebook.find("omar").pubkey
    go_on_to_apps(page)


@pytest.mark.long
def test_damaged_expired_and_used_links_say_what_to_do(world, url, open_page):
    link = invite(world.manager, "nadia", url).link
    page = open_page(url, link[:-3])
    expect(page.locator("#problem")).to_contain_text("Copy all of it again")
    world.clock.now += 86_400
    page.goto(link)
    expect(page.locator("#problem")).to_contain_text("user invite nadia")
    link = invite(world.manager, "nadia", url).link
    accept(world.manager, read_link(link)[1], key_of("nadia").public_key)
    page.goto(link)
    expect(page.locator("#problem")).to_contain_text("key export nadia - --plain")
    page.locator("#seed").fill(key_of("nadia").seed_hex())
    page.locator("#seed").press("Enter")
    expect(page.get_by_role("heading", name="Your apps")).to_be_visible()
