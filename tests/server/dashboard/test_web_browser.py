"""The dashboard in Chromium: what a reader sees, without a finding of axe, and what happens without a click."""

import re

import pytest
from support.http_app import SECRET
from support.world import NOW, World

from workloadmanager.common.guest_secret import locate_guest_secret
from workloadmanager.server import Gedis

from .browsers import add_key, browser, expect, findings, open_page

__all__ = ["browser", "open_page"]
pytestmark = pytest.mark.browser

PATHS = ("/", "/now", "/reservations", "/reservations/1", "/reservations/1/sign", "/remind?reservation=1", "/nodes")
PATHS += ("/reservations/4/extend?days=0x", "/reservations/7", "/reservations/7/retry?workload=1")
PATHS += ("/reservations/1/sign?purpose=decline&as=5", "/nodes/node-1", "/people", "/account", "/health-checks")
PATHS += ("/search?q=nobody", "/login", "/people/1", "/people/5", "/order?again=1")
PATHS += ("/reservations/4/sign?purpose=delete&as=2", "/reservations/4/extend?days=3")
PATHS += ("/notifications/confirm?tid=1&token=0f",)
PATHS += ("/order?image=nginx&size=1&room=1&machines=1&signer=&node=node-1",)
MAIN_PATHS = ("/reservations/7", "/order?again=1")
CLICK_AFTER_SENDING = """selector => document.body.addEventListener(
    "htmx:before:request", () => setTimeout(() => document.querySelector(selector).click()), {once: true})"""


@pytest.fixture(scope="module")
def world():
    """A grid with something in each state, whose dashboard is served."""
    shared = World(settings={"http": "127.0.0.1:0", "gedis": Gedis(listen=(), secrets={"operator": SECRET})})
    days = {"expiration_provisioning": NOW + 2 * 86400, "expiration_reservation": NOW + 30 * 86400}
    shared.bring("pay", shared.every_kind(description="Photo archive", **days))
    for state in ("create", "sign", "deploy", "delete", "deleted"):
        shared.bring(state, shared.order(description=f"Something to {state}", **days))
    failed = shared.bring("deploy", shared.order(description="Map tiles", **days))
    shared.report(f"{failed.id}-1", shared.north, "error", message="the disk is broken")
    yield shared
    shared.manager.stop()


@pytest.fixture
def visit(world, open_page):
    """Open a page; every complaint of the browser fails the test."""
    complaints = []

    def opened(path, **options):
        page = open_page(world.manager.addresses[0], None, **options)
        page.on("console", lambda message: complaints.append(message.text) if message.type == "error" else None)
        page.goto(path)
        return page

    yield opened
    assert complaints == []


def send_secret(page, secret):
    """Log in with a secret."""
    page.get_by_text("Log in with a secret").click()
    page.get_by_label("Your secret").fill(secret)
    page.get_by_role("button", name="Log in").click()


def test_the_link_that_serve_prints_lets_her_in_as_a_guest_and_leaves_no_secret_in_the_history(start, open_page):
    page = open_page(start(http="127.0.0.1:0").addresses[0], None)
    page.goto("/people")
    expect(page).to_have_url(re.compile("/login"))
    page.goto("about:blank")
    secret = locate_guest_secret().read_text()
    page.goto(f"/login#secret={secret}")
    expect(page).not_to_have_url(re.compile("/login"))
    page.goto("/people")
    expect(page).to_have_url(re.compile("/people$"))
    history = page.context.new_cdp_session(page).send("Page.getNavigationHistory")["entries"]
    assert not [entry["url"] for entry in history if secret in entry["url"]]


@pytest.mark.parametrize(
    "path", [pytest.param(path, marks=() if path in MAIN_PATHS else pytest.mark.long) for path in PATHS]
)
def test_everybody_can_read_and_use_each_page(visit, path):
    """Nothing is found by axe, on a desk, on a phone and by night; the page is never wider than the window."""
    assert findings(visit(path)) == []


@pytest.mark.long
def test_everybody_can_use_the_pages_on_which_the_operator_decides(visit):
    page = visit("/login?next=/reservations/4/delete")
    send_secret(page, SECRET)
    expect(page.get_by_label("Type 4 to confirm")).to_be_focused()
    assert findings(page) == []


