"""Which words belong on which pages of the manual."""

import re
import tomllib

import pytest
from packaging.version import Version
from support.steps.commands import COMMANDS
from support.steps.wording import SYNONYMS

from workloadmanager import __version__
from workloadmanager.host.own_calls import CALLS, DIRECTORY_CALLS, PHONEBOOK_CALLS

from .pages import PAGES, REPOSITORY

DOCS = REPOSITORY / "docs"
OUTSIDE_THE_MODELS = r"`(?:base|since|issued|json|status\.\w+)`|\b(?:tid|gwid|threebot id|signed JSON|signed text)\b"
TYPED_IN_ORDER_FILES = {
    *("customer_tid", "expiration_provisioning", "expiration_reservation", "quorum_min", "secret_environment"),
    *("node_id", "volume_id", "workload_id"),
    *("network_connection", "network_id", "network_resources", "wireguard_listen_port"),
}


def list_customer_pages():
    """Return the pages that the index lists for customers."""
    index = (DOCS / "README.md").read_text(encoding="utf-8")
    headings = ("Start", "Run an app", "For customers")
    sections = [index.partition(f"## {heading}\n")[2].partition("\n#")[0] for heading in headings]
    pages = re.findall(r"\(([\w/-]+\.md)\)", "".join(sections))
    assert {"first-app.md", "deploy.md", "paying.md", "reference/order-files.md"} <= set(pages)
    return pages


def find_protocol_words(text):
    """Return the calls and fields in a text. Of the models' fields, only those with `_` differ from plain English."""
    known = {*CALLS, *DIRECTORY_CALLS, *PHONEBOOK_CALLS}
    for model in (REPOSITORY / "models").glob("*.toml"):
        for schema in tomllib.loads(model.read_text(encoding="utf-8")).values():
            known.update(schema)
    return known.intersection(re.findall(r"\w+_\w+", text)).union(re.findall(OUTSIDE_THE_MODELS, text))


def test_planted_protocol_words_are_found():
    text = "Since then, `sign_change` takes a tid and `base`; `depends_on` sets next_action and `data_json`."
    assert find_protocol_words(text) == {"sign_change", "tid", "`base`", "next_action", "data_json"}


@pytest.mark.parametrize("page", [*list_customer_pages(), "prices.md"])
def test_a_page_for_customers_has_no_protocol_words(page):
    """Such facts belong into registration.md or lists.md."""
    allowed = TYPED_IN_ORDER_FILES if page == "reference/order-files.md" else set()
    assert find_protocol_words((DOCS / page).read_text(encoding="utf-8")) - allowed == set()


def find_releases(text):
    """Return our versions in a text. The tag of an image, an IP address and a number of cores are none."""
    full = re.findall(r"(?<![\d.:])\d+\.\d+\.\d+(?!\.?\d)", text)
    short = re.findall(r"(?i)\b(?:versions?|release|before|since|until)\s+(\d+\.\d+)(?!\.?\d)", text)
    return {version for version in full + short if Version("0.1") <= Version(version) <= Version(__version__)}


def test_planted_releases_are_found():
    text = "Version 0.3 gave 0.5 cores to rest-server:0.13.0 at 10.0.1.0, before 0.4.0."
    assert find_releases(text) == {"0.3", "0.4.0"}


def test_only_the_pages_on_upgrades_and_compatibility_tell_of_releases():
    """Benchmarks also name the version that they measured, and the steps of a release have an example."""
    pages = {page.name for page in PAGES if find_releases(page.read_text(encoding="utf-8"))}
    assert pages == {"compatibility.md", "upgrading.md", "performance.md", "CONTRIBUTING.md"}


def test_the_help_names_no_release_and_uses_no_synonym_of_a_main_word():
    """The manual leaves the options to the help, so its rules for words hold there, too."""
    parts = [part for command in COMMANDS.values() for part in (command, *command.params)]
    texts = {" ".join(part.help.split()) for part in parts if part.help}
    assert "Sign without asking." in texts
    assert [text for text in texts if find_releases(text) or SYNONYMS.search(text)] == []
