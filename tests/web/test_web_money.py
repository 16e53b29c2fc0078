"""What the pages say about money: payments, free orders, orders that start by a rule, and deletions."""

import re

import pytest
from http_app import SECRET, Server
from world import NOW

from .conftest import Page, looking

DAY = 86400
ALICE, FRANK = "alice-0123456789-abcdef", "frank-0123456789-abcdef"
FORM = {"image": "https://hub.example/shop.flist", "disk": "10", "farm": "1", "connect": ""}
PAYING = re.compile(r"\b(?:pay\w*|paid|agreed price|as agreed|ask for the price)\b", re.IGNORECASE)


@pytest.fixture
def ask_alone(own):
    """A server at which the customer and a farmer can log in."""
    server = Server(own, secrets={"operator": SECRET, f"user:{own.alice.tid}": ALICE, f"user:{own.frank.tid}": FRANK})
    yield server
    server.stop()


@pytest.fixture
def read(ask_alone):
    """Read a page, by default as the customer."""
    return lambda path, secret=ALICE: looking(ask_alone)(path, secret=secret, follow_redirects=True)


@pytest.fixture
def form(ask_alone):
    """Send the form for an order as the customer."""
    headers = {"authorization": f"Bearer {ALICE}"}
    return lambda does: Page(ask_alone("POST", "/order", headers=headers, data={**FORM, "do": does}))


def set_price(own, gibibyte):
    """Let a disk of 10 GiB cost ten times this for 30 days at north, which is the only node with room."""
    prices = [{"currency": "EUR", "hru": gibibyte, "sru": gibibyte}]
    own.call("farms_edit", farm_id=1, resource_prices=prices, wallet_addresses=["BE68 5390"])
    own.call("nodes_update_total_capacity", node_id=own.north.node_id, resource={"cru": 4, "mru": 8, "hru": 500})


def ordered(own, **changes):
    """Order a disk for 30 days without co-signers, and sign it."""
    days = {"expiration_provisioning": NOW + 20 * DAY, "expiration_reservation": NOW + 30 * DAY}
    alone = {"signing_request_provision": {"signers": []}, "signing_request_delete": {"signers": []}}
    made = own.register(own.order(**days | alone | changes))
    own.sign(made, "customer", own.alice)
    return made


def paid(own, **changes):
    """Order a disk for 30.00 EUR, and let it run."""
    set_price(own, 3)
    made = ordered(own, **changes)
    own.sign(made, "farmer", own.frank)
    own.report(f"{made.id}-1", own.north)
    return made


def main_of(page):
    """The words of a page, without its menu, what is signed, and the protocol's name for its state."""
    return str(page).replace(", state pay", "").partition("Keyboard /")[0].partition("The exact text")[0]


def test_the_page_of_an_order_has_each_payment_with_the_present_account_where_it_is_due(own, read):
    made = paid(own)
    own.answer("extend", made, own.alice, until=NOW + 40 * DAY)
    own.call("farms_edit", farm_id=1, wallet_addresses=["NL91 ABNA"])
    page = read("/reservations/1")
    assert "Order paid 08:00 “order 1”, 30 days until 14 Feb 30.00 EUR" in page
    assert "Extension due “order 1 extension 1”, 10 days until 24 Feb 10.00 EUR" in page
    assert "Pay 10.00 EUR to frank.3bot Account NL91 ABNA . Write “order 1 extension 1”" in page
    assert "BE68" not in page


@pytest.mark.parametrize("why", ["a price of 0", "free_to_use"])
def test_what_is_free_is_never_to_be_paid(own, read, form, why):
    set_price(own, 3 * (why == "free_to_use"))
    if why == "free_to_use":
        own.call("nodes_set_free_to_use", node_id=own.north.node_id, free_to_use=True)
    made, sign = ordered(own), f"/reservations/1/sign?as={own.frank.tid}&purpose="
    pages = {"review": form("review"), "order": read("/reservations/1"), "now": read("/now", FRANK)}
    pages |= {"farmer": read("/", FRANK), "accept": read(f"{sign}farmer", FRANK)}
    own.sign(made, "farmer", own.frank)
    pages["extend"] = read("/reservations/1/extend?days=5")
    own.answer("extend", made, own.alice, until=NOW + 40 * DAY)
    pages |= {"running": read("/reservations/1"), "longer": read(f"{sign}extend-paid", FRANK)}
    assert [name for name, page in pages.items() if "free" not in main_of(page)] == []
    del pages["now"]  # it names all states of the grid
    assert {name: found for name, page in pages.items() if (found := PAYING.findall(main_of(page)))} == {}
    assert re.search(r"north farm (SSD|hard disk) [^:]*?\. free", str(form("")))
    assert ("Accept this free order?" in pages["accept"], "Accept…" in pages["farmer"]) == (True, True)


def test_the_order_of_a_trusted_customer_does_not_wait_for_its_payment(own, read, form):
    set_price(own, 3)
    own.call("farms_accept", farm_id=1, add=[own.alice.tid])
    review = form("review")
    assert "30.00 EUR to frank.3bot, on credit" in review
    assert "Afterwards frank.3bot accepts it by a rule, and is paid afterwards. Then it starts." in review
    made = ordered(own)
    page = read("/reservations/1")
    assert "frank.3bot accepted the order by a rule: the farmer trusts this customer" in page
    assert "Order on credit “order 1”, 30 days until 14 Feb 30.00 EUR" in page
    for days in (40, 50):
        own.answer("extend", made, own.alice, until=NOW + days * DAY)
    confirms = [read(link, FRANK) for link in read("/reservations/1", FRANK).links if "/sign?" in link]
    assert [re.search("Reference (.*?) Afterwards", str(each))[1] for each in confirms] == [
        "order 1",
        "order 1 extension 1",
        "order 1 extension 2",
    ]
    assert f"extend-paid 1 {own.frank.tid} 1 {NOW + 40 * DAY}" in confirms[1]
    assert "reservation sign extend-paid 1 --extension 1" in confirms[1]


