"""The pages about running orders: extensions, retries, and money that has to go back."""

import pytest
from support.http_app import SECRET
from support.world import NOW, user

DAY = 86400
END = "2027-01-25 08:00 UTC"


@pytest.fixture
def running(new_world):
    """A reservation with a disk at each of two farmers, which runs for ten days."""
    nodes = (new_world.north, new_world.south)
    volumes = [{"workload_id": number, "node_id": each.node_id, "size": 10} for number, each in enumerate(nodes, 1)]
    one = new_world.bring("deploy", new_world.order(volumes=volumes, expiration_reservation=NOW + 10 * DAY))
    for number, machine in enumerate(nodes, 1):
        new_world.report(f"{one.id}-{number}", machine)
    return one


@pytest.fixture
def path(running):
    """The path of its page."""
    return f"/reservations/{running.id}"


def follow(get_page, path, **options):
    """The page to which a path leads, with the path of that page."""
    page = get_page(path, follow_redirects=True, **options)
    return page, page.response.url.raw_path.decode()


def test_a_customer_chooses_an_end_and_reads_what_happens_before_signing(new_world, get_new_page, path):
    assert f"{path}/extend" in get_new_page(path).links
    assert f"Now it ends {END}, in 10 days" in get_new_page(f"{path}/extend")
    page, sign = follow(get_new_page, f"{path}/extend?days=20&date=")
    assert sign == f"{path}/sign?purpose=extend&as={new_world.alice.tid}&until={NOW + 30 * DAY}"
    assert (
        "How long 20 days more, until 2027-02-14 08:00 UTC Price as agreed with frank.3bot as agreed with grace.3bot"
        in page
    )
    assert (
        "Afterwards 2 of bob.3bot, carol.3bot, dave.3bot must sign, too. frank.3bot and grace.3bot must confirm the "
        "payment. Then it runs until 2027-02-14 08:00 UTC." in page
    )
    assert "reservation extend 1 --until &#34;2027-02-14 08:00:00&#34;<" in page.response.text
    assert "until 2027-03-01 00:00 UTC" in follow(get_new_page, f"{path}/extend?days=&date=2027-03-01")[0]


@pytest.fixture(scope="module")
def unchanged(world):
    """The path of a running reservation, for the tests that change nothing."""
    return f"/reservations/{world.bring('deploy', world.order(expiration_reservation=NOW + 10 * DAY)).id}"


def test_an_extension_is_filled_in_with_30_days_and_a_date_counts_instead(get_page, unchanged):
    fields = {mark.get("name"): mark.get("value") for _, mark in get_page(f"{unchanged}/extend").elements}
    assert fields["days"] == "30"
    assert "until 2027-03-01 00:00 UTC" in follow(get_page, f"{unchanged}/extend?days=30&date=2027-03-01")[0]


@pytest.mark.parametrize(
    ("asked", "why"),
    [
        ("days=&date=", "Give a number of days, or a date such as 2027-03-01."),
        ("days=few", "Give a number of days, or a date such as 2027-03-01."),
        ("date=tomorrow", "Give a number of days, or a date such as 2027-03-01."),
        ("days=9999999999", "Give a number of days, or a date such as 2027-03-01."),
        ("days=-1", "cannot end earlier"),
        ("days=9999", "too far away"),
    ],
)
def test_an_end_that_cannot_be_is_refused_beside_the_form(get_page, unchanged, asked, why):
    assert why in get_page(f"{unchanged}/extend?{asked}")


