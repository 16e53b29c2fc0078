"""Visitors reach apps on a node behind NAT by their names: through a gateway, with certificates that they verify."""

import hashlib
import os
import shutil
import ssl
import subprocess
from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import expect
from support.machines.images import busybox
from support.machines.node_grids import application, public_around
from support.machines.public import CHROMIUM
from support.programs import lacks
from support.waiting import until

pytestmark = pytest.mark.node

ORDERS = Path(__file__).parents[1] / "orders"
START = 600
"""Seconds for pulling the images, and for the first start of a database, on a busy machine."""
CHAT = "chat.gw.example"
MIB = 2**20

OPEN_SOCKET = """() => new Promise((resolve, reject) => {
    window.socket = Object.assign(new WebSocket(`wss://${location.host}/`), {onopen: resolve, onerror: reject});
})"""
SAY = """text => new Promise(resolve => {
    if (socket.readyState != WebSocket.OPEN) return resolve("closed");
    Object.assign(socket, {onmessage: message => resolve(message.data), onclose: () => resolve("closed")}).send(text);
})"""


class Lab:
    """A gateway, a visitor, and a computer with the Compose files and the keys of alice and bob."""

    def __init__(self, grid, **options):
        self.grid, self.public = grid, public_around(grid, **options)
        self.visitor, self.gateway = self.public.visitor, self.public.add_gateway().start_agent()
        grid.registry.push("example/page:1", busybox({"/srv/index.html": "a page"}))
        grid.give_laptop_to_alice()
        (grid.laptop.home / "bob.seed").touch(mode=0o600)
        (grid.laptop.home / "bob.seed").write_text(grid.world.bob.key.seed_hex())
        grid.laptop.environment["PASSWORD"] = "correct horse"  # noqa: S105 - it protects nothing
        shutil.copytree(ORDERS, grid.laptop.home, dirs_exist_ok=True)

    def up(self, project, node, options, customer="alice"):
        """Return what `up` prints in the folder of a project: if it waits for the farmer, after he has confirmed."""
        world, laptop = self.grid.world, self.grid.laptop
        self.grid.wait_for_offers()
        command = f"workloadmanager up --key ../{customer}.seed --yes --timeout {START} --node {node.node_id} {options}"

        def typed():
            how = {"cwd": laptop.home / project, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
            process = laptop.start(*command.split(), **how)
            return process.communicate(timeout=START + 10)[0], process.returncode

        printed, status = typed()
        if status == 3:
            (unpaid,) = world.call("reservation_list", state="pay").reservations
            world.sign(unpaid, "farmer", world.frank)
            printed, status = typed()
        assert status == 0, printed
        return printed

    def publish_a_page(self, name, customer="alice"):
        """Publish a small container on the gateway itself, and return its address."""
        self.up("chat", self.gateway, f"--name {name} --image web=example/page:1 --publish web:80", customer)
        return f"https://{name}.gw.example"


@pytest.fixture(scope="module")
def lab(shared_grid):
    """A `Lab` with the node ``home`` behind NAT."""
    found = Lab(shared_grid(0))
    found.home = found.public.add_node_behind_nat("--cpu", "2", "--image-space", "3GiB", "--trial-time", "2")
    found.home.start_agent()
    return found


@pytest.fixture(scope="module")
def chat(lab):
    """The name of an app at home that runs `applications.echo`."""
    for version in (1, 2):
        lab.grid.registry.push(f"example/echo:{version}", application("echo", version))
    lab.up("chat", lab.home, "--publish web:8000")
    return CHAT


@pytest.fixture
def page(lab):
    """A page of the visitor's Chromium."""
    if not shutil.which(CHROMIUM):
        lacks(f"visitors need {CHROMIUM}")
    with lab.visitor.browser() as browser:
        opened = browser.new_page(viewport={"width": 1280, "height": 900})
        opened.set_default_timeout(START * 1000)
        yield opened


@pytest.mark.long
def test_a_browser_installs_and_reads_wordpress_that_runs_behind_nat(lab, page, tmp_path):
    lab.grid.registry.push("library/wordpress:6", application("wordpress"))
    lab.grid.registry.push("library/mariadb:10", application("mariadb"))
    address = "https://choir.gw.example"
    assert address in lab.up("choir", lab.home, "--publish web")
    loaded, complaints = [], []
    page.on("response", lambda answer: loaded.append((answer.request.resource_type, answer.url, answer.status)))
    page.on("console", lambda said: complaints.append(said.text))

    first = page.goto("http://choir.gw.example")
    assert page.url == f"{address}/wp-admin/install.php"
    assert first.security_details()["issuer"].startswith("Pebble")
    expect(page.locator("#pass1")).not_to_have_value("", timeout=START * 1000)  # a script proposes one
    page.get_by_label("Site Title").fill("The Valley Choir")
    page.get_by_label("Username").fill("alice")
    page.get_by_label("Your Email").fill("alice@example.org")
    page.get_by_role("button", name="Install WordPress").click()
    page.get_by_role("heading", name="Success!").wait_for()

    page.goto(address)
    page.get_by_role("link", name="Hello world!").click()
    page.get_by_role("heading", name="Hello world!", level=1).wait_for()
    page.wait_for_load_state()
    page.screenshot(path=tmp_path / "wordpress.png")
    assert (page.title(), page.url.startswith(address)) == ("Hello world! \N{EN DASH} The Valley Choir", True)
    styles = {(url.startswith(f"{address}/"), status) for kind, url, status in loaded if kind == "stylesheet"}
    assert styles == {(True, 200)}, loaded
    assert [text for text in complaints if "Mixed Content" in text] == []


@pytest.mark.long
def test_an_upload_of_1_gib_arrives_whole_and_the_gateway_does_not_hold_it(lab, chat):
    checksum, noise = hashlib.sha256(), os.urandom(MIB - 2)

    def blocks():
        for number in range(1024):
            checksum.update(block := number.to_bytes(2) + noise)
            yield block

    with closing(lab.visitor.connect(chat)) as connection:
        connection.request("PUT", "/", blocks(), {"Content-Length": str(1024 * MIB)})
        assert connection.getresponse().read().decode() == f"{1024 * MIB} {checksum.hexdigest()}"
    peak_kib = lab.gateway.run("awk", "/^VmHWM/ {print $2}", f"/proc/{lab.gateway.caddy()}/status")
    assert int(peak_kib) * 1024 < 256 * MIB


@pytest.mark.long
def test_an_open_websocket_outlives_the_new_name_of_another_customer_and_killed_agents(lab, chat, page):
    page.goto(f"https://{chat}")
    page.evaluate(OPEN_SOCKET)
    assert page.evaluate(SAY, "Grüße") == "Grüße"
    for node in (lab.gateway, lab.home):
        node.kill_agent()
    assert page.evaluate(SAY, "without agents") == "without agents"
    assert lab.visitor.status(f"https://{chat}") == 200
    for node in (lab.gateway, lab.home):
        node.start_agent()
    assert lab.visitor.fetch(lab.publish_a_page("bakery", "bob")) == "a page"
    assert page.evaluate(SAY, "still there") == "still there"


@pytest.mark.long
def test_a_name_keeps_its_certificate_through_a_new_image_a_killed_caddy_and_reboots(lab, chat):
    certificate = lab.visitor.certificate(chat)

    def comes_back(after):
        until(lambda: lab.visitor.fetch(f"https://{chat}") == "echo 2", f"an answer after {after}")
        assert lab.visitor.certificate(chat) == certificate, after

    assert lab.visitor.fetch(f"https://{chat}") == "echo 1"
    assert f"https://{chat}" in lab.up("chat", lab.home, "--image web=example/echo:2")
    comes_back("the new image")
    killed = lab.gateway.caddy()
    lab.gateway.kill_caddy()
    until(lambda: lab.gateway.caddy() not in (killed, None), "a new Caddy")
    comes_back("the end of Caddy")
    lab.home.reboot().start_agent()
    comes_back("the reboot at home")
    lab.gateway.reboot().start_agent()
    comes_back("the reboot of the gateway")


@pytest.mark.long
def test_a_certificate_is_renewed_before_it_ends(grid):
    """Caddy renews it at a visit in the last third of its life. Each visit meanwhile gets a valid one."""
    short = Lab(grid(0), lifetime=45)
    address = short.publish_a_page("news")
    name, caddy = address.removeprefix("https://"), short.gateway.caddy()
    first = short.visitor.certificate(name)
    renewed = until(lambda: (found := short.visitor.certificate(name)) != first and found, "the renewal")
    seconds = ssl.cert_time_to_seconds
    assert seconds(renewed["notBefore"]) < seconds(first["notAfter"]) < seconds(renewed["notAfter"])
    assert (short.visitor.fetch(address), short.gateway.caddy()) == ("a page", caddy)
