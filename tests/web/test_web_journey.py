"""From an empty phonebook to a container that answers, with two phones, a mail server and a real node."""

import re
import socket
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from node_grids import podman
from real_node import Grid, make_image, until
from receivers import serving_mail

import workloadmanager
from workloadmanager.server import Gedis, Http

from .browsers import PHONE, browser, download, expect, findings, join, open_page, read_code

__all__ = ["browser", "open_page", "podman"]
pytestmark = pytest.mark.slow
PROGRAM = 'CMD ["sh","-c","echo ready to sing; exec httpd -f -p 80"]'


class NewGrid(Grid):
    """A grid without people, farms or nodes, where everybody has to log in."""

    def __init__(self, folder, mail):
        self.mail = mail
        super().__init__(folder, nodes=0)

    def _start_manager(self):
        with socket.create_server(("127.0.0.1", 0)) as free:  # links in mails need the port before the start
            self.url = f"http://127.0.0.1:{free.getsockname()[1]}"
        gedis = Gedis(listen=self.address, closed=True)
        http = Http(listen=self.url, url=self.url, title="Valley grid", notify={"mail": self.mail.url})
        self.manager = self._stack.enter_context(workloadmanager.start(self.folder / "store", gedis=gedis, http=http))

    def add_farm(self, farmer):
        """Add a farm with prices and a real node, as the operator does for a farmer."""
        prices = {"currency": "EUR", "cru": 3, "mru": 2, "sru": 0.1, "hru": 0.1}
        farm = {"name": self.farm, "resource_prices": [prices], "wallet_addresses": ["BE68 5390"]}
        self.manager.farms_register(farm={**farm, "threebot_id": self.manager.phonebook.find(farmer).id})
        self.nodes.append(self.add_node())
        (node,) = until(lambda: [each for each in self.manager.nodes_find().nodes if each.kinds], "the node's offer")
        self.manager.nodes_approve(node_id=node.node_id)


@pytest.fixture(scope="module")
def mail():
    """The mail server. It has to start before the browser, which keeps an event loop running in this thread."""
    with serving_mail() as server:
        yield server


@pytest.fixture
def grid(podman, mail):  # noqa: ARG001 - it has to be there
    """The grid. Its ``laptop`` is the network of the customer's phone."""
    with TemporaryDirectory(prefix="grid-") as folder:
        Path(folder).chmod(0o711)  # users of containers have to pass through
        make_image(Path(folder), "local/choir:1", [PROGRAM], **{"index.html": "Welcome to the choir"})
        with NewGrid(Path(folder), mail) as made:
            yield made


def tap(page, name):
    """Tap a link or a button."""
    page.get_by_role("link", name=name).or_(page.get_by_role("button", name=name)).tap()


def test_two_people_with_phones_get_a_container_to_run(grid, open_page):
    assert grid.manager.phonebook.list() == []
    farmer = open_page(grid.url, **PHONE)
    join(farmer, "Ingrid")
    tap(farmer, "Continue")
    tap(farmer, "Messages to you")
    farmer.get_by_label("Send them by").select_option("mail")
    farmer.get_by_label("Your address there").fill("ingrid@example.org")
    tap(farmer, "Save")
    expect(farmer.get_by_text("You get them by mail")).to_be_visible()
    assert findings(farmer) == []
    tap(farmer, "account")
    tap(farmer, "Log out")
    grid.add_farm("Ingrid")

    customer = open_page(grid.url, **PHONE)
    join(customer, "Kofi")
    tap(customer, "Continue")
    tap(customer, "Order…")
    customer.get_by_label("What it is for").fill("Choir website")
    customer.get_by_label("Image").fill("localhost/local/choir:1")
    customer.get_by_label("Disk at /data").fill("1")
    tap(customer, "Review the order")
    tap(customer, "Sign the order")
    expect(customer.get_by_text("Pay 5.10 EUR to Ingrid")).to_be_visible()

    recipients, subject, text = grid.mail.next()
    assert (recipients, subject) == (["ingrid@example.org"], "Order 1: Confirm the payment of the customer")
    farmer.goto(re.search(r"http://\S+", text)[0])
    tap(farmer, "Log in as Ingrid")
    expect(farmer.get_by_role("heading", name="Were you paid for this?")).to_be_visible()
    tap(farmer, "Confirm the payment")

    expect(customer.get_by_text("Everything runs")).to_be_visible()
    expect(customer.get_by_role("img", name="A code with the file")).to_be_visible()
    file = grid.folder / f"{grid.internet}.conf"  # the tunnel gets its name, which has to be unique on this machine
    file.write_text(download(customer))
    assert read_code(customer) == file.read_text()
    assert findings(customer) == []
    reach = customer.get_by_role("region", name="How to reach it")
    address, output = (reach.get_by_role("link", name=name).get_attribute("href") for name in ("http://", "Last lines"))
    assert grid.laptop.fetch(address) == ""
    grid.laptop.run("wg-quick", "up", file)
    try:
        assert until(lambda: grid.laptop.fetch(address), "the answer of the container") == "Welcome to the choir"
        assert "ready to sing" in until(lambda: grid.laptop.fetch(output), "its output")
    finally:
        grid.laptop.run("wg-quick", "down", file)
