"""Apps, where users begin, and the menu."""

import re

import pytest
from support.http_app import SECRET, Server
from support.money import set_prices
from support.sites import Website, offer_gateway, site
from support.world import NOW

from ..conftest import looking

DAYS = {"expiration_provisioning": NOW + 2 * 86400, "expiration_reservation": NOW + 30 * 86400}


@pytest.fixture
def read(new_world):
    """Read a page as somebody, by default as the customer."""
    secrets = {f"user:{getattr(new_world, name).tid}": f"{name}-{SECRET}" for name in ("alice", "bob", "frank")}
    server = Server(new_world, secrets=secrets | {"operator": f"operator-{SECRET}"})
    yield lambda path, name="alice": looking(server)(path, secret=name and f"{name}-{SECRET}", follow_redirects=True)
    server.stop()


def menu(page):
    """The entries of the main menu, each with the number of things that wait there."""
    text = re.search('<nav id="menu".*?</nav>', page.response.text, re.DOTALL)[0]
    return " ".join(re.sub('<span class="badge" hidden>0|waiting for you|<[^>]*>', " ", text).split())


def test_users_begin_at_their_apps_and_a_farmer_without_apps_at_her_farm(new_world, read):
    for path in ("/", f"/people/{new_world.alice.tid}"):
        assert read(path).response.url.path == "/apps"
    assert "Nothing runs for you yet" in read("/")
    assert read("/", "frank").response.url.path.startswith("/farm")
    new_world.alice = new_world.frank
    new_world.register()
    assert read("/", "frank").response.url.path == "/apps"


def test_who_is_no_user_has_no_apps(read):
    assert read("/apps", "").response.url.path == "/login"
    assert read("/apps", "operator").response.url.path == "/reservations"


def test_the_menu_fits_the_role_and_counts_what_waits(new_world, read):
    new_world.bring("pay", new_world.order(**DAYS))
    assert menu(read("/apps")) == "Apps 1 Order Grid"
    assert menu(read("/apps", "frank")) == "Farm 1 Apps Order Grid"
    assert menu(read("/now", "operator")) == "Order Grid"
    grid = {"/reservations", "/nodes", "/people"}
    assert (grid < set(read("/now").links), grid & set(read("/apps").links)) == (True, set())
    assert "Waiting for you" not in read("/apps", "frank"), "Farm has that"


def test_an_app_has_its_name_link_state_and_end(new_world, read):
    offer_gateway(new_world, new_world.south)
    Website(new_world, site(new_world))
    page = read("/apps")
    assert "Apps app choir.gw.example ↗ No backups Running ends 14 Feb , in 30 days" in page
    assert "https://choir.gw.example" in page.links
    assert "choir" not in read("/apps", "frank")


def test_a_service_that_failed_waits_for_a_change(new_world, read):
    made = new_world.bring("deploy", new_world.every_kind(description="Choir", **DAYS))
    new_world.report(f"{made.id}-2", new_world.north, "error", message="there is no image ngnix")
    page = read("/apps")
    assert "Waiting for you Choir does not run service 1-2: there is no image ngnix Change…" in page
    assert "Choir Only for your devices No backups Failed" in page
    assert f"/reservations/{made.id}/change" in page.links


def test_ended_apps_have_a_page_of_their_own_and_many_apps_several(new_world, read):
    new_world.bring("deleted", new_world.order(description="Choir"))
    page = read("/apps")
    assert ("Choir" in page, "/apps?ended=1" in page.links) == (False, True)
    assert "Choir it was deleted, or its time was over Ended" in read("/apps?ended=1")
    first, *_ = (new_world.register(new_world.order(**DAYS)) for _ in range(51))
    assert f"/apps?cursor={first.id}" in read("/apps").links
    assert repr(read(f"/apps?cursor={first.id}")).count("No public name") == 1


def test_a_customer_is_not_offered_the_buttons_of_her_farmer(new_world, read):
    new_world.bring("pay", new_world.order(**DAYS))
    page = read(f"/people/{new_world.frank.tid}")
    assert "1 thing waits for frank.3bot" in page
    assert ("Confirm…" in page, [each for each in page.links if "/sign?" in each]) == (False, [])


def test_an_app_that_ends_soon_has_the_price_of_30_more_days_if_it_has_one(new_world, read):
    new_world.bring("deploy", new_world.order(description="Unpriced", **DAYS))
    set_prices(new_world)
    made = new_world.bring("deploy", new_world.order(description="Choir", **DAYS))
    new_world.clock.now += 27 * 86400
    (price,) = new_world.call(
        "reservation_get", reservation_id=made.id, status=True, until=NOW + 60 * 86400
    ).status.added
    page = read("/apps")
    assert f"Choir ends in 3 days Then its data is erased. 30 more days cost {price.amount} EUR. Extend…" in page
    assert "Unpriced ends in 3 days Then its data is erased. It is not renewed. Extend…" in page


def test_a_newcomer_is_offered_messages_if_the_server_sends_any_and_until_she_has_chosen(new_world, read):
    assert "/notifications" not in read("/apps").links
    new_world.manager._runtime.context.services = {"mail": "mailto://mail.example/?to={address}"}
    page = read("/apps")
    assert ("Messages to you can say when your app runs" in page, "/notifications" in page.links) == (True, True)
    new_world.call("users_set_notifications", tid=new_world.alice.tid, service="mail", address="alice@example.org")
    assert "/notifications" not in read("/apps").links
    assert "/notifications" in read("/apps", "bob").links


def test_an_open_page_learns_whether_something_has_changed_since_it_was_made(new_world, new_server):
    asked = {"page-seen": re.search('data-seen="(.+?)"', new_server("GET", "/reservations").text)[1]}
    assert new_server("GET", "/reservations", headers=asked).status_code == 204
    new_world.register()
    assert new_server("GET", "/reservations", headers=asked).status_code == 205