@pytest.mark.long
def test_long_names_stay_within_the_page(browser):
    """In any script, and also if they are one word."""
    own = World(settings={"http": "127.0.0.1:0"})
    (address,) = own.manager.addresses
    own.alice, own.frank, own.bob = (own.person(letter * 35) for letter in "Wmi")
    own.north = own.machine("W" * 30, own.frank)
    order = {"description": "Donaudampfschifffahrt" * 9}
    failed = own.bring("deploy", own.order(**order))
    own.report(f"{failed.id}-1", own.north, "error", message="x" * 300)
    waiting = own.bring("pay", own.every_kind(**order))
    paths = ["/now", "/reservations", "/nodes", "/people", f"/nodes/{own.north.node_id}", f"/reservations/{failed.id}"]
    page = browser.new_page(base_url=address)
    wide = []
    paths += [f"/reservations/{waiting.id}", f"/reservations/{waiting.id}/sign", f"/remind?reservation={waiting.id}"]
    for path in paths:
        page.goto(path)
        for width in (320, 768, 1440):
            page.set_viewport_size({"width": width, "height": 900})
            if page.evaluate("[...document.querySelectorAll('html, .card')].some(e => e.scrollWidth > e.clientWidth)"):
                wide.append((path, width))
    page.close()
    own.manager.stop()
    assert wide == []


def test_what_others_do_appears_on_the_page_by_itself(world, visit):
    """What somebody types meanwhile stays, and so does the focus."""
    reservation = world.bring("create")
    page = visit("/reservations")
    expect(page.locator("#live")).to_have_text("live")
    page.locator("#search").press_sequentially("photo")
    world.sign(reservation, "customer", world.alice)
    expect(page.locator(f"#r{reservation.id} .state")).to_contain_text("sign")
    expect(page.locator("#search")).to_have_value("photo")
    expect(page.locator("#search")).to_be_focused()


@pytest.mark.long
def test_a_change_before_the_page_listens_appears_too(world, visit):
    """Without the reload of each minute."""
    page, scripts = visit("/login"), []
    page.add_init_script("setInterval = () => 0")
    page.route("**/page.js", lambda route: scripts.append(route))
    with page.expect_request("**/page.js"):
        page.goto("/reservations", wait_until="commit")
    expect(page.locator("#search")).to_be_attached()
    world.register(world.order(description="Made in between"))
    scripts.pop().continue_()
    expect(page.get_by_text("Made in between")).to_be_visible()


@pytest.mark.long
def test_many_windows_of_one_browser_follow_at_once(world, browser):
    """It has six connections for a server, and each window waits for changes."""
    with browser.new_context(base_url=world.manager.addresses[0]) as context:
        pages = [context.new_page() for _ in range(8)]
        for page in pages:
            page.goto("/reservations")
        for description in ("Seen by everybody", "Seen after the first has gone"):
            world.register(world.order(description=description))
            for page in pages:
                expect(page.get_by_text(description)).to_be_visible()
            pages.pop(0).close()


@pytest.mark.long
def test_who_goes_back_after_signing_is_not_asked_to_sign_for_somebody_else(world, visit):
    reservation = world.bring("pay", world.every_kind())
    page = visit("/now")
    page.goto(f"/reservations/{reservation.id}/sign")
    expect(page.get_by_text("Sign with the key of frank.3bot")).to_be_visible()
    page.goto("/people")
    world.sign(reservation, "farmer", world.frank)
    page.go_back()
    page.wait_for_url(f"**/reservations/{reservation.id}")


@pytest.mark.long
def test_a_page_says_who_is_logged_in_also_after_a_login_in_another_tab(browser):
    """Both tabs act as the same person then."""
    closed = Gedis(listen=(), closed=True, secrets={"operator": SECRET, "user:1": f"1{SECRET}"})
    own = World(settings={"http": "127.0.0.1:0", "gedis": closed})
    (address,) = own.manager.addresses
    context = browser.new_context(base_url=address)
    first, second = context.new_page(), context.new_page()
    for page, secret in ((first, SECRET), (second, f"1{SECRET}")):
        page.goto("/login")
        send_secret(page, secret)
        expect(page.locator("#live")).to_have_text("live")
    own.register()
    expect(first.locator("header")).to_contain_text("alice.3bot")
    expect(first.locator("header")).not_to_contain_text("operator")
    context.close()
    own.manager.stop()


