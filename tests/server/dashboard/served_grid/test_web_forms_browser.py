"""In Chromium, a form sends what it shows, keeps what was typed, and drops or overwrites nothing in silence."""

import json

import msgspec
import pytest
from support.money import DAY, balances, deposit, set_prices
from support.revisions import App

from workloadmanager.client.key_files import KeyFile
from workloadmanager.signing import unseal

from ..backups.apps import Vault
from ..browsers import add_key, browser, expect, fill, findings, join, open_page, press
from ..choir import COMPOSE, Choir
from ..order.steps import build, orders
from .served import log_in_as, serve, served, visit

__all__ = ["browser", "open_page", "served", "visit"]
pytestmark = pytest.mark.browser


def add_part(page, label, field):
    if not page.get_by_role("button", name=label).is_visible():
        page.get_by_text("More volumes, databases and people").click()
    press(page, label)
    page.locator(field).wait_for()


def test_a_volume_stays_with_its_service_when_another_one_is_removed_and_the_review_says_where(served, visit):
    build(served)
    page = visit("alice", "/order")
    page.locator("#image-1").fill("example/first:1")
    for number, name in ((2, "second"), (3, "third")):
        add_part(page, "Add a service", f"#image-{number}")
        page.locator(f"#image-{number}").fill(f"example/{name}:1")
        page.locator(f"#service-{number}").fill(name)
    add_part(page, "Add a volume", "#path-1")
    page.locator("#path-1").fill("/photos")
    page.locator("#user-1").select_option("2")
    page.get_by_text("Command and variables").first.click()
    press(page, "Remove this service")
    expect(page.locator("#image-1")).to_have_value("example/second:1")
    press(page, "Review the order")
    expect(page.get_by_text("photos: /photos in second")).to_be_visible()


def test_back_from_the_review_leads_to_the_form_as_it_was_with_its_database_and_secrets(served, visit):
    build(served)
    page = visit("alice", "/order")
    fill(page, {"Image": "example/shop:1", "Name": "shop", "Public name": "shop", "Port": "80"})
    add_part(page, "Add a PostgreSQL database", "#postgres_size-1")
    page.locator("#postgres_size-1").fill("7")
    page.get_by_text("Command and variables").click()
    fill(page, {"Sealed variables": "TOKEN=hunter2"})
    press(page, "Review the order")
    expect(page.get_by_text("Order this?").first).to_be_visible()
    assert "hunter2" not in page.evaluate("JSON.stringify(sessionStorage)")
    page.go_back()
    expect(page.locator("#postgres_size-1")).to_have_value("7")
    expect(page.get_by_label("Image", exact=True)).to_have_value("example/shop:1")
    press(page, "Review the order")
    press(page, "Keep it for later")
    page.wait_for_url("**/sign?*")
    shop, database = orders(served)[0].data_reservation.containers
    key = served.north.key if shop.node_id == served.north.node_id else served.south.key
    assert (unseal(key, shop.secret_environment["TOKEN"]), "postgres" in database.flist) == ("hunter2", True)


def test_after_a_restart_she_is_still_logged_in_and_her_form_has_its_secrets(open_page, tmp_path):
    with serve(path=tmp_path) as first:
        (address,) = build(first).manager.addresses
        page = open_page(address, None)
        log_in_as(page, "alice")
        page.goto("/order")
        fill(page, {"Image": "example/shop:1", "Public name": "shop", "Port": "80"})
        page.get_by_text("Command and variables").click()
        fill(page, {"Sealed variables": "TOKEN=hunter2"})
        add_part(page, "Add a volume", "#path-1")
        expect(page.get_by_label("Sealed variables")).to_have_value("TOKEN=")
    with serve(address.removeprefix("http://"), tmp_path) as second:
        press(page, "Review the order")
        press(page, "Keep it for later")
        page.wait_for_url("**/sign?*")
        (shop,) = orders(second)[0].data_reservation.containers
        key = second.north.key if shop.node_id == second.north.node_id else second.south.key
        assert unseal(key, shop.secret_environment["TOKEN"]) == "hunter2"


