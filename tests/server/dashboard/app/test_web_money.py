"""What the pages say about money: payments, free orders, orders that start by a rule, and deletions."""

import re

import pytest
from support.http_app import SECRET, Server
from support.revisions import stall_upload
from support.world import NOW

from ..conftest import Page, looking

DAY = 86400
ALICE, FRANK = "alice-0123456789-abcdef", "frank-0123456789-abcdef"
FORM = {"image": "https://hub.example/shop.flist", "disk": "10", "farm": "1", "connect": ""}
PAYING = re.compile(r"\b(?:pay\w*|paid|agreed price|as agreed|ask for the price)\b", re.IGNORECASE)


@pytest.fixture
def new_server(new_world):
    """A server at which the customer and a farmer can log in."""
    server = Server(
        new_world,
        secrets={"operator": SECRET, f"user:{new_world.alice.tid}": ALICE, f"user:{new_world.frank.tid}": FRANK},
    )
    yield server
    server.stop()


@pytest.fixture
def read(new_server):
    """Read a page, by default as the customer."""
    return lambda path, secret=ALICE: looking(new_server)(path, secret=secret, follow_redirects=True)


@pytest.fixture
def form(new_server):
    """Send the form for an order as the customer."""
    headers = {"authorization": f"Bearer {ALICE}"}
    return lambda does: Page(new_server("POST", "/order", headers=headers, data={**FORM, "do": does}))


def set_price(new_world, gibibyte):
    """Let a disk of 10 GiB cost ten times this for 30 days at north, which is the only node with capacity."""
    prices = [{"currency": "EUR", "hru": gibibyte, "sru": gibibyte}]
    new_world.call("farms_edit", farm_id=1, resource_prices=prices, wallet_addresses=["BE68 5390"])
    new_world.call(
        "nodes_update_total_capacity", node_id=new_world.north.node_id, resource={"cru": 4, "mru": 8, "hru": 500}
    )


def ordered(new_world, **changes):
    """Order a disk for 30 days without co-signers, and sign it."""
    days = {"expiration_provisioning": NOW + 20 * DAY, "expiration_reservation": NOW + 30 * DAY}
    alone = {"signing_request_provision": {"signers": []}, "signing_request_delete": {"signers": []}}
    made = new_world.register(new_world.order(**days | alone | changes))
    new_world.sign(made, "customer", new_world.alice)
    return made


def paid(new_world, **changes):
    """Order a disk for 30.00 EUR, and let it run."""
    set_price(new_world, 3)
    made = ordered(new_world, **changes)
    new_world.sign(made, "farmer", new_world.frank)
    new_world.report(f"{made.id}-1", new_world.north)
    return made


def main_of(page):
    """The words of a page, without its menu, what is signed, and the protocol's name for its state."""
    return str(page).replace(", state pay", "").partition("Keyboard /")[0].partition("The exact text")[0]


def test_the_page_of_a_reservation_has_each_payment_with_the_present_account_where_it_is_due(new_world, read):
    made = paid(new_world)
    new_world.answer("extend", made, new_world.alice, until=NOW + 40 * DAY)
    new_world.call("farms_edit", farm_id=1, wallet_addresses=["NL91 ABNA"])
    page = read("/reservations/1")
    assert "Order paid 08:00 “order 1”, 30 days until 14 Feb 30.00 EUR" in page
    assert "Extension due “order 1 extension 1”, 10 days until 24 Feb 10.00 EUR" in page
    assert "Pay 10.00 EUR to frank.3bot Account NL91 ABNA . Write “order 1 extension 1”" in page
    assert "BE68" not in page


@pytest.mark.parametrize("why", ["a price of 0", "free_to_use"])
def test_what_is_free_is_never_to_be_paid(new_world, read, form, why):
    set_price(new_world, 3 * (why == "free_to_use"))
    if why == "free_to_use":
        new_world.call("nodes_set_free_to_use", node_id=new_world.north.node_id, free_to_use=True)
    made, sign = ordered(new_world), f"/reservations/1/sign?as={new_world.frank.tid}&purpose="
    pages = {"review": form("review"), "order": read("/reservations/1"), "now": read("/now", FRANK)}
    pages |= {"farmer": read("/", FRANK), "accept": read(f"{sign}farmer", FRANK)}
    new_world.sign(made, "farmer", new_world.frank)
    pages["extend"] = read("/reservations/1/extend?days=5")
    new_world.answer("extend", made, new_world.alice, until=NOW + 40 * DAY)
    pages |= {"running": read("/reservations/1"), "longer": read(f"{sign}extend-paid", FRANK)}
    assert [name for name, page in pages.items() if "free" not in main_of(page)] == []
    del pages["now"]  # it names all states of the grid
    assert {name: found for name, page in pages.items() if (found := PAYING.findall(main_of(page)))} == {}
    assert re.search(r"north farm (SSD|hard disk) [^:]*?\. free", str(form("")))
    assert ("Accept this free order?" in pages["accept"], "Accept…" in pages["farmer"]) == (True, True)