@pytest.mark.long
def test_who_logs_in_in_another_tab_can_sign_in_the_first(browser):
    """There, the text to sign was hidden from somebody who takes no part."""
    secrets = {"user:5": f"5{SECRET}", "user:7": f"7{SECRET}"}
    own = World(settings={"http": "127.0.0.1:0", "gedis": Gedis(listen=(), closed=True, secrets=secrets)})
    (address,) = own.manager.addresses
    made = own.bring("pay")
    context = browser.new_context(base_url=address)
    first, second = context.new_page(), context.new_page()
    for page, secret in ((first, f"7{SECRET}"), (second, f"5{SECRET}")):
        page.goto(f"/login?next=/reservations/{made.id}/sign")
        send_secret(page, secret)
        page.wait_for_url("**/sign?*")
    expect(first.get_by_text("Only participants")).to_be_visible()
    first.reload()
    expect(first.locator("#signed-text")).to_contain_text("tfgrid.workloads/2 farmer")
    add_key(first, own.frank)
    first.locator("#sign button").click()
    first.wait_for_url(f"**/reservations/{made.id}")
    assert own.state(made) == "deploy"
    context.close()
    own.manager.stop()


@pytest.mark.long
def test_a_list_stays_as_it_is_while_somebody_points_at_it(world, visit):
    """Else the click that comes next would open another reservation."""
    world.bring("create")
    page = visit("/reservations")
    expect(page.locator("#live")).to_have_text("live")
    second = page.locator("a.res").nth(1)
    second.hover()
    place, title = second.bounding_box(), second.inner_text()
    new = world.bring("create")
    expect(page.get_by_role("button", name="Show changes")).to_be_visible()
    assert (second.bounding_box(), second.inner_text()) == (place, title)
    page.mouse.move(0, 0)
    expect(page.locator(f"#r{new.id}")).to_be_visible()


@pytest.mark.long
@pytest.mark.parametrize("width", [390, 1440])
def test_changes_of_a_list_are_shown_by_keyboard_too(world, visit, width):
    """The mouse may lie on the list meanwhile. The button for it covers no filter."""
    page = visit("/reservations", width=width)
    expect(page.locator("#live")).to_have_text("live")
    page.locator("a.res").nth(1).hover()
    new = world.bring("create")
    show = page.get_by_role("button", name="Show changes")
    expect(show).to_be_visible()
    filters = page.get_by_label("By state").bounding_box()
    assert show.bounding_box()["y"] >= filters["y"] + filters["height"]
    show.press("Enter")
    expect(page.locator(f"#r{new.id}")).to_be_visible()


def test_a_farmer_signs_with_a_key_that_never_leaves_the_browser(world, visit):
    reservation = world.bring("pay")
    page = visit(f"/reservations/{reservation.id}/sign", width=390)
    sent = []
    page.on("request", lambda request: sent.append(f"{request.url} {request.post_data}"))
    add_key(page, world.grace)
    expect(page.locator("#problem")).to_have_text("This is the key of somebody else.")
    add_key(page, world.frank)
    page.locator("#sign button").click()
    expect(page.locator("h1")).to_contain_text("Starting")
    assert world.state(reservation) == "deploy"
    assert not [each for each in sent if world.frank.key.seed_hex() in each]
    another = world.bring("pay")
    page.goto(f"/reservations/{another.id}")
    expect(page.get_by_role("link", name="Sign as frank.3bot")).to_be_visible()


