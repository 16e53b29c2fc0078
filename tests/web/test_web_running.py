"""The pages about running orders: later ends, new attempts, and money that has to go back."""

import pytest
from http_app import SECRET
from world import NOW, user

DAY = 86400
END = "2027-01-25 08:00 UTC"


@pytest.fixture
def running(own):
    """A reservation with a disk at each of two farmers, which runs for ten days."""
    nodes = (own.north, own.south)
    volumes = [{"workload_id": number, "node_id": each.node_id, "size": 10} for number, each in enumerate(nodes, 1)]
    one = own.bring("deploy", own.order(volumes=volumes, expiration_reservation=NOW + 10 * DAY))
    for number, machine in enumerate(nodes, 1):
        own.report(f"{one.id}-{number}", machine)
    return one


@pytest.fixture
def path(running):
    """The path of its page."""
    return f"/reservations/{running.id}"


def follow(look, path, **options):
    """The page to which a path leads, with the path of that page."""
    page = look(path, follow_redirects=True, **options)
    return page, page.response.url.raw_path.decode()


def test_a_customer_chooses_an_end_and_reads_what_happens_before_signing(own, look_alone, path):
    assert f"{path}/extend" in look_alone(path).links
    assert f"Now it ends {END}, in 10 days" in look_alone(f"{path}/extend")
    page, sign = follow(look_alone, f"{path}/extend?days=20&date=")
    assert sign == f"{path}/sign?purpose=extend&as={own.alice.tid}&until={NOW + 30 * DAY}"
    assert (
        "How long 20 days more, until 2027-02-14 08:00 UTC Price as agreed with frank.3bot as agreed with grace.3bot"
        in page
    )
    assert (
        "Afterwards 2 of bob.3bot, carol.3bot, dave.3bot must sign, too. frank.3bot and grace.3bot must confirm the "
        "payment. Then it runs until 2027-02-14 08:00 UTC." in page
    )
    assert "reservation extend 1 --until &#34;2027-02-14 08:00:00&#34; --key KEY" in page.response.text
    assert "until 2027-03-01 00:00 UTC" in follow(look_alone, f"{path}/extend?days=&date=2027-03-01")[0]


@pytest.mark.parametrize(
    ("asked", "why"),
    [
        ("days=few", "Give a number of days, or a date such as 2027-03-01."),
        ("date=tomorrow", "Give a number of days, or a date such as 2027-03-01."),
        ("days=9999999999", "Give a number of days, or a date such as 2027-03-01."),
        ("days=-1", "cannot end earlier; delete it instead."),
        ("days=9999", "is too far away: the latest is"),
    ],
)
def test_an_end_that_cannot_be_is_refused_beside_the_form(look_alone, path, asked, why):
    assert why in look_alone(f"{path}/extend?{asked}")


def test_a_later_end_is_shown_with_those_for_whom_it_waits(own, look_alone, running, path):
    own.answer("extend", running, own.alice, until=NOW + 30 * DAY)
    page = look_alone(path)
    assert "until 25 Jan : 10 more days." in page
    assert "alice.3bot asks to run it until 2027-02-14 08:00 UTC Waits for 2 of bob.3bot, carol.3bot, dave" in page
    assert "2 of bob.3bot, carol.3bot, dave.3bot to sign" in look_alone("/reservations")
    assert "bob.3bot is asked to agree to a later end" in look_alone("/now?all=1")
    assert f"{path}/sign?purpose=extend&as={own.bob.tid}" in look_alone(f"/remind?person={own.bob.tid}")
    assert follow(look_alone, f"{path}/extend?days=20")[1] == path, "it is asked for already"
    own.extend(running, NOW + 30 * DAY, own.frank)
    assert "Waits for grace.3bot to confirm payment." in look_alone(path)
    assert "grace.3bot has to confirm the payment of a later end" in look_alone("/now")
    own.answer("extend-paid", running, own.grace, until=NOW + 30 * DAY)
    page = look_alone(path)
    assert "until 14 Feb : 30 more days." in page
    assert "asks to run it" not in page


def test_a_customer_withdraws_a_request(own, look_alone, running, path):
    own.answer("extend", running, own.alice, until=NOW + 30 * DAY)
    (withdraw,) = {link for link in look_alone(path).links if "until=" in link}
    page = look_alone(withdraw)
    assert f"Withdraw your request? order 1 , order {running.id}" in page
    assert f"Afterwards Then it runs until {END}. Sign" in page


