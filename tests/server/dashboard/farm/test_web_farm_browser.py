"""A newcomer offers a machine in Chromium, and looks after her farm."""

import pytest
from support.money import set_prices
from support.revisions import App
from support.world import World, key_of

from ..browsers import browser, expect, findings, join, open_page

__all__ = ["browser", "open_page"]
pytestmark = [pytest.mark.browser, pytest.mark.long]

MACHINE = key_of("new").node_id
TYPED = {"Name of the farm": "mill-loft", "Where it is": "Ghent, Belgium", "Core": "1,50", "GiB of memory": "1"}
TYPED |= {"GiB of disk": "0,10", "Account": "BE00 1234 5678 9012", "Contact": "oda@mill.example"}


@pytest.fixture
def grid():
    """A grid with a dashboard, and an address for machines."""
    with World(settings={"http": "127.0.0.1:0", "gedis": "tcp://127.0.0.1:0"}) as world:
        yield world


def test_a_newcomer_joins_offers_a_machine_and_pauses_it(grid, open_page):
    page = open_page(next(each for each in grid.manager.addresses if each.startswith("http")), "/offer")
    join(page, "Oda")
    page.get_by_role("link", name="Continue").click()
    for label, text in TYPED.items():
        page.get_by_label(label, exact=True).fill(text)
    expect(page.locator("#example")).to_contain_text("3.00 EUR")
    assert findings(page) == []
    page.get_by_role("button", name="Create the farm").click()
    token = page.locator("#join-command").inner_text().split()[-1]
    assert findings(page) == []
    grid.call("nodes_join", node_id=MACHINE, token=token)
    grid.call("nodes_update_total_capacity", node_id=MACHINE, resource={"cru": 16, "mru": 31, "sru": 450})
    expect(page.locator("#arrival")).to_contain_text("has joined")
    expect(page.locator("#join-command")).to_be_hidden()
    grid.call("farms_accept", farm_id=4, add=[grid.alice.tid])
    disk = {"workload_id": 1, "node_id": MACHINE, "size": 10, "type": "SSD"}
    grid.register_signed(grid.order(description="x" * 70, volumes=[disk], signing_request_provision={}))
    page.get_by_role("link", name="Go to your farm").click()
    page.get_by_role("button", name="Pause").click()
    expect(page.locator(".machine")).to_contain_text(["Paused", "Starting"])
    assert findings(page) == []
    assert [each for each in page.sent if token in each] == []


def test_a_farmer_suspends_and_resumes_an_app_refuses_its_customer_and_retires_the_node(grid, open_page):
    page = open_page(next(each for each in grid.manager.addresses if each.startswith("http")), "/offer")
    join(page, "Oda")
    grid.call("farms_edit", farm_id=1, farmer_tid=grid.call("users_list", name="Oda").users[0].id)
    set_prices(grid)
    grid.call("farms_accept", farm_id=1, add=[grid.alice.tid])
    App(grid)

    def act(path, link, typed, button, outcome):
        page.goto(path)
        page.get_by_role("link", name=link).first.click()
        for label, text in typed.items():
            page.get_by_label(label).fill(text)
        assert findings(page) == []
        page.get_by_role("button", name=button).click()
        expect(page.locator("main")).to_contain_text(outcome)

    act("/reservations/1", "Suspend…", {"Why": "<b>spam</b>"}, "Suspend", "Reason: <b>spam</b>")
    act("/reservations/1", "Resume…", {}, "Resume", "resumed it")
    act(f"/nodes/{grid.north.node_id}", "Retire", {"Why": "old", "The day": "20 days"}, "Pause it", "until it retires")
    act("/farms/1", "Add…", {"can owe": "12,50"}, "Limit the credit", "up to 12.50 EUR")
    act("/farms/1", "Refuse…", {"name": " alice.3bot "}, "Refuse", "Admit")
    page.get_by_role("button", name="Admit").click()
    expect(page.locator("main")).to_contain_text("You refuse nobody")