def test_the_reservation_of_a_trusted_customer_does_not_wait_for_its_payment(new_world, read, form):
    set_price(new_world, 3)
    new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid])
    review = form("review")
    assert "30.00 EUR to frank.3bot, on credit" in review
    assert "Afterwards frank.3bot accepts it by a rule, and is paid afterwards. Then it starts." in review
    made = ordered(new_world)
    page = read("/reservations/1")
    assert "frank.3bot accepted the order by a rule: the farmer trusts this customer" in page
    assert "Order on credit “order 1”, 30 days until 14 Feb 30.00 EUR" in page
    for days in (40, 50):
        new_world.answer("extend", made, new_world.alice, until=NOW + days * DAY)
    confirms = [read(link, FRANK) for link in read("/reservations/1", FRANK).links if "/sign?" in link]
    assert [re.search("Reference (.*?) Afterwards", str(each))[1] for each in confirms] == [
        "order 1",
        "order 1 extension 1",
        "order 1 extension 2",
    ]
    assert f"extend-paid 1 {new_world.frank.tid} 1 {NOW + 40 * DAY}" in confirms[1]
    assert "reservation extend 1 --extension 1" in confirms[1]


def test_a_free_reservation_that_a_rule_will_accept_waits_only_for_its_co_signers(new_world, read, form):
    """The farm has no prices, so that only its rule makes the order free."""
    new_world.call("farms_accept", farm_id=1, everybody=True)
    assert re.search(r"north farm SSD [^:]*?\. free", str(form("")))
    assert re.search("Price free Keep in mind .* Afterwards frank.3bot accepts it by a rule. Then", str(form("review")))
    made = new_world.bring("sign")
    assert PAYING.findall(main_of(read("/reservations/1"))) == []
    new_world.sign(made, "provision", new_world.bob, new_world.carol)
    page = read("/reservations/1")
    assert "accepted the order by a rule: the farmer accepts whatever costs nothing" in page
    assert PAYING.findall(main_of(page)) == []


def test_paid_days_begin_when_it_is_deployed_and_all_pages_have_that_end(new_world, read):
    set_price(new_world, 3)
    made, end = ordered(new_world), "2027-02-24 08:00 UTC"
    new_world.clock.now += 10 * DAY
    page = read("/reservations/1")
    assert ("Paid days begin when it starts." in page, "no longer holds capacity" in page) == (True, True)
    confirm = read("/reservations/1/sign", FRANK)
    assert (
        f"How long 30 days, until {end} Price 30.00 EUR to frank.3bot, account BE68 5390 Reference order 1" in confirm
    )
    new_world.sign(made, "farmer", new_world.frank)
    for path in ("", "/extend", "/sign?purpose=delete"):
        assert (end in read(f"/reservations/1{path}"), "2027-02-14" in read(f"/reservations/1{path}")) == (True, False)
    assert ("ends 24 Feb" in read("/"), "ends 24 Feb" in read("/reservations")) == (True, True)


def test_a_farmer_reads_that_a_request_was_replaced_and_signs_the_one_that_she_sees(new_world, read):
    made = paid(new_world)
    for days in (40, 330):
        new_world.answer("extend", made, new_world.alice, until=NOW + days * DAY)
    page = read("/reservations/1/sign", FRANK)
    assert "300 days more, until 2027-12-11 08:00 UTC Price 300.00 EUR" in page
    assert "Reference order 1 extension 2 Keep in mind alice.3bot asked for 2027-02-24 08:00 UTC before" in page
    assert f"extend-paid 1 {new_world.frank.tid} 2 {NOW + 330 * DAY}" in page
    assert 'reservation extend 1 --extension 2 --until "2027-12-11 08:00:00"' in page


def test_who_deletes_reads_what_happens_to_the_money(new_world, read):
    """The first of two co-signers, too."""
    paid(new_world, signing_request_delete={"signers": [new_world.alice.tid, new_world.bob.tid], "quorum_min": 2})
    new_world.clock.now += 10 * DAY
    for person in (new_world.alice, new_world.bob):
        page = read(f"/reservations/1/sign?purpose=delete&as={person.tid}")
        assert "Money 20.00 EUR of 30.00 EUR for “order 1” is for time that will not run. It is not paid back." in page
    owed = "Money frank.3bot has to return 20.00 EUR of 30.00 EUR for “order 1” to alice.3bot."
    assert owed in read("/reservations/1/delete", SECRET)


