"""The form for a Compose file follows what is typed, in a browser."""

import pytest
from support.world import World

from workloadmanager.signing import unseal

from ..browsers import browser, expect, findings, join, open_page
from .steps import CHOIR, PASSWORD, build, orders

__all__ = ["browser", "open_page"]
pytestmark = pytest.mark.browser


def test_an_uploaded_file_gets_its_fields_and_a_typo_loses_nothing_that_was_typed(open_page, tmp_path):
    (file := tmp_path / "compose.yaml").write_text(CHOIR, encoding="utf-16")
    with World(settings={"http": "127.0.0.1:0"}) as own:
        page = open_page(build(own).manager.addresses[0], "/order")
        page.get_by_label("Public name", exact=True).fill("guests")
        expect(page.locator("#from")).to_contain_text("From 2.25 EUR")
        page.get_by_role("link", name="Compose file").click()
        page.get_by_label("Who orders").fill("alice.3bot")
        page.get_by_label("Upload…").set_input_files(file)
        page.get_by_label("DB_PASSWORD").fill(PASSWORD)
        page.get_by_label("Public name", exact=True).fill("choir")
        page.get_by_text("Sizes:").click()
        page.get_by_label("Cores of db").fill("1,75")
        expect(page.locator("#from")).to_contain_text("From 4.25 EUR")
        page.get_by_label("Paste your Compose file").fill(f"{CHOIR}x: [")
        expect(page.get_by_text("This cannot be ordered yet")).to_be_visible()
        page.get_by_label("Paste your Compose file").fill(CHOIR)
        expect(page.locator("#from")).to_contain_text("From 4.25 EUR")
        assert findings(page) == []
        page.get_by_role("button", name="Review the order").click()
        expect(page.get_by_text("https://choir.mill.example: port 8000").first).to_be_visible()
        assert PASSWORD not in page.content()
        page.get_by_role("button", name="Keep it for later").click()
        page.wait_for_url("**/sign?*")
        (made,) = orders(own)
        assert (
            unseal(own.south.key, made.data_reservation.containers[1].secret_environment["POSTGRES_PASSWORD"])
            == PASSWORD
        )
        page.close()


def test_after_an_edit_of_the_file_a_name_leads_to_the_service_that_the_form_shows(open_page):
    adminer = "services:\n  adminer: {image: adminer, ports: ['127.0.0.1:8080:8080']}\n"
    with World(settings={"http": "127.0.0.1:0"}) as own:
        page = open_page(build(own).manager.addresses[0], "/order")
        page.get_by_role("link", name="Compose file").click()
        page.get_by_label("Who orders").fill("alice.3bot")
        file, name = page.get_by_label("Paste your Compose file"), page.get_by_label("Public name", exact=True)
        file.fill(adminer)
        expect(page.get_by_label("Leads to")).to_contain_text("adminer, port 8080 (private in the file)")
        expect(name).to_have_value("")
        file.fill(f"{adminer}  web: {{image: nginx, ports: ['80:80']}}")
        expect(page.get_by_label("Leads to")).to_contain_text("web, port 80")
        assert page.get_by_label("Leads to").select_option(label="web, port 80") == ["web:80"]
        name.fill("choir")
        page.get_by_role("button", name="Review the order").click()
        page.get_by_role("button", name="Keep it for later").click()
        page.wait_for_url("**/sign?*")
        page.goto(page.url.partition("/sign")[0])
        expect(page.locator("#app")).to_contain_text("https://choir.mill.example leads to port 80 of web")
        page.close()


@pytest.mark.long
def test_the_address_the_port_and_the_folder_follow_the_image_until_she_types_her_own(open_page):
    with World(settings={"http": "127.0.0.1:0"}) as own:
        page = open_page(build(own).manager.addresses[0], "/order")
        image = page.get_by_label("Image")
        address = page.get_by_role("textbox", name="Public name")
        port = page.get_by_label("Port", exact=True)
        folder = page.get_by_label("Folder of the volume")
        expect(address).to_have_value("nginx")
        image.fill("postgres:17")
        expect(address).to_have_value("")
        expect(folder).to_have_attribute("placeholder", "/var/lib/postgresql/data")
        image.fill("ghost:5")
        expect(address).to_have_value("ghost")
        address.fill("")
        folder.fill("/srv")
        image.fill("wordpress")
        expect(port).to_have_value("80")
        expect(address).to_have_value("")
        expect(folder).to_have_value("/srv")
        page.get_by_text("More volumes, databases and people").click()
        page.get_by_role("button", name="Add a PostgreSQL database").press("Enter")
        expect(page.get_by_role("group", name="PostgreSQL")).to_be_focused()
        expect(address).to_have_value("")
        assert findings(page) == []
        page.close()


@pytest.mark.long
def test_a_password_that_is_ticked_to_stay_empty_stays_so_while_she_types_on(open_page):
    with World(settings={"http": "127.0.0.1:0"}) as own:
        page = open_page(build(own).manager.addresses[0], "/order?compose&customer=alice.3bot")
        page.get_by_label("Paste your Compose file").fill(CHOIR)
        expect(page.get_by_role("textbox", name="Public name")).to_have_value("choir")
        page.get_by_role("button", name="Review the order").click()
        expect(page.get_by_label("DB_PASSWORD")).to_be_focused()
        assert findings(page) == []
        page.get_by_label("Leave it empty").check()
        page.get_by_label("Name", exact=True).fill("singers")
        expect(page.get_by_role("textbox", name="Public name")).to_have_value("singers")
        page.get_by_role("button", name="Review the order").click()
        expect(page.get_by_role("heading", name="Order this?")).to_be_visible()
        page.close()


@pytest.mark.long
def test_the_file_that_she_has_ordered_differs_in_nothing_when_she_pastes_it_again(open_page):
    file = CHOIR.replace("${DB_PASSWORD}", PASSWORD)
    with World(settings={"http": "127.0.0.1:0"}) as own:
        page = open_page(build(own).manager.addresses[0], "/login")
        join(page, "Nadia")
        page.goto("/order?compose")
        page.get_by_label("Paste your Compose file").fill(file)
        expect(page.get_by_role("textbox", name="Public name")).to_have_value("choir")
        page.get_by_role("button", name="Review the order").click()
        page.get_by_role("button", name="Sign the order").click()
        page.wait_for_url("**/reservations/1")
        made = own.call("reservation_get", reservation_id=1)
        for farmer in (own.frank, own.grace):
            own.sign(made, "farmer", farmer)
        page.goto("/reservations/1/compose")
        page.get_by_label("Paste your Compose file").fill(file)
        page.get_by_role("button", name="Review the change").click()
        expect(page.get_by_text("Nothing differs").first).to_be_visible()
        page.get_by_label("Paste your Compose file").fill(file.replace(PASSWORD, "another one"))
        page.get_by_role("button", name="Review the change").click()
        expect(page.get_by_role("region", name="What differs")).to_contain_text("POSTGRES_PASSWORD changed")
        page.close()
