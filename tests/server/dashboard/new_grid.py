"""A new grid with a real machine, and the browser of its first visitor."""

from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from support.machines.images import busybox
from support.machines.real_node import RealGrid
from support.receivers import serving_mail
from support.waiting import until

import workloadmanager
from workloadmanager.server import Gedis, Http

from .browsers import PHONE, chromium

PROGRAM = ["sh", "-c", "echo ready to sing; exec httpd -f -v -p 80"]
CERTIFICATES = Path(__file__).parents[1] / "certificates"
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
