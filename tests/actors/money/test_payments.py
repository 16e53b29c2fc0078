"""What customers are asked to pay, where and with which reference; and the days that they get for it."""

import pytest
from support.money import DAY, books, disks, set_prices
from support.world import OPERATOR, STRANGER, node, user

from workloadmanager.errors import PermissionDenied


@pytest.fixture(autouse=True)
def _prices(new_world):
    set_prices(new_world)


def asked(new_world, reservation):
    return [(each.state, each.amount, each.reference, each.account) for each in new_world.status(reservation).payments]


def test_each_payment_has_a_reference_of_its_own(new_world):
    set_prices(new_world, farm_id=3, account="second bank")
    one = new_world.bring("deploy", disks(new_world, {new_world.north: 100, new_world.named: 10}))
    new_world.extend(one, new_world.status(one).ends + DAY)
    new_world.extend(one, new_world.status(one).ends + 30 * DAY)
    assert asked(new_world, one) == [
        ("paid", "10.00", "order 1 farm 1", "first bank"),
        ("paid", "1.00", "order 1 farm 3", "second bank"),
        ("due", "10.00", "order 1 extension 2 farm 1", "first bank"),
        ("due", "1.00", "order 1 extension 2 farm 3", "second bank"),
    ]
    assert [each.reference for each in new_world.status(one).added] == [each[2] for each in asked(new_world, one)[2:]]


def test_payments_go_to_the_present_account(new_world):
    waiting, running = (new_world.bring(state, disks(new_world, {new_world.north: 100})) for state in ("pay", "deploy"))
    new_world.extend(running, new_world.status(running).ends + DAY)
    set_prices(new_world, account="new bank")
    assert [each.account for each in (*new_world.status(waiting).prices, *new_world.status(running).added)] == [
        "new bank"
    ] * 2
    assert asked(new_world, running)[1][3] == "new bank"


def test_the_buyer_of_a_farm_is_not_paid_for_earlier_reservations(new_world):
    waiting = new_world.bring("pay", disks(new_world, {new_world.north: 100}))
    new_world.call("farms_edit", farm_id=1, farmer_tid=new_world.mallory.tid, wallet_addresses=["the buyer's bank"])
    assert asked(new_world, waiting) == [("due", "10.00", "order 1", "first bank")]


@pytest.mark.parametrize(("waited", "moved"), [(3600, 0), (3601, 3601), (6 * DAY, 6 * DAY)])
def test_the_end_moves_by_the_time_that_a_reservation_with_a_price_waits_beyond_an_hour(new_world, waited, moved):
    one = new_world.bring("pay", disks(new_world, {new_world.north: 300}, days=8))
    new_world.clock.now += waited
    new_world.sign(one, "farmer", new_world.frank)
    end = one.data_reservation.expiration_reservation + moved
    assert (new_world.status(one).ends, new_world.get(one).reservation.json) == (end, one.json)
    new_world.clock.now = end - 1
    assert new_world.state(one) == "deploy"
    new_world.clock.now = end
    assert (new_world.state(one), books(new_world, one)) == ("delete", [{"ran": "8.00"}])


def test_an_extension_begins_at_the_moved_end(new_world):
    one = new_world.bring("pay", disks(new_world, {new_world.north: 300}))
    new_world.clock.now += 5 * DAY
    new_world.sign(one, "farmer", new_world.frank)
    new_world.extend(one, new_world.status(one).ends + 10 * DAY, new_world.frank)
    assert books(new_world, one) == [{"remaining": "30.00"}, {"remaining": "10.00"}]


def test_the_end_of_a_reservation_without_a_price_stays(new_world):
    one = new_world.bring("pay", disks(new_world, {new_world.south: 1}))
    new_world.clock.now += 5 * DAY
    new_world.sign(one, "farmer", new_world.grace)
    assert new_world.status(one).ends == one.data_reservation.expiration_reservation


@pytest.mark.parametrize("why", ["a price of 0", "free_to_use"])
def test_nobody_is_asked_to_pay_for_what_is_free(new_world, why):
    if why == "free_to_use":
        new_world.call("nodes_set_free_to_use", node_id=new_world.north.node_id, free_to_use=True)
    else:
        set_prices(new_world, hru=0)
    one = new_world.bring("pay")
    status = new_world.status(one)
    assert status.summary.startswith("waits for frank.3bot to accept")
    assert [(each.does, each.free) for each in status.tasks] == [("sign_farmer", True)]
    assert [(each.state, each.reference) for each in status.payments] == [("free", "")]
    assert new_world.call("reservations_attention", who=str(new_world.alice.tid)).actors == []


def test_at_a_farm_without_prices_the_price_is_agreed_elsewhere(new_world):
    new_world.call("farms_edit", farm_id=2, wallet_addresses=["cash"])
    assert asked(new_world, new_world.bring("pay", disks(new_world, {new_world.south: 1}))) == [
        ("due", "", "order 1", "cash")
    ]