def test_an_extension_is_shown_with_those_for_whom_it_waits(new_world, get_new_page, running, path):
    new_world.answer("extend", running, new_world.alice, until=NOW + 30 * DAY)
    page = get_new_page(path)
    assert "until 25 Jan : 10 more days." in page
    assert "alice.3bot asks to run it until 2027-02-14 08:00 UTC Waits for 2 of bob.3bot, carol.3bot, dave" in page
    assert "2 of bob.3bot, carol.3bot, dave.3bot to sign" in get_new_page("/reservations")
    assert "bob.3bot is asked to agree to an extension" in get_new_page("/now?all=1")
    assert f"{path}/sign?purpose=extend&as={new_world.bob.tid}" in get_new_page(f"/remind?person={new_world.bob.tid}")
    assert follow(get_new_page, f"{path}/extend?days=20")[1] == path, "it is asked for already"
    new_world.extend(running, NOW + 30 * DAY, new_world.frank)
    request = "asks to run it"
    page = get_new_page(path)
    assert request in page
    assert "Waits for grace.3bot to confirm payment." in page
    assert "grace.3bot has to confirm the payment of an extension" in get_new_page("/now")
    new_world.answer("extend-paid", running, new_world.grace, until=NOW + 30 * DAY)
    page = get_new_page(path)
    assert "until 14 Feb : 30 more days." in page
    assert request not in page


def test_a_customer_withdraws_a_request(new_world, get_new_page, running, path):
    new_world.answer("extend", running, new_world.alice, until=NOW + 30 * DAY)
    (withdraw,) = {link for link in get_new_page(path).links if "until=" in link}
    page = get_new_page(withdraw)
    assert f"Withdraw your request? order 1 , reservation {running.id}" in page
    assert f"Afterwards Then it runs until {END}. Sign" in page


def test_a_farmer_declines_before_or_after_the_start(new_world, get_new_page, running, path):
    new_world.extend(running, NOW + 30 * DAY)
    pay = f"{path}/sign?purpose=extend-paid&as={new_world.frank.tid}"
    decline = pay.replace("extend-paid", "decline")
    assert decline in get_new_page(pay).links
    assert f"What runs on your nodes ends {END}, as before." in get_new_page(decline)
    new_world.answer("decline", running, new_world.frank, reason="sold")
    assert "frank.3bot declined the extension: sold" in get_new_page(path)
    waiting = new_world.bring("pay")
    page = f"/reservations/{waiting.id}"
    assert "It never runs." in get_new_page(f"{page}/sign?purpose=decline&as={new_world.frank.tid}")
    new_world.answer("decline", waiting, new_world.frank, reason="no disks left")
    assert "It never started It was declined by frank.3bot (no disks left)" in get_new_page(page)


def test_money_that_comes_too_late_is_not_said_to_count(new_world, get_new_page):
    new_world.clock.now += 1
    late = new_world.bring("invalid")
    page = get_new_page(f"/reservations/{late.id}/sign?purpose=farmer&as={new_world.frank.tid}")
    assert "It comes too late to count. Return the money to alice.3bot." in page
    assert "Then it starts." not in page


def test_a_failed_volume_is_retried_after_a_word_about_its_data(new_world, get_new_page, new_server, running, path):
    new_world.report(f"{running.id}-1", new_world.north, "error", message="disk full")
    retry = f"{path}/retry?workload=1"
    assert retry in get_new_page(path).links
    assert "Only alice.3bot can do this. Log in , or use a terminal. Use a terminal" in get_new_page(retry)
    assert "only the customer" in new_server("POST", retry, data={"id": str(running.id)}).text
    assert "All data on it is lost." in get_new_page(retry, secret=SECRET)
    operator = {"headers": {"authorization": f"Bearer {SECRET}"}}
    assert f"Type {running.id} to delete it." in new_server("POST", retry, **operator).text
    for _ in range(2):  # a double click
        answer = new_server("POST", retry, data={"id": str(running.id)}, **operator)
        assert (answer.status_code, answer.headers["location"]) == (303, path)
    assert [each.to_delete for each in new_world.polled(new_world.north, running)] == [True]
    assert "the operator retried a failed part" in get_new_page(path)