@pytest.mark.long
def test_a_reservation_is_extended_from_the_request_to_the_payment(world, visit):
    """The customer asks, somebody agrees, one farmer confirms the payment, and the other declines."""
    nodes = (world.north, world.south)
    volumes = [{"workload_id": number, "node_id": each.node_id, "size": 1} for number, each in enumerate(nodes, 1)]
    signers = {"signers": [world.bob.tid], "quorum_min": 1}
    order = world.order(volumes=volumes, expiration_reservation=NOW + 86400, signing_request_provision=signers)
    made = world.register(order)
    for purpose, *people in (("customer", world.alice), ("provision", world.bob), ("farmer", world.frank, world.grace)):
        world.sign(made, purpose, *people)
    page = visit(f"/reservations/{made.id}", width=390)
    page.get_by_role("link", name="Extend…").click()
    page.get_by_label("So many days more").fill("2")
    page.get_by_role("button", name="Continue").click()
    expect(page.get_by_text("2 days more, until 2027-01-18 08:00 UTC")).to_be_visible()
    for person in (world.alice, world.bob, world.frank):
        add_key(page, person)
        page.locator("#sign button").click()
        page.wait_for_url(f"**/reservations/{made.id}")
        page.get_by_role("link", name="Sign…").click()
    assert world.status(made).ends == NOW + 86400
    page.get_by_role("link", name="decline it").click()
    add_key(page, world.grace)
    page.get_by_label("Why, for the customer").fill("sold")
    page.get_by_role("button", name="Decline as grace.3bot").click()
    expect(page.locator("#history")).to_contain_text("grace.3bot declined the extension: sold")
    with world.manager.store.read() as reader:
        case = world.context().documents.case(reader.get(made.id))
    assert case.terms.ends == {world.frank.tid: NOW + 3 * 86400}


def test_a_reservation_is_made_signed_and_found_on_its_page(world, visit):
    """By keyboard, with two containers. A double click orders once, and the way back leads to the form."""
    before = len(world.manager.reservation_list().reservations)
    page = visit("/order", width=390)
    page.get_by_label("Who orders").fill("nobody")
    page.get_by_label("Name", exact=True).fill("Choir")
    page.get_by_text("More volumes, databases").press("Enter")
    page.get_by_role("button", name="Add a service").press("Enter")
    expect(page.get_by_role("group", name="Service 2")).to_be_focused()
    for place in (1, 2):
        page.locator(f"#image-{place}").fill("https://hub.example/shop.flist")
    page.locator("#time").press("Enter")
    expect(page.get_by_label("Who orders")).to_have_accessible_description("There is nobody with this name.")
    expect(page.get_by_label("Who orders")).to_be_focused()
    assert findings(page) == []
    page.get_by_label("Who orders").fill("alice.3bot")
    page.locator("#time").press("Enter")
    expect(page.get_by_role("heading", name="Order this?")).to_be_visible()
    assert findings(page) == []
    add_key(page, world.alice)
    page.locator("#sign button").dblclick()
    expect(page.get_by_role("heading", name="Choir")).to_be_visible()
    expect(page.locator("main")).to_contain_text("to confirm payment")
    assert len(world.manager.reservation_list().reservations) == before + 1
    page.go_back()
    expect(page.get_by_label("Name", exact=True)).to_have_value("Choir")


@pytest.mark.long
def test_prices_follow_the_size_and_are_new_on_the_way_back_from_the_review(open_page):
    """The form is as it was, and nothing is stored."""
    with World(settings={"http": "127.0.0.1:0"}) as own:
        own.call("nodes_update_total_capacity", node_id=own.north.node_id, resource={"cru": 8, "mru": 8, "sru": 99})
        own.call("farms_edit", farm_id=1, resource_prices=[{"currency": "EUR", "cru": 3}])
        page = open_page(own.manager.addresses[0], "/order")
        page.get_by_label("Who orders").fill("alice.3bot")
        page.get_by_label("Cores").fill("2")
        page.keyboard.press("Tab")
        expect(page.locator("#places")).to_contain_text("6.00 EUR")
        page.get_by_role("button", name="Review the order").click()
        expect(page.get_by_text("6.00 EUR to frank.3bot")).to_be_visible()
        own.call("farms_edit", farm_id=1, resource_prices=[{"currency": "EUR", "cru": 4}])
        page.go_back()
        expect(page.get_by_label("Cores")).to_have_value("2")
        expect(page.locator("#places")).to_contain_text("8.00 EUR")
        assert own.manager.reservation_list().reservations == []
        page.close()


@pytest.mark.long
def test_a_place_stays_chosen_while_the_prices_come_and_change_their_order(open_page):
    """The click on it also ends the typing of a size, which asks for the prices."""
    with World(settings={"http": "127.0.0.1:0"}) as own:
        own.call("farms_edit", farm_id=1, resource_prices=[{"currency": "EUR", "cru": 3}])
        own.call("farms_edit", farm_id=2, resource_prices=[{"currency": "EUR", "mru": 4}])
        page = open_page(own.manager.addresses[0], "/order")
        page.get_by_label("Who orders").fill("alice.3bot")
        page.get_by_label("Cores").fill("2")
        page.get_by_label("south farm").click()
        expect(page.locator("label.choice").nth(1)).to_contain_text("6.00 EUR")
        expect(page.get_by_label("south farm")).to_be_checked()
        page.get_by_role("button", name="Review the order").click()
        expect(page.get_by_text("4.00 EUR to grace.3bot")).to_be_visible()
        page.close()


