"""What customers are asked to pay, where and with which reference; and the days that they get for it."""

import pytest
from support.money import DAY, books, disks, set_prices
from world import OPERATOR, STRANGER, node, user

from workloadmanager.errors import PermissionDenied


@pytest.fixture(autouse=True)
def _prices(own):
    set_prices(own)


def asked(own, reservation):
    return [(each.state, each.amount, each.reference, each.account) for each in own.status(reservation).payments]


def test_each_payment_has_a_reference_of_its_own(own):
    set_prices(own, farm_id=3, account="second bank")
    one = own.bring("deploy", disks(own, {own.north: 100, own.named: 10}))
    own.extend(one, own.status(one).ends + DAY)
    own.extend(one, own.status(one).ends + 30 * DAY)
    assert asked(own, one) == [
        ("paid", "10.00", "order 1 farm 1", "first bank"),
        ("paid", "1.00", "order 1 farm 3", "second bank"),
        ("due", "10.00", "order 1 extension 2 farm 1", "first bank"),
        ("due", "1.00", "order 1 extension 2 farm 3", "second bank"),
    ]
    assert [each.reference for each in own.status(one).added] == [each[2] for each in asked(own, one)[2:]]


def test_payments_go_to_the_present_account(own):
    waiting, running = (own.bring(state, disks(own, {own.north: 100})) for state in ("pay", "deploy"))
    own.extend(running, own.status(running).ends + DAY)
    set_prices(own, account="new bank")
    assert [each.account for each in (*own.status(waiting).prices, *own.status(running).added)] == ["new bank"] * 2
    assert asked(own, running)[1][3] == "new bank"


def test_the_buyer_of_a_farm_is_not_paid_for_earlier_orders(own):
    waiting = own.bring("pay", disks(own, {own.north: 100}))
    own.call("farms_edit", farm_id=1, farmer_tid=own.mallory.tid, wallet_addresses=["the buyer's bank"])
    assert asked(own, waiting) == [("due", "10.00", "order 1", "first bank")]


@pytest.mark.parametrize(("waited", "moved"), [(3600, 0), (3601, 3601), (6 * DAY, 6 * DAY)])
def test_the_end_moves_by_the_time_that_an_order_with_a_price_waits_beyond_an_hour(own, waited, moved):
    one = own.bring("pay", disks(own, {own.north: 300}, days=8))
    own.clock.now += waited
    own.sign(one, "farmer", own.frank)
    end = one.data_reservation.expiration_reservation + moved
    assert (own.status(one).ends, own.get(one).reservation.json) == (end, one.json)
    own.clock.now = end - 1
    assert own.state(one) == "deploy"
    own.clock.now = end
    assert (own.state(one), books(own, one)) == ("delete", [{"ran": "8.00"}])


def test_an_extension_begins_at_the_moved_end(own):
    one = own.bring("pay", disks(own, {own.north: 300}))
    own.clock.now += 5 * DAY
    own.sign(one, "farmer", own.frank)
    own.extend(one, own.status(one).ends + 10 * DAY, own.frank)
    assert books(own, one) == [{"remaining": "30.00"}, {"remaining": "10.00"}]


def test_the_end_of_an_order_without_a_price_stays(own):
    one = own.bring("pay", disks(own, {own.south: 1}))
    own.clock.now += 5 * DAY
    own.sign(one, "farmer", own.grace)
    assert own.status(one).ends == one.data_reservation.expiration_reservation


@pytest.mark.parametrize("why", ["a price of 0", "free_to_use"])
def test_nobody_is_asked_to_pay_for_what_is_free(own, why):
    if why == "free_to_use":
        own.call("nodes_set_free_to_use", node_id=own.north.node_id, free_to_use=True)
    else:
        set_prices(own, hru=0)
    one = own.bring("pay")
    status = own.status(one)
    assert status.summary.startswith("waits for frank.3bot to accept")
    assert [(each.does, each.free) for each in status.tasks] == [("sign_farmer", True)]
    assert [(each.state, each.reference) for each in status.payments] == [("free", "")]
    assert own.call("reservations_attention", who=str(own.alice.tid)).actors == []


def test_at_a_farm_without_prices_the_price_is_agreed_elsewhere(own):
    own.call("farms_edit", farm_id=2, wallet_addresses=["cash"])
    assert asked(own, own.bring("pay", disks(own, {own.south: 1}))) == [("due", "", "order 1", "cash")]


def test_a_currency_without_cents_has_whole_amounts(own):
    own.call("farms_edit", farm_id=1, resource_prices=[{"currency": "JPY", "hru": 10}])
    one = own.bring("deploy", disks(own, {own.north: 10}, days=10))
    own.clock.now += 3 * DAY
    assert (asked(own, one)[0][1], books(own, one)) == ("34", [{"ran": "10", "remaining": "24"}])


# Earnings


def months(own, **arguments):
    found = own.call("farms_earnings", farm_id=1, **arguments).months
    return [(each.month, each.payments, each.received, each.returned, each.earned, each.owed) for each in found]


def test_a_month_earns_what_was_confirmed_in_it_minus_what_went_back_in_it(own):
    """The clock of tests begins on 15 January 2027."""
    first, second = (own.bring("deploy", disks(own, {own.north: size}, days=60)) for size in (100, 50))
    own.bring("pay", disks(own, {own.north: 1000}))
    own.clock.now += 30 * DAY
    own.extend(second, own.status(second).ends + 30 * DAY, own.frank)
    own.call("sign_delete", caller=OPERATOR, reservation_id=first.id)
    february = ("2027-02", 1, "5.00", "0.00", "5.00", "0.00")
    assert months(own) == [("2027-01", 2, "30.00", "0.00", "30.00", "10.00"), february]
    own.call("payment_returned", reservation_id=first.id, tid=own.frank.tid)
    february = ("2027-02", 1, "5.00", "10.00", "-5.00", "0.00")
    assert months(own) == [("2027-01", 2, "30.00", "0.00", "30.00", "0.00"), february]
    assert months(own, since=own.clock.now) == [february]
    assert [each[0] for each in months(own, until=own.clock.now)] == ["2027-01"]


def test_payments_are_listed_in_pages_also_for_nodes_that_are_gone(own):
    orders = [own.bring("deploy", disks(own, {own.north: 10})) for _ in range(3)]
    own.call("nodes_remove", node_id=own.north.node_id, lost=True)
    pages = [own.call("farms_earnings", farm_id=1, limit=2, cursor=cursor) for cursor in (0, orders[1].id + 1)]
    assert [[each.reference for each in page.payments] for page in pages] == [["order 1", "order 2"], ["order 3"]]
    assert (pages[1].payments[0].customer, pages[1].months[0].received) == ("alice.3bot", "3.00")


def test_only_its_farmer_and_the_operator_read_the_earnings_of_a_farm(own):
    own.bring("deploy", disks(own, {own.north: 10}))
    for caller in (user(own.alice), user(own.grace), node(own.north), STRANGER):
        assert own.refused("farms_earnings", caller=caller, farm_id=1).kind == PermissionDenied.kind
    assert len(months(own, caller=user(own.frank))) == 1
    own.call("farms_edit", farm_id=1, farmer_tid=own.grace.tid)
    assert (months(own, caller=user(own.grace)), len(months(own))) == ([], 1)
