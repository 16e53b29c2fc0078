"""Take the screenshots of the dashboard in ``docs/pictures/``, with a small grid that it starts.

Run it after a change of the pages. It needs Chromium::

    python scripts/draw_dashboard.py
"""

import json
import shutil
import time
from base64 import b64encode
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

from playwright.sync_api import Browser, Page, sync_playwright

from workloadmanager.cli.demo._grid import DemoGrid
from workloadmanager.node.live._answers import encrypt_answer
from workloadmanager.rules.hosting._grants import LIVE_FEATURE, answer_message, read_grant

FOLDER = Path(__file__).parent.parent / "docs" / "pictures"
DESK = (1280, 1000)
PHONE = (390, 844)
ONLY_HERE = ["--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
"""The page of an app asks its private address for the log, and that may be the address of something else."""
PHONES = """<style>
  body { margin: 0; padding: 24px; display: flex; gap: 24px; background: #e4e2dc; font: 600 17px system-ui, sans-serif }
  figure { margin: 0; flex: 1 }
  img { display: block; width: 100%; margin-top: 10px; border-radius: 18px; outline: 1px solid #b1b0a9 }
</style>"""
VISITED = ("/", "/style.css", "/concerts", "/concerts/spring", "/scores/alto.pdf", "/rehearsals")


class GridWithLogs(DemoGrid):
    """The demo's grid, whose simulated nodes also answer with a made-up log and usage."""

    def offer_logs(self) -> None:
        """Add the feature ``live`` to the offer of each node."""
        for node in self.manager.nodes_find().nodes:
            features = [*node.features, LIVE_FEATURE]
            self.manager.nodes_offer(
                node_id=node.node_id, kinds=node.kinds, images=node.images, features=features, gateway=node.gateway
            )

    def answer_page(self, page: Page) -> None:
        """Wait until the page of an app asks for its log, and answer as its node."""
        key, _ = self._nodes[page.locator(".log").get_attribute("data-node")]
        deadline = time.monotonic() + 30
        while not (questions := self.manager.tools_poll(node_id=key.node_id).questions):
            if time.monotonic() > deadline:
                raise TimeoutError("the page has not asked for its log")
            page.wait_for_timeout(100)
        for question in questions:
            answer = encrypt_answer(read_grant(question.grant).key, make_up_answer(int(time.time())))
            signature = key.sign_bytes(answer_message(question.grant, answer)).hex()
            self.manager.tools_answer(
                question_id=question.question_id, node_id=key.node_id, answer=answer, signature=signature
            )


def make_up_answer(now: int) -> bytes:
    """Return the log and the usage of a web server's first minute, in the JSON of a node."""
    lines = [
        (datetime.fromtimestamp(now - 50 + 9 * number, UTC).isoformat(), f'"GET {path} HTTP/1.1" 200')
        for number, path in enumerate(VISITED)
    ]
    samples = [(now - 60 + 3 * step, min(40 + 25 * step, 180 + step) * 1024, 40 + step**3 % 170) for step in range(21)]
    log = {"version": "1", "lines": lines, "is_cut": False}
    return json.dumps({"now": now, "log": log, "samples": samples, "memory": 1024**2, "millicores": 1000}).encode()


def first_order(page: Page, grid: GridWithLogs) -> Iterator[str]:
    """Join and order, and yield each step while the page shows it."""
    page.goto("/")
    page.get_by_label("New here?").fill("Nadia")
    yield "See the prices, and join"
    page.get_by_role("button", name="Join").click()
    page.get_by_role("link", name="Save the file").click()
    page.get_by_role("link", name="Continue").click()
    page.get_by_role("link", name="Order…").click()
    page.get_by_label("Image").fill("nginx:1.27")
    page.get_by_label("Name", exact=True).fill("choir")
    page.get_by_role("textbox", name="Public name").fill("choir")
    page.get_by_label("Port", exact=True).fill("80")
    page.get_by_label("Ghent").check()
    page.get_by_text("You pay tilia").wait_for()
    yield "Say what should run"
    page.get_by_role("button", name="Review the order").click()
    page.get_by_role("button", name="Sign the order").wait_for()
    yield "Read the price, and sign"
    page.get_by_role("button", name="Sign the order").click()
    page.wait_for_url("**/reservations/*")
    app = page.url
    page.goto("about:blank")  # so that no earlier page asks for the log
    grid.serve_visitors()
    grid.offer_logs()
    page.goto(app)
    page.get_by_role("heading", name="Running").wait_for()
    grid.answer_page(page)
    page.get_by_role("log").wait_for()
    yield "Pay, and it runs"


def take(page: Page, size: tuple[int, int], name: str = "") -> bytes:
    """Take a picture of the top of a page in a window of some size, and store it if it has a name."""
    page.set_viewport_size({"width": size[0], "height": size[1]})
    page.evaluate("document.activeElement.blur(); scrollTo(0, 0)")
    return page.screenshot(path=FOLDER / f"{name}.png", scale="css") if name else page.screenshot()


def draw(browser: Browser, grid: GridWithLogs) -> None:
    """Take the pictures of a first order, at a desk and on a phone, and that of Now."""
    page = browser.new_page(base_url=grid.manager.addresses[0], device_scale_factor=2)
    figures = []
    for number, (step, name) in enumerate(zip(first_order(page, grid), ("front", "order", "", "app"), strict=True), 1):
        if name:
            take(page, DESK, name)
        screen = b64encode(take(page, PHONE)).decode()
        figures.append(f'<figure>{number}. {step}<img src="data:image/png;base64,{screen}"></figure>')
    page.goto("/now")
    take(page, DESK, "now")
    page = browser.new_page(viewport={"width": 1440, "height": 600})
    page.set_content(f"<!doctype html>{PHONES}{''.join(figures)}")
    page.screenshot(path=FOLDER / "first-order.png", full_page=True)


def main() -> None:
    """Take all screenshots."""
    grid = GridWithLogs("127.0.0.1:0")
    with grid.manager, sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium-headless-shell"), args=ONLY_HERE)
        draw(browser, grid)
        browser.close()


if __name__ == "__main__":
    main()
