"""Take the screenshots of the dashboard in ``docs/pictures/``, with a small grid that it starts.

Run it after a change of the pages. It needs Chromium::

    python docs/draw_dashboard.py
"""

import shutil
from base64 import b64encode
from collections.abc import Iterator
from pathlib import Path

from playwright.sync_api import Browser, sync_playwright

from workloadmanager.cli._demo_web import Grid

FOLDER = Path(__file__).with_name("pictures")
PHONES = """<style>
  body { margin: 0; padding: 24px; display: flex; gap: 24px; background: #e4e2dc; font: 600 17px system-ui, sans-serif }
  figure { margin: 0; flex: 1 }
  img { display: block; width: 100%; margin-top: 10px; border-radius: 18px; outline: 1px solid #b1b0a9 }
</style>"""


def first_order(browser: Browser, address: str) -> Iterator[tuple[str, bytes]]:
    """Join and order on a phone, and yield each step with its screen."""
    page = browser.new_page(base_url=address, viewport={"width": 390, "height": 800}, device_scale_factor=2)
    page.goto("/login?next=/order")
    page.get_by_label("New here?").fill("kofi")
    yield "Join with a name", page.screenshot()
    page.get_by_role("button", name="Join").click()
    page.get_by_role("link", name="Continue").click()
    page.get_by_label("What it is for").fill("Choir website")
    yield "Say what should run", page.screenshot()
    page.get_by_role("button", name="Review the order").click()
    page.get_by_role("button", name="Sign the order").wait_for()
    yield "Read the price, and sign", page.screenshot()
    page.get_by_role("button", name="Sign the order").click()
    page.get_by_text("live", exact=True).wait_for()
    yield "Pay, and follow it", page.screenshot()


def main() -> None:
    """Take all screenshots."""
    grid = Grid("127.0.0.1:0")
    (address,) = grid.manager.addresses
    for number, node in enumerate(grid.manager.nodes_find().nodes, 1):  # so that a phone can be connected
        public = {"master": "eth0", "ipv4": f"192.0.2.{number}/24"}
        grid.manager.nodes_set_public_iface(node_id=node.node_id, public=public)
    waiting = grid.manager.reservation_list(state="pay").reservations
    photos = next(each.id for each in waiting if each.data_reservation.description.startswith("Photo"))
    with grid.manager, sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        pages = (("now", "/", 940), ("reservation", f"/reservations/{photos}", 900), ("order", "/order", 830))
        for name, path, height in pages:
            page = browser.new_page(viewport={"width": 1280, "height": height})
            page.goto(address + path)
            page.wait_for_timeout(500)
            page.screenshot(path=FOLDER / f"{name}.png")
        figures = [
            f'<figure>{number}. {step}<img src="data:image/png;base64,{b64encode(screen).decode()}"></figure>'
            for number, (step, screen) in enumerate(first_order(browser, address), 1)
        ]
        page = browser.new_page(viewport={"width": 1440, "height": 600})
        page.set_content(f"<!doctype html>{PHONES}{''.join(figures)}")
        page.screenshot(path=FOLDER / "first-order.png", full_page=True)
        browser.close()


if __name__ == "__main__":
    main()