def test_an_order_with_the_public_name_of_her_running_app_is_asked_about_first(served, visit):
    Choir(served)
    page = visit("alice", "/order")
    fill(page, {"Image": "example/band:1", "Name": "band", "Public name": "choir", "Port": "80"})
    press(page, "Review the order")
    expect(page.get_by_role("alert")).to_contain_text("Another of your apps has this public name")
    assert findings(page) == []
    page.get_by_label("Take choir.gw.example over").check()
    press(page, "Review the order")
    expect(page.get_by_role("region", name="Before you sign")).to_contain_text("The visitors of choir.gw.example leave")


def test_a_second_extension_says_that_it_replaces_one_that_she_may_have_paid(served, visit):
    set_prices(served)
    app = App(served)
    served.answer("extend", app.reservation, served.alice, until=served.clock.now + 40 * DAY)
    page = visit("alice", "/reservations/1/extend")
    warning = page.get_by_role("region", name="Before you sign")
    expect(warning).to_contain_text("If you have paid for that (“order 1 extension 1”), do not sign")
    fill(page, {"So many days more": "20"})
    press(page, "Continue")
    add_key(page, served.alice)
    expect(page.get_by_role("button", name="Replace the request")).to_be_visible()
    expect(warning).to_contain_text("This replaces your request")


def test_a_new_farm_with_the_name_of_her_own_overwrites_nothing(served, visit):
    for price, contact in (("2", "first@mill.example"), ("9", "second@mill.example")):
        page = visit("frank", "/offer?new")
        fill(page, {"Name of the farm": "Mill", "Account": "BE68", "Contact": contact})
        fill(page, {"Core": price, "GiB of memory": "1", "GiB of disk": "0.10"})
        press(page, "Create the farm")
        page.wait_for_load_state()
    expect(page.get_by_text("You have a farm with this name already")).to_be_visible()
    terms = served.call("farms_terms", farm_id=served.call("farms_list").farms[-1].id)
    assert (float(terms.cru), terms.contact) == (2, "first@mill.example")


def review_deposit(visit, amount, *, back=False):
    page = visit("frank", "/farms/1/deposit")
    fill(page, {"Customer": "alice.3bot", "Amount": amount, "Source": "transfer 7"})
    page.get_by_label("I have returned this money").set_checked(back)
    press(page, "Review…")
    return page


def test_a_deposit_that_has_counted_says_so_before_and_after_it_is_signed(served, visit):
    set_prices(served)
    first, second = review_deposit(visit, "20"), review_deposit(visit, "20")
    for page, text in ((first, "Entries"), (second, "This has counted already")):
        add_key(page, served.frank)
        press(page, "Sign the receipt")
        expect(page.get_by_text(text)).to_be_visible()
    expect(review_deposit(visit, "20").get_by_text("This has counted already")).to_be_visible()
    assert balances(served) == ["20.00"]


def test_a_return_of_more_than_the_balance_shows_it_before_and_after_and_asks(served, visit):
    set_prices(served)
    deposit(served, "13.88")
    page = review_deposit(visit, "500", back=True)
    expect(page.get_by_text("13.88 EUR now, and -486.12 EUR with this")).to_be_visible()
    add_key(page, served.frank)
    press(page, "Sign the receipt")
    expect(page.get_by_label("The customer then owes me 486.12 EUR")).to_be_focused()
    assert (findings(page), balances(served)) == ([], ["13.88"])
    page.get_by_label("The customer then owes me").check()
    press(page, "Sign the receipt")
    page.wait_for_url("**/balances/entries?*")
    assert balances(served) == ["-486.12"]


def test_an_emptied_iban_and_an_address_without_a_service_are_not_dropped_in_silence(served, visit):
    served.call("farms_edit", farm_id=1, iban="BE68539007547034", holder="Frank")
    page = visit("frank", "/farms/1/prepaid")
    fill(page, {"IBAN": ""})
    page.get_by_role("button", name="Offer balances").click()
    expect(page.get_by_text("Type another IBAN")).to_be_visible()
    page.goto("/notifications")
    fill(page, {"Your address there": "frank@mill.example"})
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text("is saved only with a way to send messages")
    expect(page.get_by_label("Your address there")).to_have_value("frank@mill.example")