def test_a_farmer_declines_before_or_after_the_start(own, look_alone, running, path):
    own.extend(running, NOW + 30 * DAY)
    pay = f"{path}/sign?purpose=extend-paid&as={own.frank.tid}"
    decline = pay.replace("extend-paid", "decline")
    assert decline in look_alone(pay).links
    assert f"What runs on your machines ends {END}, as before." in look_alone(decline)
    own.answer("decline", running, own.frank, reason="sold")
    assert "frank.3bot declined the later end: sold" in look_alone(path)
    waiting = own.bring("pay")
    page = f"/reservations/{waiting.id}"
    assert "It never runs." in look_alone(f"{page}/sign?purpose=decline&as={own.frank.tid}")
    own.answer("decline", waiting, own.frank, reason="no disks left")
    assert "It never started It was declined by frank.3bot (no disks left)" in look_alone(page)


def test_money_that_comes_too_late_is_not_said_to_count(own, look_alone):
    own.clock.now += 1
    late = own.bring("invalid")
    page = look_alone(f"/reservations/{late.id}/sign?purpose=farmer&as={own.frank.tid}")
    assert "It comes too late to count. Return the money to alice.3bot." in page
    assert "Then it starts." not in page


def test_a_failed_disk_is_tried_again_after_a_word_about_its_data(own, look_alone, ask_alone, running, path):
    own.report(f"{running.id}-1", own.north, "error", message="disk full")
    retry = f"{path}/retry?workload=1"
    assert retry in look_alone(path).links
    assert "Only alice.3bot can do this. Log in , or use a terminal. Use a terminal" in look_alone(retry)
    assert "only the customer" in ask_alone("POST", retry, data={"id": str(running.id)}).text
    assert "All data on it is lost." in look_alone(retry, secret=SECRET)
    operator = {"headers": {"authorization": f"Bearer {SECRET}"}}
    assert f"Type {running.id} to delete it." in ask_alone("POST", retry, **operator).text
    for _ in range(2):  # a double click
        answer = ask_alone("POST", retry, data={"id": str(running.id)}, **operator)
        assert (answer.status_code, answer.headers["location"]) == (303, path)
    assert [each.to_delete for each in own.polled(own.north, running)] == [True]
    assert "the operator wanted a failed part to be tried again" in look_alone(path)


def test_a_container_is_tried_again_without_questions(own, look_alone, ask_alone):
    made = own.bring("deploy", own.every_kind(expiration_reservation=NOW + 10 * DAY))
    own.report(f"{made.id}-2", own.north, "error", message="no such image")
    retry = f"/reservations/{made.id}/retry?workload=2"
    page = look_alone(retry, secret=SECRET)
    assert ("Try this again?" in page, "data" in page) == (True, False)
    assert ask_alone("POST", retry, headers={"authorization": f"Bearer {SECRET}"}).status_code == 303
    assert f"{made.id}-2" in [each.workload_id for each in own.polled(own.north, made) if each.to_delete]


def test_money_has_to_go_back_until_its_customer_has_it(own, look_alone, ask_alone, running, path):
    own.extend(running, NOW + 30 * DAY, own.frank)
    own.sign(running, "delete", own.bob, own.carol)
    page = look_alone(path)
    assert "frank.3bot has to return a payment to alice.3bot It was for “order 1 extension 1”: it ended before" in page
    now = look_alone("/now")
    assert "frank.3bot has to return a payment" in now
    assert "alice.3bot gets a payment back" in now
    back = f"{path}/returned?from={own.frank.tid}"
    assert back in page.links
    assert "Do you have the money back?" in look_alone(back, secret=SECRET)
    assert ask_alone("POST", back, headers={"authorization": f"Bearer {SECRET}"}).headers["location"] == path
    assert "has to return" not in look_alone(path)
    assert follow(look_alone, back, secret=SECRET)[1] == path


def test_who_ordered_is_told_before_the_end(own, look_alone, running, path):
    own.clock.now = NOW + 9 * DAY
    page = look_alone("/now")
    assert "The first to act is alice.3bot : “order 1” ends in 1 day." in page
    assert "alice.3bot should extend what ends soon, or copy its data" in page
    own.extend(running, NOW + 30 * DAY, own.frank)
    own.clock.now = NOW + 10 * DAY + 1
    assert "Its end has passed Without the payment, it is deleted in" in look_alone(path)


