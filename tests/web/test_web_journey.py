"""From an empty phonebook to a container that answers, with two phones, a mail server and a real node."""

import re
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from support.machines.images import busybox
from support.machines.node_grids import podman
from support.machines.real_node import RealGrid
from support.receivers import serving_mail
from support.waiting import until

import workloadmanager
from workloadmanager.server import Gedis, Http

from .browsers import PHONE, chromium, download, expect, findings, join, open_page, read_code

__all__ = ["open_page", "podman"]
pytestmark = pytest.mark.node
PROGRAM = ["sh", "-c", "echo ready to sing; exec httpd -f -v -p 80"]
CERTIFICATES = Path(__file__).parents[1] / "server/certificates"
DEVICE = {**PHONE, "ignore_https_errors": True, "permissions": ["local-network-access"]}


class NewGrid(RealGrid):
    """A grid without people, farms or nodes. Its server has a public address with TLS, and a mail server."""

    def _start_manager(self):
        host = self.add_host(9)
        self.url = f"https://{host.address}"
        files = {"tls_certificate": CERTIFICATES / "certificate.pem", "tls_key": CERTIFICATES / "key.pem"}
        gedis = Gedis(listen=self.address, closed=True, **files)
        with host.network():  # the threads that begin here stay there
            self.mail = self._stack.enter_context(serving_mail())
            http = Http(listen=f"{self.url}:443", url=self.url, title="Valley grid", notify={"mail": self.mail.url})
            self.manager = self._stack.enter_context(
                workloadmanager.start(self.folder / "store", gedis=gedis, http=http)
            )

    def add_farm(self, farmer):
        """Add a farm with prices and a real node, as the operator does for a farmer."""
        prices = {"currency": "EUR", "cru": 3, "mru": 2, "sru": 0.1, "hru": 0.1}
        farm = {"name": self.farm, "resource_prices": [prices], "wallet_addresses": ["BE68 5390"]}
        self.manager.farms_register(farm={**farm, "threebot_id": self.manager.phonebook.find(farmer).id})
        self.add_node().start_agent()
        (node,) = until(lambda: [each for each in self.manager.nodes_find().nodes if each.kinds], "the node's offer")
        self.manager.nodes_approve(node_id=node.node_id)


@pytest.fixture
def grid(podman):  # noqa: ARG001 - it has to be there
    """The grid. Its ``laptop`` is the network of the customer's phone."""
    with TemporaryDirectory(prefix="grid-") as folder:
        Path(folder).chmod(0o711)  # users of containers have to pass through
        with NewGrid(Path(folder), nodes=0) as made:
            choir = busybox({"/srv/index.html": "Welcome to the choir"}, Cmd=PROGRAM, ExposedPorts={"80/tcp": {}})
            made.registry.push("example/choir:1", choir)
            yield made


@pytest.fixture
def browser(grid):
    """Chromium in the network of the phones. It cancels requests if an address appears, as that of a new link does."""
    settled = "ip -6 address show dev eth0 scope link -tentative"
    until(lambda: "inet6" in grid.laptop.run(*settled.split()), "the address of the link")
    with ExitStack() as stack:
        with grid.laptop.network():
            started = stack.enter_context(chromium())
        yield started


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
    assert (recipients, subject) == (["ingrid@example.org"], "Order 1: Confirm the payment of the customer")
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
        expect(output.get_by_text("response:200")).to_be_visible()  # the line about this visit
    finally:
        grid.laptop.run("wg-quick", "down", file)
