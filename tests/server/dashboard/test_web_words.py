"""Pages, guide and help have one word for each thing, and customers need only the main words of the glossary."""

import json
import re
from html import unescape

import pytest
from support.http_app import Server
from support.money import DAY
from support.steps.wording import SYNONYMS
from support.world import NOW

from .choir import Choir

ALICE = {"authorization": "Bearer alice-0123456789-abcdef"}
DAYS = {"expiration_provisioning": NOW + 86400, "expiration_reservation": NOW + 30 * 86400}
ORDER = {"image": "https://hub.example/shop.flist", "size": "1", "room": "1", "signer": "bob.3bot", "do": "review"}
APART = '<p class="crumbs">.*?</p>|<details id="(?:terminal|technical)".*?</details>|<pre.*?</pre>'
APART += "|<code>workloadmanager .*?</code>"  # commands have the words of the command line
WRONG = {**ORDER, "image": "My shop", "cpu": "few", "variables": "A", "machines": "1", "ssh_keys": "none", "signer": ""}
PROTOCOL = re.compile(r"\b\d+ d\b|\b\d+(?:-\d+)? \([\w-]+\)|\bthreebot\b|\b[Cc]ontainers? \d")
"""As in ``30 d``, ``7-2 (db)``, ``threebot 5`` and ``container 7-2``."""

EVERYDAY = ("offline", "extension", "operator", "sealed", "lost", "3Bot")
"""Words of the glossary that pages use on purpose. The last one is in the names of the tests' users."""


OTHER_THINGS = re.compile(
    r"\b(?:(?<!hard )(?<!of )disk(?! space)|(?<!Kubernetes )(?<!a )(?<!server.s )machine"
    r"|version|place|room|setting)s?\b",
    re.IGNORECASE,
)
"""Words for hardware, software and servers, which the pages of an app do not need."""


def found_in(pages, pattern):
    """What a pattern finds, for each page on which it finds something."""
    return {name: found for name, words in pages.items() if (found := pattern.findall(words))}


@pytest.fixture(scope="module")
def glossary(repository):
    """The words in the table of the glossary, also in the plural."""
    text = (repository / "docs/reference/glossary.md").read_text(encoding="utf-8")
    words = [word for names in re.findall(r"^\| (.+?) \|", text, re.MULTILINE)[1:] for word in names.split(", ")]
    assert "workload" in words
    words = [word for word in words if word not in EVERYDAY]
    return re.compile(rf"\b(?:{'|'.join(words)})s?\b", re.IGNORECASE)


@pytest.fixture
def read(new_world):
    """Read a page as alice, without the menu, and without what is folded away."""
    server = Server(new_world, secrets={f"user:{new_world.alice.tid}": ALICE["authorization"].removeprefix("Bearer ")})

    def words(path, **form):
        response = server("POST" if form else "GET", path, headers=ALICE, data=form)
        assert response.status_code == 200, path
        main = re.search("<main.*</main>", response.text, re.DOTALL)[0]
        shown = re.sub(rf"{APART}|<[^>]*>", " ", main, flags=re.DOTALL)
        return re.sub(r"(north|south|named) farm|Workload manager|https://\S+", "", unescape(shown))  # names

    yield words
    server.stop()


def test_guide_help_and_templates_use_no_synonym_of_a_main_word(repository):
    patterns = (
        "docs/*.md",
        "docs/reference/commands.md",
        "docs/reference/dashboard.md",
        "server/dashboard/templates/*.html",
    )
    for pattern in patterns:
        texts = {path.name: path.read_text(encoding="utf-8") for path in repository.glob(pattern)}
        assert texts
        assert found_in(texts, SYNONYMS) == {}


def test_no_page_asks_a_customer_for_a_word_of_the_glossary(new_world, read, glossary):
    alone = {"signing_request_delete": {"signers": []}, **DAYS}
    new, running = (
        new_world.bring("create", new_world.every_kind(**alone)),
        new_world.bring("deploy", new_world.every_kind(**alone)),
    )
    new_world.report(f"{running.id}-3", new_world.north, "error")
    disks = [{"workload_id": 1, "node_id": "node-1", "size": 1}]
    lost, unpaid = (new_world.bring(state, new_world.order(volumes=disks, **alone)) for state in ("deploy", "pay"))
    new_world.call("nodes_remove", node_id="node-1", lost=True)
    sign = f"sign?as={new_world.alice.tid}&purpose="
    paths = ["/login", "/account", "/notifications", "/apps", "/order", f"/order?again={new.id}"]
    paths += [f"/reservations/{new.id}/{sign}customer", f"/reservations/{lost.id}/returned?from={new_world.frank.tid}"]
    acts = ("extend", f"{sign}extend&until={NOW + 60 * 86400}", f"{sign}delete", "retry?workload=3")
    pages = {path: read(path) for path in (*paths, *(f"/reservations/{running.id}/{act}" for act in acts))}
    waiting = [new_world.bring(state, new_world.every_kind(**alone)) for state in ("sign", "pay")]
    pages |= {f"order {each.id}": read(f"/reservations/{each.id}") for each in (new, *waiting, running, lost)}
    pages["refund"] = read(f"/reservations/{lost.id}/{sign}delete")
    pages["never started"] = read(f"/reservations/{unpaid.id}")
    pages["review"] = read("/order", **ORDER)
    pages["mistakes"] = read("/order", **WRONG)
    assert "Order this?" in pages["review"]
    assert found_in(pages, glossary) == found_in(pages, PROTOCOL) == {}
    assert found_in(pages, SYNONYMS) == found_in(pages, OTHER_THINGS) == {}


def test_named_parts_and_warnings_have_the_words_of_pages_while_the_api_keeps_its_own(new_world, read, glossary):
    choir = Choir(new_world)
    db = f"{choir.id}-{choir.number('db')}"
    new_world.report(db, new_world.north, data_json=json.dumps({"image_volumes": ["/var/lib/db"]}))
    new_world.answer("extend", choir.reservation, new_world.alice, until=NOW + 60 * DAY)
    new_world.answer("decline", choir.reservation, new_world.frank)
    new_world.clock.now += 3 * DAY
    app, sign = f"/reservations/{choir.id}", f"sign?as={new_world.alice.tid}&purpose="
    pages = {path: read(path) for path in ("/apps", app, f"{app}/{sign}delete", f"{app}/extend", f"{app}/change")}
    for words in (pages[app], pages[f"{app}/{sign}delete"]):
        assert "Service db has no volume at /var/lib/db" in words
        assert re.search(r"rank.3bot declined the extension.*Node \S+ has been offline", words, re.DOTALL)
    assert found_in(pages, glossary) == found_in(pages, PROTOCOL) == {}
    assert found_in(pages, SYNONYMS) == found_in(pages, OTHER_THINGS) == {}
    status_text = "\n".join(new_world.call("reservation_get", reservation_id=choir.id, status=True).status.warnings)
    assert re.search(rf"container {db} \(db\) has no volume.*\nthe farmer frank.3bot declined.*\nnode ", status_text)
