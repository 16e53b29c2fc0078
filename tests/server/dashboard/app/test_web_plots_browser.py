"""The words above the plots of a service's usage, in Chromium."""

import pytest
from support.world import World

from ..browsers import browser, expect, open_page

__all__ = ["browser", "open_page"]
pytestmark = pytest.mark.browser
FIGURE = """<figure data-resource="{}"><span class="amount"></span> <span class="peak"></span>
<span class="marks"></span>
<svg><path class="limit"/><path class="exits"/><path class="usage"/></svg><span class="start"></span></figure>"""
DRAW = """([figure, amounts]) => {
    document.body.innerHTML = figure;
    const samples = amounts.map((amount, time) => ({time, memory: amount, millicores: amount}));
    drawPlot(document.querySelector("figure"), samples, {now: samples.length, memory: 0, millicores: 0}, []);
}"""


@pytest.fixture(scope="module")
def address():
    """The address of a dashboard."""
    with World(settings={"http": "127.0.0.1:0"}) as world:
        yield world.manager.addresses[0]


@pytest.mark.parametrize(
    ("resource", "amounts", "words"),
    [
        ("millicores", [0, 3, 1], "0.001 cores Peak: 0.003 cores at"),
        ("millicores", [1002, 254], "0.25 cores Peak: 1 core at"),
        ("millicores", [0, 0], "0 cores Idle all the time"),
        ("memory", [1536, 40], "40 KiB Peak: 1.5 MiB at"),
    ],
)
def test_a_small_amount_is_not_rounded_to_nothing(address, open_page, resource, amounts, words):
    page = open_page(address, "/now")
    script = page.locator("script[src$='/page.js']").get_attribute("src")
    page.add_script_tag(url=script.replace("page.js", "plots.js"))
    page.evaluate(DRAW, [FIGURE.format(resource), amounts])
    expect(page.locator("figure")).to_contain_text(words)