def test_a_currency_without_cents_has_whole_amounts(new_world):
    new_world.call("farms_edit", farm_id=1, resource_prices=[{"currency": "JPY", "hru": 10}])
    one = new_world.bring("deploy", disks(new_world, {new_world.north: 10}, days=10))
    new_world.clock.now += 3 * DAY
    assert (asked(new_world, one)[0][1], books(new_world, one)) == ("34", [{"ran": "10", "remaining": "24"}])


# Earnings


def months(new_world, **arguments):
    found = new_world.call("farms_earnings", farm_id=1, **arguments).months
    return [(each.month, each.payments, each.received, each.returned, each.earned, each.owed) for each in found]


def test_a_month_earns_what_was_confirmed_in_it_minus_what_went_back_in_it(new_world):
    """The clock of tests begins on 15 January 2027."""
    first, second = (
        new_world.bring("deploy", disks(new_world, {new_world.north: size}, days=60)) for size in (100, 50)
    )
    new_world.bring("pay", disks(new_world, {new_world.north: 1000}))
    new_world.clock.now += 30 * DAY
    new_world.extend(second, new_world.status(second).ends + 30 * DAY, new_world.frank)
    new_world.call("sign_delete", caller=OPERATOR, reservation_id=first.id)
    february = ("2027-02", 1, "5.00", "0.00", "5.00", "0.00")
    assert months(new_world) == [("2027-01", 2, "30.00", "0.00", "30.00", "10.00"), february]
    new_world.call("payment_returned", reservation_id=first.id, tid=new_world.frank.tid)
    february = ("2027-02", 1, "5.00", "10.00", "-5.00", "0.00")
    assert months(new_world) == [("2027-01", 2, "30.00", "0.00", "30.00", "0.00"), february]
    assert months(new_world, since=new_world.clock.now) == [february]
    assert [each[0] for each in months(new_world, until=new_world.clock.now)] == ["2027-01"]


def test_payments_are_listed_in_pages_also_for_nodes_that_are_gone(new_world):
    orders = [new_world.bring("deploy", disks(new_world, {new_world.north: 10})) for _ in range(3)]
    new_world.call("nodes_remove", node_id=new_world.north.node_id, lost=True)
    pages = [new_world.call("farms_earnings", farm_id=1, limit=2, cursor=cursor) for cursor in (0, orders[1].id + 1)]
    assert [[each.reference for each in page.payments] for page in pages] == [["order 1", "order 2"], ["order 3"]]
    assert (pages[1].payments[0].customer, pages[1].months[0].received) == ("alice.3bot", "3.00")


def test_earnings_read_only_what_has_changed_and_what_they_list(new_world, decoded):
    first, _, _ = [new_world.bring("deploy", disks(new_world, {new_world.north: 10})) for _ in range(3)]
    assert months(new_world)[0][:3] == ("2027-01", 3, "3.00")
    new = new_world.bring("deploy", disks(new_world, {new_world.north: 10}))
    new_world.bring("deploy", disks(new_world, {new_world.south: 10}))
    decoded.clear()
    assert months(new_world, limit=1)[0][:3] == ("2027-01", 4, "4.00")
    assert set(decoded) == {first.id, new.id}


def test_earnings_are_right_after_the_store_has_forgotten_its_last_changes(new_world):
    new_world.bring("deploy", disks(new_world, {new_world.north: 10}))
    assert months(new_world)[0][:3] == ("2027-01", 1, "1.00")
    new_world.bring("deploy", disks(new_world, {new_world.north: 10}))
    new_world.manager.store.rebuild()
    assert months(new_world)[0][:3] == ("2027-01", 2, "2.00")


def test_a_payment_on_credit_leaves_its_month_for_the_one_in_which_it_is_confirmed(new_world):
    new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid])
    one = new_world.register_signed(disks(new_world, {new_world.north: 10}, days=60, signing_request_provision={}))
    assert months(new_world) == [("2027-01", 0, "0.00", "0.00", "0.00", "0.00")]
    new_world.clock.now += 30 * DAY
    new_world.sign(one, "farmer", new_world.frank)
    assert months(new_world) == [("2027-02", 1, "2.00", "0.00", "2.00", "0.00")]


def test_only_its_farmer_and_the_operator_read_the_earnings_of_a_farm(new_world):
    new_world.bring("deploy", disks(new_world, {new_world.north: 10}))
    for caller in (user(new_world.alice), user(new_world.grace), node(new_world.north), STRANGER):
        assert new_world.refused("farms_earnings", caller=caller, farm_id=1).kind == PermissionDenied.kind
    assert len(months(new_world, caller=user(new_world.frank))) == 1
    new_world.call("farms_edit", farm_id=1, farmer_tid=new_world.grace.tid)
    assert (months(new_world, caller=user(new_world.grace)), len(months(new_world))) == ([], 1)
