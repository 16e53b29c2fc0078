"""The page for a pasted Compose file follows what is typed, in a browser."""

import pytest
from support.world import World

from ..browsers import browser, expect, findings, open_page
from ..choir import COMPOSE, Choir

__all__ = ["browser", "open_page"]
pytestmark = pytest.mark.browser


@pytest.mark.long
def test_an_uploaded_file_gets_its_fields_and_leads_to_a_review(open_page, tmp_path):
    file = tmp_path / "compose.yaml"
    file.write_text(COMPOSE)
    with World(settings={"http": "127.0.0.1:0"}) as own:
        Choir(own)
        page = open_page(own.manager.addresses[0], "/reservations/1/change")
        page.get_by_text("Where its volumes are").first.click()
        assert findings(page) == []
        page.get_by_role("link", name="Compose file").click()
        page.wait_for_url("**/compose")
        page.get_by_label("Upload…").set_input_files(file)
        page.get_by_label("TOKEN").fill("second")
        page.get_by_label("Paste your Compose file").fill(COMPOSE.replace("2.4", "${TAG:-2.4}"))
        page.get_by_label("TAG").fill("2.5")
        assert findings(page) == []
        page.get_by_role("button", name="Review the change").click()
        differences = page.get_by_role("region", name="What differs")
        expect(differences).to_contain_text("songbook:2.5")
        expect(differences).to_contain_text("TOKEN changed")
        assert findings(page) == []
        page.close()
