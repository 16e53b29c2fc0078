"""The whole way of two newcomers, in Chromium, at a closed server with TLS. Only the init system is a stand-in."""

import re
import shlex
from datetime import UTC, datetime, timedelta

import pytest
from support.closed_grid import URL, closed_grid
from support.machines.images import busybox
from support.machines.node_grids import podman
from support.waiting import until

from .browsers import PHONE, TIMEOUT, download, expect, fill, join, press, shows

__all__ = ["podman"]
pytestmark = pytest.mark.node
WELCOME, PUBLIC = "Welcome to the choir", "https://choir.gw.example"
FARM = {"Name of the farm": "Mill loft", "Where it is": "Ghent", "Account": "BE68 5390", "Contact": "oda@mill.example"}
PRICES = {"Core": "1,50", "GiB of memory": "1", "GiB of disk": "0.10"}


@pytest.fixture
def grid(podman):  # noqa: ARG001 - it has to be there
    """A grid without people, whose registry has the choir's image."""
    with closed_grid() as made:
        made.registry.push("example/choir:1", busybox({"/srv/index.html": WELCOME}))
        yield made


def front_page(browser, **device):
    """Open the front page in a browser that knows nothing."""
    page = browser.new_context(**device).new_page()
    page.set_default_timeout(TIMEOUT)
    page.goto(URL)
    return page


def offer_a_gateway(grid, farmer):
    press(farmer, "Offer a machine…")
    farmer.wait_for_url(re.compile("/login"))
    join(farmer, "Oda")
    press(farmer, "Continue")
    fill(farmer, FARM | PRICES)
    press(farmer, "Create the farm")
    *command, url, token = shlex.split(farmer.locator("#join-command").inner_text())
    assert (command, url) == (["sudo", "workloadmanager", "node", "join"], URL)
    expect(farmer.get_by_text("Waiting for the machine")).to_be_visible()
    machine = grid.add_machine()
    grid.public.dns["*.gw.example"] = machine.address
    gateway = ("--gateway-domain", "gw.example", "--acme", grid.public.authority.url, "--name-price", "0,50")
    status, printed = machine.join(url, token, *gateway, "--trial-time", "2")
    assert status == 0, printed
    expect(farmer.get_by_text("It is online, and takes orders")).to_be_visible()
    press(farmer, "Go to your farm")
    expect(farmer.get_by_role("region", name="Nodes")).to_contain_text("Online")
    return machine


def reload_offers(page):
    """Return the offers of the front page. The server caches them, so a new farm appears some seconds later."""
    page.reload()
    return page.get_by_role("region", name="Farms and prices").inner_text()


def order_with_a_typo(customer):
    """Return the file of the customer's key."""
    until(lambda: "Mill loft" in reload_offers(customer), "the offer of the new farm", interval=1)
    key_file = join(customer, "Nadia")
    press(customer, "Continue")
    customer.wait_for_url("**/apps")
    press(customer, "Order")
    fill(customer, {"Image": "example/chior:1", "Name": "choir", "Public name": "choir", "Port": "80"})
    fill(customer, {"Cores": "1", "Memory": "1", "Volume": "1"})
    expect(customer.get_by_role("region", name="Farm and price")).to_contain_text("3.10 EUR")
    press(customer, "Review the order")
    press(customer, "Sign the order")
    shows(customer, "Waiting")
    expect(customer.get_by_text("Pay 3.10 EUR to")).to_contain_text("BE68 5390")
    return key_file


def correct_the_image(customer):
    shows(customer, "Failed")
    press(customer, "Change and try again…")
    fill(customer, {"Image": "example/choir:1"})
    press(customer, "Review the change")
    press(customer, "Sign the change")
    shows(customer, "Running")


def sign_a_deposit(farmer):
    press(farmer, "Offer balances…")
    farmer.get_by_role("button", name="Offer balances").click()
    press(farmer, "Sign a deposit…")
    fill(farmer, {"Customer": "Nadia", "Amount": "20", "Source": "transfer 1"})
    press(farmer, "Review…")
    press(farmer, "Sign the receipt")
    expect(farmer.get_by_role("region", name="What is left")).to_contain_text("20.00 EUR")
    farmer.close()


def order_from_the_balance(customer):
    customer.goto(f"{URL}/order")
    fill(customer, {"Image": "example/choir:1", "Name": "band", "Public name": "band", "Port": "80", "Volume": "1"})
    press(customer, "Review the order")
    press(customer, "Sign the order")
    shows(customer, "Running")
    press(customer, "https://band.gw.example")
    expect(customer.get_by_text(WELCOME)).to_be_visible()


def add_this_device(page, key_file):
    """Log in with nothing but the file of a key. Return the WireGuard file, and the private address of the app."""
    press(page, "Log in with your key")
    page.wait_for_url(re.compile("/login"))
    page.get_by_label("File…").set_input_files({"name": "a.key", "mimeType": "text/plain", "buffer": key_file.encode()})
    page.wait_for_url("**/apps")
    press(page, "choir")
    devices = page.get_by_role("region", name="Devices")
    private = devices.get_by_role("link", name="http://10.").get_attribute("href")
    press(devices, "Add a device…")
    fill(page, {"Name of the device": "Laptop"})
    press(page, "Review the change")
    press(page, "Sign the change")
    return download(page), private


