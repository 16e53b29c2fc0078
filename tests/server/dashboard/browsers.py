"""Chromium for tests, and what they find out with it: what a code says, and what keeps people out of a page."""

import os
import shutil
import subprocess
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from playwright.sync_api import TimeoutError as NotFoundInTime
from support.machines.public import CHROMIUM

if shutil.which(CHROMIUM) is None and "CI" not in os.environ:
    pytest.skip(f"{CHROMIUM} is not installed", allow_module_level=True)

from playwright.sync_api import expect, sync_playwright

TIMEOUT = 60_000  # milliseconds; a busy machine may take its time
LEVELS = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa"]
WIDTHS = (320, 390, 768, 1024, 1920)
PHONE = {"viewport": {"width": 390, "height": 844}, "is_mobile": True, "has_touch": True}
AXE, READER = ("axe-core@4", "axe.min.js"), ("jsqr@1", "dist/jsQR.js")

expect.set_options(timeout=TIMEOUT)


@contextmanager
def chromium(*options):
    """Run Chromium for a block."""
    with sync_playwright() as playwright:
        started = playwright.chromium.launch(
            executable_path=shutil.which(CHROMIUM), args=["--no-proxy-server", *options]
        )
        yield started
        started.close()


@pytest.fixture(scope="module")
def browser():
    """Chromium, which reaches only this machine."""
    with chromium("--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost") as started:
        yield started


@pytest.fixture
def open_page(browser):
    """Open a page in a browser of its own, as on another device: ``open_page(address, path)``.

    The page has a list ``sent`` of its requests. A failed script fails the test, and so does a request to another
    host.
    """
    contexts, complaints = [], []

    def opened(address, path="/", *, width=1440, **options):
        context = browser.new_context(base_url=address, **{"viewport": {"width": width, "height": 900}, **options})
        context.set_default_timeout(TIMEOUT)
        contexts.append(context)
        page = context.new_page()
        page.sent = []
        page.on("request", lambda sent: page.sent.append(f"{sent.url} {sent.post_data}"))
        page.on("request", lambda sent: None if address in sent.url else complaints.append(sent.url))
        page.on("pageerror", lambda error: complaints.append(str(error)))
        if path:
            page.goto(path)
        return page

    yield opened
    for context in contexts:
        context.close()
    assert complaints == []


@cache
def script(package, file):
    """Return a script of a package on npm."""
    with TemporaryDirectory() as folder:
        command = ["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", folder, package]
        subprocess.run(command, check=True)
        return Path(folder, "node_modules", package.partition("@")[0], file).read_text(encoding="utf-8")


def findings(page):
    """Return what keeps people out of a page: on a phone, at a desk and by night."""
    page.evaluate(script(*AXE))
    before, violations = page.viewport_size, []
    if len(main := page.locator(".first:visible").all_inner_texts()) > 1:
        violations.append((0, "", f"has several main buttons: {main}"))
    for width in WIDTHS:
        page.set_viewport_size({"width": width, "height": 900})
        if (wide := page.evaluate("document.documentElement.scrollWidth")) > width:
            violations.append((width, "", f"is {wide} wide"))
        # There are two layouts, and only colours differ by night.
        for theme, rules in {"dark": ["color-contrast"], "light": LEVELS}.items() if width in (320, 1920) else ():
            page.emulate_media(color_scheme=theme)
            found = page.evaluate("rules => axe.run({runOnly: rules})", rules)
            violations += [(width, theme, f"{each['id']}: {each['nodes'][0]['html']}") for each in found["violations"]]
    page.set_viewport_size(before)
    return violations


def read_code(page, selector="#shown canvas"):
    """Return the text of a QR code on a page, from a picture of it."""
    page.evaluate(script(*READER))
    return page.evaluate(
        """async bytes => {
        const picture = await createImageBitmap(new Blob([new Uint8Array(bytes)])), {width, height} = picture;
        const big = new OffscreenCanvas(width + 40, height + 40), context = big.getContext("2d");
        context.fillStyle = "white";
        context.fillRect(0, 0, big.width, big.height);
        context.drawImage(picture, 20, 20);
        return jsQR(context.getImageData(0, 0, big.width, big.height).data, big.width, big.height).data;
    }""",
        list(page.locator(selector).screenshot()),
    )


def download(page, link="Save the file"):
    """Return the text of the file behind a link."""
    with page.expect_download() as started:
        page.get_by_role("link", name=link).click()
    return Path(started.value.path()).read_text(encoding="utf-8")


def join(page, name):
    """Join with a name and save the new key, which logs in. Return the content of its file."""
    page.get_by_label("New here?").fill(name)
    page.get_by_role("button", name="Join").click()
    file = download(page)
    page.get_by_role("link", name="Continue").wait_for()
    return file


def log_in(page, world):
    """Log in as Alice with her key, and go on to her first app."""
    page.goto("/login?by=key&next=/reservations/1")
    page.get_by_label("Your name", exact=True).last.fill("alice.3bot")
    page.get_by_role("textbox", name="Your key").fill(world.alice.key.seed_hex())
    page.locator("#add-key").get_by_role("button", name="Log in").click()


def add_key(page, person):
    """Store the key of a person in the browser, on the page to sign."""
    page.get_by_label("Sign with the key of").fill(person.key.seed_hex())
    page.get_by_role("button", name="Use this key").click()


def press(page, name):
    """Press a link or a button. If there is none, the failure has the text of the page."""
    found = page.get_by_role("link", name=name).or_(page.get_by_role("button", name=name)).first
    try:
        found.click()
    except NotFoundInTime:
        pytest.fail(f"{found.page.url} has no {name}:\n{found.page.locator('main').inner_text()}")


def fill(page, fields):
    for label, text in fields.items():
        page.get_by_label(label, exact=True).fill(text)


def shows(page, state):
    """Wait until the page of the app says how it is doing. It finds that out by itself."""
    expect(page.get_by_role("heading", level=1)).to_contain_text(state, timeout=3 * TIMEOUT)