@pytest.mark.long
def test_prices_that_were_asked_for_before_a_click_do_not_undo_it(open_page):
    with World(settings={"http": "127.0.0.1:0"}) as own:
        own.call("farms_edit", farm_id=1, resource_prices=[{"currency": "EUR", "cru": 3}])
        own.call("farms_edit", farm_id=2, resource_prices=[{"currency": "EUR", "mru": 4}])
        page = open_page(own.manager.addresses[0], "/order")
        page.evaluate(CLICK_AFTER_SENDING, "#farm-2")
        page.get_by_label("Cores").fill("1")
        expect(page.locator("#place-1")).to_contain_text("3.00 EUR")
        expect(page.locator("#payee")).to_contain_text("grace.3bot")
        expect(page.get_by_label("south farm")).to_be_checked()
        page.close()


def test_another_farm_is_chosen_if_hers_is_too_small_also_one_that_she_has_left(open_page):
    with World(settings={"http": "127.0.0.1:0"}) as own:
        own.call("nodes_update_total_capacity", node_id=own.south.node_id, resource={"cru": 2, "mru": 8, "sru": 99})
        page = open_page(own.manager.addresses[0], "/order")
        for farm in ("south farm", "north farm", "south farm"):
            page.get_by_label(farm).click()
            expect(page.get_by_label(farm)).to_have_attribute("checked", "")
        page.get_by_label("Cores").fill("4")
        expect(page.get_by_label("south farm")).to_have_count(0)
        expect(page.get_by_label("north farm")).to_be_checked()
        page.close()


@pytest.mark.long
def test_a_key_is_removed_from_the_browser(world, visit):
    """Whoever uses the browser next cannot sign with it."""
    path = f"/reservations/{world.bring('pay').id}"
    page = visit(f"{path}/sign", width=390)
    add_key(page, world.frank)
    expect(page.locator("#sign button")).to_be_visible()
    page.get_by_role("link", name="account").click()
    page.on("dialog", lambda dialog: dialog.accept())
    page.get_by_role("button", name="Remove the key of frank.3bot").click()
    expect(page.locator("#keys")).to_be_hidden()
    page.goto(f"{path}/sign")
    expect(page.get_by_label("Sign with the key of frank.3bot")).to_be_visible()


@pytest.mark.long
def test_what_is_to_be_signed_stays_while_others_change_the_reservation(world, visit):
    """Else the button vanishes, or a click signs something else."""
    reservation = world.bring("pay", world.every_kind())
    page = visit(f"/reservations/{reservation.id}/sign")
    add_key(page, world.frank)
    button = page.locator("#sign button")
    expect(button).to_be_visible()
    shown = page.locator("main").inner_text()
    other = page.context.new_page()
    other.goto(f"/reservations/{reservation.id}")
    expect(other.locator("#live")).to_have_text("live")
    world.sign(reservation, "farmer", world.grace)
    expect(other.locator("#history")).to_contain_text("confirmed payment")
    assert page.locator("main").inner_text() == shown
    button.click()
    expect(page.locator("h1")).to_contain_text("Starting")


def test_nothing_is_signed_but_the_text_on_the_page(browser):
    """The server may have another store since the page was opened."""
    first = World(settings={"http": "127.0.0.1:0"})
    (address,) = first.manager.addresses
    shown = first.bring("pay", first.order(description="Choir"))
    page = browser.new_page(base_url=address)
    page.goto(f"/reservations/{shown.id}/sign")
    add_key(page, first.frank)
    button = page.locator("#sign button")
    expect(button).to_be_visible()
    first.manager.stop()
    button.click()
    expect(page.locator("#problem")).to_have_text("The server does not answer. Try again in a moment.")
    second = World(settings={"http": address.removeprefix("http://")})
    other = second.bring("pay", second.order(description="Rehearsal"))
    assert other.id == shown.id
    button.click()
    expect(page.locator("#problem")).to_contain_text("Nothing was signed: ")
    assert second.state(other) == "pay"
    page.close()
    second.manager.stop()