@pytest.mark.long
def test_a_farmer_offers_a_machine_and_a_customer_gets_her_website_and_keeps_her_access(grid):
    with grid.add_device(81).browser() as browser:
        farmer = front_page(browser)
        offer_a_gateway(grid, farmer)
        customer = front_page(browser, **PHONE)
        key_file = order_with_a_typo(customer)
        press(farmer, "Confirm…")
        press(farmer, "Confirm the payment")
        correct_the_image(customer)
        press(customer, PUBLIC)
        expect(customer.get_by_text(WELCOME)).to_be_visible()
        assert customer.url == f"{PUBLIC}/"
        farmer.goto(f"{URL}/farm")
        expect(farmer.get_by_text("has earned 3.10 EUR")).to_be_visible()
        expect(farmer.get_by_role("region", name="Waiting for you")).to_be_hidden()
        sign_a_deposit(farmer)
        order_from_the_balance(customer)

    laptop = grid.add_device(82)
    with laptop.browser() as browser:
        text, private = add_this_device(front_page(browser), key_file)
    assert laptop.fetch(private) == ""
    (file := laptop.home / "choir.conf").write_text(text)
    laptop.run("wg-quick", "up", file)
    until(lambda: laptop.fetch(private) == WELCOME, "an answer through the new tunnel")
    assert laptop.fetch(PUBLIC) == WELCOME


def order(customer, name, image):
    """Order an app with the public name of the choir, up to the button that leads to its review."""
    customer.goto(f"{URL}/order")
    fill(customer, {"Image": image, "Name": name, "Public name": "choir", "Port": "80", "Volume": "1"})
    press(customer, "Review the order")


@pytest.fixture
def people(grid):
    """A farmer whose machine has joined by a token from the dashboard, a customer, and that machine with the app."""
    with grid.add_device(81).browser() as browser:
        farmer = front_page(browser)
        machine = offer_a_gateway(grid, farmer)
        customer = front_page(browser)
        join(customer, "Nadia")
        sign_a_deposit(farmer)
        order(customer, "choir", "example/choir:1")
        press(customer, "Sign the order")
        shows(customer, "Running")
        farmer = farmer.context.new_page()
        farmer.set_default_timeout(TIMEOUT)
        yield farmer, customer, machine


def count_servers(machine):
    """Count the containers of the choir that run on a machine."""
    return machine.podman("ps", "--format", "{{.Image}}").count("example/choir")


@pytest.mark.long
def test_the_containers_of_a_machine_that_joined_by_a_token_stop_at_a_suspension_and_at_its_retirement(people):
    farmer, customer, machine = people
    assert count_servers(machine) == 1
    farmer.goto(f"{URL}/reservations/1/suspend")
    fill(farmer, {"Why, for the customer": "it sends spam"})
    farmer.get_by_role("button", name="Suspend").click()
    shows(customer, "Suspended")
    until(lambda: count_servers(machine) == 0, "the stop at the suspension", interval=1)
    press(farmer, "Resume…")
    farmer.get_by_role("button", name="Resume").click()
    until(lambda: count_servers(machine) == 1, "the start after the suspension", interval=1)

    farmer.goto(f"{URL}/farm")
    farmer.locator(".machine .status a").click()
    press(farmer, "Retire, or give a reason…")
    soon = datetime.now(UTC) + timedelta(seconds=70)
    fill(farmer, {"Why, for the customers": "I move", "The day on which it retires (UTC)": f"{soon:%Y-%m-%d %H:%M}"})
    press(farmer, "Pause it, and tell the customers")
    shows(customer, "Suspended")
    until(lambda: count_servers(machine) == 0, "the stop at the retirement", interval=1)
    shows(farmer, "Retired")
    farmer.get_by_role("button", name="Resume").click()
    until(lambda: count_servers(machine) == 1, "the start after the retirement was called off", interval=1)
    shows(customer, "Running")


@pytest.mark.long
def test_a_new_app_takes_a_public_name_over_at_a_real_gateway_and_only_it_shows_the_name(grid, people):
    _, customer, _ = people
    grid.registry.push("example/band:1", busybox({"/srv/index.html": "Welcome to the band"}))
    visitor = grid.add_device(82)
    until(lambda: visitor.fetch(PUBLIC) == WELCOME, "the first app")
    order(customer, "band", "example/band:1")
    customer.get_by_label("Take choir.gw.example over").check()
    press(customer, "Review the order")
    press(customer, "Sign the order")
    expect(customer.get_by_role("link", name=PUBLIC)).to_be_visible()
    assert visitor.fetch(PUBLIC) == "Welcome to the band"
    customer.goto(f"{URL}/apps")
    expect(customer.get_by_role("link", name="choir.gw.example")).to_have_count(1)
    expect(customer.locator("#a1")).to_contain_text("Reservation 2 has taken its public name over")

    customer.goto(f"{URL}/reservations/2")
    press(customer, "Delete…")
    press(customer, "Sign the deletion")
    until(lambda: visitor.fetch(PUBLIC) == WELCOME, "the first app again")
    customer.goto(f"{URL}/reservations/1")
    expect(customer.get_by_role("link", name=PUBLIC)).to_be_visible()
