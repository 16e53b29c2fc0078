"""In Chromium, all pages agree on how an app and a node are doing, and have no button that can only fail."""

import pytest
from support.money import DAY, deposit, set_prices
from support.revisions import App
from support.suspensions import suspend

from workloadmanager.common.words import date
from workloadmanager.engine import expire_due

from ..browsers import browser, expect, fill, findings, open_page, press
from ..choir import Choir
from ..order.steps import build
from .served import served, visit

__all__ = ["browser", "open_page", "served", "visit"]
pytestmark = pytest.mark.browser


def test_every_page_says_that_a_suspended_app_is_so_and_when_its_data_is_erased(served, visit):
    suspend(App(served))
    erased = served.clock.now + 7 * DAY
    page = visit("operator", "/now")
    expect(page.locator("main")).to_contain_text(f"app: Suspended, to be erased {date(erased)}")
    expect(page.locator("main")).not_to_contain_text("should extend")
    assert findings(page) == []
    for path in ("/reservations", f"/nodes/{served.north.node_id}", "/people/1", "/farms/1"):
        page.goto(path)
        row = page.locator("a.row[href='/reservations/1']").last
        expect(row).to_contain_text("Suspended")
        assert row.locator("time").get_attribute("datetime")[:10] == date(erased)[:10], path


def test_a_node_retires_and_is_retired_in_each_list_and_resuming_it_saves_its_app(served, visit):
    app = App(served)
    served.clock.now += DAY - served.clock.now % DAY - 3600
    path = f"/nodes/{served.north.node_id}"
    tomorrow = date(served.clock.now + 3600)[:10]
    page = visit("frank", f"{path}/retire")
    fill(page, {"Why, for the customers": "I move", "The day on which it retires (UTC)": tomorrow})
    press(page, "Pause it, and tell the customers")
    expect(page.get_by_role("link", name="Order here…")).to_have_count(0)
    press(page, "Retire, or give a reason…")
    expect(page.get_by_label("Why, for the customers")).to_have_value("I move")
    expect(page.get_by_label("The day on which it retires")).to_have_value(tomorrow)
    for word in ("Retires on", "Retired"):
        served.call("nodes_update_total_capacity", node_id=served.north.node_id, resource={"hru": 100})
        for each in ("/nodes", "/farms/1", "/people/5", path):
            listed = visit("operator", each)
            expect(listed.locator("main")).to_contain_text(word)
            listed.close()
        served.clock.now += 3600
        expire_due(served.context())
    assert served.status(app.reservation).state == "suspended"
    page.goto(path)
    expect(page.locator("main")).not_to_contain_text("goes on")
    assert findings(page) == []
    page.get_by_role("button", name="Resume").click()
    expect(page.get_by_role("link", name="Order here…")).to_be_visible()
    assert not served.status(app.reservation).kept_until


def test_the_search_finds_what_lists_and_payments_show(served, visit):
    App(served)
    for description in ("Grüße  aus Gent", "Twins", "Twins"):
        served.bring("pay", served.order(description=description))
    reference = served.call("balances_list", farmer_tid=served.frank.tid, customer_tid=served.bob.tid).reference
    node_id = served.north.node_id
    found = {"App": "reservations/1", "grüße aus gent": "reservations/2", "order 2 extension 1": "reservations/2"}
    found |= {"Bob.3bot": "people/2", reference: "people/2", f"{node_id[:6]}…{node_id[-4:]}": f"nodes/{node_id}"}
    page = visit("operator", "/reservations")
    for text, path in (found | {"twins": "search?*"}).items():
        page.goto("/reservations")
        page.get_by_role("searchbox").fill(text)
        page.keyboard.press("Enter")
        page.wait_for_url(f"**/{path}", timeout=20_000)
    expect(page.locator("a.res")).to_have_count(2)
    assert findings(page) == []


@pytest.mark.parametrize("name", ["alice", "frank", "operator"])
def test_no_page_leads_to_a_refusal_after_a_node_is_lost_another_paused_and_balances_have_ended(served, visit, name):
    choir = Choir(served)
    served.call("farms_accept", farm_id=1, prepaid=True)
    deposit(served, "50")
    served.call("farms_accept", farm_id=1, prepaid=False)
    served.call("nodes_remove", node_id=served.south.node_id, lost=True)
    served.call("nodes_pause", node_id=served.north.node_id)
    page = visit(name, f"/reservations/{choir.id}")
    seen = set()
    waiting = {"/", "/balances", "/nodes", f"/reservations/{choir.id}"}
    while waiting:
        seen.add(path := waiting.pop())
        reply = page.request.get(path)
        assert reply.ok, path
        if "html" in reply.headers["content-type"]:
            assert "no machine of its network" not in reply.text().lower(), path
            script = (
                "html => [...new DOMParser().parseFromString(html, 'text/html').querySelectorAll('a[href^=\"/\"]')]"
            )
            waiting |= set(page.evaluate(f"{script}.map(a => a.getAttribute('href'))", reply.text())) - seen
    assert len(seen) > 15
    assert not [path for path in seen if path.startswith("/order?node=") and served.north.node_id in path]


def test_an_app_that_no_device_can_reach_offers_to_add_none_and_names_the_extension_that_is_paid_back(served, visit):
    set_prices(served)
    app = App(served)
    page = visit("alice", "/reservations/1")
    expect(page.get_by_text("The remaining days are not paid back.")).to_be_visible()
    expect(page.get_by_role("link", name="Add a device…")).to_have_count(0)
    for purpose, person in (("extend", served.alice), ("extend-paid", served.frank)):
        served.answer(purpose, app.reservation, person, until=served.clock.now + 60 * DAY)
    expect(page.get_by_text("You get 1.00 EUR back for time that has not begun")).to_be_visible()


def test_prices_in_two_currencies_have_their_units_and_a_phone_shows_all_tabs(served, visit, open_page):
    build(served).call("farms_edit", farm_id=2, resource_prices=[{"currency": "USD", "cru": 2}])
    prices = open_page(served.manager.addresses[0]).get_by_role("region", name="Farms and prices")
    for price in ("3.00 EUR", "2.00 USD"):
        expect(prices.get_by_role("cell", name=price, exact=True).first).to_be_visible()
    expect(visit("operator", "/now", width=375).get_by_role("link", name="Health")).to_be_in_viewport(ratio=1)