@pytest.mark.long
def test_nothing_is_signed_by_an_enter_that_saves_the_key(world, visit):
    """It may be pressed twice, or for too long. The text to sign comes first."""
    reservation = world.bring("pay")
    page = visit(f"/reservations/{reservation.id}/sign")
    page.get_by_label("Sign with the key of").fill(world.frank.key.seed_hex())
    page.keyboard.press("Enter")
    expect(page.locator("#sign button")).to_be_visible()
    expect(page.locator(".said")).to_be_focused()
    page.keyboard.press("Tab")
    expect(page.locator("#sign button")).to_be_focused()


@pytest.mark.long
def test_a_button_that_names_a_signer_lets_this_one_sign(world, visit):
    """Also if somebody else is asked first."""
    reservation = world.bring("pay", world.every_kind())
    page = visit(f"/reservations/{reservation.id}/sign?as={world.grace.tid}")
    add_key(page, world.grace)
    expect(page.locator("#sign button")).to_be_visible()
    page.goto(f"/reservations/{reservation.id}")
    page.get_by_role("link", name="Sign as grace.3bot").click()
    page.locator("#sign button").click()
    expect(page.locator("main")).to_contain_text("Waits for frank.3bot to confirm payment")


def test_the_pages_are_used_by_keyboard_alone(visit):
    page = visit("/now")
    page.keyboard.press("4")  # after Order, Grid and Now
    page.wait_for_url("**/reservations")
    page.keyboard.press("j")
    page.keyboard.press("j")
    second = page.evaluate("document.activeElement.getAttribute('href')")
    page.keyboard.press("Enter")
    page.wait_for_url(f"**{second}")
    page.keyboard.press("?")
    expect(page.get_by_role("heading", name="Keyboard")).to_be_visible()
    page.keyboard.press("Escape")
    page.keyboard.press("/")
    page.wait_for_url("**/reservations#search")
    expect(page.locator("#search")).to_be_focused()


@pytest.mark.long
def test_the_theme_that_is_chosen_stays(visit):
    page = visit("/now")
    page.get_by_role("button", name="Change between light and dark").click()
    page.reload()
    assert page.evaluate("getComputedStyle(document.body).backgroundColor") == "rgb(18, 20, 22)"


def test_a_page_says_when_the_server_is_gone_and_goes_on_when_it_is_back(browser, tmp_path):
    """It stays readable meanwhile."""
    first = World(settings={"http": "127.0.0.1:0"}, path=str(tmp_path / "grid"))
    (address,) = first.manager.addresses
    first.register(first.order(description="Choir"))
    page = browser.new_page(base_url=address)
    page.goto("/reservations")
    expect(page.locator("#live")).to_have_text("live")
    first.manager.stop()
    expect(page.locator("#live")).to_contain_text("offline")
    expect(page.get_by_text("Choir")).to_be_visible()
    second = World(settings={"http": address.removeprefix("http://")}, path=str(tmp_path / "grid"))
    second.register(second.order(description="Rehearsal"))
    expect(page.locator("#live")).to_have_text("live")
    expect(page.get_by_text("Rehearsal")).to_be_visible()
    page.close()
    second.manager.stop()


@pytest.mark.long
def test_a_page_says_when_its_reservation_is_gone(browser):
    """Else it would look as if it were live."""
    first = World(settings={"http": "127.0.0.1:0"})
    (address,) = first.manager.addresses
    made = first.register(first.order(description="Choir"))
    page = browser.new_page(base_url=address)
    page.goto(f"/reservations/{made.id}")
    expect(page.locator("#live")).to_have_text("live")
    first.manager.stop()
    expect(page.locator("#live")).to_contain_text("offline")
    second = World(settings={"http": address.removeprefix("http://")})
    expect(page.get_by_text(f"there is no reservation {made.id}")).to_be_visible()
    second.register(second.order(description="Rehearsal"))
    expect(page.get_by_role("heading", name="Rehearsal")).to_be_visible()
    page.close()
    second.manager.stop()


