"""From an empty phonebook to a container that answers, with two phones, a mail server and a real node."""

import re

import pytest
from support.machines.node_grids import podman

from .browsers import download, expect, findings, join, open_page, read_code
from .new_grid import DEVICE, browser, grid

__all__ = ["browser", "grid", "open_page", "podman"]
pytestmark = pytest.mark.node


def tap(page, name):
    """Tap a link or a button."""
    page.get_by_role("link", name=name).or_(page.get_by_role("button", name=name)).tap()


@pytest.mark.long
def test_two_people_with_phones_get_a_container_to_run(grid, open_page):
    assert grid.manager.phonebook.list() == []
    farmer = open_page(grid.url, **DEVICE)
    join(farmer, "Ingrid")
    tap(farmer, "Continue")
    farmer.wait_for_url("**/apps")
    tap(farmer, "Messages to you")
    farmer.get_by_label("Send them by").select_option("mail")
    farmer.get_by_label("Your address there").fill("ingrid@example.org")
    tap(farmer, "Save")
    expect(farmer.get_by_text("They wait until")).to_be_visible()
    farmer.goto(re.search(r"https://\S+", grid.mail.next()[2])[0])
    tap(farmer, "Confirm my address")
    tap(farmer, "Choose your messages")
    expect(farmer.get_by_text("You get them by mail")).to_be_visible()
    assert findings(farmer) == []
    tap(farmer, "account")
    tap(farmer, "Log out")
    grid.add_farm("Ingrid")

    customer = open_page(grid.url, **DEVICE)
    join(customer, "Kofi")
    tap(customer, "Continue")
    customer.get_by_role("navigation", name="Main").get_by_role("link", name="Order").tap()
    customer.get_by_label("Name", exact=True).fill("Choir website")
    customer.get_by_label("Image").fill("example/choir:1")
    customer.get_by_label("Volume", exact=True).fill("1")
    tap(customer, "Review the order")
    tap(customer, "Sign the order")
    expect(customer.get_by_text("Pay 5.10 EUR to Ingrid")).to_be_visible()

    recipients, subject, text = grid.mail.next()
    if subject.endswith("Approve it, if it is yours"):  # the notifier looked before Ingrid's node was approved
        recipients, subject, text = grid.mail.next()
    assert recipients == ["ingrid@example.org"]
    assert subject == "Order 1 (choir-website): Confirm the payment of the customer"
    farmer.goto(re.search(r"https://\S+", text)[0])
    tap(farmer, "Log in as Ingrid")
    expect(farmer.get_by_role("heading", name="Were you paid for this?")).to_be_visible()
    tap(farmer, "Confirm the payment")

    expect(customer.get_by_role("heading", level=1)).to_contain_text("Running")
    tap(customer, "First device")
    expect(customer.get_by_role("img", name="A code with the file")).to_be_visible()
    file = grid.folder / "choir.conf"
    file.write_text(download(customer))
    assert read_code(customer) == file.read_text()
    assert findings(customer) == []
    tap(customer, "Back to the app")
    logs = customer.get_by_role("region", name="Logs")
    address = customer.get_by_role("region", name="Devices").get_by_role("link", name="http://")
    output = logs.get_by_role("log", name="Log of app")
    assert grid.laptop.fetch(address.inner_text()) == ""
    expect(output).to_contain_text("ready to sing")
    grid.laptop.run("wg-quick", "up", file)
    try:
        assert findings(customer) == []
        visitor = customer.context.new_page()
        visitor.goto(address.get_attribute("href"))
        expect(visitor.get_by_text("Welcome to the choir")).to_be_visible()
        visitor.close()
        visit = re.compile(r":100\.64\.\S+ response:200")  # the node's own probe has such a line, too
        expect(output.get_by_text(visit)).to_be_visible()
    finally:
        grid.laptop.run("wg-quick", "down", file)