def test_a_container_is_retried_without_questions(new_world, get_new_page, new_server):
    made = new_world.bring("deploy", new_world.every_kind(expiration_reservation=NOW + 10 * DAY))
    new_world.report(f"{made.id}-2", new_world.north, "error", message="no such image")
    retry = f"/reservations/{made.id}/retry?workload=2"
    page = get_new_page(retry, secret=SECRET)
    assert ("Try this again?" in page, "data" in page) == (True, False)
    assert new_server("POST", retry, headers={"authorization": f"Bearer {SECRET}"}).status_code == 303
    assert f"{made.id}-2" in [each.workload_id for each in new_world.polled(new_world.north, made) if each.to_delete]


def test_money_has_to_go_back_until_its_customer_has_it(new_world, get_new_page, new_server, running, path):
    new_world.extend(running, NOW + 30 * DAY, new_world.frank)
    new_world.sign(running, "delete", new_world.bob, new_world.carol)
    page = get_new_page(path)
    assert "frank.3bot has to return a payment to alice.3bot It was for “order 1 extension 1”: it ended before" in page
    now = get_new_page("/now")
    assert "frank.3bot has to return a payment" in now
    assert "alice.3bot gets a payment back" in now
    back = f"{path}/returned?from={new_world.frank.tid}"
    assert back in page.links
    assert "Do you have the money back?" in get_new_page(back, secret=SECRET)
    assert new_server("POST", back, headers={"authorization": f"Bearer {SECRET}"}).headers["location"] == path
    assert "has to return" not in get_new_page(path)
    assert follow(get_new_page, back, secret=SECRET)[1] == path


def test_who_ordered_is_told_before_the_end(new_world, get_new_page, running, path):
    new_world.clock.now = NOW + 9 * DAY
    page = get_new_page("/now")
    assert "The first to act is alice.3bot : “order 1” ends in 1 day." in page
    assert "alice.3bot should extend what ends soon, or copy its data" in page
    new_world.extend(running, NOW + 30 * DAY, new_world.frank)
    new_world.clock.now = NOW + 10 * DAY + 1
    assert "Its end has passed Without the payment, it is deleted in" in get_new_page(path)


def test_a_node_that_was_given_up_is_named(new_world, get_new_page, running, path):
    new_world.call("nodes_remove", caller=user(new_world.grace), node_id=new_world.south.node_id, lost=True)
    name = f"{new_world.south.node_id[:6]}…{new_world.south.node_id[-4:]}"
    page = get_new_page(path)
    assert f"The node {name} was marked as lost" in page
    assert "grace.3bot marked a node as lost" in page
    assert "grace.3bot has to return a payment to alice.3bot It was for “order 1”: a node was" in page
    assert f"nothing: node {name} was marked as lost" in get_new_page("/reservations")
    back = get_new_page(f"{path}/returned?from={new_world.grace.tid}", secret=SECRET)
    assert f"These parts are deleted, with their data: {running.id}-2." in back


def test_who_pays_and_who_was_paid_read_the_price(new_world, get_new_page):
    """For the order, and for the added time at each farm."""
    new_world.call(
        "farms_edit",
        farm_id=1,
        resource_prices=[{"currency": "EUR", "cru": 3, "mru": 2, "hru": 0.05, "sru": 0.1}],
        wallet_addresses=["BE68 5390"],
    )
    days = {"expiration_provisioning": NOW + 7 * DAY, "expiration_reservation": NOW + 30 * DAY}
    made = new_world.bring("sign", new_world.order(**days))
    path = f"/reservations/{made.id}"
    assert ("It costs 0.50 EUR." in get_new_page(path), "BE68" in get_new_page(path)) == (True, False), "not due yet"
    new_world.sign(made, "provision", new_world.bob, new_world.carol)
    pay = "alice.3bot pays 0.50 EUR to frank.3bot Account BE68 5390 . Write “order 1” beside the payment."
    new_world.clock.now += 60
    assert pay in get_new_page(path)
    assert "Unless that happens within 7 days, it never starts." in get_new_page(path)
    assert "Price 0.50 EUR to frank.3bot, account BE68 5390" in get_new_page(f"{path}/sign", follow_redirects=True)
    new_world.sign(made, "farmer", new_world.frank)
    added = "Price 1.00 EUR to frank.3bot, account BE68 5390"
    assert added in follow(get_new_page, f"{path}/extend?days=60")[0]
    new_world.extend(made, NOW + 90 * DAY)
    assert added in get_new_page(f"{path}/sign?purpose=extend-paid&as={new_world.frank.tid}")
    assert pay.replace("0.50", "1.00").replace("order 1", "order 1 extension 1") in get_new_page(path)
    new_world.answer("extend-paid", made, new_world.frank, until=NOW + 90 * DAY)
    new_world.sign(made, "delete", new_world.bob, new_world.carol)
    assert "frank.3bot has to return 1.00 EUR to alice.3bot" in get_new_page(path)
    back = get_new_page(f"{path}/returned?from={new_world.frank.tid}")
    assert "What 1.00 EUR: it ended before the added time began" in back