def test_a_refund_is_shown_with_its_reason_until_it_is_returned(new_world, read, new_server):
    paid(new_world)
    new_world.clock.now += 10 * DAY
    new_server("POST", "/reservations/1/delete", headers={"authorization": f"Bearer {SECRET}"}, data={"id": "1"})
    refund = "frank.3bot has to return 20.00 EUR to alice.3bot It was for “order 1”: the operator deleted it."
    assert refund in read("/reservations/1")
    assert "Return the payment of alice.3bot order 1, 20.00 EUR" in read("/", FRANK)
    back = f"/reservations/1/returned?from={new_world.frank.tid}"
    assert "Money Of 30.00 EUR for “order 1”: 10.00 EUR ran, 20.00 EUR has to be returned." in read(back)
    new_server("POST", back, headers={"authorization": f"Bearer {ALICE}"})
    assert "10.00 EUR ran, 20.00 EUR was returned" in read("/reservations/1")


def test_a_reservation_on_an_offline_node_does_not_look_fine_to_its_customer(new_world, read):
    new_world.polled(new_world.north, paid(new_world))
    assert "Running" in read("/reservations/1")
    new_world.clock.now += 20 * DAY
    assert "has not answered for 20 days Offline" in read("/apps")
    for path in ("/reservations", "/reservations/1"):
        assert ("for 20 days" in read(path), "Running" in read(path)) == (True, False)


def test_nobody_is_offered_to_extend_what_runs_only_on_lost_nodes(new_world, read):
    paid(new_world)
    new_world.clock.now += 29 * DAY
    assert all("/reservations/1/extend" in read(path).links for path in ("/", "/reservations/1"))
    new_world.call("nodes_remove", node_id=new_world.north.node_id, lost=True)
    assert not any("/reservations/1/extend" in read(path).links for path in ("/", "/reservations/1"))
    assert read("/reservations/1/extend").response.url.path == "/reservations/1"


def test_the_form_has_prices_in_any_currency(new_world, form):
    set_price(new_world, 3)
    new_world.call("farms_edit", farm_id=1, resource_prices=[{"currency": "JPY", "hru": 25}])
    assert "From 250 JPY for 30 days" in form("")


def test_the_pages_say_that_a_disk_is_nearly_full(new_world, read):
    paid(new_world)
    new_world.report("1-1", new_world.north, data_json='{"nearly_full": "bytes"}')
    assert "is nearly full Make 1-1 larger, or delete files." in read("/apps")
    assert "1-1 is nearly full; make it larger" in read("/reservations/1")
    assert "has a volume that is nearly full" in read("/now")


def test_the_pages_say_that_an_upload_is_missing(new_world, read):
    stall_upload(new_world)
    assert "is not uploaded Run workloadmanager up" in read("/apps")
    assert "has to finish an upload" in read("/now")
    assert "built.code" in read("/reservations/1")


def test_a_paid_order_is_not_called_free_while_a_free_extension_waits(new_world, read):
    new_world.call("nodes_set_free_to_use", node_id=new_world.named.node_id, free_to_use=True)
    nodes = (new_world.north, new_world.named)
    volumes = [{"workload_id": number, "node_id": node.node_id, "size": 10} for number, node in enumerate(nodes, 1)]
    made = paid(new_world, volumes=volumes)
    new_world.call("nodes_remove", node_id=new_world.north.node_id, lost=True)
    new_world.answer("extend", made, new_world.alice, until=NOW + 40 * DAY)
    page = read("/reservations/1")
    assert "frank.3bot confirmed payment" in page
    assert "Payment: frank.3bot (signed" in page
    assert "Acceptance of the extension: frank.3bot (not signed)" in page


def test_the_operator_reads_the_refund_and_suspends_and_resumes_without_a_key(new_world, read, new_server):
    paid(new_world)
    new_world.clock.now += 10 * DAY
    operator = {"authorization": f"Bearer {SECRET}"}
    assert "frank.3bot then has to return 20.00 EUR." in read("/reservations/1/suspend", SECRET)
    new_server("POST", "/reservations/1/suspend", headers=operator, data={"reason": "spam"})
    assert "It was suspended by the operator" in read("/reservations/1")
    assert "Resume…" not in read("/reservations/1", FRANK)
    new_server("POST", "/reservations/1/resume", headers=operator)
    assert "resumed it" in read("/reservations/1")