def test_a_free_order_that_a_rule_will_accept_waits_only_for_its_co_signers(own, read, form):
    """The farm has no prices, so that only its rule makes the order free."""
    own.call("farms_accept", farm_id=1, everybody=True)
    assert re.search(r"north farm SSD [^:]*?\. free", str(form("")))
    assert re.search("Price free Keep in mind .* Afterwards frank.3bot accepts it by a rule. Then", str(form("review")))
    made = own.bring("sign")
    assert PAYING.findall(main_of(read("/reservations/1"))) == []
    own.sign(made, "provision", own.bob, own.carol)
    page = read("/reservations/1")
    assert "accepted the order by a rule: the farmer accepts all orders that cost nothing" in page
    assert PAYING.findall(main_of(page)) == []


def test_paid_days_begin_when_it_is_deployed_and_all_pages_have_that_end(own, read):
    set_price(own, 3)
    made, end = ordered(own), "2027-02-24 08:00 UTC"
    own.clock.now += 10 * DAY
    page = read("/reservations/1")
    assert ("Paid days begin when it starts." in page, "no longer holds room" in page) == (True, True)
    confirm = read("/reservations/1/sign", FRANK)
    assert (
        f"How long 30 days, until {end} Price 30.00 EUR to frank.3bot, account BE68 5390 Reference order 1" in confirm
    )
    own.sign(made, "farmer", own.frank)
    for path in ("", "/extend", "/sign?purpose=delete"):
        assert (end in read(f"/reservations/1{path}"), "2027-02-14" in read(f"/reservations/1{path}")) == (True, False)
    assert ("ends 24 Feb" in read("/"), "ends 24 Feb" in read("/reservations")) == (True, True)


def test_a_farmer_reads_that_a_request_was_replaced_and_signs_the_one_that_she_sees(own, read):
    made = paid(own)
    for days in (40, 330):
        own.answer("extend", made, own.alice, until=NOW + days * DAY)
    page = read("/reservations/1/sign", FRANK)
    assert "300 days more, until 2027-12-11 08:00 UTC Price 300.00 EUR" in page
    assert "Reference order 1 extension 2 Keep in mind alice.3bot asked for 2027-02-24 08:00 UTC before" in page
    assert f"extend-paid 1 {own.frank.tid} 2 {NOW + 330 * DAY}" in page
    assert 'reservation sign extend-paid 1 --until "2027-12-11 08:00:00"' in page


def test_who_deletes_reads_what_happens_to_the_money(own, read):
    """The first of two co-signers, too."""
    paid(own, signing_request_delete={"signers": [own.alice.tid, own.bob.tid], "quorum_min": 2})
    own.clock.now += 10 * DAY
    for person in (own.alice, own.bob):
        page = read(f"/reservations/1/sign?purpose=delete&as={person.tid}")
        assert "Money 20.00 EUR of 30.00 EUR for “order 1” is for time that will not run. It is not paid back." in page
    owed = "Money frank.3bot has to return 20.00 EUR of 30.00 EUR for “order 1” to alice.3bot."
    assert owed in read("/reservations/1/delete", SECRET)


def test_a_refund_is_shown_with_its_reason_until_it_is_returned(own, read, ask_alone):
    paid(own)
    own.clock.now += 10 * DAY
    ask_alone("POST", "/reservations/1/delete", headers={"authorization": f"Bearer {SECRET}"}, data={"id": "1"})
    refund = "frank.3bot has to return 20.00 EUR to alice.3bot It was for “order 1”: the operator deleted it."
    assert refund in read("/reservations/1")
    assert "Return the payment of alice.3bot order 1, 20.00 EUR" in read("/", FRANK)
    back = f"/reservations/1/returned?from={own.frank.tid}"
    assert "Money Of 30.00 EUR for “order 1”: 10.00 EUR ran, 20.00 EUR has to be returned." in read(back)
    ask_alone("POST", back, headers={"authorization": f"Bearer {ALICE}"})
    assert "10.00 EUR ran, 20.00 EUR was returned" in read("/reservations/1")


def test_an_order_on_an_offline_node_does_not_look_fine_to_its_customer(own, read):
    own.polled(own.north, paid(own))
    assert "Running" in read("/reservations/1")
    own.clock.now += 20 * DAY
    assert "has not answered for 20 days Silent" in read("/apps")
    for path in ("/reservations", "/reservations/1"):
        assert ("for 20 days" in read(path), "Running" in read(path), "all run" in read(path)) == (True, False, False)


def test_nobody_is_offered_to_extend_what_runs_only_on_lost_nodes(own, read):
    paid(own)
    own.clock.now += 29 * DAY
    assert all("/reservations/1/extend" in read(path).links for path in ("/", "/reservations/1"))
    own.call("nodes_remove", node_id=own.north.node_id, lost=True)
    assert not any("/reservations/1/extend" in read(path).links for path in ("/", "/reservations/1"))
    assert read("/reservations/1/extend").response.url.path == "/reservations/1"


def test_the_form_has_prices_in_any_currency(own, form):
    set_price(own, 3)
    own.call("farms_edit", farm_id=1, resource_prices=[{"currency": "JPY", "hru": 25}])
    assert "From 250 JPY for 30 days" in form("")