@pytest.mark.parametrize("purpose", ["delete", "extend"])
def test_who_ends_or_extends_a_reservation_reads_who_uses_its_network(new_world, get_new_page, purpose):
    lender = new_world.bring("deploy", new_world.every_kind())
    name = lender.data_reservation.networks[0].name
    machine = {
        "workload_id": 1,
        "node_id": new_world.south.node_id,
        "size": 1,
        "network_id": name,
        "ipaddress": "10.1.2.11",
    }
    other = new_world.register(new_world.order(volumes=[], kubernetes=[machine]))
    path = f"/reservations/{lender.id}/sign?purpose={purpose}&until={NOW + DAY}&as="
    page = get_new_page(f"{path}{new_world.bob.tid if purpose == 'delete' else new_world.alice.tid}")
    assert f"Keep in mind Machine {other.id}-1 uses its network {name}." in page


def test_after_the_part_of_one_farmer_has_ended_the_page_says_what_still_runs(new_world, get_new_page, running, path):
    new_world.extend(running, NOW + 30 * DAY, new_world.frank)
    new_world.answer("decline", running, new_world.grace)
    new_world.clock.now = NOW + 10 * DAY
    new_world.gone(f"{running.id}-2", new_world.south)
    page = get_new_page(path)
    assert f"20 more days. Extend… The part at grace.3bot has ended It ran until {END}." in page
    assert "Waits for" not in page
    assert "Partly ended" in get_new_page(f"/people/{new_world.alice.tid}")


def test_a_deleted_reservation_may_have_data_left_on_a_node_that_was_given_up(new_world, get_new_page, running, path):
    new_world.call("nodes_remove", node_id=new_world.south.node_id, lost=True)
    assert "Waits for" not in get_new_page(path)
    new_world.sign(running, "delete", new_world.bob, new_world.carol)
    new_world.gone(f"{running.id}-1", new_world.north)
    page = get_new_page(path)
    assert "It is deleted Its data may still be on" in page
    assert "Nothing of it is left" not in page


@pytest.mark.usefixtures("path")
def test_the_grid_says_what_each_state_waits_for(get_new_page):
    page = get_new_page("/now")
    for label in ("create awaits signing", "sign awaits co-signers", "pay awaits payment", "delete awaits removal"):
        assert label in page


def test_the_progress_of_a_long_pull_hides_none_of_the_latest_changes(new_world, get_new_page):
    oldest = new_world.bring("deploy", new_world.order(description="the oldest"))
    *_, pulling = (new_world.bring("deploy") for _ in range(10))
    new_world.clock.now += 60
    new_world.sign(oldest, "delete", new_world.bob)
    assert "the oldest" in str(get_new_page("/now")).partition("Latest changes")[2]
    for done in range(60):
        new_world.call("workload_progress", gwid=f"{pulling.id}-1", message=f"{done} MiB")
    assert "the oldest" in str(get_new_page("/now")).partition("Latest changes")[2]
