"""The site of the manual in a browser, below a path as on GitHub Pages. `open_page` fails if another host is asked."""

import re
import shutil
import subprocess
import sys
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest
from playwright.sync_api import expect

from ..server.dashboard.browsers import PHONE, browser, open_page
from .pages import REPOSITORY

__all__ = ["browser", "open_page"]

pytestmark = pytest.mark.browser


def build(repository, folder):
    command = [sys.executable, repository / "scripts/build_site.py", "--folder", folder]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """Has the site, in ``html``."""
    folder = tmp_path_factory.mktemp("site")
    built = build(REPOSITORY, folder)
    assert built.returncode == 0, built.stdout + built.stderr
    return folder


@pytest.fixture(scope="module")
def address(folder):
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=folder)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/html/"
        server.shutdown()


@pytest.mark.parametrize(
    ("words", "heading", "target"),
    [
        ("restore", "Restore", "docs/backups/#restore"),
        ("private image", "Deploy a private image", "docs/deploy/#deploy-a-private-image"),
        ("rotation", "Look at an app", "docs/logs/#look-at-an-app"),
        ("dollar", "Passwords", "docs/compose/#passwords"),
    ],
)
def test_the_search_has_the_guide_among_its_first_results(open_page, address, words, heading, target):
    page = open_page(address, "./")
    page.get_by_role("button", name="Search").first.click()
    page.get_by_role("combobox").fill(words)
    result = page.get_by_role("option", name=heading, exact=True)
    expect(result).to_be_in_viewport()
    result.click()
    page.wait_for_url(lambda url: re.sub(r"\?[^#]*", "", url) == address + target)


def test_links_that_leave_the_manual_stay_on_the_site(open_page, address):
    page = open_page(address, "docs/upgrading/", **PHONE)
    page.get_by_role("article").get_by_role("link", name="changelog").first.click()
    page.wait_for_url(f"{address}CHANGELOG/")
    page.goto(address)
    page.get_by_role("link", name="sign_farmer", exact=True).click()
    expect(page.get_by_role("article")).to_contain_text("class SignFarmer")
    assert page.evaluate("document.documentElement.scrollWidth") <= PHONE["viewport"]["width"]


def test_no_page_loads_anything_from_another_host(folder):
    loads = re.compile(r'<(?:script|link|img|iframe)\b[^>]*\b(?:src|href)="(?:\w+:)?//[^"]*|class="mermaid"')
    assert loads.search('<link rel="stylesheet" href="https://fonts.example/">')
    pages = list(folder.glob("html/**/*.html"))
    assert folder / "html/docs/deploy/index.html" in pages
    assert [found for page in pages for found in loads.findall(page.read_text("utf-8"))] == []


def test_the_diagram_of_states_is_a_picture(open_page, address):
    page = open_page(address, "docs/reference/states/")
    page.wait_for_load_state("networkidle")
    assert page.get_by_role("img", name="The states").evaluate("picture => picture.naturalWidth") > 0
    expect(page.get_by_role("article")).not_to_contain_text("stateDiagram")


def test_an_outdated_picture_of_the_states_fails_the_build(tmp_path):
    for name in ("scripts", "docs"):
        shutil.copytree(REPOSITORY / name, tmp_path / name)
    for page in (tmp_path / "README.md", *(tmp_path / "docs").rglob("*.md")):
        page.write_text("# A page\n")
    (tmp_path / "docs/reference/states.md").write_text("```mermaid\nstateDiagram-v2\n    pay --> create\n```\n")
    built = build(tmp_path, tmp_path / ".site")
    assert built.returncode == 1
    assert "states.svg is outdated; run: make site ARGUMENTS=--draw" in built.stderr


@pytest.mark.parametrize(("link", "status"), [("README.md#start", 0), ("README.md#gone", 1), ("../gone.py", 1)])
def test_a_dead_link_fails_the_build(tmp_path, link, status):
    shutil.copytree(REPOSITORY / "scripts", tmp_path / "scripts")
    (tmp_path / "docs").mkdir()
    (tmp_path / "README.md").write_text("# A project\n")
    (tmp_path / "docs/README.md").write_text("# The manual\n\n## Start\n\n- [A page](page.md)\n")
    (tmp_path / "docs" / "page.md").write_text(f"# A page\n\n[A link]({link})\n")
    built = build(tmp_path, tmp_path / ".site")
    assert built.returncode == status, built.stdout + built.stderr