def test_a_malformed_sealed_line_does_not_come_back_and_deletes_no_secret(served, visit):
    number = Choir(served).number("web")
    page = visit("alice", "/reservations/1/change")
    field = page.locator(f"#secrets-{number}")
    page.locator("details", has=field).get_by_text("Command and variables").click()
    field.fill("TOKEN hunter2\nOTHER=swordfish")
    press(page, "Review the change")
    expect(page.get_by_text("A line was not NAME=VALUE")).to_be_visible()
    expect(field).to_have_value("TOKEN=\nMODE=\nOTHER=")
    assert not [word for word in ("hunter2", "swordfish") if word in page.content()]


def test_a_pasted_file_says_that_sealed_values_are_not_compared_only_when_that_is_so(served, visit):
    choir = Choir(served)
    page = visit("alice", "/reservations/1/extend?days=1")
    add_key(page, served.alice)
    expect(page.get_by_role("button", name="Sign the extension")).to_be_visible()
    for tag, count in (("2.5", 1), ("2.6", 0)):
        page.goto("/reservations/1/compose")
        page.locator("#file").fill(COMPOSE.replace("2.4", tag))
        page.get_by_label("TOKEN").first.fill("first")
        press(page, "Review the change")
        expect(page.get_by_role("button", name="Sign the change")).to_be_visible()
        expect(page.get_by_text("The server cannot compare sealed values")).to_have_count(count)
        press(page, "Sign the change")
        page.wait_for_url("**/reservations/1")
        choir.work()


def test_a_refusal_of_the_server_is_shown_without_the_path_of_its_field(served, visit):
    App(served)
    page = visit("alice", "/reservations/1/extend?days=1")
    add_key(page, served.alice)
    page.route("**/signatures/**", lambda route: route.fulfill(status=409, json={"detail": "json.revision: too late"}))
    press(page, "Sign the extension")
    expect(page.locator("#problem")).to_have_text("Nothing was signed: too late.")


def test_the_operator_invites_somebody_who_then_joins_with_the_link(served, visit, open_page):
    page = visit("operator", "/people")
    press(page, "Invite somebody…")
    fill(page, {"Her name": "alice.3bot"})
    press(page, "Make the link")
    expect(page.get_by_text("has a key already")).to_be_visible()
    fill(page, {"Her name": "Nadia"})
    press(page, "Make the link")
    link = page.locator("#link").inner_text()
    assert findings(page) == []
    guest = open_page(served.manager.addresses[0], link)
    press(guest, "Accept the invitation")
    expect(guest.get_by_text("You have joined as Nadia.")).to_be_visible()
    expect(visit("alice", "/people/invite").get_by_text("only the operator can invite")).to_be_visible()


def test_somebody_else_joins_in_a_browser_that_has_a_key(served, open_page):
    page = open_page(served.manager.addresses[0], "/login")
    join(page, "Oda")
    page.goto("/account")
    press(page, "Log out")
    expect(page.get_by_role("button", name="Log in as Oda")).to_be_visible()
    assert findings(page) == []
    assert json.loads(join(page, "Nadia"))["name"] == "Nadia"


def key_file(person, passphrase):
    content = msgspec.json.encode(KeyFile.of("alice.3bot", person.key, passphrase=passphrase))
    return {"name": "alice.key", "mimeType": "text/plain", "buffer": content}


def test_backups_are_turned_on_with_a_key_file_that_has_a_passphrase(served, visit):
    Vault(Choir(served))
    page = visit("alice", "/reservations/1/backups/setup")
    page.get_by_label("Your store vault").check()
    press(page, "Review the change")
    page.get_by_label("File…").set_input_files(key_file(served.alice, "open sesame"))
    page.get_by_label("Its passphrase").fill("open sesame")
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", name="Give choir a login at vault?")).to_be_visible()


def test_a_key_file_that_is_cut_off_is_named_as_the_cause(served, open_page):
    page = open_page(served.manager.addresses[0], "/login?by=key")
    whole = key_file(served.alice, "open sesame")
    page.get_by_label("File…").set_input_files(whole | {"buffer": whole["buffer"][:70]})
    expect(page.locator("#problem")).to_contain_text("This key file is cut off or damaged")
