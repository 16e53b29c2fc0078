"""Take the screenshots of the dashboard in ``docs/pictures/``, with a small grid that it starts.

Run it after a change of the pages. It needs Chromium::

    python scripts/draw_dashboard.py
"""

import shutil
from base64 import b64encode
from collections.abc import Iterator
from pathlib import Path

from playwright.sync_api import Browser, Page, sync_playwright

from workloadmanager.cli.demo._grid import DemoGrid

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


def first_order(page: Page, grid: DemoGrid) -> Iterator[str]:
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
    grid.serve_visitors()
    page.reload()
    page.get_by_role("heading", name="Running").wait_for()
    yield "Pay, and it runs"


def take(page: Page, size: tuple[int, int], name: str = "") -> bytes:
    """Take a picture of the top of a page in a window of some size, and store it if it has a name."""
    page.set_viewport_size({"width": size[0], "height": size[1]})
    page.evaluate("document.activeElement.blur(); scrollTo(0, 0)")
    return page.screenshot(path=FOLDER / f"{name}.png", scale="css") if name else page.screenshot()


def draw(browser: Browser, grid: DemoGrid) -> None:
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
    grid = DemoGrid("127.0.0.1:0")
    with grid.manager, sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium-headless-shell"), args=ONLY_HERE)
        draw(browser, grid)
        browser.close()


if __name__ == "__main__":
    main()
