"""The page of a person: what waits for them, their orders and their nodes."""

import pytest
from support.world import NOW

DAYS = {"expiration_provisioning": NOW + 2 * 86400, "expiration_reservation": NOW + 30 * 86400}


@pytest.fixture
def priced(new_world):
    """A world where disks of frank and of grace have a price."""
    for farm in new_world.call("farms_list").farms:
        price = {"currency": "EUR", "hru": 1}
        new_world.call("farms_edit", farm_id=farm.id, resource_prices=[price], wallet_addresses=["GABC"])
    return new_world


def test_a_co_signer_for_whom_nothing_waits_sees_what_they_sign(new_world, get_new_page):
    made = new_world.register(
        new_world.order(signing_request_provision={"signers": [new_world.bob.tid], "quorum_min": 1})
    )
    page = get_new_page(f"/people/{new_world.bob.tid}")
    assert "Apps that bob.3bot signs" in page
    assert f"/reservations/{made.id}" in page.links


def test_each_step_of_a_reservation_waits_for_its_people_with_price_and_deadline(priced, get_new_page):
    request = {"signers": [priced.bob.tid], "quorum_min": 1}
    made = priced.register(priced.order(description="Photo archive", signing_request_provision=request, **DAYS))
    sign = f"/reservations/{made.id}/sign?purpose="

    def todo(person):
        page = get_new_page(f"/people/{person.tid}")
        return repr(page), page.links

    text, links = todo(priced.alice)
    assert "Sign the order Photo archive, 10.00 EUR within 2 days Sign…" in text
    assert f"{sign}customer&as={priced.alice.tid}" in links
    priced.sign(made, "customer", priced.alice)
    text, links = todo(priced.bob)
    assert "Agree to the order of alice.3bot Photo archive, 10.00 EUR within 2 days Agree…" in text
    assert f"{sign}provision&as={priced.bob.tid}" in links
    priced.sign(made, "provision", priced.bob)
    assert "Pay 10.00 EUR to frank.3bot for Photo archive Paid already?" in todo(priced.alice)[0]
    text, links = todo(priced.frank)
    assert "Did 10.00 EUR from alice.3bot arrive? Look for “order 1” on the statement." in text
    assert "It is for Photo archive. within 2 days Confirm…" in text
    assert f"{sign}farmer&as={priced.frank.tid}" in links
    priced.sign(made, "farmer", priced.frank)
    assert "Nothing waits for alice.3bot" in get_new_page(f"/people/{priced.alice.tid}")


def test_what_runs_waits_for_its_customer_when_it_failed_ends_or_is_extended(priced, get_new_page):
    path = f"/people/{priced.alice.tid}"
    made = priced.bring("deploy", priced.order(description="Choir", **DAYS))
    priced.report(f"{made.id}-1", priced.north, "error", message="the disk is broken")
    assert "1 thing waits for alice.3bot" in get_new_page(path)
    assert "Choir does not run volume 1-1: the disk is broken View…" in get_new_page(path)
    assert "Choir 1 volume · Failed: 1 part failed" in get_new_page(path)
    priced.report(f"{made.id}-1", priced.north)
    priced.clock.now += 28 * 86400
    page = get_new_page(path)
    assert ("Choir ends in 2 days" in page, "10.00 EUR. Extend…" in page) == (True, True)
    assert f"/reservations/{made.id}/extend" in page.links
    priced.extend(made, NOW + 60 * 86400)
    assert "Pay 10.00 EUR to frank.3bot for Choir Paid already? It counts when" in get_new_page(path)


def test_money_that_has_to_go_back_is_named_on_the_pages_of_both(priced, get_new_page):
    made = priced.bring("pay", priced.order(description="Choir", **DAYS))
    priced.sign(made, "delete", priced.bob, priced.carol)
    priced.sign(made, "farmer", priced.frank)
    assert "Return the payment of alice.3bot Choir, 10.00 EUR" in get_new_page(f"/people/{priced.frank.tid}")
    assert "Get your payment back Choir, 10.00 EUR" in get_new_page(f"/people/{priced.alice.tid}")


def test_the_most_urgent_things_come_first_and_the_rest_is_counted(new_world, get_new_page):
    for days in range(30, 2, -1):
        until = {"expiration_provisioning": NOW + days * 86400, "expiration_reservation": NOW + 60 * 86400}
        new_world.register(new_world.order(description=f"Order {days}", **until))
    page = get_new_page(f"/people/{new_world.alice.tid}")
    text = repr(page)
    assert "28 things wait for alice.3bot" in page
    assert "and 8 more, less urgent" in page
    assert text.index("Order 3 ") < text.index("Order 4 ") < text.index("Order 22 ") < text.index("less urgent")


def test_a_person_has_reservations_and_nodes(new_world, get_new_page):
    """What waits for a signature of theirs is not listed twice."""
    made = new_world.bring("deploy", new_world.order(description="Choir", **DAYS))
    new_world.report(f"{made.id}-1", new_world.north)
    new_world.register(new_world.order(description="Photo archive", **DAYS))
    page = get_new_page(f"/people/{new_world.alice.tid}")
    assert "Choir 1 volume · Running ends 14 Feb" in page
    assert repr(page).count("Photo archive") == 1
    farmer = get_new_page(f"/people/{new_world.frank.tid}")
    assert {f"/nodes/{new_world.north.node_id}", f"/nodes/{new_world.named.node_id}"} < set(farmer.links)
    assert f"/nodes/{new_world.south.node_id}" not in farmer.links


def test_nobody_is_at_the_address_of_nobody(get_page):
    assert "there is no user" in get_page("/people/99", status=404)
    assert "there is no user" in get_page("/people/alice", status=404)


def test_a_node_that_waits_for_approval_waits_for_its_farmer(new_world, get_new_page):
    """Also on a grid without any order."""
    new_world.call("nodes_approve", node_id=new_world.south.node_id, approved=False)
    page = get_new_page(f"/people/{new_world.grace.tid}")
    assert "1 thing waits for grace.3bot" in page
    assert f"Is the node {new_world.south.node_id[:6]}…{new_world.south.node_id[-4:]} yours?" in page
    now = get_new_page("/now")
    assert ("1 node waits for approval." in now, "grace.3bot has to approve a node" in now) == (True, True)
    assert f"/nodes/{new_world.south.node_id}" in set(page.links) & set(now.links)


def test_an_offline_node_with_running_reservations_waits_for_its_farmer(new_world, get_new_page):
    made = new_world.bring("deploy", new_world.order(expiration_reservation=new_world.clock.now + 30 * 86400))
    new_world.polled(new_world.north, made)
    new_world.report(f"{made.id}-1", new_world.north)
    new_world.manager._runtime.context.meters.polls.forget(new_world.north.node_id)  # it goes by the real time
    new_world.clock.now += 20 * 86400
    assert "does not answer Apps run on it, at north farm." in get_new_page(f"/people/{new_world.frank.tid}")
    now = get_new_page("/now")
    assert ("frank.3bot has an offline node with running apps" in now, "Nothing is stuck" in now) == (True, False)