@pytest.mark.long
def test_a_page_stays_while_a_part_of_the_server_is_away_for_a_moment(browser):
    """With what is typed on it."""
    own = World(settings={"http": "127.0.0.1:0"})
    (address,) = own.manager.addresses
    own.register(own.order(description="Choir"))
    page = browser.new_page(base_url=address)
    page.goto("/reservations")
    expect(page.locator("#live")).to_have_text("live")
    page.locator("#search").press_sequentially("photo")
    status = 0
    while status != 503:  # the actor may be back already
        page.evaluate("() => { window.updated = new Promise(done => addEventListener('htmx:after:request', done)) }")
        own.manager.actors["reservations_attention"].stop()
        with page.expect_response("**/reservations", timeout=0) as update:
            own.register()
        page.evaluate("window.updated.then(() => true)")
        status = update.value.status
    assert page.get_by_text("Choir").is_visible()
    assert page.locator("#search").input_value() == "photo"
    expect(page.locator("a.res")).to_have_count(len(own.manager.reservation_list().reservations))
    page.close()
    own.manager.stop()


@pytest.mark.long
def test_after_a_restart_an_open_page_goes_on_without_a_new_login(browser, tmp_path):
    closed = Gedis(listen=(), closed=True, secrets={"operator": SECRET})
    first = World(settings={"http": "127.0.0.1:0", "gedis": closed}, path=str(tmp_path / "grid"))
    (address,) = first.manager.addresses
    first.register(first.order(description="Choir"))
    page = browser.new_page(base_url=address)
    page.goto("/reservations")
    page.wait_for_url("**/login?next=/reservations")
    send_secret(page, SECRET)
    expect(page.get_by_text("Choir")).to_be_visible()
    expect(page.locator("#live")).to_have_text("live")
    first.manager.stop()
    expect(page.locator("#live")).to_contain_text("offline")
    second = World(settings={"http": address.removeprefix("http://"), "gedis": closed}, path=str(tmp_path / "grid"))
    second.register(second.order(description="Band"))
    expect(page.get_by_text("Band")).to_be_visible()
    expect(page.locator("#live")).to_have_text("live")
    page.close()
    second.manager.stop()


def test_without_scripts_all_can_be_read_filtered_and_ordered(world, browser):
    (address,) = world.manager.addresses
    context = browser.new_context(base_url=address, java_script_enabled=False)
    page = context.new_page()
    page.goto("/now")
    page.get_by_role("link", name="Reservations").first.click()
    page.get_by_label("By state").get_by_role("link", name="pay").click()
    page.get_by_text("Photo archive").click()
    expect(page.get_by_role("heading", name="Photo archive")).to_be_visible()
    page.get_by_role("link", name="Sign…").click()
    expect(page.locator("#signed-text")).to_contain_text("tfgrid.workloads/2 farmer 1")
    page.goto("/reservations")
    page.get_by_label("Search for").fill("alice.3bot")
    page.keyboard.press("Enter")
    page.wait_for_url("**/people/1")
    page.goto("/order")
    page.get_by_label("Who orders").fill("alice.3bot")
    page.get_by_text("More volumes, databases").click()
    for button in ("Add a 0-db", "Review the order", "Keep it for later"):
        page.get_by_role("button", name=button).click()
    page.wait_for_url("**/sign?purpose=customer&as=1")
    expect(page.get_by_text("0-db, 5 GiB")).to_be_visible()
    context.close()


def test_a_farmer_signs_nothing_if_the_request_was_replaced_while_she_read_it(world, visit):
    made = world.bring("deploy", world.order(expiration_reservation=NOW + 30 * 86400))
    world.extend(made, NOW + 40 * 86400)
    page = visit(f"/reservations/{made.id}/sign")
    add_key(page, world.frank)
    world.extend(made, NOW + 330 * 86400)
    page.get_by_role("button", name="Confirm the payment").click()
    expect(page.locator("#problem")).to_contain_text("has replaced the request")
    status = world.status(made)
    assert (status.ends, list(status.refunds)) == (NOW + 30 * 86400, [])
    page.get_by_role("link", name="Read the new request").click()
    expect(page.locator(".said")).to_contain_text("300 days more")
    page.get_by_role("button", name="Confirm the payment").click()
    page.wait_for_url(f"**/reservations/{made.id}")
    assert world.status(made).ends == NOW + 330 * 86400
