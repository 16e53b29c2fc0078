"""A service at a real node behind NAT runs out of memory. Its customer finds out why on her phone, without a tunnel."""

import re
import time
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from msgspec import msgpack
from support.grants import signed_grant
from support.machines.hosts import HOME
from support.machines.node_grids import podman
from support.machines.public import HomeRouter
from support.machines.real_node import RealGrid, shell
from support.waiting import until
from support.world import World

from workloadmanager.server import Gedis, Http

from ..browsers import chromium, expect, findings, open_page
from ..new_grid import CERTIFICATES, DEVICE

__all__ = ["open_page", "podman"]
pytestmark = pytest.mark.node

WEB = "1-2"
MARKUP = "<img src=x onerror=alert(1)>"
PROGRAM = rf"""
if [ -e /crashed ]; then
    echo back again
    until [ -e /more ]; do sleep 0.2; done
    echo one more line
    exec sleep 3600
fi
touch /crashed
printf '{MARKUP} \377\001\n'
sleep 3
exec awk 'BEGIN {{
    for (n = 1; ; n++) {{
        print "loading song " n
        for (i = 0; i < 1000; i++) songs[n, i] = sprintf("%4000d", i)
        system("sleep 0.4")
    }}
}}'
"""


class ServedGrid(RealGrid):
    """A grid whose dashboard has a public address with TLS."""

    def _start_manager(self):
        host = self.add_host(9)
        self.url = f"https://{host.address}"
        files = {"tls_certificate": CERTIFICATES / "certificate.pem", "tls_key": CERTIFICATES / "key.pem"}
        settings = {"gedis": Gedis(listen=self.address, **files), "http": Http(listen=f"{self.url}:443", url=self.url)}
        with host.network():  # the threads that begin here stay there
            self.world = self._stack.enter_context(World(settings, str(self.folder / "store")))
        self.world.clock.now = int(time.time())
        self.world.manager.directory.add_farm(name=self.farm, farmer_tid=self.world.frank.tid)


@pytest.fixture(scope="module")
def grid(podman):  # noqa: ARG001 - it has to be there
    """The grid, after the service has crashed once and runs again."""
    with TemporaryDirectory(prefix="grid-") as folder:
        Path(folder).chmod(0o711)  # users of containers have to pass through
        with ServedGrid(Path(folder), nodes=0) as made:
            node = made.add_node(network=HOME, behind=HomeRouter(made.internet, 100)).start_agent()
            web = made.container(node, entrypoint=shell(PROGRAM), options={"name": "web"})
            made.app = made.order(networks=[made.network(node)], containers=[web])
            until(lambda: any(b"back again" in log.read_bytes() for log in node.folder.glob(f"logs/*/{WEB}")))
            made.wait(made.app)
            made.world.clock.now = int(time.time())
            yield made


@pytest.fixture(scope="module")
def browser(grid):
    """Chromium in the network of the phone."""
    with ExitStack() as stack:
        with grid.laptop.network():
            started = stack.enter_context(chromium())
        yield started


@pytest.fixture
def open_app(grid, open_page):
    """Log in on a phone, and open the page of the app: ``open_app("alice")``."""

    def log_in(name):
        page = open_page(grid.url, "/login?by=key&next=/reservations/1", **DEVICE)
        page.get_by_label("Your name", exact=True).last.fill(f"{name}.3bot")
        page.get_by_role("textbox", name="Your key").fill(getattr(grid.world, name).key.seed_hex())
        page.locator("#add-key").get_by_role("button", name="Log in").click()
        expect(page.locator("h1")).to_contain_text("Running")
        page.wait_for_load_state()  # its scripts are deferred
        return page

    return log_in


def test_the_customer_sees_when_and_why_the_rise_and_the_last_lines(grid, open_app, tmp_path):
    grid.nodes[0].restart_agent("--every", "600")  # so only its long poll can tell it of a question
    page = open_app("alice")
    expect(page.get_by_role("region", name="Services")).to_contain_text(
        re.compile(r"\d\d:\d\d:\d\d.*out of memory at 64 MiB \(code 137\)")
    )
    log = page.get_by_role("log", name="Log of web")
    expect(log).to_contain_text(re.compile(r"\d\d:\d\d:\d\d loading song 12.*back again"))
    expect(log).to_contain_text(f"{MARKUP} \ufffd\\x01")

    memory = page.get_by_role("figure", name="Memory")
    expect(memory).to_contain_text(re.compile(r"of 64\sMiB.*Peak: [456]\d", re.DOTALL))
    heights = [100 - float(each) for each in re.findall(r"V([\d.]+)", memory.locator(".usage").get_attribute("d"))]
    top = heights.index(max(heights))
    assert heights[top - 2] < heights[top - 1] < heights[top]
    assert heights[-1] < 20 < 60 < heights[top]
    expect(memory.get_by_text("exit")).to_be_visible()
    expect(page.get_by_role("figure", name="Processor")).to_contain_text("of 1 core")

    grid.inside(grid.app, 2, "touch /more")
    expect(log).to_contain_text("one more line")
    assert log.inner_text().count("back again") == 1
    assert grid.laptop.run("wg", "show", "interfaces") == ""
    assert findings(page) == []
    for width in (320, 1280):
        for theme in ("light", "dark"):
            page.set_viewport_size({"width": width, "height": 2400})
            page.emulate_media(color_scheme=theme)
            page.screenshot(path=tmp_path / f"crash-{width}-{theme}.png", full_page=True)


def test_another_user_gets_none_of_it(grid, open_app):
    page = open_app("mallory")
    assert re.findall("out of memory|loading song|Log of", page.content(), re.IGNORECASE) == []
    ask = "body => send('POST', 'questions', body).catch(error => error.status)"
    for signer in (grid.world.mallory, grid.world.alice):
        grant = signed_grant(grid.world, WEB, signer, node_id=grid.nodes[0].node_id)
        assert page.evaluate(ask, grant | {"wait": 1}) == 403


def test_the_node_checks_each_grant_even_if_the_server_does_not(grid):
    world, node_id = grid.world, grid.nodes[0].node_id
    store = world.manager.store

    def read_answer(question_id):
        with store.read() as reader:
            return reader.mailbox.get_answers([question_id]).get(question_id)

    def refusal_of(gwid=WEB, **changes):
        question = msgpack.encode([*signed_grant(world, gwid, **{"node_id": node_id, **changes}).values()])
        question_id = store.write(lambda change: change.mailbox.add_question(1, node_id, question, world.clock.now))
        reply = msgpack.decode(until(lambda: read_answer(question_id)))
        assert bool(reply["answer"]) != bool(reply["refusal"])
        return reply["refusal"]

    assert refusal_of() == ""
    assert "has not signed" in refusal_of(signer=world.mallory)
    assert "another node" in refusal_of(node_id=world.south.node_id)
    assert "expired" in refusal_of(expires=int(time.time()) - 1)
    assert "no container" in refusal_of("1-1")
    assert "nothing can be encrypted" in refusal_of(key="00" * 32)