def test_a_node_that_was_given_up_is_named(own, look_alone, running, path):
    own.call("nodes_remove", caller=user(own.grace), node_id=own.south.node_id, lost=True)
    name = f"{own.south.node_id[:6]}…{own.south.node_id[-4:]}"
    page = look_alone(path)
    assert f"The machine {name} was given up" in page
    assert "grace.3bot gave up a machine" in page
    assert "grace.3bot has to return a payment to alice.3bot It was for “order 1”: a machine was given up." in page
    assert f"nothing: node {name} was given up" in look_alone("/reservations")
    back = look_alone(f"{path}/returned?from={own.grace.tid}", secret=SECRET)
    assert f"These parts are deleted, with their data: {running.id}-2." in back


def test_who_pays_and_who_was_paid_read_the_price(own, look_alone):
    """For the order, and for the added time at each farm."""
    own.call(
        "farms_edit",
        farm_id=1,
        resource_prices=[{"currency": "EUR", "cru": 3, "mru": 2, "hru": 0.05, "sru": 0.1}],
        wallet_addresses=["BE68 5390"],
    )
    days = {"expiration_provisioning": NOW + 7 * DAY, "expiration_reservation": NOW + 30 * DAY}
    made = own.bring("sign", own.order(**days))
    path = f"/reservations/{made.id}"
    assert ("It costs 0.50 EUR." in look_alone(path), "BE68" in look_alone(path)) == (True, False), "not due yet"
    own.sign(made, "provision", own.bob, own.carol)
    pay = "alice.3bot pays 0.50 EUR to frank.3bot Account BE68 5390 . Write “order 1” beside the payment."
    own.clock.now += 60
    assert pay in look_alone(path)
    assert "Unless that happens within 7 days, it never starts." in look_alone(path)
    assert "Price 0.50 EUR to frank.3bot, account BE68 5390" in look_alone(f"{path}/sign", follow_redirects=True)
    own.sign(made, "farmer", own.frank)
    added = "Price 1.00 EUR to frank.3bot, account BE68 5390"
    assert added in follow(look_alone, f"{path}/extend?days=60")[0]
    own.extend(made, NOW + 90 * DAY)
    assert added in look_alone(f"{path}/sign?purpose=extend-paid&as={own.frank.tid}")
    assert pay.replace("0.50", "1.00").replace("order 1", "order 1 extension 1") in look_alone(path)
    own.answer("extend-paid", made, own.frank, until=NOW + 90 * DAY)
    own.sign(made, "delete", own.bob, own.carol)
    assert "frank.3bot has to return 1.00 EUR to alice.3bot" in look_alone(path)
    back = look_alone(f"{path}/returned?from={own.frank.tid}")
    assert "What 1.00 EUR: it ended before the added time began" in back


@pytest.mark.parametrize("purpose", ["delete", "extend"])
def test_who_ends_or_extends_an_order_reads_who_uses_its_network(own, look_alone, purpose):
    lender = own.bring("deploy", own.every_kind())
    name = lender.data_reservation.networks[0].name
    machine = {"workload_id": 1, "node_id": own.south.node_id, "size": 1, "network_id": name, "ipaddress": "10.1.2.11"}
    other = own.register(own.order(volumes=[], kubernetes=[machine]))
    path = f"/reservations/{lender.id}/sign?purpose={purpose}&until={NOW + DAY}&as="
    page = look_alone(f"{path}{own.bob.tid if purpose == 'delete' else own.alice.tid}")
    assert f"Keep in mind Machine {other.id}-1 uses its network {name}." in page


def test_after_the_part_of_one_farmer_has_ended_the_page_says_what_still_runs(own, look_alone, running, path):
    own.extend(running, NOW + 30 * DAY, own.frank)
    own.answer("decline", running, own.grace)
    own.clock.now = NOW + 10 * DAY
    own.gone(f"{running.id}-2", own.south)
    page = look_alone(path)
    assert f"20 more days. Extend… The part at grace.3bot has ended It ran until {END}." in page
    assert "Waits for" not in page
    assert "1 of 2 parts run" in look_alone(f"/people/{own.alice.tid}")


def test_a_deleted_order_may_have_data_left_on_a_node_that_was_given_up(own, look_alone, running, path):
    own.call("nodes_remove", node_id=own.south.node_id, lost=True)
    assert "Waits for" not in look_alone(path)
    own.sign(running, "delete", own.bob, own.carol)
    own.gone(f"{running.id}-1", own.north)
    page = look_alone(path)
    assert "It is deleted Its data may still be on" in page
    assert "Nothing of it is left" not in page
